//! Where the time of each task in a tree went, from the attempts that the gateways have recorded.

use std::collections::{BTreeSet, HashMap};

use futures::{StreamExt as _, stream};

use crate::{Failure as _, Rest, job_wait};
use beegate_model::{Millis, UtcTime};
use beegate_rest_model::Key;
use beegate_rest_model::attempts::AttemptOutcome::{
    Completed, Error, NoResult, Returned, Running, TimedOut,
};
use beegate_rest_model::attempts::{Attempt, Attempts, MissingGateway, TaskTimes};
use beegate_rest_model::items::USER_TASK_JOB;
use beegate_rest_model::tree::{Node, Tree, WaitKind};

/// Maximum number of a tree's instances whose attempts are read. Each asks the whole fleet.
const INSTANCES_MAX: usize = 20;
/// How many of those are read at a time.
const CONCURRENT: usize = 5;
/// Maximum number of attempts that a task lists.
const LISTED_MAX: usize = 20;
const ENDED_EARLIER: &str = "its element ended without a result that beegate saw";

/// Adds the times of each task, and notices about what is missing. Only if the tree `is_searched`
/// can the attempts add to what its jobs wait for.
pub async fn add_times(rest: &impl Rest, tree: &mut Tree, is_searched: bool, now: Millis) {
    let mut instances = Vec::from_iter(tree.items.iter().filter(|node| node.r#type == "PROCESS"));
    instances.sort_by_key(|node| (node.depth > 0, node.end_date.is_some()));
    let mut keys = Vec::from_iter(instances.iter().map(|node| node.key));
    let mut notices = BTreeSet::new();
    if keys.len() > INSTANCES_MAX {
        notices.insert(format!("Attempts are shown only for {INSTANCES_MAX} of the instances."));
        keys.truncate(INSTANCES_MAX);
    }
    let read = async |key| (key, rest.get(&format!("process-instances/{key}/attempts")).await);
    let mut responses = stream::iter(keys).map(read).buffered(CONCURRENT);
    while let Some((key, response)) = responses.next().await {
        match response {
            Ok(attempts) => {
                let nodes = tree.items.iter_mut().filter(|node| node.process_instance_key == key);
                notices.extend(assign(attempts, nodes, is_searched, now));
            }
            Err(error) => {
                let status = error.response().map(|(status, _)| status.to_string());
                let cause = status.as_deref().unwrap_or("no usable response");
                notices.insert(format!("The gateway did not report some attempts: {cause}."));
            }
        }
    }
    tree.attempt_notices = Vec::from_iter(notices);
}

/// Gives the nodes of one instance their attempts, and returns the notices that concern them.
fn assign<'a>(
    Attempts { items, complete_since, missing_gateways, notice }: Attempts,
    nodes: impl Iterator<Item = &'a mut Node>,
    is_searched: bool,
    now: Millis,
) -> Vec<String> {
    let mut by_element = HashMap::<Key, Vec<Attempt>>::new();
    for attempt in items {
        by_element.entry(attempt.element_instance_key).or_default().push(attempt);
    }
    let mut has_tasks = false;
    let mut has_older_tasks = false;
    for node in nodes {
        let attempts = by_element.remove(&node.key).unwrap_or_default();
        let needs_worker = matches!(&*node.r#type, "SERVICE_TASK" | "SEND_TASK")
            || node.jobs.iter().any(|job| job.r#type != USER_TASK_JOB);
        if attempts.is_empty() && !needs_worker {
            continue;
        }
        if is_searched {
            name_workers(node, &attempts, now);
        }
        let is_older = node.start_date.as_deref().and_then(time) < time(&complete_since);
        // A job that the fleet neither has nor has finished may have gone through another gateway.
        let is_accounted_for = notice.is_none()
            || attempts.last().is_some_and(|it| matches!(it.outcome, Running | Completed | Error));
        let is_complete = is_accounted_for && !is_older && missing_gateways.is_empty();
        node.times = Some(times(node, attempts, is_complete, now));
        has_tasks = true;
        has_older_tasks |= is_older;
    }
    let mut notices = Vec::new();
    if has_older_tasks {
        notices.push(format!("Attempts that began before {complete_since} may be missing."));
    }
    if has_tasks {
        notices.extend(missing_gateways.iter().map(|MissingGateway { member_id, reason }| {
            format!("The attempts of the gateway '{member_id}' are missing: {reason}.")
        }));
        notices.extend(notice);
    }
    notices
}

fn time(text: &str) -> Option<Millis> {
    UtcTime::parse(text).map(UtcTime::millis)
}

/// A node has worked during its attempts, and waited for the rest of its time. Only durations are
/// subtracted, because the node's dates are by a broker's clock and the attempts' by a gateway's.
fn times(node: &Node, mut attempts: Vec<Attempt>, is_complete: bool, now: Millis) -> TaskTimes {
    let end = node.end_date.as_deref().and_then(time);
    end_with_elements(&mut attempts, |_| node.end_date.as_deref());
    let delivered = attempts.iter().filter(|attempt| attempt.outcome != Returned);
    let working: i64 = delivered.map(|attempt| attempt.duration_ms).sum();
    // A task that has ended without a recorded attempt may have been done elsewhere.
    let is_known = !attempts.is_empty() || end.is_none();
    let start = node.start_date.as_deref().and_then(time);
    let total = start.map(|start| (end.unwrap_or(now) - start).0);
    let total = total.filter(|total| is_known && *total >= 0);
    let omitted_attempts = attempts.len().saturating_sub(LISTED_MAX);
    TaskTimes {
        waiting_ms: total.map(|total| (total - working).max(0)),
        working_ms: (is_known && (is_complete || !attempts.is_empty())).then_some(working),
        is_complete,
        attempts: attempts.split_off(omitted_attempts),
        omitted_attempts,
    }
}

/// Ends the attempts that have outlasted their element, as after a cancellation, of which a gateway
/// does not learn. `end_of` has the end date of an element instance.
pub fn end_with_elements<'a>(attempts: &mut [Attempt], end_of: impl Fn(Key) -> Option<&'a str>) {
    let mut attempted = BTreeSet::new();
    for attempt in attempts.iter_mut().rev() {
        // The next attempt proves that an earlier one has timed out, whatever the clocks say.
        let is_last = attempted.insert(attempt.element_instance_key);
        let Some(end_date) = end_of(attempt.element_instance_key) else { continue };
        let Some((start, end)) = time(&attempt.start_time).zip(time(end_date)) else { continue };
        let lasted_ms = (end - start).0;
        let is_cut_short = is_last && lasted_ms < attempt.duration_ms;
        if attempt.outcome == Running || (attempt.outcome == TimedOut && is_cut_short) {
            attempt.outcome = NoResult;
            attempt.duration_ms = lasted_ms.min(attempt.duration_ms).max(0);
            attempt.end_time = Some(end_date.to_owned());
            (attempt.deadline, attempt.broker_deadline) = (None, None);
            attempt.note = Some(ENDED_EARLIER.to_owned());
        }
    }
}

/// Corrects the waits for jobs that a worker has, which a cluster's search does not show.
fn name_workers(node: &mut Node, attempts: &[Attempt], now: Millis) {
    for wait in &mut node.waits {
        let WaitKind::Job { job_key, needs_worker: true, .. } = wait.kind else { continue };
        let mut own = attempts.iter().filter(|attempt| attempt.job_key == job_key);
        if let Some(job) = node.jobs.iter().find(|job| job.job_key == job_key)
            && let Some(Attempt { worker, broker_deadline: Some(began_with), deadline: Some(deadline), .. }) = own.next_back()
            // With this deadline, the search knows the attempt, and has seen it end.
            && job.deadline.as_deref().and_then(time) != time(began_with)
        {
            let timeouts = own.filter(|attempt| attempt.outcome == TimedOut).count();
            let recorded = job_wait::Attempts {
                locked_until: time(deadline),
                retry_at: None,
                timeouts: timeouts.try_into().unwrap_or(u32::MAX),
            };
            *wait = job_wait::of(job, Some(worker), Some(&recorded), false, now);
        }
    }
}
