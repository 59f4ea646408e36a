//! Incidents at real gateways, as `/problems`, the metric, the log and `beegate doctor` report them.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};

use beegate_api::grpc::proto as pb;
use harness::eventually;
use harness::mock::{self, Response};
use harness::process::{Broker, Process, address, beegate, creation, document, poll, run, take};
use serde_json::{Value, json};

use super::support::{Worker, change, create, post, until};

fn find<'a>(body: &'a Value, kind: &str) -> Option<&'a Value> {
    body["problems"].as_array().unwrap().iter().find(|problem| problem["kind"] == kind)
}

async fn reports(gateway: &Process, kind: &str, text: &str) {
    let has_text = |problem: &Value| problem.to_string().contains(text);
    until(gateway, "/problems", |body| find(body, kind).is_some_and(has_text)).await;
}

async fn clears(gateway: &Process, kind: &str) {
    until(gateway, "/problems", |body| find(body, kind).is_none()).await;
}

fn doctor(gateway: &Process, arguments: &[&str]) -> (i32, String) {
    let options = ["doctor", "--timeout", "60s", "--address", address(&gateway.admin)];
    let (code, output, errors) = run(beegate().args(options).args(arguments));
    (code, output + &errors)
}

async fn member(broker: &Arc<Broker>, name: &str) -> Process {
    let name = format!("fleet.member_id={name}");
    let settings = ["fleet.cluster_id=f", "fleet.secret=the private word of this fleet", &name];
    Process::with_broker(Arc::clone(broker), &settings).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_started_later_reports_failing_jobs_and_the_problems_of_others() {
    let broker = Broker::start();
    let first = member(&broker, "first").await;
    let (code, output) = doctor(&first, &[]);
    assert!(code == 0 && output.ends_with("\n\nNo problems on 1 gateway.\n"), "{output}");
    assert!(output.contains("cannot see a dead worker's backlog"), "{output}");
    assert!(!output.contains("Older incidents"), "it has no searches: {output}");
    first.deploy("pay").await;
    for key in take(&mut first.client().await, "pay", 3).await {
        let failure =
            json!({ "retries": 0, "errorMessage": "private \u{1b}[31mcard\nat Pay.java" });
        assert_eq!(post(&first, &format!("jobs/{key}/failure"), failure).await.0, 204);
        let mut socket = TcpStream::connect(address(&first.grpc)).unwrap();
        socket.write_all(b"POST /gateway_protocol.Gateway/Topology HTTP/1.1\r\n\r\n").unwrap();
        // The gateway closes or resets the connection.
        while socket.read(&mut [0; 256]).is_ok_and(|bytes| bytes > 0) {}
    }
    first.logged("event=connection_ended frontend=grpc reason=HTTP/1.1 peer=127.0.0.1:").await;
    assert_eq!(first.metric("beegate_grpc_connections_ended_total{reason=\"HTTP/1.1\"}").await, 3);

    let second = member(&broker, "second").await;
    let line = second.logged("event=problem_began kind=jobs_failing subject=pay ").await;
    assert!(line.contains("severity=critical evidence=") && !line.contains("private"), "{line}");
    let labels = r#"kind="jobs_failing",severity="critical",type="pay",tenant="<default>""#;
    assert_eq!(second.metric(&format!("beegate_problems{{{labels}}}")).await, 1);
    assert_eq!(second.admin_json("/job-types/pay").await["state"], "failing");
    reports(&second, "http1_on_grpc_port", "[\"first\"]").await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let (code, output) = doctor(&second, &["--report", file.path().to_str().unwrap()]);
    for text in
        ["CRITICAL Jobs fail: pay", "'w' at 127.0.0.1", "errors: private ?[31mcard\n", "Next: "]
    {
        assert!(code == 1 && output.contains(text), "{output}");
    }
    let report = std::fs::read_to_string(file.path()).unwrap();
    assert!(report.contains("jobs_failing") && report.contains("fleet.secret"));
    assert!(report.contains("member_joined"), "the report has the recent events");
    assert!(!report.contains("private word") && !report.contains("31mcard"), "{report}");
    let (code, output) = doctor(&second, &["other", "--local", "--json", "--fail-on", "warning"]);
    let (json, warning) = output.split_once("\n}\n").expect("JSON, and then standard error");
    assert!(warning.contains("of the type other is known"), "{output}");
    let local: Value = serde_json::from_str(&format!("{json}}}")).unwrap();
    assert_eq!((code, &local["gateways"]), (0, &json!(["second"])), "{output}");

    create(&first, "pay", 50).await;
    let _worker = Worker::polling(&first, poll("pay", "w")).await;
    clears(&second, "jobs_failing").await;
    second.logged("event=problem_ended kind=jobs_failing subject=\"pay\" lasted_ms=").await;
    assert!(!second.get(&second.monitoring, "/metrics").await.contains(labels));
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_notices_a_worker_that_asks_for_a_similar_type() {
    let gateway = Process::embedded("").await;
    gateway.deploy("charge-card").await;
    create(&gateway, "charge-card", 1).await;
    gateway.deploy("charge-cart").await;
    take(&mut gateway.client().await, "charge-cart", 1).await;
    let _misspelt = Worker::polling(&gateway, poll("charge_card", "w")).await;
    let _unrelated = Worker::polling(&gateway, poll("ship", "w")).await;
    reports(&gateway, "no_worker", "No worker for charge-card").await;
    let hint = "workers ask for charge_card, but only the similar type charge-card has had jobs";
    for (job_type, is_concerned) in
        [("charge_card", true), ("charge-card", true), ("charge-cart", false), ("ship", false)]
    {
        let (_, output) = doctor(&gateway, &[job_type]);
        for text in ["No worker for charge-card", hint] {
            assert_eq!(output.contains(text), is_concerned, "{job_type}: {output}");
        }
    }
    let _right = Worker::polling(&gateway, poll("charge-card", "w")).await;
    let is_quiet = || !doctor(&gateway, &["charge_card"]).1.contains(hint);
    eventually("similar types are fine once both have workers", is_quiet).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timeouts_a_pause_and_an_invalid_configuration_are_reported() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    let request = pb::ActivateJobsRequest { timeout: 3_000, ..poll("mail", "hung") };
    let mut jobs = gateway.client().await.activate_jobs(request).await.unwrap().into_inner();
    while jobs.message().await.unwrap().is_some() {}
    reports(&gateway, "jobs_timing_out", "'hung'").await;
    change(&gateway, "POST", "mail/pause", json!({ "reason": "outage" })).await;
    reports(&gateway, "paused", "Reason: outage").await;
    assert_eq!(doctor(&gateway, &[]).0, 1);
    assert_eq!(doctor(&gateway, &["--fail-on", "warning"]).0, 0);
    change(&gateway, "POST", "mail/resume", json!({})).await;
    clears(&gateway, "paused").await;

    gateway.rewrite("partitons = 3");
    gateway.signal("HUP");
    reports(&gateway, "configuration_refused", "partitons").await;
    gateway.rewrite("");
    gateway.signal("HUP");
    clears(&gateway, "configuration_refused").await;
    let restarts =
        "beegate_actor_restarts_total{actor=\"topology\",cause=\"panic\",kind=\"topology\"}";
    assert_eq!(gateway.metric(restarts).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_known_caller_that_is_refused_and_a_failing_rest_api_are_reported() {
    // The status without valid credentials.
    static STATUS: AtomicU16 = AtomicU16::new(401);
    let url = mock::serve(|request| match request.headers.get("authorization") {
        // shop:right
        Some(header) if header == "Basic c2hvcDpyaWdodA==" => {
            Response::new(200).set_body_json(json!({ "username": "shop" }))
        }
        _ => Response::new(STATUS.load(Relaxed)).set_body_json(json!({})),
    });
    let api = format!("rest.reads_from={url}");
    let settings = [&api, "log.modules=beegate::api::call::guard=debug"];
    let gateway = Process::starting(Broker::start(), &settings).await;
    until(&gateway, "/authentication", |body| body["cluster"] == "secured").await;
    let calls = async |user: &str, password: &str, status: u16| {
        for _ in 0..3 {
            let request = harness::web::client().get(format!("{}/v2/topology", gateway.rest));
            assert_eq!(
                request.basic_auth(user, Some(password)).send().await.unwrap().status(),
                status
            );
        }
    };
    let accepted = r#"beegate_auth_decisions_total{result="accepted",reason=""}"#;
    let rejected = r#"beegate_auth_decisions_total{result="refused",reason="rejected"}"#;
    let before = gateway.metric(accepted).await;
    assert_eq!(gateway.metric(rejected).await, 0);
    calls("shop", "right", 200).await;
    calls("stranger", "guess", 401).await;
    assert!(find(&gateway.admin_json("/problems").await, "caller_refused").is_none());
    calls("shop", "outdated", 401).await;
    reports(&gateway, "caller_refused", "rejected by the cluster, from 127.0.0.1").await;
    gateway.metric_reaches(accepted, before + 3).await;
    gateway.metric_reaches(rejected, 6).await;
    gateway.logged("event=rest_unauthenticated cause=\"rejected by the cluster").await;
    gateway.client().await.topology(pb::TopologyRequest {}).await.unwrap_err();
    gateway.logged("event=grpc_unauthenticated cause=\"no Basic or Bearer credentials").await;
    let missing = r#"beegate_auth_decisions_total{result="refused",reason="missing"}"#;
    gateway.metric_reaches(missing, 1).await;
    STATUS.store(503, Relaxed);
    calls("shop", "new", 503).await;
    reports(&gateway, "rest_api_down", "REST API is unavailable").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_gateway_knows_that_older_jobs_have_no_worker() {
    let url = mock::serve(|_| {
        Response::new(200)
            .set_body_json(json!({ "items": [{ "type": "pay" }], "page": { "totalItems": 1 } }))
    });
    let reads = format!("rest.reads_from={url}");
    let gateway =
        Process::start(&[&reads, "authentication.mode=none", "workers.backlog.anonymous=true"])
            .await;
    until(&gateway, "/workers", |body| body["job_types"][0]["state"] == "no_worker").await;
    assert_eq!(gateway.metric("beegate_job_type_without_worker{type=\"pay\"}").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_rest_api_is_reported_although_no_client_calls() {
    static STATUS: AtomicU16 = AtomicU16::new(503);
    let url = mock::serve(|_| Response::new(STATUS.load(Relaxed)));
    let gateway =
        Process::start(&[&format!("rest.reads_from={url}"), "authentication.mode=none"]).await;
    reports(&gateway, "rest_api_down", "status 503").await;
    STATUS.store(401, Relaxed);
    clears(&gateway, "rest_api_down").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lasting_failures_of_calls_and_connections_are_reported_with_their_cause() {
    let url = mock::serve(|request| {
        Response::new(if request.headers.contains_key("content-type") { 500 } else { 200 })
    });
    let reads = format!("rest.reads_from={url}");
    let gateway =
        Process::start(&[&reads, "authentication.mode=none", "grpc.max_message_size=10KB"]).await;
    let expected = [
        ("calls_failing", "/search: 500"),
        ("calls_rejected", "/completion: 503"),
        ("requests_too_large", "CreateProcessInstance"),
        ("tls_handshakes_failing", "tls_on_plaintext_port"),
    ];
    let mut client = gateway.client().await;
    let mut retry = harness::Retry::default();
    loop {
        for path in ["incidents/search", "jobs/92251799813685249/completion"] {
            post(&gateway, path, json!({})).await;
        }
        client.create_process_instance(creation("pay", document(20_000))).await.unwrap_err();
        for start in [&b"\x16\x03\x01\x00\x00"[..], b"GET / HTTP/1.1\r\n\r\n"] {
            let mut socket = TcpStream::connect(address(&gateway.grpc)).unwrap();
            socket.write_all(start).unwrap();
            while socket.read(&mut [0; 256]).is_ok_and(|bytes| bytes > 0) {}
        }
        let body = gateway.admin_json("/problems").await;
        assert!(find(&body, "http1_on_grpc_port").is_none(), "a monitor is no client");
        let has = |kind, text| find(&body, kind).is_some_and(|it| it.to_string().contains(text));
        if expected.into_iter().all(|(kind, text)| has(kind, text)) {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        retry.pause(&body.to_string()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_advertised_address_that_brokers_cannot_reach_is_reported() {
    let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = mute.local_addr().unwrap().port();
    let gateway = Process::start(&[&format!("cluster.advertised_port={port}")]).await;
    reports(&gateway, "address_unreachable", &format!(":{port}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_that_no_element_catches_are_reported() {
    let gateway = Process::embedded("[workers.backlog]\ninterval = '50ms'").await;
    gateway.deploy("pay").await;
    for key in take(&mut gateway.client().await, "pay", 3).await {
        assert_eq!(
            post(&gateway, &format!("jobs/{key}/error"), json!({"errorCode": "declined"})).await.0,
            204
        );
    }
    reports(&gateway, "incidents_raised", "UNHANDLED_ERROR_EVENT").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_type_is_selected_before_the_list_is_truncated() {
    let gateway = Process::embedded("").await;
    for number in 10..35 {
        change(&gateway, "POST", &format!("type-{number}/pause"), json!({})).await;
    }
    let (_, all) = doctor(&gateway, &[]);
    assert!(all.contains("5 more of this kind") && all.contains("\nListed "), "{all}");
    assert!(!all.contains("type-34") && !all.contains("Without job counts"), "{all}");
    let (_, one) = doctor(&gateway, &["type-34"]);
    assert!(one.contains("Paused: type-34") && !one.contains("Listed"), "{one}");
}

#[tokio::test(flavor = "multi_thread")]
async fn incidents_that_are_still_pending_are_reported() {
    let url = mock::serve(|request| {
        let finds_pending = request.url.path() == "/v2/incidents/search"
            && request.body_json::<Value>().unwrap()["filter"]["state"].is_null();
        let incident = json!({"processDefinitionId": "order", "elementId": "check", "state": "PENDING",
            "errorType": "CONDITION_ERROR", "creationTime": jiff::Timestamp::now().to_string()});
        let items = vec![incident; if finds_pending { 3 } else { 0 }];
        Response::new(200)
            .set_body_json(json!({"page": {"totalItems": items.len()}, "items": items}))
    });
    let reads = format!("rest.reads_from={url}");
    let gateway =
        Process::start(&[&reads, "authentication.mode=none", "workers.backlog.anonymous=true"])
            .await;
    reports(&gateway, "incidents_raised", "CONDITION_ERROR").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_gateways_with_one_member_id_are_reported() {
    let settings = ["cluster.member_id=twin", "cluster.membership.sync_interval=2s"];
    let first = Process::start(&settings).await;
    let _second = Process::with_broker(first.broker(), &settings).await;
    reports(&first, "errors_logged", "set cluster.member_id").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_gateways_with_one_name_in_the_fleet_are_reported() {
    let broker = Broker::start();
    let first = member(&broker, "twin").await;
    let _second = member(&broker, "twin").await;
    first.logged("event=fleet_name_taken_twice").await;
    reports(&first, "errors_logged", "its own fleet.member_id").await;
    let body = first.admin_json("/problems").await;
    assert_eq!(find(&body, "errors_logged").unwrap()["severity"], "warning", "{body}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_that_renews_its_token_after_each_refusal_is_only_a_notice() {
    let signer = harness::tokens::Signer::rsa("k1", harness::tokens::RSA_1, "RS256");
    let [expired, fresh] = [1_000_000_000, 4_000_000_000_u64]
        .map(|expiry| format!("Bearer {}", signer.token(&json!({"sub": "shop", "exp": expiry}))));
    let valid = fresh.clone();
    let url = mock::serve(move |request| match request.headers.get("authorization") {
        Some(header) if *header == valid => {
            Response::new(200).set_body_json(json!({ "username": "shop" }))
        }
        _ => Response::new(401).set_body_json(json!({})),
    });
    let gateway = Process::starting(Broker::start(), &[&format!("rest.reads_from={url}")]).await;
    let client = harness::web::client();
    let mut retry = harness::Retry::default();
    loop {
        for (header, status) in [(&expired, 401), (&fresh, 200)] {
            let request = client.get(format!("{}/v2/topology", gateway.rest));
            assert_eq!(
                request.header("authorization", header).send().await.unwrap().status(),
                status
            );
        }
        let body = gateway.admin_json("/problems").await;
        if let Some(problem) = find(&body, "caller_refused") {
            break assert_eq!(problem["severity"], "notice", "{problem}");
        }
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        retry.pause(&body.to_string()).await;
    }
}
