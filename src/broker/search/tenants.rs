//! Restriction of queries to a caller's tenants, through temporary views. Batch operations have no
//! tenant.

use rusqlite::Connection;

use super::tables::{ALL, AUXILIARY, BATCH_OPERATION_ITEMS, CLUSTER_VARIABLES};

/// Runs `query` with only the rows of these tenants visible.
///
/// # Errors
/// The views cannot be created or dropped.
pub fn within<T>(
    database: &Connection,
    tenants: &[String],
    query: impl FnOnce() -> T,
) -> rusqlite::Result<T> {
    let restricted = restrict(database, tenants);
    let result = restricted.map(|()| query());
    let all: String = views().map(|(name, _)| drop_view(name)).collect();
    database.execute_batch(&all)?;
    result
}

fn drop_view(name: &str) -> String {
    format!("DROP VIEW IF EXISTS temp.\"{name}\"; ")
}

/// Creates temporary views, which shadow the tables of the same name.
fn restrict(database: &Connection, tenants: &[String]) -> rusqlite::Result<()> {
    database.execute_batch(
        "CREATE TEMP TABLE IF NOT EXISTS granted (tenantId TEXT PRIMARY KEY); DELETE FROM temp.granted",
    )?;
    for tenant in tenants {
        let sql = "INSERT INTO temp.granted VALUES (?) ON CONFLICT DO NOTHING";
        database.prepare_cached(sql)?.execute([tenant])?;
    }
    let view = |(name, rows)| {
        format!("CREATE TEMP VIEW \"{name}\" AS SELECT * FROM main.\"{name}\" WHERE {rows}; ")
    };
    database.execute_batch(&views().map(view).collect::<String>())
}

/// The tables with tenant data, each with the condition for its visible rows.
fn views() -> impl Iterator<Item = (&'static str, &'static str)> {
    const OWN: &str = "tenantId IN (SELECT tenantId FROM temp.granted)";
    const OWN_OR_COMMON: &str =
        "tenantId IS NULL OR tenantId IN (SELECT tenantId FROM temp.granted)";
    const OF_INSTANCE: &str = "processInstanceKey IN (SELECT processInstanceKey FROM \
        main.\"process-instances\" WHERE tenantId IN (SELECT tenantId FROM temp.granted))";
    let tables = ALL.into_iter().filter_map(|table| {
        // An item outlives its process instance.
        if table.name == BATCH_OPERATION_ITEMS.name {
            return None;
        }
        let rows = match (table.column("tenantId"), table.column("processInstanceKey")) {
            (Some(_), _) if table.name == CLUSTER_VARIABLES.name => OWN_OR_COMMON,
            (Some(_), _) => OWN,
            (None, Some(_)) => OF_INSTANCE,
            (None, None) => return None,
        };
        Some((table.name, rows))
    });
    let besides = AUXILIARY.map(|(name, _)| (name, OF_INSTANCE));
    tables.chain(besides)
}
