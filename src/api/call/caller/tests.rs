//! The tenants that each kind of caller may use.

use std::assert_matches;

use super::*;
use crate::call::VersionedFields;
use crate::call::tests::{cluster_of, granted, logged, names};
use beegate_wire::record::property_bytes;

fn message<T: std::fmt::Debug>(result: Result<T, GatewayError>) -> String {
    result.expect_err("must be refused").to_string()
}

#[test]
fn without_multi_tenancy_only_the_default_tenant_is_accepted() {
    let caller = Caller::anonymous(Frontend::Grpc, false);
    assert_eq!(caller.tenant("DeployResource", " ".to_owned()).unwrap(), DEFAULT_TENANT);
    assert_eq!(
        message(caller.tenant("DeployResource", "foo".to_owned())),
        "Expected to handle gRPC request DeployResource with tenant identifier 'foo', but \
         multi-tenancy is disabled"
    );
    let jobs = |tenants: &[&str]| {
        let tenants = tenants.iter().map(|&one| one.to_owned()).collect();
        caller.job_tenants("ActivateJobs", tenants)
    };
    assert_eq!(jobs(&[]).unwrap(), [DEFAULT_TENANT]);
    assert_eq!(jobs(&[""]).unwrap(), [""]);
    assert!(jobs(&["<default>", "x"]).is_err());
}

#[test]
fn checks_run_in_order_with_the_messages_of_each_frontend() {
    let table = [
        (" ", "no tenant identifier was provided.", "no tenant identifier was provided."),
        (&"!".repeat(32), "longer than 31 characters", "longer than 31 characters."),
        ("ä", "contains illegal characters", "contains illegal characters."),
        ("a", "could not be retrieved from the request context", "to perform this request"),
    ];
    for (tenant, grpc, rest) in table {
        for (frontend, end) in [(Frontend::Grpc, grpc), (Frontend::Rest, rest)] {
            let caller = Caller::anonymous(frontend, true);
            let message = message(caller.tenant("Publish Message", tenant.to_owned()));
            assert!(message.ends_with(end), "{message}");
        }
    }
    for frontend in [Frontend::Grpc, Frontend::Rest] {
        let caller = granted(frontend, true, &["a"]);
        assert_eq!(caller.tenant("PublishMessage", "a".to_owned()).unwrap(), "a");
        let error = caller.tenant("PublishMessage", "b".to_owned()).unwrap_err();
        assert_matches!(error, GatewayError::TenantNotAuthorized(_));
    }
    let anonymous = Caller::anonymous(Frontend::Grpc, true);
    assert!(message(anonymous.job_tenants("ActivateJobs", vec![])).contains("'[]'"));
}

#[test]
fn an_empty_list_of_a_poll_over_rest_needs_the_default_tenant() {
    let jobs = |caller: Caller| caller.job_tenants("Activate Jobs", vec![]);
    assert_eq!(jobs(granted(Frontend::Rest, true, &["<default>"])), Ok(names(&[DEFAULT_TENANT])));
    assert!(jobs(granted(Frontend::Rest, true, &["a"])).is_err());
    assert_eq!(jobs(Caller::anonymous(Frontend::Rest, true)), Ok(names(&[DEFAULT_TENANT])));
}

#[test]
fn only_brokers_that_check_tenants_are_left_to_decide() {
    let caller = |frontend, required, brokers_check| {
        let subject = Subject::user("demo").into();
        let tenants = Some(["a".to_owned()].into());
        let identity = Identity { subject, tenants, expires: None };
        let tenancy = ClusterTenancy { required, brokers_check, checks: Some(TenantChecks::On) };
        Caller::of_cluster(frontend, tenancy, identity)
    };
    for frontend in [Frontend::Grpc, Frontend::Rest] {
        let newer = caller(frontend, false, true);
        assert_eq!(newer.tenant("Publish", "b".to_owned()).unwrap(), "b");
        assert_eq!(newer.tenant("Publish", String::new()).unwrap(), DEFAULT_TENANT);
        assert_eq!(newer.job_tenants("Activate", vec![]).unwrap(), [DEFAULT_TENANT]);
        assert!(message(newer.tenant("Publish", "ä".to_owned())).contains("illegal"));
        assert!(newer.for_local_data().tenant("Get", "a".to_owned()).is_err());

        let required = caller(frontend, true, true);
        assert!(message(required.tenant("Publish", None)).contains("no tenant identifier"));
        assert!(required.for_local_data().tenant("Get", "a".to_owned()).is_ok());
        assert!(required.for_local_data().tenant("Get", "b".to_owned()).is_err());

        let older = caller(frontend, false, false);
        assert_eq!(older.job_tenants("Stream", vec!["a".to_owned()]).unwrap(), ["a"]);
        assert!(older.job_tenants("Stream", vec!["b".to_owned()]).is_err());
    }
}

#[test]
fn a_tenant_that_nobody_would_check_is_refused() {
    const DISABLED: Option<TenantError> = Some(TenantError::Disabled);
    const NOT_GRANTED: Option<TenantError> = Some(TenantError::NotGranted);
    let off = Some(TenantChecks::Off);
    // The errors for the tenants `a` and `typo`.
    for (checks, required, listed, expected) in [
        (off, false, "a", [DISABLED, DISABLED]),
        (off, true, "a", [None, NOT_GRANTED]),
        (None, false, DEFAULT_TENANT, [DISABLED, DISABLED]),
        (None, false, "a", [None, NOT_GRANTED]),
        (None, true, DEFAULT_TENANT, [None, None]),
        (Some(TenantChecks::On), false, DEFAULT_TENANT, [None, None]),
    ] {
        let tenancy = ClusterTenancy { required, brokers_check: true, checks };
        let caller = Caller { cluster: Some(tenancy), ..granted(Frontend::Rest, true, &[listed]) };
        let errors = ["a", "typo"].map(|tenant| caller.check(Some(tenant)).err());
        assert_eq!(errors, expected, "{tenancy:?}, {listed}");
        assert_eq!(caller.check(Some(DEFAULT_TENANT)), Ok(()), "{tenancy:?}, {listed}");
        let poll = caller.job_tenants("Activate Jobs", vec!["typo".to_owned()]);
        assert_eq!(poll.is_err(), expected[1].is_some(), "{tenancy:?}, {listed}");
    }
}

#[test]
fn developers_use_all_tenants() {
    for frontend in [Frontend::Grpc, Frontend::Rest] {
        let caller = Caller::developer(frontend);
        assert_eq!(caller.tenant("PublishMessage", "a".to_owned()).unwrap(), "a");
        assert!(message(caller.tenant("PublishMessage", "ä".to_owned())).contains("illegal"));
        assert!(message(caller.tenant("PublishMessage", None)).contains("no tenant identifier"));
        assert_eq!(caller.for_embedded_broker().tenants, Tenants::All);
        let all = AuthInfo::unrestricted();
        assert_eq!((caller.authorization(), caller.job_authorization()), (all.clone(), all));
    }
    let tenants = |multi_tenancy, granted_tenants: &[&str]| {
        granted(Frontend::Rest, multi_tenancy, granted_tenants).for_embedded_broker().tenants
    };
    assert_eq!(tenants(true, &["x,a", "*"]), Tenants::Listed(vec!["x,a".into(), "*".into()]));
    assert_eq!(tenants(false, &["a"]), Tenants::All);
}

#[test]
fn commands_name_the_granted_tenants() {
    let both = ["tenant-a", "tenant.b"];
    let caller = granted(Frontend::Grpc, true, &both);
    let demo = Subject::user("demo");
    assert_eq!(caller.authorization(), AuthInfo::of(&demo, &both));
    let ignored = granted(Frontend::Grpc, false, &both);
    assert_eq!(ignored.authorization(), AuthInfo::of(&demo, &[DEFAULT_TENANT]));
    let unknown = Caller::anonymous(Frontend::Rest, true);
    assert_eq!(unknown.authorization(), AuthInfo::anonymous());
    let without_tenants = AuthInfo::anonymous().with_legacy(AuthInfo::unknown());
    assert_eq!(unknown.job_authorization(), without_tenants);
}

fn of_cluster(required: bool, checks: Option<TenantChecks>, tenants: &[&str]) -> Caller {
    let tenancy = ClusterTenancy { required, brokers_check: true, checks };
    Caller { cluster: Some(tenancy), ..granted(Frontend::Rest, true, tenants) }
}

#[test]
fn a_tenant_must_equal_a_granted_one_wherever_it_stands() {
    for frontend in [Frontend::Grpc, Frontend::Rest] {
        let caller = granted(frontend, true, &["ab", "c"]);
        assert_eq!(caller.job_tenants("Poll", names(&["c", "ab"])), Ok(names(&["c", "ab"])));
        for other in ["a", "b", "abc", "AB", "ab.c", DEFAULT_TENANT] {
            assert_eq!(caller.check(Some(other)), Err(TenantError::NotGranted), "{other}");
            for list in [[other, "ab", "c"], ["ab", other, "c"], ["ab", "c", other]] {
                let polled = caller.job_tenants("Poll", names(&list));
                assert_matches!(polled, Err(GatewayError::TenantNotAuthorized(_)), "{list:?}");
            }
            let of_none = granted(frontend, true, &[]);
            assert_eq!(of_none.check(Some(other)), Err(TenantError::NotGranted), "{other}");
        }
    }
}

#[test]
fn the_form_of_a_tenant_is_checked_even_if_any_is_allowed() {
    for caller in [Caller::developer(Frontend::Grpc), of_cluster(true, None, &["a"])] {
        for valid in ["x", "A_z.0-9", DEFAULT_TENANT, &"x".repeat(31)] {
            assert_eq!(caller.check(Some(valid)), Ok(()), "{valid}");
        }
        for illegal in ["a b", "a,b", "a/b", "*", "<other>", "a\0", &"ä".repeat(31)] {
            assert_eq!(caller.check(Some(illegal)), Err(TenantError::Illegal), "{illegal}");
        }
        for blank in [None, Some(""), Some(" \t")] {
            assert_eq!(caller.check(blank), Err(TenantError::Missing));
        }
        assert_eq!(caller.check(Some(&"x".repeat(32))), Err(TenantError::TooLong));
    }
}

#[test]
fn a_tenant_that_is_left_to_the_brokers_is_not_the_callers_own() {
    let caller = of_cluster(true, Some(TenantChecks::On), &["a"]);
    for other in ["b", "A", "aa", DEFAULT_TENANT] {
        assert_eq!(caller.check(Some(other)), Ok(()));
        assert!(!caller.has_tenant(other), "{other}");
        let (result, note) = logged(|| caller.own_tenant("Get", other));
        assert_matches!(result, Err(GatewayError::TenantNotAuthorized(_)), "{other}");
        assert_eq!(note.tenant, None);
    }
    let (result, note) = logged(|| caller.own_tenant("Get", "a"));
    assert_eq!((result.unwrap().as_str(), note.tenant.unwrap().as_str()), ("a", "a"));
}

#[test]
fn without_multi_tenancy_a_caller_has_no_tenant() {
    for caller in [
        granted(Frontend::Rest, false, &["a", DEFAULT_TENANT]),
        of_cluster(false, Some(TenantChecks::Off), &["a", DEFAULT_TENANT]),
        of_cluster(false, None, &[DEFAULT_TENANT]),
    ] {
        assert!(!caller.has_tenant("a") && !caller.has_tenant(DEFAULT_TENANT), "{caller:?}");
        let (result, note) = logged(|| caller.own_tenant("Get", DEFAULT_TENANT));
        assert_eq!((result, note.tenant), (Ok(DEFAULT_TENANT.to_owned()), None));
        assert_eq!(Vec::from_iter(caller.for_local_data().tenants()), [DEFAULT_TENANT]);
    }
    assert!(of_cluster(false, None, &[DEFAULT_TENANT, "a"]).has_tenant("a"));
}

#[test]
fn blank_tenants_of_a_poll_mean_the_default_only_if_all_are_blank_and_none_is_required() {
    let polled = |required, list: &[&str]| {
        of_cluster(required, Some(TenantChecks::On), &["a"]).job_tenants("Poll", names(list))
    };
    assert_eq!(polled(false, &["", " "]), Ok(names(&[DEFAULT_TENANT])));
    for (required, list) in [(false, ["", "a"]), (false, ["a", " "]), (true, ["", " "])] {
        assert!(message(polled(required, &list)).contains("no tenant identifier"), "{list:?}");
    }
}

#[test]
fn a_poll_with_unchecked_tenants_carries_no_authorization_for_them() {
    let unchecked = granted(Frontend::Rest, false, &["a"]);
    assert_eq!(unchecked.job_tenants("Poll", names(&["b"])), Ok(names(&["b"])));
    let expected = unchecked.authorization().with_legacy(AuthInfo::unknown());
    assert_eq!(unchecked.job_authorization(), expected);
    for checked in [granted(Frontend::Rest, true, &["a"]), granted(Frontend::Grpc, false, &["a"])] {
        assert_eq!(checked.job_authorization(), checked.authorization());
    }
}

#[test]
fn the_filter_for_assigned_tenants_replaces_the_named_ones() {
    let sent = |caller: &Caller, named: &[&str], assigned| {
        let mut fields = VersionedFields::new(false);
        let tenants = fields.activation("Poll", caller, names(named), assigned, false).ok()?;
        Some((
            tenants,
            fields.properties(&cluster_of(&["8.9.0"]), &caller.authorization(), &mut None).unwrap(),
        ))
    };
    let filter = |name: &str| vec![("tenantFilter", property_bytes(&name.to_owned()))];
    for frontend in [Frontend::Grpc, Frontend::Rest] {
        let member = granted(frontend, true, &["a"]);
        assert_eq!(sent(&member, &["a"], false), Some((names(&["a"]), vec![])));
        for named in [&[][..], &["b"], &["a", "b"], &["ä"]] {
            assert_eq!(sent(&member, named, false), None);
            for known in [&member, &Caller::developer(frontend)] {
                assert_eq!(sent(known, named, true), Some((vec![], filter("ASSIGNED"))));
            }
            let default = Some((names(&[DEFAULT_TENANT]), filter("PROVIDED")));
            assert_eq!(sent(&Caller::anonymous(frontend, false), named, true), default);
        }
    }
    assert_eq!(sent(&Caller::anonymous(Frontend::Grpc, true), &[], true), None);
}

#[test]
fn groups_that_a_token_only_refers_to_are_not_known() {
    let count = |groups: &[&str], claim: &str| {
        let mut subject = Subject { groups: Some(names(groups)), ..Subject::user("demo") };
        subject.token.insert(claim.to_owned(), serde_json::json!({"groups": "src1"}));
        let identity = Identity { subject: subject.into(), tenants: None, expires: None };
        let caller = Caller::new(Frontend::Rest, false, identity);
        caller.groups().map(<[String]>::len)
    };
    assert_eq!(count(&[], "_claim_names"), None);
    assert_eq!(count(&[], "other"), Some(0));
    assert_eq!(count(&["sales"], "_claim_names"), Some(1));
}
