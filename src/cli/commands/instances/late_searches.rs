//! Finds out whether the searches lagged for longer than a selection had waited for them.
//!
//! A cluster does not state its lag. But each partition exports in order, so one that shows a
//! command's changes also shows the instances that were started before them.

use std::collections::BTreeMap;
use std::time::Instant;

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
pub(super) struct Samples(watch::Sender<BTreeMap<i64, Responses>>);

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
        (Self(watch::Sender::new(partitions)), turns.into_iter().map(|(_, key)| key).collect())
    }

    pub(super) fn note_response(&self, key: Key, is_changed: bool) {
        self.0.send_modify(|partitions| {
            let responses = partitions.entry(partition_of(key)).or_default();
            responses.outstanding -= 1;
            let keys = if is_changed { &mut responses.changed } else { &mut responses.rejected };
            if keys.len() < SAMPLES {
                keys.push(key);
            }
        });
    }

    /// Waits for the samples of each partition. Rejected instances serve only if none was changed:
    /// the searches must show their end too, but that may have been long ago.
    pub(super) async fn taken(&self) -> BTreeMap<i64, Vec<Key>> {
        let has_enough = |it: &Responses| it.outstanding == 0 || it.changed.len() == SAMPLES;
        let mut receiver = self.0.subscribe();
        let partitions = receiver.wait_for(|all| all.values().all(has_enough)).await;
        let partitions = partitions.expect("`self` is the sender");
        let samples = partitions.iter().map(|(partition, Responses { changed, rejected, .. })| {
            (*partition, if changed.is_empty() { rejected } else { changed }.clone())
        });
        samples.collect()
    }
}

fn partition_of(key: Key) -> i64 {
    beegate_model::Key(key.0).partition_number()
}

/// Fails unless each partition soon shows a change. `is_done` says whether an instance shows it.
pub(super) async fn check(
    samples: BTreeMap<i64, Vec<Key>>,
    is_done: impl Fn(&Instance) -> bool,
    client: &Client,
) -> Result<(), CallError> {
    if samples.is_empty() {
        return Ok(());
    }
    let all = Vec::from_iter(samples.values().flatten());
    let unchanged_partitions = async || {
        let mut found = client.all::<Instance>(json!({"processInstanceKey": {"$in": all}})).await?;
        found.retain(|it| it.end_date.is_none() && !is_done(it));
        let is_unchanged = |key: &Key| found.iter().any(|it| it.process_instance_key == *key);
        let partitions = samples.iter().filter(|(_, keys)| keys.iter().all(is_unchanged));
        Ok::<_, CallError>(Vec::from_iter(partitions))
    };
    let is_lacking = |found: &Result<Vec<_>, _>| found.as_ref().is_ok_and(|it| !it.is_empty());
    let unchanged = client.after_export_of(Instant::now(), &unchanged_partitions, is_lacking).await;
    for (partition, keys) in unchanged? {
        // The last listener may have finished between the two searches.
        if !is_being_canceled(keys[0], client).await?
            && unchanged_partitions().await?.contains(&(partition, keys))
        {
            return Err(CallError::Failed(format!(
                "the searches do not show the changes of partition {partition} yet"
            )));
        }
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
