//! Tests of the request log: slow calls, taps, log levels, and the access and audit logs.

use std::net::SocketAddr;
use std::time::Duration;

use beegate::config::LogFormat;
use beegate_api::grpc::proto as pb;
use harness::{TEST_TIMEOUT, eventually};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt as _, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::fixture::{Fixture, creation, empty_process, poll, task_process};
use crate::http::{Request, get};
use crate::vectors::steps;

const TRACEPARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const TRACE_ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

fn number(entry: &Value, name: &str) -> u64 {
    entry[name].as_u64().unwrap_or_else(|| panic!("no {name} in {entry}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_calls_report_a_latency_breakdown() {
    let events = harness::events::Events::capture();
    let fixture = Fixture::start(|config| config.slow_log.threshold = Duration::ZERO).await;
    let admin = fixture.open_admin();
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    let mut client = fixture.client().await;
    let created = client.create_process_instance(creation("quick", "{}")).await.expect("created");
    let created = created.into_inner().process_instance_key;
    let create =
        Request::new("POST", "/v2/process-instances").json(r#"{"processDefinitionId":"quick"}"#);
    let create = create.header("traceparent", TRACEPARENT);
    assert_eq!(create.send(fixture.rest).await.status, 200);
    assert_eq!(fixture.post("/v2/jobs/2251799813685249/completion", b"{}").await.status, 404);
    let refused = client.create_process_instance(creation("nobody", "{}")).await;
    assert_eq!(refused.expect_err("no such process").code(), tonic::Code::NotFound);
    // Long polls are expected to wait.
    let none = fixture.client().await.activate_jobs(poll("none", 1, -1)).await.expect("a response");
    assert!(none.into_inner().message().await.expect("an end").is_none());

    let slow = get(admin, "/requests/slow").await.json();
    assert_eq!((&slow["enabled"], &slow["threshold_ms"]), (&true.into(), &0.into()));
    let recent = slow["recent"].as_array().expect("entries");
    assert_eq!(number(&slow, "count") as usize, recent.len());
    let of = |method: &str| -> Vec<&Value> {
        recent.iter().filter(|entry| entry["method"] == method).collect()
    };
    assert!(of("ActivateJobs").is_empty());
    let [unknown, grpc] = of("CreateProcessInstance")[..] else { panic!("{slow}") };
    let [rest] = of("POST /v2/process-instances")[..] else { panic!("{slow}") };
    let [completion] = of("POST /v2/jobs/{jobKey}/completion")[..] else { panic!("{slow}") };
    for (entry, status, frontend) in [
        (grpc, "OK", "grpc"),
        (unknown, "NOT_FOUND", "grpc"),
        (rest, "200", "rest"),
        (completion, "404", "rest"),
    ] {
        assert_eq!((&entry["status"], &entry["frontend"]), (&status.into(), &frontend.into()));
        assert_eq!((number(entry, "attempts"), number(entry, "broker")), (1, 0), "{entry}");
        assert!((1..=3).contains(&number(entry, "partition")), "{entry}");
        let parts = number(entry, "queue_us") + number(entry, "broker_us");
        let total = number(entry, "total_us");
        assert!(number(entry, "broker_us") > 0 && parts <= total, "{entry}");
        assert!(number(entry, "session") > 0 && number(entry, "request_bytes") > 0, "{entry}");
        assert!(entry["peer"].as_str().is_some_and(|peer| peer.starts_with("127.0.0.1:")));
        assert_eq!(entry["principal"], Value::Null);
    }
    assert_eq!((&grpc["process_id"], &unknown["process_id"]), (&"quick".into(), &"nobody".into()));
    assert_eq!(grpc["key"], created.to_string());
    assert!(grpc["user_agent"].as_str().is_some_and(|agent| agent.starts_with("tonic/")));
    assert!(number(grpc, "response_bytes") > 0 && number(rest, "response_bytes") > 0);
    assert_eq!((&rest["trace_id"], &grpc["trace_id"]), (&TRACE_ID.into(), &Value::Null));
    assert_eq!(
        (&completion["key"], number(completion, "partition")),
        (&"2251799813685249".into(), 1)
    );
    let total = format!(" total_us={} ", grpc["total_us"]);
    let line = events.logged_with(&total, &format!(" key={created}")).await;
    assert!(line.starts_with("WARN event=slow_request "), "{line}");
    let slowest = slow["slowest"].as_array().expect("entries");
    let times: Vec<u64> = slowest.iter().map(|entry| number(entry, "total_us")).collect();
    assert!(times.is_sorted_by(|a, b| a >= b) && times.len() == recent.len(), "{times:?}");
    let tap = |query: &str| Request::new("GET", &format!("/requests/tap?{query}"));
    assert_eq!(tap("payloads=true").send(admin).await.status, 403);
    assert_eq!(tap("colour=red").send(admin).await.status, 400);
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_requests_are_translated_and_logged_like_small_ones() {
    let fixture = Fixture::start(|config| config.slow_log.threshold = Duration::ZERO).await;
    let admin = fixture.open_admin();
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    let mut client = fixture.client().await;
    let variables = json!({"text": "x".repeat(300_000)});
    let request = pb::CreateProcessInstanceWithResultRequest {
        request: Some(creation("quick", &variables.to_string())),
        ..Default::default()
    };
    let result = client.create_process_instance_with_result(request).await.expect("completed");
    assert_eq!(result.into_inner().variables, variables.to_string());
    let body =
        json!({"processDefinitionId": "quick", "awaitCompletion": true, "variables": variables});
    let result = fixture.post("/v2/process-instances", body.to_string().as_bytes()).await;
    assert_eq!(result.json()["variables"], variables);

    let cut = &variables.to_string()[..200_000];
    let refused = client.create_process_instance(creation("cut", cut)).await;
    assert_eq!(refused.expect_err("not JSON").code(), tonic::Code::InvalidArgument);
    assert_eq!(fixture.post("/v2/process-instances", cut.as_bytes()).await.status, 400);
    let body = json!({"processDefinitionId": "nobody", "variables": variables}).to_string();
    assert_eq!(fixture.post("/v2/process-instances", body.as_bytes()).await.status, 404);

    let slow = get(admin, "/requests/slow").await.json();
    let recent = slow["recent"].as_array().expect("entries");
    for (status, process) in
        [("INVALID_ARGUMENT", Some("cut")), ("400", None), ("404", Some("nobody"))]
    {
        let entry = recent.iter().find(|entry| entry["status"] == status).expect("logged");
        assert_eq!(entry["process_id"].as_str(), process, "{entry}");
        assert!(number(entry, "request_bytes") >= 200_000, "{entry}");
    }
    drop(client);
    fixture.end().await;
}

/// An open tap, read line by line.
struct Tap(BufReader<TcpStream>);

impl Tap {
    async fn open(to: SocketAddr, query: &str, accept: &str) -> Self {
        let mut stream = TcpStream::connect(to).await.expect("connects");
        let head = format!(
            "GET /requests/tap?{query} HTTP/1.1\r\nHost: localhost\r\nAccept: {accept}\r\n\r\n"
        );
        stream.write_all(head.as_bytes()).await.expect("writes");
        let mut tap = Self(BufReader::new(stream));
        let media_type = if accept == "*/*" { "application/x-ndjson" } else { accept };
        let mut head = vec![tap.line().await];
        while head.last().is_some_and(|line| !line.is_empty()) {
            head.push(tap.line().await);
        }
        assert!(head.contains(&format!("content-type: {media_type}")), "{head:?}");
        tap
    }

    async fn line(&mut self) -> String {
        let mut line = String::new();
        let read = tokio::time::timeout(TEST_TIMEOUT, self.0.read_line(&mut line));
        assert!(read.await.expect("a line in time").expect("reads") > 0, "the tap ended");
        line.trim_end().to_owned()
    }

    /// Reads the next line that describes a call, skipping chunk lengths.
    async fn call(&mut self, prefix: &str) -> Value {
        loop {
            let line = self.line().await;
            if let Some(json) = line.strip_prefix(prefix).filter(|json| json.starts_with('{')) {
                return serde_json::from_str(json).expect("JSON");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn taps_stream_completed_calls_with_payloads_only_on_request() {
    let fixture = Fixture::start(|config| config.admin.tap_payloads = true).await;
    let admin = fixture.open_admin();
    fixture.deploy(&empty_process("tapped")).await.expect("deployed");
    let mut plain = Tap::open(admin, "method=CreateProcessInstance", "*/*").await;
    let query = "status=200&payloads=true&min_ms=0";
    let mut with_payloads = Tap::open(admin, query, "text/event-stream").await;
    let variables = r#"{"password":"s3cret"}"#;
    let mut client = fixture.client().await;
    client.create_process_instance(creation("nobody", "{}")).await.expect_err("no such process");
    client.create_process_instance(creation("tapped", variables)).await.expect("created");
    let body = format!(r#"{{"processDefinitionId":"tapped","variables":{variables}}}"#);
    assert_eq!(fixture.post("/v2/process-instances", body.as_bytes()).await.status, 200);

    let first = plain.call("").await;
    let second = plain.call("").await;
    assert_eq!((&first["status"], &second["status"]), (&"NOT_FOUND".into(), &"OK".into()));
    assert_eq!((&second["process_id"], &second["payload"]), (&"tapped".into(), &"redacted".into()));
    let entry_summary = with_payloads.call("data: ").await;
    assert_eq!(entry_summary["method"], "POST /v2/process-instances");
    let request = entry_summary["payload"]["request"].as_str().expect("a string");
    assert!(request.contains(r#""variables":{"password":"s3cret"}"#), "{request}");
    let reply = entry_summary["payload"]["reply"].as_str().expect("a string");
    assert!(reply.contains(r#""bpmnProcessId":"tapped""#), "{reply}");
    drop((plain, with_payloads));
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_call_has_its_cause_and_its_message_only_with_tap_payloads() {
    for tap_payloads in [false, true] {
        let fixture = Fixture::start(|config| config.admin.tap_payloads = tap_payloads).await;
        let mut tap = Tap::open(fixture.open_admin(), "", "*/*").await;
        let mut client = fixture.client().await;
        let mut expect = async |cause: &str, quoted: &str| {
            let call = tap.call("").await;
            assert_eq!(call["cause"], cause);
            let message = call["error"].as_str();
            assert_eq!(
                message.map(|it| it.contains(quoted)),
                tap_payloads.then_some(true),
                "{call}"
            );
        };
        let rejected = "CREATE was rejected: NOT_FOUND";
        let invalid = "the gateway found the request invalid";
        client.create_process_instance(creation("nobody", "{}")).await.expect_err("no process");
        expect(rejected, "'nobody'").await;
        fixture.post("/v2/process-instances", br#"{"processDefinitionId":"nobody"}"#).await;
        expect(rejected, "'nobody'").await;
        client.create_process_instance(creation("nobody", "[1]")).await.expect_err("no object");
        expect(invalid, "variables").await;
        fixture.post("/v2/process-instances", b"{}").await;
        expect(invalid, "processDefinitionId").await;
        client.activate_jobs(poll("", 1, -1)).await.expect_err("no type");
        expect("ACTIVATE was rejected: INVALID_ARGUMENT", "blank").await;
        let stream = harness::process::stream(" ", "w");
        client.stream_activated_jobs(stream).await.expect_err("no type");
        expect(invalid, "blank").await;

        fixture.deploy(&empty_process("quick")).await.expect("deployed");
        let success = tap.call("").await;
        assert!(success["cause"].is_null() && success["error"].is_null(), "{success}");
        drop((tap, client));
        fixture.end().await;
    }
}

#[tokio::test]
async fn an_idle_tap_gets_a_heartbeat_that_its_format_ignores() {
    let fixture = Fixture::without_brokers(crate::setup::config());
    let admin = fixture.open_admin();
    let lines = Tap::open(admin, "", "*/*").await;
    let events = Tap::open(admin, "", "text/event-stream").await;
    for (mut tap, heartbeat) in [(lines, "\n"), (events, ": \n\n")] {
        let length = usize::from_str_radix(&tap.line().await, 16).expect("a chunk's length");
        let mut chunk = vec![0; length];
        harness::soon(tap.0.read_exact(&mut chunk)).await.expect("a chunk");
        assert_eq!(String::from_utf8_lossy(&chunk), heartbeat);
    }
}

#[tokio::test]
async fn log_levels_change_as_recorded_and_only_on_the_admin_port() {
    let fixture = Fixture::without_brokers(crate::setup::config());
    let monitoring_address = fixture.open_monitoring();
    let to = fixture.open_admin();
    let mut checked = 0;
    for step in steps("monitoring", "07-jobstreams-loggers-configprops.json") {
        let path = step["path"].as_str().expect("a path");
        let expected = &step["expect"];
        if !path.starts_with("/actuator/loggers") {
            continue;
        }
        let mut request = Request::new(step["method"].as_str().expect("a method"), path);
        if step["json"].is_object() {
            request = request.json(&step["json"].to_string());
        }
        let response = request.send(to).await;
        assert_eq!(expected["status"], response.status, "{step}");
        if expected["status"] == 200 {
            assert_eq!(response.json(), expected["body_json"]);
            let media_type = expected["headers"]["content-type"].as_str();
            assert_eq!(response.header("content-type"), media_type);
        } else {
            let error = expected["body_json"]["error"].as_str();
            assert_eq!(error.is_none(), response.body.is_empty(), "{step}: {response:?}");
        }
        checked += 1;
    }
    assert!(checked >= 6, "only {checked} steps");
    let all = Request::new("GET", "/actuator/loggers").send(monitoring_address).await.json();
    assert!(all["loggers"]["ROOT"]["configuredLevel"].is_string(), "{all}");
    let change =
        |method, path: &str| Request::new(method, path).json(r#"{"configuredLevel":"WARN"}"#);
    let refused = change("POST", "/actuator/loggers/beegate.otlp").send(monitoring_address).await;
    assert_eq!((refused.status, refused.header("allow")), (405, Some("GET")));
    assert_eq!(change("PUT", "/loggers/beegate.otlp").send(to).await.status, 204);
    let one = Request::new("GET", "/loggers/beegate::otlp").send(to).await;
    assert_eq!(one.json()["effectiveLevel"], "WARN");
    let foreign = change("PUT", "/loggers/beegate.otlp").header("Origin", "http://evil.example");
    assert_eq!(foreign.send(to).await.status, 403);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_is_in_the_access_log_and_changes_in_the_audit_log() {
    let folder = tempfile::tempdir().expect("a folder");
    let at = |name: &str| folder.path().join(name).display().to_string();
    let access = at("access.log");
    let audit = at("audit.log");
    let fixture = Fixture::start(|config| {
        (config.access_log.enabled, config.access_log.file) = (true, access.clone());
        config.access_log.format = LogFormat::Json;
        (config.audit_log.enabled, config.audit_log.file) = (true, audit.clone());
    })
    .await;
    fixture.deploy(&task_process("work", "never")).await.expect("deployed");
    let mut client = fixture.client().await;
    client.topology(pb::TopologyRequest {}).await.expect("a topology");
    // The client cancels the call: with a reset over gRPC, by disconnecting over REST.
    let waits = pb::CreateProcessInstanceWithResultRequest {
        request: Some(creation("work", "{}")),
        request_timeout: 60_000,
        fetch_variables: Vec::new(),
    };
    tokio::select! {
        result = client.create_process_instance_with_result(waits) => panic!("{result:?}"),
        () = eventually("the instance exists", || fixture.count("process_instances") == 1) => {}
    }
    let body =
        r#"{"type":"never-ever","timeout":1000,"maxJobsToActivate":1,"requestTimeout":60000}"#;
    let bytes = Request::new("POST", "/v2/jobs/activation").json(body).bytes();
    let is_waiting = || fixture.work().iter().any(|work| work.contains("open=1"));
    tokio::select! {
        response = crate::http::exchange(fixture.rest, &bytes) => panic!("{response:?}"),
        () = eventually("the poll waits", is_waiting) => {}
    }
    assert_eq!(fixture.post("/v2/nothing-here", b"{}").await.status, 404);

    let lines = |file: &str| -> Vec<Value> {
        let text = std::fs::read_to_string(file).expect("readable");
        // The last line may be incomplete.
        let complete = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        complete.map(|line| serde_json::from_str(line).expect("a line of JSON")).collect()
    };
    let methods = |file: &str| -> Vec<(String, String)> {
        let text = |value: &Value| value.as_str().expect("a string").to_owned();
        let entry_summary = |entry: &Value| (text(&entry["method"]), text(&entry["status"]));
        lines(file).iter().map(entry_summary).collect()
    };
    let expected = [
        ("CreateProcessInstanceWithResult", "CANCELLED"),
        ("DeployResource", "OK"),
        ("POST /v2/jobs/activation", "CANCELLED"),
        ("POST unknown", "404"),
        ("Topology", "OK"),
    ];
    let expected = expected.map(|(method, status)| (method.to_owned(), status.to_owned()));
    eventually("all calls are logged", || lines(&access).len() == expected.len()).await;
    let mut logged = methods(&access);
    logged.sort();
    assert_eq!(logged, expected);
    let poll =
        lines(&access).into_iter().find(|entry| entry["method"] == "POST /v2/jobs/activation");
    assert_eq!(poll.expect("the poll")["job_type"], "never-ever");
    eventually("changes are audited", || lines(&audit).len() == 2).await;
    let deploy = &expected[1];
    let create = &expected[0];
    assert_eq!(methods(&audit), [deploy.clone(), create.clone()]);
    assert_eq!(lines(&audit)[0]["resource_name"], "p.bpmn");
    drop(client);
    fixture.stop_with_clients_connected().await;
}

#[tokio::test]
async fn an_entry_has_the_client_the_size_the_key_and_the_status_on_every_path() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let fixture = Fixture::with_searches(|config| {
        config.access_log.file = file.path().display().to_string();
        (config.access_log.enabled, config.access_log.format) = (true, LogFormat::Json);
        config.proxies.trusted = vec!["127.0.0.1/32".parse().expect("valid")];
    })
    .await;
    let mut call = tonic::Request::new(pb::TopologyRequest {});
    call.metadata_mut().insert("x-forwarded-for", "10.0.0.1".parse().expect("ASCII"));
    fixture.client().await.topology(call).await.expect("a topology");
    fixture.post("/v2/jobs/search", b"{ }").await;
    fixture.post("/page/incidents/7/resolution", b"").await;
    let tool = br#"{"jsonrpc": "2.0", "id": "a", "method": "tools/call",
        "params": {"name": "createProcessInstance", "arguments": {"processDefinitionId": "p"}}}"#;
    fixture.post("/mcp/cluster", tool).await;
    let log = || std::fs::read_to_string(file.path()).expect("readable");
    for (method, field) in [
        ("Topology", r#""forwarded_for":"10.0.0.1""#),
        ("POST /v2/jobs/search", r#""request_bytes":3,"#),
        ("POST /page/incidents/", r#""key":"7""#),
        ("POST /v2/process-instances", r#""status":"404""#),
    ] {
        eventually(method, || log().lines().any(|it| it.contains(method) && it.contains(field)))
            .await;
    }
    assert!(!log().contains("GET /v2/incidents"), "the gateway's own reads have no entry");
}
