//! The data that the broker keeps outside its engines: users, groups, roles, tenants, mapping rules,
//! authorizations, cluster variables, global task listeners and batch operations.
//!
//! ```text
//! change ─▶ rules ─▶ entries ─▶ log of partition 1 ─┬─▶ directory (in memory) ─▶ engines
//!                                                   └─▶ search database
//! ```
//!
//! Changes are made one at a time. Each is in the log before anything else sees it. An entry has
//! the name and the fields of the search table that mirrors it.

mod cluster_variables;
mod directory;
mod entity;
mod handle;
mod rules;
mod task_listeners;

pub use cluster_variables::ClusterVariable;
pub use directory::Directory;
pub use entity::EntityType;
pub use handle::Metadata;
pub use rules::{DirectoryError, Operation};
pub use task_listeners::complete as complete_task_listener;

pub use crate::partition::entry::Fields;
