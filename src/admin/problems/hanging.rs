//! Names the jobs that time out again and again, however many others succeed.

use super::facts::{Facts, list};
use beegate_rest_model::admin::{JobType, State};
use beegate_rest_model::timeouts::JobTimeouts;

/// A single timeout follows any restart of a worker.
const NOTICE_FROM: u32 = 2;
pub(super) const WARNING_FROM: u32 = 3;

pub(super) const NEXT_STEP: &str = "Look at the instance with `beegate instances describe`. Raise the job \
    timeout if the job is only slow, restart the worker if it hangs, and look in its log for a result \
    that was too large. `beegate job-types limit TYPE --timeouts 3` turns such a job into an incident.";

pub(super) const AFTER_REFUSAL: &str = "Make the worker send a smaller or valid result; its log has the \
    broker's reason. `beegate job-types limit TYPE --timeouts 3` turns such a job into an incident.";

/// Those jobs of a type, the one with the most timeouts first.
pub(super) fn jobs<'a>(
    job_type: &'a JobType,
    facts: &Facts,
) -> impl Iterator<Item = &'a JobTimeouts> {
    let may_wait = facts.may_wait.contains(&job_type.report.name.job_type);
    let timed_out = job_type.report.timed_out.iter();
    timed_out.filter(move |job| {
        !may_wait
            && job.timeouts >= NOTICE_FROM
            && (job.is_current() || precedes_standstill(job, job_type))
    })
}

/// Whether no job of the type has finished since this one last timed out, although jobs wait. A job
/// that has taken all slots of its workers gets no further attempt.
fn precedes_standstill(job: &JobTimeouts, JobType { state, report, .. }: &JobType) -> bool {
    matches!(state, State::NoWorker | State::Stalled)
        && report.finished_ms_ago.is_none_or(|age| age >= job.last_ms_ago)
}

/// A sentence about a job that has timed out because its result was refused. If there is a `worst`
/// job, the advice is about that one.
pub(super) fn refusal(job_type: &JobType, worst: Option<&JobTimeouts>) -> Option<String> {
    let current =
        job_type.report.timed_out.iter().filter(|job| worst.is_none() && job.is_current());
    worst.into_iter().chain(current).find_map(|JobTimeouts { job_key, refusal, .. }| {
        Some(format!("The broker refused the result of job {job_key} as {}.", (*refusal)?.reason()))
    })
}

/// The sentences about the `worst` job and the `others`.
pub(super) fn evidence<'a>(
    worst: &JobTimeouts,
    others: impl Iterator<Item = &'a JobTimeouts>,
) -> String {
    let JobTimeouts { job_key, process_instance_key, timeouts, .. } = worst;
    let workers = list(worst.workers.iter().map(|name| format!("'{name}'")));
    let mut evidence = format!(
        "Job {job_key} of instance {process_instance_key} has timed out {timeouts} times, at {workers}."
    );
    let others = list(others.map(|job| &job.process_instance_key));
    if !others.is_empty() {
        evidence += &format!(" Other instances with such a job include {others}.");
    }
    evidence
}
