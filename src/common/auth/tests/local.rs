//! What the modes share in which beegate checks credentials itself.

use std::num::NonZeroU32;

use super::*;
use beegate_config::User;
use beegate_model::{Principal, PrincipalSource};

const WORKER: &str = "spiffe://prod/worker";

fn certificate() -> Principal {
    Principal { name: WORKER.into(), source: PrincipalSource::Uri }
}

/// A configuration that knows the user `demo`, and has multi-tenancy.
fn config(mode: Mode) -> Config {
    let mut config = Server::start().config(mode);
    let password_hash = crate::hashed(b"demo", NonZeroU32::MIN).unwrap();
    config.authentication.users =
        vec![User { name: "demo".into(), password_hash, tenants: vec![] }];
    config.multi_tenancy.enabled = true;
    config
}

#[tokio::test]
async fn a_certificate_replaces_only_absent_credentials_and_only_if_that_is_allowed() {
    let token = bearer("demo", 3_600);
    let expired = bearer("demo", -1);
    for (mode, right, wrong, absent, refusal) in [
        (Mode::Oidc, &*token, &*expired, Refusal::Missing, Refusal::Expired),
        (Mode::Basic, PASSWORD, WRONG_PASSWORD, Refusal::NoCredentials, Refusal::Password),
    ] {
        for is_allowed in [false, true] {
            let mut config = config(mode);
            config.authentication.accept_certificates = is_allowed;
            let authenticator = start(&config);
            for (header, client, expected) in [
                (None, None, Err(absent.clone())),
                (
                    None,
                    Some(certificate()),
                    if is_allowed { Ok(WORKER) } else { Err(absent.clone()) },
                ),
                (Some(wrong), Some(certificate()), Err(refusal.clone())),
                (Some(right), Some(certificate()), Ok("demo")),
            ] {
                let header = header.map(str::as_bytes);
                let access = authenticator.authenticate(None, header, client.as_ref(), None, None);
                assert_eq!(access.await.map(name), expected.map(String::from), "{is_allowed}");
            }
            let (accepted, refused) = authenticator.decisions();
            assert_eq!(accepted, 1 + u64::from(is_allowed));
            assert!(refused.contains(&(refusal.reason(), 1)), "{refused:?}");
            assert_eq!(authenticator.challenge().is_some(), mode == Mode::Basic);
            assert_eq!(authenticator.claimant(wrong.as_bytes()).unwrap().names, ["demo"]);
        }
    }
}

#[tokio::test]
async fn a_physical_tenant_must_be_granted_to_all_or_by_a_tenant_in_it() {
    let mut config = config(Mode::Basic);
    config.authentication.physical_tenants = vec!["shared".into()];
    config.authentication.users[0].tenants = vec!["billing/acme".into(), "sales".into()];
    let authenticator = start(&config);
    let header = Some(PASSWORD.as_bytes());
    let refusal = async |name: &str| {
        authenticator.authenticate(None, header, None, None, Some(&name.into())).await.err()
    };
    assert_eq!((refusal("shared").await, refusal("billing").await), (None, None));
    for name in ["share", "shared2", "bill", "billing2", "acme", "sales", ""] {
        assert_eq!(refusal(name).await, Some(Refusal::PhysicalTenant), "{name}");
    }
}

#[tokio::test]
async fn each_reload_applies_to_the_next_call_and_a_lost_tenant_ends_open_ones() {
    let token = bearer("demo", 3_600);
    let client = certificate();
    for (mode, header, rule) in [
        (Mode::Oidc, Some(token.as_bytes()), json!({"claim": "sub", "value": "demo"})),
        (Mode::Basic, Some(PASSWORD.as_bytes()), json!({"user": "demo"})),
        (Mode::Certificate, None, json!({"certificate": WORKER})),
    ] {
        let mut config = config(mode);
        let authenticator = start(&config);
        let last = crate::LastToken::default();
        let mut revoked = authenticator.grant(header, Some(&client)).unwrap().revoked().boxed();
        let mut rule: TenantRule = serde_json::from_value(rule).unwrap();
        for (granted, end) in [("a", None), ("a b", None), ("a c", Some(Refusal::Changed))] {
            rule.tenants = granted.split(' ').map(String::from).collect();
            config.authentication.tenant_mapping = vec![rule.clone()];
            authenticator.reconfigure(&config);
            let access = authenticator.authenticate(Some(&last), header, Some(&client), None, None);
            assert_eq!(tenants(access.await.unwrap()), granted, "{mode:?}");
            assert_eq!((&mut revoked).now_or_never(), end, "{mode:?} {granted}");
        }
    }
}
