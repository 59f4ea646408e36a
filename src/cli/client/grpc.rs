//! The gRPC channel to a gateway.

use std::sync::Arc;

use http::{HeaderMap, HeaderValue, header::AUTHORIZATION};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use tonic::metadata::MetadataMap;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{self, Channel, Uri};
use tonic::{Request, Status};
use tower::{BoxError, service_fn};

use super::target::Endpoint;
use crate::error::CallError;

/// A channel that adds the same metadata to every call.
pub(crate) type Transport = InterceptedService<Channel, Metadata>;

/// The metadata of every call.
#[derive(Clone, Debug)]
pub(crate) struct Metadata(pub(crate) HeaderMap);

impl Metadata {
    pub(crate) fn new(authorization: Option<HeaderValue>) -> Self {
        let mut headers = HeaderMap::from_iter(authorization.map(|value| (AUTHORIZATION, value)));
        headers.insert(beegate_operations::TOOL_HEADER, HeaderValue::from_static("cli"));
        Self(headers)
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

/// Connects, with TLS if `tls` is given.
pub(super) async fn connect(
    to: &Endpoint,
    tls: Option<ClientConfig>,
) -> Result<Channel, CallError> {
    let address = to.to_string();
    let invalid = || CallError::Address(address.as_str().into());
    let origin: Uri = to.sibling(to.port).url().parse().map_err(|_| invalid())?;
    let endpoint = transport::Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.and_then(|endpoint| endpoint.user_agent(beegate_tls::USER_AGENT));
    let endpoint = endpoint.map_err(|_| invalid())?.origin(origin.clone());
    let connected = if let Some(mut config) = tls {
        config.alpn_protocols = vec![b"h2".to_vec()];
        let tls = TlsConnector::from(Arc::new(config));
        let host = to.host.trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(host).map_err(|_| invalid())?;
        let connector = service_fn(move |_| {
            let tls = tls.clone();
            let name = name.clone();
            let to = origin.clone();
            async move {
                let stream = beegate_tls::connect(to).await?.into_inner();
                Ok::<_, BoxError>(TokioIo::new(tls.connect(name, stream).await?))
            }
        });
        endpoint.connect_with_connector(connector).await
    } else {
        endpoint.connect_with_connector(service_fn(beegate_tls::connect)).await
    };
    connected.map_err(|error| CallError::unreachable(address, &error))
}
