//! The search database: the embedded broker's equivalent of a cluster's secondary storage.
//!
//! ```text
//! partitions ─ records ─┬─▶ feed ─▶ writer ─▶ tables (SQLite) ◀─ readers ◀─ queries ◀─ rest
//! metadata ─── entries ─┘
//! ```
//!
//! Everything in it is derived from the partitions' logs. It records how far it has indexed each,
//! catches up at startup, and is rebuilt if that is impossible. A query first waits for the writer
//! to commit, so it reflects every command that was acknowledged before it began, unless
//! the feed still holds that back.

mod agents;
pub mod batches;
pub mod change;
mod collections;
pub mod columns;
pub mod constants;
mod counts;
mod database;
mod deployments;
mod directory_tables;
mod draining;
mod execution;
pub mod explain;
mod failures;
mod feed;
pub mod filter;
mod handle;
pub mod incidents;
pub mod job_statistics;
mod jobs;
mod like;
pub mod limits;
pub mod lookups;
pub mod members;
pub mod mirror;
pub mod page_memory;
pub mod paging;
mod phrases;
pub mod progress;
pub mod query;
pub mod readers;
pub mod rebuild;
mod records;
pub mod retention;
mod row;
mod schema;
pub mod statistics;
pub mod tables;
#[cfg(test)]
mod tests;
pub mod value_index;
mod values;
pub mod visibility;
pub mod waits;
pub mod writer;

pub use change::{Change, JobChanges};
pub use database::Database;
pub use feed::Lag;
pub use handle::Search;
pub use mirror::import as import_metadata;
pub use progress::{ActionError, BatchAction, Item, Outcome};
#[cfg(test)]
pub use tests::index::Index;
pub use writer::Retention;
