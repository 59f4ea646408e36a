//! Circuit breakers and grace periods: the retries of a protected job type wait in the brokers.
//!
//! A breaker never stops activation. It judges each activated job by what the job's record says,
//! which also works when the job's failure has passed another gateway. ADR 0019 has the reasons.
//!
//! 1. A breaker opens when `after` different jobs have failed since one was completed. Each tenant
//!    has one, and so has each task. The fleet counts together.
//! 2. While one is open, new jobs still get their first attempt. A job that has failed is *held*: it
//!    goes back to its broker with a backoff and unchanged retries.
//! 3. That backoff is a tenth of the time that the breaker has been open, from 5 to 60 s. It is
//!    longer if more than `rate` jobs a second would come back under the whole rule.
//! 4. At most every 5 s, the held jobs take turns at a *free attempt*: the worker sees one retry
//!    more than the job has, so its failure costs none.
//! 5. The first completed job closes the breaker. The others follow as their backoffs end.
//! 6. While both of its breakers are closed, a failed job waits 5 s before its last retry, so that
//!    they have time to open.
//! 7. During a *grace period*, that retry is a free attempt, after waits that double up to 60 s, or
//!    after its worker's own backoff. Both keep to `rate` too. Each gateway counts from when it first
//!    applies rule 6 to the job, so no restart and no lost message can end the period early.
//!
//! `breakers` finds the job rule, and `protected` judges the job. It uses a `circuit` for each
//! breaker, the `schedule` for the rate, and its memory of `failed_jobs`.
//!
//! BPMN errors and timeouts neither open nor close a breaker. Each gateway applies rules 3 and 4 by
//! itself. If a worker sends its own backoff, its job is held only when it has one retry left. A
//! restarted gateway reopens a breaker when it sees a held job, and the waits start at 5 s again.
//! If held jobs are no longer activated, as under a pause, the breaker shows as closed after a
//! minute. If the command that holds a job fails, the job stays locked until its timeout.
//! If a worker fails a job without lowering its retries, each free attempt gives it one more.

mod breakers;
mod circuit;
mod evidence;
mod failed_jobs;
mod job;
mod protected;
mod schedule;
#[cfg(test)]
mod tests;

pub use beegate_rest_model::items::{HELD, IN_GRACE, NO_MESSAGE, split_error};
pub use breakers::Breakers;
pub(crate) use evidence::Evidence;
pub use job::{JobFacts, Verdict};
pub(crate) use protected::Activity;
pub use protected::Protection;
