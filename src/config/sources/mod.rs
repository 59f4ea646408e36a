//! The sources of configuration values and how they are merged.

mod claims;
pub(crate) mod encoding;
mod ephemeral;
mod jvm;
pub(crate) mod key_aliases;
pub(crate) mod layers;
pub(crate) mod loader;
pub(crate) mod merge;
pub(crate) mod non_empty;
mod otel;
pub(crate) mod ports;
mod ranks;
mod refusals;
mod security;

#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod jvm_tests;
#[cfg(test)]
mod refusal_tests;
#[cfg(test)]
mod tests;
