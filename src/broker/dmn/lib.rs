//! Parses and evaluates DMN 1.1 to 1.5. Sans-IO.
//!
//! The semantics are those of Camunda 8.6, including its deviations from the standard. An
//! evaluation reports the inputs and matched rules of every decision that it evaluated.

mod error;
mod eval;
mod model;
mod outcome;
mod parse;

pub use error::DmnError;
pub use model::{Decision, DecisionRequirements};
pub use outcome::{
    Evaluated, EvaluatedInput, EvaluatedOutput, Failure, MatchedRule, Outcome, Trace,
};

#[cfg(test)]
mod tests;
