//! Authentication without I/O: tokens, keys, claims, passwords and tenants as plain functions and
//! state machines. Time is passed in.

pub mod algorithm;
pub mod caller_header;
pub mod credentials;
pub mod current_user;
pub mod fair_queue;
pub mod jwks;
pub mod jwt;
pub mod keys;
pub mod mapping;
pub mod principal;
mod refusal;
pub mod rules;
pub mod tenants;
pub mod verdicts;

pub use refusal::Refusal;

#[cfg(test)]
mod tests;
