//! The error of a command that calls a gateway.

use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use http::StatusCode;
use tonic::Code;

use crate::output::terminal::warn;
use beegate_config::ConfigError;
use beegate_model::ErrorCause;
use beegate_rest_model::Key;
use beegate_runtime::os::NULL_DEVICE;

/// Exit code of a command whose call failed.
pub(crate) const CALL_FAILED: u8 = 2;
/// Exit code for an invalid configuration (`EX_CONFIG`).
pub const BAD_CONFIGURATION: u8 = 78;

/// Why a call gave no result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error("`{0}` is not HOST:PORT or an http, https, grpc or grpcs URL")]
    Address(beegate_config::SecretUrl),
    #[error("{}", describe_configuration(.0))]
    Configuration(ConfigError),
    #[error("{file}: {cause}")]
    File { file: String, cause: String },
    #[error("TLS: {0}")]
    Tls(String),
    #[error("cannot connect to {address}: {cause}")]
    Unreachable { address: String, cause: String, is_refused: bool },
    #[error("{address} did not respond within {timeout:?} (--timeout)")]
    Timeout { address: String, timeout: Duration },
    /// The port belongs to another protocol.
    #[error("{address} {}", found.mismatch())]
    Protocol { address: String, found: Protocol },
    /// A gRPC error.
    #[error("the gateway returned {code:?}: {message}")]
    Rejected { code: Code, message: String, cause: Option<ErrorCause> },
    /// An HTTP error.
    #[error("the gateway returned {status}: {detail}")]
    Status { status: StatusCode, detail: String, cause: Option<ErrorCause> },
    /// The admin port's address or token is unknown.
    #[error("{0}")]
    NoAdminPort(String),
    /// The searches lack something, which a cluster may not have exported yet.
    #[error("{0}")]
    NotExported(String),
    /// Several things match where the command needs one.
    #[error("{0}")]
    Ambiguous(String),
    #[error("{0}")]
    Failed(String),
    #[error("{0}")]
    System(#[from] io::Error),
}

/// What a port speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Http,
    Grpc,
    Tls,
}

impl Protocol {
    const fn mismatch(self) -> &'static str {
        match self {
            Self::Http => {
                "speaks HTTP, not gRPC: it is a REST, monitoring or admin port; the default gRPC \
                 port is 26500"
            }
            Self::Grpc => {
                "speaks gRPC, not HTTP/1.1; the default REST port is 8080, and the admin port 9601"
            }
            Self::Tls => "speaks TLS: pass --tls, or for this port alone a URL with https://",
        }
    }
}

impl CallError {
    pub(crate) fn file(file: &Path, cause: impl ToString) -> Self {
        Self::File { file: file.display().to_string(), cause: cause.to_string() }
    }

    /// The error of a response whose status is not 2xx.
    pub(crate) fn status<Body>(response: &http::Response<Body>, detail: String) -> Self {
        let cause = response.headers().get(ErrorCause::HEADER);
        let cause = cause.and_then(|value| ErrorCause::parse(value.to_str().ok()?));
        Self::Status { status: response.status(), detail, cause }
    }

    /// The error of a connection to `address`.
    pub(crate) fn unreachable(address: String, error: &(dyn std::error::Error + 'static)) -> Self {
        Self::Unreachable { address, cause: root_cause(error), is_refused: is_refused(error) }
    }

    /// Whether the gateway says that what the call names does not exist.
    pub(crate) const fn is_not_found(&self) -> bool {
        matches!(
            self,
            Self::Rejected { code: Code::NotFound, .. }
                | Self::Status { status: StatusCode::NOT_FOUND, .. }
        )
    }

    /// Whether a call has not got past the network, or past the admin port's token.
    pub(crate) const fn is_out_of_reach(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::Timeout { .. }
                | Self::Protocol { .. }
                | Self::NoAdminPort(_)
        )
    }

    /// The reason for which a broker has rejected a command, without the codes before it.
    pub(crate) fn rejection(&self) -> Option<&str> {
        let (Self::Rejected { message, .. } | Self::Status { detail: message, .. }) = self else {
            return None;
        };
        Some(message.strip_prefix("Command '")?.split_once("': ")?.1)
    }

    /// The cause that the gateway has named.
    pub(crate) const fn cause(&self) -> Option<ErrorCause> {
        match self {
            Self::Rejected { cause, .. } | Self::Status { cause, .. } => *cause,
            _ => None,
        }
    }

    /// The next step after a common error.
    fn advice(&self) -> Option<&'static str> {
        match self {
            Self::Unreachable { is_refused: true, .. } => {
                Some("start `beegate dev`, or name your gateway with --address")
            }
            Self::Rejected { code: Code::Unauthenticated, .. }
            | Self::Status { status: StatusCode::UNAUTHORIZED, .. } => Some(
                "pass valid credentials with --user and --password-file, --token-file or \
                 --client-id; see `beegate help connection`",
            ),
            _ => None,
        }
    }

    /// The error in the words for a user, with the next step.
    pub(crate) fn explained(&self) -> String {
        let problem = match self.cause() {
            Some(ErrorCause::BrokersTooOld(release)) => {
                format!("this needs Camunda {release} or later\n{self}")
            }
            _ => self.rejection().map_or_else(|| self.to_string(), str::to_owned),
        };
        match self.advice() {
            Some(advice) => format!("{problem}\n{advice}"),
            None => problem,
        }
    }

    /// Prints the error with the next step, and returns the exit code.
    pub(crate) fn report(&self) -> ExitCode {
        self.report_after("")
    }

    /// Like [`Self::report`], in a command that acts on several things. It names the `what` with
    /// this key, unless the error does.
    pub(crate) fn report_about(&self, what: &str, key: Key) -> ExitCode {
        if self.to_string().contains(&key.to_string()) {
            return self.report();
        }
        self.report_after(&format!("{what} {key}: "))
    }

    /// Like [`Self::report`], after a text that says what has failed.
    pub(crate) fn report_after(&self, prefix: &str) -> ExitCode {
        warn(format!("{prefix}{}", self.explained()));
        match self {
            Self::Configuration(_) => BAD_CONFIGURATION.into(),
            Self::Ambiguous(_) => ExitCode::FAILURE,
            _ => CALL_FAILED.into(),
        }
    }
}

impl From<tonic::Status> for CallError {
    fn from(status: tonic::Status) -> Self {
        let cause = cause_of(&status);
        Self::Rejected { code: status.code(), message: status.message().to_owned(), cause }
    }
}

/// An error in the configuration, with the remedy for a `config.toml` that is not meant for beegate.
pub fn describe_configuration(error: &ConfigError) -> String {
    if !error.is_in_default_file() {
        return error.to_string();
    }
    let remedy = format!("pass --config FILE or --config {NULL_DEVICE}");
    format!("{error}\nif config.toml is another program's, {remedy}")
}

/// The cause that the gateway has sent with a gRPC error.
pub(crate) fn cause_of(status: &tonic::Status) -> Option<ErrorCause> {
    let value = status.metadata().get(ErrorCause::HEADER)?;
    ErrorCause::parse(value.to_str().ok()?)
}

impl beegate_operations::Failure for CallError {
    fn refused(reason: String) -> Self {
        Self::Failed(reason)
    }

    fn not_exported(reason: String) -> Self {
        Self::NotExported(reason)
    }

    fn unreadable(reason: String) -> Self {
        Self::Failed(reason)
    }

    fn response(&self) -> Option<(StatusCode, &str)> {
        if let Self::Status { status, detail, .. } = self { Some((*status, detail)) } else { None }
    }
}

/// The result of a lookup that a command can do without. A failure becomes a warning that starts
/// with its `consequence`, but a cluster that lacks the lookup is no failure.
pub(crate) fn optional<T>(result: Result<T, CallError>, consequence: &str) -> Option<T> {
    let served = beegate_operations::if_served(result);
    served.inspect_err(|error| warn(format!("{consequence}: {error}"))).ok()?
}

/// Runs a command on a runtime of its own, and prints its error if it fails.
pub(crate) fn execute(command: impl Future<Output = Result<ExitCode, CallError>>) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = runtime.map_err(CallError::from).and_then(|runtime| runtime.block_on(command));
    result.unwrap_or_else(|error| error.report())
}

/// Why a handshake with the gateway was refused, or else the innermost source of an error.
pub(crate) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    if let Some(explanation) = beegate_tls::explain(error, beegate_tls::Peer::Gateway) {
        return explanation;
    }
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    last.to_string()
}

/// Whether the port was closed. The system's words for that vary, and Windows translates them.
pub(crate) fn is_refused(error: &(dyn std::error::Error + 'static)) -> bool {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    let mut of_system = chain.filter_map(|error| error.downcast_ref::<io::Error>());
    of_system.any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_for_a_closed_port_does_not_depend_on_the_words_of_the_system() {
        let advice = |kind, text| {
            let error = CallError::System(io::Error::new(kind, text));
            CallError::unreachable("localhost:26500".to_owned(), &error).advice()
        };
        let german = "Es konnte keine Verbindung hergestellt werden. (os error 10061)";
        let expected = "start `beegate dev`, or name your gateway with --address";
        assert_eq!(advice(io::ErrorKind::ConnectionRefused, german), Some(expected));
        assert_eq!(advice(io::ErrorKind::TimedOut, "Connection refused"), None);
    }

    #[test]
    fn the_cause_comes_from_the_header_and_not_from_the_text() {
        let named =
            http::Response::builder().status(501).header("beegate-cause", "brokers_too_old=8.9");
        let named = CallError::status(&named.body(()).unwrap(), String::new());
        assert_eq!(named.cause(), Some(ErrorCause::BrokersTooOld(beegate_model::Release::V8_9)));
        let other = http::Response::builder().status(501).body(()).unwrap();
        assert_eq!(CallError::status(&other, "only brokers from 8.9".to_owned()).cause(), None);
    }
}
