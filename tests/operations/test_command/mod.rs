//! `beegate test`. The Java library gives the same verdicts on `passing.json` and `failing.json`:
//! `cargo xtask interop --json-cases` checks that.

mod limits;
mod projects;
mod verdicts;
mod warnings;
mod workers;

use std::process::Command;

use beegate_api::grpc::proto::StreamActivatedJobsRequest;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::Retry;
use harness::models::{collecting, element, for_each, repeated, start};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, failing, script, service};
use crate::process::{Running, beegate, run, signal, stream};
use crate::requests::success;

const CASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/interop/process-test/json/cases");
const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/json");

fn test_in(folder: &str, arguments: &[&str]) -> Command {
    let mut command = beegate();
    command.current_dir(folder).env("PATH", std::env::var_os("PATH").expect("a PATH"));
    command.arg("test").args(arguments);
    command
}

/// The exit code and the JSON report.
fn report(folder: &str, arguments: &[&str]) -> (i32, Value) {
    let (code, out, err) = run(test_in(folder, arguments).arg("--json"));
    (code, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}")))
}

fn cases(report: &Value) -> &[Value] {
    report["cases"].as_array().expect("cases")
}

/// A file with one case.
fn case(name: &str, steps: &[Value]) -> String {
    json!({"testCases": [{"name": name, "instructions": steps}]}).to_string()
}

fn create(process: &str) -> Value {
    let selector = json!({"processDefinitionId": process});
    json!({"type": "CREATE_PROCESS_INSTANCE", "processDefinitionSelector": selector})
}

/// An assertion about the instance of `p`.
fn assertion(kind: &str, mut fields: Value) -> Value {
    fields["type"] = format!("ASSERT_{kind}").into();
    fields["processInstanceSelector"] = json!({"processDefinitionId": "p"});
    fields
}

fn has_result(value: i32) -> Value {
    assertion("VARIABLES", json!({"variables": {"result": value}}))
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part} in {text}");
    }
}

#[test]
fn every_instruction_can_pass_and_all_that_is_reached_is_covered() {
    let (code, report) = report(CASES, &["passing.json"]);
    let failed = Vec::from_iter(cases(&report).iter().filter(|case| !case["failure"].is_null()));
    assert_eq!((code, failed.len(), &report["passed"]), (0, 0, &json!(25)), "{failed:#?}");
    let mut missed = Vec::new();
    for model in report["coverage"]["models"].as_array().expect("models") {
        let of = |part: &str| model[part]["missed"].as_array().cloned().unwrap_or_default();
        missed.extend(["elements", "flows", "rules"].into_iter().flat_map(of));
    }
    // `to-moment` follows an event-based gateway, and counts with its event.
    assert_eq!(json!(missed), json!([3, "resumed", "to-resumed"]));
}

#[test]
fn every_instruction_can_fail_and_says_why() {
    let (code, report) = report(CASES, &["failing.json"]);
    assert_eq!(code, 1);
    let file = std::fs::read(format!("{CASES}/failing.json")).expect("the cases");
    let file: Value = serde_json::from_slice(&file).expect("JSON");
    let written = file["testCases"].as_array().expect("cases");
    assert_eq!(written.len(), cases(&report).len());
    for (case, outcome) in written.iter().zip(cases(&report)) {
        let last = case["instructions"].as_array().expect("steps").len();
        assert_eq!(outcome["failure"]["step"]["number"], last, "{outcome:#}");
    }
    let says = |name: &str, parts: &[&str]| {
        let outcome = cases(&report).iter().find(|case| case["name"] == name).expect(name);
        assert_has(&outcome["failure"].to_string(), parts);
    };
    says(
        "instance: an incident in a called process",
        &[
            "`shipping`, called by `order`, is active",
            "incident at `route`",
            "did you mean contry?",
        ],
    );
    says(
        "element: not active",
        &["`review` is not reached", "amount > 1000 is false", "amount = 20"],
    );
    says("elements: misspelt", &["no model has the elementId `plaecd`; did you mean `placed`?"]);
    says(
        "subscription: a message with another key",
        &["`parcel` with key `o-2` reached no instance"],
    );
    says("instance: not created", &[r#""line":4,"#]);
    says("variables: a fraction", &["fee = 5, set by `", "MOCK_JOB_WORKER_COMPLETE_JOB"]);
    says("variables: misspelt", &["did you mean `amount`?"]);
    says("variables: another value", &["items[1].count = 2", "items[1].count = 1"]);
    says("decision: another rule", &["Amount = 20", "rule 1 (low) matched"]);
    says("time: not enough", &["waits at `await` for the timer 'late', due in PT1H"]);
    says(
        "mock: a misspelt job type",
        &["did you mean `charge-card`?", "its job of type 'charge-card'"],
    );
}

#[test]
fn instructions_beyond_the_library_pass_or_fail_as_their_names_say() {
    let (_, report) = report(CASES, &["newer.json"]);
    assert_eq!(cases(&report).len(), 11);
    for case in cases(&report) {
        let must_fail = case["name"].as_str().expect("a name").starts_with("fails:");
        assert_eq!(case["failure"]["step"]["number"] == 2, must_fail, "{case:#}");
        assert_eq!(case["failure"].is_object(), must_fail, "{case:#}");
    }
}

#[test]
fn an_endless_loop_of_mocks_fails_its_case() {
    let folder = Folder::new();
    let mock = json!({"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": "check", "variables": {"ready": false}});
    let file = folder.write("loop.json", &case("loop", &[mock, create("poll")]));
    let (code, out, _) = run(&mut test_in(CASES, &[&file]));
    assert_eq!(code, 1);
    assert_has(&out, &["step 2: CREATE_PROCESS_INSTANCE", "may loop endlessly"]);
}

#[test]
fn a_passing_run_reports_its_coverage_as_text_and_as_a_page() {
    let folder = Folder::new();
    let html = format!("{}/c.html", folder.path());
    let (code, out, err) =
        run(&mut test_in(EXAMPLE, &["--min-coverage", "100", "--coverage", &html]));
    assert_eq!((code, err.as_str()), (0, ""), "{out}");
    assert_has(&out, &["  ok    a fee is added", "100.0%", "2 passed, 0 failed"]);
    let html = std::fs::read_to_string(html).expect("a report");
    assert_has(
        &html,
        &["\"diagram/shapes.js\":\"data:text/javascript;base64,", "\\u003cbpmn:process"],
    );
}

#[test]
fn a_filtered_run_fails_below_the_minimum_coverage() {
    let (code, out, err) =
        run(&mut test_in(EXAMPLE, &["--filter", "DAY 13", "--min-coverage", "51"]));
    assert_eq!(code, 1);
    assert_has(&(out + &err), &["1 passed, 0 failed", "the coverage of 50.0% is below"]);
}

#[test]
fn a_run_without_cases_is_an_error() {
    assert_eq!(run(&mut test_in(EXAMPLE, &["--filter", "nothing"])).0, 2);
    assert_eq!(run(&mut test_in(Folder::new().path(), &[])).0, 2);
}

#[test]
fn a_junit_report_escapes_names_and_has_unreadable_files() {
    let folder = Folder::new();
    let junit = format!("{}/new/junit.xml", folder.path());
    folder.write("a.json", &case("<a> & \"b\"\u{1b}", &[create("none")]));
    folder.write("b.test.json", "{");
    let (code, out, _) = run(&mut test_in(folder.path(), &["--junit", &junit]));
    assert!(code == 1 && !out.contains('\u{1b}'), "{out}");
    let junit = std::fs::read_to_string(junit).expect("a report");
    let name = r#"name="&lt;a&gt; &amp; &quot;b&quot;?""#;
    assert_has(&junit, &[r#"<testsuites tests="2" failures="2""#, name, "EOF while parsing"]);
}

#[test]
fn each_file_gets_its_nearest_model_and_a_broken_model_fails_only_its_cases() {
    let folder = Folder::new();
    let has_incident = |expected: bool| {
        let selector = json!({"processDefinitionId": "p"});
        json!({"type": "ASSERT_PROCESS_INSTANCE", "processInstanceSelector": selector, "hasActiveIncidents": expected})
    };
    folder.write("a/config.toml", "");
    folder.write("a/p.bpmn", &service("p"));
    folder.write("a/test/p.json", &case("works", &[create("p"), has_incident(false)]));
    folder.write("b/p.bpmn", &failing("p"));
    folder.write("b/p.json", &case("stuck", &[create("p"), has_incident(true)]));
    folder.write("build/resources/test/p.json", &case("a copy", &[create("none")]));
    folder.write("c/q.bpmn", &service("q").replace(r#"type="q""#, ""));
    folder.write("c/q.json", &case("broken", &[create("q")]));
    let (code, out, err) = run(&mut test_in(folder.path(), &[]));
    assert_eq!(code, 1);
    assert_has(
        &out,
        &["ok    works", "ok    stuck", "c/q.bpmn was rejected", "2 passed, 1 failed"],
    );
    assert_eq!(err.matches("'c/q.bpmn'").count(), 1, "{err}");
}

#[test]
fn a_model_in_utf16_is_covered_and_its_errors_have_lines() {
    let folder = Folder::new();
    let write = |model: String| {
        // Only the byte order mark indicates the encoding.
        let (_declaration, model) = model.split_once("?>").expect("a declaration");
        let bytes =
            Vec::from_iter(format!("\u{feff}{model}").encode_utf16().flat_map(u16::to_le_bytes));
        std::fs::write(format!("{}/p.bpmn", folder.path()), bytes).expect("written");
    };
    write(script("p", "1"));
    folder.write("p.json", &case("a case", &[create("p"), has_result(1)]));
    let (code, out, err) = run(&mut test_in(folder.path(), &["--strict", "--min-coverage=100"]));
    assert_eq!(code, 0, "{out}{err}");
    write(script("p", "1 +"));
    let (_, out, err) = run(beegate().current_dir(folder.path()).args(["check", "p.bpmn"]));
    assert_has(&(out + &err), &["step (line 6)"]);
}

/// Some of Camunda's tutorials have public start forms, which 8.10 no longer accepts.
#[test]
fn the_release_decides_which_models_are_accepted() {
    let folder = Folder::new();
    let public = r#"<zeebe:properties><zeebe:property name="publicAccess" value="true"/></zeebe:properties>"#;
    let public = element("startEvent", "start", public);
    folder.write("p.bpmn", &service("p").replace(&start("start"), &public));
    folder.write("p.json", &case("starts", &[create("p")]));
    assert_eq!(run(&mut test_in(folder.path(), &[])).0, 1);
    assert_eq!(run(&mut test_in(folder.path(), &["--camunda", "8.9"])).0, 0);
}

#[test]
fn watching_runs_again_after_a_change() {
    let folder = Folder::new();
    folder.write("p.json", &case("starts", &[create("p")]));
    let watch = Running::start(&mut test_in(folder.path(), &["--watch"]));
    watch.out.until("0 passed, 1 failed");
    folder.write("p.bpmn", &service("p"));
    watch.out.until("1 passed, 0 failed");
}

#[test]
fn a_command_gets_the_broker_and_its_failure_shows_what_was_open() {
    let folder = Folder::new();
    folder.write("works.bpmn", &service("works"));
    folder.write("stuck.bpmn", &failing("stuck"));
    let script = r#"set -e; test -z "$CAMUNDA_CLIENT_ID"
        test "$CAMUNDA_PROCESSTEST_RUNTIMEMODE" = remote; test "$CAMUNDA_RUNTIME_MODE" = REMOTE
        test -z "$CAMUNDA_CLUSTER_ID"; test "$SERVER_SSL_ENABLED" = true
        monitoring=$CAMUNDA_PROCESSTEST_REMOTE_CAMUNDAMONITORINGAPIADDRESS
        curl -fsS "$CAMUNDA_MONITORING_API_ADDRESS/actuator/health/status" "$CAMUNDA_BASE_URL/topology"
        "$0" deploy stuck.bpmn; "$0" start stuck; curl -fsS -X POST "$monitoring/actuator/cluster/purge"
        "$0" deploy works.bpmn; "$0" start works; "$0" jobs works --complete {}; "$0" start works
        exit "$1""#;
    let binary = beegate().get_program().to_str().expect("UTF-8").to_owned();
    let exit = |code: &str| {
        let mut command = test_in(folder.path(), &["--", "sh", "-c", script, &binary, code]);
        command.envs([
            ("CAMUNDA_CLUSTER_ID", "c-1"),
            ("CAMUNDA_API_KEY", "k"),
            ("SERVER_SSL_ENABLED", "true"),
        ]);
        run(command.env("CAMUNDA_CLIENT_ID", "production"))
    };
    let (code, out, err) = exit("7");
    assert_eq!(code, 7, "{out}{err}");
    let (purged, end) = out.split_once("At the end:").expect(&out);
    assert_has(purged, &["\"partitionsCount\":1", "(purge 1):", "incident at `step`"]);
    assert_has(
        end,
        &[
            "waits at `step` for a worker for its job of type 'works'",
            "60.0%   stuck",
            "100.0%   works",
        ],
    );
    let (code, out, err) = exit("0");
    assert!(!err.contains("never called"), "{err}");
    assert!(code == 0 && !out.contains("At the end"), "{out}");
    assert_eq!(run(&mut test_in(folder.path(), &["--", "./missing"])).0, 2);
    let (code, _, err) = run(&mut test_in(folder.path(), &["--", "true"]));
    assert!(code == 1 && err.contains("never called"), "{err}");
    assert_has(&run(&mut test_in(folder.path(), &["mvn", "test"])).2, &["beegate test -- mvn"]);
}

#[tokio::test]
async fn a_signal_reaches_the_command_and_the_broker_stops() {
    let folder = Folder::new();
    let script = r#"echo "$ZEEBE_ADDRESS"; exec sleep 600"#;
    let mut test = Running::start(&mut test_in(folder.path(), &["--", "sh", "-c", script]));
    let address = test.out.until("");
    signal(test.child.id(), "TERM");
    assert_eq!(test.ended().await, Some(128 + 15));
    assert!(std::net::TcpStream::connect(address.trim()).is_err());
}

#[tokio::test]
async fn dev_can_look_like_the_container() {
    let dev = Dev::start(&["--partitions", "1"]);
    let monitored = async |line| success(dev.request("monitoring", line, Value::Null)).await;
    assert_eq!(dev.get("topology").await["partitionsCount"], 1);
    assert_eq!(monitored("GET /actuator/health/status").await["status"], "UP");

    let mut client =
        GatewayClient::connect(format!("http://{}", dev.address("grpc"))).await.expect("connects");
    let request = StreamActivatedJobsRequest { timeout: 60_000, ..stream("a", "w") };
    let _stream = client.stream_activated_jobs(request).await.expect("a stream");
    let mut retry = Retry::default();
    let stream = loop {
        match monitored("GET /actuator/jobstreams/remote").await[0].clone() {
            Value::Null => retry.pause("the broker has no stream").await,
            stream => break stream,
        }
    };
    let metadata = &stream["metadata"];
    assert_eq!([&stream["jobType"], &metadata["worker"], &metadata["timeout"]], ["a", "w", "PT1M"]);
    assert!(stream["consumers"][0]["receiver"].is_string(), "{stream}");
}

#[test]
fn a_step_waits_for_work_that_the_engine_spreads_over_many_turns() {
    let folder = Folder::new();
    let many = for_each("for i in 1..3000 return i", true);
    folder.write("p.bpmn", &repeated(&script("p", "1"), &many));
    let selector = json!({"processDefinitionId": "p"});
    let ended = json!({"type": "ASSERT_PROCESS_INSTANCE", "processInstanceSelector": selector, "state": "IS_COMPLETED"});
    folder.write("p.json", &case("ends", &[create("p"), ended]));
    let (code, out, err) = run(&mut test_in(folder.path(), &[]));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn assertions_evaluate_expressions_in_every_release() {
    let folder = Folder::new();
    folder.write("p.bpmn", &script("p", "1"));
    let newer = json!({"variableName": "result", "satisfiesExpression": "result = 1"});
    folder.write("a.json", &case("newer", &[create("p"), assertion("VARIABLE", newer)]));
    folder.write("b.json", &case("older", &[create("p"), has_result(1)]));
    let (_, out, _) = run(&mut test_in(folder.path(), &["--camunda", "8.8"]));
    assert_has(&out, &["ok    newer", "ok    older"]);
}

/// The Java library runs `recorded.json`.
#[test]
fn the_recorder_writes_what_the_library_can_read() {
    let dev = Dev::start(&["--partitions", "1"]);
    dev.ok(&format!("deploy {CASES}"));
    let key = dev.instance("order", r#"{"orderId":"o-1","amount":20,"country":"DE","note":null}"#);
    dev.ok(r#"jobs charge-card --complete {"receipt":{"text":null}}"#);
    dev.ok("publish parcel --key o-1");
    let steps = |text: &str| {
        serde_json::from_str::<Value>(text).expect("JSON")["testCases"][0]["instructions"].take()
    };
    let kept = std::fs::read_to_string(format!("{CASES}/recorded.json")).expect("the case");
    assert_eq!(steps(&dev.ok(&format!("instances test-case {key}"))), steps(&kept));
    assert_eq!(report(CASES, &["--strict", "recorded.json"]).0, 0);
}

#[test]
fn a_loop_that_collects_its_updated_items_can_be_recorded() {
    let each = collecting("[1]", false, "all", "item");
    let (dev, folder) = Dev::with(&[("p.bpmn", repeated(&service("p"), &each))]);
    let key = dev.instance("p", "{}");
    dev.ok(r#"jobs p --complete {"item":10}"#);
    let recorded = dev.ok(&format!("instances test-case {key}"));
    assert_has(&recorded, &[r#""item": 10"#]);
    folder.write("p.json", &recorded);
    assert_eq!(report(folder.path(), &[]).0, 0);
}

#[test]
fn check_and_test_warn_of_a_function_that_the_release_lacks() {
    let folder = Folder::new();
    let check = |file: &str, release| {
        run(beegate().args(["check", "--strict", "--camunda", release, file]))
    };
    for (expression, release, unknown) in [
        ("upper case(a)", "8.10", None),
        ("{f: function(g) g(1), r: f(function(x) x)}.r", "8.10", None),
        ("to json(a)", "8.10", None),
        ("to json(a)", "8.6", Some("'to json'")),
        ("upper case(a, b)", "8.10", Some("'upper case' and 2 parameters")),
        ("{total: total(a)}", "8.10", Some("'total'")),
        ("if true then 1 else uppercase(a)", "8.10", Some("'uppercase'")),
    ] {
        let (code, _, err) = check(&folder.write("p.bpmn", &script("p", expression)), release);
        assert_eq!(code, i32::from(unknown.is_some()), "{expression}: {err}");
        unknown.inspect(|name| assert_has(&err, &["p.bpmn:6: No function found", name]));
    }
    let typo = json!({"variableName": "result", "satisfiesExpression": "absolute(result) != 2"});
    folder.write("p.test.json", &case("c", &[create("p"), assertion("VARIABLE", typo)]));
    let (code, report) = report(folder.path(), &["--strict"]);
    assert_eq!(code, 1);
    assert_has(&report["projectWarnings"].to_string(), &["'uppercase'"]);
    assert_has(&cases(&report)[0]["failure"].to_string(), &["'absolute'"]);

    let [_, (name, decision)] = crate::dev_process::loan();
    let decision = decision.replacen("&gt; 1000", "&gt; limit()", 1);
    assert_has(&check(&folder.write(name, &decision), "8.10").2, &["risk.dmn:", "'limit'"]);
}
