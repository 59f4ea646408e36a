//! A small HTTP client for REST calls and token requests.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full, Limited};
use rustls::ClientConfig;

use super::error::{CallError, root_cause};
use beegate_tls::{self as tls, TlsError};

/// The largest response body, in bytes.
const BODY_MAX: usize = 16 << 20;

/// Speaks HTTP/1.1, with or without TLS. It does not follow redirects.
pub(super) struct HttpClient {
    client: tls::HttpClient,
    timeout: Duration,
}

impl HttpClient {
    pub(super) fn new(ca_file: Option<&Path>, timeout: Duration) -> Result<Self, CallError> {
        Ok(Self { client: tls::HttpClient::new(tls_config(ca_file)?, timeout), timeout })
    }

    /// Sends a request and reads the whole response.
    pub(super) async fn send(
        &self,
        request: http::request::Builder,
        body: impl Into<Bytes>,
    ) -> Result<Response<Bytes>, CallError> {
        let request: Request<_> = request
            .body(Full::new(body.into()))
            .map_err(|error| CallError::Failed(format!("cannot build the request: {error}")))?;
        let address = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let exchange = async {
            let response =
                self.client.request(request).await.map_err(|error| root_cause(&error))?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, BODY_MAX).collect().await;
            Ok(Response::from_parts(head, body.map_err(|error| root_cause(&*error))?.to_bytes()))
        };
        let response = tokio::time::timeout(self.timeout, exchange).await;
        response
            .unwrap_or_else(|_| Err(format!("no response within {:?}", self.timeout)))
            .map_err(|cause| CallError::Unreachable { address, cause })
    }
}

/// Trusts the authorities in `ca_file`, or the system's.
pub(super) fn tls_config(ca_file: Option<&Path>) -> Result<ClientConfig, CallError> {
    let file = ca_file.map(|file| file.display().to_string()).unwrap_or_default();
    tls::client("--ca-file", &file).map_err(|error| match error {
        TlsError::File { file, problem, .. } => {
            CallError::File { file, cause: problem.to_string() }
        }
        other => CallError::Tls(other.to_string()),
    })
}
