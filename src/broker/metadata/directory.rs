//! The directory: all metadata but batch operations, in memory.
//!
//! Its indices change with each item, so the cost of a change does not grow with the number of items.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::entity::{Entity, EntityType, Membership};
use super::identities::{Authorization, Container, MappingRule, Scope, User};
use super::item::{Collection, Item};
use crate::partition::entry::Entry;
use beegate_engine::Grant;
use beegate_model::{DEFAULT_TENANT, Key};

/// The grants of one owner, by resource type, scope and key.
type Grants = BTreeMap<(String, Scope, Key), Arc<Grant>>;

/// The items of the directory.
#[derive(Clone, Debug)]
pub struct Directory {
    items: BTreeMap<Collection, BTreeMap<String, Item>>,
    /// The groups, roles and tenants that each identity is a direct member of.
    owners: BTreeMap<Entity, BTreeSet<Entity>>,
    grants: BTreeMap<Entity, Grants>,
    /// Grows whenever a user changes.
    users_revision: u64,
}

impl Default for Directory {
    /// A directory with only the default tenant, which always exists.
    fn default() -> Self {
        let mut directory = Self {
            items: BTreeMap::new(),
            owners: BTreeMap::new(),
            grants: BTreeMap::new(),
            users_revision: 0,
        };
        let tenant = Container::new(EntityType::Tenant.with_id(DEFAULT_TENANT), "Default");
        directory.apply(&[Item::Container(tenant).to_entry()]);
        directory
    }
}

fn grant_position(authorization: &Authorization) -> (String, Scope, Key) {
    (authorization.resource_type.clone(), authorization.scope.clone(), authorization.key)
}

impl Directory {
    /// Whether an entry belongs to the directory.
    pub fn holds(entry: &Entry) -> bool {
        Collection::of_entry(entry).is_some()
    }

    /// Its whole content.
    pub fn to_entries(&self) -> Vec<Entry> {
        self.items.values().flat_map(BTreeMap::values).map(Item::to_entry).collect()
    }

    /// The items of a collection, in the order of their ids.
    pub fn items(&self, collection: Collection) -> impl Iterator<Item = &Item> {
        self.items.get(&collection).into_iter().flat_map(BTreeMap::values)
    }

    /// The item of a collection with this id.
    pub fn get(&self, collection: Collection, id: &str) -> Option<&Item> {
        self.items.get(&collection)?.get(id)
    }

    /// The stored item that has the collection and the id of `item`.
    pub fn stored(&self, item: &Item) -> Option<&Item> {
        self.get(item.collection(), &item.id())
    }

    fn identity(&self, entity: &Entity) -> Option<&Item> {
        self.get(Collection::of_entity(entity.kind)?, &entity.id)
    }

    /// Whether an identity is stored.
    pub fn contains(&self, entity: &Entity) -> bool {
        self.identity(entity).is_some()
    }

    /// A user.
    pub fn user(&self, name: &str) -> Option<&User> {
        match self.get(Collection::Users, name)? {
            Item::User(user) => Some(user),
            _ => None,
        }
    }

    /// A group, a role or a tenant.
    pub fn container(&self, entity: &Entity) -> Option<&Container> {
        match self.identity(entity)? {
            Item::Container(container) => Some(container),
            _ => None,
        }
    }

    /// All users.
    pub fn users(&self) -> impl Iterator<Item = &User> {
        self.items(Collection::Users).filter_map(|item| match item {
            Item::User(user) => Some(user),
            _ => None,
        })
    }

    /// A number that grows whenever the users change.
    pub const fn users_revision(&self) -> u64 {
        self.users_revision
    }

    /// All mapping rules.
    pub fn mapping_rules(&self) -> impl Iterator<Item = &MappingRule> {
        self.items(Collection::MappingRules).filter_map(|item| match item {
            Item::MappingRule(rule) => Some(rule),
            _ => None,
        })
    }

    /// All memberships.
    pub fn memberships(&self) -> impl Iterator<Item = &Membership> {
        self.items(Collection::Members).filter_map(|item| match item {
            Item::Membership(membership) => Some(membership),
            _ => None,
        })
    }

    /// The groups, roles and tenants that an identity is a direct member of.
    pub fn owners_of(&self, member: &Entity) -> impl Iterator<Item = &Entity> + use<'_> {
        self.owners.get(member).into_iter().flatten()
    }

    /// The authorizations that an identity owns.
    pub fn grants_of(&self, owner: &Entity) -> impl Iterator<Item = &Arc<Grant>> + use<'_> {
        self.grants.get(owner).into_iter().flat_map(BTreeMap::values)
    }

    /// Whether another authorization gives the same owner one of its permissions on the same
    /// resources.
    pub(super) fn has_overlap(&self, authorization: &Authorization) -> bool {
        let Some(grants) = self.grants.get(&authorization.owner) else { return false };
        let (resource_type, scope, own_key) = grant_position(authorization);
        let first = (resource_type.clone(), scope.clone(), Key(i64::MIN));
        grants.range(first..=(resource_type, scope, Key(i64::MAX))).any(|((.., key), grant)| {
            *key != own_key
                && grant.actions.iter().any(|action| authorization.permissions.contains(action))
        })
    }

    /// Deletes all items but the default tenant.
    pub(super) fn clear(&mut self) {
        *self = Self { users_revision: self.users_revision + 1, ..Self::default() };
    }

    /// Applies the entries that belong to it.
    pub(super) fn apply(&mut self, entries: &[Entry]) {
        for entry in entries {
            let Some(collection) = Collection::of_entry(entry) else { continue };
            if collection == Collection::Users {
                self.users_revision += 1;
            }
            if let Some(old) = self.items.entry(collection).or_default().remove(&entry.id) {
                self.unindex(&old);
            }
            if let Some(fields) = &entry.fields {
                let item = Item::from_fields(collection, fields);
                self.index(&item);
                self.items.entry(collection).or_default().insert(entry.id.clone(), item);
            }
        }
    }

    fn index(&mut self, item: &Item) {
        match item {
            Item::Membership(Membership { owner, member }) => {
                self.owners.entry(member.clone()).or_default().insert(owner.clone());
            }
            Item::Authorization(authorization) => {
                let grants = self.grants.entry(authorization.owner.clone()).or_default();
                grants.insert(grant_position(authorization), Arc::new(authorization.to_grant()));
            }
            _ => {}
        }
    }

    fn unindex(&mut self, item: &Item) {
        match item {
            Item::Membership(Membership { owner, member }) => {
                let owners = self.owners.entry(member.clone()).or_default();
                owners.remove(owner);
                if owners.is_empty() {
                    self.owners.remove(member);
                }
            }
            Item::Authorization(authorization) => {
                let grants = self.grants.entry(authorization.owner.clone()).or_default();
                grants.remove(&grant_position(authorization));
                if grants.is_empty() {
                    self.grants.remove(&authorization.owner);
                }
            }
            _ => {}
        }
    }
}
