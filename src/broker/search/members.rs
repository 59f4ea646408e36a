//! The members of groups, roles and tenants.

use rusqlite::types::Value;

use super::columns::{Table, derived, text};
use super::paging::Rows;
use super::query::Condition;
use super::tables::{MAPPING_RULES, ROLES, TENANTS};
use crate::metadata::EntityType;

/// Users among members. Like clients and groups, they are listed by id only, because they may exist
/// only in an identity provider.
pub static USERNAMES: Table = derived("username", &[text("username")]);
/// Clients among members.
pub static CLIENT_IDS: Table = derived("clientId", &[text("clientId")]);
/// Groups among members.
pub static GROUP_IDS: Table = derived("groupId", &[text("groupId")]);

const MEMBER_IDS: &str =
    "SELECT entityId FROM members WHERE ownerType = ? AND ownerId = ? AND entityType = ?";

/// The members of one type that the owner with this id has.
pub fn rows(owner: EntityType, id: &str, member: EntityType) -> Rows<'static> {
    let values = || [owner.name(), id, member.name()].map(|text| Value::Text(text.to_owned()));
    let ids = |table: &'static Table| {
        let from = format!("(SELECT entityId AS \"{}\" FROM ({MEMBER_IDS}))", table.key);
        Rows { table, from: Condition::new(from, values()), within: Condition::and([]) }
    };
    let entities = |table: &'static Table| {
        Rows::of(table, Condition::new(format!("t.\"{}\" IN ({MEMBER_IDS})", table.key), values()))
    };
    match member {
        EntityType::User => ids(&USERNAMES),
        EntityType::Client => ids(&CLIENT_IDS),
        EntityType::Group => ids(&GROUP_IDS),
        // A group does not have roles as members: it is a member of them.
        EntityType::Role if owner == EntityType::Group => {
            let held = "t.\"roleId\" IN (SELECT ownerId FROM members WHERE ownerType = 'ROLE' AND \
                entityType = 'GROUP' AND entityId = ?)";
            Rows::of(&ROLES, Condition::new(held, [Value::Text(id.to_owned())]))
        }
        EntityType::Role => entities(&ROLES),
        EntityType::MappingRule => entities(&MAPPING_RULES),
        // These are never members.
        EntityType::Tenant | EntityType::Unspecified => entities(&TENANTS),
    }
}
