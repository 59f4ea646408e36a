//! Business rule tasks that evaluate a deployed decision.

use super::context::{Context, Failure};
use super::{expression, linked};
use crate::execution::decision;
use crate::execution::transaction::Transaction;
use crate::state::{DeployedDecision, Entries, Event, IncidentKind, Name};
use beegate_bpmn::{Binding, CalledDecision};
use beegate_model::Behaviour;
use beegate_wire::record::DecisionEvaluationRecord;

/// Evaluates the decision and returns its result variable.
pub fn run(
    tx: &mut Transaction<'_>,
    context: &Context,
    task: &CalledDecision,
) -> Result<Entries, Failure> {
    let id = expression::string(tx, context.key, &task.decision_id)?;
    let binding = match (&task.binding, &task.dynamic_tag) {
        (Binding::VersionTag(_), Some(tag)) if tx.config.has(Behaviour::VersionTagExpressions) => {
            let tag = expression::string(tx, context.key, tag)
                .map_err(|failure| Failure { kind: IncidentKind::CalledDecision, ..failure })?;
            &Binding::VersionTag(tag)
        }
        (binding, _) => binding,
    };
    let found = find(tx, context, &id, binding)?;
    let (record, traces) = decision::evaluate(tx, &found, &expression::visible(tx, context.key));
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    let exported = DecisionEvaluationRecord {
        bpmn_process_id: context.definition.process_id().to_owned(),
        process_definition_key: context.definition.key.0,
        process_instance_key: context.process_instance.0,
        element_id: context.element().id.clone(),
        element_instance_key: context.key.0,
        ..record.clone()
    };
    tx.evaluated(key, &exported);
    decision::explain(tx, key, traces, Vec::new());
    if !record.failed_decision_id.is_empty() {
        let kind = IncidentKind::DecisionEvaluation;
        return Err(Failure::new(kind, record.evaluation_failure_message));
    }
    let name = Name(task.result_variable.as_str().into());
    Ok(vec![(name, record.decision_output.0)])
}

fn find(
    tx: &Transaction<'_>,
    context: &Context,
    id: &str,
    binding: &Binding,
) -> Result<DeployedDecision, Failure> {
    let process = &context.definition;
    let mut versions = tx.state.resources.decisions(&process.tenant, id);
    let found = versions.find(|deployed| match binding {
        Binding::Latest => true,
        Binding::Deployment => deployed.resource.deployment_key == process.deployment_key,
        Binding::VersionTag(tag) => deployed.decision().version_tag.as_ref() == Some(tag),
    });
    found.cloned().ok_or_else(|| {
        let problem = match binding {
            Binding::Latest => format!(", but no decision found for id '{id}'"),
            Binding::Deployment => {
                format!(" with {}", linked::not_in_deployment(context, "decision"))
            }
            Binding::VersionTag(tag) => format!(" {}", linked::not_tagged(tag, "decision")),
        };
        let message = format!("Expected to evaluate decision '{id}'{problem}");
        Failure::new(IncidentKind::CalledDecision, message)
    })
}
