//! HTTP requests with limits on their time and on the size of the response.

use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use http::request::Builder;
use http_body_util::Full;

use beegate_tls::{Egress, HttpClient};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_MAX: usize = 8 << 20;

/// A client that trusts `ca_file`, which is the value of the configuration's `key`.
pub(super) fn client(
    key: &'static str,
    ca_file: &str,
    egress: Egress,
) -> Result<HttpClient, String> {
    HttpClient::trusting(key, ca_file, CONNECT_TIMEOUT, egress).map_err(|error| error.to_string())
}

/// Posts a request that changes nothing. The errors do not contain the URL, because that of the
/// embedded broker is a secret.
pub(super) async fn post(
    client: &HttpClient,
    request: Builder,
    body: String,
) -> Result<(StatusCode, Bytes), String> {
    let request = request.body(Full::from(body)).map_err(|error| error.to_string())?;
    let response = client.read(client.request_repeatable(request), TIMEOUT, RESPONSE_MAX).await?;
    Ok((response.status(), response.into_body()))
}
