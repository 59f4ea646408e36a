//! Cluster variables, as expressions see them on every partition and after a restart.

use serde_json::{Value as Json, json};

use super::process::{send_to, try_at};
use super::*;
use beegate_model::{CommandKind as Kind, RejectionType};
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack, msgpack_to_json};
use beegate_wire::record::{
    Binary, ExpressionRecord, Record as _, property_bytes, with_properties,
};

pub fn variable(tenant: Option<&str>, value: &Json) -> bytes::Bytes {
    let value = json_to_msgpack(&value.to_string(), JsonDialect::Strict).expect("JSON");
    let text = |text: &str| property_bytes(&text.to_owned());
    let properties = [
        ("name", text("LIMIT")),
        ("scope", text(if tenant.is_some() { "TENANT" } else { "GLOBAL" })),
        ("tenantId", text(tenant.unwrap_or_default())),
        ("value", property_bytes(&Binary(value))),
    ];
    with_properties(&bytes::Bytes::new(), &properties).expect("a record")
}

pub async fn evaluated(broker: &BrokerHandle, partition: u16, expression: &str) -> Json {
    let record = ExpressionRecord {
        expression: expression.to_owned(),
        tenant_id: "<default>".to_owned(),
        ..ExpressionRecord::default()
    };
    let outcome = send_to(broker, partition, Kind::EvaluateExpression, -1, record.to_bytes()).await;
    let record = ExpressionRecord::from_bytes(&outcome.value).expect("a record");
    serde_json::from_str(&msgpack_to_json(&record.result.0).expect("a value")).expect("JSON")
}

#[tokio::test]
async fn expressions_see_cluster_variables_on_every_partition_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    let broker = start(&config, &cluster).unwrap();
    let all = "=[camunda.vars.cluster.LIMIT, camunda.vars.tenant.LIMIT, camunda.vars.env.LIMIT]";
    assert_eq!(evaluated(&broker, 1, all).await, json!([null, null, null]));

    send_to(&broker, 2, Kind::CreateClusterVariable, -1, variable(None, &json!({"of": 5}))).await;
    for partition in 1..=3 {
        let seen = evaluated(&broker, partition, "=camunda.vars.env.LIMIT.of").await;
        assert_eq!(seen, json!(5), "on partition {partition}");
    }
    let again = variable(None, &json!(6));
    let refused = try_at(&broker, 1, Kind::CreateClusterVariable, -1, again.clone()).await;
    assert_eq!(refused.rejection_type, RejectionType::AlreadyExists);
    send_to(&broker, 1, Kind::UpdateClusterVariable, -1, again).await;
    let own = variable(Some("<default>"), &json!(7));
    send_to(&broker, 1, Kind::CreateClusterVariable, -1, own.clone()).await;
    assert_eq!(evaluated(&broker, 3, all).await, json!([6, 7, 7]));
    send_to(&broker, 1, Kind::UpdateClusterVariable, -1, variable(None, &json!(8))).await;
    assert_eq!(evaluated(&broker, 3, all).await, json!([8, 7, 7]));
    send_to(&broker, 1, Kind::UpdateClusterVariable, -1, variable(None, &json!(6))).await;
    broker.stop();

    let broker = start(&config, &cluster).unwrap();
    assert_eq!(evaluated(&broker, 2, all).await, json!([6, 7, 7]));
    send_to(&broker, 1, Kind::DeleteClusterVariable, -1, own.clone()).await;
    assert_eq!(evaluated(&broker, 2, all).await, json!([6, null, 6]));
    let refused = try_at(&broker, 1, Kind::DeleteClusterVariable, -1, own).await;
    assert_eq!(refused.rejection_type, RejectionType::NotFound);
    broker.stop();
}
