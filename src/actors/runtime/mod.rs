//! The actor runtime: threads, mailboxes, supervision, timers and introspection.

pub(crate) mod alarm;
pub mod cell;
pub(crate) mod counter;
pub(crate) mod loop_lag;
pub mod mailbox;
pub mod policy;
pub mod spawner;
pub mod supervise;
pub mod watchdog;
