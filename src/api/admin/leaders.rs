//! Merges the snapshots of each partition's leader connections; each data thread may have one.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use beegate_model::ActorSnapshot;

/// The fields that are summed.
const COUNTS: [&str; 13] = [
    "ejections",
    "probes",
    "in_flight",
    "waiting_for_connection",
    "given_up",
    "sent",
    "bursts",
    "received",
    "timeouts",
    "late_replies",
    "unknown_replies",
    "connects",
    "losses",
];

/// The merged snapshot of each partition. `connection` is the first thread's, which always exists.
pub(super) fn by_partition<'a>(
    actors: impl Iterator<Item = &'a ActorSnapshot> + Clone,
) -> BTreeMap<u16, Value> {
    let connections =
        actors.filter(|actor| actor.kind == "leader-connection").filter_map(|actor| {
            let partition: u16 = actor.labels.get("partition")?.parse().ok()?;
            Some((partition, actor.labels.contains_key("thread"), &actor.observed))
        });
    let mut all = BTreeMap::new();
    for (partition, _, observed) in connections.clone().filter(|(_, secondary, _)| !secondary) {
        all.insert(partition, observed.clone());
    }
    for (partition, _, observed) in connections.filter(|(_, secondary, _)| *secondary) {
        if let Some(sum) = all.get_mut(&partition) {
            add(sum, observed);
        }
    }
    all
}

fn add(sum: &mut Value, other: &Value) {
    let count = |of: &Value| of.as_u64().unwrap_or_default();
    for name in COUNTS {
        sum[name] = json!(count(&sum[name]) + count(&other[name]));
    }
    for name in ["in_flight", "lowered", "refused"] {
        let one = &mut sum["concurrency"][name];
        *one = json!(count(one) + count(&other["concurrency"][name]));
    }
    // Each connection learns its own share of the leader's capacity.
    let limit = &mut sum["concurrency"]["limit"];
    *limit = json!(count(limit).saturating_add(count(&other["concurrency"]["limit"])));
    if sum["health"] == "healthy" {
        sum["health"] = other["health"].clone();
        sum["ejected_since"] = other["ejected_since"].clone();
    }
    // An unused connection reports 0.
    let latency = |of: &Value| of["latency_ms"].as_f64().unwrap_or_default();
    sum["latency_ms"] = json!(latency(sum).max(latency(other)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::{ActorState, RestartCounts};

    fn actor(partition: u16, thread: Option<u16>, observed: Value) -> ActorSnapshot {
        let labels = [("partition", Some(partition)), ("thread", thread)];
        let labels = labels.into_iter().filter_map(|(k, v)| Some((k.to_owned(), v?.to_string())));
        ActorSnapshot {
            name: String::new(),
            kind: "leader-connection",
            labels: labels.collect(),
            state: ActorState::Running,
            stalled: false,
            restarts: RestartCounts { panic: 0, error: 0 },
            last_panic: None,
            messages_in: 0,
            messages_out: 0,
            depth: 0,
            age_ms: 0,
            idle_ms: 0,
            observed,
        }
    }

    #[test]
    fn connections_of_all_threads_are_merged() {
        let observed = |sent: u64, health: &str, limit: u64, latency: f64| {
            json!({
                "sent": sent,
                "health": health,
                "ejected_since": if health == "healthy" { Value::Null } else { json!(7) },
                "latency_ms": latency,
                "connection": { "state": if sent == 5 { "connected" } else { "connecting" } },
                "concurrency": { "limit": limit, "in_flight": sent, "lowered": 0, "refused": 1 },
            })
        };
        let actors = [
            actor(1, Some(1), observed(3, "silent", 40, 0.5)),
            actor(1, None, observed(5, "healthy", 90, 2.0)),
            actor(12, None, observed(5, "healthy", 90, 1.0)),
        ];
        let all = by_partition(actors.iter());
        assert_eq!(all.keys().copied().collect::<Vec<_>>(), [1, 12]);
        let one = &all[&1];
        assert_eq!((&one["sent"], &one["health"]), (&json!(8), &json!("silent")));
        assert_eq!((&one["ejected_since"], &one["latency_ms"]), (&json!(7), &json!(2.0)));
        assert_eq!(one["connection"]["state"], "connected");
        let expected = json!({ "limit": 130, "in_flight": 8, "lowered": 0, "refused": 2 });
        assert_eq!(one["concurrency"], expected);
        assert_eq!(all[&12]["sent"], 5);
    }
}
