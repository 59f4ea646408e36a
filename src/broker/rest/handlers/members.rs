//! Searches for the members of the group, role or tenant in the path.

use rusqlite::Connection;

use super::searches;
use crate::metadata::EntityType;
use crate::rest::call::Call;
use crate::rest::request::ApiResult;
use crate::search::members;
use crate::search::tables::{GROUPS, ROLES};

fn search(database: &Connection, call: &Call, member: EntityType) -> ApiResult {
    let rows = |owner| members::rows(owner, call.id(), member);
    match call.id_name() {
        "groupId" => searches::rows_of(database, call, &GROUPS, rows(EntityType::Group)),
        "roleId" => searches::rows_of(database, call, &ROLES, rows(EntityType::Role)),
        // The API defines no 404 for the members of a tenant.
        _ => searches::rows(database, call, rows(EntityType::Tenant)),
    }
}

/// Searches its users.
pub fn users(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, EntityType::User)
}

/// Searches its clients.
pub fn clients(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, EntityType::Client)
}

/// Searches its groups.
pub fn groups(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, EntityType::Group)
}

/// Searches its roles.
pub fn roles(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, EntityType::Role)
}

/// Searches its mapping rules.
pub fn mapping_rules(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, EntityType::MappingRule)
}
