//! The search database: the embedded broker's equivalent of a cluster's secondary storage.
//!
//! ```text
//! partitions ─ records ─┬─▶ writer ─▶ tables (SQLite) ◀─ readers ◀─ routes ◀─ http ◀─ gateway
//! metadata ─── entries ─┘                                             │
//!     ▲────────────────────────── execution ◀──────── plan ───────────┘
//! ```
//!
//! Everything in it is derived from the partitions' logs. It records how far it has indexed each,
//! catches up at startup, and is rebuilt if that is impossible. A query first waits for the writer
//! to commit, so it reflects every command that was acknowledged before it began.

mod addressed;
mod batches;
mod caller;
mod change;
mod collections;
mod columns;
mod constants;
mod database;
mod deployments;
mod directory;
mod directory_tables;
mod execution;
mod explain;
mod filter;
mod handle;
mod http;
mod identity;
mod incidents;
mod job_statistics;
mod like;
mod limits;
mod mirror;
mod openapi;
mod paging;
mod permissions;
mod plan;
mod progress;
mod query;
mod readers;
mod records;
mod request;
mod retention;
mod routes;
mod row;
mod schema;
mod statistics;
mod tables;
#[cfg(test)]
mod tests;
mod visibility;
mod waits;
mod writer;

pub use change::{Change, JobChanges};
pub use database::Database;
pub use handle::Search;
pub use http::serve;
pub use mirror::import as import_metadata;
pub use progress::{ActionError, BatchAction, Item, Outcome};
#[cfg(test)]
pub use request::{ApiRequest, ApiResponse};
#[cfg(test)]
pub use tests::index::Index;
pub use writer::Retention;
