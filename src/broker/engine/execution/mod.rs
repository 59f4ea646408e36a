//! How an input is executed: its transaction, its steps and deadlines, and what halts them.

pub mod agents;
pub mod deadlines;
pub mod decision;
pub mod executor;
pub mod incident;
pub mod notes;
pub mod overload;
pub mod supervision;
pub mod suspension;
pub mod transaction;
