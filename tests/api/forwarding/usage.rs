//! What the usage and the audit log learn from a cluster's responses.

use serde_json::{Value, json};

use super::access::SESSION;
use super::{Cluster, SEARCH, prefixes};
use crate::fixture::Fixture;
use crate::http::{Request, exchange};
use beegate::config::AuthenticationMode;
use harness::eventually;

fn chunked(body: &str) -> String {
    format!(
        "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\
         Connection: close\r\n\r\n{:x}\r\n{body}\r\n0\r\n\r\n",
        body.len()
    )
}

async fn gateway(cluster: &Cluster, audit_file: &std::path::Path) -> Fixture {
    Fixture::start(|config| {
        config.rest.reads_from = vec![cluster.base().into()];
        config.rest.forward_paths = prefixes(["/operate"]);
        config.authentication.mode = AuthenticationMode::None;
        config.audit_log.enabled = true;
        config.audit_log.file = audit_file.display().to_string();
    })
    .await
}

#[actix_rt::test]
async fn bodies_without_a_length_are_counted() {
    let cluster = Cluster::with(|_| Some(chunked(r#"{"items":[]}"#))).await;
    let log = tempfile::NamedTempFile::new().expect("a file");
    let fixture = gateway(&cluster, log.path()).await;
    assert_eq!(Request::new("POST", SEARCH).json("{}").send(fixture.rest).await.status, 200);
    let upload = "POST /v2/unknown HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\
                  Connection: close\r\n\r\n5\r\nhello\r\n0\r\n\r\n";
    assert_eq!(exchange(fixture.rest, upload.as_bytes()).await.status, 200);
    eventually("both calls are counted", || {
        let rows = fixture.gateway.request_log().usage();
        let rows =
            rows.iter().map(|it| (&*it.operation, it.ok, it.request_bytes, it.response_bytes));
        rows.eq([("read", 1, 2, 12), ("operate", 1, 5, 12)])
    })
    .await;
}

#[actix_rt::test]
async fn a_batch_is_audited_with_its_key_even_if_its_client_accepts_compression() {
    const CREATED: &str = r#"{"batchOperationKey":"2251799813684321","batchOperationType":"CANCEL_PROCESS_INSTANCE"}"#;
    let cluster = Cluster::with(|_| Some(chunked(CREATED))).await;
    let log = tempfile::NamedTempFile::new().expect("a file");
    let fixture = gateway(&cluster, log.path()).await;
    let request = Request::new("POST", "/v2/process-instances/cancellation");
    let request = request.header("Accept-Encoding", "gzip").json(r#"{"filter":{}}"#);
    assert_eq!(request.send(fixture.rest).await.body, CREATED);
    assert!(!cluster.last().contains("gzip"));
    let entry = || std::fs::read_to_string(log.path()).expect("the log").parse::<Value>();
    eventually("it is audited", || entry().is_ok()).await;
    assert_eq!(entry().expect("an entry")["batch_operation_key"], "2251799813684321");
}

#[actix_rt::test]
async fn a_sessions_deployment_is_audited_with_every_id_in_the_response() {
    let deployed = json!({"deploymentKey": "1", "deployments": [
        {"processDefinition": {"processDefinitionId": "order"}, "form": null},
        {"processDefinition": {"processDefinitionId": "refund"}},
        {"decisionDefinition": {"decisionDefinitionId": "rate"}},
        {"decisionRequirements": {"decisionRequirementsId": "rates"}},
        {"form": {"formId": "approval"}},
        {"resource": {"resourceId": "robot"}},
    ]});
    let cluster = Cluster::with(move |_| Some(chunked(&deployed.to_string()))).await;
    let log = tempfile::NamedTempFile::new().expect("a file");
    let fixture = gateway(&cluster, log.path()).await;
    let request = Request::new("POST", "/v2/deployments").header("Cookie", SESSION);
    let request = request.body("multipart/form-data; boundary=b", "--b--\r\n");
    assert_eq!(request.send(fixture.rest).await.status, 200);
    let entry = || std::fs::read_to_string(log.path()).expect("the log").parse::<Value>();
    eventually("it is audited", || entry().is_ok()).await;
    let entry = entry().expect("an entry");
    let ids = ["process_ids", "decision_ids", "form_ids", "resource_ids"].map(|it| &entry[it]);
    assert_eq!(ids, ["order,refund", "rate", "approval", "robot"]);
}

#[actix_rt::test]
async fn a_sessions_message_is_audited_with_its_key_and_its_instance() {
    let correlated = r#"{"tenantId":"<default>","messageKey":"7","processInstanceKey":"8"}"#;
    let cluster = Cluster::with(move |_| Some(chunked(correlated))).await;
    let log = tempfile::NamedTempFile::new().expect("a file");
    let fixture = gateway(&cluster, log.path()).await;
    let request = Request::new("POST", "/v2/messages/correlation").header("Cookie", SESSION);
    assert_eq!(request.json(r#"{"name":"paid"}"#).send(fixture.rest).await.body, correlated);
    let entry = || std::fs::read_to_string(log.path()).expect("the log").parse::<Value>();
    eventually("it is audited", || entry().is_ok()).await;
    let entry = entry().expect("an entry");
    assert_eq!([&entry["key"], &entry["process_instance_key"]], ["7", "8"]);
}
