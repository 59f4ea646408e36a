//! Finds out whether the searches lagged for longer than a selection had waited for them.
//!
//! A cluster does not state its lag. But each partition exports in order, so one that shows a
//! command's changes also shows the instances that were started before them.

use std::collections::BTreeMap;
use std::time::Instant;

use serde_json::json;

use crate::client::Client;
use crate::error::CallError;
use beegate_operations::Rest as _;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Instance, Job};

/// How many changes are looked for in each partition. Canceling one large instance can take long.
const SAMPLES: usize = 10;

/// Fails unless each partition soon shows a change. `is_done` says whether an instance shows it.
pub(super) async fn check(
    changed: &[Key],
    is_done: impl Fn(&Instance) -> bool,
    client: &Client,
) -> Result<(), CallError> {
    if changed.is_empty() {
        return Ok(());
    }
    let mut samples = BTreeMap::<i64, Vec<Key>>::new();
    for key in changed {
        let keys = samples.entry(beegate_model::Key(key.0).partition_number()).or_default();
        if keys.len() < SAMPLES {
            keys.push(*key);
        }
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
    let unchanged = client.after_export_of(Instant::now(), unchanged_partitions, is_lacking).await;
    for (partition, keys) in unchanged? {
        if !is_being_canceled(keys[0], client).await? {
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
    let filter =
        json!({"processInstanceKey": instances, "listenerEventType": {"$like": "CANCEL*"}});
    Ok(client.first::<Job>(filter).await?.is_some())
}
