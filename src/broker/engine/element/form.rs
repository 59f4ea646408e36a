//! Resolution of the forms that user tasks link to.

use std::sync::Arc;

use super::context::{Context, Failure};
use super::expression;
use crate::state::{IncidentKind, Resource};
use crate::transaction::Transaction;
use beegate_bpmn::Binding;
use beegate_feel::Expression;
use beegate_model::Key;

/// The key of the form that a task links to.
pub fn linked(
    tx: &Transaction<'_>,
    context: &Context,
    id: &Expression,
    binding: &Binding,
) -> Result<Key, Failure> {
    let id = expression::string(tx, context.key, id)?;
    let process = &context.definition;
    let fits = |form: &&Arc<Resource>| match binding {
        Binding::Latest => true,
        Binding::Deployment => form.deployment_key == process.deployment_key,
        Binding::VersionTag(tag) => form.version_tag.as_ref() == Some(tag),
    };
    let found = tx.state.resources.forms(&process.tenant, &id).find(fits);
    found.map(|form| form.key).ok_or_else(|| {
        let which = match binding {
            Binding::Latest => String::new(),
            Binding::Deployment => " in the deployment of the process".to_owned(),
            Binding::VersionTag(tag) => format!(" and version tag '{tag}'"),
        };
        let message = format!(
            "Expected to find a form with id '{id}'{which}, but there is none. To resolve the \
             incident, deploy such a form."
        );
        Failure::new(IncidentKind::FormNotFound, message)
    })
}
