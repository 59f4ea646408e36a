//! Users, groups, roles, tenants, mapping rules and authorizations, who belongs to what, and listeners of user
//! tasks.

use rusqlite::types::Value;
use rusqlite::{Connection, params, params_from_iter};
use serde_json::{Map, Value as Json};

use super::columns::{Column, Table, made, text};
use super::keys;
use super::paging::{self, Rows};
use super::query::{Condition, Failure, Found};
use super::tables::{AUTHORIZATIONS, GROUPS, MAPPING_RULES, ROLES, TASK_LISTENERS, TENANTS, USERS};
use beegate_model::Key;

/// What is known of somebody or something, by the names of the API.
pub type Fields = Map<String, Json>;

/// What is done with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// It is new.
    Create,
    /// It has other members now.
    Update,
    /// It goes, and with it where it belongs and who belongs to it.
    Delete,
    /// Somebody belongs to it now.
    AddMember,
    /// Somebody does not belong to it any more.
    RemoveMember,
}

/// Why a deed is not done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryError {
    /// There is no such entry.
    Unknown,
    /// There is one already.
    Known,
}

/// The tables, each with the name of its entries as members of others.
static KINDS: [(&str, &Table); 7] = [
    ("USER", &USERS),
    ("GROUP", &GROUPS),
    ("ROLE", &ROLES),
    ("TENANT", &TENANTS),
    ("MAPPING_RULE", &MAPPING_RULES),
    ("AUTHORIZATION", &AUTHORIZATIONS),
    ("GLOBAL_LISTENER", &TASK_LISTENERS),
];

/// The tenant that is always there.
const DEFAULT_TENANT: &str = "<default>";

/// Does something with an entry of this kind, and gives its key; only authorizations have one.
///
/// # Errors
/// The tables cannot be written.
pub fn change(
    database: &Connection,
    kind: &str,
    operation: Operation,
    members: &Fields,
) -> rusqlite::Result<Result<Key, DirectoryError>> {
    let Some((_, table)) = KINDS.iter().find(|(name, _)| *name == kind) else {
        return Ok(Err(DirectoryError::Unknown));
    };
    let change = database.unchecked_transaction()?;
    let key = match (operation, table.name == AUTHORIZATIONS.name) {
        (Operation::Create, true) => keys::next(&change)?,
        _ => Key::NONE,
    };
    let id = match key {
        Key::NONE => value(members.get(table.key)),
        key => Value::Integer(key.0),
    };
    let done = match operation {
        Operation::Create => create(&change, table, &id, members)?,
        Operation::Update => update(&change, table, &id, members)?,
        Operation::Delete => delete(&change, kind, table, &id)?,
        Operation::AddMember | Operation::RemoveMember => {
            let member = [members.get("entityType"), members.get("entityId")].map(value);
            belongs(&change, (kind, table, &id), member, operation == Operation::AddMember)?
        }
    };
    change.commit()?;
    Ok(done.map(|()| key))
}

/// Lists and objects are kept as JSON.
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
    members: &Fields,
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
        false => value(members.get(*name)),
    });
    let added = database.prepare_cached(&sql)?.execute(params_from_iter(values))?;
    Ok(if added == 1 { Ok(()) } else { Err(DirectoryError::Known) })
}

fn update(
    database: &Connection,
    table: &Table,
    id: &Value,
    members: &Fields,
) -> rusqlite::Result<Result<(), DirectoryError>> {
    if !exists(database, table, id)? {
        return Ok(Err(DirectoryError::Unknown));
    }
    for Column { name, .. } in table.columns {
        if let Some(given) = members.get(*name) {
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
        return Ok(Err(DirectoryError::Unknown));
    }
    let members = "DELETE FROM members WHERE (ownerType = ?1 AND ownerId = ?2) OR \
        (entityType = ?1 AND entityId = ?2)";
    database.prepare_cached(members)?.execute(params![kind, id])?;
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
        return Ok(Err(DirectoryError::Unknown));
    }
    let (sql, refused) = match added {
        true => (
            "INSERT INTO members (place, ownerType, ownerId, entityType, entityId) \
             VALUES (json_array(?1, ?2, ?3, ?4), ?1, ?2, ?3, ?4) ON CONFLICT DO NOTHING",
            DirectoryError::Known,
        ),
        false => (
            "DELETE FROM members WHERE place = json_array(?1, ?2, ?3, ?4)",
            DirectoryError::Unknown,
        ),
    };
    let changed = database.prepare_cached(sql)?.execute(params![kind, id, entity_type, entity])?;
    Ok(if changed == 1 { Ok(()) } else { Err(refused) })
}

/// Creates a user, or changes the one that is named; none if that one is not there. Nobody logs in here, so a password is not kept.
///
/// # Errors
/// The request cannot be.
pub fn user(database: &Connection, named: Option<&str>, body: &[u8]) -> Found<Option<Json>> {
    let read = serde_json::from_slice(body);
    let mut members: Fields =
        read.map_err(|error| format!("the request cannot be read: {error}"))?;
    let operation = match named {
        Some(name) => {
            members.insert(USERS.key.to_owned(), name.into());
            Operation::Update
        }
        None => Operation::Create,
    };
    let Some(name) = members.get(USERS.key).and_then(Json::as_str).map(str::to_owned) else {
        return Err(Failure::Wrong("No username provided.".to_owned()));
    };
    match change(database, "USER", operation, &members)? {
        Ok(_) => {}
        Err(DirectoryError::Known) => {
            let why = format!("Expected to create user '{name}', but there is one already");
            return Err(Failure::Conflict(why));
        }
        Err(DirectoryError::Unknown) => return Ok(None),
    }
    paging::one(database, &USERS, Value::Text(name))
}

/// Searches who belongs to an entry, such as `groups/{id}/users`; none if there is no such search.
///
/// # Errors
/// The request cannot be.
pub fn members(database: &Connection, path: [&str; 3], body: &[u8]) -> Found<Option<Json>> {
    static USERNAMES: Table = made("username", &[text("username")]);
    static CLIENT_IDS: Table = made("clientId", &[text("clientId")]);
    static GROUP_IDS: Table = made("groupId", &[text("groupId")]);
    let [owners, id, wanted] = path;
    let Some((owner, _)) = KINDS.iter().find(|(_, table)| table.name == owners) else {
        return Ok(None);
    };
    let of = |entity: &str| [*owner, id, entity].map(|text| Value::Text(text.to_owned())).to_vec();
    let known =
        "SELECT entityId FROM members WHERE ownerType = ? AND ownerId = ? AND entityType = ?";
    // Of some only the ids are told: they may be known elsewhere alone.
    let ids = |table: &'static Table, entity| {
        let from = format!("(SELECT entityId AS \"{}\" FROM ({known}))", table.key);
        Rows { table, from: Condition::new(from, of(entity)), within: Condition::new("1", []) }
    };
    let whole = |table: &'static Table, entity| {
        Rows::of(table, Condition::new(format!("t.\"{}\" IN ({known})", table.key), of(entity)))
    };
    let rows = match (wanted, owners) {
        ("users", _) => ids(&USERNAMES, "USER"),
        ("clients", _) => ids(&CLIENT_IDS, "CLIENT"),
        ("groups", _) => ids(&GROUP_IDS, "GROUP"),
        // A group does not have roles as members: it is a member of them.
        ("roles", "groups") => {
            let held = "t.\"roleId\" IN (SELECT ownerId FROM members WHERE ownerType = 'ROLE' AND \
                entityType = 'GROUP' AND entityId = ?)";
            Rows::of(&ROLES, Condition::new(held, [Value::Text(id.to_owned())]))
        }
        ("roles", _) => whole(&ROLES, "ROLE"),
        ("mapping-rules", _) => whole(&MAPPING_RULES, "MAPPING_RULE"),
        _ => return Ok(None),
    };
    paging::search(database, paging::request(body)?, rows, true).map(Some)
}
