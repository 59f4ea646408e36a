//! The audit log's entries for requests below `/actuator`.

use harness::eventually;
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder};
use crate::requests::response;

#[tokio::test]
async fn changes_are_audited_on_both_ports_even_if_they_fail_and_reads_are_not() {
    let folder = Folder::new();
    let file = format!("{}/audit.log", folder.path());
    let dev = Dev::start(&[
        "--set=monitoring.management=true",
        "--set=audit_log.enabled=true",
        &format!("--set=audit_log.file={file}"),
    ]);
    for port in ["admin", "monitoring"] {
        assert_eq!(response(dev.request(port, "GET /actuator/cluster", Value::Null)).await.0, 200);
    }
    let changes = [
        ("admin", "POST /actuator/exporting/pause", Value::Null, 200),
        ("admin", "DELETE /actuator/cluster/brokers/7", Value::Null, 400),
        ("admin", "PATCH /actuator/cluster", json!("invalid"), 400),
        ("monitoring", "POST /actuator/exporting/resume", Value::Null, 200),
        ("monitoring", "POST /actuator/clock/add", json!({"offsetMilli": 1}), 200),
        ("monitoring", "POST /actuator/cluster/purge", Value::Null, 202),
        ("monitoring", "POST /actuator/cluster/purge?dryRun=true", Value::Null, 202),
    ];
    let mut expected = Vec::new();
    for (port, line, body, status) in changes {
        assert_eq!(response(dev.request(port, line, body)).await.0, status, "{line}");
        expected.push(format!("{} {status}", line.trim_end_matches("?dryRun=true")));
    }
    let foreign = dev.request("monitoring", "POST /actuator/cluster/purge", Value::Null);
    assert_eq!(response(foreign.header("x-forwarded-for", "203.0.113.9")).await.0, 403);
    expected.push("POST /actuator/cluster/purge 403".to_owned());

    let read = || std::fs::read_to_string(&file).expect("readable");
    eventually("the entries", || read().matches('\n').count() >= expected.len()).await;
    let entries: Vec<Value> =
        read().lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let mut found = Vec::new();
    for entry in &entries {
        let field = |name: &str| entry[name].as_str().expect("a string");
        assert!(field("peer").starts_with("127.0.0.1:"), "{entry}");
        let request = field("method").replace("/actuator/**", field("path"));
        found.push(format!("{request} {}", field("status")));
    }
    assert_eq!(found, expected);
    assert_eq!(entries[1]["operation"], "remove_brokers");
    assert!(entries[1]["parameters"].to_string().contains('7'), "{}", entries[1]);
    assert_eq!(entries[5]["parameters"], "Purge { dry_run: false }");
    assert_eq!(entries[6]["parameters"], "Purge { dry_run: true }");
}
