//! The commands' gRPC connection to a gateway, either beegate or the JVM gateway.

use std::io::{self, Read as _, Write as _};
use std::net::ToSocketAddrs as _;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, HeaderValue, header::AUTHORIZATION};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::metadata::MetadataMap;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint, Uri};
use tonic::{Request, Status};
use tower::service_fn;

use super::cli::GatewayArguments;
use super::credentials::authorization;
use super::error::{CallError, root_cause};
use super::http::tls_config;

/// How long a server may take to reveal that it speaks HTTP/1.1.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A channel that adds the same metadata to every call.
pub(super) type Transport = InterceptedService<Channel, Metadata>;

/// The metadata of every call.
#[derive(Clone, Debug)]
pub(super) struct Metadata(pub(super) HeaderMap);

impl Metadata {
    pub(super) fn new(authorization: Option<HeaderValue>) -> Self {
        Self(authorization.into_iter().map(|value| (AUTHORIZATION, value)).collect())
    }
}

impl Interceptor for Metadata {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let mut headers = std::mem::take(request.metadata_mut()).into_headers();
        headers.extend(self.0.clone());
        *request.metadata_mut() = MetadataMap::from_headers(headers);
        Ok(request)
    }
}

/// Runs a future on a runtime of its own.
pub(super) fn block_on<T>(
    future: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(future)
}

/// Runs a call within `--timeout`.
pub(super) fn call<T>(
    arguments: &GatewayArguments,
    call: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    block_on(within_timeout(arguments, call)).map_err(|error| explain(arguments, error))
}

pub(super) async fn within_timeout<T>(
    arguments: &GatewayArguments,
    call: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    tokio::time::timeout(arguments.timeout, call).await.map_err(|_| CallError::Unreachable {
        address: arguments.address.clone(),
        cause: format!("no response within {:?}", arguments.timeout),
    })?
}

/// Replaces the error if the address turns out to be an HTTP port. Blocks.
pub(super) fn explain(arguments: &GatewayArguments, error: CallError) -> CallError {
    match speaks_http(arguments) {
        Ok(true) => CallError::Http(arguments.address.clone()),
        // The original error is the more useful one.
        Ok(false) | Err(_) => error,
    }
}

/// Whether the address responds to HTTP/1.1, which no gRPC port does.
fn speaks_http(arguments: &GatewayArguments) -> io::Result<bool> {
    if arguments.tls {
        return Ok(false);
    }
    let mut addresses = arguments.address.to_socket_addrs()?;
    let connect = |address| std::net::TcpStream::connect_timeout(&address, PROBE_TIMEOUT).ok();
    let Some(mut stream) = addresses.find_map(connect) else { return Ok(false) };
    stream.set_read_timeout(Some(PROBE_TIMEOUT))?;
    stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut start = [0; 7];
    stream.read_exact(&mut start)?;
    Ok(start == *b"HTTP/1.")
}

/// Connects with the credentials that the arguments name.
pub(super) async fn connect(arguments: &GatewayArguments) -> Result<Transport, CallError> {
    let authorization = authorization(&arguments.credentials, arguments.timeout).await?;
    Ok(Transport::new(channel(arguments).await?, Metadata::new(authorization)))
}

/// Connects without credentials.
pub(super) async fn channel(arguments: &GatewayArguments) -> Result<Channel, CallError> {
    let address = arguments.address.as_str();
    let invalid = || CallError::Address(address.to_owned());
    let scheme = if arguments.tls { "https" } else { "http" };
    let origin: Uri = format!("{scheme}://{address}").parse().map_err(|_| invalid())?;
    if origin.port().is_none() {
        return Err(invalid());
    }
    let host = origin.host().ok_or_else(invalid)?.trim_matches(['[', ']']).to_owned();
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|_| invalid())?;
    let endpoint = endpoint.origin(origin);
    let connected = if arguments.tls {
        let mut config = tls_config(arguments.ca_file.as_deref())?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        let tls = TlsConnector::from(Arc::new(config));
        let name = ServerName::try_from(host).map_err(|_| invalid())?;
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
        cause: root_cause(&error),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::CredentialArguments;
    use beegate_proto::gateway::TopologyRequest;
    use beegate_proto::gateway::gateway_client::GatewayClient;

    #[test]
    fn an_http_port_is_reported_as_such() {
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
            credentials: CredentialArguments::default(),
            timeout: Duration::from_secs(5),
        };
        // Connecting succeeds before the server has sent anything, so a call is needed.
        let topology = async {
            let mut gateway = GatewayClient::new(connect(&arguments).await?);
            Ok(gateway.topology(TopologyRequest {}).await?)
        };
        let error = call(&arguments, topology).expect_err("no gRPC").to_string();
        assert!(error.starts_with(&format!("{address} speaks HTTP, not gRPC")), "{error}");
    }
}
