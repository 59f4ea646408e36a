//! Checks that the cluster's REST API and the identity provider respond. Cached keys and
//! credentials would hide an outage until they expire.

use std::time::Duration;

use futures::future::join_all;
use http::{Request, Uri};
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
    /// The configuration key of the trusted certificates, and its value.
    ca_file: (&'static str, String),
    egress: Egress,
    /// Set while the last two probes have failed.
    pub(super) error: Mutex<Option<String>>,
}

/// Invalid addresses have stopped the start.
fn url(base: &str, path: &str) -> Option<Uri> {
    format!("{}{path}", base.trim_end_matches('/')).parse().ok()
}

impl Probe {
    pub(super) fn rest_api(Config { rest, .. }: &Config) -> Self {
        let addresses = rest.reads_from.iter().filter(|_| !rest.reads_embedded);
        let urls = addresses.filter_map(|address| url(address, "/v2/topology")).collect();
        let ca_file = ("rest.reads_ca_file", rest.reads_ca_file.clone());
        Self { urls, ca_file, egress: Egress::Direct, error: Mutex::default() }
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
        let client = match beegate_tls::client(self.ca_file.0, &self.ca_file.1) {
            Ok(tls) => HttpClient::with_egress(tls, TIMEOUT, self.egress),
            Err(error) => return event!(Warn, "probe_not_started", cause = quoted(error)),
        };
        let mut has_failed = false;
        loop {
            let results = join_all(self.urls.iter().map(|url| get(&client, url))).await;
            let is_up = results.iter().any(Result::is_ok);
            let mut error = results.into_iter().find_map(Result::err);
            if let Some(cause) = error.take_if(|_| is_up) {
                event!(Warn, "reads_address_down", cause = quoted(cause));
            }
            let is_repeated = std::mem::replace(&mut has_failed, error.is_some());
            *self.error.lock() = error.filter(|_| is_repeated);
            tokio::time::sleep(if has_failed { INTERVAL_AFTER_FAILURE } else { INTERVAL }).await;
        }
    }
}

async fn get(client: &HttpClient, url: &Uri) -> Result<(), String> {
    let mut request = Request::default();
    *request.uri_mut() = url.clone();
    let cause = match client.fetch(request, TIMEOUT, RESPONSE_MAX).await {
        Ok(response) if !response.status().is_server_error() => return Ok(()),
        Ok(response) => format!("status {}", response.status()),
        Err(cause) => cause,
    };
    // The rest of the URL may hold a secret.
    let address = url.authority().and_then(|authority| authority.as_str().rsplit('@').next());
    Err(format!("{}: {cause}", address.unwrap_or_default()))
}
