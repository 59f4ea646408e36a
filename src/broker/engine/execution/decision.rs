//! Evaluation of deployed decisions, for clients and for business rule tasks.

use bytes::Bytes;

use crate::execution::transaction::Transaction;
use crate::records::change::Change;
use crate::records::explanation::{DecisionTrace, Read};
use crate::state::DeployedDecision;
use beegate_dmn::{Evaluated, MatchedRule, Outcome, Trace};
use beegate_feel::{Scope, Value};
use beegate_model::Key;
use beegate_wire::msgpack::Writer;
use beegate_wire::record::{
    Binary, DecisionEvaluationRecord, EvaluatedDecision, EvaluatedInput, EvaluatedOutput,
    MatchedRule as MatchedRuleRecord,
};

/// Encodes a value as MsgPack.
fn bytes(value: &Value) -> Bytes {
    let mut out = Writer::default();
    value.to_msgpack(&mut out);
    out.finish()
}

/// Evaluates a decision and records every required decision too. A failure is reported in the
/// record. The traces are for [`explain`].
pub fn evaluate(
    tx: &Transaction<'_>,
    deployed: &DeployedDecision,
    scope: &dyn Scope,
) -> (DecisionEvaluationRecord, Vec<Trace>) {
    let decision = deployed.decision();
    let Outcome { result, mut evaluated, steps } =
        deployed.graph.evaluate_within(decision, scope, tx.now, tx.budget());
    tx.spend(steps);
    let traces = evaluated.iter_mut().map(|it| std::mem::take(&mut it.trace)).collect();
    let (key, version) = deployed.key_and_version();
    let mut record = DecisionEvaluationRecord {
        decision_key: key.0,
        decision_id: decision.id.clone(),
        decision_name: decision.name.clone(),
        decision_version: version,
        decision_requirements_id: deployed.graph.id.clone(),
        decision_requirements_key: deployed.resource.key.0,
        evaluated_decisions: evaluated.into_iter().map(|it| describe(deployed, it)).collect(),
        tenant_id: deployed.resource.tenant.to_string(),
        ..DecisionEvaluationRecord::default()
    };
    match result {
        Ok(value) => record.decision_output = Binary(bytes(&value)),
        Err(failure) => {
            record.evaluation_failure_message =
                format!("Expected to evaluate decision '{}', but {}", decision.id, failure.message);
            record.failed_decision_id = failure.decision_id;
        }
    }
    (record, traces)
}

/// Records the traces of an evaluation. `given` are the names of a client's variables.
pub fn explain(tx: &Transaction<'_>, key: Key, traces: Vec<Trace>, given: Vec<String>) {
    let encode = |Trace { failed_cells, reads, warnings }| DecisionTrace {
        failed_cells,
        reads: reads.into_iter().map(|read| Read::new(tx.state, read)).collect(),
        warnings,
    };
    tx.explain(|_| {
        let traces = traces.into_iter().map(encode).collect();
        Some(Change::DecisionTraced { key, traces, given })
    });
}

fn describe(deployed: &DeployedDecision, it: Evaluated) -> EvaluatedDecision {
    // Business knowledge models have no keys.
    let index = deployed.graph.decisions.iter().position(|decision| decision.id == it.id);
    let known = index.and_then(|at| deployed.resource.decisions.get(at));
    let input = |input: beegate_dmn::EvaluatedInput| EvaluatedInput {
        input_id: input.id,
        input_name: input.label,
        input_value: Binary(bytes(&input.value)),
    };
    EvaluatedDecision {
        decision_id: it.id,
        decision_name: it.name,
        decision_key: known.map_or(-1, |(key, _)| key.0),
        decision_version: known.map_or(-1, |(_, version)| *version),
        decision_type: it.decision_type.to_owned(),
        decision_output: Binary(bytes(&it.output)),
        evaluated_inputs: it.inputs.into_iter().map(input).collect(),
        matched_rules: it.matched_rules.into_iter().map(matched).collect(),
        tenant_id: deployed.resource.tenant.to_string(),
        // This broker does not assign evaluation instance keys.
        evaluation_instance_key: String::new(),
    }
}

fn matched(rule: MatchedRule) -> MatchedRuleRecord {
    let output = |output: beegate_dmn::EvaluatedOutput| EvaluatedOutput {
        output_id: output.id,
        output_name: output.label,
        output_value: Binary(bytes(&output.value)),
    };
    MatchedRuleRecord {
        rule_id: rule.id,
        rule_index: i32::try_from(rule.index).unwrap_or(i32::MAX),
        evaluated_outputs: rule.outputs.into_iter().map(output).collect(),
    }
}
