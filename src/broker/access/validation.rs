//! The changes to the directory that Camunda rejects because of its permission model, so that a
//! setup that works here also works in a cluster.

use super::defaults::{RESOURCES, is_default_role};
use crate::metadata::{Authorization, Change, Directory, DirectoryError, Entity, EntityType, Item};
use beegate_model::RejectionType;

/// The type and the reason of a rejection.
pub type Rejection = (RejectionType, String);

/// Which identities must be stored to be named, because no identity provider has them.
#[derive(Clone, Copy, Debug)]
pub struct Stored {
    /// Users must.
    pub users: bool,
    /// Groups must.
    pub groups: bool,
}

/// The rejection of a change that is invalid while authorizations are enforced.
pub fn rejection(directory: &Directory, stored: Stored, change: &Change) -> Option<Rejection> {
    let is_missing = |entity: &Entity| {
        let must_exist = match entity.kind {
            EntityType::User => stored.users,
            EntityType::Group => stored.groups,
            _ => false,
        };
        must_exist && !directory.contains(entity)
    };
    let protected = match change {
        Change::Create(_) => None,
        Change::Update(item) => protected(directory.stored(item)?, "update", "modified"),
        Change::Delete(item) => protected(directory.stored(item)?, "delete", "deleted"),
    };
    let missing = match change {
        Change::Create(Item::Membership(membership)) if directory.contains(&membership.owner) => {
            Some(membership.member.clone()).filter(is_missing)
        }
        Change::Create(Item::Authorization(authorization))
        | Change::Update(Item::Authorization(authorization)) => {
            authorization.identities().find(is_missing)
        }
        _ => None,
    };
    protected
        .or_else(|| unsupported(change))
        .or_else(|| Some(DirectoryError::Dangling(missing?).rejection(change)))
}

/// Rejects a change of a default role, or of one of its authorizations.
fn protected(stored: &Item, verb: &str, participle: &str) -> Option<Rejection> {
    let reason = match stored {
        Item::Container(role) if is_default_role(&role.entity) => format!(
            "Expected to {verb} role with ID '{}', which is a default role and cannot be \
             {participle}.",
            role.entity.id
        ),
        Item::Authorization(Authorization { key, owner, .. }) if is_default_role(owner) => format!(
            "Expected to {verb} authorization with key {key}, but it belongs to default role '{}' \
             whose authorizations cannot be {participle}.",
            owner.id
        ),
        _ => return None,
    };
    Some((RejectionType::InvalidState, reason))
}

/// Rejects an authorization with a permission that its resource type lacks.
pub fn unsupported(change: &Change) -> Option<Rejection> {
    let (Change::Create(item) | Change::Update(item)) = change else { return None };
    let Item::Authorization(Authorization { resource_type, permissions, .. }) = item else {
        return None;
    };
    let resource = RESOURCES.iter().find(|(name, _)| name == resource_type);
    let supported: Vec<_> = resource.into_iter().flat_map(|(_, all)| all.split(' ')).collect();
    let permissions = permissions.iter().map(String::as_str);
    let wrong: Vec<_> = permissions.filter(|permission| !supported.contains(permission)).collect();
    let reason = format!(
        "Expected to {} authorization with permission types '[{}]' and resource type \
         '{resource_type}', but these permissions are not supported. Supported permission types are: '[{}]'",
        change.verb(),
        wrong.join(", "),
        supported.join(", ")
    );
    (!wrong.is_empty()).then_some((RejectionType::InvalidArgument, reason))
}
