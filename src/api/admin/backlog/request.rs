//! HTTP requests with limits on their time and on the size of the response.

use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use http::request::Builder;
use http_body_util::{BodyExt as _, Full, Limited};

use beegate_tls::HttpClient;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_MAX: usize = 8 << 20;

/// A client that trusts `ca_file`, which is the value of the configuration's `key`.
pub(super) fn client(key: &'static str, ca_file: &str) -> Result<HttpClient, String> {
    let tls = beegate_tls::client(key, ca_file).map_err(|error| error.to_string())?;
    Ok(HttpClient::new(tls, CONNECT_TIMEOUT))
}

/// The errors do not contain the URL, because that of the embedded broker is a secret.
pub(super) async fn post(
    client: &HttpClient,
    request: Builder,
    body: String,
) -> Result<(StatusCode, Bytes), String> {
    let exchange = async {
        let (head, body) = client.request(request.body(Full::from(body))?).await?.into_parts();
        let body = Limited::new(body, RESPONSE_MAX).collect().await?;
        Ok::<_, Box<dyn Error + Send + Sync>>((head.status, body.to_bytes()))
    };
    match tokio::time::timeout(TIMEOUT, exchange).await {
        Ok(response) => response.map_err(|error| root_cause(&*error)),
        Err(_elapsed) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
    }
}

fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
