//! Authentication without input and output: tokens, keys, claims, passwords and tenants as plain
//! functions and state machines; time is passed in.

pub mod algorithm;
pub mod credentials;
pub mod fair_queue;
pub mod generations;
pub mod jwks;
pub mod jwt;
pub mod keys;
pub mod mapping;
mod refusal;
pub mod rules;
pub mod tenants;
pub mod verdicts;

pub use refusal::Refusal;

#[cfg(test)]
mod tests;
