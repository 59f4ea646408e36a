//! A proxy's error or a silence is neither a permission nor a refusal.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use beegate::config::{AuthenticationMode, Config};
use futures::future::join_all;
use harness::Retry;
use harness::events::Events;
use harness::mock::{self, Response};
use harness::tokens::{Signer, jwks};
use serde_json::json;

use super::{Cluster, FOUND, forwarding_to, gateway, prefixes, request, search};
use crate::fixture::Fixture;
use crate::http::get;
use crate::setup::{DEMO, demo_user};

const ISSUER: &str = "https://idp.invalid";
const SESSION: &str = "camunda-session=1";
static SIGNER: LazyLock<Signer> = LazyLock::new(|| Signer::ecdsa("k1", "ES256"));

/// What a proxy does in place of its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    NotFound,
    Page,
    Unavailable,
    Silence,
}

impl Outage {
    pub const ALL: [Self; 4] = [Self::NotFound, Self::Page, Self::Unavailable, Self::Silence];

    pub fn response(self) -> Response {
        match self {
            Self::NotFound => Response::new(404).set_body_string("404 page not found"),
            Self::Page => Response::new(200).set_body_raw("<html>Back soon</html>", "text/html"),
            Self::Unavailable => Response::new(503),
            Self::Silence => Response::new(200).set_delay(Duration::from_secs(3600)),
        }
    }
}

/// The responses of an identity provider, and of a secured cluster without multi-tenancy. It accepts
/// any credentials or session.
pub fn true_response(request: &mock::Request) -> Response {
    let headers = &request.headers;
    let is_known = headers.contains_key("authorization") || headers.contains_key("cookie");
    let (status, body) = match request.url.path() {
        "/.well-known/openid-configuration" => {
            (200, json!({"issuer": ISSUER, "jwks_uri": format!("{ISSUER}/keys")}))
        }
        "/keys" => return Response::new(200).set_body_string(jwks(&[&SIGNER])),
        "/token" => (200, json!({"access_token": "t"})),
        _ if !is_known => (401, json!({"status": 401})),
        "/api/tenants/for-token" => (200, json!([{"tenantId": "a"}])),
        "/v2/authentication/me" => {
            (200, json!({"username": "demo", "tenants": [{"tenantId": "a"}]}))
        }
        "/v2/decision-definitions/evaluation" => {
            (400, json!({"status": 400, "detail": "multi-tenancy is disabled"}))
        }
        _ => (200, json!({"items": [], "page": {"totalItems": 0}})),
    };
    Response::new(status).set_body_json(body)
}

/// Makes the gateway verify the tokens of [`bearer`] with the keys at `url`.
pub fn trust_provider(config: &mut Config, url: &str) {
    config.authentication.mode = AuthenticationMode::Oidc;
    config.authentication.issuer = ISSUER.to_owned();
    config.authentication.issuer_backend_url = url.into();
}

pub fn bearer() -> String {
    let expiry = beegate_runtime::clock::wall().0 / 1000 + 3600;
    let claims = json!({"sub": "ann", "aud": "zeebe-api", "iss": ISSUER, "exp": expiry});
    format!("Bearer {}", SIGNER.token(&claims))
}

/// A call whose outcome depends on another server.
#[derive(Clone, Copy, Debug)]
enum Call {
    Password,
    ListedTenant,
    Session,
    Token,
    ExactToken,
    Count,
}

impl Call {
    fn config(self, url: &str) -> Config {
        let mut config = forwarding_to(&[url.to_owned()]);
        match self {
            Self::Password | Self::ListedTenant => {
                config.authentication.mode = AuthenticationMode::Cluster;
            }
            Self::Session => with_sessions(&mut config),
            Self::Token | Self::ExactToken => {
                trust_provider(&mut config, url);
                config.rest.reads_from.clear();
                config.authentication.identity_base_url = url.into();
                config.multi_tenancy.enabled = true;
                config.compatibility.exact = matches!(self, Self::ExactToken);
            }
            Self::Count => {
                config.workers.backlog.client_id = "gate".to_owned();
                config.workers.backlog.client_secret = "secret".to_owned();
                config.workers.backlog.token_url = format!("{url}/token");
            }
        }
        config
    }

    async fn status(self, fixture: &Fixture) -> u16 {
        let topology = request("GET /v2/topology");
        let request = match self {
            Self::Password => topology.header("Authorization", DEMO),
            Self::ListedTenant => request("POST /v2/signals/broadcast")
                .header("Authorization", DEMO)
                .json(r#"{"signalName": "s", "tenantId": "a"}"#),
            Self::Session => search().header("Cookie", SESSION),
            Self::Token | Self::ExactToken => topology.header("Authorization", &bearer()),
            Self::Count => return get(fixture.open_monitoring(), "/job-types/a").await.status,
        };
        let response = request.send(fixture.rest).await;
        if matches!(self, Self::ListedTenant) && response.status == 503 {
            // There is no broker, so a command that was let in would get 503 too.
            assert!(response.body.contains("Cannot verify credentials"), "{response:?}");
        }
        response.status
    }
}

fn with_sessions(config: &mut Config) {
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![demo_user(&[])];
    config.rest.forward_paths = prefixes(["/operate"]);
}

#[actix_rt::test]
async fn a_call_that_depends_on_a_failed_endpoint_gets_503() {
    let events = Events::capture();
    for (path, call, true_status, outage_status) in [
        ("/v2/authentication/me", Call::Password, 200, 503),
        ("/v2/decision-definitions/evaluation", Call::ListedTenant, 400, 503),
        ("/v2/topology", Call::Session, 200, 503),
        ("/.well-known/", Call::Token, 200, 503),
        ("/keys", Call::Token, 200, 503),
        ("/api/tenants/", Call::Token, 200, 503),
        ("/api/tenants/", Call::ExactToken, 200, 401),
        ("/token", Call::Count, 200, 503),
        ("/v2/jobs/search", Call::Count, 200, 503),
    ] {
        for outage in Outage::ALL {
            let url = mock::serve(move |request| {
                if request.url.path().starts_with(path) {
                    outage.response()
                } else {
                    true_response(request)
                }
            });
            let mut config = call.config(&url);
            if outage == Outage::Silence {
                config.authentication.timeout = Duration::from_millis(200);
                config.rest.reads_timeout = Duration::from_millis(200);
            }
            let fixture = gateway(config);
            let mut status = call.status(&fixture).await;
            // With the short timeout, a busy machine may delay the keys too.
            let mut retry = Retry::default();
            while outage == Outage::Silence && status == 503 && outage_status != 503 {
                retry.pause("the keys do not arrive").await;
                status = call.status(&fixture).await;
            }
            assert_eq!(status, outage_status, "{path} {call:?} {outage:?}");
        }
        let fixture = gateway(call.config(&mock::serve(true_response)));
        let mut retry = Retry::default();
        while call.status(&fixture).await != true_status {
            retry.pause(&format!("{call:?} does not get {true_status}")).await;
        }
    }
    events.logged_with("WARN event=setting_check_failed", "evaluation cause=\"status 404\"").await;
}

/// A request with credentials that only the cluster knows.
async fn of_administrator(fixture: &Fixture) -> u16 {
    let topology =
        request("GET /cluster/v2/topology").header("Authorization", "Basic b3BzOm9wcw==");
    topology.send(fixture.rest).await.status
}

#[actix_rt::test]
async fn credentials_that_only_the_cluster_knows_get_503_in_an_outage() {
    join_all(Outage::ALL.map(async |outage| {
        let is_down = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&is_down);
        let url = mock::serve(move |request| {
            if seen.load(Relaxed) { outage.response() } else { true_response(request) }
        });
        let mut config = Call::Session.config(&url);
        config.rest.reads_timeout = Duration::from_secs(3);
        let fixture = gateway(config);
        assert_eq!(of_administrator(&fixture).await, 200, "{outage:?}");
        is_down.store(true, Relaxed);
        // The last probe counts for this long.
        tokio::time::sleep(Duration::from_millis(5100)).await;
        assert_eq!(of_administrator(&fixture).await, 503, "{outage:?}");
        // The cluster would not be asked about this request.
        assert_eq!(search().send(fixture.rest).await.status, 401, "{outage:?}");
        is_down.store(false, Relaxed);
        let mut retry = Retry::default();
        while let status @ 300.. = of_administrator(&fixture).await {
            assert_eq!(status, 503, "{outage:?}");
            retry.pause("the outage does not end").await;
        }
    }))
    .await;
}

#[actix_rt::test]
async fn they_also_get_503_if_the_gateway_starts_in_the_outage() {
    let unavailable = mock::serve(|_| Outage::Unavailable.response());
    for url in [unavailable, format!("http://{}", harness::ports::address())] {
        assert_eq!(of_administrator(&gateway(Call::Session.config(&url))).await, 503, "{url}");
    }
}

#[actix_rt::test]
async fn wrong_credentials_get_401_also_if_the_upstream_hides_its_topology() {
    for status in [404, 302, 500] {
        let mut config = forwarding_to(&[mock::serve(move |_| mock::Response::new(status))]);
        with_sessions(&mut config);
        config.rest.forward_paths = prefixes(["/v1"]);
        let fixture = gateway(config);
        let missing = request("GET /v1/tasks/1");
        assert_eq!(missing.send(fixture.rest).await.status, 401, "{status}");
        let wrong = missing.header("Authorization", "Basic ZGVtbzp3cm9uZw==");
        assert_eq!(wrong.send(fixture.rest).await.status, 401, "{status}");
    }
}

#[actix_rt::test]
async fn an_unchecked_caller_reaches_only_addresses_that_have_demanded_credentials() {
    let reply =
        |status| format!("HTTP/1.1 {status} \r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    let is_probe = |request: &str| request.starts_with("get /v2/topology ");
    for probe_status in [404, 503] {
        let secured =
            Cluster::with(move |it| Some(reply(if is_probe(it) { 401 } else { 503 }))).await;
        let open = Cluster::with(move |it| {
            Some(if is_probe(it) { reply(probe_status) } else { FOUND.to_owned() })
        })
        .await;
        let mut config = forwarding_to(&[open.base(), secured.base()]);
        with_sessions(&mut config);
        let fixture = gateway(config);
        for stranger in [search().header("Cookie", SESSION), request("GET /cluster/v2/topology")] {
            assert_eq!(stranger.send(fixture.rest).await.status, 503, "{probe_status}");
        }
        assert_eq!((secured.count(), open.count()), (2, 0), "{probe_status}");
        let user = search().header("Authorization", DEMO);
        assert_eq!(user.send(fixture.rest).await.status, 200, "{probe_status}");
    }
}
