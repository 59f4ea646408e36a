//! Resolution of the forms that user tasks link to, and of the resources that jobs link to.

use super::context::{Context, Failure};
use super::expression;
use crate::execution::transaction::Transaction;
use crate::state::{IncidentKind, ResourceKind};
use beegate_bpmn::{Binding, LinkedResource};
use beegate_feel::Expression;
use beegate_model::Key;

/// The key of the form that a task links to.
pub fn form(
    tx: &Transaction<'_>,
    context: &Context,
    id: &Expression,
    binding: &Binding,
) -> Result<Key, Failure> {
    resolve(tx, context, ResourceKind::Form, id, binding)
}

/// The value of a job's `linkedResources` header: a JSON array with the key of each resource.
pub fn resources(
    tx: &Transaction<'_>,
    context: &Context,
    links: &[LinkedResource],
) -> Result<String, Failure> {
    let entry = |link: &LinkedResource| {
        let key = resolve(
            tx,
            context,
            ResourceKind::linked_as(&link.resource_type),
            &link.id,
            &link.binding,
        )?;
        Ok(serde_json::json!({
            "resourceKey": key.to_string(),
            "resourceType": link.resource_type,
            "linkName": link.link_name,
        }))
    };
    let entries: Result<serde_json::Value, Failure> = links.iter().map(entry).collect();
    Ok(entries?.to_string())
}

fn resolve(
    tx: &Transaction<'_>,
    context: &Context,
    kind: ResourceKind,
    id: &Expression,
    binding: &Binding,
) -> Result<Key, Failure> {
    let id = expression::string(tx, context.key, id)?;
    let found = tx.state.resources.bound(kind, &id, binding, &context.definition);
    found.map(|resource| resource.key).ok_or_else(|| {
        let (incident, verb, what) = match kind {
            ResourceKind::Form => (IncidentKind::FormNotFound, "use", "form"),
            _ => (IncidentKind::ResourceNotFound, "link", "resource"),
        };
        let is_form = kind == ResourceKind::Form;
        let expected = |verb| format!("Expected to {verb} a {what} with id '{id}'");
        let message = match binding {
            Binding::Latest => format!(
                "{}, but no {what} with this id is found. Deploy one, then resolve the incident.",
                expected(if is_form { "find" } else { verb })
            ),
            Binding::Deployment => {
                let joint = if is_form { "with" } else { "and" };
                format!("{} {joint} {}", expected(verb), not_in_deployment(context, what))
            }
            Binding::VersionTag(tag) => format!("{} {}", expected(verb), not_tagged(tag, what)),
        };
        Failure::new(incident, message)
    })
}

/// The end of the incident's message if the target of a `deployment` binding is missing.
pub fn not_in_deployment(context: &Context, what: &str) -> String {
    format!(
        "binding type 'deployment', but no such {what} found in the deployment with key {} which \
         contained the current process. Deploy both together, and migrate the instance.",
        context.definition.deployment_key
    )
}

/// The end of the incident's message if the target of a `versionTag` binding is missing.
pub fn not_tagged(tag: &str, what: &str) -> String {
    format!(
        "and version tag '{tag}', but no such {what} found. Deploy one, then resolve the incident."
    )
}
