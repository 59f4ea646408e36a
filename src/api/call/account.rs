//! What a call is charged and what is logged about it. Both follow from what the brokers get, so
//! they cannot depend on the frontend.
//!
//! Only tenants that the caller has count. A call may name others and leave their check to the
//! brokers, but it must not use up their quotas.
//!
//! A request that is invalid, or whose tenant is refused, never gets here. So that an operator can
//! tell what it was about, its translation logs the name before any check.

use bytes::Bytes;
use indexmap::IndexSet;

use super::caller::Caller;
use beegate_error::GatewayError;
use beegate_model::{Command, Key, Reply, Route, ValueType};
use beegate_request_log::{self as request_log, About, Short, about, note};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{
    DeploymentRecord, MessageCorrelationRecord, Record as _, ResourceDeletionRecord,
};

/// Logs what a command is about, and returns the tenant whose quota it uses.
pub(crate) fn command(
    command: &Command,
    caller: &Caller,
) -> Result<Option<Short<31>>, GatewayError> {
    let unreadable = |error| GatewayError::Internal(format!("unreadable command: {error}"));
    let key = if let Route::Key(key) = command.route { key } else { command.key };
    if key != Key::NONE {
        note(|note| note.key = Some(key));
    }
    log_name(command.kind.value_type(), &command.value).map_err(unreadable)?;
    if !caller.has_multi_tenancy() || !command.kind.names_tenant() {
        return Ok(None);
    }
    let tenant = text(Reader::new(&command.value), "tenantId").map_err(unreadable)?;
    if !caller.has_tenant(tenant) {
        return Ok(None);
    }
    request_log::tenant(tenant);
    Ok(Some(Short::new(tenant)))
}

/// Logs what only a reply has: a new key, deployed ids, and the name of a definition chosen by
/// its key.
pub(super) fn reply(reply: &Reply) -> Result<(), DecodeError> {
    match reply.value_type {
        ValueType::ProcessInstanceCreation | ValueType::ProcessInstanceResult => {
            log_key(&reply.value, "processInstanceKey")?;
            log_name(ValueType::ProcessInstanceCreation, &reply.value)
        }
        ValueType::DecisionEvaluation => log_name(reply.value_type, &reply.value),
        ValueType::Deployment => log_deployed(&reply.value),
        ValueType::ResourceDeletion => {
            let batch = ResourceDeletionRecord::from_bytes(&reply.value)?.batch_operation_key;
            if batch >= 0 {
                note(|note| note.name("batchOperationKey", &batch.to_string()));
            }
            Ok(())
        }
        ValueType::MessageCorrelation => {
            let record = MessageCorrelationRecord::from_bytes(&reply.value)?;
            note(|note| {
                note.key = Some(Key(record.message_key));
                note.name("processInstanceKey", &record.process_instance_key.to_string());
            });
            Ok(())
        }
        ValueType::Authorization | ValueType::Message | ValueType::Signal => {
            note(|note| note.key = note.key.or(Some(reply.key)));
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Logs what a poll or stream is about, and returns the tenants whose quotas it uses.
pub(super) fn jobs(job_type: &str, tenants: &[String], caller: &Caller) -> Vec<String> {
    let own: IndexSet<_> = tenants.iter().filter(|tenant| caller.has_tenant(tenant)).collect();
    about(About::JobType, job_type);
    note(|note| {
        note.tenant = own.first().map(|tenant| Short::new(tenant));
        note.more_tenants = own.len().saturating_sub(1).try_into().unwrap_or(u16::MAX);
    });
    own.into_iter().cloned().collect()
}

fn log_name(value_type: ValueType, record: &Bytes) -> Result<(), DecodeError> {
    let name = |property| text(Reader::new(record), property);
    match value_type {
        ValueType::ProcessInstanceCreation => about(About::Process, name("bpmnProcessId")?),
        ValueType::DecisionEvaluation => about(About::Decision, name("decisionId")?),
        ValueType::Message | ValueType::MessageCorrelation => about(About::Message, name("name")?),
        ValueType::Signal => about(About::Signal, name("signalName")?),
        ValueType::Authorization => log_key(record, "authorizationKey")?,
        ValueType::BatchOperationLifecycleManagement => log_key(record, "batchOperationKey")?,
        ValueType::Deployment => {
            if let Some(mut resources) = Reader::new(record).property("resources")?
                && resources.array()? > 0
            {
                about(About::Resource, text(resources, "resourceName")?);
            }
        }
        _ => {}
    }
    Ok(())
}

fn log_deployed(record: &Bytes) -> Result<(), DecodeError> {
    let record = DeploymentRecord::from_bytes(record)?;
    note(|note| {
        note.list(
            "process_ids",
            record.processes_metadata.into_iter().map(|it| it.bpmn_process_id),
        );
        note.list("decision_ids", record.decisions_metadata.into_iter().map(|it| it.decision_id));
        note.list("form_ids", record.form_metadata.into_iter().map(|it| it.form_id));
        note.list("resource_ids", record.resource_metadata.into_iter().map(|it| it.resource_id));
    });
    Ok(())
}

fn log_key(record: &Bytes, property: &str) -> Result<(), DecodeError> {
    if let Some(mut value) = Reader::new(record).property(property)? {
        let key = Key(value.int()?);
        note(|note| note.key = Some(key));
    }
    Ok(())
}

/// A string property of a record; empty if it is absent.
pub(super) fn text<'a>(record: Reader<'a>, name: &str) -> Result<&'a str, DecodeError> {
    record.property(name)?.map_or(Ok(""), |mut value| value.str())
}

#[cfg(test)]
mod tests;
