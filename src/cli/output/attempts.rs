//! The times and attempts of a tree's tasks, as text.

use super::terminal::{cell, counted, table};
use super::tree::name;
use super::workers::duration;
use beegate_rest_model::attempts::{Attempt, TaskTimes};
use beegate_rest_model::object;
use beegate_rest_model::tree::Tree;

/// A table of the tasks with the attempts below each, and then the notices.
pub(crate) fn text(tree: &Tree) -> String {
    let tasks = tree.items.iter().filter_map(|node| Some((node, node.times.as_ref()?)));
    let rows = table(tasks.clone().map(|(node, times)| {
        let time = |ms: Option<i64>, bound: &str| match ms {
            None => "unknown".to_owned(),
            Some(ms) if times.is_complete => span(ms),
            Some(ms) => format!("{bound} {}", span(ms)),
        };
        let count = times.attempts.len() + times.omitted_attempts;
        object! {
            "task": name(node),
            "waited": time(times.waiting_ms, "at most"),
            "worked": time(times.working_ms, "at least"),
            "attempts": if count == 0 { "none recorded".to_owned() } else { count.to_string() },
        }
    }));
    let mut rows = rows.split_inclusive('\n');
    // The empty line and the header.
    let mut out: String = rows.by_ref().take(2).collect();
    for (row, (_, TaskTimes { attempts, omitted_attempts, .. })) in rows.zip(tasks) {
        out.push_str(row);
        if *omitted_attempts > 0 {
            out += &format!("  {}\n", counted(*omitted_attempts, "earlier attempt"));
        }
        out.extend(attempts.iter().map(line));
    }
    out.extend(tree.attempt_notices.iter().map(|notice| cell(notice) + "\n"));
    out
}

fn line(Attempt { start_time, worker, outcome, duration_ms, note, .. }: &Attempt) -> String {
    let outcome = cell(outcome).replace('_', " ");
    let note = note.as_ref().map(|note| format!(" ({})", cell(note))).unwrap_or_default();
    format!("  {}  {}: {outcome}, {}{note}\n", cell(start_time), cell(worker), span(*duration_ms))
}

fn span(ms: i64) -> String {
    match ms {
        ..1_000 => format!("{ms}ms"),
        1_000..60_000 => format!("{}.{}s", ms / 1_000, ms % 1_000 / 100),
        _ => duration(ms),
    }
}
