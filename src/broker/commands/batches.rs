//! Execution of batch operations: one command per item, sent to its partition as a gateway would.
//!
//! Items and their outcomes are stored with the metadata, so a batch operation continues after
//! a restart. An item that was changed just before the restart is then skipped.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;

use super::context::Context;
use crate::reply;
use crate::search::{ActionError, BatchAction, Change, Item, JobChanges, Outcome, Search};
use beegate_engine::{CommandInput, Response};
use beegate_model::intent::batch_operation_lifecycle_management as intents;
use beegate_model::{
    BrokerCaller, CommandKind, ErrorCode, Key, PartitionId, RejectionType, Release, ValueType,
    event,
};
use beegate_net::{RequestError, Responder};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{
    AuthInfo, IncidentRecord, JobRecord, MappingInstruction, MoveInstruction,
    ProcessInstanceMigrationRecord, ProcessInstanceModificationRecord, ProcessInstanceRecord,
    Record, property_bytes, with_properties,
};
use beegate_wire::sbe::{CommandReply, ErrorResponse, ExecuteCommandRequest, Reply};

/// Maximum number of concurrent commands.
const CONCURRENCY: usize = 64;
/// Delay after a partition was busy or unavailable, or outcomes could not be stored.
const PAUSE: Duration = Duration::from_millis(100);

/// The reason why an item was not changed.
enum ItemError {
    /// A retry may succeed.
    Busy,
    /// The item is finished with this outcome.
    Ended(Outcome),
}

/// Executes batch operations until the future is dropped.
pub async fn run(context: Arc<Context>) {
    let Some(search) = &context.search else { return };
    if let Err(reason) = search.delete_obsolete().await {
        event!(Warn, "obsolete_entries_kept", cause = quoted(reason));
    }
    loop {
        match search.next_items(CONCURRENCY).await {
            Ok(items) if items.is_empty() => search.batches_changed().await,
            Ok(items) => execute(&context, search, items).await,
            Err(reason) => pause(reason).await,
        }
    }
}

async fn execute(context: &Context, search: &Search, items: Vec<Item>) {
    let results = join_all(items.iter().map(|item| change(context, item))).await;
    let outcomes = items.into_iter().zip(results).filter_map(|(item, result)| match result {
        Ok(()) => Some((item.id, Outcome::Changed)),
        Err(ItemError::Ended(outcome)) => Some((item.id, outcome)),
        Err(ItemError::Busy) => None,
    });
    let outcomes: Vec<_> = outcomes.collect();
    if outcomes.is_empty() {
        return pause("the partitions are busy").await;
    }
    // Only storing is retried, because the changes were made.
    while let Err(reason) = search.store_outcomes(context.time.now(), outcomes.clone()).await {
        pause(reason).await;
    }
}

async fn pause(reason: impl std::fmt::Display) {
    event!(Debug, "batch_operations_wait", cause = quoted(reason));
    tokio::time::sleep(PAUSE).await;
}

async fn change(context: &Context, item: &Item) -> Result<(), ItemError> {
    let key = item.key;
    let (kind, record) = match &item.change {
        Change::Cancel => {
            (CommandKind::CancelProcessInstance, ProcessInstanceRecord::default().to_bytes())
        }
        Change::Resolve => {
            if let Some(job) = item.exhausted_job {
                let retry = JobRecord { retries: 1, ..JobRecord::default() };
                send(context, CommandKind::UpdateJobRetries, job, item, retry.to_bytes()).await?;
            }
            (CommandKind::ResolveIncident, IncidentRecord::default().to_bytes())
        }
        Change::Migrate(migration) => {
            let steps = migration.mapping_instructions.iter().map(|step| MappingInstruction {
                source_element_id: step.source_element_id.clone(),
                target_element_id: step.target_element_id.clone(),
            });
            let record = ProcessInstanceMigrationRecord {
                process_instance_key: key.0,
                target_process_definition_key: migration.target_process_definition_key.0,
                mapping_instructions: steps.collect(),
            };
            (CommandKind::MigrateProcessInstance, record.to_bytes())
        }
        Change::Move(steps) => {
            let moves = steps.iter().map(|step| MoveInstruction {
                source_element_id: step.source_element_id.clone(),
                target_element_id: step.target_element_id.clone(),
                infer_ancestor_scope: true,
                ..MoveInstruction::default()
            });
            let moves = property_bytes(&moves.collect::<Vec<_>>());
            let record = ProcessInstanceModificationRecord {
                process_instance_key: key.0,
                ..ProcessInstanceModificationRecord::default()
            };
            let record = with_properties(&record.to_bytes(), &[("moveInstructions", moves)]);
            (CommandKind::ModifyProcessInstance, record.map_err(|error| failed(&error))?)
        }
        Change::Suspend => {
            (CommandKind::SuspendProcessInstance, ProcessInstanceRecord::default().to_bytes())
        }
        Change::Resume => {
            (CommandKind::ResumeProcessInstance, ProcessInstanceRecord::default().to_bytes())
        }
        Change::UpdateJob(JobChanges { retries, timeout, priority }) => {
            let changed = [
                ("retries", retries.is_some()),
                ("timeout", timeout.is_some()),
                ("priority", priority.is_some()),
            ];
            let changed = changed.into_iter().filter(|(_, is_set)| *is_set);
            let record = JobRecord {
                retries: retries.unwrap_or_default(),
                timeout: timeout.unwrap_or_default(),
                priority: priority.unwrap_or_default(),
                changed_attributes: changed.map(|(name, _)| name.to_owned()).collect(),
                ..JobRecord::default()
            };
            (CommandKind::UpdateJob, record.to_bytes())
        }
        // Storing the outcome deletes these.
        Change::DeleteInstance | Change::DeleteDecision => return Ok(()),
    };
    send(context, kind, key, item, record).await
}

fn failed(cause: &impl ToString) -> ItemError {
    ItemError::Ended(Outcome::Failed(cause.to_string()))
}

async fn send(
    context: &Context,
    kind: CommandKind,
    key: Key,
    item: &Item,
    value: Bytes,
) -> Result<(), ItemError> {
    let partition = key.partition_number();
    // The items were selected within the creator's tenants. Its permissions are checked for each.
    let authorization = match &item.creator {
        Some(BrokerCaller { subject, tenants }) => AuthInfo::of(subject, &tenants.assigned()),
        None => AuthInfo::unrestricted(),
    };
    let batch = [("batchOperationReference", property_bytes(&item.batch.0))];
    let command = ExecuteCommandRequest {
        partition: u16::try_from(partition).unwrap_or_default(),
        key: key.0,
        value_type: kind.value_type().to_wire(),
        intent: kind.intent(),
        operation_reference: item.reference.unwrap_or(-1),
        value: with_properties(&value, &batch).map_err(|error| failed(&error))?,
        authorization: authorization.for_release(Release::NEWEST).clone(),
    };
    let payload = context.execute(partition, &command).await;
    let payload = payload.map_err(|error| {
        event!(Debug, "batch_item_not_sent", key, cause = quoted(error));
        match error {
            RequestError::NoHandler { .. } => failed(&error),
            _ => ItemError::Busy,
        }
    })?;
    match CommandReply::decode(&payload).map_err(|error| failed(&error))? {
        Reply::Error(ErrorResponse { code: ErrorCode::ResourceExhausted, .. }) => {
            Err(ItemError::Busy)
        }
        Reply::Error(error) => Err(failed(&error.message)),
        Reply::Response(response) => match response.rejection_type {
            RejectionType::NullVal => Ok(()),
            RejectionType::NotFound => {
                // The target may be what is missing, and a skipped item has no message.
                if matches!(item.change, Change::Migrate(_)) {
                    let cause = &response.rejection_reason;
                    event!(
                        Warn,
                        "migration_skipped",
                        batch = item.batch,
                        key,
                        cause = quoted(cause)
                    );
                }
                Err(ItemError::Ended(Outcome::Gone))
            }
            // It is already in the requested state, possibly through this item before a restart.
            RejectionType::InvalidState
                if matches!(item.change, Change::Cancel | Change::Suspend | Change::Resume) =>
            {
                Err(ItemError::Ended(Outcome::Gone))
            }
            _ => Err(failed(&response.rejection_reason)),
        },
    }
}

/// The action of a batch operation lifecycle command; `None` for other commands.
pub fn action(value_type: ValueType, intent: u8) -> Option<BatchAction> {
    match (value_type, intent) {
        (ValueType::BatchOperationLifecycleManagement, intents::CANCEL) => {
            Some(BatchAction::Cancel)
        }
        (ValueType::BatchOperationLifecycleManagement, intents::SUSPEND) => {
            Some(BatchAction::Suspend)
        }
        (ValueType::BatchOperationLifecycleManagement, intents::RESUME) => {
            Some(BatchAction::Resume)
        }
        _ => None,
    }
}

/// Applies an action to a batch operation and responds to its command.
pub async fn apply_action(
    context: Arc<Context>,
    partition: PartitionId,
    action: BatchAction,
    CommandInput { value, access, .. }: CommandInput,
    responder: Responder,
) {
    let (intent, verb) = match action {
        BatchAction::Cancel => (intents::CANCEL, "cancel"),
        BatchAction::Suspend => (intents::SUSPEND, "suspend"),
        BatchAction::Resume => (intents::RESUME, "resume"),
    };
    let key = match key_of(&value) {
        Ok(key) => key,
        Err(error) => {
            let message =
                format!("Expected to handle client message, but could not read it: {error}");
            return responder.reply(reply::error(ErrorCode::MalformedRequest, message));
        }
    };
    let result = match &context.search {
        Some(search) => search.apply_action(context.time.now(), key, action, access).await,
        None => Err(ActionError::NotFound),
    };
    let value_type = ValueType::BatchOperationLifecycleManagement;
    let rejected = |rejection, problem| Response::Rejection {
        rejection,
        reason: format!("Expected to {verb} a batch operation with key '{key}', but {problem}"),
        value: value.clone(),
        key: Key::NONE,
        value_type,
        intent,
    };
    let response = match result {
        // An event's intent is its command's intent plus one.
        Ok(()) => Response::Event { key, value_type, intent: intent + 1, value },
        Err(ActionError::NotFound) => {
            rejected(RejectionType::NotFound, "no such batch operation was found".to_owned())
        }
        Err(ActionError::Unavailable(reason)) => {
            return responder.reply(reply::unavailable(&reason));
        }
        Err(ActionError::InvalidState(state)) => {
            rejected(RejectionType::InvalidState, format!("it has an invalid state '{state}'."))
        }
    };
    responder.reply(reply::response(partition, response));
}

/// Reads the batch operation key from a record.
fn key_of(record: &Bytes) -> Result<Key, DecodeError> {
    let mut record = Reader::new(record);
    let mut key = Key::NONE;
    for _ in 0..record.map()? {
        match record.str()? {
            "batchOperationKey" => key = Key(record.int()?),
            _ => record.raw().map(drop)?,
        }
    }
    Ok(key)
}
