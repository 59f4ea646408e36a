//! A small HTTP client for REST calls, the admin port and token requests, and the TLS settings that
//! it shares with gRPC.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, request};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use rustls::ClientConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::environment::{CA_FILE, CERT_FILE, Environment, KEY_FILE};
use super::options::TlsOptions;
use super::probe;
use crate::error::{CallError, Protocol, is_refused, root_cause};
use beegate_tls::{self as tls, Egress, Peer, TlsError};

/// The largest response body, in bytes.
pub(super) const BODY_MAX: usize = 64 << 20;

/// Speaks HTTP/1.1, with or without TLS. It does not follow redirects.
#[derive(Clone)]
pub(crate) struct HttpClient {
    client: tls::HttpClient,
    timeout: Duration,
}

impl HttpClient {
    pub(super) fn new(tls: ClientConfig, timeout: Duration) -> Self {
        Self {
            client: tls::HttpClient::new(tls, Peer::Gateway, timeout, Egress::Environment),
            timeout,
        }
    }

    /// A client without a certificate, which trusts the authorities in `ca_file` or the system's.
    pub(crate) fn trusting(ca_file: Option<&Path>, timeout: Duration) -> Result<Self, CallError> {
        let peer = Peer::Server("--token-ca-file");
        let client = tls::HttpClient::new(trusting(ca_file)?, peer, timeout, Egress::Environment);
        Ok(Self { client, timeout })
    }

    /// Sends a request and returns as soon as the response's headers have arrived.
    pub(super) async fn open(
        &self,
        request: request::Builder,
        body: impl Into<Bytes>,
    ) -> Result<Response<Incoming>, CallError> {
        let address = authority(&request);
        let request: Request<_> = request
            .body(Full::new(body.into()))
            .map_err(|error| CallError::Failed(format!("cannot build the request: {error}")))?;
        let is_plain = request.uri().scheme_str() == Some("http");
        match tokio::time::timeout(self.timeout, self.client.request(request)).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) => {
                if is_plain
                    && let Some(found @ (Protocol::Grpc | Protocol::Tls)) =
                        probe::protocol(&address).await
                {
                    return Err(CallError::Protocol { address, found });
                }
                let cause = self.client.explain(&error).unwrap_or_else(|| root_cause(&error));
                Err(CallError::Unreachable { address, cause, is_refused: is_refused(&error) })
            }
            Err(_) => Err(CallError::Timeout { address, timeout: self.timeout }),
        }
    }

    /// Sends a request and reads the whole response.
    pub(crate) async fn send(
        &self,
        request: request::Builder,
        body: impl Into<Bytes>,
    ) -> Result<Response<Bytes>, CallError> {
        let address = authority(&request);
        let (head, body) = self.open(request, body).await?.into_parts();
        match tokio::time::timeout(self.timeout, Limited::new(body, BODY_MAX).collect()).await {
            Ok(Ok(body)) => Ok(Response::from_parts(head, body.to_bytes())),
            Ok(Err(error)) => Err(CallError::Failed(format!("{address}: {}", root_cause(&*error)))),
            Err(_) => Err(CallError::Timeout { address, timeout: self.timeout }),
        }
    }

    /// Calls a JSON API. An empty response is null, and any status but 2xx is an error.
    pub(crate) async fn json<T: DeserializeOwned>(
        &self,
        method: Method,
        url: &str,
        authorization: Option<HeaderValue>,
        body: Option<&Value>,
    ) -> Result<T, CallError> {
        let body = body.map(Value::to_string).unwrap_or_default();
        let response = successful_body(self.fetch(method, url, authorization, body).await?, url)?;
        serde_json::from_slice(if response.is_empty() { b"null" } else { &response })
            .map_err(|error| CallError::Failed(format!("cannot read the JSON of {url}: {error}")))
    }

    /// Like [`Self::json`], for a response of any type and status.
    pub(super) async fn fetch(
        &self,
        method: Method,
        url: &str,
        authorization: Option<HeaderValue>,
        body: String,
    ) -> Result<Response<Bytes>, CallError> {
        let mut request = Request::builder()
            .method(method)
            .uri(url)
            .header(ACCEPT, beegate_operations::ACCEPTED)
            .header(beegate_operations::TOOL_HEADER, "cli")
            .header(CONTENT_TYPE, "application/json");
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        self.send(request, body).await
    }

    /// Sends a request and returns the body of its response. Any status but 2xx is an error.
    pub(crate) async fn successful(
        &self,
        request: request::Builder,
        body: String,
    ) -> Result<Bytes, CallError> {
        let url = request.uri_ref().map(ToString::to_string).unwrap_or_default();
        successful_body(self.send(request, body).await?, &url)
    }
}

/// The body of a response from `url`. Any status but 2xx is an error.
pub(super) fn successful_body(response: Response<Bytes>, url: &str) -> Result<Bytes, CallError> {
    if response.status().is_success() {
        return Ok(response.into_body());
    }
    let problem: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let detail = problem["detail"].as_str().unwrap_or(url).to_owned();
    Err(CallError::status(&response, detail))
}

/// Whether a quota or backpressure has refused the request. Another 503 may come from a proxy that
/// had passed it on.
pub(super) fn is_refusal(response: &Response<Bytes>) -> bool {
    let problem = || serde_json::from_slice::<Value>(response.body()).unwrap_or_default();
    response.status() == 429
        || (response.status() == 503 && problem()["title"] == "RESOURCE_EXHAUSTED")
}

fn authority(request: &request::Builder) -> String {
    let authority = request.uri_ref().and_then(|uri| uri.authority());
    // Messages must not have its password.
    authority.and_then(|it| it.as_str().rsplit('@').next()).unwrap_or_default().to_owned()
}

/// The authorities to trust and the client certificate, from the options or their variables.
pub(super) fn tls_config(
    options: &TlsOptions,
    environment: &Environment,
) -> Result<ClientConfig, CallError> {
    let path = |given: &Option<PathBuf>, names| {
        given.clone().or_else(|| environment.get(names).map(PathBuf::from))
    };
    let mut config = trusting(path(&options.ca_file, CA_FILE).as_deref())?;
    let (chain, key) =
        match (path(&options.cert_file, CERT_FILE), path(&options.key_file, KEY_FILE)) {
            (Some(chain), Some(key)) => (chain, key),
            (None, None) => return Ok(config),
            _ => {
                return Err(CallError::Tls(
                    "a client certificate and its key need each other".into(),
                ));
            }
        };
    let read = |file: &Path| std::fs::read(file).map_err(|error| CallError::file(file, error));
    let certificates = tls::certificates(&read(&chain)?);
    let certificates = certificates.map_err(|error| CallError::file(&chain, error))?;
    let key = tls::private_key(&read(&key)?).map_err(|error| CallError::file(&key, error))?;
    let certified = CertifiedKey::from_der(certificates, key, config.crypto_provider());
    let certified =
        certified.map_err(|error| CallError::file(&chain, tls::Problem::from(error)))?;
    config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified));
    Ok(config)
}

/// Trusts the authorities in `ca_file`, or the system's.
fn trusting(ca_file: Option<&Path>) -> Result<ClientConfig, CallError> {
    let file = ca_file.map(|file| file.display().to_string()).unwrap_or_default();
    tls::client("--ca-file", &file).map_err(|error| match error {
        TlsError::File { file, problem, .. } => {
            CallError::File { file, cause: problem.to_string() }
        }
        other => CallError::Tls(other.to_string()),
    })
}
