//! The items of the directory, and the entries that store them.

use super::cluster_variables::ClusterVariable;
use super::entity::{Entity, EntityType, Membership};
use super::identities::{Authorization, Container, MappingRule, User};
use crate::partition::entry::{Entry, Fields, text};

/// The items of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Collection {
    /// Users.
    Users,
    /// Groups.
    Groups,
    /// Roles.
    Roles,
    /// Tenants.
    Tenants,
    /// Mapping rules.
    MappingRules,
    /// Authorizations.
    Authorizations,
    /// Memberships.
    Members,
    /// Global task listeners.
    Listeners,
    /// Cluster variables.
    Variables,
    /// The marks of what the configuration has created.
    Provisioned,
}

impl Collection {
    /// All collections.
    pub const ALL: [Self; 10] = [
        Self::Users,
        Self::Groups,
        Self::Roles,
        Self::Tenants,
        Self::MappingRules,
        Self::Authorizations,
        Self::Members,
        Self::Listeners,
        Self::Variables,
        Self::Provisioned,
    ];

    /// The name under which its entries are stored.
    pub const fn table(self) -> &'static str {
        match self {
            Self::Users => "users",
            Self::Groups => "groups",
            Self::Roles => "roles",
            Self::Tenants => "tenants",
            Self::MappingRules => "mapping-rules",
            Self::Authorizations => "authorizations",
            Self::Members => "members",
            Self::Listeners => "global-task-listeners",
            Self::Variables => "cluster-variables",
            Self::Provisioned => "provisioned",
        }
    }

    /// The collection of an entry; `None` if the directory does not hold it.
    pub fn of_entry(entry: &Entry) -> Option<Self> {
        Self::ALL.into_iter().find(|collection| collection.table() == entry.table)
    }

    /// The collection of the identities of a type; `None` if they are not stored.
    pub const fn of_entity(kind: EntityType) -> Option<Self> {
        match kind {
            EntityType::User => Some(Self::Users),
            EntityType::Group => Some(Self::Groups),
            EntityType::Role => Some(Self::Roles),
            EntityType::Tenant => Some(Self::Tenants),
            EntityType::MappingRule => Some(Self::MappingRules),
            EntityType::Client | EntityType::Unspecified => None,
        }
    }
}

/// One item.
#[derive(Clone, Debug)]
pub enum Item {
    /// A user.
    User(User),
    /// A group, a role or a tenant.
    Container(Container),
    /// A mapping rule.
    MappingRule(MappingRule),
    /// An authorization.
    Authorization(Authorization),
    /// A membership.
    Membership(Membership),
    /// A global task listener, with the fields of its record.
    Listener(Fields),
    /// A cluster variable.
    Variable(ClusterVariable),
    /// The mark that the configuration has created the item with this [`Item::address`].
    Provisioned(String),
}

impl Item {
    /// Reads the fields of an entry, or those of a command's record, which have the same names.
    pub fn from_fields(collection: Collection, fields: &Fields) -> Self {
        let container = |kind| Self::Container(Container::from_fields(kind, fields));
        match collection {
            Collection::Users => Self::User(User::from_fields(fields)),
            Collection::Groups => container(EntityType::Group),
            Collection::Roles => container(EntityType::Role),
            Collection::Tenants => container(EntityType::Tenant),
            Collection::MappingRules => Self::MappingRule(MappingRule::from_fields(fields)),
            Collection::Authorizations => Self::Authorization(Authorization::from_fields(fields)),
            Collection::Members => Self::Membership(Membership::from_fields(fields)),
            Collection::Listeners => Self::Listener(fields.clone()),
            Collection::Variables => Self::Variable(ClusterVariable::from_fields(fields)),
            Collection::Provisioned => Self::Provisioned(text(fields, "item").to_owned()),
        }
    }

    /// The fields of its entry.
    pub fn to_fields(&self) -> Fields {
        match self {
            Self::User(user) => user.to_fields(),
            Self::Container(container) => container.to_fields(),
            Self::MappingRule(rule) => rule.to_fields(),
            Self::Authorization(authorization) => authorization.to_fields(),
            Self::Membership(membership) => membership.to_fields(),
            Self::Listener(fields) => fields.clone(),
            Self::Variable(variable) => variable.to_fields(),
            Self::Provisioned(item) => {
                Fields::from_iter([("item".to_owned(), item.as_str().into())])
            }
        }
    }

    /// Its collection.
    pub const fn collection(&self) -> Collection {
        match self {
            Self::User(_) => Collection::Users,
            Self::Container(container) => match container.entity.kind {
                EntityType::Group => Collection::Groups,
                EntityType::Role => Collection::Roles,
                _ => Collection::Tenants,
            },
            Self::MappingRule(_) => Collection::MappingRules,
            Self::Authorization(_) => Collection::Authorizations,
            Self::Membership(_) => Collection::Members,
            Self::Listener(_) => Collection::Listeners,
            Self::Variable(_) => Collection::Variables,
            Self::Provisioned(_) => Collection::Provisioned,
        }
    }

    /// Its id in its collection.
    pub fn id(&self) -> String {
        match self {
            Self::User(user) => user.username.clone(),
            Self::Container(container) => container.entity.id.clone(),
            Self::MappingRule(rule) => rule.id.clone(),
            Self::Authorization(authorization) => authorization.key.to_string(),
            Self::Membership(membership) => membership.id(),
            Self::Listener(fields) => text(fields, "id").to_owned(),
            Self::Variable(ClusterVariable { tenant, name, .. }) => {
                ClusterVariable::id(tenant.as_deref(), name)
            }
            Self::Provisioned(item) => item.clone(),
        }
    }

    /// Its id among the items of all collections.
    pub fn address(&self) -> String {
        format!("{}/{}", self.collection().table(), self.id())
    }

    /// The mark that it goes when the configuration no longer has it.
    pub fn seeded_mark(&self) -> Self {
        Self::Provisioned(format!("seeded/{}", self.address()))
    }

    /// The identity that it is, if it is one.
    pub fn entity(&self) -> Option<Entity> {
        match self {
            Self::User(user) => Some(EntityType::User.with_id(&user.username)),
            Self::Container(container) => Some(container.entity.clone()),
            Self::MappingRule(rule) => Some(EntityType::MappingRule.with_id(&rule.id)),
            _ => None,
        }
    }

    /// The entry that stores it.
    pub fn to_entry(&self) -> Entry {
        Entry::put(self.collection().table(), self.id(), self.to_fields())
    }

    /// The entry that deletes it.
    pub fn to_deletion(&self) -> Entry {
        Entry::delete(self.collection().table(), self.id())
    }
}
