//! Admission control: limits, quotas and the usage counted against them.

pub mod budget;
pub(crate) mod overflow;
pub mod permits;
pub(crate) mod queue_time;
pub(crate) mod quotas;
pub(crate) mod usage;
