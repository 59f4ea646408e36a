//! Evaluation of the syntax tree.

pub(crate) mod evaluator;
mod invocation;
mod iteration;
mod operators;
