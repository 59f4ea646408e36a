//! Finds out two settings of the cluster that its gateway applies and its brokers rely on.
//!
//! The API of 8.8 reports neither, so each is inferred from a request that changes nothing.

use bytes::Bytes;
use http::StatusCode;

use super::api::Api;
use crate::client::{FetchError, Header};
use crate::core::current_user::GroupSource;
use beegate_model::event;

/// Both kinds of cluster refuse this tenant, with different messages, before any broker sees it.
const INVALID_TENANT: &str =
    r#"{"decisionDefinitionId":"beegate-tenant-check","tenantId":"beegate tenant check"}"#;

/// Whether the cluster has multi-tenancy. Without it, brokers accept commands for any tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TenantChecks {
    /// Brokers check the tenant of each command.
    On,
    /// Only the default tenant exists.
    Off,
}

/// The settings of one physical tenant; `None` if no response has revealed one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) tenant_checks: Option<TenantChecks>,
    pub(super) groups: Option<GroupSource>,
    /// Whether one of them is unknown because its request has met an outage.
    pub(super) is_incomplete: bool,
}

impl Settings {
    /// Those of the embedded broker.
    pub(super) const EMBEDDED: Self = Self {
        tenant_checks: Some(TenantChecks::On),
        groups: Some(GroupSource::Cluster),
        is_incomplete: false,
    };

    /// Applies the cluster's responses. What they do not reveal stays as it is.
    pub(super) fn updated(self, revealed: Revealed, physical_tenant: Option<&str>) -> Self {
        let Revealed { evaluation, search } = revealed;
        let current = Self {
            is_incomplete: (evaluation.is_none() && self.tenant_checks.is_none())
                || (search.is_none() && self.groups.is_none()),
            tenant_checks: evaluation.and_then(tenant_checks).or(self.tenant_checks),
            groups: search.and_then(group_source).or(self.groups),
        };
        if current != self {
            let Self { tenant_checks, groups, .. } = current;
            event!(
                Info,
                "cluster_settings",
                physical_tenant = physical_tenant.unwrap_or(beegate_model::DEFAULT_PHYSICAL_TENANT),
                multi_tenancy = tenant_checks.map_or("unknown", TenantChecks::name),
                groups = groups.map_or("unknown", GroupSource::name)
            );
        }
        current
    }
}

/// The responses to the two requests; `None` for one that has met an outage.
pub(super) struct Revealed {
    evaluation: Option<(StatusCode, Bytes)>,
    search: Option<(StatusCode, Bytes)>,
}

impl Revealed {
    /// Asks the cluster with valid `credentials`.
    pub(super) async fn fetch(
        api: &Api,
        credentials: &Header<'_>,
        physical_tenant: Option<&str>,
    ) -> Self {
        let post = async |path: &str, body: &'static str| {
            let url = api.failover.preferred().url(physical_tenant, path);
            let response = api.client.post(&url, credentials.clone(), body).await;
            response
                .and_then(unless_outage)
                .inspect_err(|error| {
                    event!(Warn, "setting_check_failed", url, cause = quoted(error))
                })
                .ok()
        };
        let (evaluation, search) = tokio::join!(
            post("/v2/decision-definitions/evaluation", INVALID_TENANT),
            post("/v2/groups/search", r#"{"page":{"limit":1}}"#),
        );
        Self { evaluation, search }
    }
}

impl TenantChecks {
    fn name(self) -> &'static str {
        match self {
            Self::On => "on",
            Self::Off => "off",
        }
    }
}

/// Distinguishes a proxy's error from the cluster's response, whose problems state their status.
fn unless_outage((status, body): (StatusCode, Bytes)) -> Result<(StatusCode, Bytes), FetchError> {
    let json: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    let is_outage = match status.as_u16() {
        200 => !json.is_object(),
        404 | 429 | 500 => json["status"].is_null(),
        other => matches!(other, 502..=504),
    };
    if is_outage { Err(FetchError::Status(status.as_u16())) } else { Ok((status, body)) }
}

fn tenant_checks((status, body): (StatusCode, Bytes)) -> Option<TenantChecks> {
    let problem = String::from_utf8_lossy(&body);
    match status {
        StatusCode::BAD_REQUEST if problem.contains("multi-tenancy is disabled") => {
            Some(TenantChecks::Off)
        }
        StatusCode::BAD_REQUEST if problem.contains("tenant identifier contains illegal") => {
            Some(TenantChecks::On)
        }
        _ => None,
    }
}

/// A groups claim switches the groups API off. A missing permission only empties a search.
fn group_source((status, body): (StatusCode, Bytes)) -> Option<GroupSource> {
    let result: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    match status {
        StatusCode::FORBIDDEN => Some(GroupSource::Token),
        StatusCode::OK if result["items"].is_array() => Some(GroupSource::Cluster),
        _ => None,
    }
}
