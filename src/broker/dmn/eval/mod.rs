//! Evaluation of decisions.

mod decision;
mod iteration;
mod knowledge;
mod table;
mod types;
