//! The tokens that joining gateways wait for.

use std::collections::HashMap;

use rusqlite::{Connection, params};

use beegate_operations::outline::{Element, Process};
use beegate_rest_model::tree::{Node, Wait, WaitKind};

/// The joining gateways of a scope that have some of their tokens. A gateway has no element
/// instance until it has all, so the tokens are inferred: a flow has one if it was taken, and its
/// source has completed more often than the gateway has started.
pub fn of(database: &Connection, node: &Node, process: &Process) -> rusqlite::Result<Vec<Wait>> {
    let is_join = |element: &&Element| {
        matches!(&*element.kind, "parallelGateway" | "inclusiveGateway")
            && element.scope == node.element_id
    };
    let gateways: Vec<&Element> = process.elements.iter().filter(is_join).collect();
    if gateways.is_empty() {
        return Ok(Vec::new());
    }
    let instance = node.process_instance_key.0;
    let sql = "SELECT elementId, count(*) FROM \"element-instances\" WHERE processInstanceKey = ? \
        AND elementInstanceScopeKey = ? AND (state = 'COMPLETED' OR type GLOB '*_GATEWAY') GROUP BY 1";
    let runs: HashMap<String, i64> = database
        .prepare_cached(sql)?
        .query_map([instance, node.key.0], |row| Ok((row.get(0)?, row.get(1)?)))?
        .collect::<rusqlite::Result<_>>()?;
    let runs = |element: &Element| runs.get(&element.id).copied().unwrap_or(0);
    let sql = "SELECT 1 FROM \"sequence-flows\" WHERE processInstanceKey = ? AND elementId = ?";
    let mut taken = database.prepare_cached(sql)?;
    let mut by_target = HashMap::<&str, Vec<[&Element; 2]>>::new();
    for [flow, source, target] in process.flows().filter(|[.., target]| is_join(target)) {
        by_target.entry(&target.id).or_default().push([flow, source]);
    }
    let mut waits = Vec::new();
    for gateway in gateways {
        let incoming = by_target.remove(gateway.id.as_str()).unwrap_or_default();
        let mut missing = Vec::new();
        for [flow, source] in &incoming {
            if runs(source) <= runs(gateway) || !taken.exists(params![instance, flow.id])? {
                missing.push(format!("'{}'", source.label));
            }
        }
        if missing.is_empty() || missing.len() == incoming.len() {
            continue;
        }
        let is_parallel = gateway.kind == "parallelGateway";
        let token = if is_parallel { "a token" } else { "any token that can still arrive" };
        let text =
            format!("{token} from {} at the gateway '{}'", missing.join(", "), gateway.label);
        waits.push(Wait { text, kind: WaitKind::Join { element_id: gateway.id.clone() } });
    }
    Ok(waits)
}
