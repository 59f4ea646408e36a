//! Authentication, tenants, quotas, job rules and the audit log apply alike to every rpc, REST route,
//! MCP tool and operation of the page. `fields/forwarded.rs` has the commands that a cluster executes.

use harness::{Retry, soon};
use serde_json::{Value, json};

use super::cases::{Route, case, matches, names, routes};
use super::data::{Values, deploy, start};
use super::system::{Client, System, text, user};
use super::tenants::{compare, configured};
use crate::setup::audited;

const RESOLUTION: &str = "POST /v2/incidents/{incidentKey}/resolution";

/// The tools and operations of the page that need more than a key, or that send a command.
#[rustfmt::skip]
const INDIRECT: &[(&str, &str, Option<&str>)] = &[
    ("POST /page/instances/{processInstanceKey}/nodes", r#"{"selected": []}"#, None),
    ("POST /page/instances/{processInstanceKey}/migration-plan", r#"{"renamed": {}}"#, None),
    ("POST /page/incidents/{incidentKey}/resolution", "", Some(RESOLUTION)),
    ("POST /page/jobs/{jobKey}/answer", r#"{"variables": {}}"#, Some("POST /v2/jobs/{jobKey}/completion")),
    ("mcp createProcessInstance", r#"{"processDefinitionId": "quick", "tenantId": "{tenant}"}"#, Some("POST /v2/process-instances")),
    ("mcp assignUserTask", r#"{"userTaskKey": "{userTaskKey}", "assignee": "bob"}"#, Some("POST /v2/user-tasks/{userTaskKey}/assignment")),
    ("mcp resolveIncident", r#"{"incidentKey": "{incidentKey}"}"#, Some(RESOLUTION)),
];

/// These read nothing of a tenant.
const STATELESS: [&str; 4] =
    ["POST /page/markdown", "POST /page/spellings", "mcp getTopology", "mcp getClusterStatus"];

/// docs/reference/limits.md: a job's commands and beegate's own documents.
#[rustfmt::skip]
const WITHOUT_QUOTA: &[&str] = &[
    "POST /v2/jobs/{jobKey}/*", "PATCH /v2/jobs/*", "rpc CompleteJob", "rpc FailJob", "rpc ThrowError", "rpc UpdateJob*",
    "POST /v2/documents*", "GET /v2/documents/*", "DELETE /v2/documents/*",
];

/// docs/concepts/observability.md: changes that have no single object.
#[rustfmt::skip]
const WITHOUT_OBJECT: &[&str] = &[
    "PUT /v2/clock", "POST /v2/clock/reset", "POST /v2/conditionals/evaluation", "rpc EvaluateConditional",
];

/// The fields of an audit entry that do not name its object.
const GENERAL: &str = "log time frontend method status total_us queue_us broker_us partition broker \
    attempts tenant session peer user_agent subject principal request_bytes response_bytes cause";

const POLLS: [&str; 2] = ["POST /v2/jobs/activation", "rpc ActivateJobs"];

/// The operations of the page and the tools that the gateway lists.
pub async fn indirect(client: &Client<'_>) -> Vec<Route> {
    let list = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/list"});
    let listed = client.must("POST /mcp/cluster", list).await;
    let tools = listed["result"]["tools"].as_array().expect("tools").iter().map(|tool| {
        let key = tool["inputSchema"]["required"][0].as_str();
        let input = Value::from_iter(key.map(|key| (key, format!("{{{key}}}"))));
        (format!("mcp {}", text(&tool["name"])), &*input.to_string().leak())
    });
    let page = names().into_iter().filter(|name| name.contains(" /page/")).map(|name| (name, ""));
    let all = tools.chain(page).filter(|(name, _)| !STATELESS.contains(&name.as_str()));
    let route = |(name, input): (String, _)| {
        let input = INDIRECT.iter().find(|row| row.0 == name).map_or(input, |row| row.1);
        Route { name, case: case("", input, "") }
    };
    all.map(route).collect()
}

#[tokio::test]
async fn every_path_needs_credentials() {
    let system = System::start(&configured()).await;
    let tools = indirect(&system.user("ann")).await.into_iter().map(|route| route.name);
    for name in names().into_iter().chain(tools) {
        let route = name.replace('{', "1").replace('}', "");
        let body = if name.contains(" /") { "" } else { "{}" };
        let outcome = system.with(String::new()).call(&route, body).await;
        let public = ["GET /v2/status", "GET /cluster/v2/status", "GET /v2/license"];
        let is_public = public.contains(&name.as_str());
        assert_eq!(outcome.status == 401, !is_public, "{name}: {outcome:?}");
    }
}

/// `tenants` does the same for gRPC and REST.
#[tokio::test]
async fn no_tool_or_operation_of_the_page_reaches_another_tenant() {
    let routes = indirect(&System::start(&configured()).await.user("ann")).await;
    compare(&configured(), &routes, &["u0".to_owned()], false).await;
}

#[tokio::test]
async fn every_path_meets_the_quotas_of_its_caller_and_its_tenant() {
    let quotas = "[quotas]\nclients = [\"busy concurrency=1\"]\ntenants = [\"b concurrency=1\"]";
    let system = System::start(&(configured() + &user("busy", &["a", "b"]) + quotas)).await;
    let [ann, busy, neighbour] = ["ann", "busy", "u0"].map(|name| system.user(name));
    let mut values = Values::create(&ann).await;
    let all = [routes(), indirect(&ann).await].concat();
    // An open poll uses up both quotas.
    let poll = json!({"type": "none", "timeout": 1000, "maxJobsToActivate": 1, "requestTimeout": 600_000, "tenantIds": ["b"]});
    let calls = async {
        let asked = json!({"jobTypes": ["none"], "tenantId": "b"});
        let mut retry = Retry::default();
        while busy.must("POST /v2/job-types/status", &asked).await["items"][0]["connectedWorkers"]
            != 1
        {
            retry.pause("the poll is open").await;
        }
        for (client, tenant) in [(&busy, "a"), (&neighbour, "b")] {
            values.set("tenant", tenant);
            values.set("tenantId", tenant);
            for route in &all {
                let is_variable = route.name.contains("variables/tenants") && !route.is_read();
                if tenant == "a" || route.names_tenant() || is_variable {
                    let outcome = route.call(client, &values).await;
                    let is_exempt = WITHOUT_QUOTA.iter().any(|it| matches(it, &route.name));
                    assert_eq!(outcome.status == 429, !is_exempt, "{}: {outcome:?}", route.name);
                }
            }
        }
    };
    tokio::select! {
        ended = busy.call(POLLS[0], &poll) => panic!("{ended:?}"),
        () = calls => {}
    }
}

#[tokio::test]
async fn every_change_has_one_audit_entry_that_names_its_command_and_its_object() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let audit = format!("[audit_log]\nenabled = true\nfile = {:?}", log.path());
    let system = System::start(&(configured() + &user("bob", &["a"]) + &audit)).await;
    let ann = system.user("ann");
    let bob = system.user("bob");
    let mut values = Values::create(&ann).await;
    let mut expected = Vec::new();
    for route in indirect(&ann).await {
        let command = INDIRECT.iter().find(|row| row.0 == route.name).and_then(|row| row.2);
        values.renew(&ann, &route.text()).await;
        let outcome = route.call(&bob, &values).await;
        // There is no other version to migrate to.
        assert!(
            outcome.is_ok() || route.name.ends_with("migration-plan"),
            "{}: {outcome:?}",
            route.name
        );
        expected.extend(command.map(str::to_owned));
    }
    let mut direct = Vec::new();
    // A rejected command is audited too, so these need no fresh data.
    for route in routes() {
        route.call(&bob, &values).await;
        let name = route.name.as_str();
        // Brokers write the lookup of a resource to their log, like any other command.
        let is_read = route.is_read() && !name.starts_with("GET /v2/resources/");
        if !(is_read || POLLS.contains(&name) || name.ends_with("/links")) {
            expected.push(name.trim_start_matches("rpc ").to_owned());
            direct.push(route);
        }
    }
    let entries = audited(log.path(), "bob", expected.len()).await;
    assert_eq!(Vec::from_iter(entries.iter().map(|it| text(&it["method"]))), expected);
    for entry in entries.iter().filter(|it| text(&it["method"]).contains("{jobKey}")) {
        assert_eq!(entry["key"], values.fill("{jobKey}"), "{entry}");
    }
    let pairs = direct.iter().rev().zip(entries.iter().rev());
    let unnamed: Vec<_> =
        pairs.filter(|(route, entry)| !names_object(route, entry, &values)).collect();
    assert!(unnamed.is_empty(), "{unnamed:#?}");
}

/// Whether an entry has every variable of its route's path, and the id that a creation chooses.
fn names_object(route: &Route, entry: &Value, values: &Values) -> bool {
    let mut fields = entry.as_object().expect("an entry").clone();
    fields.retain(|field, _| !GENERAL.split(' ').any(|general| general == field));
    let has = |variable: &str| fields.values().any(|name| *name == values.fill(variable));
    let is_batch = route.text().contains(r#""filter""#);
    if is_batch {
        return (entry["status"] == "200") == fields.contains_key("batch_operation_key");
    }
    if WITHOUT_OBJECT.contains(&route.name.as_str()) {
        return fields.is_empty();
    }
    let is_creation =
        route.case.needs.contains(" CREATE") && !route.case.needs.starts_with("MESSAGE");
    if is_creation && route.text().contains(r#""{order}""#) && !has("{order}") {
        return false;
    }
    let path = route.path();
    !fields.is_empty() && path.split('/').filter(|segment| segment.starts_with('{')).all(has)
}

#[tokio::test]
async fn a_result_frees_its_slot_on_every_path() {
    let system =
        System::start(&(configured() + "[workers]\nlimits = [\"plain concurrent=1\"]")).await;
    let ann = system.user("ann");
    deploy(&ann, "a").await;
    let poll = |wait: i64| json!({"type": "plain", "worker": "w", "timeout": 600_000, "maxJobsToActivate": 9, "requestTimeout": wait, "tenantIds": ["a"]});
    let take = async || {
        start(&ann, "a", "plain", "o").await;
        text(&soon(ann.must(POLLS[0], poll(600_000))).await["jobs"][0]["jobKey"])
    };
    start(&ann, "a", "plain", "waiting").await;
    let mut values = Values::default();
    values.set("jobKey", take().await);
    for route in [routes(), indirect(&ann).await].concat() {
        let is_update = route.name.starts_with("PATCH") || route.name.starts_with("rpc Update");
        if route.text().contains("{jobKey}") && !is_update {
            for name in POLLS {
                let polled = ann.call(name, poll(-1)).await;
                assert!(polled.is_ok() && !polled.body.contains("plain"), "{name}: {polled:?}");
            }
            assert!(route.call(&ann, &values).await.is_ok(), "{}", route.name);
            values.set("jobKey", take().await);
        }
    }
}
