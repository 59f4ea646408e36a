//! What an open job without an incident waits for.
//!
//! A cluster's search shows failures and timeouts, but neither activations nor backoffs. The embedded
//! broker records those too.

use beegate_model::{Millis, UtcTime};
use beegate_rest_model::items::{Delay, Job, NO_MESSAGE, split_error};
use beegate_rest_model::tree::{Wait, WaitKind};

/// What is known about the attempts at a job.
#[derive(Clone, Copy, Default)]
pub struct Attempts {
    /// Set while a worker has it.
    pub locked_until: Option<Millis>,
    /// Set during a backoff.
    pub retry_at: Option<Millis>,
    /// How many of its locks have expired.
    pub timeouts: u32,
}

/// Whether a worker may have a job, so that a command must leave it alone.
pub fn may_be_locked(job: &Job, now: Millis) -> bool {
    job.state != "FAILED" && deadline(job) > Some(now)
}

fn deadline(job: &Job) -> Option<Millis> {
    Some(UtcTime::parse(job.deadline.as_deref()?)?.millis())
}

/// The end of a job's lock, if its search proves one. A failure keeps the old deadline,
/// and so do the updates after it. After a timeout, it may seem current if the cluster's clock is ahead.
fn locked_until(job: &Job, now: Millis) -> Option<Millis> {
    let deadline = deadline(job)?;
    let is_current = matches!(job.state.as_str(), "CREATED" | "TIMEOUT_UPDATED");
    (is_current && deadline > now).then_some(deadline)
}

/// `recorded` is `None` on a cluster, unless a gateway has the running attempt.
pub(crate) fn of(
    job: &Job,
    worker: Option<&str>,
    recorded: Option<&Attempts>,
    is_suspended: bool,
    now: Millis,
) -> Wait {
    let searched = Attempts { locked_until: locked_until(job, now), ..Attempts::default() };
    let Attempts { locked_until, retry_at, timeouts } = *recorded.unwrap_or(&searched);
    let (delay, error) = split_error(job.error_message.as_deref().unwrap_or_default());
    let was_held = delay == Some(Delay::Breaker);
    let has_failed = !error.is_empty() || job.state == "FAILED" || retry_at.is_some();

    let listener = if job.is_listener() { "listener " } else { "" };
    let its_job = format!("its {listener}job of type '{}'", job.r#type);
    let mut parts = Vec::new();
    if is_suspended {
        parts.push(format!("the resumption of its instance, which is suspended with {its_job}"));
    } else if locked_until.is_some() {
        parts.push(match worker.unwrap_or_default() {
            "" => format!("the worker that has {its_job}"),
            worker => format!("the worker '{worker}', which has {its_job}"),
        });
    } else if retry_at.is_some() && was_held {
        parts.push(format!("the circuit breaker, which holds {its_job}"));
    } else if retry_at.is_some() {
        parts.push(format!("the end of the backoff of {its_job}"));
    } else {
        parts.push(if recorded.is_none() && has_failed {
            format!("the next attempt at {its_job}, which may be in a backoff or running")
        } else {
            format!("a worker for {its_job}")
        });
        if was_held {
            parts.push("the circuit breaker has held it".to_owned());
        }
    }
    if delay == Some(Delay::GracePeriod) && locked_until.is_none() {
        parts.push("beegate has delayed it in its grace period".to_owned());
    }
    match timeouts {
        0 if recorded.is_none() && job.state == "TIMED_OUT" => {
            parts.push("an attempt has timed out".to_owned());
        }
        0 => {}
        1 => parts.push("1 attempt has timed out".to_owned()),
        _ => parts.push(format!("{timeouts} attempts have timed out")),
    }
    if has_failed || timeouts > 0 || job.state == "TIMED_OUT" {
        let noun = if job.retries == 1 { "retry" } else { "retries" };
        parts.push(format!("{} {noun} left", job.retries));
    }
    if has_failed {
        parts.push(format!("last error: {}", if error.is_empty() { NO_MESSAGE } else { error }));
    }

    let date = |at: Millis| UtcTime::from_millis(at).map(|at| format!("{at:.3}"));
    let kind = WaitKind::Job {
        job_key: job.job_key,
        job_type: job.r#type.clone(),
        needs_worker: !is_suspended && locked_until.is_none() && retry_at.is_none(),
        is_connector: Some(job.is_connector()),
        locked_until: locked_until.and_then(date),
        retry_at: retry_at.and_then(date),
    };
    Wait { text: parts.join("; "), kind }
}
