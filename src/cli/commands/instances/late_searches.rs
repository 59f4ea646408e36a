//! Finds out whether the searches lagged for longer than a selection had waited for them.
//!
//! A cluster does not state its lag. But each partition exports in order, so one that shows a
//! command's changes also shows the instances that were started before them.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use serde_json::json;

use crate::client::{Client, EXPORT_DELAY, RETRY_DELAY, not_ended};
use crate::error::CallError;
use beegate_operations::Rest as _;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Instance, Job};

/// How many changes are looked for in each partition. Canceling one large instance can take long.
const SAMPLE_SIZE: usize = 10;
/// If a change does not show by then, it is worth more searches to look for a listener.
const USUAL_LAG: Duration = Duration::from_secs(2);
/// A search that responds later than this after its time is up says nothing about the lag.
const TOLERANCE: Duration = Duration::from_secs(2);

/// Looks for each partition's first changes while the other instances are changed, so that a long
/// run neither hides a lag nor causes one.
pub(super) struct LagCheck {
    /// By partition.
    samples: RefCell<BTreeMap<i64, Sample>>,
    outstanding: Cell<usize>,
}

/// The first instances that a partition has changed, or else those that it has rejected. The
/// searches must show the ends of those too, but they may have been long ago.
#[derive(Clone)]
struct Sample {
    keys: Vec<Key>,
    are_changed: bool,
    since: Instant,
    /// Whether the searches showed a change in time; `None` while that is undecided.
    is_in_time: Option<bool>,
}

impl LagCheck {
    pub(super) fn new(commands: usize) -> Self {
        Self { samples: RefCell::default(), outstanding: Cell::new(commands) }
    }

    pub(super) fn note_response(&self, key: Key, is_changed: bool) {
        self.outstanding.update(|count| count - 1);
        let new = || Sample {
            keys: Vec::new(),
            are_changed: is_changed,
            since: Instant::now(),
            is_in_time: None,
        };
        let mut samples = self.samples.borrow_mut();
        let sample = samples.entry(partition_of(key)).or_insert_with(new);
        if is_changed && !sample.are_changed {
            *sample = new();
        }
        if is_changed == sample.are_changed && sample.keys.len() < SAMPLE_SIZE {
            sample.keys.push(key);
        }
    }

    /// Ends after the last response, and fails unless each partition has shown a change in time.
    /// `is_done` says whether an instance shows it.
    pub(super) async fn run(
        &self,
        is_done: impl Fn(&Instance) -> bool,
        client: &Client,
    ) -> Result<(), CallError> {
        loop {
            self.judge_open_samples(&is_done, client).await?;
            let is_open = self.samples.borrow().values().any(|it| it.is_in_time.is_none());
            if !is_open && self.outstanding.get() == 0 {
                break;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        match self.samples.borrow().iter().find(|(_, it)| it.is_in_time == Some(false)) {
            Some((partition, Sample { keys, .. })) => Err(CallError::Failed(format!(
                "the searches of partition {partition} did not show the new state of the instance \
                 {} within {EXPORT_DELAY:?}",
                keys[0]
            ))),
            None => Ok(()),
        }
    }

    /// One search serves all partitions, because it spends the same quota as the commands.
    async fn judge_open_samples(
        &self,
        is_done: &impl Fn(&Instance) -> bool,
        client: &Client,
    ) -> Result<(), CallError> {
        let mut open = self.samples.borrow().clone();
        open.retain(|_, sample| sample.is_in_time.is_none());
        let keys = Vec::from_iter(open.values().flat_map(|sample| &sample.keys).copied());
        if keys.is_empty() {
            return Ok(());
        }
        let unchanged = unchanged(&keys, is_done, client).await?;
        let responded = Instant::now();
        let is_shown = |sample: &Sample| !sample.keys.iter().all(|key| unchanged.contains(key));
        let slow = open.values().filter(|it| !is_shown(it) && responded - it.since >= USUAL_LAG);
        let held = with_listeners(&Vec::from_iter(slow.map(|it| it.keys[0])), client).await?;
        for (partition, sample) in open {
            let Sample { are_changed, since, .. } = sample;
            let is_in_time = if is_shown(&sample) {
                responded - since < EXPORT_DELAY + TOLERANCE
            } else if held.contains(&partition) {
                since.elapsed() < EXPORT_DELAY + TOLERANCE
            } else if responded - since >= EXPORT_DELAY {
                false
            } else {
                continue;
            };
            // A first change may have replaced the sample meanwhile.
            let mut samples = self.samples.borrow_mut();
            if let Some(same) =
                samples.get_mut(&partition).filter(|it| it.are_changed == are_changed)
            {
                same.is_in_time = Some(is_in_time);
            }
        }
        Ok(())
    }
}

/// The keys with their partitions in turn, so that each gives its sample early.
pub(super) fn in_turns(keys: &[Key]) -> Vec<Key> {
    let mut counts = BTreeMap::<i64, usize>::new();
    let mut turns = Vec::new();
    for key in keys {
        let count = counts.entry(partition_of(*key)).or_default();
        turns.push((*count, *key));
        *count += 1;
    }
    turns.sort_unstable();
    turns.into_iter().map(|(_, key)| key).collect()
}

fn partition_of(key: Key) -> i64 {
    beegate_model::Key(key.0).partition_number()
}

/// Those of these instances that the searches show as running, and without their change.
async fn unchanged(
    keys: &[Key],
    is_done: &impl Fn(&Instance) -> bool,
    client: &Client,
) -> Result<BTreeSet<Key>, CallError> {
    let found = client.all::<Instance>(json!({"processInstanceKey": {"$in": keys}})).await?;
    let unchanged = found.iter().filter(|it| it.end_date.is_none() && !is_done(it));
    Ok(unchanged.map(|it| it.process_instance_key).collect())
}

/// The partitions in which one of these instances waits for a listener of its cancellation. It
/// stays active until that has finished.
async fn with_listeners(keys: &[Key], client: &Client) -> Result<BTreeSet<i64>, CallError> {
    if keys.is_empty() {
        return Ok(BTreeSet::new());
    }
    let filter = json!({
        "processInstanceKey": client.with_called(keys.iter().copied()).await?,
        // CANCELING for a user task, and CANCEL for a process, which only later releases know.
        "listenerEventType": {"$like": "CANCEL*"},
        "endTime": not_ended(),
    });
    let jobs = client.all::<Job>(filter).await?;
    Ok(jobs.iter().map(|job| partition_of(job.process_instance_key)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_partitions_take_turns() {
        let key = |(partition, number): (i64, i64)| Key((partition << 51) + number);
        let order = in_turns(&[(1, 1), (1, 2), (1, 3), (2, 1), (2, 2)].map(key));
        assert_eq!(order, [(1, 1), (2, 1), (1, 2), (2, 2), (1, 3)].map(key));
    }
}
