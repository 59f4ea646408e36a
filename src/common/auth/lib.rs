//! Authentication of callers by token, password or client certificate, or by the cluster itself.
//!
//! Both frontends consult the [`Authenticator`] before they do anything else with a call.
//!
//! | module | job |
//! |---|---|
//! | [`core`] | the rules, without I/O |
//! | `tokens`, `provider` | verify tokens with keys fetched from the identity provider |
//! | `passwords` | checks passwords against configured hashes, on dedicated threads |
//! | `cluster` | has the cluster's REST API check credentials |
//! | `grant` | ends open calls whose rights a reload or the identity provider has reduced |
//! | `oauth` | the request for a token of beegate's own |
//!
//! Invariants: tokens and passwords are never logged. The number of concurrent password checks and
//! of requests to other servers is bounded, whatever calls arrive. Cached keys and tenants remain
//! usable while the identity provider is down.

pub mod core;

mod authenticator;
mod claimant;
mod client;
mod cluster;
mod expiry;
mod fingerprint;
mod grant;
mod identity;
mod oauth;
mod passwords;
mod provider;
mod subject;
#[cfg(test)]
mod tests;
mod tokens;

pub use authenticator::{Access, Authenticator};
pub use claimant::Claimant;
pub use cluster::{
    ApiFailover, ClusterReader, DocumentPermission, Lease, Protection, TenantChecks,
};
pub use core::{Refusal, caller_header};
pub use fingerprint::fingerprint;
pub use grant::Grant;
pub use identity::{Identity, StartError};
pub use oauth::{AccessToken, ClientCredentials, token_request};
pub use passwords::{Passwords, hash_password, hashed};
pub use subject::SharedSubject;
pub use tokens::LastToken;
