//! The APIs that a cluster with OIDC switches off, because its identity provider owns the data.

use actix_web::http::StatusCode;

use super::super::endpoint::Endpoint;
use super::super::problem::Problem;
use beegate_config::{AuthenticationMode, Config};

/// What follows from the gateway's own settings in mode `oidc`, which mirror the cluster's. Where
/// the cluster authenticates callers, these APIs are forwarded and it decides.
#[derive(Debug)]
pub(in crate::http) struct DisabledApis {
    users: bool,
    groups: bool,
}

impl DisabledApis {
    pub(in crate::http) fn new(config: &Config) -> Self {
        let settings = &config.authentication;
        let oidc = settings.mode == AuthenticationMode::Oidc
            && !config.brokers().is_embedded()
            && !config.compatibility.exact;
        Self { users: oidc, groups: oidc && !settings.groups_claim.is_empty() }
    }

    /// Refuses a request for `path` if its endpoint is switched off.
    pub(in crate::http) fn check(&self, endpoint: &Endpoint, path: &str) -> Result<(), Problem> {
        self.check_route(endpoint.path, path)
    }

    /// The same for a `route` that begins with `/v2`, and need not be an endpoint's.
    pub(in crate::http) fn check_route(&self, route: &str, path: &str) -> Result<(), Problem> {
        let api = route.strip_prefix("/v2/").and_then(|rest| rest.split('/').next());
        let reason = if self.users && api == Some("users") {
            "Users API is disabled because the identity provider owns the users."
        } else if self.groups && api == Some("groups") {
            "Groups API is disabled because `authentication.groups_claim` is set."
        } else {
            return Ok(());
        };
        let detail = format!("{path} endpoint is not accessible: {reason}");
        Err(Problem::new(StatusCode::FORBIDDEN, "Access issue", detail))
    }
}
