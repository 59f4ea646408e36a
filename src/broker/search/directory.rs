//! Requests about the directory: creating and updating users, and searching the members of groups,
//! roles and tenants.

use std::num::NonZeroU32;

use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::Value as Json;

use super::columns::{Table, derived, text};
use super::paging::{self, Rows};
use super::plan::Plan;
use super::query::{Condition, Failure, QueryResult};
use super::tables::{GROUPS, MAPPING_RULES, ROLES, TENANTS, USERS};
use crate::metadata::{Fields, Operation};

/// The iterations of a password's hash. They are few, because test suites create many users.
const ROUNDS: NonZeroU32 = NonZeroU32::new(10_000).expect("more than 0");

/// The tables of the entries that have members, each with its type in memberships.
static KINDS: [(&str, &Table); 3] = [("GROUP", &GROUPS), ("ROLE", &ROLES), ("TENANT", &TENANTS)];

/// Plans to create a user, or to update the named one.
///
/// # Errors
/// The request is invalid.
pub fn user(named: Option<&str>, body: &[u8]) -> QueryResult<Plan> {
    let read = serde_json::from_slice(body);
    let mut fields: Fields =
        read.map_err(|error| format!("the request cannot be read: {error}"))?;
    let operation = match named {
        Some(name) => {
            fields.insert(USERS.key.to_owned(), name.into());
            Operation::Update
        }
        None => Operation::Create,
    };
    for name in ["name", "email", "password"] {
        if fields.get(name).is_some_and(|value| !value.is_string() && !value.is_null()) {
            return Err(format!("The value for {name} must be a string.").into());
        }
    }
    let given = |name| Some(fields.get(name)?.as_str()?.to_owned()).filter(|it| !it.is_empty());
    let name = given(USERS.key).ok_or_else(|| "No username provided.".to_owned())?;
    let password = given("password");
    fields.remove("passwordHash");
    match password {
        Some(password) => {
            let hash = beegate_auth::hashed(password.as_bytes(), ROUNDS);
            let hash = hash.map_err(|error| Failure::Conflict(error.to_string()))?;
            fields.insert("passwordHash".to_owned(), hash.to_string().into());
        }
        None if named.is_none() => return Err("No password provided.".to_owned().into()),
        None => {}
    }
    Ok(Plan::User(operation, name, fields))
}

/// Searches the members of an entry, such as `groups/{id}/users`; `None` for an unknown path.
///
/// # Errors
/// The request is invalid.
pub fn members(database: &Connection, path: [&str; 3], body: &[u8]) -> QueryResult<Option<Json>> {
    static USERNAMES: Table = derived("username", &[text("username")]);
    static CLIENT_IDS: Table = derived("clientId", &[text("clientId")]);
    static GROUP_IDS: Table = derived("groupId", &[text("groupId")]);
    let [owners, id, requested] = path;
    let Some((owner, _)) = KINDS.iter().find(|(_, table)| table.name == owners) else {
        return Ok(None);
    };
    let of = |entity: &str| [*owner, id, entity].map(|text| Value::Text(text.to_owned())).to_vec();
    let known =
        "SELECT entityId FROM members WHERE ownerType = ? AND ownerId = ? AND entityType = ?";
    // Some members are listed by id only, because they may exist only in an identity provider.
    let ids = |table: &'static Table, entity| {
        let from = format!("(SELECT entityId AS \"{}\" FROM ({known}))", table.key);
        Rows { table, from: Condition::new(from, of(entity)), within: Condition::new("1", []) }
    };
    let entities = |table: &'static Table, entity| {
        Rows::of(table, Condition::new(format!("t.\"{}\" IN ({known})", table.key), of(entity)))
    };
    let rows = match (requested, owners) {
        ("users", _) => ids(&USERNAMES, "USER"),
        ("clients", _) => ids(&CLIENT_IDS, "CLIENT"),
        ("groups", _) => ids(&GROUP_IDS, "GROUP"),
        // A group does not have roles as members: it is a member of them.
        ("roles", "groups") => {
            let held = "t.\"roleId\" IN (SELECT ownerId FROM members WHERE ownerType = 'ROLE' AND \
                entityType = 'GROUP' AND entityId = ?)";
            Rows::of(&ROLES, Condition::new(held, [Value::Text(id.to_owned())]))
        }
        ("roles", _) => entities(&ROLES, "ROLE"),
        ("mapping-rules", _) => entities(&MAPPING_RULES, "MAPPING_RULE"),
        _ => return Ok(None),
    };
    paging::search(database, paging::request(body)?, rows, true).map(Some)
}
