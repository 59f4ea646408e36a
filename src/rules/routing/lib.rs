//! Routing policies: partition selection, retries, leader health and overload control.
//!
//! They are pure functions and state machines over the [`ClusterView`](beegate_model::ClusterView),
//! without a clock, IO or randomness. The actors drive them. Source: command-api §3.

pub mod concurrency;
pub mod correlation;
pub mod creation;
pub mod failures;
pub mod health;
pub mod hold;
pub mod idempotency;
pub mod isolation;
pub mod management;
pub mod partition;
mod process_turns;
pub mod queue_time;
pub mod retry;
pub mod round_robin;
pub mod versions;

pub use concurrency::{Class, Concurrency, Throttle};
pub use correlation::correlation_partition;
pub use creation::Candidates;
pub use health::breaker::{CircuitBreaker, PartitionHealth};
pub use health::probe::Prober;
pub use health::{FailureDetector, Fault};
pub use hold::{Awaited, HoldEvent, HoldQueue, Place, Slot, Windows};
pub use idempotency::IdempotencyKey;
pub use partition::Router;
pub use queue_time::QueueTime;
pub use retry::{Next, RetryPolicy};
pub use round_robin::RoundRobin;
