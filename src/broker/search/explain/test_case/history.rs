//! What is stored about an instance and those that it called, as far as a test case needs it.

use std::collections::{HashMap, HashSet};

use rusqlite::Connection;

use super::super::items::{self, select};
use crate::search::query::{Condition, QueryResult};
use crate::search::tables::{CORRELATED_MESSAGES, INCIDENTS, PROCESS_INSTANCES, SEQUENCE_FLOWS};
use crate::search::values::WHOLE;
use beegate_bpmn::{Element, Process};
use beegate_model::UtcTime;
use beegate_rest_model::items::{Correlation, Incident, Instance, State, TakenFlow};
use beegate_rest_model::tree::{Node, Tree};
use beegate_rest_model::{Json, Key, Object};

/// Why an instance cannot be replayed. It completes "The instance cannot become a test case: ".
pub type Unfit = String;

/// Maximum number of values of variables, and of their bytes.
const VALUES_MAX: usize = 10_000;
const BYTES_MAX: usize = 4 << 20;

/// A value that a variable had.
pub struct Assignment {
    pub name: String,
    /// `None` if only its start is still stored.
    pub value: Option<Json>,
    pub revision: i64,
    pub scope: Key,
    pub time: i64,
    /// The id of the element that set it.
    pub element: Option<String>,
    /// The command that set it, or made the element do so.
    pub command: Option<String>,
    /// The partition's next key at that moment.
    pub next_key: i64,
}

/// A timer that a client fired before it was due.
pub struct EarlyTimer {
    pub instance: Key,
    /// The element instance whose start set it.
    pub owner: Key,
    pub element: String,
    pub due: i64,
    /// The elements of its instance whose timers were due before it.
    pub overtaken: Vec<String>,
}

/// The history of a completed instance.
pub struct History<'a> {
    /// The nodes of its tree, the instance first.
    pub nodes: &'a [Node],
    by_key: HashMap<Key, &'a Node>,
    /// By definition key.
    processes: HashMap<Key, Process>,
    /// Oldest first.
    pub assignments: Vec<Assignment>,
    /// Oldest first.
    pub correlations: Vec<Correlation>,
    pub incidents: Vec<Incident>,
    pub early_timers: Vec<EarlyTimer>,
    /// The flows that were taken, each with its process instance.
    pub flows: HashSet<(Key, String)>,
}

/// A date field in milliseconds; 0 if it is null.
pub fn time(date: &Option<String>) -> i64 {
    let date = date.as_deref().unwrap_or_default();
    UtcTime::parse(date).map_or(0, |time| time.millis().0)
}

impl<'a> History<'a> {
    pub fn read(database: &Connection, tree: &'a Tree) -> QueryResult<Result<Self, Unfit>> {
        let nodes = &tree.items;
        let instances = nodes.iter().filter(|node| node.r#type == "PROCESS");
        let keys = items::list(instances.map(|node| node.key.0));
        let own =
            Condition::new(format!("t.processInstanceKey IN {}", items::LIST), [keys.clone()]);
        let all: Vec<Instance> = select(database, &PROCESS_INSTANCES, own.clone())?;
        let is_called = all.iter().all(|instance| instance.parent_process_instance_key.is_some());
        let unfit = |reason: &str| Ok(Err(reason.to_owned()));
        if is_called {
            return unfit("another instance called it; choose that one");
        } else if nodes[0].state != State::Completed {
            return unfit("it has not completed");
        } else if tree.is_truncated {
            return unfit("it has too many elements");
        }
        let mut processes = HashMap::new();
        let ids =
            nodes.iter().map(|node| (node.process_definition_key, &node.process_definition_id));
        for (definition, id) in ids.collect::<HashSet<_>>() {
            let model = beegate_bpmn::load(items::model(database, definition)?.as_bytes());
            let Some(process) = model.into_iter().flatten().find(|process| process.id == *id)
            else {
                return unfit("the model of a process is no longer stored");
            };
            processes.insert(definition, process);
        }
        let Some(assignments) = assignments(database, &keys)? else {
            return unfit("its variables are too many or too large");
        };
        let mut correlations = select::<Correlation>(database, &CORRELATED_MESSAGES, own.clone())?;
        correlations.sort_by_key(|message| (time(&message.correlation_time), message.message_key));
        let flow = |flow: TakenFlow| (flow.process_instance_key, flow.element_id);
        Ok(Ok(Self {
            nodes,
            by_key: nodes.iter().map(|node| (node.key, node)).collect(),
            processes,
            assignments,
            correlations,
            incidents: select(database, &INCIDENTS, own.clone())?,
            early_timers: early_timers(database, &keys)?,
            flows: select(database, &SEQUENCE_FLOWS, own)?.into_iter().map(flow).collect(),
        }))
    }

    pub fn root(&self) -> &'a Node {
        &self.nodes[0]
    }

    /// The elements of the instance itself.
    pub fn own_elements(&self) -> impl Iterator<Item = &'a Node> + use<'a> {
        let root = self.root();
        self.nodes[1..].iter().filter(|node| node.process_instance_key == root.key)
    }

    pub fn node(&self, key: Key) -> Option<&'a Node> {
        self.by_key.get(&key).copied()
    }

    pub fn parent(&self, node: &Node) -> Option<&'a Node> {
        self.node(node.parent_key?)
    }

    /// The nodes in the scope of a node, including that one.
    pub fn siblings(&self, node: &Node) -> impl Iterator<Item = &'a Node> + use<'a> {
        let parent = node.parent_key;
        self.nodes.iter().filter(move |other| other.parent_key == parent)
    }

    pub fn process(&self, node: &Node) -> Option<&Process> {
        self.processes.get(&node.process_definition_key)
    }

    pub fn element(&self, node: &Node) -> Option<&Element> {
        let process = self.process(node)?;
        Some(process.element(process.find(&node.element_id)?))
    }

    /// The variables with which the instance ended.
    pub fn final_variables(&self) -> Object {
        let own = self.assignments.iter().filter(|it| self.root().key == it.scope);
        Object(own.filter_map(|it| Some((it.name.clone(), it.value.clone()?))).collect())
    }
}

fn early_timers(
    database: &Connection,
    instances: &rusqlite::types::Value,
) -> rusqlite::Result<Vec<EarlyTimer>> {
    let sql = format!(
        "SELECT processInstanceKey, elementInstanceKey, elementId, dueDate, overtaken \
         FROM \"early-timers\" WHERE processInstanceKey IN {}",
        items::LIST
    );
    let mut select = database.prepare_cached(&sql)?;
    let timers = select.query_map([instances], |row| {
        Ok(EarlyTimer {
            instance: Key(row.get(0)?),
            owner: Key(row.get(1)?),
            element: row.get(2)?,
            due: row.get(3)?,
            overtaken: serde_json::from_str(&row.get::<_, String>(4)?).unwrap_or_default(),
        })
    })?;
    timers.collect()
}

/// The current and earlier values in these instances; `None` if they exceed the limits.
fn assignments(
    database: &Connection,
    instances: &rusqlite::types::Value,
) -> rusqlite::Result<Option<Vec<Assignment>>> {
    let list = items::LIST;
    let sql = format!(
        "SELECT name, {WHOLE}, revision, scopeKey, setDate, setByElementId, setByCommand, \
           setBeforeKey FROM variables WHERE processInstanceKey IN {list} \
         UNION ALL SELECT v.name, iif(e.isTruncated, NULL, e.value), e.revision, e.scopeKey, \
           e.setDate, e.setByElementId, e.setByCommand, e.setBeforeKey \
           FROM \"earlier-values\" e JOIN variables v USING (variableKey) \
           WHERE e.processInstanceKey IN {list}"
    );
    let mut select = database.prepare_cached(&sql)?;
    let mut rows = select.query([instances, instances])?;
    let mut all = Vec::new();
    let mut bytes = 0;
    while let Some(row) = rows.next()? {
        let value: Option<String> = row.get(1)?;
        bytes += value.as_ref().map_or(0, String::len);
        if all.len() == VALUES_MAX || bytes > BYTES_MAX {
            return Ok(None);
        }
        let number = |at| row.get::<_, Option<i64>>(at).map(Option::unwrap_or_default);
        all.push(Assignment {
            name: row.get(0)?,
            value: value.and_then(|value| serde_json::from_str(&value).ok()),
            revision: number(2)?,
            scope: Key(number(3)?),
            time: number(4)?,
            element: row.get(5)?,
            command: row.get(6)?,
            next_key: number(7)?,
        });
    }
    all.sort_by_key(|it| (it.next_key, it.revision));
    Ok(Some(all))
}
