//! Who may use some tenants only sees nothing of others.

use super::*;

/// A process of each of two tenants, with an instance that has failed.
async fn two_tenants() -> Stand {
    let mut stand = Stand::new(10);
    stand.deploy_for("a", PROCESS);
    stand.create("o-1");
    stand.create_for("a", "o-2");
    stand.fail_jobs("closed").await;
    stand
}

#[tokio::test]
async fn searches_and_lookups_know_only_what_is_granted() {
    let mut stand = two_tenants().await;
    let all = stand.items("process-instances/search", json!({})).await;
    assert_eq!(all.len(), 2);
    let other = all.iter().find(|it| it["tenantId"] == DEFAULT_TENANT).expect("one");
    let other = other["processInstanceKey"].as_str().unwrap();
    stand.tenants = Some(vec!["a".to_owned()]);
    for name in
        ["process-definitions", "process-instances", "element-instances", "variables", "incidents"]
    {
        let items = stand.items(&format!("{name}/search"), json!({})).await;
        assert!(!items.is_empty(), "{name}");
        assert!(items.iter().all(|item| item["tenantId"] == "a"), "{name}: {items:?}");
    }
    for path in ["", "/call-hierarchy", "/statistics/element-instances"] {
        let answer = stand.query(&format!("process-instances/{other}{path}"), Json::Null).await;
        let nothing = match &answer {
            ApiResponse::Problem(404, ..) => true,
            ApiResponse::Json(json) => json["items"] == json!([]) || *json == json!([]),
            _ => false,
        };
        assert!(nothing, "{path}: {answer:?}");
    }
    stand.tenants = Some(Vec::new());
    assert!(stand.items("process-instances/search", json!({})).await.is_empty());
    stand.tenants = None;
    assert_eq!(stand.items("process-instances/search", json!({})).await, all);
}

#[tokio::test]
async fn only_what_is_granted_can_be_forgotten() {
    let mut stand = two_tenants().await;
    let all = stand.items("process-instances/search", json!({})).await;
    for instance in &all {
        let key = Key(instance["processInstanceKey"].as_str().unwrap().parse().unwrap());
        let record = ProcessInstanceRecord::default();
        stand.command(CommandKind::CancelProcessInstance, key, record.to_bytes());
    }
    stand.tenants = Some(vec!["a".to_owned()]);
    for instance in &all {
        let key = instance["processInstanceKey"].as_str().unwrap();
        let answer = stand.query(&format!("process-instances/{key}/deletion"), json!({})).await;
        match instance["tenantId"] == "a" {
            true => assert_eq!(answer, ApiResponse::Nothing),
            false => assert!(matches!(answer, ApiResponse::Problem(404, ..)), "{answer:?}"),
        }
    }
    let unknown = stand.query("decision-instances/5/deletion", json!({})).await;
    assert!(matches!(unknown, ApiResponse::Problem(404, ..)), "{unknown:?}");
    stand.tenants = None;
    let left = stand.items("process-instances/search", json!({})).await;
    assert_eq!((left.len(), &left[0]["tenantId"]), (1, &json!(DEFAULT_TENANT)));
}

#[tokio::test]
async fn a_batch_operation_changes_only_what_is_granted() {
    let mut stand = two_tenants().await;
    stand.tenants = Some(vec!["a".to_owned()]);
    let every = json!({"filter": {"processDefinitionId": "order"}});
    stand.query("process-instances/cancellation", every).await;
    let items = stand.search.next_changes(Millis(stand.now), 9).await.expect("items");
    assert_eq!(items.len(), 1);
    let batches = stand.items("batch-operations/search", json!({})).await;
    assert_eq!(batches[0]["operationsTotalCount"], 1);
}
