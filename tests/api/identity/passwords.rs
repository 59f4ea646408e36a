//! Mode `basic`, and configured tenant mappings.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use beegate::config::{AuthenticationMode, PasswordHash, TenantRule, User};

use super::*;

/// Hashes of `s3cret` and `other`, with few iterations.
const S3CRET: &str =
    "$pbkdf2-sha256$i=10000$c2FsdCBvZiBhIHRlc3QhIQ$Bd9zTFsV5i1NGllii26TVQwoU6pzeYdlYDwzL0+5IVY";
const OTHER: &str =
    "$pbkdf2-sha256$i=10000$c2FsdCBvZiBhIHRlc3QhIQ$+/eNdPtFgAh6CB2vWY50RWvpGpc5m4namwm68B90QWs";

fn hash(text: &str) -> PasswordHash {
    text.to_owned().try_into().expect("a hash")
}

fn user(name: &str, password: &str, tenants: &[&str]) -> User {
    let tenants = tenants.iter().map(|&tenant| tenant.to_owned()).collect();
    User { name: name.to_owned(), password_hash: hash(password), tenants }
}

pub fn basic_header(user: &str, password: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")))
}

fn rule(tenants: &[&str]) -> TenantRule {
    let tenants = tenants.iter().map(|&tenant| tenant.to_owned()).collect();
    TenantRule { tenants, ..TenantRule::default() }
}

fn basic(config: &mut Config, _: &Provider) {
    config.multi_tenancy.enabled = true;
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![user("demo", S3CRET, &["t1"])];
    config.authentication.tenant_mapping =
        vec![TenantRule { user: "demo".to_owned(), ..rule(&["t2"]) }];
}

impl Guarded {
    /// Whether both frontends accept this header. They must agree.
    async fn accepts(&self, value: &str) -> bool {
        let grpc = self.topology_as(value).await;
        let rest = self.get_as("/v2/topology", value).await;
        match &grpc {
            Ok(_) => assert_eq!(rest.status, 200, "{rest:?}"),
            Err(status) => {
                assert_eq!(status.code(), Code::Unauthenticated, "{status}");
                assert_eq!(rest.status, 401, "{rest:?}");
            }
        }
        grpc.is_ok()
    }

    async fn tenants_of(&self, value: &str) -> Vec<String> {
        let me = self.get_as("/v2/authentication/me", value).await.json();
        let tenants = me["tenants"].as_array().cloned().unwrap_or_default();
        tenants.iter().map(|it| it["tenantId"].as_str().unwrap_or_default().to_owned()).collect()
    }
}

#[tokio::test]
async fn a_password_authenticates_on_both_frontends() {
    let (fixture, _) = guarded(basic).await;
    let demo = basic_header("demo", "s3cret");
    assert!(fixture.accepts(&demo).await);
    for wrong in [
        &basic_header("demo", "other"),
        &basic_header("nobody", "s3cret"),
        "Basic !",
        "Bearer abc",
        &signer().token(&claims("demo")),
    ] {
        assert!(!fixture.accepts(wrong).await, "{wrong}");
    }
    let refused = fixture.get_as("/v2/nope", &basic_header("demo", "x")).await;
    let challenge = refused.header("www-authenticate").expect("a challenge");
    assert!(challenge.starts_with("Basic realm="), "{challenge}");
    assert_eq!(refused.json()["detail"], "Wrong user or password");
    let anonymous = Request::new("GET", "/v2/topology").send(fixture.rest).await;
    assert_eq!((anonymous.status, &anonymous.json()["detail"]), (401, &json!("Access Denied")));
    let me = fixture.get_as("/v2/authentication/me", &demo).await.json();
    assert_eq!(me["username"], "demo");
    assert_eq!(me["isAnonymous"], false);

    // Users and mappings are replaced at run time.
    assert_eq!(fixture.tenants_of(&demo).await, ["t1", "t2"]);
    let mut config = fixture.config.clone();
    config.authentication.users = vec![user("demo", OTHER, &["t3"]), user("new", S3CRET, &["t4"])];
    config.authentication.tenant_mapping.clear();
    fixture.authenticator.reconfigure(&config);
    assert!(!fixture.accepts(&demo).await);
    assert_eq!(fixture.tenants_of(&basic_header("demo", "other")).await, ["t3"]);
    assert!(fixture.accepts(&basic_header("new", "s3cret")).await);
}

#[tokio::test]
async fn tenants_of_users_are_checked_as_those_of_tokens() {
    let (fixture, _) = guarded(basic).await;
    let poll = async |tenants: Value| {
        let body = json!({"type": "t", "timeout": 1000, "maxJobsToActivate": 1,
            "requestTimeout": -1, "tenantIds": tenants});
        let request = Request::new("POST", "/v2/jobs/activation").json(&body.to_string());
        let request = request.header("Authorization", &basic_header("demo", "s3cret"));
        request.send(fixture.rest).await.status
    };
    assert_eq!(poll(json!(["t1", "t2"])).await, 200);
    assert_eq!(poll(json!(["t3"])).await, 401);
    let publish = async |tenant: &str| {
        let mut call = Call::new(pb::PublishMessageRequest {
            name: "m".to_owned(),
            tenant_id: tenant.to_owned(),
            ..pb::PublishMessageRequest::default()
        });
        let value = basic_header("demo", "s3cret").parse().expect("a header");
        call.metadata_mut().insert("authorization", value);
        fixture.client().publish_message(call).await.map(|_| ()).map_err(|status| status.code())
    };
    assert_eq!(publish("t2").await, Ok(()));
    assert_eq!(publish("t3").await, Err(Code::PermissionDenied));
    assert_eq!(publish("").await, Err(Code::InvalidArgument));
}

#[tokio::test]
async fn tenants_of_tokens_are_mapped_from_their_claims() {
    let mapped = |config: &mut Config, provider: &Provider| {
        provider.oidc(config);
        config.authentication.tenants_claim = Default::default();
        let rule = |claim: &str, value: &str, tenants: &[&str]| TenantRule {
            claim: claim.parse().expect("a path"),
            value: value.to_owned(),
            ..rule(tenants)
        };
        config.authentication.tenant_mapping =
            vec![rule("groups", "billing", &["t1"]), rule("azp", "worker", &["t2"])];
    };
    let (fixture, provider) = guarded(mapped).await;
    let mut claims = claims("somebody");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    claims["groups"] = json!(["x", "billing"]);
    let billing = signer().token(&claims);
    assert_eq!(fixture.activation(&billing, &json!(["t1"])).await.status, 200);
    assert_eq!(fixture.activation(&billing, &json!(["t2"])).await.status, 401);
    claims["azp"] = json!("worker");
    let both = signer().token(&claims);
    assert_eq!(fixture.activation(&both, &json!(["t1", "t2"])).await.status, 200);
    // A cached token is mapped again.
    let mut config = fixture.config.clone();
    config.authentication.tenant_mapping[0].tenants = vec!["t9".to_owned()];
    fixture.authenticator.reconfigure(&config);
    assert_eq!(fixture.activation(&billing, &json!(["t1"])).await.status, 401);
    assert_eq!(fixture.activation(&billing, &json!(["t9"])).await.status, 200);
    assert_eq!(provider.requests(FOR_TOKEN), 0);
}

impl Guarded {
    /// Opens a job stream for the tenant `t1`.
    async fn stream_as(&self, value: &str) -> tonic::Streaming<pb::ActivatedJob> {
        let open = pb::StreamActivatedJobsRequest {
            r#type: "t".to_owned(),
            timeout: 1_000,
            tenant_ids: vec!["t1".to_owned()],
            ..pb::StreamActivatedJobsRequest::default()
        };
        let call = authorized(value, open);
        self.client().stream_activated_jobs(call).await.expect("opens").into_inner()
    }
}

async fn assert_ends(mut stream: tonic::Streaming<pb::ActivatedJob>, name: &str) {
    let end = harness::soon(stream.message()).await.expect_err(name);
    assert_eq!(end.code(), Code::Unauthenticated, "{name}: {end}");
}

#[tokio::test]
async fn a_reload_ends_the_streams_of_the_users_who_lose_something() {
    const LOSERS: [&str; 4] = ["reduced", "unmapped", "new-password", "removed"];
    let users = |config: &mut Config, provider: &Provider| {
        basic(config, provider);
        let names = LOSERS.into_iter().chain(["promoted"]);
        config.authentication.users = names.map(|name| user(name, S3CRET, &["t1"])).collect();
        config.authentication.tenant_mapping[0].user = "unmapped".to_owned();
    };
    let (fixture, _) = guarded(users).await;
    let mut streams = Vec::new();
    for name in LOSERS {
        streams.push(fixture.stream_as(&basic_header(name, "s3cret")).await);
    }
    let mut promoted = fixture.stream_as(&basic_header("promoted", "s3cret")).await;
    let mut config = fixture.config.clone();
    config.authentication.tenant_mapping.clear();
    config.authentication.users = vec![
        user("reduced", S3CRET, &["t2"]),
        user("unmapped", S3CRET, &["t1"]),
        user("new-password", OTHER, &["t1"]),
        user("promoted", S3CRET, &["t2", "t1"]),
    ];
    fixture.authenticator.reconfigure(&config);
    for (stream, name) in streams.into_iter().zip(LOSERS) {
        assert_ends(stream, name).await;
    }
    let end = tokio::time::timeout(Duration::from_millis(300), promoted.message()).await;
    assert!(end.is_err(), "{end:?}");
}

#[tokio::test]
async fn a_reload_ends_the_streams_of_a_token_that_loses_a_mapped_tenant() {
    let mapped = |config: &mut Config, provider: &Provider| {
        provider.oidc(config);
        let claim = "sub".parse().expect("a path");
        let value = "good".to_owned();
        config.authentication.tenant_mapping = vec![TenantRule { claim, value, ..rule(&["t1"]) }];
    };
    let (fixture, provider) = guarded(mapped).await;
    let mut claims = claims("good");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    let stream = fixture.stream_as(&format!("Bearer {}", signer().token(&claims))).await;
    let mut config = fixture.config.clone();
    config.authentication.tenant_mapping.clear();
    fixture.authenticator.reconfigure(&config);
    assert_ends(stream, "good").await;
}

#[tokio::test]
async fn configured_tenants_are_added_to_those_of_identity() {
    let mapped = |config: &mut Config, provider: &Provider| {
        provider.identity(config);
        let claim = "sub".parse().expect("a path");
        let value = "good".to_owned();
        config.authentication.tenant_mapping = vec![TenantRule { claim, value, ..rule(&["t2"]) }];
    };
    let (fixture, provider) = guarded(mapped).await;
    let token = signer().token(&claims("good"));
    provider.grant(&token, &["t1"]);
    assert_eq!(fixture.tenants_of(&format!("Bearer {token}")).await, ["t1", "t2"]);
}
