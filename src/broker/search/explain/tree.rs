//! The tree of a process instance: its elements, their iterations, and the instances that they
//! called.

use std::cmp::Reverse;
use std::collections::hash_map::Entry;
use std::collections::{BinaryHeap, HashMap, HashSet};

use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::items::{self, LIST};
use super::tables::TIMERS;
use super::{joins, nulls};
use crate::search::incidents::{OF_ELEMENT, OF_PROCESS};
use crate::search::query::{Condition, QueryResult};
use crate::search::tables::{
    ELEMENT_INSTANCES, INCIDENTS, JOBS, MESSAGE_SUBSCRIPTIONS, PROCESS_INSTANCES, USER_TASKS,
};
use crate::search::visibility::{RowFilter, Visible};
use crate::search::{jobs, paging};
use beegate_engine::Access;
use beegate_model::Millis;
use beegate_operations::outline::{Outline, Process};
use beegate_operations::tree::{Work, arrange};
use beegate_operations::waits::{self, Facts, Recorded};
use beegate_rest_model::Key;
use beegate_rest_model::items::{Element, Instance, Timer};
use beegate_rest_model::tree::{Iteration, Node, Tree};

/// Maximum number of nodes.
const NODES_MAX: usize = 1_000;
/// Maximum number of children of a node.
const CHILDREN_MAX: usize = 200;
/// Maximum number of jobs of a node. An element has several through its listeners.
const JOBS_MAX: usize = 10;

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
    is_process: bool,
}

/// A node that the tree keeps.
struct Kept {
    place: Place,
    /// The number of its children, including those that are left out.
    children: usize,
}

/// The tree of a process instance; `None` if there is no such instance.
pub fn tree(
    database: &Connection,
    key: i64,
    access: &Access,
    now: Millis,
) -> QueryResult<Option<Tree>> {
    if paging::one(database, &PROCESS_INSTANCES, Value::Integer(key))?.is_none() {
        return Ok(None);
    }
    let kept = select(database, key)?;
    let (mut rows, mut work, mut timers) = read(database, &kept, access)?;
    let bodies = rows.values().filter(|node| node.r#type == "MULTI_INSTANCE_BODY");
    let bodies: HashSet<Key> = bodies.map(|node| node.key).collect();
    let suspended = waits::suspended(rows.values());
    let mut processes = HashMap::new();
    let mut nodes = Vec::with_capacity(kept.len());
    for Kept { place, children } in &kept {
        let Some(mut node) = rows.remove(&Key(place.key)) else { continue };
        let mut shown = kept.iter().filter(|child| child.place.parent == Some(place.key));
        node.parent_key = place.parent.map(Key);
        node.omitted_children = children - shown.clone().count();
        let subscriptions = &work.assign(&mut node);
        node.jobs.drain(..node.jobs.len().saturating_sub(JOBS_MAX));
        if let Entry::Vacant(entry) = processes.entry(node.process_definition_key) {
            let outline = Outline::parse(&items::model(database, *entry.key())?);
            entry.insert(outline.into_process(&node.process_definition_id));
        }
        let process = processes[&node.process_definition_key].as_ref();
        if node.parent_key.is_some_and(|parent| bodies.contains(&parent)) {
            node.iteration = Some(iteration(database, &node, process)?);
        }
        if node.end_date.is_none() {
            let own = timers.extract_if(.., |timer| timer.element_instance_key == Some(node.key));
            let timers = &Vec::from_iter(own);
            let mut attempts = HashMap::new();
            for job in &node.jobs {
                attempts.insert(job.job_key, jobs::attempts(database, job.job_key)?);
            }
            let recorded = Some(Recorded {
                attempts,
                timers,
                signal: signal(database, node.key)?,
                has_children: *children > 0,
                has_running_children: shown.any(|kept| !matches!(kept.place.rank, Rank::Ended(_))),
            });
            let is_suspended = suspended.contains(&node.process_instance_key);
            let facts = Facts { process, subscriptions, recorded, is_suspended, now };
            node.waits = waits::of(&node, &facts);
            if let Some(process) = process.filter(|_| *children > 0) {
                node.waits.extend(joins::of(database, &node, process)?);
            }
        }
        nodes.push(node);
    }
    nulls::add(database, &mut nodes)?;
    Ok(Some(arrange(nodes)))
}

/// Grows the tree from its root, always by the best node whose parent it already has.
fn select(database: &Connection, key: i64) -> rusqlite::Result<Vec<Kept>> {
    let root = Place { rank: Rank::Running(key), key, parent: None, is_process: true };
    let mut candidates = BinaryHeap::from([Reverse(root)]);
    let mut by_parent = HashMap::<Option<i64>, Vec<Place>>::new();
    let mut kept = Vec::new();
    while kept.len() < NODES_MAX
        && let Some(Reverse(place)) = candidates.pop()
    {
        if place.is_process {
            for inner in contents(database, place.key)? {
                by_parent.entry(inner.parent).or_default().push(inner);
            }
        }
        let mut children = by_parent.remove(&Some(place.key)).unwrap_or_default();
        children.sort_unstable();
        candidates.extend(children.iter().take(CHILDREN_MAX).copied().map(Reverse));
        kept.push(Kept { place, children: children.len() });
    }
    Ok(kept)
}

/// The elements of a process instance and the instances that they called.
fn contents(database: &Connection, instance: i64) -> rusqlite::Result<Vec<Place>> {
    let sql = format!(
        "SELECT elementInstanceKey, elementInstanceScopeKey, endDate IS NULL, 0, {OF_ELEMENT} \
           FROM \"element-instances\" t WHERE processInstanceKey = ?1 \
         UNION ALL SELECT processInstanceKey, parentElementInstanceKey, endDate IS NULL, 1, {OF_PROCESS} \
           FROM \"process-instances\" t WHERE parentProcessInstanceKey = ?1"
    );
    let place = |row: &rusqlite::Row<'_>| {
        let key = row.get(0)?;
        let rank = match row.get(2)? {
            true if row.get::<_, bool>(4)? => Rank::Blocked(key),
            true => Rank::Running(key),
            false => Rank::Ended(Reverse(key)),
        };
        Ok(Place { rank, key, parent: row.get(1)?, is_process: row.get(3)? })
    };
    database.prepare_cached(&sql)?.query_map([instance], place)?.collect()
}

/// The nodes, and what belongs to them.
fn read(
    database: &Connection,
    kept: &[Kept],
    access: &Access,
) -> QueryResult<(HashMap<Key, Node>, Work, Vec<Timer>)> {
    let places = kept.iter().map(|kept| kept.place);
    let keys = items::list(places.clone().map(|place| place.key));
    let instances = items::list(places.filter(|place| place.is_process).map(|place| place.key));
    let by = |column| Condition::new(format!("t.{column} IN {LIST}"), [keys.clone()]);
    let roots = items::select::<Instance>(database, &PROCESS_INSTANCES, by("processInstanceKey"))?;
    let inner = items::select::<Element>(database, &ELEMENT_INSTANCES, by("elementInstanceKey"))?;
    let nodes = roots.into_iter().map(Node::from).chain(inner.into_iter().map(Node::from));
    let own = |condition: &str| {
        let sql = format!("t.processInstanceKey IN {LIST} AND +t.elementInstanceKey IN {LIST}");
        Condition::new(format!("{sql} AND ({condition})"), [instances.clone(), keys.clone()])
    };
    // The permission to read an instance does not cover its user tasks.
    let readable = Visible::new(access, RowFilter::UserTasks).user_tasks();
    let work = Work {
        jobs: items::select(database, &JOBS, own("1"))?,
        tasks: items::select(database, &USER_TASKS, own(readable.as_deref().unwrap_or("1")))?,
        incidents: items::select(database, &INCIDENTS, own("t.state = 'ACTIVE'"))?,
        subscriptions: items::select(database, &MESSAGE_SUBSCRIPTIONS, own("1"))?,
    };
    let timers = items::select(database, &TIMERS, own("1"))?;
    Ok((nodes.map(|node| (node.key, node)).collect(), work, timers))
}

/// The name of the signal that an intermediate event waits for.
fn signal(database: &Connection, event: Key) -> rusqlite::Result<Option<String>> {
    let sql = "SELECT details ->> 'signalName' FROM awaited WHERE elementInstanceKey = ?";
    Ok(database.prepare_cached(sql)?.query_row([event.0], |row| row.get(0)).optional()?.flatten())
}

/// The counter and the item of an inner instance of a multi-instance activity.
fn iteration(
    database: &Connection,
    node: &Node,
    process: Option<&Process>,
) -> rusqlite::Result<Iteration> {
    let element = process.and_then(|process| process.element(&node.element_id));
    let variable = element.and_then(|element| element.input_element.as_deref());
    // The first value, because a mapping or a worker may have replaced the item since.
    let sql = "SELECT substr(coalesce((SELECT e.value FROM \"earlier-values\" e \
          WHERE e.variableKey = v.variableKey AND e.revision = 1), v.value), 1, ?) \
        FROM variables v WHERE scopeKey = ? AND name = ?";
    let local = |name: Option<&str>| {
        let values = params![Iteration::ITEM_CHARS as i64 + 1, node.key.0, name];
        database.prepare_cached(sql)?.query_row(values, |row| row.get::<_, String>(0)).optional()
    };
    let counter = local(Some("loopCounter"))?;
    Ok(Iteration::new(counter.as_deref(), variable, local(variable)?.as_deref()))
}
