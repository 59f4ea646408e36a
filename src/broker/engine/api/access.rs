//! What a caller may do: its tenants and, if they are enforced, its permissions.

use std::collections::BTreeSet;
use std::sync::Arc;

use beegate_model::{Subject, Tenants};

/// The rights of one caller. Every command, query and job stream has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// Its user name or client id, if it has one.
    pub name: Option<Arc<str>>,
    /// Whether the name is that of a user.
    pub is_user: bool,
    /// The tenants whose data it may use.
    pub tenants: Tenants,
    /// Its permissions; `None` if they are not checked.
    pub grants: Option<Arc<Grants>>,
}

/// The authorizations that apply to a caller.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grants {
    /// The caller.
    pub subject: Subject,
    /// Its groups, which candidate groups of user tasks refer to.
    pub groups: BTreeSet<String>,
    /// Its own authorizations, and those of its groups, roles and mapping rules.
    pub entries: Vec<Arc<Grant>>,
}

/// One authorization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// Its key.
    pub key: String,
    /// The resource type, such as `PROCESS_DEFINITION`.
    pub resource: String,
    /// The permission types, such as `READ_PROCESS_INSTANCE`.
    pub actions: Vec<String>,
    /// The resources that it covers.
    pub scope: GrantScope,
}

/// The resources that an authorization covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GrantScope {
    /// All of its type.
    Any,
    /// The one with this id.
    Id(String),
    /// The user tasks in which this property names the caller.
    Property(String),
}

/// A permission type on a resource type, with Camunda's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permission {
    /// The resource type.
    pub resource: &'static str,
    /// The permission type.
    pub action: &'static str,
}

impl Permission {
    /// A permission on a resource type.
    pub const fn new(resource: &'static str, action: &'static str) -> Self {
        Self { resource, action }
    }

    /// A permission on processes, which are identified by their process id.
    pub const fn process(action: &'static str) -> Self {
        Self::new("PROCESS_DEFINITION", action)
    }

    /// The reason with which Camunda rejects a command that lacks it. `id` is empty for a
    /// resource that has none.
    pub fn missing(self, id: &str) -> String {
        let Self { resource, action } = self;
        let reason = format!(
            "Insufficient permissions to perform operation '{action}' on resource '{resource}'"
        );
        match id {
            "" => reason,
            id => format!("{reason}, required resource identifiers are one of '[*, {id}]'"),
        }
    }
}

/// The permission to start instances of a process.
pub const CREATE_INSTANCE: Permission = Permission::process("CREATE_PROCESS_INSTANCE");
/// The permission to work on the jobs, incidents and variables of a process.
pub const UPDATE_INSTANCE: Permission = Permission::process("UPDATE_PROCESS_INSTANCE");

impl Access {
    /// Everything: for the broker's own commands, and for callers in development.
    pub const UNRESTRICTED: Self = Self::of(Tenants::All);

    /// Every permission within these tenants.
    pub const fn of(tenants: Tenants) -> Self {
        Self { name: None, is_user: false, tenants, grants: None }
    }

    /// The same for a known caller.
    pub fn named(subject: &Subject, tenants: Tenants) -> Self {
        let name = subject.client_id.as_deref().or(subject.username.as_deref()).map(Arc::from);
        Self { name, is_user: subject.client_id.is_none(), ..Self::of(tenants) }
    }

    /// No tenant and no permission.
    pub fn none() -> Self {
        Self { grants: Some(Arc::default()), ..Self::of(Tenants::Listed(Vec::new())) }
    }

    /// Whether there is nothing to check.
    pub fn is_unrestricted(&self) -> bool {
        self.tenants == Tenants::All && self.grants.is_none()
    }

    /// The name of the user; `None` for a client and for an anonymous caller.
    pub fn username(&self) -> Option<&str> {
        self.name.as_deref().filter(|_| self.is_user)
    }

    fn scopes(&self, permission: Permission) -> impl Iterator<Item = &GrantScope> {
        let entries = self.grants.iter().flat_map(|grants| &grants.entries);
        entries
            .filter(move |grant| grant.resource == permission.resource)
            .filter(move |grant| grant.actions.iter().any(|action| action == permission.action))
            .map(|grant| &grant.scope)
    }

    /// The ids of the resources on which it has a permission; `None` for all resources.
    pub fn ids(&self, permission: Permission) -> Option<Vec<String>> {
        self.grants.as_ref()?;
        let mut ids = Vec::new();
        for scope in self.scopes(permission) {
            match scope {
                GrantScope::Any => return None,
                GrantScope::Id(id) => ids.push(id.clone()),
                GrantScope::Property(_) => {}
            }
        }
        Some(ids)
    }

    /// Whether it has a permission on the resource with this id. For an empty id it needs the
    /// permission on all resources.
    pub fn allows(&self, permission: Permission, id: &str) -> bool {
        let covers = |scope: &GrantScope| match scope {
            GrantScope::Any => true,
            GrantScope::Id(granted) => !id.is_empty() && granted == id,
            GrantScope::Property(_) => false,
        };
        self.grants.is_none() || self.scopes(permission).any(covers)
    }

    /// Whether it has a permission on the user tasks in which `property` names it.
    pub fn allows_by(&self, permission: Permission, property: &str) -> bool {
        let covers =
            |scope: &GrantScope| matches!(scope, GrantScope::Property(name) if name == property);
        self.scopes(permission).any(covers)
    }
}
