//! Who may do what: turns a caller into an [`Access`](beegate_engine::Access), which the engines
//! and the search API then check.
//!
//! Without `broker.authorizations` a caller has the tenants that its gateway grants, and every
//! permission. With it, both come from the directory, as in Camunda.

mod authority;
mod defaults;
mod policy;
mod provisioning;
mod validation;

pub use authority::Authority;
pub use defaults::ADMIN;
