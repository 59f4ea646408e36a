//! The tenants that are charged, and the fields that are logged.

use std::assert_matches;

use super::super::tests::{self as fixtures, granted, logged, names};
use super::*;
use beegate_config::{Config, MultiTenancy};
use beegate_model::{CommandKind as Kind, DEFAULT_TENANT, Frontend, PartitionId};
use beegate_wire::record::{DeploymentRecord, from_properties, property_bytes};

const FOREIGN: [&str; 8] = ["c", "A", "ab", "a ", "a,b", "*", "", DEFAULT_TENANT];

fn string(value: &str) -> Bytes {
    property_bytes(&value.to_owned())
}

/// The tenant that a command is charged to, which must also be the logged one.
fn charged(kind: Kind, tenant: &str, caller: &Caller) -> Option<String> {
    let value = from_properties(&[("tenantIds", string("a")), ("tenantId", string(tenant))]);
    let (result, note) =
        logged(|| command(&Command { kind, value, ..fixtures::command() }, caller));
    assert_eq!(result, Ok(note.tenant));
    note.tenant.map(|tenant| tenant.as_str().to_owned())
}

#[test]
fn a_command_is_charged_only_to_a_tenant_of_its_caller() {
    let member = granted(Frontend::Grpc, true, &["a", "b"]);
    let without_tenancy = granted(Frontend::Grpc, false, &["a", DEFAULT_TENANT]);
    for kind in [
        Kind::BroadcastSignal,
        Kind::CorrelateMessage,
        Kind::CreateClusterVariable,
        Kind::CreateProcessInstance,
        Kind::CreateProcessInstanceWithResult,
        Kind::Deploy,
        Kind::EvaluateConditional,
        Kind::EvaluateDecision,
        Kind::EvaluateExpression,
        Kind::PublishMessage,
    ] {
        for own in ["a", "b"] {
            assert_eq!(charged(kind, own, &member).as_deref(), Some(own), "{kind:?}");
        }
        for other in FOREIGN {
            assert_eq!(charged(kind, other, &member), None, "{kind:?} {other}");
        }
        for listed in ["a", DEFAULT_TENANT] {
            assert_eq!(charged(kind, listed, &without_tenancy), None, "{kind:?}");
        }
    }
}

#[test]
fn a_command_that_names_no_tenant_is_charged_to_none() {
    let anybody = Caller::unauthenticated(
        Frontend::Rest,
        &Config { multi_tenancy: MultiTenancy { enabled: true, open: true }, ..Config::defaults() },
    );
    for kind in [
        Kind::CompleteJob,
        Kind::CancelProcessInstance,
        Kind::DeleteResource,
        Kind::ResolveIncident,
    ] {
        assert_eq!(charged(kind, DEFAULT_TENANT, &anybody), None, "{kind:?}");
    }
    assert_eq!(charged(Kind::CreateClusterVariable, "", &anybody), None);
    assert_eq!(charged(Kind::CreateClusterVariable, "c", &anybody).as_deref(), Some("c"));
}

#[test]
fn a_command_whose_tenant_is_unreadable_is_refused() {
    let caller = granted(Frontend::Rest, true, &["a"]);
    for record in [&b""[..], b"\x81", b"\x81\xa8tenantId\x01"] {
        let broken = Command {
            kind: Kind::EvaluateConditional,
            value: record.into(),
            ..fixtures::command()
        };
        assert_matches!(command(&broken, &caller), Err(GatewayError::Internal(_)), "{record:?}");
    }
}

#[test]
fn a_poll_is_charged_once_to_each_tenant_of_its_caller() {
    let caller = granted(Frontend::Rest, true, &["a", "b", "d"]);
    for (named, own, more) in [
        (&[][..], &[][..], 0),
        (&FOREIGN, &[], 0),
        (&["c", "a"], &["a"], 0),
        (&["a", "a"], &["a"], 0),
        (&["b", "c", "a", "b", "d", "a"], &["b", "a", "d"], 2),
    ] {
        let open = || jobs("pay", &names(named), &caller);
        // A stream is opened again for a new token.
        let (tenants, note) = logged(|| [open(), open()]);
        assert_eq!(tenants, [own, own]);
        assert_eq!((note.tenant, note.more_tenants), (own.first().copied().map(Short::new), more));
        assert_eq!(note.about, Some(About::JobType(Short::new("pay"))));
    }
    assert!(jobs("pay", &names(&["a"]), &granted(Frontend::Rest, false, &["a"])).is_empty());
}

#[test]
fn an_empty_deployment_is_logged_without_a_name_or_key() {
    let value = DeploymentRecord::default().to_bytes();
    let route = Route::RoundRobin;
    let empty = Command { kind: Kind::Deploy, key: Key::NONE, route, value, ..fixtures::command() };
    let (result, note) = logged(|| command(&empty, &Caller::anonymous(Frontend::Grpc, false)));
    assert_eq!((result, note.about, note.key), (Ok(None), None, None));
}

#[test]
fn a_reply_names_what_was_created_or_evaluated() {
    let record = from_properties(&[
        ("bpmnProcessId", string("order")),
        ("decisionId", string("discount")),
        ("processInstanceKey", property_bytes(&7_i64)),
    ]);
    let created = (Some(About::Process(Short::new("order"))), Some(Key(7)));
    for (value_type, expected) in [
        (ValueType::ProcessInstanceCreation, created),
        (ValueType::ProcessInstanceResult, created),
        (ValueType::DecisionEvaluation, (Some(About::Decision(Short::new("discount"))), None)),
        (ValueType::Job, (None, None)),
    ] {
        let partition = PartitionId(1);
        let value = record.clone();
        let event = Reply { partition, key: Key(9), value_type, intent: 1, value };
        let ((), note) = logged(|| reply(&event).unwrap());
        assert_eq!((note.about, note.key), expected, "{value_type}");
    }
}
