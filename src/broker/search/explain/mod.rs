//! Explanations for developers, which a cluster does not have: the conditions of gateways, the
//! history of variables, timers, and the fate of messages.
//!
//! They are deleted with their process instance. Messages have a limit of their own.

pub mod gateways;
pub mod instance;
pub mod messages;
pub mod reasons;
pub mod tables;
pub mod text;
pub mod timers;
pub mod variables;
