//! `/v2/decision-definitions`.

use super::super::input::Input;
use super::super::json::{Object, Variables, document, request};
use super::super::problem::{Problem, Violations};
use beegate_model::{Command, Reply, Route};
use beegate_request_log::{About, about};
use beegate_wire::DecodeError;
use beegate_wire::record::{DecisionEvaluationRecord, EvaluatedDecision, MatchedRule, Record};

request! {
    struct EvaluateRequest<'a> {
        /// Exactly one of the id and the key is required.
        decision_definition_id: String = "decisionDefinitionId";
        /// Exactly one of the id and the key is required.
        decision_definition_key: i64 = "decisionDefinitionKey";
        variables: Variables<'a> = "variables";
        /// Without multi-tenancy only `<default>`, which is also the default.
        tenant_id: String = "tenantId";
    }
}

pub(super) fn evaluate(input: &Input<'_>) -> Result<Command, Problem> {
    let request: EvaluateRequest<'_> = input.required()?;
    about(About::Decision, request.decision_definition_id.as_deref().unwrap_or_default());
    let tenant_id = input.caller.tenant("Evaluate Decision", request.tenant_id)?;
    let mut violations = Violations::default();
    violations.exactly_one(
        ["decisionDefinitionId", "decisionDefinitionKey"],
        [request.decision_definition_id.is_some(), request.decision_definition_key.is_some()],
    );
    violations.check()?;
    let record = DecisionEvaluationRecord {
        decision_key: request.decision_definition_key.unwrap_or(-1),
        decision_id: request.decision_definition_id.unwrap_or_default(),
        variables: document(request.variables)?,
        tenant_id,
        ..DecisionEvaluationRecord::default()
    };
    Ok(input.unkeyed(Route::RoundRobin, &record))
}

/// `decisionEvaluationKey` is what 8.8 calls `decisionInstanceKey`.
pub(super) fn evaluated(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let mut record = DecisionEvaluationRecord::from_bytes(&reply.value)?;
    record.add_instance_keys(reply.key);
    out.key("decisionDefinitionKey", record.decision_key);
    out.string("decisionDefinitionId", &record.decision_id);
    out.string("decisionDefinitionName", &record.decision_name);
    out.int("decisionDefinitionVersion", record.decision_version);
    out.string("decisionRequirementsId", &record.decision_requirements_id);
    out.key("decisionRequirementsKey", record.decision_requirements_key);
    out.msgpack_string("output", &record.decision_output.0)?;
    out.string_or_empty("failedDecisionDefinitionId", &record.failed_decision_id);
    out.string_or_empty("failureMessage", &record.evaluation_failure_message);
    out.string("tenantId", &record.tenant_id);
    out.key("decisionInstanceKey", reply.key.0);
    out.newer_key("decisionEvaluationKey", reply.key.0);
    out.array("evaluatedDecisions", |decisions| {
        let mut evaluated = record.evaluated_decisions.iter();
        evaluated.try_for_each(|decision| decisions.object(|o| evaluated_decision(o, decision)))
    })
}

fn evaluated_decision(o: &mut Object<'_>, decision: &EvaluatedDecision) -> Result<(), DecodeError> {
    if o.all() {
        o.string("decisionEvaluationInstanceKey", &decision.evaluation_instance_key);
        o.string("decisionDefinitionType", &decision.decision_type);
    }
    o.key("decisionDefinitionKey", decision.decision_key);
    o.string("decisionDefinitionId", &decision.decision_id);
    o.string("decisionDefinitionName", &decision.decision_name);
    o.int("decisionDefinitionVersion", decision.decision_version);
    o.msgpack_string("output", &decision.decision_output.0)?;
    o.string("tenantId", &decision.tenant_id);
    o.array("matchedRules", |rules| {
        decision.matched_rules.iter().try_for_each(|r| rules.object(|o| matched_rule(o, r)))
    })?;
    o.array("evaluatedInputs", |inputs| {
        decision.evaluated_inputs.iter().try_for_each(|evaluated| {
            inputs.object(|o| {
                o.string("inputId", &evaluated.input_id);
                o.string("inputName", &evaluated.input_name);
                o.msgpack_string("inputValue", &evaluated.input_value.0)
            })
        })
    })
}

fn matched_rule(o: &mut Object<'_>, rule: &MatchedRule) -> Result<(), DecodeError> {
    o.string("ruleId", &rule.rule_id);
    o.int("ruleIndex", rule.rule_index);
    o.array("evaluatedOutputs", |outputs| {
        rule.evaluated_outputs.iter().try_for_each(|evaluated| {
            outputs.object(|o| {
                o.string("outputId", &evaluated.output_id);
                o.string("outputName", &evaluated.output_name);
                if o.complete() {
                    o.string("ruleId", &rule.rule_id);
                    o.int("ruleIndex", rule.rule_index);
                }
                o.msgpack_string("outputValue", &evaluated.output_value.0)
            })
        })
    })
}
