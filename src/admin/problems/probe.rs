//! Checks that the cluster's REST API and the identity provider respond. Cached keys and
//! credentials would hide an outage until they expire.

use std::time::Duration;

use futures::future::join_all;
use http::header::CONTENT_TYPE;
use http::{Request, Response, StatusCode, Uri};
use parking_lot::Mutex;

use beegate_config::{AuthenticationMode, Config};
use beegate_model::event;
use beegate_tls::{Egress, HttpClient};

const INTERVAL: Duration = Duration::from_secs(15);
const INTERVAL_AFTER_FAILURE: Duration = Duration::from_secs(3);
const TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_MAX: usize = 8 << 20;

#[derive(Debug)]
pub(super) struct Probe {
    /// The service is up if any of them responds. Without one, nothing is probed.
    urls: Vec<Uri>,
    /// Whether they name the topology of a REST API, which no cluster lacks.
    is_rest_api: bool,
    /// The configuration key of the trusted certificates, and its value.
    ca_file: (&'static str, String),
    egress: Egress,
    /// Set while the last two probes have failed.
    pub(super) error: Mutex<Option<String>>,
}

/// Why an address failed its probe.
enum Failure {
    Down(String),
    /// Such an address stays in the rotation, so the others do not make up for it.
    WrongPath(String),
}

/// Invalid addresses have stopped the start.
fn url(base: &str, path: &str) -> Option<Uri> {
    format!("{}{path}", base.trim_end_matches('/')).parse().ok()
}

impl Probe {
    /// Probes `rest.reads_from`, and so never the embedded broker.
    pub(super) fn rest_api(Config { rest, .. }: &Config) -> Self {
        let addresses = rest.reads_from.iter();
        let urls = addresses
            .filter_map(|address| address.url(None, "/v2/topology").parse().ok())
            .collect();
        let ca_file = ("rest.reads_ca_file", rest.reads_ca_file.clone());
        Self { urls, is_rest_api: true, ca_file, egress: Egress::Direct, error: Mutex::default() }
    }

    pub(super) fn identity_provider(Config { authentication: settings, .. }: &Config) -> Self {
        const DISCOVERY: &str = "/.well-known/openid-configuration";
        let url = match (settings.jwks_url.expose(), settings.issuer_backend_url.expose()) {
            _ if !matches!(
                settings.mode,
                AuthenticationMode::Oidc | AuthenticationMode::Identity
            ) =>
            {
                None
            }
            ("", "") => url(&settings.issuer, DISCOVERY),
            ("", backend) => url(backend, DISCOVERY),
            (keys, _) => url(keys, ""),
        };
        let ca_file = ("authentication.ca_file", settings.ca_file.clone());
        Self {
            urls: Vec::from_iter(url),
            is_rest_api: false,
            ca_file,
            egress: Egress::Environment,
            error: Mutex::default(),
        }
    }

    pub(super) async fn run(&self) {
        if self.urls.is_empty() {
            return;
        }
        tokio::time::sleep(INTERVAL).await;
        let client =
            match HttpClient::trusting(self.ca_file.0, &self.ca_file.1, TIMEOUT, self.egress) {
                Ok(client) => client,
                Err(error) => return event!(Warn, "probe_not_started", cause = quoted(error)),
            };
        let mut has_failed = false;
        loop {
            let error = self.round(&client).await;
            let is_repeated = std::mem::replace(&mut has_failed, error.is_some());
            *self.error.lock() = error.filter(|_| is_repeated);
            tokio::time::sleep(if has_failed { INTERVAL_AFTER_FAILURE } else { INTERVAL }).await;
        }
    }

    /// Probes all addresses, and returns the error that callers of the service would notice.
    async fn round(&self, client: &HttpClient) -> Option<String> {
        let mut is_up = false;
        let mut error = None;
        for result in join_all(self.urls.iter().map(|url| self.get(client, url))).await {
            match result {
                Ok(()) => is_up = true,
                Err(Failure::Down(cause)) => error = error.or(Some(cause)),
                Err(Failure::WrongPath(cause)) => return Some(cause),
            }
        }
        if let Some(cause) = error.take_if(|_| is_up) {
            event!(Warn, "reads_address_down", cause = quoted(cause));
        }
        error
    }

    async fn get(&self, client: &HttpClient, url: &Uri) -> Result<(), Failure> {
        // The rest of an identity provider's URL may hold a secret.
        let address = url.authority().and_then(|authority| authority.as_str().rsplit('@').next());
        let address = address.unwrap_or_default();
        let mut request = Request::default();
        *request.uri_mut() = url.clone();
        let response = client.fetch(request, TIMEOUT, RESPONSE_MAX).await;
        let response = response.map_err(|cause| Failure::Down(format!("{address}: {cause}")))?;
        let status = response.status();
        let path = url.path();
        if status.is_server_error() {
            Err(Failure::Down(format!("{address}: status {status}")))
        } else if self.is_rest_api && is_no_api(&response) {
            Err(Failure::WrongPath(format!(
                "{address} has no API at {path} (status {status}), so rest.reads_from probably has \
                 the wrong path or port."
            )))
        } else {
            Ok(())
        }
    }
}

/// Web applications respond to any path below them with their page.
fn is_no_api<Body>(response: &Response<Body>) -> bool {
    let kind = response.headers().get(CONTENT_TYPE);
    let is_page = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"));
    response.status() == StatusCode::NOT_FOUND || (response.status().is_success() && is_page)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// The error of a round over addresses that respond with these statuses and content types.
    async fn error(responses: &[(u16, &'static str)]) -> Option<String> {
        let mut config = Config::defaults();
        for &(status, kind) in responses {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            config
                .rest
                .reads_from
                .push(format!("http://{}/c8", listener.local_addr().unwrap()).into());
            tokio::spawn(async move {
                let (mut stream, _) = listener.accept().await.unwrap();
                assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
                let head = format!(
                    "HTTP/1.1 {status} \r\ncontent-type: {kind}\r\ncontent-length: 0\r\n\r\n"
                );
                stream.write_all(head.as_bytes()).await.unwrap();
            });
        }
        let client = HttpClient::trusting("rest.reads_ca_file", "", TIMEOUT, Egress::Direct);
        Probe::rest_api(&config).round(&client.unwrap()).await
    }

    #[tokio::test]
    async fn one_wrong_path_is_an_error_but_one_outage_or_a_login_is_not() {
        let json = "application/json";
        let html = "text/html;charset=UTF-8";
        for fine in [[(200, json), (503, html)], [(401, html), (302, html)]] {
            assert_eq!(error(&fine).await, None);
        }
        assert!(error(&[(503, html)]).await.unwrap().contains("status 503"));
        for wrong in [(404, json), (200, html)] {
            let error = error(&[(200, json), wrong]).await.unwrap();
            assert!(error.contains("has no API at /c8/v2/topology"), "{error}");
        }
    }
}
