//! Process instances: creation, cancellation, modification, migration and business ids.

use std::time::Duration;

use super::document::{document_json, variables};
use super::{keyed, read, unkeyed};
use crate::call::fields::{MOVES, RUNTIME_INSTRUCTIONS, TAGS, TERMINATED_ELEMENT, VERSION_TAG};
use crate::call::{Caller, VersionedFields, business_id, is_blank};
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Reply, Route};
use beegate_proto::gateway as pb;
use beegate_request_log::{About, about};
use beegate_wire::record::{
    ActivateInstruction, BusinessIdRecord, CreationReply, MappingInstruction, MoveInstruction,
    ProcessInstanceCreationRecord, ProcessInstanceMigrationRecord,
    ProcessInstanceModificationRecord, ProcessInstanceRecord, RuntimeInstruction, StartInstruction,
    TerminateByElement, TerminateInstruction, VariableInstruction,
};
use pb::modify_process_instance_request as modification;
use pb::process_instance_creation_runtime_instruction::Instruction;

fn creation(
    rpc: &str,
    request: pb::CreateProcessInstanceRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<ProcessInstanceCreationRecord, GatewayError> {
    let tenant_id = caller.tenant(rpc, request.tenant_id)?;
    let instructions = request.runtime_instructions.into_iter().filter_map(|one| one.instruction);
    let instructions = instructions.map(|Instruction::Terminate(terminate)| RuntimeInstruction {
        after_element_id: terminate.after_element_id,
        ..RuntimeInstruction::default()
    });
    fields.list(&RUNTIME_INSTRUCTIONS, instructions.collect());
    fields.list(&TAGS, request.tags);
    fields.business_id_of_creation(request.business_id);
    let tag = request.version_tag.filter(|_| !fields.are_ignored());
    if tag.as_deref().is_some_and(is_blank) {
        return Err(GatewayError::InvalidArgument(format!(
            "Expected to handle gRPC request {rpc} with a version tag, but it is blank"
        )));
    }
    // Beside a tag, 0 is protobuf's value for a version that was not set.
    let version = if tag.is_some() && request.version == 0 { -1 } else { request.version };
    fields.value(&VERSION_TAG, tag);
    Ok(ProcessInstanceCreationRecord {
        bpmn_process_id: request.bpmn_process_id,
        process_definition_key: request.process_definition_key,
        version,
        variables: variables(&request.variables)?,
        start_instructions: request
            .start_instructions
            .into_iter()
            .map(|start| StartInstruction { element_id: start.element_id })
            .collect(),
        tenant_id,
        ..Default::default()
    })
}

/// CreateProcessInstance.
///
/// # Errors
/// Tenant and JSON errors.
pub fn create(
    request: pb::CreateProcessInstanceRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    about(About::Process, &request.bpmn_process_id);
    let reference = request.operation_reference;
    let record = creation("CreateProcessInstance", request, caller, fields)?;
    Ok(unkeyed(CommandKind::CreateProcessInstance, Route::Creation, &record, caller)
        .with_reference(reference))
}

/// CreateProcessInstance's response.
///
/// # Errors
/// [`GatewayError::Internal`] when the reply cannot be read.
pub fn created(reply: &Reply) -> Result<pb::CreateProcessInstanceResponse, GatewayError> {
    let record: CreationReply = read(reply)?;
    Ok(pb::CreateProcessInstanceResponse {
        process_definition_key: record.process_definition_key,
        bpmn_process_id: record.bpmn_process_id,
        version: record.version,
        process_instance_key: record.process_instance_key,
        tenant_id: record.tenant_id,
        tags: record.tags,
        business_id: Some(record.business_id).filter(|id| !id.is_empty()),
    })
}

/// CreateProcessInstanceWithResult. A positive requestTimeout replaces the gateway's own; an absent
/// `request` is an empty one (gateway-behaviour §7).
///
/// # Errors
/// As [`create`].
pub fn create_with_result(
    request: pb::CreateProcessInstanceWithResultRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    if let Some(request) = &request.request {
        about(About::Process, &request.bpmn_process_id);
    }
    let inner = request.request.unwrap_or_default();
    let reference = inner.operation_reference;
    let mut record = creation("CreateProcessInstanceWithResult", inner, caller, fields)?;
    record.fetch_variables = request.fetch_variables;
    let kind = CommandKind::CreateProcessInstanceWithResult;
    let mut command = unkeyed(kind, Route::Creation, &record, caller).with_reference(reference);
    let timeout = u64::try_from(request.request_timeout).unwrap_or(0);
    command.timeout = (timeout > 0).then(|| Duration::from_millis(timeout));
    Ok(command)
}

/// CreateProcessInstanceWithResult's response.
///
/// # Errors
/// As [`created`].
pub fn created_with_result(
    reply: &Reply,
) -> Result<pb::CreateProcessInstanceWithResultResponse, GatewayError> {
    let record: CreationReply = read(reply)?;
    Ok(pb::CreateProcessInstanceWithResultResponse {
        process_definition_key: record.process_definition_key,
        bpmn_process_id: record.bpmn_process_id,
        version: record.version,
        process_instance_key: record.process_instance_key,
        variables: document_json(&record.variables)?,
        tenant_id: record.tenant_id,
        tags: record.tags,
        business_id: Some(record.business_id).filter(|id| !id.is_empty()),
    })
}

/// CancelProcessInstance.
pub fn cancel(request: &pb::CancelProcessInstanceRequest, caller: &Caller) -> Command {
    let record = ProcessInstanceRecord::default();
    keyed(CommandKind::CancelProcessInstance, request.process_instance_key, &record, caller)
        .with_reference(request.operation_reference)
}

/// ModifyProcessInstance.
///
/// # Errors
/// As [`create`].
pub fn modify(
    request: pb::ModifyProcessInstanceRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    if !fields.are_ignored() {
        let moves = request.move_instructions.into_iter().map(move_instruction);
        fields.list(&MOVES, moves.collect::<Result<_, _>>()?);
    }
    let terminate = request.terminate_instructions;
    if terminate.iter().any(|one| !one.element_id.is_empty()) {
        let by_element = terminate.iter().map(|one| TerminateByElement {
            element_instance_key: optional_key(one.element_instance_key),
            element_id: one.element_id.clone(),
        });
        let field = "terminateInstructions.elementId";
        let all = by_element.collect::<Vec<_>>();
        fields.add(&TERMINATED_ELEMENT, Some(field), &all);
    }
    let activate = request.activate_instructions.into_iter().map(activate_instruction);
    let record = ProcessInstanceModificationRecord {
        process_instance_key: request.process_instance_key,
        terminate_instructions: terminate
            .iter()
            .map(|one| TerminateInstruction { element_instance_key: one.element_instance_key })
            .collect(),
        activate_instructions: activate.collect::<Result<_, _>>()?,
        ..Default::default()
    };
    let kind = CommandKind::ModifyProcessInstance;
    Ok(keyed(kind, request.process_instance_key, &record, caller)
        .with_reference(request.operation_reference))
}

/// An absent key is 0 in protobuf and -1 in a record.
fn optional_key(key: i64) -> i64 {
    if key == 0 { -1 } else { key }
}

fn variable_instructions(
    instructions: Vec<modification::VariableInstruction>,
) -> Result<Vec<VariableInstruction>, GatewayError> {
    let instructions = instructions.into_iter().map(|one| {
        Ok(VariableInstruction { variables: variables(&one.variables)?, element_id: one.scope_id })
    });
    instructions.collect()
}

fn activate_instruction(
    instruction: modification::ActivateInstruction,
) -> Result<ActivateInstruction, GatewayError> {
    Ok(ActivateInstruction {
        element_id: instruction.element_id,
        ancestor_scope_key: instruction.ancestor_element_instance_key,
        variable_instructions: variable_instructions(instruction.variable_instructions)?,
        ..Default::default()
    })
}

fn move_instruction(
    instruction: modification::MoveInstruction,
) -> Result<MoveInstruction, GatewayError> {
    Ok(MoveInstruction {
        source_element_id: instruction.source_element_id,
        source_element_instance_key: optional_key(instruction.source_element_instance_key),
        target_element_id: instruction.target_element_id,
        variable_instructions: variable_instructions(instruction.variable_instructions)?,
        ancestor_scope_key: optional_key(instruction.ancestor_element_instance_key),
        infer_ancestor_scope: instruction.infer_ancestor_scope_from_source_hierarchy,
        use_source_parent: instruction.use_source_parent_key_as_ancestor_scope_key,
    })
}

/// AssignProcessInstanceBusinessId.
///
/// # Errors
/// The business id is blank or too long.
pub fn assign_business_id(
    request: pb::AssignProcessInstanceBusinessIdRequest,
    caller: &Caller,
) -> Result<Command, GatewayError> {
    let pb::AssignProcessInstanceBusinessIdRequest { process_instance_key, business_id } = request;
    business_id::check(&business_id).map_err(business_id::InvalidBusinessId::for_rpc)?;
    let record = BusinessIdRecord { process_instance_key, business_id };
    Ok(keyed(CommandKind::AssignBusinessId, process_instance_key, &record, caller))
}

/// MigrateProcessInstance. A missing plan is sent as key 0 and no mapping.
pub fn migrate(request: pb::MigrateProcessInstanceRequest, caller: &Caller) -> Command {
    let plan = request.migration_plan.unwrap_or_default();
    let record = ProcessInstanceMigrationRecord {
        process_instance_key: request.process_instance_key,
        target_process_definition_key: plan.target_process_definition_key,
        mapping_instructions: plan
            .mapping_instructions
            .into_iter()
            .map(|one| MappingInstruction {
                source_element_id: one.source_element_id,
                target_element_id: one.target_element_id,
            })
            .collect(),
    };
    keyed(CommandKind::MigrateProcessInstance, request.process_instance_key, &record, caller)
        .with_reference(request.operation_reference)
}
