//! The changes to the directory that Camunda rejects. They are checked where authorizations are
//! enforced, so that a setup that works here also works in a cluster.

use super::defaults::{RESOURCES, is_default_role};
use crate::metadata::{Authorization, Change, Directory, Entity, EntityType, Item, Membership};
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

/// The rejection of an invalid change.
pub fn rejection(directory: &Directory, stored: Stored, change: &Change) -> Option<Rejection> {
    let is_missing = |entity: &Entity| {
        let must_exist = match entity.kind {
            EntityType::User => stored.users,
            EntityType::Group => stored.groups,
            EntityType::Role | EntityType::MappingRule => true,
            EntityType::Client | EntityType::Tenant | EntityType::Unspecified => false,
        };
        must_exist && !directory.contains(entity)
    };
    let protected = match change {
        Change::Create(_) => None,
        Change::Update(item) => protected(directory.stored(item)?, "update", "modified"),
        Change::Delete(item) => protected(directory.stored(item)?, "delete", "deleted"),
    };
    protected.or_else(|| match change {
        Change::Create(Item::Membership(membership)) => {
            is_missing(&membership.member).then(|| missing_member(membership))
        }
        Change::Create(Item::Authorization(authorization))
        | Change::Update(Item::Authorization(authorization)) => {
            let owner = &authorization.owner;
            unsupported(authorization).or_else(|| is_missing(owner).then(|| missing_owner(owner)))
        }
        _ => None,
    })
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

fn words(kind: EntityType) -> String {
    kind.name().to_lowercase().replace('_', " ")
}

fn missing_member(Membership { owner, member }: &Membership) -> Rejection {
    let reason = format!(
        "Expected to add an entity with ID '{}' and type '{}' to {} with ID '{}', but the entity \
         doesn't exist.",
        member.id,
        member.kind.name(),
        words(owner.kind),
        owner.id
    );
    (RejectionType::NotFound, reason)
}

fn missing_owner(Entity { kind, id }: &Entity) -> Rejection {
    let reason = format!(
        "Expected to create or update authorization with ownerId or resourceId '{id}', but a {} \
         with this ID does not exist.",
        words(*kind)
    );
    (RejectionType::NotFound, reason)
}

fn unsupported(
    Authorization { resource_type, permissions, .. }: &Authorization,
) -> Option<Rejection> {
    let resource = RESOURCES.iter().find(|(name, _)| name == resource_type);
    let supported: Vec<_> = resource.into_iter().flat_map(|(_, all)| all.split(' ')).collect();
    let permissions = permissions.iter().map(String::as_str);
    let wrong: Vec<_> = permissions.filter(|permission| !supported.contains(permission)).collect();
    let reason = format!(
        "Expected to create or update authorization with permission types '[{}]' and resource type \
         '{resource_type}', but these permissions are not supported. Supported permission types are: '[{}]'",
        wrong.join(", "),
        supported.join(", ")
    );
    (!wrong.is_empty()).then_some((RejectionType::InvalidArgument, reason))
}
