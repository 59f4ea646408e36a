//! Access rules with `names`, for calls that have a definition's key. `forwarding/lookups.rs` has
//! the limits of what is remembered.

use serde_json::{Value, json};

use super::rules::{CREATE, TEAM_A, deploy, start, two_teams};
use super::system::{Client, Outcome, System, text, user};
use crate::fixture::empty_process;

async fn by_key(client: &Client<'_>, key: &Value) -> Outcome {
    client.call(CREATE, json!({"processDefinitionKey": key})).await
}

async fn deployed(client: &Client<'_>, id: &str) -> Value {
    let deployment = deploy(client, &[("p.bpmn", &empty_process(id))]).await.json();
    deployment["deployments"][0]["processDefinition"]["processDefinitionKey"].clone()
}

#[tokio::test]
async fn a_team_starts_and_deletes_only_its_own_processes_by_key() {
    let system = two_teams("").await;
    let [a, b] = ["a-app", "b-app"].map(|name| system.user(name));
    let own = deployed(&b, "a-new").await;
    let for_grpc = deployed(&b, "a-other").await;
    let foreign = deployed(&b, "b-secret").await;
    system.set_rules(&TEAM_A);
    assert!(by_key(&a, &own).await.is_ok());
    let rpc = "rpc CreateProcessInstance";
    a.must(rpc, json!({"processDefinitionKey": for_grpc})).await;
    assert_eq!(
        by_key(&a, &foreign).await.json()["detail"],
        "Access rule 2 denies the operation 'start': Only a-*"
    );
    // Brokers would ignore the key.
    let both = json!({"processDefinitionKey": own, "bpmnProcessId": "b-order", "version": -1});
    assert_eq!(a.call(rpc, both).await.status, 403);

    let deletion = |key| format!("POST /v2/resources/{}/deletion", text(key));
    assert_eq!(
        a.call(&deletion(&foreign), "").await.json()["detail"],
        "Access rule 2 denies the operation 'deploy': Only a-*"
    );
    a.must(&deletion(&for_grpc), "").await;
    let missing = by_key(&a, &json!("2251799813699999")).await;
    assert!(missing.status == 403 && missing.body.contains("no such process"), "{missing:?}");
}

#[tokio::test]
async fn a_key_has_no_name_for_a_caller_that_may_not_read_its_definition() {
    let settings = "[broker]\nauthorizations = true\nadmin_users = ['ann']\n\
                    [authentication]\nmode = 'basic'\n";
    let system =
        System::start(&(settings.to_owned() + &user("ann", &[]) + &user("bob", &[]))).await;
    let [ann, bob] = ["ann", "bob"].map(|name| system.user(name));
    system.set_rules(&["effect = 'deny', operations = ['start'], names = ['stopped']"]);
    let key = deployed(&ann, "order").await;
    ann.grant("USER", "bob", "PROCESS_DEFINITION CREATE_PROCESS_INSTANCE *").await;
    assert!(by_key(&ann, &key).await.is_ok());
    let refused = by_key(&bob, &key).await;
    assert!(
        refused.status == 403 && refused.body.contains("READ_PROCESS_DEFINITION"),
        "{refused:?}"
    );
    ann.grant("USER", "bob", "PROCESS_DEFINITION READ_PROCESS_DEFINITION order").await;
    assert!(by_key(&bob, &key).await.is_ok());
}

#[tokio::test]
async fn without_a_rest_api_a_caller_has_the_keys_of_its_own_deployments_and_creations() {
    let system = two_teams("").await;
    let users = user("a-app", &[]) + &user("b-app", &[]);
    let second = system
        .second_gateway(&format!(
            "broker.partitions = 1\n[authentication]\nmode = 'basic'\n{users}"
        ))
        .await;
    second.set_rules(&["effect = 'deny', operations = ['start'], names = ['b-*']"]);
    let [a, b] = ["a-app", "b-app"].map(|name| second.user(name));
    let key = deployed(&a, "a-new").await;
    assert!(by_key(&a, &key).await.is_ok());
    let refused = by_key(&b, &key).await;
    assert!(refused.status == 403 && refused.body.contains("rest.reads_from"), "{refused:?}");
    assert!(start(&b, "a-new").await.is_ok());
    assert!(by_key(&b, &key).await.is_ok());
    assert_eq!(by_key(&a, &deployed(&a, "b-new").await).await.status, 403);
}
