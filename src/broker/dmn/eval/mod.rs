//! Evaluation of decisions.

mod decision;
mod knowledge;
mod scopes;
mod table;
mod types;
