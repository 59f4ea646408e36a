//! Call activities.

use std::sync::Arc;

use super::context::{Context, Failure};
use super::{expression, linked, process};
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Entries, IncidentKind};
use crate::variables::scope;
use beegate_bpmn::{BUSINESS_ID_CHARS_MAX, Binding, CallActivity, ElementIndex};
use beegate_feel::Value;
use beegate_model::Behaviour;

/// Resolves the called process.
pub fn called(
    tx: &Transaction<'_>,
    context: &Context,
    call: &CallActivity,
) -> Result<Arc<Definition>, Failure> {
    let failure = |message: String| Failure::new(IncidentKind::CalledElement, message);
    let limit = tx.config.max_call_depth;
    if depth(tx, context) >= limit {
        return Err(failure(format!(
            "The call activity has reached the maximum depth of {limit}. Does the process call \
             itself without end?"
        )));
    }
    let id = expression::string(tx, context.key, &call.process_id)?;
    let definitions = &tx.state.definitions;
    let Definition { tenant, deployment_key, .. } = &*context.definition;
    let found = match &call.binding {
        Binding::Latest => definitions.latest(tenant, &id),
        Binding::Deployment => definitions.deployed_with(tenant, &id, *deployment_key),
        Binding::VersionTag(tag) => definitions.tagged(tenant, &id, tag),
    };
    let Some(found) = found else {
        let process = format!("process with BPMN process id '{id}'");
        if let Some(Definition { version, key, .. }) = draining(tx, context, call, &id) {
            return Err(failure(format!(
                "Expected to call {process} and version {version} (key {key}), but it is being \
                 deleted."
            )));
        }
        return Err(failure(match &call.binding {
            Binding::Latest => format!("Expected {process} to be deployed, but not found."),
            Binding::Deployment => {
                let problem = linked::not_in_deployment(context, "process");
                format!("Expected to call {process} with {problem}")
            }
            Binding::VersionTag(tag) => {
                format!("Expected to call {process} {}", linked::not_tagged(tag, "process"))
            }
        }));
    };
    if found.process.none_start(ElementIndex::PROCESS).is_none() {
        let message = format!(
            "Expected process with BPMN process id '{id}' to have a none start event, but not found."
        );
        return Err(failure(message));
    }
    Ok(found.clone())
}

/// The deleted version that a call would have selected, if that still has instances.
fn draining<'a>(
    tx: &'a Transaction<'_>,
    context: &Context,
    call: &CallActivity,
    id: &str,
) -> Option<&'a Definition> {
    let caller = &context.definition;
    let versions = tx.state.draining().map(Arc::as_ref);
    versions
        .filter(|called| called.tenant == caller.tenant && called.process_id() == id)
        .filter(|called| match &call.binding {
            Binding::Latest => true,
            Binding::Deployment => called.deployment_key == caller.deployment_key,
            Binding::VersionTag(tag) => called.process.version_tag.as_deref() == Some(&**tag),
        })
        .max_by_key(|called| called.version)
}

/// The business id of the called process instance; empty if it gets none.
pub fn business_id(
    tx: &Transaction<'_>,
    context: &Context,
    call: &CallActivity,
) -> Result<String, Failure> {
    let source = match &call.business_id {
        Some(source) if tx.config.has(Behaviour::CalledBusinessId) => source,
        _ => return Ok(tx.state.business_id(context.process_instance).to_owned()),
    };
    let result = expression::evaluate(tx, context.key, source)?;
    let text = source.text();
    let id = match &result.value {
        Value::String(id) => id.to_string(),
        // A null without warnings is intended. Otherwise it stands for an error.
        Value::Null if result.warnings.is_empty() => String::new(),
        Value::Null => {
            return Err(result.failure(format!(
                "Expected to resolve the business id for the call activity from expression \
                 '{text}', but it evaluated to null."
            )));
        }
        _ => {
            return Err(result.failure(format!(
                "Expected the business id for the call activity to resolve to a string, but \
                 expression '{text}' evaluated to '{}'.",
                result.type_name()
            )));
        }
    };
    if id.chars().count() > BUSINESS_ID_CHARS_MAX {
        return Err(result.failure(format!(
            "Expected to resolve a valid business id for the call activity, but it exceeds the \
             max length of {BUSINESS_ID_CHARS_MAX}."
        )));
    }
    Ok(id)
}

/// The call depth of this process instance.
fn depth(tx: &Transaction<'_>, context: &Context) -> usize {
    tx.state.elements.get(context.process_instance).map_or(0, |process| process.depth)
}

/// Starts the called process.
pub fn start(
    tx: &mut Transaction<'_>,
    context: &Context,
    call: &CallActivity,
    definition: &Arc<Definition>,
    business_id: String,
) {
    let variables = if call.propagate_all_parent_variables {
        scope::visible(tx.state, context.key)
    } else if context.element().io_mapping.inputs.is_empty() {
        // Not even the item of a multi-instance activity is passed then.
        Entries::new()
    } else {
        tx.state.variables.local_entries(context.key)
    };
    let depth = depth(tx, context) + 1;
    process::start_called(tx, definition, variables, context.key, depth, business_id);
}
