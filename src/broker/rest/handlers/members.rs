//! Searches for the members of the group, role or tenant in the path.

use rusqlite::Connection;

use super::searches;
use crate::metadata::EntityType;
use crate::rest::call::Call;
use crate::rest::request::ApiResult;
use crate::search::members;

fn search(database: &Connection, call: &Call, member: EntityType) -> ApiResult {
    let owner = match call.id_name() {
        "groupId" => EntityType::Group,
        "roleId" => EntityType::Role,
        _ => EntityType::Tenant,
    };
    // Camunda's API describes a 404 for an unknown group or role, but a cluster finds no members.
    searches::rows(database, call, members::rows(owner, call.id(), member))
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
