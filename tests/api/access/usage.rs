//! Each call counts once for its caller, on every path, and its audit entry names what it made.

use harness::Retry;
use serde_json::{Value, json};

use super::data::{deploy, start};
use super::system::{System, login, text, user};
use super::tenants::configured;
use crate::http::get;
use crate::setup::audited;

/// The caller, tenant, operation, and the requests that were ok, denied and rejected.
fn counted(system: &System, caller: &str) -> Vec<String> {
    let rows = system.fixture.gateway.request_log().usage().into_iter();
    rows.filter(|it| it.caller == caller)
        .map(|it| format!("{}/{} {} {} {}", it.tenant, it.operation, it.ok, it.denied, it.rejected))
        .collect()
}

#[tokio::test]
async fn every_path_counts_once_and_only_the_admin_port_names_callers() {
    let system = System::start(&(configured() + &user("bob", &["a"]))).await;
    let ann = system.user("ann");
    deploy(&ann, "a").await;
    let instance = start(&ann, "a", "plain", "o").await;
    let bob = system.user("bob");
    let quick = json!({"processDefinitionId": "quick", "tenantId": "a"});
    bob.must("POST /v2/process-instances", &quick).await;
    bob.must("mcp createProcessInstance", &quick).await;
    bob.must(
        "rpc CreateProcessInstance",
        json!({"bpmnProcessId": "quick", "version": -1, "tenantId": "a"}),
    )
    .await;
    for (process, tenant) in [("none", "a"), ("quick", "invented")] {
        let body = json!({"processDefinitionId": process, "tenantId": tenant});
        assert!(!bob.call("POST /v2/process-instances", body).await.is_ok());
    }
    bob.must("POST /v2/jobs/search", "{}").await;
    bob.must("mcp searchIncidents", "{}").await;
    let job = super::data::first(&ann, "jobs", json!({"processInstanceKey": instance})).await;
    bob.must(&format!("POST /page/jobs/{}/answer", text(&job["jobKey"])), r#"{"variables": {}}"#)
        .await;
    assert_eq!(
        system
            .with(login("guess", "wrong"))
            .call("POST /v2/process-instances", &quick)
            .await
            .status,
        401
    );

    let expected = ["/start 0 1 0", "/work 1 0 0", "/read 2 0 0", "a/start 3 0 1"];
    let mut retry = Retry::default();
    while counted(&system, "bob") != expected || counted(&system, "anonymous") != ["/start 0 1 0"] {
        retry.pause(&format!("{:?}", system.fixture.gateway.request_log().usage())).await;
    }
    let admin = system.fixture.open_admin();
    let metrics = get(admin, "/metrics").await.body;
    let series = r#"beegate_caller_requests_total{caller="bob",tenant="a",operation="start",outcome="ok"} 3"#;
    assert!(metrics.lines().any(|line| line == series) && !metrics.contains("guess"), "{metrics}");
    let series = r#"beegate_caller_bytes_total{caller="bob",tenant="a",operation="start",direction="request"} "#;
    let bytes = metrics.lines().find_map(|line| line.strip_prefix(series)).expect("a series");
    assert!(bytes.parse::<usize>().expect("a number") > 3 * quick.to_string().len(), "{bytes}");
    assert!(!get(system.fixture.open_monitoring(), "/metrics").await.body.contains("bob"));
}

#[tokio::test]
async fn a_messages_audit_entry_has_its_key_and_its_instance_but_no_correlation_key() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let audit = format!("[audit_log]\nenabled = true\nfile = {:?}", log.path());
    let system = super::rules::two_teams(&audit).await;
    let start = r#"<startEvent id="s"><messageEventDefinition messageRef="m"/></startEvent>"#;
    let model = crate::fixture::process_with("paid", start, r#"<message id="m" name="paid"/>"#);
    assert!(super::rules::deploy(&system.user("b-app"), &[("p.bpmn", &model)]).await.is_ok());
    let a = system.user("a-app");
    let message = json!({"name": "paid", "correlationKey": "loan-4711"});
    let correlated = a.must("POST /v2/messages/correlation", &message).await;
    let published = a.must("POST /v2/messages/publication", &message).await;

    let entries = audited(log.path(), "a-app", 2).await;
    assert_eq!(entries[0]["key"], text(&correlated["messageKey"]));
    assert_eq!(entries[0]["process_instance_key"], text(&correlated["processInstanceKey"]));
    assert_eq!(entries[1]["key"], text(&published["messageKey"]));
    assert!(!json!(entries).to_string().contains("loan-4711"));
}

#[tokio::test]
async fn audit_entries_name_the_deployed_ids_the_tool_and_the_batch() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let audit = format!("[audit_log]\nenabled = true\nfile = {:?}", log.path());
    let system = System::start(&(configured() + &audit)).await;
    let ann = system.user("ann");
    deploy(&ann, "a").await;
    ann.must("mcp createProcessInstance", json!({"processDefinitionId": "plain", "tenantId": "a"}))
        .await;
    let filter = json!({"filter": {"processDefinitionId": "plain"}});
    let batch = ann.must("POST /v2/process-instances/cancellation", filter).await;

    let entries = audited(log.path(), "ann", 3).await;
    let [deployment, creation, cancellation]: [Value; 3] = entries.try_into().expect("three");
    let mut processes =
        Vec::from_iter(text(&deployment["process_ids"]).split(',').map(String::from));
    processes.sort();
    assert_eq!(processes, ["conditional", "order", "plain", "quick", "target"]);
    let others = ["decision_ids", "form_ids", "resource_ids"].map(|field| text(&deployment[field]));
    assert_eq!(others, ["rate", "form", "robot"]);
    assert_eq!([&creation["tool"], &creation["process_id"]], ["createProcessInstance", "plain"]);
    assert_eq!(cancellation["batch_operation_key"], text(&batch["batchOperationKey"]));
}
