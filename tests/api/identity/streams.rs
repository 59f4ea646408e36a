//! Job streams and connections that outlive the token with which they were opened.

use beegate_api::grpc::fleet_proto::{self as fleet, fleet_client::FleetClient};
use beegate_api::grpc::xds::proto::envoy::service::discovery::v3 as ads;
use harness::TEST_TIMEOUT;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;

use super::*;
use ads::aggregated_discovery_service_client::AggregatedDiscoveryServiceClient;

impl Guarded {
    /// Opens a job stream; returns how it ends, or `None` if it is still open after `timeout`.
    async fn stream(&self, token: &str, timeout: Duration) -> Option<Result<(), Status>> {
        let open = pb::StreamActivatedJobsRequest {
            r#type: "t".to_owned(),
            worker: "w".to_owned(),
            timeout: 1_000,
            tenant_ids: vec!["t1".to_owned()],
            ..pb::StreamActivatedJobsRequest::default()
        };
        let call = authorized(&format!("Bearer {token}"), open);
        let mut client = self.client();
        let end = async {
            let mut jobs = client.stream_activated_jobs(call).await?.into_inner();
            while jobs.message().await?.is_some() {}
            Ok(())
        };
        tokio::time::timeout(timeout, end).await.ok()
    }
}

/// A token that expires after `seconds`.
fn short(provider: &Provider, seconds: u64) -> String {
    let mut claims = claims("worker");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    claims["tenants"] = json!(["t1"]);
    claims["exp"] = json!(now() + seconds);
    signer().token(&claims)
}

/// How a stream ended; `None` if it was still open `watched` after its token expired. If a token
/// expires before a slow machine has opened the stream, a longer-lived one is tried.
async fn outlived(
    fixture: &Guarded,
    provider: &Provider,
    watched: Duration,
) -> Option<Result<(), Status>> {
    for seconds in [2, 4, 8, 16, 32] {
        let token = short(provider, seconds);
        let over = async {
            while fixture.topology(&token).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            tokio::time::sleep(watched).await;
        };
        let end = tokio::select! {
            biased;
            end = fixture.stream(&token, TEST_TIMEOUT * 4) => end,
            () = over => None,
        };
        match end {
            Some(Err(status)) if status.message().starts_with("Failed to parse") => {}
            end => return end,
        }
    }
    panic!("no stream was opened in time");
}

#[tokio::test]
async fn a_stream_ends_with_its_token_and_is_opened_again_with_the_next() {
    let (fixture, provider) = guarded(oidc).await;
    let end = outlived(&fixture, &provider, TEST_TIMEOUT).await.expect("an end");
    let refused = end.expect_err("an error");
    assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
    assert_eq!(refused.message(), "The token of this stream has expired");
    let next = fixture.stream(&short(&provider, 3600), Duration::from_millis(300)).await;
    assert!(next.is_none(), "{next:?}");
}

#[tokio::test]
async fn with_exact_compatibility_a_stream_outlives_its_token() {
    let exact = |config: &mut Config, provider: &Provider| {
        provider.oidc(config);
        config.compatibility.exact = true;
    };
    let (fixture, provider) = guarded(exact).await;
    let end = outlived(&fixture, &provider, Duration::from_secs(1)).await;
    assert!(end.is_none(), "{end:?}");
}

async fn with_node_sdk(fixture: Guarded) -> Guarded {
    let endpoint = Channel::from_shared(format!("http://{}", fixture.grpc)).expect("a URL");
    let endpoint = endpoint.user_agent("grpc-node-js/1.14.0").expect("a header");
    Guarded { channel: endpoint.connect().await.expect("connects"), ..fixture }
}

#[tokio::test]
async fn a_stream_that_waits_for_a_token_keeps_its_place_in_the_limits() {
    let check = async |key: &str, limit: fn(&mut Config)| {
        let (fixture, provider) = guarded(|config: &mut Config, provider: &Provider| {
            oidc(config, provider);
            limit(config);
        })
        .await;
        let fixture = with_node_sdk(fixture).await;
        let token = short(&provider, 5);
        let mut other = claims("other-user");
        other["iss"] = json!(format!("{}/realm", provider.url));
        other["tenants"] = json!(["t1"]);
        let meanwhile = async {
            while fixture.topology(&token).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            let mut retry = harness::Retry::default();
            loop {
                let (report, _) = fixture.gateway.workers().report(false).await;
                if json!(report)["job_types"][0]["workers"][0]["connected"] == false {
                    break;
                }
                retry.pause("it still counts as a connected worker").await;
            }
            let second = fixture.stream(&signer().token(&other), TEST_TIMEOUT).await;
            let refused = second.expect("an end").expect_err("an error");
            assert!(refused.message().contains(key), "{refused}");
            let clients = || fixture.observed("job-streams")["clients"].take();
            harness::eventually("it gets no jobs", || clients() == 0).await;
            fixture.topology(&short(&provider, 3600)).await.expect("valid");
            tokio::time::sleep(Duration::from_millis(500)).await;
            harness::eventually("it gets jobs again", || clients() == 1).await;
        };
        tokio::select! {
            end = fixture.stream(&token, TEST_TIMEOUT) => panic!("{key}: it has ended: {end:?}"),
            () = meanwhile => {}
        }
    };
    check("limits.job_streams", |config| config.limits.job_streams = 1).await;
    check("quotas.tenant.streams", |config| config.quotas.tenant.streams = 1).await;
}

#[tokio::test]
async fn a_stream_continues_although_the_poll_with_its_next_token_uses_up_the_rate() {
    let (fixture, provider) = guarded(|config: &mut Config, provider: &Provider| {
        oidc(config, provider);
        config.quotas.client.rate = 1;
    })
    .await;
    let fixture = with_node_sdk(fixture).await;
    let token = short(&provider, 5);
    let meanwhile = async {
        while fixture.topology(&token).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let clients = || fixture.observed("job-streams")["clients"].take();
        harness::eventually("it gets no jobs", || clients() == 0).await;
        let poll = pb::ActivateJobsRequest {
            r#type: "nothing".to_owned(),
            timeout: 1_000,
            max_jobs_to_activate: 1,
            request_timeout: -1,
            tenant_ids: vec!["t1".to_owned()],
            ..Default::default()
        };
        let poll = authorized(&format!("Bearer {}", short(&provider, 3600)), poll);
        fixture.client().activate_jobs(poll).await.expect("within the rate");
        harness::eventually("it gets jobs again", || clients() == 1).await;
        assert_eq!(fixture.gateway.quotas()["clients"]["busiest"][0]["open_streams"], 1);
    };
    tokio::select! {
        end = fixture.stream(&token, TEST_TIMEOUT) => panic!("it has ended: {end:?}"),
        () = meanwhile => {}
    }
}

#[tokio::test]
async fn a_stream_of_the_node_sdk_continues_only_with_its_callers_token_and_rights() {
    let (fixture, provider) = guarded(oidc).await;
    let fixture = with_node_sdk(fixture).await;
    let token = short(&provider, 5);
    let without_the_tenant = |name| {
        let mut claims = claims(name);
        claims["iss"] = json!(format!("{}/realm", provider.url));
        claims["tenants"] = json!(["t2"]);
        signer().token(&claims)
    };
    let mut stream = std::pin::pin!(fixture.stream(&token, TEST_TIMEOUT));
    let another_user_calls = async {
        while fixture.topology(&token).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        fixture.topology(&without_the_tenant("other-user")).await.expect("valid");
        tokio::time::sleep(Duration::from_millis(500)).await;
    };
    tokio::select! {
        end = &mut stream => panic!("it did not wait for its caller: {end:?}"),
        () = another_user_calls => {}
    }
    fixture.topology(&without_the_tenant("worker")).await.expect("valid");
    let refused = stream.await.expect("an end").expect_err("an error");
    assert!(refused.message().contains("tenant is not authorized"), "{refused}");
}

#[tokio::test]
async fn a_connection_accepts_its_last_token_only_unchanged_and_while_its_key_is_published() {
    let oidc = |config: &mut Config, provider: &Provider| {
        provider.oidc(config);
        config.authentication.keys_refresh = Duration::from_millis(200);
        config.authentication.keys_cooldown = Duration::from_millis(100);
    };
    let (fixture, provider) = guarded(oidc).await;
    let token = short(&provider, 3600);
    fixture.topology(&token).await.expect("valid");
    let (signed, signature) = token.rsplit_once('.').expect("three parts");
    let forged = format!("{signed}.{}", "A".repeat(signature.len()));
    assert_eq!(fixture.topology(&forged).await.expect_err("forged").code(), Code::Unauthenticated);
    provider.state.lock().unwrap().keys = tokens::jwks(&[&Signer::rsa("k2", RSA_2, "RS512")]);
    let mut retry = harness::Retry::default();
    while fixture.topology(&token).await.is_ok() {
        retry.pause("the token outlives its key").await;
    }
}

fn with_quick_refresh(config: &mut Config, provider: &Provider) {
    provider.identity(config);
    config.authentication.keys_refresh = Duration::from_millis(100);
    config.authentication.keys_cooldown = Duration::from_millis(100);
    config.authentication.tenants_cache = Duration::from_millis(100);
}

fn withdraw_key(provider: &Provider) {
    provider.state.lock().unwrap().keys = tokens::jwks(&[&Signer::rsa("k2", RSA_2, "RS512")]);
}

#[tokio::test]
async fn a_stream_ends_when_its_key_or_its_tenant_is_withdrawn() {
    for (loses_key, message) in [
        (true, "Failed to parse bearer token, see cause for details"),
        (false, "The caller's groups or tenants have changed; repeat the call"),
    ] {
        let (fixture, provider) = guarded(with_quick_refresh).await;
        let token = short(&provider, 3600);
        provider.grant(&token, &["t1", "t2"]);
        let withdraw = async {
            let clients = || fixture.observed("job-streams")["clients"].take();
            harness::eventually("it is open", || clients() == 1).await;
            if loses_key { withdraw_key(&provider) } else { provider.grant(&token, &["t2"]) }
        };
        let (end, ()) = tokio::join!(fixture.stream(&token, TEST_TIMEOUT), withdraw);
        let refused = end.expect("an end").expect_err("an error");
        assert_eq!((refused.code(), refused.message()), (Code::Unauthenticated, message));
    }
}

#[tokio::test]
async fn a_watch_of_the_fleet_ends_with_its_token_or_its_key_but_not_in_an_outage() {
    let (fixture, provider) = guarded(with_quick_refresh).await;
    let watch = async |seconds| {
        let token = short(&provider, seconds);
        provider.grant(&token, &["t1"]);
        let call = authorized(&format!("Bearer {token}"), fleet::GatewaysRequest::default());
        let mut fleets = FleetClient::new(fixture.channel.clone()).watch(call).await?.into_inner();
        Ok::<_, Status>(tokio::spawn(async move {
            loop {
                match fleets.message().await {
                    Ok(fleet) => assert!(fleet.is_some(), "it has ended without an error"),
                    Err(status) => return (status.code(), status.message().to_owned()),
                }
            }
        }))
    };
    let lasting = watch(3600).await.expect("opens");
    // On a slow machine, a token may expire before its call begins.
    let mut seconds = 2;
    let brief = loop {
        match watch(seconds).await {
            Ok(brief) => break brief,
            Err(refused) => assert!(seconds < 60, "{refused}"),
        }
        seconds *= 2;
    };
    provider.down(true);
    let expired = (Code::Unauthenticated, "The token of this stream has expired".to_owned());
    assert_eq!(harness::soon(brief).await.expect("an end"), expired);
    assert!(!lasting.is_finished());
    withdraw_key(&provider);
    provider.down(false);
    assert_eq!(harness::soon(lasting).await.expect("an end").0, Code::Unauthenticated);
}

#[tokio::test]
async fn streams_of_xds_and_reflection_end_with_their_key_but_a_health_watch_needs_none() {
    let (fixture, provider) = guarded(|config: &mut Config, provider: &Provider| {
        with_quick_refresh(config, provider);
        config.fleet.cluster_id = "blue".to_owned();
        config.grpc.reflection = true;
    })
    .await;
    let token = short(&provider, 3600);
    provider.grant(&token, &["t1"]);
    let header = format!("Bearer {token}");
    let mut discovery = AggregatedDiscoveryServiceClient::new(fixture.channel.clone());
    let xds = discovery.stream_aggregated_resources(authorized(&header, tokio_stream::pending()));
    let mut xds = xds.await.expect("opens").into_inner();
    let mut server = ServerReflectionClient::new(fixture.channel.clone());
    let reflection = server.server_reflection_info(authorized(&header, tokio_stream::pending()));
    let mut reflection = reflection.await.expect("opens").into_inner();
    let mut health = HealthClient::new(fixture.channel.clone());
    let watch = health.watch(authorized(&header, HealthCheckRequest::default()));
    let mut watch = watch.await.expect("opens").into_inner();
    watch.message().await.expect("no error").expect("the status");
    withdraw_key(&provider);
    let ended = harness::soon(xds.message()).await.expect_err("an error");
    assert_eq!(ended.code(), Code::Unauthenticated);
    let ended = harness::soon(reflection.message()).await.expect_err("an error");
    assert_eq!(ended.code(), Code::Unauthenticated);
    let next = tokio::time::timeout(Duration::from_millis(300), watch.message()).await;
    assert!(next.is_err(), "{next:?}");
}

#[tokio::test]
async fn a_stream_of_the_node_sdk_continues_with_a_token_of_the_next_key() {
    let (fixture, provider) = guarded(with_quick_refresh).await;
    let fixture = with_node_sdk(fixture).await;
    let token = short(&provider, 3600);
    let next = Signer::rsa("k2", RSA_2, "RS512").token(&claims("worker"));
    provider.grant(&token, &["t1"]);
    provider.grant(&next, &["t1"]);
    let meanwhile = async {
        let clients = || fixture.observed("job-streams")["clients"].take();
        harness::eventually("it is open", || clients() == 1).await;
        withdraw_key(&provider);
        harness::eventually("it gets no jobs", || clients() == 0).await;
        fixture.topology(&next).await.expect("valid");
        harness::eventually("it gets jobs again", || clients() == 1).await;
    };
    tokio::select! {
        end = fixture.stream(&token, TEST_TIMEOUT * 4) => panic!("it has ended: {end:?}"),
        () = meanwhile => {}
    }
}
