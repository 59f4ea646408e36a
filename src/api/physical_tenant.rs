//! Physical tenants (8.10): separate sets of partitions within one cluster. A call names its physical
//! tenant, or goes to the default one.
//!
//! Invariant: a call for an unknown physical tenant reaches no broker.

use std::sync::Arc;

use beegate_actors::gateway::Gateway;
use beegate_model::DEFAULT_PHYSICAL_TENANT;
use beegate_model::text::shortened;

/// The gRPC metadata key that names a physical tenant.
pub const HEADER: &str = "camunda-physical-tenant";
/// The REST path prefix that names a physical tenant.
const PATH: &str = "/physical-tenants/";

/// Why the gateway does not know a physical tenant.
pub enum Unknown {
    /// It does not exist. This is the message for the caller.
    Absent(String),
    /// No broker has said yet which ones exist, so the caller should retry.
    NoBrokers,
}

/// The gateway of the named physical tenant; `None` for the default one, which `gateway` serves.
pub fn find(gateway: &Gateway, named: Option<&[u8]>) -> Result<Option<Gateway>, Unknown> {
    let Some(name) = named.filter(|name| *name != DEFAULT_PHYSICAL_TENANT.as_bytes()) else {
        return Ok(None);
    };
    let found = std::str::from_utf8(name).ok().and_then(|name| gateway.for_physical_tenant(name));
    if found.is_some() {
        return Ok(found);
    }
    let view = gateway.view();
    if (view.brokers.is_empty() || view.awaits_configuration)
        && !gateway.config().compatibility.exact
    {
        return Err(Unknown::NoBrokers);
    }
    let name = shortened(&String::from_utf8_lossy(name));
    Err(Unknown::Absent(format!("physical tenant '{name}' does not exist")))
}

/// The caller's tenants within this physical tenant. Tenant names are not unique across physical
/// tenants, so they are granted as `billing/orders`.
pub fn granted(physical_tenant: &str, tenants: &[String]) -> Arc<[String]> {
    let there = tenants.iter().filter_map(|tenant| tenant.strip_prefix(physical_tenant));
    there.filter_map(|rest| rest.strip_prefix('/')).map(str::to_owned).collect()
}

/// Splits a `/v2` path into its physical tenant, which may be the default one, and the rest.
pub fn split(path: &str) -> (&str, &str) {
    let named = path.strip_prefix(PATH).and_then(|rest| {
        let (tenant, rest) = rest.split_at_checked(rest.find('/')?)?;
        rest.starts_with("/v2/").then_some((tenant, rest))
    });
    named.unwrap_or((DEFAULT_PHYSICAL_TENANT, path))
}

/// A `/v2` path in a physical tenant. Clusters before 8.10 do not know the default one's prefix.
pub(crate) fn join(physical_tenant: &str, path: &str) -> String {
    match physical_tenant {
        DEFAULT_PHYSICAL_TENANT => path.to_owned(),
        name => format!("{PATH}{name}{path}"),
    }
}

/// The physical tenant at the start of any path, unless it is the default one.
pub(crate) fn named_in(path: &str) -> Option<&str> {
    written_in(path).filter(|name| *name != DEFAULT_PHYSICAL_TENANT)
}

/// The physical tenant at the start of any path.
pub(crate) fn written_in(path: &str) -> Option<&str> {
    path.strip_prefix(PATH)?.split('/').next()
}

/// The path without a leading `/physical-tenants/{id}`, whatever follows it.
pub(crate) fn strip_prefix(path: &str) -> &str {
    let is_id = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let rest = path.strip_prefix(PATH).map(|rest| rest.trim_start_matches(is_id));
    rest.filter(|rest| rest.starts_with('/')).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_applies_to_one_physical_tenant() {
        let tenants = ["orders", "<default>", "billing/sales", "billing/<default>", "billings/x"];
        let tenants = tenants.map(str::to_owned);
        assert_eq!(*granted("billing", &tenants), ["sales", "<default>"]);
        assert!(granted("sales", &tenants).is_empty());
    }

    #[test]
    fn paths_may_name_a_tenant() {
        assert_eq!(split("/v2/topology"), ("default", "/v2/topology"));
        assert_eq!(split("/physical-tenants/billing/v2/x"), ("billing", "/v2/x"));
        for none in ["default", "default/actuator", "v2/topology"] {
            let path = format!("/physical-tenants/{none}");
            assert_eq!(split(&path), ("default", path.as_str()));
        }
    }
}
