//! `/v2/authentication`, as 8.8 has it.

use super::super::json::Object;
use crate::call::Caller;
use beegate_model::DEFAULT_TENANT;
use beegate_wire::DecodeError;

/// Who the caller is, as far as the token says: groups and roles are unknown here. Where nobody is
/// asked who they are, everybody is the same (rest-v2 §4).
pub(in crate::http) fn current_user(
    answer: &mut Object<'_>,
    caller: &Caller,
) -> Result<(), DecodeError> {
    let name = caller.name().map(|name| &**name);
    answer.string("username", name.unwrap_or("anonymous"));
    answer.string("displayName", name.unwrap_or("Anonymous"));
    answer.raw("email", "null");
    answer.array("authorizedComponents", |_| Ok(()))?;
    answer.array("tenants", |tenants| {
        caller.tenants().try_for_each(|id| {
            tenants.object(|tenant| {
                tenant.string("tenantId", id);
                tenant.string("name", if id == DEFAULT_TENANT { "Default" } else { id });
                tenant.raw("description", "null");
                Ok(())
            })
        })
    })?;
    answer.array("groups", |_| Ok(()))?;
    answer.array("roles", |_| Ok(()))?;
    answer.raw("salesPlanType", "null");
    answer.object("c8Links", |_| Ok(()))?;
    answer.bool("canLogout", false);
    Ok(())
}
