//! An HTTP client for the small documents that authentication needs. Every response has a timeout
//! and a size limit. Redirects are not followed.

use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, COOKIE, HeaderName, HeaderValue};
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};

use beegate_tls::{Egress, HttpClient, TlsError};

/// Maximum size of a response body, in bytes.
const BODY_MAX: usize = 1 << 20;
const JSON: &str = "application/json";
/// Kubernetes serves its keys only as the second type (RFC 7517).
const ACCEPTED: &str = "application/json, application/jwk-set+json";
/// Tells Camunda that a request is not its user's, so that it does not extend an idle session.
const IS_POLLING: &str = "x-is-polling";

/// A request that produced no usable response.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    /// The connection failed.
    #[error("no response: {0}")]
    Unreachable(String),
    /// The response was not complete in time.
    #[error("timed out")]
    TimedOut,
    /// The response has an unexpected status.
    #[error("status {0}")]
    Status(u16),
    /// The response has unexpected content.
    #[error("unusable response: {0}")]
    Unusable(String),
}

impl FetchError {
    /// Whether the server is at fault rather than the request.
    pub(super) fn is_outage(&self) -> bool {
        match self {
            Self::Status(status) => *status >= 500 || *status == 429,
            Self::Unreachable(_) | Self::TimedOut | Self::Unusable(_) => true,
        }
    }

    /// Whether the server has refused the credentials. A 404 or a redirect may be a proxy's.
    pub(super) fn is_refusal(&self) -> bool {
        matches!(self, Self::Status(400 | 401 | 403 | 431))
    }
}

/// Whether a body may be an API's. Proxies and web applications respond with text or a page.
pub(super) fn is_json_object(body: &[u8]) -> bool {
    matches!(serde_json::from_slice(body), Ok(serde_json::Value::Object(_)))
}

/// The name and value of the header that identifies a caller.
pub(super) type Header<'a> = (HeaderName, &'a [u8]);

/// The client. Clones share connections.
#[derive(Clone)]
pub(super) struct Client {
    pool: HttpClient,
    timeout: Duration,
}

impl Client {
    /// A client that trusts the authorities in `ca_file`, or the system's if that is empty. `key`
    /// names the setting in errors.
    pub(super) fn new(
        key: &'static str,
        ca_file: &str,
        timeout: Duration,
        egress: Egress,
    ) -> Result<Self, TlsError> {
        let pool = HttpClient::trusting(key, ca_file, timeout, egress)?;
        Ok(Self { pool, timeout })
    }

    /// Sends a GET request, optionally with a bearer token, and returns the body of a 200.
    pub(super) async fn get(&self, uri: &str, bearer: Option<&str>) -> Result<Bytes, FetchError> {
        let authorization = bearer.map(|token| format!("Bearer {token}"));
        let authorization = authorization.as_ref().map(|value| (AUTHORIZATION, value.as_bytes()));
        match self.send(Method::GET, uri, authorization).await? {
            (StatusCode::OK, body) => Ok(body),
            (status, _) => Err(FetchError::Status(status.as_u16())),
        }
    }

    /// Sends a request and returns the status and body. A POST carries an empty JSON object.
    pub(super) async fn send(
        &self,
        method: Method,
        uri: &str,
        credentials: Option<Header<'_>>,
    ) -> Result<(StatusCode, Bytes), FetchError> {
        let json = (method == Method::POST).then_some("{}");
        self.exchange(request(method, uri, credentials, json)).await
    }

    /// Posts a JSON document and returns the status and body.
    pub(super) async fn post(
        &self,
        uri: &str,
        credentials: Header<'_>,
        json: &'static str,
    ) -> Result<(StatusCode, Bytes), FetchError> {
        self.exchange(request(Method::POST, uri, Some(credentials), Some(json))).await
    }

    async fn exchange(
        &self,
        request: Result<Request<Full<Bytes>>, http::Error>,
    ) -> Result<(StatusCode, Bytes), FetchError> {
        let request = request
            .map_err(|error| FetchError::Unreachable(format!("invalid request: {error}")))?;
        let exchange = async {
            // None of these requests changes anything.
            let response = self.pool.request_repeatable(request).await;
            let response = response.map_err(|error| {
                self.pool
                    .explain(&error)
                    .map_or_else(|| unreachable(&error), FetchError::Unreachable)
            })?;
            let status = response.status();
            // A refusal counts even if its body is broken, endless or too large.
            if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
                return Ok((status, Bytes::new()));
            }
            let body = Limited::new(response.into_body(), BODY_MAX).collect().await;
            Ok((status, body.map_err(|e| unreachable(e.as_ref()))?.to_bytes()))
        };
        tokio::time::timeout(self.timeout, exchange).await.unwrap_or(Err(FetchError::TimedOut))
    }
}

fn request(
    method: Method,
    uri: &str,
    credentials: Option<Header<'_>>,
    json: Option<&'static str>,
) -> Result<Request<Full<Bytes>>, http::Error> {
    let mut request = Request::builder().method(method).uri(uri).header(ACCEPT, ACCEPTED);
    if let Some((name, value)) = credentials {
        let mut value = HeaderValue::from_bytes(value)?;
        value.set_sensitive(true);
        if name == COOKIE {
            request = request.header(IS_POLLING, "true");
        }
        request = request.header(name, value);
    }
    match json {
        Some(json) => request.header(CONTENT_TYPE, JSON).body(Full::from(json)),
        None => request.body(Full::default()),
    }
}

/// Includes the error's sources, because hyper's own message does not name the cause.
fn unreachable(error: &(dyn Error + 'static)) -> FetchError {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    FetchError::Unreachable(chain.map(ToString::to_string).collect::<Vec<_>>().join(": "))
}
