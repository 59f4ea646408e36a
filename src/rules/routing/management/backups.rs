//! Aggregation of backup states across partitions (command-api §8, monitoring §5.3).

use std::collections::BTreeMap;

use super::error::ManagementError;
use super::response::{BrokerResponse, Target};
use beegate_model::management::{Backup, BackupState, ManagementOutcome, PartitionBackup};
use beegate_model::{BackupStatusCode, PartitionId};

/// A backup was taken if some partition started it and none has a newer one. A partition that
/// received the checkpoint from another partition first reports that it did not create it.
pub(super) fn taken(
    requested: i64,
    responses: &[(Target, BrokerResponse)],
) -> Result<ManagementOutcome, ManagementError> {
    let mut any_created = false;
    let mut newest = i64::MIN;
    for (_, response) in responses {
        let BrokerResponse::Checkpoint { created, id } = response else { continue };
        any_created |= created;
        newest = newest.max(*id);
    }
    if any_created && newest == requested {
        return Ok(ManagementOutcome::Done);
    }
    Err(ManagementError::BackupExists { requested, newest })
}

/// The status of one backup, which must exist on at least one partition.
pub(super) fn status(
    id: i64,
    responses: Vec<(Target, BrokerResponse)>,
) -> Result<ManagementOutcome, ManagementError> {
    let details = reported(responses).map(|(_, detail)| detail).collect();
    let backup = aggregate(id, details);
    if backup.state == BackupState::DoesNotExist {
        return Err(ManagementError::NoBackup(id));
    }
    Ok(ManagementOutcome::Backup(backup))
}

/// All backups, by id. A partition that does not list a backup does not have it.
pub(super) fn list(responses: Vec<(Target, BrokerResponse)>) -> ManagementOutcome {
    let queried: Vec<PartitionId> = responses
        .iter()
        .filter_map(|(target, _)| match target {
            Target::Leader(partition) => Some(*partition),
            _ => None,
        })
        .collect();
    let mut by_id: BTreeMap<i64, BTreeMap<PartitionId, PartitionBackup>> = BTreeMap::new();
    for (id, detail) in reported(responses) {
        let details = by_id.entry(id).or_default();
        // Several brokers may have attempted it. The best state wins.
        match details.get(&detail.partition_id) {
            Some(other) if rank(other.state) >= rank(detail.state) => {}
            _ => drop(details.insert(detail.partition_id, detail)),
        }
    }
    let backups = by_id.into_iter().map(|(id, mut details)| {
        for partition in &queried {
            details.entry(*partition).or_insert_with(|| missing(*partition));
        }
        aggregate(id, details.into_values().collect())
    });
    ManagementOutcome::Backups(backups.collect())
}

fn reported(
    responses: Vec<(Target, BrokerResponse)>,
) -> impl Iterator<Item = (i64, PartitionBackup)> {
    responses.into_iter().flat_map(|(_, response)| match response {
        BrokerResponse::Backups(backups) => backups,
        _ => Vec::new(),
    })
}

fn missing(partition: PartitionId) -> PartitionBackup {
    PartitionBackup {
        partition_id: partition,
        state: BackupStatusCode::DoesNotExist,
        failure_reason: None,
        created_at: None,
        last_updated_at: None,
        snapshot_id: None,
        checkpoint_position: None,
        broker_id: None,
        broker_version: None,
    }
}

fn rank(state: BackupStatusCode) -> u8 {
    match state {
        BackupStatusCode::Unknown(_) => 0,
        BackupStatusCode::DoesNotExist => 1,
        BackupStatusCode::Deleted => 2,
        BackupStatusCode::Failed => 3,
        BackupStatusCode::InProgress => 4,
        BackupStatusCode::Completed => 5,
    }
}

fn aggregate(id: i64, mut details: Vec<PartitionBackup>) -> Backup {
    details.sort_by_key(|detail| detail.partition_id);
    let has = |state| details.iter().any(|detail| detail.state == state);
    let failed = BackupStatusCode::Failed;
    let missing = BackupStatusCode::DoesNotExist;
    let in_progress = has(BackupStatusCode::InProgress);
    let state = if has(failed) {
        BackupState::Failed
    } else if has(missing) && (in_progress || has(BackupStatusCode::Completed)) {
        BackupState::Incomplete
    } else if in_progress {
        BackupState::InProgress
    } else if has(missing) {
        BackupState::DoesNotExist
    } else if has(BackupStatusCode::Deleted) {
        BackupState::Deleted
    } else if details.iter().all(|detail| detail.state == BackupStatusCode::Completed) {
        BackupState::Completed
    } else {
        // An unknown state from a newer broker: the backup may not be complete.
        BackupState::Incomplete
    };
    let reasons: String = details
        .iter()
        .filter(|detail| detail.state == failed)
        .map(|detail| {
            let reason = detail.failure_reason.as_deref().unwrap_or_default();
            format!("Backup on partition {} failed due to {reason}. ", detail.partition_id)
        })
        .collect();
    let failure_reason = (!reasons.is_empty()).then(|| reasons.trim_end().to_owned());
    Backup { backup_id: id, state, failure_reason, details }
}
