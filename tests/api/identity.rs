//! Authentication against a mock identity provider and a mock cluster: the recorded behaviour of
//! the JVM gateway, and where beegate differs.

mod attacks;
mod cluster;
mod cluster_api;
mod documents;
mod passwords;
pub mod provider;
mod queue;
mod quotas;
mod recorded;
mod streams;

use std::assert_matches;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use beegate::config::Config;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use beegate_api::grpc::proto::{self as pb};
use beegate_auth::Authenticator;
use harness::tokens::{self, RSA_1, RSA_2, Signer};
use serde_json::{Value, json};
use tonic::transport::Channel;
use tonic::{Code, Request as Call, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use crate::setup::config;
use provider::Provider;

const CERTS: &str = "/realm/protocol/openid-connect/certs";
const FOR_TOKEN: &str = "/api/tenants/for-token";

/// A gateway that authenticates its callers.
struct Guarded {
    fixture: Fixture,
    /// All calls share this connection.
    channel: Channel,
    authenticator: Authenticator,
}

impl std::ops::Deref for Guarded {
    type Target = Fixture;

    fn deref(&self) -> &Fixture {
        &self.fixture
    }
}

/// Starts a provider that publishes key `k1`, and a gateway that `configure` makes trust it.
async fn guarded(configure: impl FnOnce(&mut Config, &Provider)) -> (Guarded, Provider) {
    guarded_by(Provider::start(&signer(), false).await, configure).await
}

/// Like [`guarded`], with a provider that serves HTTPS.
async fn guarded_over_tls(configure: impl FnOnce(&mut Config, &Provider)) -> (Guarded, Provider) {
    guarded_by(Provider::start(&signer(), true).await, configure).await
}

async fn guarded_by(
    provider: Provider,
    configure: impl FnOnce(&mut Config, &Provider),
) -> (Guarded, Provider) {
    let fixture = Fixture::start(|config| {
        configure(config, &provider);
        config.validate().expect("a valid configuration");
    })
    .await;
    let authenticator = fixture.frontends.authenticator.clone().expect("authentication is on");
    (Guarded { channel: fixture.channel().await, authenticator, fixture }, provider)
}

fn identity(config: &mut Config, provider: &Provider) {
    provider.identity(config);
}

fn oidc(config: &mut Config, provider: &Provider) {
    provider.oidc(config);
}

/// A call with this `authorization` header.
fn authorized<T>(header: &str, message: T) -> Call<T> {
    let mut call = Call::new(message);
    call.metadata_mut().insert("authorization", header.parse().expect("a header"));
    call
}

fn signer() -> Signer {
    Signer::rsa("k1", RSA_1, "RS256")
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs()
}

/// Claims that are valid for an hour, for a caller of this name.
fn claims(name: &str) -> Value {
    json!({"sub": name, "aud": "zeebe-api", "exp": now() + 3600})
}

impl Guarded {
    fn client(&self) -> GatewayClient<Channel> {
        GatewayClient::new(self.channel.clone())
    }

    async fn topology(&self, token: &str) -> Result<pb::TopologyResponse, Status> {
        self.topology_as(&format!("Bearer {token}")).await
    }

    /// Requests the topology with this `authorization` header.
    async fn topology_as(&self, value: &str) -> Result<pb::TopologyResponse, Status> {
        let call = authorized(value, pb::TopologyRequest {});
        self.client().topology(call).await.map(tonic::Response::into_inner)
    }

    async fn get(&self, path: &str, token: &str) -> Response {
        self.get_as(path, &format!("Bearer {token}")).await
    }

    async fn get_as(&self, path: &str, value: &str) -> Response {
        Request::new("GET", path).header("Authorization", value).send(self.rest).await
    }

    async fn post(&self, path: &str, token: &str, body: &Value) -> Response {
        let request = Request::new("POST", path).json(&body.to_string());
        request.header("Authorization", &format!("Bearer {token}")).send(self.rest).await
    }

    /// Polls for jobs of these tenants.
    async fn activation(&self, token: &str, tenants: &Value) -> Response {
        let body = json!({"type": "t", "timeout": 1000, "maxJobsToActivate": 1,
            "requestTimeout": -1, "tenantIds": tenants});
        self.post("/v2/jobs/activation", token, &body).await
    }
}

#[tokio::test]
async fn only_health_checks_and_unknown_methods_need_no_credentials() {
    let reflection = |config: &mut Config, provider: &Provider| {
        provider.identity(config);
        config.grpc.reflection = true;
    };
    let (fixture, provider) = guarded(reflection).await;
    let mut health = HealthClient::new(fixture.channel.clone());
    health.check(HealthCheckRequest::default()).await.expect("serving");
    for (path, code) in [
        ("/gateway_protocol.Gateway/Topology", Code::Unauthenticated),
        ("/gateway_protocol.Gateway/CompleteJob", Code::Unauthenticated),
        ("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", Code::Unauthenticated),
        ("/beegate.fleet.v1.Fleet/Gateways", Code::Unauthenticated),
        ("/gateway_protocol.Gateway/Nope", Code::Unimplemented),
        ("/AWS.ALB/healthcheck", Code::Unimplemented),
        ("/", Code::Unimplemented),
    ] {
        let mut client = tonic::client::Grpc::new(fixture.channel.clone());
        client.ready().await.expect("connected");
        let codec = tonic_prost::ProstCodec::<pb::TopologyRequest, pb::TopologyResponse>::default();
        let path = tonic::codegen::http::uri::PathAndQuery::from_static(path);
        let failed = client.unary(Call::new(pb::TopologyRequest {}), path, codec).await;
        let failed = failed.map(|_| ()).expect_err("refused");
        assert_eq!(failed.code(), code, "{failed}");
        assert!(failed.details().is_empty());
    }
    assert_eq!(provider.requests(FOR_TOKEN), 0);
    fixture.metric_reaches("beegate_grpc_unknown_calls_total", 3).await;
}

#[tokio::test]
async fn the_scheme_and_the_key_id_are_optional() {
    let (fixture, provider) = guarded(identity).await;
    let header = json!({"alg": "RS256", "typ": "JWT"});
    let signed_by =
        |signer: Signer| tokens::token(&header, &claims("good"), |signed| signer.sign(signed));
    let nameless = signed_by(signer());
    provider.grant(&nameless, &["t1"]);
    for scheme in ["Bearer ", "bearer ", "BEARER ", ""] {
        let value = format!("{scheme}{nameless}");
        fixture.topology_as(&value).await.expect("passes");
        assert_eq!(fixture.get_as("/v2/topology", &value).await.status, 200, "{scheme}");
    }
    let forged = signed_by(Signer::rsa("k1", RSA_2, "RS256"));
    assert!(fixture.topology(&forged).await.is_err());
}

#[tokio::test]
async fn a_token_may_have_32_kib() {
    let (fixture, provider) = guarded(oidc).await;
    let mut claims = claims("good");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    claims["tenants"] = json!(["t1"]);
    claims["groups"] = json!(vec!["5c1f0c0e-0000-4000-8000-000000000000"; 580]);
    let token = signer().token(&claims);
    assert!(token.len() > 30_000, "{}", token.len());
    fixture.topology(&token).await.expect("passes");
    assert_eq!(fixture.activation(&token, &json!(["t1"])).await.status, 200);

    // Base64 skips some lengths, so take the closest token on each side of 32 KiB.
    let padded = |bytes| {
        let mut claims = claims.clone();
        claims["padding"] = json!("x".repeat(bytes));
        signer().token(&claims)
    };
    let too_many = Vec::from_iter(0..4096).partition_point(|&it| padded(it).len() <= 32 * 1024);
    assert_eq!(fixture.get("/v2/topology", &padded(too_many - 1)).await.status, 200);
    assert_eq!(fixture.get("/v2/topology", &padded(too_many)).await.status, 401);
}

#[tokio::test]
async fn in_mode_oidc_a_token_must_name_a_user_or_a_client() {
    let oidc = |config: &mut Config, provider: &Provider| {
        provider.oidc(config);
        config.authentication.username_claim = "user".parse().expect("a claim");
        config.authentication.client_id_claim = "client".parse().expect("a claim");
    };
    let (fixture, provider) = guarded(oidc).await;
    for (claim, value, status) in
        [("user", "a", 200), ("client", "a", 200), ("other", "a", 401), ("user", "", 401)]
    {
        let mut claims = claims("good");
        claims["iss"] = json!(format!("{}/realm", provider.url));
        claims[claim] = json!(value);
        let token = signer().token(&claims);
        assert_eq!(fixture.get("/v2/topology", &token).await.status, status, "{claims}");
        assert_eq!(fixture.topology(&token).await.is_ok(), status == 200, "{claims}");
    }
}

#[tokio::test]
async fn tenants_are_fetched_once_and_outlast_an_outage() {
    let (fixture, provider) = guarded(|config, provider| {
        provider.identity(config);
        provider.state.lock().unwrap().slow = true;
    })
    .await;
    let token = signer().token(&claims("good"));
    provider.grant(&token, &["t1"]);
    let calls = (0..20).map(|_| fixture.topology(&token));
    let keys_come = async {
        // It follows the others on their connection, so they are all waiting by now.
        fixture.topology("no token").await.expect_err("refused at once");
        provider.state.lock().unwrap().slow = false;
    };
    for response in futures::join!(futures::future::join_all(calls), keys_come).0 {
        response.expect("passes");
    }
    assert_eq!(fixture.get("/v2/topology", &token).await.status, 200);
    assert_eq!((provider.requests(CERTS), provider.requests(FOR_TOKEN)), (1, 1));
    provider.down(true);
    fixture.topology(&token).await.expect("passes");
    let other = signer().token(&claims("other"));
    let refused = fixture.topology(&other).await.expect_err("tenants are not known");
    assert_eq!(refused.code(), Code::Unavailable);
    assert!(refused.message().starts_with("Expected Identity"), "{refused}");
}

#[tokio::test]
async fn without_a_cache_tenants_are_fetched_for_each_call() {
    let fresh = |config: &mut Config, provider: &Provider| {
        provider.identity(config);
        config.authentication.tenants_cache = Duration::ZERO;
        config.authentication.tenants_outage = Duration::ZERO;
    };
    let (fixture, provider) = guarded(fresh).await;
    let token = signer().token(&claims("good"));
    provider.grant(&token, &["t1"]);
    for _ in 0..3 {
        fixture.topology(&token).await.expect("passes");
    }
    assert_eq!((provider.requests(CERTS), provider.requests(FOR_TOKEN)), (1, 3));
    provider.down(true);
    assert!(fixture.topology(&token).await.is_err());
}

#[tokio::test]
async fn a_poll_over_rest_gets_no_jobs_of_foreign_tenants() {
    let (fixture, provider) = guarded(identity).await;
    let token = signer().token(&claims("good"));
    provider.grant(&token, &["t1"]);
    assert_eq!(fixture.activation(&token, &json!(["t1"])).await.status, 200);
    for tenants in [json!(["t1", "t2"]), json!(["<default>"]), json!([]), Value::Null] {
        let refused = fixture.activation(&token, &tenants).await;
        assert_eq!(refused.status, 401, "{tenants}: {refused:?}");
        let detail = refused.json()["detail"].clone();
        let expected = "tenant is not authorized to perform this request";
        assert!(detail.as_str().expect("text").ends_with(expected), "{detail}");
    }
    let me = fixture.get("/v2/authentication/me", &token).await.json();
    assert_eq!(me["username"], "good");
    assert_eq!(me["tenants"], json!([{"tenantId": "t1", "name": "t1", "description": null}]));
    let body = json!({"processDefinitionId": "p", "tenantId": "<default>"});
    assert_eq!(fixture.post("/v2/process-instances", &token, &body).await.status, 403);
}

/// After a 401, the Java client fetches a new token and repeats the call.
#[tokio::test]
async fn a_refused_tenant_gets_403_unless_8_6_is_imitated() {
    for (is_exact, status, title) in [(false, 403, "FORBIDDEN"), (true, 401, "UNAUTHORIZED")] {
        let (fixture, provider) = guarded(|config: &mut Config, provider: &Provider| {
            identity(config, provider);
            config.compatibility.exact = is_exact;
        })
        .await;
        let token = signer().token(&claims("good"));
        provider.grant(&token, &["t1"]);
        let signal = json!({"signalName": "s", "tenantId": "t2"});
        for refused in [
            fixture.post("/v2/signals/broadcast", &token, &signal).await,
            fixture.get("/v2/documents/d?tenantId=t2", &token).await,
        ] {
            assert_eq!((refused.status, &refused.json()["title"]), (status, &json!(title)));
        }
    }
}

#[tokio::test]
async fn openid_connect_over_https_checks_the_issuer_and_takes_tenants_from_a_claim() {
    let oidc = |config: &mut Config, provider: &Provider| {
        provider.oidc(config);
        let keys = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/keys");
        config.authentication.ca_file = keys.join("test-only-ca.pem").display().to_string();
        config.authentication.keys_cooldown = Duration::from_millis(500);
    };
    let (fixture, provider) = guarded_over_tls(oidc).await;
    let mut claims = claims("good");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    claims["tenants"] = json!(["t1"]);
    let token = signer().token(&claims);
    assert_eq!(fixture.activation(&token, &json!(["t1"])).await.status, 200);
    assert_eq!(fixture.activation(&token, &json!(["t2"])).await.status, 401);
    let mut other = claims.clone();
    other["iss"] = json!("https://elsewhere");
    let refused = fixture.get("/v2/topology", &signer().token(&other)).await;
    let detail = refused.json()["detail"].to_string();
    assert!(detail.contains("the token's issuer is 'https://elsewhere'"), "{detail}");

    // Keys are rotated: both are valid, then only the new one.
    let new = Signer::rsa("k2", RSA_2, "RS512");
    tokio::time::sleep(Duration::from_millis(500)).await;
    provider.state.lock().unwrap().keys = tokens::jwks(&[&signer(), &new]);
    let renewed = new.token(&claims);
    assert_eq!(fixture.get("/v2/topology", &renewed).await.status, 200);
    fixture.topology(&token).await.expect("the old one still counts");

    // Fetches stay bounded, however many unknown keys arrive and even if the provider is down.
    let before = provider.requests("/keys");
    let started = Instant::now();
    provider.down(true);
    for i in 0..200 {
        let unknown = Signer::rsa(&format!("x{i}"), RSA_2, "RS256").token(&claims);
        let refused = fixture.topology(&unknown).await.expect_err("unknown");
        // The second applies once a fetch has failed.
        assert_matches!(refused.code(), Code::Unauthenticated | Code::Unavailable, "{refused}");
    }
    let fetches = provider.requests("/keys") - before;
    let allowed = started.elapsed().as_millis() / 500 + 1;
    assert!((fetches as u128) <= allowed, "{fetches} fetches, {allowed} allowed");
    // Tokens that were never seen before pass in the outage.
    claims["sub"] = json!("another");
    fixture.topology(&new.token(&claims)).await.expect("passes");
    assert_eq!(fixture.get("/v2/topology", &signer().token(&claims)).await.status, 200);
}

#[tokio::test]
async fn keys_of_an_untrusted_provider_are_not_fetched() {
    let events = harness::events::Events::capture();
    let (fixture, provider) = guarded_over_tls(oidc).await;
    let mut claims = claims("good");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    let refused = fixture.get("/v2/topology", &signer().token(&claims)).await;
    assert_eq!(
        (refused.status, refused.json()["detail"].clone()),
        (503, json!("Cannot verify credentials: the identity provider's keys are unavailable"))
    );
    assert_eq!(provider.requests("/keys"), 0);
    events.logged_with("WARN event=identity_keys_not_fetched cause=", &provider.url).await;
}

#[tokio::test]
async fn a_key_that_is_too_short_for_a_token_is_named_in_a_warning() {
    let events = harness::events::Events::capture();
    let provider = Provider::start(&signer(), false).await;
    let mut modulus = [0xff_u8; 256];
    modulus[0] = 0x7f;
    let key = json!({"kty": "RSA", "kid": "2047", "n": tokens::encoded(modulus), "e": "AQAB"});
    provider.state.lock().unwrap().keys = json!({"keys": [key]}).to_string();
    let (fixture, _provider) = guarded_by(provider, oidc).await;
    let header = json!({"alg": "PS256", "kid": "2047"});
    let token = tokens::token(&header, &claims("good"), |_| vec![1; 256]);
    assert_eq!(fixture.get("/v2/topology", &token).await.status, 401);
    events.logged_with("WARN event=identity_key_too_short cause=", "fewer than 2048 bits").await;
}
