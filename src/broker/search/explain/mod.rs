//! Explanations for developers, which a cluster does not have: the tree of an instance with its
//! waits, the conditions of gateways, the cells of decisions, the history of variables, timers,
//! and the fate of messages.
//!
//! They are deleted with their process instance. Messages have a limit of their own.

pub mod decisions;
pub mod gateways;
pub mod instance;
mod items;
mod joins;
pub mod messages;
pub mod nulls;
mod reads;
pub mod reasons;
pub mod tables;
pub mod test_case;
pub mod text;
pub mod timers;
pub mod tree;
pub mod variables;
