//! Cluster variables: global ones, and those of a tenant, which take precedence.

use std::collections::BTreeMap;

use bytes::Bytes;
use rusqlite::types::Value;
use rusqlite::{Connection, params};
use serde_json::{Map, Value as Json, json};

use super::directory::{DirectoryError, Operation};
use super::paging;
use super::query::QueryResult;
use super::tables::CLUSTER_VARIABLES;
use beegate_engine::ClusterVariables;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};

/// A cluster variable. Without a tenant it is global.
#[derive(Clone, Debug)]
pub struct ClusterVariable {
    /// Its name.
    pub name: String,
    /// Its tenant.
    pub tenant: Option<String>,
    /// Its value as JSON.
    pub value: String,
    /// Its metadata as a JSON object.
    pub metadata: String,
}

/// The variable's id in the table.
fn row_id(tenant: Option<&str>, name: &str) -> String {
    json!([tenant, name]).to_string()
}

/// Creates, updates or deletes a variable.
///
/// # Errors
/// A database error.
pub fn change(
    database: &Connection,
    operation: Operation,
    variable: &ClusterVariable,
) -> rusqlite::Result<Result<(), DirectoryError>> {
    let ClusterVariable { name, tenant, value, metadata } = variable;
    let id = row_id(tenant.as_deref(), name);
    let changed = match operation {
        Operation::Create => {
            let scope = if tenant.is_some() { "TENANT" } else { "GLOBAL" };
            let sql = "INSERT INTO \"cluster-variables\" (place, name, scope, tenantId, value, \
                metadataJson) VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING";
            database
                .prepare_cached(sql)?
                .execute(params![id, name, scope, tenant, value, metadata])?
        }
        Operation::Delete => {
            let sql = "DELETE FROM \"cluster-variables\" WHERE place = ?";
            database.prepare_cached(sql)?.execute(params![id])?
        }
        _ => {
            let sql =
                "UPDATE \"cluster-variables\" SET value = ?2, metadataJson = ?3 WHERE place = ?1";
            database.prepare_cached(sql)?.execute(params![id, value, metadata])?
        }
    };
    Ok(match (changed, operation) {
        (1.., _) => Ok(()),
        (0, Operation::Create) => Err(DirectoryError::AlreadyExists),
        (0, _) => Err(DirectoryError::NotFound),
    })
}

/// The variable with this name, if it exists.
///
/// # Errors
/// A database error.
pub fn one(database: &Connection, tenant: Option<&str>, name: &str) -> QueryResult<Option<Json>> {
    paging::one(database, &CLUSTER_VARIABLES, Value::Text(row_id(tenant, name)))
}

/// All variables, as expressions see them.
///
/// # Errors
/// A database error.
pub fn all(database: &Connection) -> rusqlite::Result<ClusterVariables> {
    let mut common = Map::new();
    let mut tenants: BTreeMap<String, Map<String, Json>> = BTreeMap::new();
    let mut select =
        database.prepare_cached("SELECT tenantId, name, value FROM \"cluster-variables\"")?;
    let mut rows = select.query([])?;
    while let Some(row) = rows.next()? {
        let (tenant, name): (Option<String>, String) = (row.get(0)?, row.get(1)?);
        let value = serde_json::from_str(row.get_ref(2)?.as_str()?).unwrap_or_default();
        match tenant {
            Some(tenant) => tenants.entry(tenant).or_default(),
            None => &mut common,
        }
        .insert(name, value);
    }
    let of_tenants = tenants.into_iter().filter_map(|(tenant, own)| {
        let seen = context(&common, own)?;
        Some((tenant, seen))
    });
    let of_tenants = of_tenants.collect();
    let any = (!common.is_empty()).then(|| context(&common, Map::new()));
    Ok(ClusterVariables { common: any.flatten(), of_tenants })
}

/// Builds `{vars: {cluster, tenant, env}}`. In `env`, tenant variables override global ones.
fn context(common: &Map<String, Json>, own: Map<String, Json>) -> Option<Bytes> {
    let mut both = common.clone();
    both.extend(own.clone());
    let context = json!({"vars": {"cluster": common, "tenant": own, "env": both}});
    // Stored JSON is always valid.
    json_to_msgpack(&context.to_string(), JsonDialect::Strict).ok()
}
