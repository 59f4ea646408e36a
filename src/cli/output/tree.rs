//! The tree of an instance as text: whole for `describe`, and step by step for `run`.

use std::collections::BTreeSet;

use super::explanation;
use super::terminal::{cell, shortened, table};
use beegate_rest_model::admin::State;
use beegate_rest_model::items::Job;
use beegate_rest_model::job_status::JobTypeStatus;
use beegate_rest_model::tree::{Iteration, Node, TimerWait, Tree, WaitKind};
use beegate_rest_model::{Key, object};

/// Maximum number of characters of an iteration's item.
const ITEM_CHARS: usize = 40;
/// Bounds the indentation that a response can ask for.
const DEPTH_MAX: usize = 1000;
const TRUNCATED: &str = "  the instance has many elements, and not all are shown";

/// A table of the nodes, with the waits below each.
pub(crate) fn text(tree: &Tree, statuses: &[JobTypeStatus]) -> String {
    let rows = table(tree.items.iter().map(|node| {
        object! {
            "element": indent(node.depth) + &name(node) + &item(node),
            "id": node.element_id,
            "type": kind(node),
            "state": node.state,
            "started": node.start_date,
            "key": node.key,
        }
    }));
    let mut rows = rows.split_inclusive('\n');
    // The empty line and the header.
    let mut out: String = rows.by_ref().take(2).collect();
    for (row, node) in rows.zip(&tree.items) {
        out.push_str(row);
        let omitted = Some(node.omitted_children).filter(|count| *count > 0);
        let omitted = omitted.map(|count| format!("{count} of its elements are not shown"));
        for line in waits(tree, node, statuses).into_iter().flatten().chain(omitted) {
            out += &format!("{}  {line}\n", indent(node.depth));
        }
    }
    if tree.is_truncated { out + TRUNCATED + "\n" } else { out }
}

/// The lines of each wait, with the keys by which a command ends it. The first line identifies it.
/// Nulls come first, because they often cause an incident.
fn waits(tree: &Tree, node: &Node, statuses: &[JobTypeStatus]) -> Vec<Vec<String>> {
    let name = name(node);
    let nulls = explanation::nulls(node);
    let mut waits = Vec::from_iter(nulls.chunk_by(|_, next| next.starts_with(' ')).map(Vec::from));
    for incident in &node.incidents {
        let message = cell(&incident.error_message);
        waits.push(vec![format!("{name} has incident {}: {message}", incident.incident_key)]);
    }
    for wait in &node.waits {
        let keys = match &wait.kind {
            WaitKind::Incident { .. } => continue,
            WaitKind::Job { job_key, locked_until: Some(end), .. } => {
                format!(" (job {job_key}, locked until {})", cell(end))
            }
            WaitKind::Job { job_key, retry_at: Some(end), .. } => {
                format!(" (job {job_key}, next attempt not before {})", cell(end))
            }
            WaitKind::Job { job_key, .. } => format!(" (job {job_key})"),
            WaitKind::UserTask { user_task_key: Some(key), .. }
            | WaitKind::UserTask { job_key: Some(key), .. } => format!(" (task {key})"),
            WaitKind::Timer(TimerWait { timer_key: Some(key), due_date, .. }) => {
                format!(" (timer {key}, due {})", cell(due_date))
            }
            _ => String::new(),
        };
        let mut lines = vec![format!("{name} waits for {}{keys}", cell(&wait.text))];
        if let WaitKind::Job { job_type, needs_worker, locked_until: None, .. } = &wait.kind {
            let status = statuses.iter().find(|status| status.job_type == *job_type);
            let obstacle = status.filter(|status| match status.state {
                State::Paused | State::Held => true,
                _ => *needs_worker && status.has_obstacle(),
            });
            lines.extend(obstacle.map(|status| format!("  {}", cell(&status.reason))));
        }
        if let WaitKind::Job { job_key, needs_worker: true, .. } = &wait.kind {
            let job = node.jobs.iter().find(|job| job.job_key == *job_key);
            lines.extend(job.and_then(|job| stand_in(job)));
        }
        if let WaitKind::Timer(_)
        | WaitKind::Job { locked_until: Some(_), .. }
        | WaitKind::Job { retry_at: Some(_), .. } = wait.kind
        {
            lines.extend(tree.stopped_clock.iter().map(|notice| format!("  {}", cell(notice))));
        }
        waits.push(lines);
    }
    waits
}

/// The command that ends the job of a connector or an agent.
fn stand_in(job: &Job) -> Option<String> {
    let (whom, options) = match (job.is_agent(), job.is_connector()) {
        (true, true) => ("agent", "--tool ID=JSON, or --response JSON to end it"),
        (true, false) => ("agent", "--tool ID=JSON, or --complete JSON to end it"),
        (false, true) => ("connector", "--response JSON"),
        (false, false) => return None,
    };
    Some(format!("  To stand in for the {whom}: beegate jobs --key {} {options}", job.job_key))
}

/// What `run` has printed of a tree.
#[derive(Default)]
pub(crate) struct Progress {
    nodes: BTreeSet<Key>,
    waits: BTreeSet<(Key, String)>,
    /// The keys of the last line's node and of those above it, without the instance.
    path: Vec<Key>,
    is_truncated: bool,
}

impl Progress {
    /// The lines for what is new. Where they continue another branch than the last line, the nodes
    /// above them are repeated.
    pub(crate) fn advance(&mut self, tree: &Tree, statuses: &[JobTypeStatus]) -> Vec<String> {
        let known = std::mem::take(&mut self.waits);
        let mut lines = Vec::new();
        let mut path: Vec<&Node> = Vec::new();
        for node in &tree.items {
            path.truncate(node.depth.saturating_sub(1));
            path.extend((node.depth > 0).then_some(node));
            let mut waits = waits(tree, node, statuses);
            self.waits.extend(waits.iter().map(|wait| (node.key, wait[0].clone())));
            waits.retain(|wait| !known.contains(&(node.key, wait[0].clone())));
            let is_new = self.nodes.insert(node.key);
            if !is_new && waits.is_empty() {
                continue;
            }
            let shared = path.iter().zip(&self.path).take_while(|(new, old)| new.key == **old);
            for above in &path[shared.count()..] {
                let again = if is_new && above.key == node.key { "" } else { ", continued" };
                lines.push(format!("{}{}{again}", indent(above.depth), step(above)));
            }
            self.path = path.iter().map(|node| node.key).collect();
            lines.extend(waits.iter().flatten().map(|line| indent(node.depth) + "  " + line));
        }
        if tree.is_truncated && !std::mem::replace(&mut self.is_truncated, true) {
            lines.push(TRUNCATED.to_owned());
        }
        lines
    }
}

/// The line of `run` for a node: its name and type, and its id if that differs.
fn step(node: &Node) -> String {
    let id = if node.name == node.element_id { "" } else { &format!(" {}", node.element_id) };
    let instance = if node.r#type == "PROCESS" { &format!(", instance {}", node.key) } else { "" };
    cell(&format!("{} ({}{id}){instance}{}{}", node.name, kind(node), counter(node), item(node)))
}

/// The name, with the counter of an iteration.
pub(crate) fn name(node: &Node) -> String {
    cell(&node.name) + &counter(node)
}

fn counter(node: &Node) -> String {
    let counter = node.iteration.as_ref().and_then(|iteration| iteration.counter);
    counter.map(|counter| format!(" #{counter}")).unwrap_or_default()
}

/// The input element of an iteration, to follow its name.
fn item(node: &Node) -> String {
    let Some(Iteration { variable: Some(name), item: Some(item), .. }) = &node.iteration else {
        return String::new();
    };
    format!(", {name} = {}", shortened(cell(item), ITEM_CHARS))
}

fn kind(node: &Node) -> String {
    node.r#type.to_lowercase().replace('_', " ").replace("multi ", "multi-")
}

fn indent(depth: usize) -> String {
    "  ".repeat(depth.min(DEPTH_MAX))
}
