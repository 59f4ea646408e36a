//! The responses with explanations: all those of one process instance, and messages with reasons.

use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::{Value as Json, json};

use super::items::{array, key_of, string};
use super::tables::{GATEWAY_EVALUATIONS, MESSAGES, TIMERS};
use super::{decisions, reasons, tree, variables};
use crate::search::paging::{self, Rows};
use crate::search::query::{Condition, QueryResult};
use crate::search::tables::{DECISION_INSTANCES, ELEMENT_INSTANCES, PROCESS_INSTANCES};
use beegate_model::Millis;

/// Maximum number of items of each kind in the explanation of an instance.
const ITEMS_MAX: usize = 200;
/// Maximum number of called instances in it.
const CALLED_MAX: usize = 20;

/// A message that reached nobody, and that shares its name or its correlation key with a
/// subscription of the instance. With only the name in common, it must not predate the instance.
const MISSED: &str = "t.reachedInstanceKey IS NULL AND t.isDelivered IS NOT 1 AND EXISTS (\
    SELECT 1 FROM \"message-subscriptions\" s JOIN \"process-instances\" p USING (processInstanceKey) \
    WHERE s.processInstanceKey = ? AND s.tenantId = t.tenantId AND (s.correlationKey = t.correlationKey \
      OR s.messageName = t.messageName AND s.messageSubscriptionState <> 'CORRELATED' \
        AND t.publishDate BETWEEN p.startDate AND coalesce(p.endDate, t.publishDate)))";

/// Searches published messages; with `process_instance`, those that it may have missed.
///
/// # Errors
/// The request is invalid.
pub fn messages(
    database: &Connection,
    body: &[u8],
    process_instance: Option<i64>,
) -> QueryResult<Json> {
    let within = match process_instance {
        Some(key) => Condition::new(MISSED, [Value::Integer(key)]),
        None => Condition::new("1", []),
    };
    let rows = Rows::of(&MESSAGES, within);
    let mut found = paging::search(database, paging::request(body)?, rows, false)?;
    if let Json::Array(items) = &mut found["items"] {
        reasons::add(database, items)?;
    }
    Ok(found)
}

/// The tree of a process instance, with its facts and those of the instances that it called. `None`
/// if there is no such instance.
///
/// # Errors
/// A database error.
pub fn explanation(database: &Connection, key: i64, now: Millis) -> QueryResult<Option<Json>> {
    let Some(tree) = tree::tree(database, key, now)? else { return Ok(None) };
    let nodes = array(&tree["items"]).iter().skip(1);
    let mut called: Vec<&Json> = nodes.filter(|node| node["type"] == "PROCESS").collect();
    called.sort_by_key(|node| (node["hasIncident"] != true, !node["endDate"].is_null()));
    let called = called.iter().take(CALLED_MAX).filter_map(|node| key_of(&node["key"]));
    let mut all = facts(database, key)?;
    all["calledInstances"] = called.map(|key| facts(database, key)).collect::<QueryResult<_>>()?;
    all["tree"] = tree;
    Ok(Some(all))
}

/// What was recorded about one process instance, oldest first.
fn facts(database: &Connection, key: i64) -> QueryResult<Json> {
    let newest = |fields: &[&str]| {
        let sort = fields.iter().map(|field| json!({"field": field, "order": "DESC"}));
        json!({"sort": Json::from_iter(sort), "page": {"limit": ITEMS_MAX}}).to_string()
    };
    let own = |rows: Rows<'_>, order: &[&str]| {
        let within = Condition::new("t.processInstanceKey = ?", [Value::Integer(key)]);
        let request = paging::request(newest(order).as_bytes())?;
        paging::search(database, request, Rows { within, ..rows }, false).map(oldest_first)
    };
    let all = |table| Rows::of(table, Condition::new("1", []));
    let by_evaluation = ["decisionEvaluationKey", "decisionEvaluationInstanceKey"];
    let mut decisions = own(all(&DECISION_INSTANCES), &by_evaluation)?;
    let ids = array(&decisions["items"]).iter().map(|it| string(&it[DECISION_INSTANCES.key]));
    decisions["items"] = decisions::explained(database, ids.map(str::to_owned).collect())?.into();
    let missed = messages(database, newest(&["publishDate", "messageKey"]).as_bytes(), Some(key))?;
    Ok(json!({
        "processInstanceKey": key.to_string(),
        "gateways": own(all(&GATEWAY_EVALUATIONS), &["elementInstanceKey"])?,
        "decisions": decisions,
        "missedMessages": oldest_first(missed),
        "timers": own(all(&TIMERS), &["dueDate"])?,
        "variableChanges": own(variables::changes(), &["setDate", "revision", "variableKey"])?,
    }))
}

/// The variables that an element instance saw; `None` if there is no such instance.
///
/// # Errors
/// A database error.
pub fn variables_seen(database: &Connection, key: i64) -> QueryResult<Option<Json>> {
    for table in [&ELEMENT_INSTANCES, &PROCESS_INSTANCES] {
        if paging::one(database, table, Value::Integer(key))?.is_some() {
            return Ok(Some(variables::seen_by(database, key)?));
        }
    }
    Ok(None)
}

/// Reverses a page of the newest items, and replaces its cursors with the total.
fn oldest_first(mut page: Json) -> Json {
    let mut items = page["items"].take();
    items.as_array_mut().into_iter().for_each(|items| items.reverse());
    json!({"items": items, "totalItems": page["page"]["totalItems"]})
}
