//! Access rules in front of the embedded broker. `forwarding/rules.rs` has the forwarded requests.

use std::time::Duration;

use beegate_model::{Millis, NamePattern, UtcTime};
use beegate_runtime::clock::wall;
use harness::{Retry, eventually, soon};
use serde_json::{Value, json};
use tonic::Code;

use super::cases::{Route, names, routes};
use super::data::Values;
use super::paths::indirect;
use super::system::{Client, Outcome, System, text, user};
use super::tenants::configured;
use crate::fixture::{empty_process, process};
use crate::setup::audited;

pub(super) const CREATE: &str = "POST /v2/process-instances";
const POLL: &str = "POST /v2/jobs/activation";
pub(super) const TEAM_A: [&str; 2] = [
    "effect = 'allow', callers = ['a-*'], operations = ['deploy', 'start', 'work', 'message'], names = ['a-*']",
    "effect = 'deny', callers = ['a-*'], operations = ['deploy', 'start', 'work', 'message'], reason = 'Only a-*'",
];

/// The users `a-app` and `b-app`, and the process `a-order` with a job `a-job`, and so for `b`.
pub(super) async fn two_teams(more: &str) -> System {
    let users = user("a-app", &[]) + &user("b-app", &[]);
    let settings =
        format!("[broker]\npartitions = 1\n[authentication]\nmode = 'basic'\n{users}{more}");
    let system = System::start(&settings).await;
    for team in ["a", "b"] {
        let elements = format!(
            r#"<startEvent id="s"/><sequenceFlow id="f" sourceRef="s" targetRef="t"/>
            <serviceTask id="t"><extensionElements><zeebe:taskDefinition type="{team}-job"/>
            </extensionElements></serviceTask>"#
        );
        let model = process(&format!("{team}-order"), &elements);
        assert!(deploy(&system.user("b-app"), &[("p.bpmn", &model)]).await.is_ok());
    }
    system
}

pub(super) async fn deploy(client: &Client<'_>, files: &[(&str, &str)]) -> Outcome {
    let parts: Vec<_> =
        files.iter().map(|(name, content)| ("resources", *name, *content)).collect();
    client.upload("/v2/deployments", &parts).await
}

pub(super) async fn start(client: &Client<'_>, process: &str) -> Outcome {
    client.call(CREATE, json!({"processDefinitionId": process})).await
}

fn poll(job_type: &str, wait: i64) -> Value {
    json!({"type": job_type, "worker": "w", "timeout": 600_000, "maxJobsToActivate": 1, "requestTimeout": wait})
}

/// The operation that a rule has denied, or `never refused`.
fn verdict(outcome: &Outcome) -> &str {
    let Some((_, rest)) = outcome.body.split_once("denies the operation '") else {
        return "never refused";
    };
    assert_eq!(outcome.status, 403, "{outcome:?}");
    rest.split('\'').next().expect("an operation")
}

/// The first row of the manual's table that lists an rpc or a route.
fn documented(name: &str) -> &'static str {
    let page = include_str!("../../../docs/reference/access-rules.md");
    let (_, table) = page.split_once("| operation | rpcs | routes |").expect("the table");
    let (method, target) = name.split_once(' ').expect("a route");
    for row in table.lines().skip(2).take_while(|line| line.starts_with('|')) {
        let cells: Vec<_> = row.split('|').collect();
        let listed = cells[if method == "rpc" { 2 } else { 3 }].split('`').skip(1).step_by(2);
        let mut patterns = listed.map(|pattern| NamePattern::from(pattern.to_owned()));
        if patterns.any(|pattern| pattern.matches(name) || pattern.matches(target)) {
            return cells[1].trim().trim_matches('`');
        }
    }
    panic!("docs/reference/access-rules.md has no operation for `{name}`");
}

#[tokio::test]
async fn every_rpc_route_and_tool_has_the_operation_that_the_manual_lists() {
    let system = System::start(&configured()).await;
    let ann = system.user("ann");
    let values = Values::create(&ann).await;
    let with_input = routes();
    let tools = indirect(&ann).await.into_iter().filter(|route| route.name.starts_with("mcp "));
    let tools: Vec<Route> = tools.collect();
    system.set_rules(&["effect = 'deny'"]);
    let mut wrong = Vec::new();
    for name in names() {
        let outcome = match with_input.iter().find(|route| route.name == name) {
            Some(route) => route.call(&ann, &values).await,
            None if name == "rpc StreamActivatedJobs" => {
                ann.stream("work", &["a"]).await.expect_err("a refusal").into()
            }
            None => {
                let is_variable = |segment: &str| segment.starts_with('{');
                let segments = name.split('/').map(|it| if is_variable(it) { "1" } else { it });
                let route = segments.collect::<Vec<_>>().join("/");
                ann.call(&route, if name.starts_with("GET") { "" } else { "{}" }).await
            }
        };
        if verdict(&outcome) != documented(&name) {
            wrong.push(format!("{name}: {outcome:?}"));
        }
    }
    for tool in tools {
        let expected = match tool.name.as_str() {
            "mcp createProcessInstance" => "start",
            "mcp assignUserTask" => "operate",
            // The resolution of an incident begins with a lookup.
            _ => "read",
        };
        let outcome = tool.call(&ann, &values).await;
        if verdict(&outcome) != expected {
            wrong.push(format!("{}: {outcome:?}", tool.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    ann.must("mcp getTopology", "{}").await;
    let update = values.fill("PATCH /v2/jobs/{jobKey}");
    let extension = ann.call(&update, json!({"changeset": {"timeout": 1000}})).await;
    assert_eq!(verdict(&extension), "never refused");
    let both = ann.call(&update, json!({"changeset": {"timeout": 1000, "retries": 9}})).await;
    assert_eq!(verdict(&both), "operate");
}

#[tokio::test]
async fn a_team_keeps_to_its_names_and_other_teams_are_not_affected() {
    let system = two_teams("").await;
    let [a, b] = ["a-app", "b-app"].map(|name| system.user(name));
    assert!(start(&b, "b-order").await.is_ok());
    system.set_rules(&TEAM_A);
    for (route, template) in [
        (CREATE, r#"{"processDefinitionId": "X-order"}"#),
        ("mcp createProcessInstance", r#"{"processDefinitionId": "X-order"}"#),
        ("rpc CreateProcessInstance", r#"{"bpmnProcessId": "X-order", "version": -1}"#),
        (POLL, &poll("X-job", -1).to_string()),
        ("rpc ActivateJobs", &poll("X-job", -1).to_string()),
        ("POST /v2/messages/publication", r#"{"name": "X-paid"}"#),
        ("rpc BroadcastSignal", r#"{"signalName": "X-alarm"}"#),
    ] {
        assert_eq!(a.call(route, template.replace('X', "b")).await.status, 403, "{route}");
        a.must(route, template.replace('X', "a")).await;
        b.must(route, template.replace('X', "a")).await;
    }

    let own = empty_process("a-new");
    let foreign = empty_process("b-order");
    assert_eq!(
        deploy(&a, &[("a-new.bpmn", &foreign)]).await.json()["detail"],
        "Access rule 2 denies the operation 'deploy' for the id 'b-order': Only a-*"
    );
    assert_eq!(
        deploy(&a, &[("1.bpmn", &own), ("2.form", r#"{"id": "b-form"}"#)]).await.status,
        403
    );
    assert_eq!(deploy(&a, &[("1.bpmn", &own), ("2.bpmn", "<broken")]).await.status, 403);
    assert!(deploy(&a, &[("b.bpmn", &own), ("2.form", r#"{"id": "a-form"}"#)]).await.is_ok());
}

#[tokio::test]
async fn a_call_has_the_tenants_that_it_names_or_else_its_callers() {
    let system = System::start(&(configured() + &user("both", &["a", "b"]))).await;
    let [ann, both] = ["ann", "both"].map(|name| system.user(name));
    system.set_rules(&["effect = 'deny', tenants = ['b']"]);
    let publish = "POST /v2/messages/publication";
    both.must(publish, json!({"name": "m", "tenantId": "a"})).await;
    assert_eq!(both.call(publish, json!({"name": "m", "tenantId": "b"})).await.status, 403);
    ann.search("incidents", json!({})).await;
    assert_eq!(both.call("POST /v2/incidents/search", "{}").await.status, 403);
    for (tenants, is_refused) in [(&["a"][..], false), (&["a", "b"], true), (&[], true)] {
        assert_eq!(both.stream("work", tenants).await.is_err(), is_refused, "{tenants:?}");
    }
    let file = [("file", "d.txt", "text")];
    assert!(both.upload("/v2/documents?tenantId=a", &file).await.is_ok());
    assert_eq!(both.upload("/v2/documents?tenantId=b", &file).await.status, 403);
}

#[tokio::test]
async fn a_size_limits_commands_but_not_the_results_of_jobs() {
    let system = two_teams("").await;
    let a = system.user("a-app");
    system.set_rules(&["effect = 'deny', larger_than = '1KB'"]);
    let large = json!({"text": "x".repeat(1024)});
    let creation = json!({"processDefinitionId": "a-order", "variables": large});
    assert_eq!(a.call(CREATE, creation).await.status, 403);
    let creation =
        json!({"bpmnProcessId": "a-order", "version": -1, "variables": large.to_string()});
    assert_eq!(a.call("rpc CreateProcessInstance", creation).await.status, 403);
    assert!(start(&a, "a-order").await.is_ok());
    let key = text(&a.must(POLL, poll("a-job", 600_000)).await["jobs"][0]["jobKey"]);
    a.must(&format!("POST /v2/jobs/{key}/completion"), json!({"variables": large})).await;
}

#[tokio::test]
async fn a_reload_ends_only_the_open_calls_that_it_refuses_and_loses_no_job() {
    let system = two_teams("").await;
    let [a, b] = ["a-app", "b-app"].map(|name| system.user(name));
    let mut foreign = a.stream("b-job", &["<default>"]).await.expect("a stream");
    let mut own = a.stream("a-job", &["<default>"]).await.expect("a stream");
    system.has_streams(2).await;
    let reload = async {
        let open = || system.fixture.gateway.actors_of(|kind| kind == "session");
        let polls =
            || open().iter().filter_map(|it| it.observed["open_polls"].as_u64()).sum::<u64>();
        eventually("both polls wait", || polls() == 2).await;
        system.set_rules(&TEAM_A);
        assert!(start(&b, "b-order").await.is_ok());
    };
    let waiting = poll("b-job", 600_000);
    let (rest, grpc, ()) =
        tokio::join!(a.call(POLL, &waiting), a.call("rpc ActivateJobs", &waiting), reload);
    assert_eq!([verdict(&rest), verdict(&grpc)], ["work"; 2]);
    let end = soon(foreign.message()).await.expect_err("a refusal");
    assert_eq!(end.code(), Code::PermissionDenied);
    assert_eq!(end.message(), "Access rule 2 denies the operation 'work': Only a-*");
    assert_eq!(b.must(POLL, &waiting).await["jobs"][0]["retries"], 3);
    assert!(start(&a, "a-order").await.is_ok());
    assert!(soon(own.message()).await.expect("a job").is_some());
}

#[tokio::test]
async fn a_stream_ends_when_a_denial_begins_or_its_permission_ends() {
    let system = two_teams("").await;
    let a = system.user("a-app");
    let mut retry = Retry::default();
    loop {
        let time = wall() + Millis::from(Duration::from_secs(2));
        let time = UtcTime::from_millis(time).expect("a time");
        system.set_rules(&[
            &format!("effect = 'deny', operations = ['work'], names = ['a-job'], from = '{time}'"),
            &format!("effect = 'allow', until = '{time}'"),
            "effect = 'deny'",
        ]);
        // A slow machine may open them too late.
        let (Ok(first), Ok(second)) = (a.stream("a-job", &[]).await, a.stream("b-job", &[]).await)
        else {
            retry.pause("the streams open in time").await;
            continue;
        };
        for (mut stream, rule) in [(first, 1), (second, 3)] {
            let end = soon(stream.message()).await.expect_err("a refusal");
            assert_eq!(end.message(), format!("Access rule {rule} denies the operation 'work'"));
            assert!(wall() >= time.millis());
        }
        return;
    }
}

#[tokio::test]
async fn a_stream_ends_when_its_caller_joins_a_refused_group() {
    let settings = "[broker]\nauthorizations = true\nadmin_users = ['ann']\n\
                    [authentication]\nmode = 'basic'\ncluster_cache = '100ms'\n";
    let system = System::start(&(settings.to_owned() + &user("ann", &[]))).await;
    let ann = system.user("ann");
    system.set_rules(&["effect = 'deny', operations = ['work'], groups = ['guests']"]);
    let mut stream = ann.stream("work", &["<default>"]).await.expect("a stream");
    ann.must("POST /v2/groups", json!({"groupId": "guests", "name": "Guests"})).await;
    ann.must("PUT /v2/groups/guests/users/ann", "").await;
    let end = soon(stream.message()).await.expect_err("a refusal");
    assert_eq!(end.code(), Code::PermissionDenied, "{end}");
}

#[tokio::test]
async fn a_refused_creation_only_looks_its_key_up() {
    let system = two_teams("").await;
    let mut a = system.user("a-app");
    a.idempotency_key = Some("first");
    let first = start(&a, "a-order").await;
    system.set_rules(&["effect = 'deny', operations = ['start']"]);
    assert_eq!(start(&a, "a-order").await, first);
    assert_eq!(start(&a, "b-order").await.status, 403);
    a.idempotency_key = Some("second");
    assert_eq!(start(&a, "a-order").await.status, 403);
    system.set_rules(&[]);
    let second = start(&a, "a-order").await;
    assert!(first.is_ok() && second.is_ok() && second != first, "{second:?}");
}

#[tokio::test]
async fn refusals_and_reports_are_audited_counted_and_shown() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("audit.log");
    let audit = format!("[audit_log]\nenabled = true\nformat = 'json'\nfile = {}", json!(file));
    let system = two_teams(&audit).await;
    let admin = system.fixture.open_admin();
    let a = system.user("a-app");
    system.set_rules(&[
        "effect = 'report', operations = ['start']",
        "effect = 'deny', operations = ['read', 'operate'], reason = 'No'",
    ]);
    assert!(start(&a, "a-order").await.is_ok());
    assert_eq!(a.call("POST /v2/incidents/search", "{}").await.status, 403);
    let entries = audited(&file, "a-app", 2).await;
    assert_eq!(entries[0]["reported_by_rules"], "1");
    assert_eq!(entries[1]["refused_by_rule"], 2);

    let rules = crate::http::get(admin, "/access").await.json()["rules"].take();
    assert_eq!(rules[0]["refusals"], 1);
    let operations = ["read", "operate"];
    assert_eq!(
        rules[1],
        json!({"number": 2, "effect": "deny", "operations": operations, "reason": "No", "refusals": 1})
    );
    let metrics = crate::http::get(system.fixture.open_monitoring(), "/metrics").await.body;
    for labels in [r#"rule="1",effect="report""#, r#"rule="2",effect="deny""#] {
        assert!(metrics.contains(&format!("beegate_access_refusals_total{{{labels}")), "{metrics}");
    }
    let problems = crate::http::get(admin, "/problems").await.json()["problems"].take();
    for (kind, example) in
        [("access_reported", "start of a-order by a-app"), ("access_refused", "No")]
    {
        let problem = problems.as_array().expect("a list").iter().find(|it| it["kind"] == kind);
        assert!(text(&problem.expect(kind)["evidence"]).ends_with(example), "{problems}");
    }
}

#[tokio::test]
async fn a_team_that_may_not_read_sees_the_status_of_only_its_own_jobs() {
    let system = two_teams("").await;
    system.set_rules(&[TEAM_A[0], "effect = 'deny'"]);
    let asked = json!({"jobTypes": ["b-job", "a-job"]});
    let status = system.user("a-app").must("POST /v2/job-types/status", asked).await;
    assert_eq!(status["items"].as_array().map(Vec::len), Some(1), "{status}");
    assert_eq!(status["items"][0]["jobType"], "a-job");
}
