//! The rules for changing the directory. They turn an operation into the entries to write.

use serde_json::{Value as Json, json};

use super::directory::{Directory, MEMBERSHIP, table_of, text};
use crate::partition::entry::{Entry, Fields};
use crate::unavailable::Unavailable;
use beegate_model::DEFAULT_TENANT;

/// An operation on an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Create it.
    Create,
    /// Update the given fields.
    Update,
    /// Delete it with its authorizations and its memberships, in both directions.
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
    /// It refers to an entry that does not exist, which the text describes.
    Dangling(String),
    /// It would delete the default tenant.
    Protected,
    /// The log cannot be written, for this reason. Nothing was changed.
    Unavailable(Unavailable),
}

/// The fields in which two authorizations must differ if they share a permission.
const GRANT: [&str; 5] =
    ["ownerType", "ownerId", "resourceType", "resourceId", "resourcePropertyName"];

/// The entries that an operation on an entry of this kind writes.
///
/// # Errors
/// The directory does not allow the operation.
pub fn change(
    directory: &Directory,
    kind: &str,
    operation: Operation,
    given: Fields,
) -> Result<Vec<Entry>, DirectoryError> {
    let (table, id_field) = table_of(kind).ok_or(DirectoryError::NotFound)?;
    let id = match given.get(id_field) {
        Some(Json::Number(key)) => key.to_string(),
        _ => text(&given, id_field).to_owned(),
    };
    let fields = match (operation, directory.get(kind, &id)) {
        (Operation::Create, None) => given,
        (Operation::Create, Some(_)) => return Err(DirectoryError::AlreadyExists),
        (_, None) => return Err(DirectoryError::NotFound),
        (Operation::Update, Some(known)) => known.clone().into_iter().chain(given).collect(),
        (Operation::Delete, Some(_)) => return delete(directory, kind, table, &id),
        (Operation::AddMember | Operation::RemoveMember, Some(_)) => {
            let member = [kind, &id, text(&given, "entityType"), text(&given, "entityId")];
            return Ok(vec![membership(directory, member, operation == Operation::AddMember)?]);
        }
    };
    if kind == "AUTHORIZATION" {
        check_exists(directory, text(&fields, "ownerType"), text(&fields, "ownerId"))?;
        let is_same = |other| {
            GRANT.iter().all(|name| text(other, name) == text(&fields, name))
                && permissions(other).iter().any(|it| permissions(&fields).contains(it))
        };
        if directory.entries(kind).any(|(key, other)| key != id && is_same(other)) {
            return Err(DirectoryError::AlreadyExists);
        }
    }
    Ok(vec![Entry::put(table, id, fields)])
}

fn permissions(authorization: &Fields) -> &[Json] {
    authorization.get("permissionTypes").and_then(Json::as_array).map_or(&[], Vec::as_slice)
}

/// Roles and mapping rules must exist. Users, groups and clients may exist only in an identity
/// provider.
fn check_exists(directory: &Directory, kind: &str, id: &str) -> Result<(), DirectoryError> {
    match matches!(kind, "ROLE" | "MAPPING_RULE") && directory.get(kind, id).is_none() {
        true => Err(DirectoryError::Dangling(format!("{kind} {}", json!(id)))),
        false => Ok(()),
    }
}

fn delete(
    directory: &Directory,
    kind: &str,
    table: &str,
    id: &str,
) -> Result<Vec<Entry>, DirectoryError> {
    if (kind, id) == ("TENANT", DEFAULT_TENANT) {
        return Err(DirectoryError::Protected);
    }
    let owns = |it: &Fields| (text(it, "ownerType"), text(it, "ownerId")) == (kind, id);
    let is_member = |it: &Fields| (text(it, "entityType"), text(it, "entityId")) == (kind, id);
    let memberships = directory.entries("MEMBER").filter(|(_, it)| owns(it) || is_member(it));
    let grants = directory.entries("AUTHORIZATION").filter(|(_, it)| owns(it));
    Ok(std::iter::once(Entry::delete(table, id))
        .chain(memberships.map(|(id, _)| Entry::delete("members", id)))
        .chain(grants.map(|(id, _)| Entry::delete("authorizations", id)))
        .collect())
}

fn membership(
    directory: &Directory,
    member: [&str; 4],
    is_added: bool,
) -> Result<Entry, DirectoryError> {
    let id = json!(member).to_string();
    match (is_added, directory.members().any(|known| known == member)) {
        (true, true) => Err(DirectoryError::AlreadyExists),
        (true, false) => {
            check_exists(directory, member[2], member[3])?;
            let pairs = MEMBERSHIP.into_iter().zip(member);
            let fields = pairs.map(|(name, value)| (name.to_owned(), value.into())).collect();
            Ok(Entry::put("members", id, fields))
        }
        (false, true) => Ok(Entry::delete("members", id)),
        (false, false) => Err(DirectoryError::NotFound),
    }
}
