//! A partition: its engine, its input queue, its pending requests and its log.
//!
//! ```text
//! command API ──┐
//! other engines ├─▶ queue ─▶ [ engine ] ─▶ log ─▶ responses, PartitionOutput, RecordSink
//! job pushes ───┘      ▲─ next_due timer
//! ```
//!
//! Invariants:
//!
//! - The engine processes one input at a time, and every command gets exactly one response.
//! - An engine panic fails this partition only. It responds with INTERNAL_ERROR from then on,
//!   because the panic may have left the state half updated.
//! - Stored work that has crashed it twice is set aside at the next start.
//! - A partition that another broker leads has no engine here, and responds with
//!   PARTITION_LEADER_MISMATCH.
//! - With a data directory, outputs are released only after their events are in the log.
//! - A snapshot replaces events only after search and the exporters have consumed them durably.

mod crashes;
pub mod entry;
mod handle;
mod leader;
mod leadership;
mod log;
mod output;
mod processor;
mod purge;
mod request_ids;
mod set;
pub mod store;
mod task;

pub use handle::{Inbox, Partition, Submission};
pub use leader::{LeadError, LeaderState, Recovered, Replay, replay_all};
pub use leadership::{Leader, Leadership};
pub use output::{PartitionOutput, RecordSink};
pub use processor::{Engines, Processor};
pub use purge::PurgeBarrier;
pub use set::Partitions;
pub use task::{Environment, PartitionTask};
