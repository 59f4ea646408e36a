//! Quotas of callers and tenants, over both frontends.

use prost::Message as _;
use tonic_types::pb::{ErrorInfo, RetryInfo};

use harness::eventually;

use super::*;

/// Enough calls to exceed a small quota.
const MANY: usize = 200;

/// A gateway with tokens and multi-tenancy. `alice` and `bob` have two tenants each.
async fn with_callers(configure: impl FnOnce(&mut Config)) -> (Guarded, [String; 2]) {
    let (fixture, provider) = guarded(|config, provider| {
        provider.identity(config);
        configure(config);
    })
    .await;
    let tokens = ["alice", "bob"].map(|name| signer().token(&claims(name)));
    tokens.iter().for_each(|token| provider.grant(token, &["t1", "t2"]));
    (fixture, tokens)
}

fn with<T>(token: &str, message: T) -> Call<T> {
    authorized(&format!("Bearer {token}"), message)
}

impl Guarded {
    /// Publishes a message. The broker's result is irrelevant here.
    async fn publish(&self, token: &str, tenant: &str) -> Result<(), Status> {
        let message = pb::PublishMessageRequest {
            name: "m".to_owned(),
            correlation_key: "k".to_owned(),
            tenant_id: tenant.to_owned(),
            ..Default::default()
        };
        self.client().publish_message(with(token, message)).await.map(drop)
    }

    async fn publish_over_rest(&self, token: &str) -> Response {
        let body = json!({"name": "m", "correlationKey": "k", "tenantId": "t1"});
        self.post("/v2/messages/publication", token, &body).await
    }

    async fn complete(&self, token: &str) -> Status {
        let job = pb::CompleteJobRequest { job_key: 1 << 51, ..Default::default() };
        self.client().complete_job(with(token, job)).await.expect_err("there is no such job")
    }

    fn poll(&self, tenant: &str) -> pb::ActivateJobsRequest {
        pb::ActivateJobsRequest {
            r#type: "nothing".to_owned(),
            timeout: 1000,
            max_jobs_to_activate: 1,
            request_timeout: 600_000,
            tenant_ids: vec![tenant.to_owned()],
            ..Default::default()
        }
    }

    /// Applies changed quotas.
    fn change(&self, config: &mut Config, quotas: impl FnOnce(&mut beegate::config::Quotas)) {
        quotas(&mut config.quotas);
        self.gateway.reconfigure(config.clone());
    }

    fn exceeded(&self, labels: &str) -> u64 {
        self.metric(&format!("beegate_quota_exceeded_total{{{labels}}}")).expect("the metric")
    }
}

/// The quota that a refusal names; `None` if the call was admitted.
fn quota_of(result: &Result<(), Status>) -> Option<String> {
    let refusal = result.as_ref().err().filter(|refusal| is_quota(refusal))?;
    let details = tonic_types::Status::decode(refusal.details()).expect("details").details;
    let info = ErrorInfo::decode(details[0].value.as_slice()).expect("a reason");
    assert_eq!((refusal.code(), info.reason.as_str()), (Code::ResourceExhausted, "QUOTA_EXCEEDED"));
    let retry = RetryInfo::decode(details[1].value.as_slice()).expect("when to try again");
    assert!(retry.retry_delay.is_some_and(|delay| delay.seconds > 0 || delay.nanos > 0));
    info.metadata.get("quota").cloned()
}

fn is_quota(refusal: &Status) -> bool {
    refusal.message().starts_with("quota `")
}

#[tokio::test]
async fn a_user_and_a_client_of_one_name_share_no_quota_and_no_idempotency_key() {
    let configure = |config: &mut Config, provider: &Provider| {
        provider.identity(config);
        config.authentication.client_id_claim = "client_id".parse().expect("a claim");
        (config.multi_tenancy.enabled, config.idempotency.enabled) = (false, true);
        config.quotas.client.streams = 1;
    };
    let (fixture, _) = guarded(configure).await;
    let mut of_client = claims("alice");
    of_client["client_id"] = "alice".into();
    let tokens = [claims("alice"), of_client].map(|claims| signer().token(&claims));
    let content = crate::fixture::empty_process("p").into();
    let resources = vec![pb::Resource { name: "p.bpmn".into(), content }];
    let deployment = pb::DeployResourceRequest { resources, ..Default::default() };
    fixture.client().deploy_resource(with(&tokens[0], deployment)).await.expect("deployed");
    let mut keys = Vec::new();
    let mut streams = Vec::new();
    for token in [&tokens[0], &tokens[1], &tokens[0], &tokens[1]] {
        let mut creation = with(token, crate::fixture::creation("p", "{}"));
        creation.metadata_mut().insert("idempotency-key", "k".parse().expect("a key"));
        let created = fixture.client().create_process_instance(creation).await;
        keys.push(created.expect("created").into_inner().process_instance_key);
    }
    assert!(keys[0] != keys[1] && keys[..2] == keys[2..], "{keys:?}");
    let open =
        pb::StreamActivatedJobsRequest { r#type: "t".into(), timeout: 1000, ..Default::default() };
    for token in &tokens {
        streams.push(fixture.client().stream_activated_jobs(with(token, open.clone())).await);
    }
    let with_one_stream = || {
        let quotas = fixture.gateway.quotas();
        let accounts = quotas["clients"]["busiest"].as_array().cloned().unwrap_or_default();
        accounts.iter().filter(|it| it["name"] == "alice" && it["open_streams"] == 1).count()
    };
    harness::eventually("both have a stream", || with_one_stream() == 2).await;
}

#[tokio::test]
async fn idempotency_keys_belong_to_the_subject_whatever_its_name_in_the_log() {
    let configure = |config: &mut Config, provider: &Provider| {
        provider.identity(config);
        config.authentication.client_id_claim = "client_id".parse().expect("a claim");
        (config.multi_tenancy.enabled, config.idempotency.enabled) = (false, true);
        config.fleet.secret = "a secret of the whole fleet".to_owned();
    };
    let (fixture, _) = guarded(configure).await;
    let token = |mut claims: Value| {
        (claims["aud"], claims["exp"]) = (json!("zeebe-api"), json!(now() + 3600));
        signer().token(&claims)
    };
    let content = crate::fixture::empty_process("p").into();
    let resources = vec![pb::Resource { name: "p.bpmn".into(), content }];
    let deployment = pb::DeployResourceRequest { resources, ..Default::default() };
    let deployment = with(&token(claims("first")), deployment);
    fixture.client().deploy_resource(deployment).await.expect("deployed");
    let create = async |claims: Value| {
        let mut creation = with(&token(claims), crate::fixture::creation("p", "{}"));
        creation.metadata_mut().insert("idempotency-key", "k".parse().expect("a key"));
        let created = fixture.client().create_process_instance(creation).await;
        created.expect("created").into_inner().process_instance_key
    };
    let mut keys = Vec::new();
    for claims in [
        json!({"sub": "first", "preferred_username": "sam"}),
        json!({"sub": "second", "preferred_username": "sam"}),
        json!({"client_id": "first"}),
        json!({"client_id": "second"}),
        json!({"azp": "first"}),
        json!({"azp": "second"}),
    ] {
        let key = create(claims.clone()).await;
        assert!(!keys.contains(&key), "{claims} got the instance of another caller");
        keys.push(key);
    }
    assert_eq!(create(json!({"sub": "first", "preferred_username": "renamed"})).await, keys[0]);
}

#[tokio::test]
async fn a_renewed_token_without_the_user_claim_keeps_its_idempotency_keys() {
    let configure = |config: &mut Config, provider: &Provider| {
        provider.identity(config);
        config.authentication.username_claim = "email".parse().expect("a claim");
        (config.multi_tenancy.enabled, config.idempotency.enabled) = (false, true);
    };
    let (fixture, _) = guarded(configure).await;
    let token = |sub: &str, host: &str| {
        let exp = now() + 3600;
        signer().token(&json!({"sub": sub, "clientHost": host, "aud": "zeebe-api", "exp": exp}))
    };
    let content = crate::fixture::empty_process("p").into();
    let resources = vec![pb::Resource { name: "p.bpmn".into(), content }];
    let deployment = pb::DeployResourceRequest { resources, ..Default::default() };
    let deployment = with(&token("first", "a"), deployment);
    fixture.client().deploy_resource(deployment).await.expect("deployed");
    let create = async |token: String| {
        let mut creation = with(&token, crate::fixture::creation("p", "{}"));
        creation.metadata_mut().insert("idempotency-key", "k".parse().expect("a key"));
        let created = fixture.client().create_process_instance(creation).await;
        created.expect("created").into_inner().process_instance_key
    };
    let key = create(token("first", "a")).await;
    assert_eq!(create(token("first", "b")).await, key);
    assert_ne!(create(token("second", "a")).await, key);
}

#[tokio::test]
async fn a_rate_limit_affects_only_its_caller() {
    let events = harness::events::Events::capture();
    let quotas = |config: &mut Config| {
        (config.quotas.client.rate, config.quotas.client.burst) = (1, 2);
    };
    let (fixture, [alice, bob]) = with_callers(quotas).await;
    let mut refusal = None;
    for _ in 0..MANY {
        refusal = quota_of(&fixture.publish(&alice, "t1").await);
        if refusal.is_some() {
            break;
        }
    }
    assert_eq!(refusal.as_deref(), Some("quotas.client.rate"));
    let mut response = fixture.publish_over_rest(&alice).await;
    for _ in 0..MANY {
        if response.status == 429 {
            break;
        }
        response = fixture.publish_over_rest(&alice).await;
    }
    assert_eq!(response.status, 429, "{response:?}");
    assert_eq!(response.header("retry-after"), Some("1"));
    assert_eq!(response.json()["title"], "RESOURCE_EXHAUSTED");
    let detail = response.json()["detail"].as_str().expect("text").to_owned();
    let expected = "quota `quotas.client.rate` reached: client 'alice' may have 1 calls per second";
    assert_eq!(detail, expected);

    for _ in 0..10 {
        assert_eq!(fixture.complete(&alice).await.code(), Code::NotFound, "never refused");
    }
    assert_eq!(quota_of(&fixture.publish(&bob, "t1").await), None);
    assert_ne!(fixture.publish_over_rest(&bob).await.status, 429);
    assert!(fixture.exceeded(r#"of="client",quota="rate",result="refused""#) >= 2);
    let fields = r#"of=client name="alice" quota=rate limit=1 refused=true suppressed=0"#;
    events.logged(&format!("WARN event=quota_exceeded {fields}")).await;

    let snapshot = fixture.gateway.quotas();
    let first = &snapshot["clients"]["busiest"][0];
    assert_eq!((&first["name"], &first["source"]), (&json!("alice"), &json!("token")));
    assert!(first["over"]["rate"].as_u64() >= Some(2), "{snapshot}");
    assert!(first["exempt"].as_u64() >= Some(10), "{snapshot}");
    assert_eq!(snapshot["tenants"]["on"], false);
}

#[tokio::test]
async fn quotas_are_reloaded_and_have_a_dry_run() {
    let mut config = Config::defaults();
    config.quotas.client.rate = 1;
    let before = config.quotas.clone();
    let (fixture, [alice, bob]) = with_callers(|config| config.quotas = before).await;
    let is_refused = async |token: &str| {
        for _ in 0..MANY {
            if quota_of(&fixture.publish(token, "t1").await).is_some() {
                return true;
            }
        }
        false
    };
    assert!(is_refused(&alice).await);
    fixture.change(&mut config, |quotas| quotas.dry_run = true);
    for _ in 0..20 {
        assert_eq!(quota_of(&fixture.publish(&alice, "t1").await), None);
    }
    assert!(fixture.exceeded(r#"of="client",quota="rate",result="dry_run""#) > 0);
    fixture.change(&mut config, |quotas| {
        quotas.dry_run = false;
        quotas.clients = vec!["alice rate=0".parse().expect("valid")];
    });
    for _ in 0..20 {
        assert_eq!(quota_of(&fixture.publish(&alice, "t1").await), None);
    }
    assert!(is_refused(&bob).await, "the default quota applies to other clients");
    fixture.change(&mut config, |quotas| quotas.client.rate = 0);
    assert_eq!(quota_of(&fixture.publish(&bob, "t1").await), None);
}

#[tokio::test]
async fn open_polls_and_streams_count_for_their_tenants_until_they_end() {
    let quotas = |config: &mut Config| {
        config.quotas.tenant.concurrency = 1;
        config.quotas.tenant.streams = 1;
    };
    let (fixture, [alice, bob]) = with_callers(quotas).await;
    let open = |tenant: &'static str, what: &'static str| {
        let snapshot = fixture.gateway.quotas();
        let all = snapshot["tenants"]["busiest"].as_array().expect("a list").clone();
        all.iter().any(|one| one["name"] == tenant && one[what] == 1)
    };
    let mut client = fixture.client();
    let request = with(&alice, fixture.poll("t1"));
    let poll = tokio::spawn(async move { client.activate_jobs(request).await.map(drop) });
    eventually("the poll waits", || open("t1", "open_calls")).await;
    let refused = quota_of(&fixture.publish(&bob, "t1").await);
    assert_eq!(refused.as_deref(), Some("quotas.tenant.concurrency"));
    assert_eq!(quota_of(&fixture.publish(&bob, "t2").await), None, "another tenant's");
    let second = fixture.client().activate_jobs(with(&bob, fixture.poll("t1"))).await.map(drop);
    assert_eq!(quota_of(&second).as_deref(), Some("quotas.tenant.concurrency"));
    poll.abort();
    eventually("the poll is over", || !open("t1", "open_calls")).await;
    assert_eq!(quota_of(&fixture.publish(&bob, "t1").await), None);

    let request = |token: &str| {
        let tenant_ids = vec!["t1".to_owned()];
        let r#type = "nothing".to_owned();
        let timeout = 1000;
        let request =
            pb::StreamActivatedJobsRequest { r#type, timeout, tenant_ids, ..Default::default() };
        with(token, request)
    };
    let stream = fixture.client().stream_activated_jobs(request(&alice)).await.expect("opens");
    eventually("the stream is open", || open("t1", "open_streams")).await;
    let second = fixture.client().stream_activated_jobs(request(&bob)).await;
    let refused = match second {
        Ok(stream) => stream.into_inner().message().await.map(drop),
        Err(refused) => Err(refused),
    };
    assert_eq!(quota_of(&refused).as_deref(), Some("quotas.tenant.streams"));
    drop(stream);
    eventually("the stream is over", || !open("t1", "open_streams")).await;
}

#[tokio::test]
async fn anonymous_callers_are_identified_by_address() {
    let mut config = config();
    config.quotas.client.rate = 1;
    let fixture = Fixture::without_brokers(config);
    let to = fixture.rest;
    let create = async || {
        let body = r#"{"processDefinitionId":"a"}"#;
        Request::new("POST", "/v2/process-instances").json(body).send(to).await
    };
    let mut status = 0;
    for _ in 0..MANY {
        status = create().await.status;
        if status == 429 {
            break;
        }
    }
    assert_eq!(status, 429, "each request had its own connection");
    let first = fixture.gateway.quotas()["clients"]["busiest"][0].clone();
    assert_eq!((&first["name"], &first["source"]), (&json!("127.0.0.1"), &json!("address")));
    assert_eq!(Request::new("GET", "/v2/topology").send(to).await.status, 200);
    let mut config = fixture.config.clone();
    config.quotas.clients = vec!["127.0.0.1 rate=0".parse().expect("valid")];
    fixture.gateway.reconfigure(config);
    for _ in 0..10 {
        assert_ne!(create().await.status, 429);
    }
}

#[tokio::test]
async fn a_quota_for_a_client_id_applies_to_its_service_account() {
    let (fixture, provider) = guarded(|config, provider| {
        provider.oidc(config);
        config.authentication.username_claim = "preferred_username".parse().expect("a claim");
        config.authentication.client_id_claim = "client_id".parse().expect("a claim");
        config.quotas.clients = vec!["payments rate=1".parse().expect("valid")];
    })
    .await;
    let mut claims = claims("57d65e23");
    claims["iss"] = json!(format!("{}/realm", provider.url));
    claims["tenants"] = json!(["t1"]);
    claims["client_id"] = json!("payments");
    claims["preferred_username"] = json!("service-account-payments");
    let token = signer().token(&claims);
    for _ in 0..MANY {
        if let Err(refused) = fixture.publish(&token, "t1").await {
            let expected =
                "quota `quotas.client.rate` reached: client 'payments' may have 1 calls per second";
            return assert_eq!(refused.message(), expected);
        }
    }
    panic!("no call was refused");
}

#[tokio::test]
async fn only_a_trusted_proxy_chooses_the_address_whose_quota_a_call_uses() {
    for (proxy, expected) in
        [("127.0.0.1", &["192.0.2.1", "192.0.2.2"][..]), ("10.0.0.1", &["127.0.0.1"])]
    {
        let fixture = Fixture::start(|config| {
            config.proxies.trusted = serde_json::from_value(json!([proxy])).expect("an address");
            config.quotas.client.concurrency = 10;
        })
        .await;
        let request = Request::new("POST", "/v2/signals/broadcast").json(r#"{"signalName":"s"}"#);
        let response = request.header("X-Forwarded-For", "192.0.2.1").send(fixture.rest).await;
        assert_eq!(response.status, 200);
        let signal = pb::BroadcastSignalRequest { signal_name: "s".into(), ..Default::default() };
        let mut call = Call::new(signal);
        call.metadata_mut().insert("x-forwarded-for", "192.0.2.2".parse().expect("a header"));
        fixture.client().await.broadcast_signal(call).await.expect("broadcast");
        let quotas = fixture.gateway.quotas();
        let accounts = quotas["clients"]["busiest"].as_array().expect("a list");
        assert_eq!(Vec::from_iter(accounts.iter().filter_map(|it| it["name"].as_str())), expected);
    }
}

#[tokio::test]
async fn tenant_quotas_apply_to_a_cluster_whose_tenants_were_detected() {
    let header = passwords::basic_header("ann", "secret");
    for (has_tenants, expected) in [(true, json!("<default>")), (false, Value::Null)] {
        let (fixture, _) = guarded(|config, api| {
            config.authentication.mode = beegate::config::AuthenticationMode::Cluster;
            config.rest.reads_from = vec![api.url.clone().into()];
            config.quotas.tenant.concurrency = 10;
            let cluster = &mut api.state.lock().unwrap().cluster;
            cluster.add(&header, cluster_api::current_user(Some("ann"), &["<default>"]));
            cluster.single_tenant = !has_tenants;
        })
        .await;
        let request = Request::new("POST", "/v2/signals/broadcast").json(r#"{"signalName":"s"}"#);
        assert_eq!(request.header("Authorization", &header).send(fixture.rest).await.status, 200);
        assert_eq!(fixture.gateway.quotas()["tenants"]["busiest"][0]["name"], expected);
    }
}
