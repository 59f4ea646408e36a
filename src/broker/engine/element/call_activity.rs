//! Call activities.

use std::sync::Arc;

use super::context::{Context, Failure};
use super::{expression, lifecycle, process};
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Entries, IncidentKind, Phase, entries};
use crate::variables::scope;
use beegate_bpmn::{BUSINESS_ID_CHARS_MAX, Binding, CallActivity, ElementIndex, ElementKind};
use beegate_model::Key;

/// Resolves the called process.
pub fn called(
    tx: &Transaction<'_>,
    context: &Context,
    call: &CallActivity,
) -> Result<Arc<Definition>, Failure> {
    let id = expression::string(tx, context.key, &call.process_id)?;
    let failure = |message: String| Failure::new(IncidentKind::CalledElement, message);
    let definitions = &tx.state.definitions;
    let tenant = &context.definition.tenant;
    let (found, how) = match &call.binding {
        Binding::Latest => (definitions.latest(tenant, &id), String::new()),
        Binding::Deployment => (
            definitions.deployed_with(tenant, &id, context.definition.deployment_key),
            " together with the calling process".to_owned(),
        ),
        Binding::VersionTag(tag) => {
            (definitions.tagged(tenant, &id, tag), format!(" with version tag '{tag}'"))
        }
    };
    let Some(found) = found else {
        let message = format!(
            "Expected process with BPMN process id '{id}' to be deployed{how}, but not found."
        );
        return Err(failure(message));
    };
    if found.process.none_start(ElementIndex::PROCESS).is_none() {
        let message = format!(
            "Expected process with BPMN process id '{id}' to have a none start event, but not found."
        );
        return Err(failure(message));
    }
    let depth = depth(tx, context);
    if depth >= tx.config.max_call_depth {
        let message = format!(
            "Expected to call process '{id}', but {depth} processes call each other already; does \
             it call itself without end?"
        );
        return Err(failure(message));
    }
    Ok(found.clone())
}

/// The business id of the called process instance; empty if it gets none.
pub fn business_id(
    tx: &Transaction<'_>,
    context: &Context,
    call: &CallActivity,
) -> Result<String, Failure> {
    let Some(source) = &call.business_id else {
        let labels = tx.state.labels(context.process_instance);
        return Ok(labels.map(|labels| labels.business_id.clone()).unwrap_or_default());
    };
    let id = expression::string_or_null(tx, context.key, source)?;
    if id.chars().count() > BUSINESS_ID_CHARS_MAX {
        let message = format!(
            "Expected the business id of the called process to have at most \
             {BUSINESS_ID_CHARS_MAX} characters, but the result of '{}' is longer.",
            source.text()
        );
        return Err(Failure::new(IncidentKind::ExtractValue, message));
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
        // A document built from the state is always readable.
        entries(&scope::collect(tx.state, context.key, &[])).unwrap_or_default()
    } else {
        tx.state.variables.local_entries(context.key)
    };
    let depth = depth(tx, context) + 1;
    process::start_called(tx, definition, variables, context.key, depth, business_id);
}

/// Completes a call activity with the variables of the called process.
pub fn returned(tx: &mut Transaction<'_>, key: Key, variables: Entries) {
    let instance = tx.state.elements.get(key).filter(|call| call.phase == Phase::Active);
    let Some(instance) = instance else { return };
    let element = instance.definition.process.element(instance.element);
    let wanted = match &element.kind {
        ElementKind::CallActivity(call) => {
            call.propagate_all_child_variables || !element.io_mapping.outputs.is_empty()
        }
        _ => false,
    };
    lifecycle::complete(tx, key, if wanted { variables } else { Entries::new() });
}
