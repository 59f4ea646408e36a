//! Finds out whether the searches lagged for longer than a selection had waited for them.
//!
//! A cluster does not state its lag. But each partition exports in order, so one that shows a
//! command's changes also shows the instances that were started before them.

use std::collections::BTreeMap;
use std::time::Instant;

use futures::future::try_join_all;
use serde_json::json;
use tokio::sync::watch;

use crate::client::{Client, not_ended};
use crate::error::CallError;
use beegate_operations::Rest as _;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Instance, Job};

/// How many changes are looked for in each partition. Canceling one large instance can take long.
const SAMPLES: usize = 10;

/// The first responses of each partition. The searches are checked for those while the other
/// instances are changed, so that a long run neither hides a lag nor causes one.
pub(super) struct Samples(BTreeMap<i64, watch::Sender<Responses>>);

#[derive(Default)]
struct Responses {
    outstanding: usize,
    changed: Vec<Key>,
    rejected: Vec<Key>,
}

impl Samples {
    /// Also returns the keys with the partitions in turn, so that each gives its samples early.
    pub(super) fn of(keys: &[Key]) -> (Self, Vec<Key>) {
        let mut partitions = BTreeMap::<i64, Responses>::new();
        let mut turns = Vec::new();
        for key in keys {
            let responses = partitions.entry(partition_of(*key)).or_default();
            turns.push((responses.outstanding, *key));
            responses.outstanding += 1;
        }
        turns.sort_unstable();
        let watched = partitions.into_iter().map(|(number, it)| (number, watch::Sender::new(it)));
        (Self(watched.collect()), turns.into_iter().map(|(_, key)| key).collect())
    }

    pub(super) fn note_response(&self, key: Key, is_changed: bool) {
        self.0[&partition_of(key)].send_modify(|responses| {
            responses.outstanding -= 1;
            let keys = if is_changed { &mut responses.changed } else { &mut responses.rejected };
            if keys.len() < SAMPLES {
                keys.push(key);
            }
        });
    }

    /// Fails unless each partition soon shows a change. `is_done` says whether an instance shows it.
    pub(super) async fn check(
        &self,
        is_done: impl Fn(&Instance) -> bool,
        client: &Client,
    ) -> Result<(), CallError> {
        let checks = self.0.values().map(|partition| check_partition(partition, &is_done, client));
        try_join_all(checks).await?;
        Ok(())
    }
}

fn partition_of(key: Key) -> i64 {
    beegate_model::Key(key.0).partition_number()
}

/// Rejected instances serve only if none was changed: the searches must show their ends too, but
/// those may have been long ago.
async fn check_partition(
    partition: &watch::Sender<Responses>,
    is_done: &impl Fn(&Instance) -> bool,
    client: &Client,
) -> Result<(), CallError> {
    let until = async |holds: fn(&Responses) -> bool| {
        partition.subscribe().wait_for(holds).await.expect("the sender is borrowed");
    };
    let check_rejected = async {
        until(|it| !it.rejected.is_empty()).await;
        let outcome = await_change(|| partition.borrow().rejected.clone(), is_done, client).await;
        until(|it| it.outstanding == 0).await;
        outcome
    };
    tokio::select! {
        biased;
        () = until(|it| !it.changed.is_empty()) => {}
        outcome = check_rejected => return outcome,
    }
    await_change(|| partition.borrow().changed.clone(), is_done, client).await
}

/// Gives the searches their time to show a change of one of the samples so far.
async fn await_change(
    samples: impl Fn() -> Vec<Key>,
    is_done: &impl Fn(&Instance) -> bool,
    client: &Client,
) -> Result<(), CallError> {
    let are_unchanged = async || {
        let keys = samples();
        let mut found =
            client.all::<Instance>(json!({"processInstanceKey": {"$in": keys}})).await?;
        found.retain(|it| it.end_date.is_none() && !is_done(it));
        let is_unchanged = |key: &Key| found.iter().any(|it| it.process_instance_key == *key);
        Ok::<_, CallError>(keys.iter().all(is_unchanged))
    };
    let first = samples()[0];
    let is_lacking = |found: &Result<_, _>| matches!(found, Ok(true));
    if client.after_export_of(Instant::now(), &are_unchanged, is_lacking).await?
        && !is_being_canceled(first, client).await?
        // The last listener may have finished between the two searches.
        && are_unchanged().await?
    {
        return Err(CallError::Failed(format!(
            "the searches of partition {} still show the instance {first} as it was before",
            partition_of(first)
        )));
    }
    Ok(())
}

/// A canceled instance stays active until its listeners have finished.
async fn is_being_canceled(key: Key, client: &Client) -> Result<bool, CallError> {
    let instances = client.with_called(Some(key)).await?;
    // CANCELING for a user task, and CANCEL for a process, which only later releases know.
    let filter = json!({
        "processInstanceKey": instances,
        "listenerEventType": {"$like": "CANCEL*"},
        "endTime": not_ended(),
    });
    Ok(client.first::<Job>(filter).await?.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_partitions_take_turns() {
        let key = |(partition, number): (i64, i64)| Key((partition << 51) + number);
        let (_, order) = Samples::of(&[(1, 1), (1, 2), (1, 3), (2, 1), (2, 2)].map(key));
        assert_eq!(order, [(1, 1), (2, 1), (1, 2), (2, 2), (1, 3)].map(key));
    }
}
