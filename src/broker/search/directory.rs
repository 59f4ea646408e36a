//! The directory: users, groups, roles, tenants, mapping rules, authorizations, their memberships,
//! and global task listeners.

use rusqlite::types::Value;
use rusqlite::{Connection, params, params_from_iter};
use serde_json::{Map, Value as Json};

use super::columns::{Column, Table, derived, text};
use super::keys;
use super::paging::{self, Rows};
use super::query::{Condition, Failure, QueryResult};
use super::tables::{AUTHORIZATIONS, GROUPS, MAPPING_RULES, ROLES, TASK_LISTENERS, TENANTS, USERS};
use beegate_model::Key;

/// The fields of an entry, by their names in the API.
pub type Fields = Map<String, Json>;

/// An operation on an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Create it.
    Create,
    /// Update its fields.
    Update,
    /// Delete it with its memberships, in both directions.
    Delete,
    /// Add a member to it.
    AddMember,
    /// Remove a member from it.
    RemoveMember,
}

/// The reason why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryError {
    /// The entry does not exist.
    NotFound,
    /// The entry already exists.
    AlreadyExists,
}

/// The tables, each with its entity type in memberships.
static KINDS: [(&str, &Table); 7] = [
    ("USER", &USERS),
    ("GROUP", &GROUPS),
    ("ROLE", &ROLES),
    ("TENANT", &TENANTS),
    ("MAPPING_RULE", &MAPPING_RULES),
    ("AUTHORIZATION", &AUTHORIZATIONS),
    ("GLOBAL_LISTENER", &TASK_LISTENERS),
];

/// The tenant that always exists.
const DEFAULT_TENANT: &str = "<default>";

/// Applies an operation to an entry of this kind and returns its key. Only authorizations have one.
///
/// # Errors
/// A database error.
pub fn change(
    database: &Connection,
    kind: &str,
    operation: Operation,
    fields: &Fields,
) -> rusqlite::Result<Result<Key, DirectoryError>> {
    let Some((_, table)) = KINDS.iter().find(|(name, _)| *name == kind) else {
        return Ok(Err(DirectoryError::NotFound));
    };
    let change = database.unchecked_transaction()?;
    let key = match (operation, table.name == AUTHORIZATIONS.name) {
        (Operation::Create, true) => keys::next(&change)?,
        _ => Key::NONE,
    };
    let id = match key {
        Key::NONE => value(fields.get(table.key)),
        key => Value::Integer(key.0),
    };
    let done = match operation {
        Operation::Create => create(&change, table, &id, fields)?,
        Operation::Update => update(&change, table, &id, fields)?,
        Operation::Delete => delete(&change, kind, table, &id)?,
        Operation::AddMember | Operation::RemoveMember => {
            let member = [fields.get("entityType"), fields.get("entityId")].map(value);
            belongs(&change, (kind, table, &id), member, operation == Operation::AddMember)?
        }
    };
    change.commit()?;
    Ok(done.map(|()| key))
}

/// Converts a field to a column value. Lists and objects are stored as JSON.
fn value(json: Option<&Json>) -> Value {
    match json {
        None | Some(Json::Null) => Value::Null,
        Some(Json::String(text)) => Value::Text(text.clone()),
        Some(Json::Number(number)) => number.as_i64().map_or(Value::Null, Value::Integer),
        Some(Json::Bool(is)) => Value::Integer((*is).into()),
        Some(other) => Value::Text(other.to_string()),
    }
}

fn exists(database: &Connection, table: &Table, id: &Value) -> rusqlite::Result<bool> {
    let sql = format!("SELECT 1 FROM \"{}\" WHERE \"{}\" = ?", table.name, table.key);
    database.prepare_cached(&sql)?.exists([id])
}

fn create(
    database: &Connection,
    table: &Table,
    id: &Value,
    fields: &Fields,
) -> rusqlite::Result<Result<(), DirectoryError>> {
    let names: Vec<_> = table.columns.iter().map(|column| column.name).collect();
    let sql = format!(
        "INSERT INTO \"{}\" (\"{}\") VALUES (?{}) ON CONFLICT DO NOTHING",
        table.name,
        names.join("\", \""),
        ", ?".repeat(names.len() - 1)
    );
    let values = names.iter().map(|name| match *name == table.key {
        true => id.clone(),
        false => value(fields.get(*name)),
    });
    let added = database.prepare_cached(&sql)?.execute(params_from_iter(values))?;
    Ok(if added == 1 { Ok(()) } else { Err(DirectoryError::AlreadyExists) })
}

fn update(
    database: &Connection,
    table: &Table,
    id: &Value,
    fields: &Fields,
) -> rusqlite::Result<Result<(), DirectoryError>> {
    if !exists(database, table, id)? {
        return Ok(Err(DirectoryError::NotFound));
    }
    for Column { name, .. } in table.columns {
        if let Some(given) = fields.get(*name) {
            let sql =
                format!("UPDATE \"{}\" SET \"{name}\" = ? WHERE \"{}\" = ?", table.name, table.key);
            database.prepare_cached(&sql)?.execute(params![value(Some(given)), id])?;
        }
    }
    Ok(Ok(()))
}

fn delete(
    database: &Connection,
    kind: &str,
    table: &Table,
    id: &Value,
) -> rusqlite::Result<Result<(), DirectoryError>> {
    let sql = format!("DELETE FROM \"{}\" WHERE \"{}\" = ?", table.name, table.key);
    if database.prepare_cached(&sql)?.execute([id])? == 0 {
        return Ok(Err(DirectoryError::NotFound));
    }
    let sql = "DELETE FROM members WHERE (ownerType = ?1 AND ownerId = ?2) OR \
        (entityType = ?1 AND entityId = ?2)";
    database.prepare_cached(sql)?.execute(params![kind, id])?;
    Ok(Ok(()))
}

fn belongs(
    database: &Connection,
    (kind, table, id): (&str, &Table, &Value),
    [entity_type, entity]: [Value; 2],
    added: bool,
) -> rusqlite::Result<Result<(), DirectoryError>> {
    let is_default = kind == "TENANT" && *id == Value::Text(DEFAULT_TENANT.to_owned());
    if !is_default && !exists(database, table, id)? {
        return Ok(Err(DirectoryError::NotFound));
    }
    let (sql, refused) = match added {
        true => (
            "INSERT INTO members (place, ownerType, ownerId, entityType, entityId) \
             VALUES (json_array(?1, ?2, ?3, ?4), ?1, ?2, ?3, ?4) ON CONFLICT DO NOTHING",
            DirectoryError::AlreadyExists,
        ),
        false => (
            "DELETE FROM members WHERE place = json_array(?1, ?2, ?3, ?4)",
            DirectoryError::NotFound,
        ),
    };
    let changed = database.prepare_cached(sql)?.execute(params![kind, id, entity_type, entity])?;
    Ok(if changed == 1 { Ok(()) } else { Err(refused) })
}

/// Creates a user, or updates the named one; `None` if that does not exist. Passwords are not
/// stored, because the broker authenticates nobody.
///
/// # Errors
/// The request is invalid.
pub fn user(database: &Connection, named: Option<&str>, body: &[u8]) -> QueryResult<Option<Json>> {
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
    let Some(name) = fields.get(USERS.key).and_then(Json::as_str).map(str::to_owned) else {
        return Err(Failure::Invalid("No username provided.".to_owned()));
    };
    match change(database, "USER", operation, &fields)? {
        Ok(_) => {}
        Err(DirectoryError::AlreadyExists) => {
            let why = format!("Expected to create user '{name}', but it already exists");
            return Err(Failure::Conflict(why));
        }
        Err(DirectoryError::NotFound) => return Ok(None),
    }
    paging::one(database, &USERS, Value::Text(name))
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
