//! The search database: the embedded broker's equivalent of a cluster's secondary storage.
//!
//! ```text
//! partitions ─ records ──┐                     ┌─▶ records ─┐
//!                        ├─▶ handle ─▶ writer ─┤            ├─▶ tables (SQLite)
//! gateway ─ http request ┘                     └─▶ routes ──┘
//! ```
//!
//! One thread handles records and requests in order, so a search reflects every command that was
//! acknowledged before it began. With a data directory the tables are in `search.db`. A partition
//! that is missing from that file publishes its whole state at startup.

mod addressed;
mod batches;
mod caller;
mod change;
mod cluster_variables;
mod collections;
mod columns;
mod constants;
mod deployments;
mod directory;
mod directory_tables;
mod explain;
mod filter;
mod handle;
mod http;
mod incidents;
mod job_statistics;
mod keys;
mod paging;
mod permissions;
mod progress;
mod query;
mod records;
mod request;
mod retention;
mod routes;
mod row;
mod schema;
mod statistics;
mod tables;
mod task_listeners;
#[cfg(test)]
mod tests;
mod visibility;
mod waits;
mod writer;

pub use change::{Change, JobChanges};
pub use cluster_variables::ClusterVariable;
pub use directory::{DirectoryError, Fields, Operation};
pub use handle::Search;
pub use http::serve;
pub use progress::{ActionError, BatchAction, Item, Outcome};
#[cfg(test)]
pub use request::{ApiRequest, ApiResponse};
pub use task_listeners::complete as complete_task_listener;
#[cfg(test)]
pub use tests::index::Index;
pub use writer::Retention;
