//! How the commands reach a gateway, ours or a JVM one, by gRPC.

use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::Request;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use beegate_config::GatewayArguments;
use beegate_tls::{self as tls, TlsError};

/// Exit code when there is no answer.
const NO_ANSWER: u8 = 2;
/// How long whoever listens may take to show what it speaks.
const PROBE: Duration = Duration::from_secs(1);
/// Largest file with a token, in bytes.
const TOKEN_MAX: usize = 64 * 1024;

/// Why there is nothing to show.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// It is no address.
    #[error("`{0}` is not HOST:PORT")]
    Address(String),
    /// A file cannot be used.
    #[error("{file}: {cause}")]
    File {
        /// Its name.
        file: String,
        /// What is wrong with it.
        cause: String,
    },
    /// TLS cannot be set up.
    #[error("TLS: {0}")]
    Tls(String),
    /// Nobody can be reached there.
    #[error("cannot connect to {address}: {cause}")]
    Unreachable {
        /// The address.
        address: String,
        /// What went wrong.
        cause: String,
    },
    /// Somebody else listens there.
    #[error(
        "{0} speaks HTTP, not gRPC: it is a port for REST, monitoring or admin; that of gRPC is 26500 by \
         default"
    )]
    Http(String),
    /// The gateway refuses or fails.
    #[error("{0}")]
    Failed(String),
    /// The system refuses threads or sockets.
    #[error("{0}")]
    System(#[from] io::Error),
}

/// Says why there is nothing to show.
pub(super) fn no_answer(error: &CallError) -> ExitCode {
    eprintln!("beegate: {}", printable(&error.to_string()));
    ExitCode::from(NO_ANSWER)
}

/// Waits for an answer as long as the arguments say.
pub(super) fn ask<T>(
    arguments: &GatewayArguments,
    question: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let answer = runtime.block_on(async {
        let asked = tokio::time::timeout(arguments.timeout, question).await;
        let late = |_| CallError::Unreachable {
            address: arguments.address.clone(),
            cause: format!("no answer within {:?}", arguments.timeout),
        };
        asked.map_err(late)?
    });
    answer.map_err(|error| match speaks_http(arguments) {
        Ok(true) => CallError::Http(arguments.address.clone()),
        // What went wrong before says more.
        Ok(false) | Err(_) => error,
    })
}

/// Whether HTTP/1.1 is answered there, which no port of gRPC does.
fn speaks_http(arguments: &GatewayArguments) -> io::Result<bool> {
    if arguments.tls {
        return Ok(false);
    }
    let mut stream = std::net::TcpStream::connect(&arguments.address)?;
    stream.set_read_timeout(Some(PROBE))?;
    stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut begin = [0; 7];
    stream.read_exact(&mut begin)?;
    Ok(begin == *b"HTTP/1.")
}

/// A request of whoever asks.
pub(super) fn request<T>(
    arguments: &GatewayArguments,
    message: T,
) -> Result<Request<T>, CallError> {
    let mut request = Request::new(message);
    if let Some(file) = &arguments.token_file {
        request.metadata_mut().insert("authorization", bearer(file)?);
    }
    Ok(request)
}

/// What proves who asks, with the token of a file.
pub(super) fn bearer(file: &Path) -> Result<AsciiMetadataValue, CallError> {
    let bad = |cause: String| CallError::File { file: file.display().to_string(), cause };
    let token = std::fs::read_to_string(file).map_err(|e| bad(e.to_string()))?;
    if token.len() > TOKEN_MAX {
        return Err(bad("too large for a token".to_owned()));
    }
    let value = format!("Bearer {}", token.trim());
    value.parse().map_err(|_| bad("holds no token".to_owned()))
}

pub(super) fn failed(status: &tonic::Status) -> CallError {
    CallError::Failed(format!("the gateway answers {:?}: {}", status.code(), status.message()))
}

pub(super) async fn connect(arguments: &GatewayArguments) -> Result<Channel, CallError> {
    let address = arguments.address.as_str();
    let wrong = || CallError::Address(address.to_owned());
    let scheme = if arguments.tls { "https" } else { "http" };
    let origin: Uri = format!("{scheme}://{address}").parse().map_err(|_| wrong())?;
    if origin.port().is_none() {
        return Err(wrong());
    }
    let host = origin.host().ok_or_else(wrong)?.trim_matches(['[', ']']).to_owned();
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|_| wrong())?;
    let endpoint = endpoint.origin(origin);
    let connected = if arguments.tls {
        let tls = TlsConnector::from(Arc::new(trust(arguments)?));
        let name = ServerName::try_from(host).map_err(|_| wrong())?;
        let to = address.to_owned();
        let connector = service_fn(move |_| {
            let (tls, name, to) = (tls.clone(), name.clone(), to.clone());
            async move {
                let stream = TcpStream::connect(to).await?;
                Ok::<_, io::Error>(TokioIo::new(tls.connect(name, stream).await?))
            }
        });
        endpoint.connect_with_connector(connector).await
    } else {
        endpoint.connect().await
    };
    connected.map_err(|error| CallError::Unreachable {
        address: address.to_owned(),
        cause: causes(&error),
    })
}

fn trust(arguments: &GatewayArguments) -> Result<ClientConfig, CallError> {
    let file = arguments.ca_file.as_ref().map(|file| file.display().to_string());
    let trusted = tls::client("--ca-file", file.as_deref().unwrap_or_default());
    let mut config = trusted.map_err(|error| match error {
        TlsError::File { file, problem, .. } => {
            CallError::File { file, cause: problem.to_string() }
        }
        other => CallError::Tls(other.to_string()),
    })?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(config)
}

/// The deepest reason, which says most.
pub(super) fn causes(error: &dyn std::error::Error) -> String {
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    last.to_string()
}

/// What a gateway says must not steer the terminal, nor show text in another order than it has.
pub(super) fn printable(text: &str) -> String {
    let steers = |c: char| {
        let turns = matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        c.is_control() || turns || matches!(c, '\u{2028}' | '\u{2029}')
    };
    text.chars().map(|c| if steers(c) { '?' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_proto::gateway::TopologyRequest;
    use beegate_proto::gateway::gateway_client::GatewayClient;

    #[test]
    fn a_port_of_rest_is_told_from_one_of_grpc() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("bound").to_string();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.expect("a client");
                let _gone = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n");
            }
        });
        let arguments = GatewayArguments {
            address: address.clone(),
            tls: false,
            ca_file: None,
            token_file: None,
            timeout: Duration::from_secs(5),
        };
        // A connection counts as made before the other side has said anything.
        let question = async {
            let mut gateway = GatewayClient::new(connect(&arguments).await?);
            let answer = gateway.topology(TopologyRequest {}).await;
            answer.map_err(|status| failed(&status))
        };
        let error = ask(&arguments, question).expect_err("no gRPC").to_string();
        assert!(error.starts_with(&format!("{address} speaks HTTP, not gRPC")), "{error}");
    }
}
