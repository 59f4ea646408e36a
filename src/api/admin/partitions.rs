//! `/partitions`: who leads each partition, how its leader connection fares, and how fast and how
//! often its requests ended.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::leaders;
use beegate_actors::gateway::Gateway;
use beegate_metrics::histogram::Distribution;
use beegate_metrics::requests::RequestCounts;
use beegate_model::PartitionId;

/// Members of a leader connection's own state that are shown.
const OBSERVED: [&str; 8] = [
    "health",
    "ejected_since",
    "ejections",
    "in_flight",
    "waiting_for_connection",
    "timeouts",
    "latency_ms",
    "connection",
];

/// All partitions of the default physical tenant, by number.
pub(super) fn all(gateway: &Gateway) -> Vec<Value> {
    let view = gateway.view();
    let actors = gateway.actors_of(|kind| kind == "leader-connection");
    let connections =
        leaders::by_partition(actors.iter().filter(|actor| actor.physical_tenant().is_none()));
    let counts: BTreeMap<PartitionId, Vec<RequestCounts>> =
        gateway.request_counts().into_iter().collect();
    let partition = |partition: &beegate_model::PartitionView| {
        let mut shown = Map::new();
        shown.insert("id".to_owned(), json!(partition.id));
        shown.insert("leader".to_owned(), json!(partition.leader));
        shown.insert("term".to_owned(), json!(partition.term));
        if let Some(observed) = connections.get(&partition.id.0) {
            let members =
                OBSERVED.into_iter().map(|name| (name.to_owned(), observed[name].clone()));
            shown.extend(members);
        }
        shown.extend(requests(counts.get(&partition.id).map_or(&[], Vec::as_slice)));
        Value::Object(shown)
    };
    view.partitions.iter().map(partition).collect()
}

/// Sums and, by type, what they consist of.
fn requests(rows: &[RequestCounts]) -> Map<String, Value> {
    let mut all = RequestCounts::default();
    for row in rows {
        all.add(row);
    }
    let mut shown = shown(&all);
    let by_type = rows.iter().map(|row| {
        let mut members = self::shown(row);
        members.insert("type".to_owned(), row.request_type.clone().into());
        Value::Object(members)
    });
    shown.insert("by_type".to_owned(), by_type.collect());
    shown
}

fn shown(row: &RequestCounts) -> Map<String, Value> {
    let Value::Object(members) = json!({
        "requests": row.requests,
        "errors": row.failures,
        "latency": latency(&row.latency),
    }) else {
        return Map::new();
    };
    members
}

fn latency(times: &Distribution) -> Value {
    let buckets: Vec<Value> =
        times.buckets().map(|(bound, count)| json!({ "le_ms": bound, "count": count })).collect();
    json!({
        "count": times.count(),
        "mean_ms": times.mean_ms(),
        "p50_ms": times.estimate_ms(0.5),
        "p99_ms": times.estimate_ms(0.99),
        "p50_ms_at_most": times.quantile_ms(0.5),
        "p99_ms_at_most": times.quantile_ms(0.99),
        "buckets": buckets,
    })
}
