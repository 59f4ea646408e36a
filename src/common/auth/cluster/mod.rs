//! Mode `cluster`: the cluster's REST API checks credentials, so users are maintained only there.
//!
//! `api` makes the requests, `verifier` caches and shares their results, `probe` finds out whether
//! the cluster is secured at all, `settings` how it treats tenants and groups, and `lease` lets
//! long-lived calls notice when access ends. `reader` asks for what access rules need, in any mode,
//! and `failover` chooses the address.
//!
//! A call's `authorization` header goes to `GET /v2/authentication/me`, below the path of the
//! call's physical tenant. An acceptance is remembered for `cluster_cache`, but not beyond a
//! token's expiry.

mod api;
mod failover;
mod lease;
mod probe;
mod reader;
mod settings;
mod verifier;

pub use api::DocumentPermission;
pub use failover::ApiFailover;
pub use lease::Lease;
pub use probe::Protection;
pub use reader::ClusterReader;
pub use settings::TenantChecks;
pub(super) use verifier::Cluster;
