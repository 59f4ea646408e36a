//! `/v2/authentication`, in the format of 8.8.

use super::super::json::Object;
use crate::call::Caller;
use beegate_model::DEFAULT_TENANT;
use beegate_wire::DecodeError;

/// Describes the caller from its credentials alone, so without groups and roles. As in Camunda, an
/// anonymous caller may use all components. It has a name here, because SDKs from before
/// `isAnonymous` require one.
pub(in crate::http) fn current_user(
    out: &mut Object<'_>,
    caller: &Caller,
) -> Result<(), DecodeError> {
    let is_anonymous = caller.id().is_none();
    if out.all() {
        out.bool("isAnonymous", is_anonymous);
    }
    let name = caller.name().map(|name| &**name);
    out.string("username", name.unwrap_or("anonymous"));
    out.string("displayName", name.unwrap_or("Anonymous"));
    out.raw("email", "null");
    out.raw("authorizedComponents", if is_anonymous { r#"["*"]"# } else { "[]" });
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
