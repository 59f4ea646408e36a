//! The data that the broker keeps outside its engines: users, groups, roles, tenants, mapping rules,
//! authorizations, cluster variables, global task listeners and batch operations.
//!
//! ```text
//! change ─▶ rules ─▶ entries ─▶ log of partition 1 ─┬─▶ directory (in memory) ─▶ engines
//!                                                   └─▶ search database
//! ```
//!
//! Changes are made one at a time. Each is in the log before anything else sees it. An entry has
//! the name and the fields of the search table that mirrors it; `item` converts between the two.

mod cluster_variables;
mod directory;
mod entity;
mod handle;
mod identities;
mod item;
mod rejections;
mod rules;
mod task_listeners;
#[cfg(test)]
mod tests;

pub use cluster_variables::ClusterVariable;
pub use directory::Directory;
pub use entity::{Entity, EntityType, Membership};
pub use handle::{Metadata, Mirror};
pub use identities::{Authorization, Container, Scope, User};
pub use item::{Collection, Item};
pub use rules::{Change, DirectoryError};
pub use task_listeners::complete as complete_task_listener;

pub use crate::partition::entry::Fields;
