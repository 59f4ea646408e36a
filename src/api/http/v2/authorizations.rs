//! `/v2/authorizations`, as 8.8 has it.

use bytes::Bytes;

use super::super::input::Input;
use super::super::json::{Object, request};
use super::super::problem::{Problem, Violations};
use beegate_model::{Command, Key, PartitionId, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::record::{property_bytes, with_properties};

request! {
    struct Granted<'a> {
        owner_id: String = "ownerId";
        owner_type: String = "ownerType";
        resource_id: String = "resourceId";
        resource_type: String = "resourceType";
        permission_types: Vec<String> = "permissionTypes" or Vec::new();
    }
}

/// All resources of a type.
const ANY: &str = "*";

/// The command's record; an existing authorization has a key.
fn command(
    input: &Input<'_>,
    key: Option<Key>,
    more: &[(&str, Bytes)],
) -> Result<Command, Problem> {
    let key = key.map(|key| [("authorizationKey", property_bytes(&key.0))]);
    let record = with_properties(&Bytes::new(), key.as_ref().map_or(&[][..], |key| key))?;
    let record = with_properties(&record, more)?;
    Ok(input.raw(Route::Partition(PartitionId::DEPLOYMENT), Key::NONE, record))
}

fn granted(input: &Input<'_>) -> Result<Vec<(&'static str, Bytes)>, Problem> {
    let given: Granted<'_> = input.required()?;
    let mut violations = Violations::default();
    let mut properties = Vec::new();
    let matcher = if given.resource_id.as_deref() == Some(ANY) { "ANY" } else { "ID" };
    for (name, text) in [
        ("ownerId", given.owner_id),
        ("ownerType", given.owner_type),
        ("resourceId", given.resource_id),
        ("resourceType", given.resource_type),
    ] {
        match text.filter(|text| !text.is_empty()) {
            Some(text) => properties.push((name, property_bytes(&text))),
            None => violations.missing(name),
        }
    }
    let permissions = given.permission_types.unwrap_or_default();
    if permissions.is_empty() {
        violations.missing("permissionTypes");
    }
    violations.check()?;
    properties.push(("resourceMatcher", property_bytes(&matcher.to_owned())));
    properties.push(("permissionTypes", property_bytes(&permissions)));
    Ok(properties)
}

pub(super) fn create(input: &Input<'_>) -> Result<Command, Problem> {
    command(input, None, &granted(input)?)
}

pub(super) fn created(reply: &Reply, answer: &mut Object<'_>) -> Result<(), DecodeError> {
    answer.key("authorizationKey", reply.key.0);
    Ok(())
}

pub(super) fn update(input: &Input<'_>) -> Result<Command, Problem> {
    command(input, Some(input.key), &granted(input)?)
}

pub(super) fn delete(input: &Input<'_>) -> Result<Command, Problem> {
    command(input, Some(input.key), &[])
}
