//! Spans of jobs, which belong to the trace of their process instance and not to a call.

use std::time::Duration;

use super::trace::Trace;
use beegate_model::{Key, Millis};

/// Something that happened to a job.
#[derive(Clone, Debug)]
pub struct JobSpan {
    /// The trace in the job's variables.
    pub trace: Trace,
    /// What happened, such as `activate`.
    pub operation: &'static str,
    /// Whether that is a failure.
    pub failed: bool,
    /// The job.
    pub key: Key,
    /// Its type.
    pub job_type: String,
    /// Its worker.
    pub worker: String,
    /// The start time.
    pub time: Millis,
    /// How long it took.
    pub duration: Duration,
}
