//! The embedded broker's tree of an instance, as text: whole for `describe`, and step by step for
//! `run`. Its nodes are in depth-first order, and the first is the instance.

use std::collections::BTreeSet;
use std::sync::Once;

use serde_json::{Value, json};

use super::connection::Client;
use super::error::CallError;
use super::output::{field, list, table, warn};
use super::search::if_served;

/// Maximum number of job types in one request for their status.
const TYPES_MAX: usize = 200;
/// Maximum number of characters of an iteration's item.
const ITEM_CHARS: usize = 40;

/// An instance with its elements and the instances that it has called.
pub(super) struct Tree {
    nodes: Vec<Value>,
    is_truncated: bool,
    /// The status of each job type for which a worker is needed.
    statuses: Vec<Value>,
}

/// What the gateway knows about the workers and rules of job types. That only adds to other
/// output, so a failure is a warning. It is given once, because `run` keeps asking.
pub(super) async fn job_statuses(client: &Client, types: &[&str], tenant: &Value) -> Vec<Value> {
    static WARNING: Once = Once::new();
    if types.is_empty() {
        return Vec::new();
    }
    let request = json!({"jobTypes": types, "tenantId": tenant});
    match if_served(client.post("/v2/job-types/status", &request).await) {
        Ok(response) => response.map_or_else(Vec::new, |it| list(&it["items"]).to_vec()),
        Err(error) => {
            WARNING.call_once(|| warn(format!("cannot determine why jobs wait: {error}")));
            Vec::new()
        }
    }
}

/// An element's name with its type, and with its id if that differs.
pub(super) fn heading(element: &Value, name: &str) -> String {
    let (kind, id) = (kind(element), field(element, "elementId"));
    if name == id { format!("{name} ({kind})") } else { format!("{name} ({kind} {id})") }
}

impl Tree {
    /// `None` in front of a cluster.
    pub(super) async fn fetch(client: &Client, key: i64) -> Result<Option<Self>, CallError> {
        match if_served(client.get(&format!("/v2/process-instances/{key}/tree")).await)? {
            Some(response) => Ok(Some(Self::new(client, &response).await)),
            None => Ok(None),
        }
    }

    /// Takes the broker's response, and asks the gateway why its jobs have no worker.
    pub(super) async fn new(client: &Client, response: &Value) -> Self {
        let nodes = list(&response["items"]);
        let waits = nodes.iter().flat_map(|node| list(&node["waits"]));
        let unserved = waits.filter(|wait| wait["needsWorker"] == true);
        let types: BTreeSet<&str> = unserved.filter_map(|wait| wait["jobType"].as_str()).collect();
        let types: Vec<&str> = types.into_iter().take(TYPES_MAX).collect();
        let statuses = job_statuses(client, &types, &response["items"][0]["tenantId"]).await;
        Self { nodes: nodes.to_vec(), is_truncated: response["isTruncated"] == true, statuses }
    }

    pub(super) fn root(&self) -> &Value {
        self.nodes.first().unwrap_or(&Value::Null)
    }

    /// The name of the node with this key.
    pub(super) fn name_of(&self, key: &str) -> Option<String> {
        self.nodes.iter().find(|node| node["key"] == key).map(name)
    }

    /// Appends a table of the nodes, with the waits below each.
    pub(super) fn write(&self, out: &mut String) {
        let row = |node: &Value| {
            let [id, state, started, key] =
                ["elementId", "state", "startDate", "key"].map(|name| field(node, name));
            [indent(depth(node)) + &name(node) + &item(node), id, kind(node), state, started, key]
        };
        let mut rows = String::new();
        let header = ["element", "id", "type", "state", "started", "key"];
        table(&mut rows, header, self.nodes.iter().map(row));
        let mut rows = rows.split_inclusive('\n');
        // The empty line and the header.
        out.extend(rows.by_ref().take(2));
        for (row, node) in rows.zip(&self.nodes) {
            out.push_str(row);
            let omitted = node["omittedChildren"].as_u64().filter(|count| *count > 0);
            let omitted = omitted.map(|count| format!("{count} of its elements are not shown"));
            for line in self.waits(node).into_iter().flatten().chain(omitted) {
                out.push_str(&format!("{}{line}\n", indent(depth(node) + 1)));
            }
        }
    }

    /// The lines of each wait. The first identifies it.
    fn waits(&self, node: &Value) -> Vec<Vec<String>> {
        let name = name(node);
        let incidents = list(&node["incidents"]).iter().map(|incident| {
            let [key, message] = ["incidentKey", "errorMessage"].map(|name| field(incident, name));
            vec![format!("{name} has incident {key}: {message}")]
        });
        let waits = list(&node["waits"]).iter().filter(|wait| wait["kind"] != "INCIDENT");
        let waits = waits.map(|wait| {
            let mut lines = vec![format!("{name} waits for {}{}", field(wait, "text"), keys(wait))];
            let status = self.statuses.iter().find(|it| it["jobType"] == wait["jobType"]);
            let status = status.filter(|it| wait["needsWorker"] == true && it["state"] != "READY");
            lines.extend(status.map(|status| format!("  {}", field(status, "reason"))));
            lines
        });
        incidents.chain(waits).collect()
    }
}

/// What `run` has printed of a tree.
#[derive(Default)]
pub(super) struct Progress {
    nodes: BTreeSet<String>,
    waits: BTreeSet<(String, String)>,
    /// The keys of the last line's node and of those above it, without the instance.
    path: Vec<String>,
    is_truncated: bool,
}

impl Progress {
    /// The lines for what is new. Where they continue another branch than the last line, the nodes
    /// above them are repeated.
    pub(super) fn advance(&mut self, tree: &Tree) -> Vec<String> {
        let (mut lines, mut waits) = (Vec::new(), BTreeSet::new());
        let mut path: Vec<&Value> = Vec::new();
        for node in &tree.nodes {
            let key = field(node, "key");
            path.truncate(depth(node).saturating_sub(1));
            path.extend((depth(node) > 0).then_some(node));
            let mut new_waits = tree.waits(node);
            waits.extend(new_waits.iter().map(|wait| (key.clone(), wait[0].clone())));
            new_waits.retain(|wait| !self.waits.contains(&(key.clone(), wait[0].clone())));
            let is_new = self.nodes.insert(key.clone());
            if !is_new && new_waits.is_empty() {
                continue;
            }
            let keys: Vec<String> = path.iter().map(|node| field(node, "key")).collect();
            let shared = keys.iter().zip(&self.path).take_while(|(new, old)| new == old).count();
            for (above, its_key) in path.iter().zip(&keys).skip(shared) {
                let again = if is_new && *its_key == key { "" } else { ", continued" };
                lines.push(format!("{}{}{again}", indent(depth(above)), step(above)));
            }
            self.path = keys;
            let below = indent(depth(node) + 1);
            lines.extend(new_waits.iter().flatten().map(|line| format!("{below}{line}")));
        }
        if tree.is_truncated && !std::mem::replace(&mut self.is_truncated, true) {
            lines.push("  the instance has many elements, and not all are shown".to_owned());
        }
        self.waits = waits;
        lines
    }
}

/// The line of `run` for a node.
fn step(node: &Value) -> String {
    let heading = heading(node, &field(node, "name"));
    match &node["iteration"]["counter"] {
        _ if node["type"] == "PROCESS" => format!("{heading}, instance {}", field(node, "key")),
        Value::Null => heading,
        counter => format!("{heading} #{counter}{}", item(node)),
    }
}

/// The name, with the counter of an iteration.
fn name(node: &Value) -> String {
    match &node["iteration"]["counter"] {
        Value::Null => field(node, "name"),
        counter => format!("{} #{counter}", field(node, "name")),
    }
}

/// The input element of an iteration, to follow its name.
fn item(node: &Value) -> String {
    let iteration = &node["iteration"];
    if iteration["item"].is_null() {
        return String::new();
    }
    let mut item = field(iteration, "item");
    if let Some((end, _)) = item.char_indices().nth(ITEM_CHARS) {
        item.replace_range(end.., "…");
    }
    format!(
        ", {} = {item}",
        iteration["variable"].as_str().map_or("item".into(), |_| field(iteration, "variable"))
    )
}

/// The keys with which a command ends a wait.
fn keys(wait: &Value) -> String {
    let [job, task, timer, due] =
        ["jobKey", "userTaskKey", "timerKey", "dueDate"].map(|name| field(wait, name));
    match wait["kind"].as_str() {
        Some("JOB") => format!(" (job {job})"),
        Some("USER_TASK") if wait["userTaskKey"].is_null() => format!(" (task {job})"),
        Some("USER_TASK") => format!(" (task {task})"),
        Some("TIMER") => format!(" (timer {timer}, due {due})"),
        _ => String::new(),
    }
}

fn kind(element: &Value) -> String {
    field(element, "type").to_lowercase().replace('_', " ").replace("multi ", "multi-")
}

fn depth(node: &Value) -> usize {
    /// Bounds the indentation that a response can ask for.
    const DEPTH_MAX: u64 = 1000;
    node["depth"].as_u64().unwrap_or_default().min(DEPTH_MAX) as usize
}

fn indent(depth: usize) -> String {
    "  ".repeat(depth)
}
