//! The tree of a process instance: its elements, their iterations, and the instances that they
//! called. It is a list in depth-first order, so that no client has to parse deep JSON.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};

use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, params};
use serde_json::{Value as Json, json};

use super::items::{self, key_of, string};
use super::models::Processes;
use super::tables::TIMERS;
use super::text;
use super::waits::{self, Facts};
use crate::search::columns::Table;
use crate::search::paging;
use crate::search::query::{Condition, QueryResult};
use crate::search::tables::{
    ELEMENT_INSTANCES, INCIDENTS, JOBS, MESSAGE_SUBSCRIPTIONS, PROCESS_INSTANCES, USER_TASKS,
};
use beegate_bpmn::Process;
use beegate_model::Millis;

/// Maximum number of nodes.
const NODES_MAX: usize = 1_000;
/// Maximum number of children of a node.
const CHILDREN_MAX: usize = 200;
/// Maximum number of jobs of a node. An element has several through its listeners.
const JOBS_MAX: usize = 10;
/// Maximum number of characters of an iteration's item.
const ITEM_CHARS: usize = 200;

/// Which nodes a tree that is too large keeps: the first of these.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// It has an incident, or contains one. The number is its key, so the oldest come first.
    Blocked(i64),
    Running(i64),
    /// The newest come first.
    Ended(Reverse<i64>),
}

/// The position of an element instance or a process instance in the tree.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    rank: Rank,
    key: i64,
    parent: Option<i64>,
    depth: usize,
    is_process: bool,
}

/// A node that the tree keeps.
struct Kept {
    place: Place,
    /// The number of its children, including those that are left out.
    children: usize,
}

/// The tree of a process instance; `None` if there is no such instance.
///
/// # Errors
/// A database error.
pub fn tree(database: &Connection, key: i64, now: Millis) -> QueryResult<Option<Json>> {
    let Some(instance) = paging::one(database, &PROCESS_INSTANCES, Value::Integer(key))? else {
        return Ok(None);
    };
    let root = key_of(&instance["rootProcessInstanceKey"]).unwrap_or(key);
    let kept = depth_first(select(database, key, &blocked(database, root, key)?)?);
    let details = Details::read(database, &kept)?;
    let mut shown_children = HashMap::<i64, usize>::new();
    for parent in kept.iter().filter_map(|it| it.place.parent) {
        *shown_children.entry(parent).or_default() += 1;
    }
    let running = kept.iter().filter(|it| !matches!(it.place.rank, Rank::Ended(_)));
    let busy: HashSet<i64> = running.filter_map(|it| it.place.parent).collect();
    let mut processes = Processes::new(database);
    let mut nodes = Vec::with_capacity(kept.len());
    for Kept { place, children } in &kept {
        let mut node = details.node(place);
        node["omittedChildren"] = (children - shown_children.get(&place.key).unwrap_or(&0)).into();
        let parent = place.parent.and_then(|parent| details.rows.get(&parent));
        if parent.is_some_and(|parent| parent["type"] == "MULTI_INSTANCE_BODY") {
            let process = processes.of(&node)?;
            node["iteration"] = iteration(database, &node, process)?;
        }
        if node["endDate"].is_null() {
            let facts = Facts {
                node: &node,
                process: processes.of(&node)?,
                subscriptions: of(&details.subscriptions, place.key),
                timers: of(&details.timers, place.key),
                has_children: *children > 0,
                has_running_children: busy.contains(&place.key),
                now,
            };
            node["waits"] = waits::of(database, &facts)?.into();
        }
        nodes.push(node);
    }
    let is_truncated = nodes.iter().any(|node| node["omittedChildren"] != 0);
    Ok(Some(json!({"items": nodes, "isTruncated": is_truncated})))
}

/// The element and process instances that have an active incident or contain one.
fn blocked(database: &Connection, root: i64, instance: i64) -> rusqlite::Result<HashSet<i64>> {
    let sql = "WITH RECURSIVE blocked (scope) AS (SELECT elementInstanceKey FROM incidents \
          WHERE state = 'ACTIVE' AND (root = ? OR processInstanceKey = ?) \
        UNION SELECT coalesce( \
          (SELECT elementInstanceScopeKey FROM \"element-instances\" WHERE elementInstanceKey = scope), \
          (SELECT parentElementInstanceKey FROM \"process-instances\" WHERE processInstanceKey = scope)) \
        FROM blocked WHERE scope IS NOT NULL) SELECT scope FROM blocked WHERE scope IS NOT NULL";
    database.prepare_cached(sql)?.query_map([root, instance], |row| row.get(0))?.collect()
}

/// Grows the tree from its root, always by the best node whose parent it already has.
fn select(database: &Connection, key: i64, blocked: &HashSet<i64>) -> rusqlite::Result<Vec<Kept>> {
    let root = Place { rank: Rank::Running(key), key, parent: None, depth: 0, is_process: true };
    let mut candidates = BinaryHeap::from([Reverse(root)]);
    let mut by_parent = HashMap::<Option<i64>, Vec<Place>>::new();
    let mut kept = Vec::new();
    while kept.len() < NODES_MAX
        && let Some(Reverse(place)) = candidates.pop()
    {
        if place.is_process {
            for inner in contents(database, place.key, blocked)? {
                by_parent.entry(inner.parent).or_default().push(inner);
            }
        }
        let mut children = by_parent.remove(&Some(place.key)).unwrap_or_default();
        children.sort_unstable();
        let best = children.iter().take(CHILDREN_MAX);
        candidates.extend(best.map(|child| Reverse(Place { depth: place.depth + 1, ..*child })));
        kept.push(Kept { place, children: children.len() });
    }
    Ok(kept)
}

/// The elements of a process instance and the instances that they called, without their depth.
fn contents(
    database: &Connection,
    instance: i64,
    blocked: &HashSet<i64>,
) -> rusqlite::Result<Vec<Place>> {
    let sql = "SELECT elementInstanceKey, elementInstanceScopeKey, endDate IS NULL, 0 \
          FROM \"element-instances\" WHERE processInstanceKey = ?1 \
        UNION ALL SELECT processInstanceKey, parentElementInstanceKey, endDate IS NULL, 1 \
          FROM \"process-instances\" WHERE parentProcessInstanceKey = ?1";
    let place = |row: &rusqlite::Row<'_>| {
        let key = row.get(0)?;
        let rank = match row.get(2)? {
            true if blocked.contains(&key) => Rank::Blocked(key),
            true => Rank::Running(key),
            false => Rank::Ended(Reverse(key)),
        };
        Ok(Place { rank, key, parent: row.get(1)?, depth: 0, is_process: row.get(3)? })
    };
    database.prepare_cached(sql)?.query_map([instance], place)?.collect()
}

/// Siblings get their keys from one partition, so the keys order them in time.
fn depth_first(mut kept: Vec<Kept>) -> Vec<Kept> {
    kept.sort_unstable_by_key(|it| Reverse(it.place.key));
    let mut by_parent = HashMap::<Option<i64>, Vec<Kept>>::new();
    kept.into_iter().for_each(|it| by_parent.entry(it.place.parent).or_default().push(it));
    let (mut pending, mut ordered) = (by_parent.remove(&None).unwrap_or_default(), Vec::new());
    while let Some(next) = pending.pop() {
        pending.extend(by_parent.remove(&Some(next.place.key)).unwrap_or_default());
        ordered.push(next);
    }
    ordered
}

type ByElement = HashMap<i64, Vec<Json>>;

fn of(items: &ByElement, key: i64) -> &[Json] {
    items.get(&key).map_or(&[], Vec::as_slice)
}

/// The items of the searches that belong to the nodes, by the keys of the nodes.
struct Details {
    rows: HashMap<i64, Json>,
    jobs: ByElement,
    tasks: ByElement,
    incidents: ByElement,
    subscriptions: ByElement,
    timers: ByElement,
}

impl Details {
    fn read(database: &Connection, kept: &[Kept]) -> QueryResult<Self> {
        let places = kept.iter().map(|it| it.place);
        let keys = items::list(places.clone().map(|place| place.key));
        let instances = items::list(places.filter(|it| it.is_process).map(|place| place.key));
        let mut rows = HashMap::new();
        for table in [&PROCESS_INSTANCES, &ELEMENT_INSTANCES] {
            let within =
                Condition::new(format!("t.{} IN {}", table.key, items::LIST), [keys.clone()]);
            let found = paging::items(database, table, within)?;
            rows.extend(found.into_iter().filter_map(|row| Some((key_of(&row[table.key])?, row))));
        }
        let by_element = |table: &Table, condition: &str| {
            let list = items::LIST;
            let sql = format!(
                "t.processInstanceKey IN {list} AND +t.elementInstanceKey IN {list} AND {condition}"
            );
            let within = Condition::new(sql, [instances.clone(), keys.clone()]);
            let mut all = ByElement::new();
            for item in paging::items(database, table, within)? {
                all.entry(key_of(&item["elementInstanceKey"]).unwrap_or(-1))
                    .or_default()
                    .push(item);
            }
            QueryResult::Ok(all)
        };
        Ok(Self {
            rows,
            jobs: by_element(&JOBS, "1")?,
            tasks: by_element(&USER_TASKS, "1")?,
            incidents: by_element(&INCIDENTS, "t.state = 'ACTIVE'")?,
            subscriptions: by_element(&MESSAGE_SUBSCRIPTIONS, "1")?,
            timers: by_element(&TIMERS, "1")?,
        })
    }

    /// A node, as far as it needs no model.
    fn node(&self, place: &Place) -> Json {
        let row = self.rows.get(&place.key).unwrap_or(&Json::Null);
        let (kind, id, name) = match place.is_process {
            true => ("PROCESS", &row["processDefinitionId"], &row["processDefinitionName"]),
            false => (string(&row["type"]), &row["elementId"], &row["elementName"]),
        };
        let jobs = of(&self.jobs, place.key);
        json!({
            "key": place.key.to_string(),
            "parentKey": place.parent.map(|key| key.to_string()),
            "depth": place.depth,
            "type": kind,
            "elementId": id,
            "name": text::label(name.as_str(), string(id)),
            "state": row["state"],
            "startDate": row["startDate"],
            "endDate": row["endDate"],
            "processInstanceKey": row["processInstanceKey"],
            "processDefinitionKey": row["processDefinitionKey"],
            "processDefinitionId": row["processDefinitionId"],
            "tenantId": row["tenantId"],
            "hasIncident": row["hasIncident"],
            "iteration": null,
            "jobs": jobs[jobs.len().saturating_sub(JOBS_MAX)..],
            "userTask": of(&self.tasks, place.key).last(),
            "incidents": of(&self.incidents, place.key),
            "waits": [],
        })
    }
}

/// The counter and the item of an inner instance of a multi-instance activity.
fn iteration(
    database: &Connection,
    node: &Json,
    process: Option<&Process>,
) -> rusqlite::Result<Json> {
    let element = process.and_then(|it| Some(it.element(it.find(string(&node["elementId"]))?)));
    let variable = element.and_then(|it| it.multi_instance.as_ref()?.input_element.as_deref());
    // The first value, because a mapping or a worker may have replaced the item since.
    let sql = "SELECT substr(coalesce((SELECT e.value FROM \"earlier-values\" e \
          WHERE e.variableKey = v.variableKey AND e.revision = 1), v.value), 1, ?) \
        FROM variables v WHERE scopeKey = ? AND name = ?";
    let local = |name: Option<&str>| {
        let values = params![ITEM_CHARS as i64 + 1, key_of(&node["key"]), name];
        database.prepare_cached(sql)?.query_row(values, |row| row.get::<_, String>(0)).optional()
    };
    let counter = local(Some("loopCounter"))?.and_then(|it| it.parse::<i64>().ok());
    let item = local(variable)?;
    Ok(json!({
        "counter": counter,
        "variable": variable,
        "item": item.as_deref().map(|item| text::prefix(item, ITEM_CHARS)),
        "isTruncated": item.is_some_and(|item| item.chars().count() > ITEM_CHARS),
    }))
}
