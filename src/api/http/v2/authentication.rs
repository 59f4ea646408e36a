//! `/v2/authentication`, in the format of 8.8.

use super::super::json::Object;
use crate::call::Caller;
use beegate_model::DEFAULT_TENANT;
use beegate_wire::DecodeError;

/// Describes the caller from its credentials alone, so without groups and roles. Without
/// authentication every caller is the same anonymous user (rest-v2 §4).
pub(in crate::http) fn current_user(
    out: &mut Object<'_>,
    caller: &Caller,
) -> Result<(), DecodeError> {
    let name = caller.name().map(|name| &**name);
    out.string("username", name.unwrap_or("anonymous"));
    out.string("displayName", name.unwrap_or("Anonymous"));
    out.raw("email", "null");
    out.array("authorizedComponents", |_| Ok(()))?;
    out.array("tenants", |tenants| {
        caller.tenants().try_for_each(|id| {
            tenants.object(|tenant| {
                tenant.string("tenantId", id);
                tenant.string("name", if id == DEFAULT_TENANT { "Default" } else { id });
                tenant.raw("description", "null");
                Ok(())
            })
        })
    })?;
    out.array("groups", |_| Ok(()))?;
    out.array("roles", |_| Ok(()))?;
    out.raw("salesPlanType", "null");
    out.object("c8Links", |_| Ok(()))?;
    out.bool("canLogout", false);
    Ok(())
}
