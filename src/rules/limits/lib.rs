//! Admission control: limits, quotas and the usage counted against them.

pub mod budget;
pub mod client;
pub mod overflow;
pub mod permits;
pub mod queue_time;
pub mod quota;
pub mod quotas;
mod request_bytes;
pub mod response_bytes;
pub mod usage;
