//! The directory: all metadata but batch operations, in memory.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::partition::entry::{Entry, Fields, fields};
use beegate_model::DEFAULT_TENANT;

/// Each kind of entry with its table and its id field.
const KINDS: [(&str, &str, &str); 9] = [
    ("USER", "users", "username"),
    ("GROUP", "groups", "groupId"),
    ("ROLE", "roles", "roleId"),
    ("TENANT", "tenants", "tenantId"),
    ("MAPPING_RULE", "mapping-rules", "mappingRuleId"),
    ("AUTHORIZATION", "authorizations", "authorizationKey"),
    ("GLOBAL_LISTENER", "global-task-listeners", "id"),
    ("CLUSTER_VARIABLE", "cluster-variables", "place"),
    ("MEMBER", "members", "place"),
];

/// The fields of a membership.
pub(super) const MEMBERSHIP: [&str; 4] = ["ownerType", "ownerId", "entityType", "entityId"];

/// The table and the id field of a kind.
pub(super) fn table_of(kind: &str) -> Option<(&'static str, &'static str)> {
    KINDS.iter().find(|(known, ..)| *known == kind).map(|(_, table, id)| (*table, *id))
}

/// A string field; empty if it is missing.
pub(super) fn text<'a>(fields: &'a Fields, name: &str) -> &'a str {
    fields.get(name).and_then(Json::as_str).unwrap_or_default()
}

/// The entries of the directory, by kind and id.
#[derive(Clone, Debug)]
pub struct Directory(BTreeMap<&'static str, BTreeMap<String, Fields>>);

impl Default for Directory {
    /// A directory with only the default tenant, which always exists.
    fn default() -> Self {
        let tenant = fields([("tenantId", DEFAULT_TENANT.into()), ("name", "Default".into())]);
        Self([("TENANT", [(DEFAULT_TENANT.to_owned(), tenant)].into())].into())
    }
}

impl Directory {
    /// The names of the tables that it holds.
    pub fn tables() -> impl Iterator<Item = &'static str> {
        KINDS.into_iter().map(|(_, table, _)| table)
    }

    /// The entries of a kind, such as `USER`, with their ids.
    pub fn entries(&self, kind: &str) -> impl Iterator<Item = (&str, &Fields)> + use<'_> {
        self.0.get(kind).into_iter().flatten().map(|(id, fields)| (id.as_str(), fields))
    }

    /// The entry of a kind with this id.
    #[must_use]
    pub fn get(&self, kind: &str, id: &str) -> Option<&Fields> {
        self.0.get(kind)?.get(id)
    }

    /// All memberships: the type and id of the owner, then those of its member.
    pub fn members(&self) -> impl Iterator<Item = [&str; 4]> {
        self.entries("MEMBER").map(|(_, fields)| MEMBERSHIP.map(|name| text(fields, name)))
    }

    /// Its whole content.
    pub fn to_entries(&self) -> Vec<Entry> {
        let of_kind = |(kind, table, _): (&str, &'static str, &str)| {
            self.entries(kind).map(move |(id, fields)| Entry::put(table, id, fields.clone()))
        };
        KINDS.into_iter().flat_map(of_kind).collect()
    }

    /// Whether an entry belongs to the directory.
    pub fn holds(entry: &Entry) -> bool {
        Self::tables().any(|table| table == entry.table)
    }

    /// Applies the entries that belong to it.
    pub(super) fn apply(&mut self, entries: &[Entry]) {
        for Entry { table, id, fields } in entries {
            let Some((kind, ..)) = KINDS.iter().find(|(_, known, _)| known == table) else {
                continue;
            };
            let of_kind = self.0.entry(kind).or_default();
            match fields {
                Some(fields) => of_kind.insert(id.clone(), fields.clone()),
                None => of_kind.remove(id),
            };
        }
    }
}
