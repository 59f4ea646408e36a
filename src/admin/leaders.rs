//! Merges the snapshots of each partition's leader connections; each data thread may have one.

use std::collections::BTreeMap;

use beegate_actors::gateway::LeaderStatus;
use beegate_model::ActorSnapshot;

/// The merged status of each partition of a physical tenant, which is `None` for the default one.
/// `connection` is the first thread's, which always exists.
pub(super) fn by_partition(
    actors: &[ActorSnapshot<LeaderStatus>],
    physical_tenant: Option<&str>,
) -> BTreeMap<u16, LeaderStatus> {
    let connections = |of_first_thread: bool| {
        actors
            .iter()
            .filter(move |actor| actor.physical_tenant() == physical_tenant)
            .filter(move |actor| actor.labels.contains_key("thread") != of_first_thread)
            .filter_map(|actor| {
                let partition: u16 = actor.labels.get("partition")?.parse().ok()?;
                Some((partition, &actor.observed))
            })
    };
    let mut merged: BTreeMap<_, _> =
        connections(true).map(|(partition, status)| (partition, status.clone())).collect();
    for (partition, status) in connections(false) {
        if let Some(sum) = merged.get_mut(&partition) {
            sum.add(status);
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_actors::gateway::Concurrency;
    use beegate_model::{ActorState, Millis, RestartCounts};

    fn actor(
        partition: u16,
        thread: Option<u16>,
        observed: LeaderStatus,
    ) -> ActorSnapshot<LeaderStatus> {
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
        let status = |sent: u64, health, limit, latency_ms| LeaderStatus {
            sent,
            health,
            ejected_since: (health != "healthy").then_some(Millis(7)),
            latency_ms,
            concurrency: Concurrency { limit, in_flight: 4, lowered: 0, refused: 1 },
            ..LeaderStatus::default()
        };
        let actors = [
            actor(1, Some(1), status(3, "silent", 40, 0.5)),
            actor(1, None, status(5, "healthy", 90, 2.0)),
            actor(12, None, status(5, "healthy", 90, 1.0)),
        ];
        let merged = by_partition(&actors, None);
        assert_eq!(merged.keys().copied().collect::<Vec<_>>(), [1, 12]);
        let sum = &merged[&1];
        assert_eq!((sum.sent, sum.health), (8, "silent"));
        assert_eq!((sum.ejected_since, sum.latency_ms), (Some(Millis(7)), 2.0));
        let expected = Concurrency { limit: 130, in_flight: 8, lowered: 0, refused: 2 };
        assert_eq!(sum.concurrency, expected);
        assert_eq!(merged[&12].sent, 5);
        assert!(by_partition(&actors, Some("other")).is_empty());
    }
}
