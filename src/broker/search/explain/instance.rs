//! The responses with explanations: all those of one process instance, and messages with reasons.

use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::{Value as Json, json};

use super::decisions::{self, Models};
use super::items::typed;
use super::tables::{GATEWAY_EVALUATIONS, MESSAGES, TIMERS};
use super::{reasons, variables};
use crate::search::paging::{self, Rows};
use crate::search::query::{Condition, QueryResult};
use crate::search::tables::{DECISION_INSTANCES, ELEMENT_INSTANCES, PROCESS_INSTANCES};
use beegate_rest_model::Key;
use beegate_rest_model::explanation::{Explanation, Facts};
use beegate_rest_model::items::{Evaluation, Found, Page};
use beegate_rest_model::tree::Tree;

/// Maximum number of items of each kind in the explanation of an instance.
const ITEMS_MAX: usize = 200;
/// Maximum number of called instances in it.
const CALLED_MAX: usize = 20;

/// A message that reached nobody, and that shares its name or its correlation key with a
/// subscription of the instance. With only the name in common, it must not predate the instance.
/// Both parameters are the instance's key.
const MISSED: &str = "t.messageKey IN (\
    SELECT m.messageKey FROM \"process-instances\" p CROSS JOIN \"published-messages\" m \
    WHERE p.processInstanceKey = ? AND m.tenantId = p.tenantId \
      AND m.reachedInstanceKey IS NULL AND m.isDelivered IS NOT 1 \
      AND m.correlationKey IN (SELECT s.correlationKey FROM \"message-subscriptions\" s \
        WHERE s.processInstanceKey = p.processInstanceKey) \
    UNION ALL SELECT m.messageKey FROM \"process-instances\" p CROSS JOIN \"published-messages\" m \
    WHERE p.processInstanceKey = ? AND m.tenantId = p.tenantId \
      AND m.reachedInstanceKey IS NULL AND m.isDelivered IS NOT 1 \
      AND m.messageName IN (SELECT s.messageName FROM \"message-subscriptions\" s \
        WHERE s.processInstanceKey = p.processInstanceKey AND s.messageSubscriptionState <> 'CORRELATED') \
      AND m.publishDate >= p.startDate AND (m.publishDate > p.endDate) IS NOT TRUE)";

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
        Some(key) => Condition::new(MISSED, vec![Value::Integer(key); 2]),
        None => Condition::new("1", []),
    };
    let rows = Rows::of(&MESSAGES, within);
    let mut found = paging::search(database, paging::request(body)?, rows, false)?;
    if let Json::Array(items) = &mut found["items"] {
        reasons::add(database, items)?;
    }
    Ok(found)
}

/// The tree of a process instance, with its facts and those of the instances that it called.
pub fn explanation(database: &Connection, key: i64, tree: Tree) -> QueryResult<Explanation> {
    let mut called =
        Vec::from_iter(tree.items.iter().skip(1).filter(|node| node.r#type == "PROCESS"));
    called.sort_by_key(|node| (!node.has_incident, node.end_date.is_some()));
    let mut models = Models::default();
    let called =
        called.iter().take(CALLED_MAX).map(|node| facts(database, node.key.0, &mut models));
    let called_instances = called.collect::<QueryResult<_>>()?;
    Ok(Explanation { facts: facts(database, key, &mut models)?, called_instances, tree })
}

/// What was recorded about one process instance, oldest first.
fn facts(database: &Connection, key: i64, models: &mut Models) -> QueryResult<Facts> {
    let newest = |fields: &[&str]| {
        let sort = fields.iter().map(|field| json!({"field": field, "order": "DESC"}));
        json!({"sort": Json::from_iter(sort), "page": {"limit": ITEMS_MAX}}).to_string()
    };
    let own = |rows: Rows<'_>, order: &[&str]| {
        let within = Condition::new("t.processInstanceKey = ?", [Value::Integer(key)]);
        let request = paging::request(newest(order).as_bytes())?;
        paging::search(database, request, Rows { within, ..rows }, false)
    };
    let all = |table| Rows::of(table, Condition::new("1", []));
    let by_evaluation = ["decisionEvaluationKey", "decisionEvaluationInstanceKey"];
    let Found { items, total_items, is_capped } =
        oldest_first(own(all(&DECISION_INSTANCES), &by_evaluation))?;
    let ids = items.into_iter().map(|item: Evaluation| item.decision_evaluation_instance_key);
    let missed = messages(database, newest(&["publishDate", "messageKey"]).as_bytes(), Some(key));
    let changes = own(variables::changes(), &["setDate", "revision", "variableKey"]);
    Ok(Facts {
        process_instance_key: Key(key),
        gateways: oldest_first(own(all(&GATEWAY_EVALUATIONS), &["elementInstanceKey"]))?,
        decisions: Found {
            items: decisions::explained(database, ids.collect(), models)?,
            total_items,
            is_capped,
        },
        missed_messages: oldest_first(missed)?,
        timers: oldest_first(own(all(&TIMERS), &["dueDate"]))?,
        variable_changes: oldest_first(changes)?,
    })
}

/// The variables that an element instance saw; `None` if there is no such instance.
pub fn variables_seen(database: &Connection, key: i64) -> QueryResult<Option<Json>> {
    for table in [&ELEMENT_INSTANCES, &PROCESS_INSTANCES] {
        if paging::one(database, table, Value::Integer(key))?.is_some() {
            return Ok(Some(variables::seen_by(database, key)?));
        }
    }
    Ok(None)
}

/// Reverses a page of the newest items, and replaces its cursors with the total.
fn oldest_first<T: serde::de::DeserializeOwned>(page: QueryResult<Json>) -> QueryResult<Found<T>> {
    let Page { mut items, page } = typed(page?)?;
    items.reverse();
    Ok(Found { items, total_items: page.total_items, is_capped: false })
}
