//! An index of the directory that answers what applies to a caller. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value as Json;

use crate::metadata::{Directory, Fields};
use beegate_config::{ClaimPath, User};
use beegate_engine::{Grant, GrantScope, Grants};
use beegate_model::Subject;

/// The type and id of a user, client, mapping rule, group, role or tenant.
type Entity = (String, String);

fn entity(kind: &str, id: &str) -> Entity {
    (kind.to_owned(), id.to_owned())
}

/// A string field of an entry; empty if it has none.
pub fn text<'a>(fields: &'a Fields, name: &str) -> &'a str {
    fields.get(name).and_then(Json::as_str).unwrap_or_default()
}

/// The index.
#[derive(Debug, Default)]
pub struct Policy {
    /// The users that have a password.
    pub users: Vec<User>,
    /// The groups, roles and tenants that each entity is a direct member of.
    owners: BTreeMap<Entity, Vec<Entity>>,
    grants: BTreeMap<Entity, Vec<Arc<Grant>>>,
    rules: Vec<MappingRule>,
}

#[derive(Debug)]
struct MappingRule {
    id: String,
    claim: ClaimPath,
    value: String,
}

impl MappingRule {
    /// `None` if the claim is an invalid JSONPath, which matches no token.
    fn of(id: &str, fields: &Fields) -> Option<Self> {
        // Unlike in beegate's own settings, dots in a plain name do not select nested claims.
        let claim = match text(fields, "claimName") {
            path if path.starts_with('$') => path.parse(),
            name => format!("$[{}]", Json::from(name)).parse(),
        };
        let value = text(fields, "claimValue").to_owned();
        Some(Self { id: id.to_owned(), claim: claim.ok()?, value })
    }

    /// Whether the claim is the value, or a list that contains it.
    fn matches(&self, token: &Json) -> bool {
        self.claim.select(token).into_iter().any(|found| match found {
            Json::Array(items) => items.iter().any(|item| *item == *self.value),
            other => *other == *self.value,
        })
    }
}

/// A caller, the mapping rules that match it, and everything that these are members of.
#[derive(Debug)]
pub struct Memberships(BTreeSet<Entity>);

impl Memberships {
    /// The ids of one type, sorted.
    #[must_use]
    pub fn of(&self, kind: &str) -> Vec<String> {
        self.0.iter().filter(|(it, _)| it == kind).map(|(_, id)| id.clone()).collect()
    }
}

/// The grant of a stored authorization.
fn grant(key: &str, fields: &Fields) -> Grant {
    let actions = fields.get("permissionTypes").and_then(Json::as_array).into_iter().flatten();
    Grant {
        key: key.to_owned(),
        resource: text(fields, "resourceType").to_owned(),
        actions: actions.filter_map(Json::as_str).map(str::to_owned).collect(),
        scope: match text(fields, "resourceId") {
            "*" => GrantScope::Any,
            "" => GrantScope::Property(text(fields, "resourcePropertyName").to_owned()),
            id => GrantScope::Id(id.to_owned()),
        },
    }
}

impl Policy {
    /// Indexes a directory.
    #[must_use]
    pub fn of(directory: &Directory) -> Self {
        let user = |(name, fields): (&str, &Fields)| {
            let password_hash = text(fields, "passwordHash").to_owned().try_into().ok()?;
            Some(User { name: name.to_owned(), password_hash, tenants: Vec::new() })
        };
        let rules = directory.entries("MAPPING_RULE");
        let mut policy = Self {
            users: directory.entries("USER").filter_map(user).collect(),
            rules: rules.filter_map(|(id, fields)| MappingRule::of(id, fields)).collect(),
            ..Self::default()
        };
        for [owner_type, owner, member_type, member] in directory.members() {
            let owners = policy.owners.entry(entity(member_type, member)).or_default();
            owners.push(entity(owner_type, owner));
        }
        for (key, fields) in directory.entries("AUTHORIZATION") {
            let owner = entity(text(fields, "ownerType"), text(fields, "ownerId"));
            policy.grants.entry(owner).or_default().push(Arc::new(grant(key, fields)));
        }
        policy
    }

    /// The memberships of a caller. Groups from its token replace the stored ones.
    #[must_use]
    pub fn memberships(&self, subject: &Subject) -> Memberships {
        let caller = match (&subject.client_id, &subject.username) {
            (Some(id), _) => Some(entity("CLIENT", id)),
            (None, name) => name.as_deref().map(|name| entity("USER", name)),
        };
        let token = Json::Object(subject.token.clone());
        let rules = self.rules.iter().filter(|rule| rule.matches(&token));
        let mut pending: Vec<Entity> = caller
            .into_iter()
            .chain(rules.map(|rule| entity("MAPPING_RULE", &rule.id)))
            .chain(subject.groups.iter().flatten().map(|group| entity("GROUP", group)))
            .collect();
        let mut all = BTreeSet::new();
        while let Some(member) = pending.pop() {
            let owners = self.owners.get(&member).into_iter().flatten();
            if all.insert(member) {
                let counts = |(kind, _): &&Entity| kind != "GROUP" || subject.groups.is_none();
                pending.extend(owners.filter(counts).cloned());
            }
        }
        Memberships(all)
    }

    /// The authorizations that a caller with these memberships has.
    #[must_use]
    pub fn grants(&self, subject: &Subject, memberships: &Memberships) -> Grants {
        let entries = memberships.0.iter().filter_map(|owner| self.grants.get(owner)).flatten();
        let groups = memberships.of("GROUP").into_iter().collect();
        Grants { subject: subject.clone(), groups, entries: entries.cloned().collect() }
    }
}
