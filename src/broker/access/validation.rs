//! The changes to the directory that Camunda rejects. They are checked where authorizations are
//! enforced, so that a setup that works here also works in a cluster.

use serde_json::Value as Json;

use super::defaults::{RESOURCES, ROLES};
use super::policy::text;
use crate::metadata::{Directory, Fields};
use beegate_engine::{CommandInput, Response};
use beegate_model::{CommandKind as Kind, Key, RejectionType};
use beegate_wire::msgpack::json::msgpack_to_json;

type Rejection = (RejectionType, String);

/// The rejection of an invalid command. With `stored_users`, a user that it names must exist.
pub fn refusal(
    directory: &Directory,
    stored_users: bool,
    kind: Kind,
    command: &CommandInput,
) -> Option<Response> {
    // Whoever executes the command reports a malformed record.
    let fields: Fields = serde_json::from_str(&msgpack_to_json(&command.value).ok()?).ok()?;
    let stored_groups = command.access.grants.iter().all(|it| it.subject.groups.is_none());
    let is_missing = |kind: &str, id: &str| {
        let is_stored = match kind {
            "USER" => stored_users,
            "GROUP" => stored_groups,
            other => ["ROLE", "MAPPING_RULE"].contains(&other),
        };
        is_stored && directory.get(kind, id).is_none()
    };
    let (rejection, reason) = match kind {
        Kind::UpdateRole => default_role(&fields, "update", "modified"),
        Kind::DeleteRole => default_role(&fields, "delete", "deleted"),
        Kind::AddToRole => member(&fields, "role", is_missing),
        Kind::AddToGroup => member(&fields, "group", is_missing),
        Kind::AddToTenant => member(&fields, "tenant", is_missing),
        Kind::CreateAuthorization | Kind::UpdateAuthorization => {
            unsupported(&fields).or_else(|| owner(&fields, is_missing))
        }
        _ => None,
    }?;
    let CommandInput { value, value_type, intent, .. } = command.clone();
    Some(Response::Rejection { rejection, reason, value, key: Key::NONE, value_type, intent })
}

fn default_role(fields: &Fields, verb: &str, participle: &str) -> Option<Rejection> {
    let (id, _) = ROLES.iter().find(|(id, _)| *id == text(fields, "roleId"))?;
    let reason = format!(
        "Expected to {verb} role with ID '{id}', which is a default role and cannot be {participle}."
    );
    Some((RejectionType::InvalidState, reason))
}

fn member(fields: &Fields, of: &str, is_missing: impl Fn(&str, &str) -> bool) -> Option<Rejection> {
    let (kind, id) = (text(fields, "entityType"), text(fields, "entityId"));
    let reason = format!(
        "Expected to add an entity with ID '{id}' and type '{kind}' to {of} with ID '{}', but the \
         entity doesn't exist.",
        text(fields, &format!("{of}Id"))
    );
    is_missing(kind, id).then_some((RejectionType::NotFound, reason))
}

fn owner(fields: &Fields, is_missing: impl Fn(&str, &str) -> bool) -> Option<Rejection> {
    let (kind, id) = (text(fields, "ownerType"), text(fields, "ownerId"));
    let reason = format!(
        "Expected to create or update authorization with ownerId or resourceId '{id}', but a {} \
         with this ID does not exist.",
        kind.to_lowercase().replace('_', " ")
    );
    is_missing(kind, id).then_some((RejectionType::NotFound, reason))
}

fn unsupported(fields: &Fields) -> Option<Rejection> {
    let resource = text(fields, "resourceType");
    let supported = RESOURCES.iter().find(|(name, _)| *name == resource).map_or("", |(_, it)| it);
    let given = fields.get("permissionTypes")?.as_array()?.iter().filter_map(Json::as_str);
    let wrong: Vec<_> = given.filter(|it| !supported.split(' ').any(|one| one == *it)).collect();
    let reason = format!(
        "Expected to create or update authorization with permission types '[{}]' and resource type \
         '{resource}', but these permissions are not supported. Supported permission types are: '[{}]'",
        wrong.join(", "),
        supported.replace(' ', ", ")
    );
    (!wrong.is_empty()).then_some((RejectionType::InvalidArgument, reason))
}
