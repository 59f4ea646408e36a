//! Access rules for requests that only the cluster executes.

use serde_json::{Value, json};

use super::access::{SESSION, guarded, protected_cluster};
use super::{Cluster, gateway, prefixes, request};
use crate::fixture::Fixture;
use crate::http::Request;
use crate::setup::{DEMO, access_rules};

const ONLY_A: [&str; 2] = [
    "effect = 'allow', operations = ['start', 'message'], names = ['a-*']",
    "effect = 'deny', operations = ['start', 'message']",
];

struct Fenced {
    cluster: Cluster,
    fixture: Fixture,
}

impl Fenced {
    async fn by(rules: &[&str]) -> Self {
        let cluster = protected_cluster().await;
        let mut config = guarded(&cluster);
        config.rest.forward_paths =
            prefixes(["/login", "/operate", "/v1", "/api", "/graphql", "/actuator"]);
        config.access = access_rules(rules);
        Self { fixture: gateway(config), cluster }
    }

    /// The operation that a rule denies, or `passes` if the cluster gets the request.
    async fn verdict(&self, request: Request) -> String {
        let before = self.cluster.count();
        let response = request.send(self.fixture.rest).await;
        if self.cluster.count() > before {
            return "passes".to_owned();
        }
        assert_eq!(response.status, 403, "{} {}", request.path, response.body);
        response.body.split('\'').nth(1).expect("an operation").to_owned()
    }
}

fn of_demo(line: &str) -> Request {
    request(line).header("Authorization", DEMO)
}

fn in_session(line: &str) -> Request {
    request(line).header("Cookie", SESSION)
}

fn tool(name: &str, arguments: Value) -> Value {
    let params = json!({"name": name, "arguments": arguments});
    json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params})
}

#[actix_rt::test]
async fn a_path_says_what_a_request_does() {
    let fenced = Fenced::by(&["effect = 'deny'"]).await;
    for (line, expected) in [
        ("POST /v2/process-instances/search", "read"),
        ("GET /v2/new", "read"),
        ("GET /operate/api/processes/1", "read"),
        ("POST /v1/tasks/search", "read"),
        ("POST /v2/process-instances/cancellation", "operate"),
        ("POST /v2/things/1/polishing", "operate"),
        ("POST /v2/jobs/all/completion", "operate"),
        ("POST /v2/login", "operate"),
        ("POST /v2/api/login", "operate"),
        ("POST /operate/api/login", "passes"),
        ("DELETE /v1/process-instances/1", "operate"),
        ("PATCH /v1/internal/processes/order/start", "start"),
        ("PATCH /v1/external/process/order/%73tart/", "start"),
        ("DELETE /operate/api/processes/1", "deploy"),
        ("GET /operate/assets/index.js", "passes"),
        ("POST /login", "passes"),
        ("POST /api/logout", "passes"),
        ("GET /v2/license", "passes"),
        ("GET /cluster/v2/topology", "passes"),
        ("GET /.well-known/oauth-protected-resource", "passes"),
        ("GET /.well-known/oauth-protected-resource/mcp/cluster", "passes"),
        ("GET /actuator/health/readiness", "passes"),
        ("GET /actuator/env", "read"),
    ] {
        assert_eq!(fenced.verdict(of_demo(line)).await, expected, "{line}");
    }
}

#[actix_rt::test]
async fn another_spelling_of_a_start_is_a_start_without_a_name() {
    let fenced = Fenced::by(&ONLY_A).await;
    for (line, expected) in [
        ("POST /v2/Process-Instances", "start"),
        ("POST /v2/process-instances;a=b", "start"),
        ("POST /operate/v2/process-instances", "start"),
        ("POST /graphql", "start"),
        ("POST /operate/mcp/cluster", "start"),
        ("POST /v2/things/process/b-order/start", "start"),
        ("PATCH /v1/internal/processes/2251799813685249/start", "start"),
        ("PATCH /v1/internal/processes/b-order/start", "start"),
        ("PATCH /v1/internal/processes/a-order/start", "passes"),
        ("POST /v2/things", "passes"),
    ] {
        let request = of_demo(line).json(r#"{"processDefinitionId": "a-order"}"#);
        assert_eq!(fenced.verdict(request).await, expected, "{line}");
    }
}

#[actix_rt::test]
async fn an_unknown_change_is_operate_even_if_its_path_ends_like_another_operation() {
    let fenced = Fenced::by(&["effect = 'deny', operations = ['operate']"]).await;
    for (line, expected) in [
        ("PATCH /v1/internal/processes/order/start", "passes"),
        ("PATCH /operate/v1/external/process/order/start", "passes"),
        ("DELETE /operate/api/processes/1", "passes"),
        ("POST /v2/things/process/order/start", "operate"),
        ("POST /v2/things/v1/internal/processes/order/start", "operate"),
        ("DELETE /v1/things/a%2Fprocess%2Fb%2Fstart", "operate"),
        ("DELETE /v2/things/api/decisions/1", "operate"),
    ] {
        assert_eq!(fenced.verdict(of_demo(line)).await, expected, "{line}");
    }
}

#[actix_rt::test]
async fn the_body_of_a_sessions_command_counts_only_if_it_is_unambiguous() {
    let fenced = Fenced::by(&ONLY_A).await;
    let creation = || in_session("POST /v2/process-instances");
    let own = r#"{"processDefinitionId": "a-order"}"#;
    assert_eq!(fenced.verdict(creation().json(own)).await, "passes");
    for request in [
        creation().json(r#"{"processDefinitionId": "b-order"}"#),
        creation().json(r#"{"processDefinitionId": "a-order", "processDefinitionId": "b-order"}"#),
        creation().json(r#"{"processDefinitionId": "a-order", "processDefinitionKey": "1"}"#),
        creation().json(own).header("Content-Encoding", "gzip"),
        creation().body("application/json; charset=Shift_JIS", own),
    ] {
        assert_eq!(fenced.verdict(request).await, "start");
    }
    let signal = |name| {
        in_session("POST /v2/signals/broadcast").json(&json!({"signalName": name}).to_string())
    };
    assert_eq!(fenced.verdict(signal("a-alarm")).await, "passes");
    assert_eq!(fenced.verdict(signal("b-alarm")).await, "message");
}

#[actix_rt::test]
async fn a_sessions_update_of_a_job_is_operate_unless_it_changes_only_the_timeout() {
    let fenced = Fenced::by(&["effect = 'deny', operations = ['operate']"]).await;
    let update = || in_session("PATCH /v2/jobs/1");
    let extension = r#"{"changeset": {"timeout": 1000}}"#;
    for (body, expected) in [
        (extension, "passes"),
        (r#"{"changeset": {"timeout": 1000, "retries": null}}"#, "passes"),
        (r#"{"changeset": {"retries": 9}}"#, "operate"),
        (r#"{"changeset": {"priority": 9}}"#, "operate"),
        (r#"{"changeset": {"timeout": 1000, "retries": 9}}"#, "operate"),
        (r#"{"changeset": {"retries": 9}, "changeset": {"timeout": 1000}}"#, "operate"),
        ("{}", "operate"),
    ] {
        assert_eq!(fenced.verdict(update().json(body)).await, expected, "{body}");
    }
    let compressed = update().json(extension).header("Content-Encoding", "gzip");
    assert_eq!(fenced.verdict(compressed).await, "operate");
    let of_task = in_session("PATCH /v2/user-tasks/1").json(extension);
    assert_eq!(fenced.verdict(of_task).await, "operate", "only a job has the exemption");
}

#[actix_rt::test]
async fn each_message_of_mcp_has_the_operation_of_its_tool() {
    let fenced =
        Fenced::by(&[ONLY_A[0], ONLY_A[1], "effect = 'deny', operations = ['operate']"]).await;
    let create = |id| tool("createProcessInstance", json!({"processDefinitionId": id}));
    let search = tool("searchVariables", json!({"filter": {"name": "x"}}));
    let twice = r#"{"method": "tools/list", "method": "tools/call", "params": {"name": "x"}}"#;
    for (server, body, expected) in [
        (
            "cluster",
            json!({"jsonrpc": "2.0", "id": 1, "method": "tools/list"}).to_string(),
            "passes",
        ),
        ("cluster", create("a-order").to_string(), "passes"),
        ("cluster", json!([search, create("a-order")]).to_string(), "passes"),
        ("cluster", create("b-order").to_string(), "start"),
        ("cluster", json!([search, create("b-order")]).to_string(), "start"),
        ("cluster", tool("resolveIncident", json!({})).to_string(), "operate"),
        ("cluster", tool("newTool", json!({})).to_string(), "operate"),
        ("cluster", twice.to_owned(), "operate"),
        ("processes", search.to_string(), "passes"),
        ("processes", tool("resolveIncident", json!({})).to_string(), "operate"),
        ("processes", create("a-order").to_string(), "start"),
        ("processes", tool("a-order", json!({})).to_string(), "start"),
    ] {
        let request = of_demo(&format!("POST /mcp/{server}")).json(&body);
        assert_eq!(fenced.verdict(request).await, expected, "{server}: {body}");
    }
}

#[actix_rt::test]
async fn credentials_that_the_cluster_checks_are_identified_and_a_session_without_a_user_is_not() {
    let fenced = Fenced::by(&["effect = 'deny', callers = ['team-*']"]).await;
    for line in ["POST /operate/api/batch", "POST /v1/tasks/search"] {
        assert_eq!(fenced.verdict(of_demo(line)).await, "passes", "{line}");
        assert_ne!(fenced.verdict(in_session(line)).await, "passes", "{line}");
        let unknown = request(line).header("Authorization", "Bearer other");
        assert_ne!(fenced.verdict(unknown).await, "passes", "{line}");
    }
    assert_eq!(fenced.verdict(in_session("GET /operate/processes")).await, "passes");
}

#[actix_rt::test]
async fn a_refused_caller_without_credentials_is_asked_to_log_in_if_that_may_help() {
    let stopped = "effect = 'deny', operations = ['start'], names = ['order']";
    let fenced = Fenced::by(&[stopped, "effect = 'deny', callers = ['team-*']"]).await;
    assert_eq!(fenced.verdict(request("PATCH /v1/external/process/order/start")).await, "start");
    for line in ["POST /mcp/cluster", "POST /v1/tasks/search"] {
        let response = request(line).json("{}").send(fenced.fixture.rest).await;
        assert_eq!(response.status, 401, "{line}");
    }
    assert_eq!(fenced.cluster.count(), 0);
}

#[actix_rt::test]
async fn a_physical_tenant_precedes_its_tenants_and_a_size_needs_plain_bytes() {
    let fenced = Fenced::by(&[
        "effect = 'deny', tenants = ['a/blue']",
        "effect = 'deny', operations = ['operate'], larger_than = 8",
    ])
    .await;
    let change = || of_demo("POST /v2/things");
    for (request, expected) in [
        (of_demo("GET /physical-tenants/a/v2/tenants/blue"), "read"),
        (of_demo("GET /physical-tenants/a/v2/tenants/red"), "passes"),
        (of_demo("GET /v2/tenants/blue"), "passes"),
        (change().json("[123456]"), "passes"),
        (change().json("[1234567]"), "operate"),
        (change().json("[]").header("Content-Encoding", "gzip"), "operate"),
    ] {
        let path = request.path.clone();
        assert_eq!(fenced.verdict(request).await, expected, "{path}");
    }
}
