//! The error of a command that calls a gateway.

use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use super::output::warn;
use beegate_config::ConfigError;

/// Exit code of a command whose call failed.
pub(super) const CALL_FAILED: u8 = 2;
/// Exit code for an invalid configuration (`EX_CONFIG`).
pub const BAD_CONFIGURATION: u8 = 78;

/// Why a call gave no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error("`{0}` is not HOST:PORT or an http, https, grpc or grpcs URL")]
    Address(String),
    #[error("{0}")]
    Configuration(ConfigError),
    #[error("{file}: {cause}")]
    File { file: String, cause: String },
    #[error("TLS: {0}")]
    Tls(String),
    #[error("cannot connect to {address}: {cause}")]
    Unreachable { address: String, cause: String },
    #[error("{address} did not respond within {timeout:?} (--timeout)")]
    Timeout { address: String, timeout: Duration },
    #[error(
        "{0} speaks HTTP, not gRPC: it is a REST, monitoring or admin port; the default gRPC port is \
         26500"
    )]
    Http(String),
    /// A gRPC error.
    #[error("the gateway returned {code:?}: {message}")]
    Rejected { code: tonic::Code, message: String },
    /// An HTTP error.
    #[error("the gateway returned {status}: {detail}")]
    Status { status: http::StatusCode, detail: String },
    #[error("{0}")]
    Failed(String),
    #[error("{0}")]
    System(#[from] io::Error),
}

impl CallError {
    pub(super) fn file(file: &Path, cause: impl ToString) -> Self {
        Self::File { file: file.display().to_string(), cause: cause.to_string() }
    }

    /// Prints the error and returns the exit code.
    pub(super) fn report(&self) -> ExitCode {
        warn(self);
        let is_configuration = matches!(self, Self::Configuration(_));
        ExitCode::from(if is_configuration { BAD_CONFIGURATION } else { CALL_FAILED })
    }
}

impl From<tonic::Status> for CallError {
    fn from(status: tonic::Status) -> Self {
        Self::Rejected { code: status.code(), message: status.message().to_owned() }
    }
}

/// Runs a command on a runtime of its own, and prints its error if it fails.
pub(super) fn execute(command: impl Future<Output = Result<ExitCode, CallError>>) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = runtime.map_err(CallError::from).and_then(|runtime| runtime.block_on(command));
    result.unwrap_or_else(|error| error.report())
}

/// The innermost source of an error, which is the most specific.
pub(super) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    last.to_string()
}
