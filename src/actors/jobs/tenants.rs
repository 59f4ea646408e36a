//! The tenants whose jobs a poll or stream may get, for the job rules.

use std::borrow::Cow;

use bytes::Bytes;

use beegate_jobs::job_rules::UNKNOWN_TENANTS;
use beegate_model::{Authorization, Release};
use beegate_wire::record::AuthInfo;

/// The property that makes brokers use all tenants of the caller in place of the requested ones.
pub(super) const TENANT_FILTER: &str = "tenantFilter";

/// The requested tenants, or with a tenant filter those of the caller; [`UNKNOWN_TENANTS`] if only the
/// brokers know them.
pub(super) fn effective<'a>(
    requested: &'a [String],
    properties: &[(&str, Bytes)],
    caller: &Authorization,
) -> Cow<'a, [String]> {
    if !properties.iter().any(|(name, _)| *name == TENANT_FILTER) {
        return requested.into();
    }
    let assigned = AuthInfo::parse(caller.for_release(Release::NEWEST)).and_then(|it| it.tenants());
    let assigned = assigned.ok().filter(|tenants| !tenants.is_empty());
    assigned.unwrap_or_else(|| vec![UNKNOWN_TENANTS.to_owned()]).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::Subject;

    #[test]
    fn a_tenant_filter_stands_for_the_tenants_of_the_caller() {
        let requested = ["x".to_owned()];
        let filter = [(TENANT_FILTER, Bytes::new())];
        let caller = |tenants: &[&str]| AuthInfo::of(&Subject::user("demo"), tenants);
        assert_eq!(*effective(&requested, &[], &caller(&["a", "b"])), ["x"]);
        assert_eq!(*effective(&requested, &filter, &caller(&["a", "b"])), ["a", "b"]);
        assert_eq!(*effective(&requested, &filter, &caller(&[])), [UNKNOWN_TENANTS]);
    }
}
