//! Fetching and deleting deployed resources.

use super::outcome::{Outcome, Processed, event, reject};
use crate::api::{CommandInput, Response};
use crate::execution::transaction::Transaction;
use crate::partitions::deletion;
use crate::state::{Event, RemoteCommand, Resource, ResourceKind};
use beegate_model::intent::resource_deletion;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{
    Binary, Record, ResourceDeletionRecord, from_properties, property_bytes,
};

/// The intent of the response to RESOURCE FETCH.
const FETCHED: u8 = 3;

/// RESOURCE FETCH: an RPA script or a generic file, with its metadata.
pub fn fetch(tx: &Transaction<'_>, command: &CommandInput) -> Processed {
    let key = command.key;
    let found =
        tx.state.resources.get(key).filter(|resource| resource.kind == ResourceKind::Generic);
    let Some(resource) = found else {
        let reason = format!("Expected to fetch resource but no resource found with key `{key}`");
        return reject(RejectionType::NotFound, reason);
    };
    let value = from_properties(&[
        ("resourceId", property_bytes(&resource.id)),
        ("resourceName", property_bytes(&resource.resource_name)),
        ("version", property_bytes(&resource.version)),
        ("versionTag", property_bytes(&resource.version_tag.clone().unwrap_or_default())),
        ("deploymentKey", property_bytes(&resource.deployment_key.0)),
        ("tenantId", property_bytes(&resource.tenant.to_string())),
        ("resourceKey", property_bytes(&key.0)),
        ("resource", property_bytes(&Binary(resource.content.clone()))),
    ]);
    let value_type = ValueType::Resource;
    Ok(Outcome::Done(Response::Event { key, value_type, intent: FETCHED, value }))
}

/// RESOURCE_DELETION DELETE.
pub fn delete(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = ResourceDeletionRecord::from_bytes(&command.value)?;
    let resource = Key(record.resource_key);
    if let Some(other) = tx.state.resources.get(resource).cloned() {
        return delete_other(tx, &other, record);
    }
    // Only a key that this partition has assigned can be that of a draining definition.
    let was_assigned = (tx.state.keys.key(1)..tx.first_key).contains(&resource);
    match tx.state.definitions.of_any_tenant(resource) {
        Some(definition) => record.tenant_id = definition.tenant.to_string(),
        None if was_assigned => {}
        None => return reject(RejectionType::NotFound, deletion::not_found(resource)),
    }
    deletion::begin(tx, resource, command.request, record.to_bytes());
    Ok(Outcome::Held)
}

/// Deletes a DMN resource, a form or a script.
fn delete_other(
    tx: &mut Transaction<'_>,
    resource: &Resource,
    mut record: ResourceDeletionRecord,
) -> Processed {
    record.tenant_id = resource.tenant.to_string();
    tx.emit(Event::ResourceDeleted { key: resource.key });
    tx.distribute(&RemoteCommand::DeleteResource(resource.key));
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    event(key, ValueType::ResourceDeletion, resource_deletion::DELETING, &record)
}
