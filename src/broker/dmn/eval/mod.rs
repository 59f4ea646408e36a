//! Evaluation of decisions.

mod decision;
mod iteration;
mod knowledge;
mod scopes;
mod table;
mod types;
