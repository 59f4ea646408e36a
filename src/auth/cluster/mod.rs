//! Mode `cluster`: the cluster's REST API checks credentials, so users are maintained only there.
//!
//! `api` makes the requests, `verifier` caches and shares their results, `probe` finds out whether
//! the cluster is secured at all, and `lease` lets long-lived calls notice when access ends.

mod api;
mod lease;
mod probe;
mod verifier;

pub use api::DocumentPermission;
pub use lease::Lease;
pub use probe::Protection;
pub(super) use verifier::Cluster;
