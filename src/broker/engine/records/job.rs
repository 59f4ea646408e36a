//! The records of jobs: which lifecycle steps an event stands for.

use crate::records::change::{Change, JobStep};
use crate::state::{Event, Job, JobState, ListenerEvent, State};
use beegate_bpmn::TaskEvent;
use beegate_model::Key;

/// A step after which the job is as given.
pub fn step(state: &State, job: Job, step: JobStep) -> Change {
    Change::Job {
        owner: state.owner(job.process_instance, job.key),
        job: Box::new(job),
        step,
        variables: None,
    }
}

/// Passes the steps that an event stands for to `push`. `state` is the state before the event.
pub fn changes(state: &State, event: &Event, mut push: impl FnMut(Change)) {
    if let Event::JobCreated { job } = event {
        return push(step(state, (**job).clone(), JobStep::Created));
    }
    let mut changed = |key: Key, kind: Option<JobStep>, change: &dyn Fn(&mut Job)| {
        if let Some((job, kind)) = state.jobs.get(key).zip(kind) {
            let mut job = job.clone();
            change(&mut job);
            push(step(state, job, kind));
        }
    };
    match event {
        Event::JobsActivated { keys, worker, deadline, .. } => {
            for key in keys {
                changed(*key, Some(JobStep::Activated), &|job| {
                    (job.worker, job.deadline) = (worker.clone(), Some(*deadline));
                });
            }
        }
        Event::JobActivatable { key } => {
            changed(*key, state.jobs.get(*key).and_then(reactivation), &|_| {});
        }
        Event::JobFailed { key, retries, message, backoff_ms, recurs_at } => {
            changed(*key, Some(JobStep::Failed), &|job| {
                (job.retries, job.backoff_ms, job.recurs_at) = (*retries, *backoff_ms, *recurs_at);
                job.error_message.clone_from(message);
            });
        }
        Event::JobErrorThrown { key, code, message } => {
            changed(*key, Some(JobStep::ErrorThrown), &|job| {
                job.error_code.clone_from(code);
                job.error_message.clone_from(message);
            });
        }
        Event::JobUpdated { key, retries, deadline, priority } => {
            let kinds = [
                retries.map(|_| JobStep::RetriesUpdated),
                deadline.map(|_| JobStep::TimeoutUpdated),
                priority.map(|_| JobStep::PriorityUpdated),
            ];
            for kind in kinds {
                changed(*key, kind, &|job| {
                    job.priority = priority.unwrap_or(job.priority);
                    job.retries = retries.unwrap_or(job.retries);
                    job.deadline = deadline.or(job.deadline);
                });
            }
        }
        Event::JobCanceled { key, .. } => changed(*key, Some(JobStep::Canceled), &|_| {}),
        Event::JobRemoved { key, .. } => {
            changed(*key, state.jobs.get(*key).map(|job| removal(state, job)), &|_| {});
        }
        _ => {}
    }
}

/// Why a job becomes activatable again. The resolution of its incident is no step of the job.
fn reactivation(job: &Job) -> Option<JobStep> {
    match job.state {
        JobState::Activated => Some(JobStep::TimedOut),
        _ => job.backoff_end().map(|_| JobStep::Recurred),
    }
}

/// Why a job is removed.
fn removal(state: &State, job: &Job) -> JobStep {
    // These run while their element terminates. Only `JobCanceled` cancels them.
    let is_part_of_termination = matches!(
        job.listener,
        Some(ListenerEvent::Cancel | ListenerEvent::Task(TaskEvent::Canceling))
    );
    if state.is_ending(job.element_instance) && !is_part_of_termination {
        JobStep::Canceled
    } else if job.state == JobState::ErrorThrown {
        JobStep::Caught
    } else {
        JobStep::Completed
    }
}
