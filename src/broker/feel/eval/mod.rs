//! Evaluation of the syntax tree.

pub(crate) mod evaluator;
pub(crate) mod invocation;
mod iteration;
mod membership;
mod operators;
