//! Resolves the tenant of a document request.
//!
//! The published clients cannot send a tenant with documents, so it is derived from the caller
//! unless the query has `tenantId`.

use super::super::problem::Problem;
use crate::call::Caller;
use beegate_model::DEFAULT_TENANT;

const CREATE: &str = "Create Document";
const FIND: &str = "Get Document";

/// The caller's tenants, without those of other physical tenants, which the store does not cover.
fn usable(caller: &Caller) -> impl Iterator<Item = &str> {
    caller.tenants().filter(|tenant| !tenant.contains('/'))
}

/// The tenant of a new document: the default tenant if the caller has it, otherwise the caller's
/// only one.
pub(super) fn for_new(caller: &Caller, given: Option<&str>) -> Result<String, Problem> {
    if let Some(given) = given {
        return Ok(caller.own_tenant(CREATE, given)?);
    }
    let mut tenants = usable(caller);
    let first = tenants.next().unwrap_or(DEFAULT_TENANT);
    let only = tenants.next().is_none();
    let default = caller.tenants().any(|t| t == DEFAULT_TENANT);
    match (default, only) {
        (true, _) => Ok(caller.own_tenant(CREATE, DEFAULT_TENANT)?),
        (false, true) => Ok(caller.own_tenant(CREATE, first)?),
        (false, false) => {
            let detail =
                "The caller has several tenants: choose the document's tenant with ?tenantId=";
            Err(Problem::invalid(detail.to_owned()))
        }
    }
}

/// The tenants to search for a document, in order.
pub(super) fn for_lookup(caller: &Caller, given: Option<&str>) -> Result<Vec<String>, Problem> {
    if let Some(given) = given {
        return Ok(vec![caller.own_tenant(FIND, given)?]);
    }
    let mut tenants: Vec<String> = usable(caller).map(str::to_owned).collect();
    tenants.sort_by_key(|tenant| tenant != DEFAULT_TENANT);
    Ok(tenants)
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_auth::Identity;
    use beegate_model::{Frontend, Subject};

    fn caller(tenants: &[&str]) -> Caller {
        let tenants = tenants.iter().map(|&tenant| tenant.to_owned()).collect();
        let subject = Subject::user("demo").into();
        let identity = Identity { subject, tenants: Some(tenants), expires: None };
        Caller::new(Frontend::Rest, true, identity)
    }

    #[test]
    fn a_document_belongs_to_its_callers_tenant() {
        let new = |tenants: &[&str], given| for_new(&caller(tenants), given).ok();
        assert_eq!(new(&["a"], None).as_deref(), Some("a"));
        assert_eq!(new(&["a", DEFAULT_TENANT], None).as_deref(), Some(DEFAULT_TENANT));
        assert_eq!(new(&["a", "b"], Some("b")).as_deref(), Some("b"));
        for (tenants, given) in [(&["a", "b"][..], None), (&["a"], Some("b")), (&[], None)] {
            assert_eq!(new(tenants, given), None, "{tenants:?} {given:?}");
        }
        let known = |tenants: &[&str], given| for_lookup(&caller(tenants), given).ok();
        assert_eq!(known(&["a", DEFAULT_TENANT], None).expect("both"), [DEFAULT_TENANT, "a"]);
        assert_eq!(known(&["a"], Some("b")), None);
        assert_eq!(known(&[], None), Some(Vec::new()));
        let anybody = Caller::anonymous(Frontend::Rest, false);
        assert_eq!(for_new(&anybody, None).ok().as_deref(), Some(DEFAULT_TENANT));
        assert_eq!(for_lookup(&anybody, None).expect("one"), [DEFAULT_TENANT]);
    }

    #[test]
    fn tenants_of_other_physical_tenants_do_not_count() {
        let caller = caller(&["billing/acme", "acme"]);
        assert_eq!(for_new(&caller, None).ok().as_deref(), Some("acme"));
        assert_eq!(for_lookup(&caller, None).expect("one"), ["acme"]);
    }
}
