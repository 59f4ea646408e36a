//! Who calls, by token, password or client certificate, and the tenants of the caller.
//!
//! Both frontends ask the [`Authenticator`] before anything else is done with a call. [`core`] holds the
//! rules without input and output; `tokens` verifies tokens of an identity provider, which `provider`
//! asks for its keys, on a thread of its own; `passwords` checks passwords, on threads of their own.
//! Invariants: no token or password is ever logged; whatever calls arrive, the provider is asked a
//! bounded number of times, and a bounded number of passwords is checked; keys and tenants that are
//! known go on working while the provider does not answer.

pub mod core;

mod authenticator;
mod client;
mod identity;
mod passwords;
mod provider;
mod tokens;

pub use authenticator::Authenticator;
pub use core::Refusal;
pub use identity::{Identity, StartError};
pub use passwords::hash_password;
