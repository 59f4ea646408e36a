//! The rules for changing the directory. They turn a change into the entries to write.

use super::directory::Directory;
use super::entity::{Entity, EntityType};
use super::identities::{Authorization, Scope};
use super::item::{Collection, Item};
use crate::partition::entry::Entry;
use crate::unavailable::Unavailable;
use beegate_model::{DEFAULT_TENANT, Key};

/// A change of one item.
#[derive(Clone, Debug)]
pub enum Change {
    /// Creates it. A new authorization gets a key.
    Create(Item),
    /// Replaces the stored item with its id. Fields that it lacks keep their values, unless it is
    /// an authorization.
    Update(Item),
    /// Deletes the stored item with its id. An identity takes its authorizations and its
    /// memberships with it, in both directions.
    Delete(Item),
}

impl Change {
    /// What it does, for messages.
    pub const fn verb(&self) -> &'static str {
        match self {
            Self::Create(_) => "create",
            Self::Update(_) => "update",
            Self::Delete(_) => "delete",
        }
    }
}

/// The reason why a change failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DirectoryError {
    /// The item does not exist, or the owner of a membership.
    #[error("it does not exist")]
    NotFound,
    /// The item already exists.
    #[error("it already exists")]
    AlreadyExists,
    /// The membership does not exist, though its owner does.
    #[error("it has no such member")]
    NotMember,
    /// Another mapping rule has the same claim.
    #[error("another mapping rule has its claim")]
    ClaimTaken,
    /// It refers to an identity that does not exist.
    #[error("{} {} does not exist", .0.kind.name(), serde_json::Value::from(.0.id.as_str()))]
    Dangling(Entity),
    /// It would delete the default tenant.
    #[error("the default tenant cannot be deleted")]
    Protected,
    /// The log cannot be written. Nothing was changed.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// The entries that a change writes.
///
/// # Errors
/// The directory does not allow the change.
pub fn entries(directory: &Directory, change: &Change) -> Result<Vec<Entry>, DirectoryError> {
    let (Change::Create(item) | Change::Update(item) | Change::Delete(item)) = change;
    match (change, directory.stored(item)) {
        (Change::Create(Item::MappingRule(rule)), Some(Item::MappingRule(stored)))
            if rule.claim() == stored.claim() =>
        {
            Err(DirectoryError::ClaimTaken)
        }
        (Change::Create(_), Some(_)) => Err(DirectoryError::AlreadyExists),
        (Change::Create(_), None) => put(directory, item),
        (Change::Delete(Item::Membership(membership)), None)
            if directory.contains(&membership.owner) =>
        {
            if membership.member.kind == EntityType::MappingRule {
                check_exists(directory, &membership.member)?;
            }
            Err(DirectoryError::NotMember)
        }
        (_, None) => Err(DirectoryError::NotFound),
        (Change::Update(Item::Authorization(_)), Some(_)) => put(directory, item),
        (Change::Update(_), Some(stored)) => {
            let mut fields = stored.to_fields();
            fields.extend(item.to_fields());
            put(directory, &Item::from_fields(item.collection(), &fields))
        }
        (Change::Delete(_), Some(_)) => delete(directory, item),
    }
}

/// The authorization to read itself that a new user gets, unless it has one.
pub fn read_self(directory: &Directory, username: &str, key: Key) -> Option<Entry> {
    let authorization = Authorization {
        key,
        owner: EntityType::User.with_id(username),
        resource_type: "USER".to_owned(),
        scope: Scope::Id(username.to_owned()),
        permissions: vec!["READ".to_owned()],
    };
    // As a stored resource id, `*` would cover all users.
    (username != "*" && !directory.has_overlap(&authorization))
        .then(|| Item::Authorization(authorization).to_entry())
}

fn put(directory: &Directory, item: &Item) -> Result<Vec<Entry>, DirectoryError> {
    match item {
        Item::Authorization(authorization) => {
            authorization.identities().try_for_each(|named| check_exists(directory, &named))?;
            if directory.has_overlap(authorization) {
                return Err(DirectoryError::AlreadyExists);
            }
        }
        Item::Membership(membership) => {
            if !directory.contains(&membership.owner) {
                return Err(DirectoryError::NotFound);
            }
            check_exists(directory, &membership.member)?;
        }
        Item::MappingRule(rule) => {
            let mut others = directory.mapping_rules().filter(|other| other.id != rule.id);
            if others.any(|other| other.claim() == rule.claim()) {
                return Err(DirectoryError::ClaimTaken);
            }
        }
        _ => {}
    }
    Ok(vec![item.to_entry()])
}

/// Roles and mapping rules must exist. Users, groups and clients may exist only in an identity
/// provider.
fn check_exists(directory: &Directory, entity: &Entity) -> Result<(), DirectoryError> {
    let must_exist = matches!(entity.kind, EntityType::Role | EntityType::MappingRule);
    if must_exist && !directory.contains(entity) {
        return Err(DirectoryError::Dangling(entity.clone()));
    }
    Ok(())
}

fn delete(directory: &Directory, item: &Item) -> Result<Vec<Entry>, DirectoryError> {
    let mut entries = vec![item.to_deletion()];
    // A later item with its id is not the configuration's.
    entries.extend(directory.stored(&item.seeded_mark()).map(Item::to_deletion));
    let Some(entity) = item.entity() else { return Ok(entries) };
    if entity == EntityType::Tenant.with_id(DEFAULT_TENANT) {
        return Err(DirectoryError::Protected);
    }
    let memberships = directory
        .memberships()
        .filter(|membership| membership.owner == entity || membership.member == entity);
    entries.extend(
        memberships.map(|membership| Entry::delete(Collection::Members.table(), membership.id())),
    );
    let grants = directory.grants_of(&entity);
    entries
        .extend(grants.map(|grant| Entry::delete(Collection::Authorizations.table(), &grant.key)));
    Ok(entries)
}
