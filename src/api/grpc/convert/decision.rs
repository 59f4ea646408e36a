//! Evaluation of decisions and conditionals.

use super::document::{json, variables};
use super::{read, unkeyed};
use crate::call::Caller;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Reply, Route};
use beegate_proto::gateway as pb;
use beegate_request_log::{About, about};
use beegate_wire::record::{
    ConditionalEvaluationRecord, DecisionEvaluationRecord, EvaluatedDecision, EvaluatedInput,
    EvaluatedOutput, MatchedRule,
};

/// EvaluateDecision. Id and key are passed as given; the broker decides.
///
/// # Errors
/// Tenant and JSON errors.
pub fn evaluate(
    request: pb::EvaluateDecisionRequest,
    caller: &Caller,
) -> Result<Command, GatewayError> {
    about(About::Decision, &request.decision_id);
    let record = DecisionEvaluationRecord {
        tenant_id: caller.tenant("EvaluateDecision", request.tenant_id)?,
        decision_key: request.decision_key,
        decision_id: request.decision_id,
        variables: variables(&request.variables)?,
        ..Default::default()
    };
    Ok(unkeyed(CommandKind::EvaluateDecision, Route::RoundRobin, &record, caller))
}

/// EvaluateConditional (8.9). Without a key, the start events of all processes are evaluated.
///
/// # Errors
/// As [`evaluate`].
pub fn evaluate_conditional(
    request: pb::EvaluateConditionalRequest,
    caller: &Caller,
) -> Result<Command, GatewayError> {
    let record = ConditionalEvaluationRecord {
        tenant_id: caller.tenant("EvaluateConditional", request.tenant_id)?,
        process_definition_key: request.process_definition_key.unwrap_or(-1),
        variables: variables(&request.variables)?,
        ..Default::default()
    };
    Ok(unkeyed(CommandKind::EvaluateConditional, Route::RoundRobin, &record, caller))
}

/// EvaluateConditional's response.
///
/// # Errors
/// As [`evaluated`].
pub fn conditional_evaluated(
    reply: &Reply,
) -> Result<pb::EvaluateConditionalResponse, GatewayError> {
    let record: ConditionalEvaluationRecord = read(reply)?;
    let started = record.started_process_instances.into_iter();
    let started = started.map(|one| pb::ProcessInstanceReference {
        process_definition_key: one.process_definition_key,
        process_instance_key: one.process_instance_key,
    });
    Ok(pb::EvaluateConditionalResponse {
        process_instances: started.collect(),
        conditional_evaluation_key: reply.key.0,
        tenant_id: record.tenant_id,
    })
}

/// EvaluateDecision's response. A failed evaluation is a success reply that names the failed
/// decision and has no output. With `is_exact`, fields newer than 8.6 are omitted.
///
/// # Errors
/// [`GatewayError::Internal`] when the reply cannot be read.
pub fn evaluated(
    reply: &Reply,
    is_exact: bool,
) -> Result<pb::EvaluateDecisionResponse, GatewayError> {
    let mut record: DecisionEvaluationRecord = read(reply)?;
    if !is_exact {
        record.add_instance_keys(reply.key);
    }
    let failed = !record.failed_decision_id.is_empty();
    let decision_output = if failed { String::new() } else { json(&record.decision_output.0)? };
    let failure_message = if failed { record.evaluation_failure_message } else { String::new() };
    Ok(pb::EvaluateDecisionResponse {
        decision_key: record.decision_key,
        decision_id: record.decision_id,
        decision_name: record.decision_name,
        decision_version: record.decision_version,
        decision_requirements_id: record.decision_requirements_id,
        decision_requirements_key: record.decision_requirements_key,
        decision_output,
        evaluated_decisions: record
            .evaluated_decisions
            .into_iter()
            .map(decision)
            .collect::<Result<_, _>>()?,
        failed_decision_id: record.failed_decision_id,
        failure_message,
        tenant_id: record.tenant_id,
        decision_instance_key: reply.key.0,
        // Newer clients read the same key under this name (gateway-behaviour §16).
        decision_evaluation_key: if is_exact { 0 } else { reply.key.0 },
    })
}

fn decision(one: EvaluatedDecision) -> Result<pb::EvaluatedDecision, GatewayError> {
    Ok(pb::EvaluatedDecision {
        decision_key: one.decision_key,
        decision_id: one.decision_id,
        decision_name: one.decision_name,
        decision_version: one.decision_version,
        decision_type: one.decision_type,
        decision_output: json(&one.decision_output.0)?,
        matched_rules: one.matched_rules.into_iter().map(rule).collect::<Result<_, _>>()?,
        evaluated_inputs: one.evaluated_inputs.into_iter().map(input).collect::<Result<_, _>>()?,
        tenant_id: one.tenant_id,
        decision_evaluation_instance_key: one.evaluation_instance_key,
    })
}

fn rule(one: MatchedRule) -> Result<pb::MatchedDecisionRule, GatewayError> {
    Ok(pb::MatchedDecisionRule {
        rule_id: one.rule_id,
        rule_index: one.rule_index,
        evaluated_outputs: one
            .evaluated_outputs
            .into_iter()
            .map(output)
            .collect::<Result<_, _>>()?,
    })
}

fn input(one: EvaluatedInput) -> Result<pb::EvaluatedDecisionInput, GatewayError> {
    Ok(pb::EvaluatedDecisionInput {
        input_id: one.input_id,
        input_name: one.input_name,
        input_value: json(&one.input_value.0)?,
    })
}

fn output(one: EvaluatedOutput) -> Result<pb::EvaluatedDecisionOutput, GatewayError> {
    Ok(pb::EvaluatedDecisionOutput {
        output_id: one.output_id,
        output_name: one.output_name,
        output_value: json(&one.output_value.0)?,
    })
}
