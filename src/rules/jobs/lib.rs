//! Job policies: which partition a poll asks, which stream gets a job, and what workers may take.
//!
//! They are state machines without a clock, IO or randomness. The job actors drive them.

pub mod breaker;
pub mod job_rules;
pub mod job_streams;
pub mod job_timing;
pub mod long_poll;
mod scope;
pub mod workers;
