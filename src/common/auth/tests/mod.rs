//! Tests of the [`Authenticator`] in each mode, in front of a scripted server.

mod cluster;
mod local;
mod tokens;

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use harness::tokens::{Signer, jwks};
use harness::{Retry, TEST_TIMEOUT, eventually, mock, soon};
use parking_lot::Mutex;
use serde_json::json;

use crate::{Access, Authenticator, Identity, Refusal};
use beegate_config::{AuthenticationMode as Mode, Config, ReadsApi, TenantRule};
use beegate_runtime::clock;

/// The headers of `demo:demo` and `demo:demp`.
const PASSWORD: &str = "Basic ZGVtbzpkZW1v";
const WRONG_PASSWORD: &str = "Basic ZGVtbzpkZW1w";
const ISSUER: &str = "https://idp.invalid";
static SIGNER: LazyLock<Signer> = LazyLock::new(|| Signer::ecdsa("k1", "ES256"));

/// The header with a token that expires in so many seconds.
fn bearer(user: &str, seconds: i64) -> String {
    let exp = clock::wall().0 / 1000 + seconds;
    let claims = json!({"sub": user, "aud": "zeebe-api", "iss": ISSUER, "exp": exp, "org": "own"});
    format!("Bearer {}", SIGNER.token(&claims))
}

#[derive(Default)]
struct Route {
    statuses: Vec<u16>,
    body: String,
    delay: Duration,
    requests: usize,
}

/// An identity provider or a cluster's REST API. A route is a path, followed by ` as caller` for
/// requests with credentials. Unknown routes get 401.
struct Server {
    url: String,
    routes: Arc<Mutex<HashMap<String, Route>>>,
}

impl Server {
    fn start() -> Self {
        let routes = Arc::<Mutex<HashMap<String, Route>>>::default();
        let shared = Arc::clone(&routes);
        let url = mock::serve(move |request| {
            if request.body.is_empty() == (request.method == "POST") {
                return mock::Response::new(415);
            }
            let caller = request.headers.get("authorization").map_or("", |_| " as caller");
            let mut routes = shared.lock();
            let Some(route) = routes.get_mut(&format!("{}{caller}", request.url.path())) else {
                return mock::Response::new(401);
            };
            let status = route.statuses[route.requests.min(route.statuses.len() - 1)];
            route.requests += 1;
            mock::Response::new(status).set_body_string(&route.body).set_delay(route.delay)
        });
        let server = Self { url, routes };
        server.set("/keys", &[200], jwks(&[&SIGNER]));
        server
    }

    /// Responds with these statuses in turn, and then repeats the last.
    fn set(&self, route: &str, statuses: &[u16], body: impl ToString) {
        let script =
            Route { statuses: statuses.to_vec(), body: body.to_string(), ..Route::default() };
        self.routes.lock().insert(route.to_owned(), script);
    }

    /// The number of requests since the route was set.
    fn requests(&self, route: &str) -> usize {
        self.routes.lock()[route].requests
    }

    fn config(&self, mode: Mode) -> Config {
        let mut config = Config::defaults();
        config.rest.reads_from = vec![self.url.clone().into()];
        let settings = &mut config.authentication;
        (settings.mode, settings.timeout) = (mode, TEST_TIMEOUT);
        settings.issuer = ISSUER.to_owned();
        settings.jwks_url = format!("{}/keys", self.url).into();
        config
    }
}

fn start(config: &Config) -> Authenticator {
    Authenticator::start(config, &ReadsApi::choose(config, None)).expect("starts").expect("a mode")
}

fn identity(access: Access) -> Identity {
    let (Access::Local(identity) | Access::Cluster(identity, _)) = access;
    identity
}

fn name(access: Access) -> String {
    identity(access).subject.name().expect("a name").to_string()
}

fn tenants(access: Access) -> String {
    identity(access).tenants.unwrap_or_default().join(" ")
}

async fn call(authenticator: &Authenticator, header: &str) -> Result<Access, Refusal> {
    soon(authenticator.authenticate(None, Some(header.as_bytes()), None, None, None)).await
}
