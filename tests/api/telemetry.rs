//! Metrics and log events for operators, in situations that no other test stages.

mod cluster;
mod jobs;
mod partitions;
