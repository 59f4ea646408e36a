//! The sources of configuration values and how they are merged.

mod ephemeral;
mod hint;
mod jvm;
mod jvm_values;
pub(crate) mod layers;
pub(crate) mod loader;
pub(crate) mod merge;
mod mode;
pub(crate) mod non_empty;
mod otel;
pub(crate) mod ports;
pub(crate) mod project;
mod ranks;
mod refusals;
pub(crate) mod resolve;

#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod jvm_tests;
#[cfg(test)]
mod refusal_tests;
#[cfg(test)]
pub(crate) mod tests;
