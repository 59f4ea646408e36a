//! What is stored about an instance and those that it called, as far as a test case needs it.

use std::collections::{HashMap, HashSet};

use jiff::Timestamp;
use rusqlite::Connection;
use serde_json::{Map, Value as Json};

use super::super::items::{self, array, key_of, string};
use super::super::models::Processes;
use crate::search::paging;
use crate::search::query::{Condition, QueryResult};
use crate::search::tables::{CORRELATED_MESSAGES, INCIDENTS, PROCESS_INSTANCES, SEQUENCE_FLOWS};
use crate::search::values::WHOLE;
use beegate_bpmn::{Element, Process};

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
    pub scope: String,
    pub time: i64,
    /// The id of the element that set it.
    pub element: Option<String>,
    /// The command that set it, or made the element do so.
    pub command: Option<String>,
    /// The partition's next key at that moment.
    pub next_key: i64,
}

/// The history of a completed instance.
pub struct History<'a> {
    /// The nodes of its tree, the instance first.
    pub nodes: &'a [Json],
    by_key: HashMap<&'a str, &'a Json>,
    /// By definition key.
    processes: HashMap<&'a str, Process>,
    /// Oldest first.
    pub assignments: Vec<Assignment>,
    /// Oldest first.
    pub correlations: Vec<Json>,
    pub incidents: Vec<Json>,
    /// The flows that were taken, each with its process instance.
    pub flows: HashSet<(String, String)>,
}

/// A date field in milliseconds; 0 if it is null.
pub fn time(date: &Json) -> i64 {
    string(date).parse().map_or(0, |time: Timestamp| time.as_millisecond())
}

impl<'a> History<'a> {
    pub fn read(database: &Connection, tree: &'a Json) -> QueryResult<Result<Self, Unfit>> {
        let nodes = array(&tree["items"]);
        let instances = nodes.iter().filter(|node| node["type"] == "PROCESS");
        let keys = items::list(instances.clone().filter_map(|node| key_of(&node["key"])));
        let all = |table| {
            let sql = format!("t.processInstanceKey IN {}", items::LIST);
            paging::items(database, table, Condition::new(sql, [keys.clone()]))
        };
        let is_called = all(&PROCESS_INSTANCES)?.iter().any(|instance| {
            instance["processInstanceKey"] == nodes[0]["key"]
                && !instance["parentProcessInstanceKey"].is_null()
        });
        let unfit = |reason: &str| Ok(Err(reason.to_owned()));
        if is_called {
            return unfit("another instance called it; choose that one");
        } else if nodes[0]["state"] != "COMPLETED" {
            return unfit("it has not completed");
        } else if tree["isTruncated"] == true {
            return unfit("it has too many elements");
        }
        let (mut models, mut processes) = (Processes::new(database), HashMap::new());
        for instance in instances {
            let Some(process) = models.of(instance)? else {
                return unfit("the model of a process is no longer stored");
            };
            let definition = string(&instance["processDefinitionKey"]);
            processes.entry(definition).or_insert_with(|| process.clone());
        }
        let Some(assignments) = assignments(database, &keys)? else {
            return unfit("its variables are too many or too large");
        };
        let mut correlations = all(&CORRELATED_MESSAGES)?;
        correlations.sort_by_key(|it| (time(&it["correlationTime"]), key_of(&it["messageKey"])));
        let flow = |it: &Json| {
            (string(&it["processInstanceKey"]).to_owned(), string(&it["elementId"]).to_owned())
        };
        Ok(Ok(Self {
            nodes,
            by_key: nodes.iter().map(|node| (string(&node["key"]), node)).collect(),
            processes,
            assignments,
            correlations,
            incidents: all(&INCIDENTS)?,
            flows: all(&SEQUENCE_FLOWS)?.iter().map(flow).collect(),
        }))
    }

    pub fn root(&self) -> &'a Json {
        &self.nodes[0]
    }

    /// The elements of the instance itself.
    pub fn own_elements(&self) -> impl Iterator<Item = &'a Json> + use<'a> {
        let root = self.root();
        self.nodes[1..].iter().filter(|node| node["processInstanceKey"] == root["key"])
    }

    pub fn node(&self, key: &str) -> Option<&'a Json> {
        self.by_key.get(key).copied()
    }

    pub fn parent(&self, node: &Json) -> Option<&'a Json> {
        self.node(node["parentKey"].as_str()?)
    }

    pub fn process(&self, node: &Json) -> Option<&Process> {
        self.processes.get(string(&node["processDefinitionKey"]))
    }

    pub fn element(&self, node: &Json) -> Option<&Element> {
        let process = self.process(node)?;
        Some(process.element(process.find(string(&node["elementId"]))?))
    }

    /// The variables with which the instance ended.
    pub fn final_variables(&self) -> Map<String, Json> {
        let own = self.assignments.iter().filter(|it| self.root()["key"] == it.scope);
        own.filter_map(|it| Some((it.name.clone(), it.value.clone()?))).collect()
    }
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
    let (mut all, mut bytes) = (Vec::new(), 0);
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
            scope: number(3)?.to_string(),
            time: number(4)?,
            element: row.get(5)?,
            command: row.get(6)?,
            next_key: number(7)?,
        });
    }
    all.sort_by_key(|it| (it.next_key, it.revision));
    Ok(Some(all))
}
