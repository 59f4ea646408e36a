//! Tokens, with keys and tenants from an identity provider.

use std::assert_matches;
use std::pin::pin;

use futures::future::{join_all, maybe_done};
use tokio::task::JoinHandle;

use super::*;
use crate::LastToken;

const TENANTS: &str = "/api/tenants/for-token as caller";

/// Calls over one connection, and returns the caller's name.
fn connection(config: &Config) -> impl AsyncFn(&str) -> Result<String, Refusal> {
    let authenticator = start(config);
    let last = LastToken::default();
    async move |header| {
        let header = Some(header.as_bytes());
        soon(authenticator.authenticate(Some(&last), header, None, None, None)).await.map(name)
    }
}

#[tokio::test]
async fn nothing_that_resembles_the_last_token_of_a_connection_passes_as_it() {
    let config = Server::start().config(Mode::Oidc);
    let token = bearer("ann", 3_600);
    let call = connection(&config);
    let mut forged = vec![bearer("", 3_600), format!("{token}A"), format!("{token}.")];
    for at in "Bearer ".len()..token.len() {
        forged.push(token[..at].to_owned());
        forged.push(format!("{}!{}", &token[..at], &token[at + 1..]));
    }
    for header in forged {
        assert_eq!(call(&token).await.as_deref(), Ok("ann"));
        assert!(call(&header).await.is_err(), "{header}");
    }
    assert_eq!(call(&bearer("bob", 3_600)).await.as_deref(), Ok("bob"));
}

#[tokio::test]
async fn a_cached_token_is_refused_once_it_has_expired() {
    let config = Server::start().config(Mode::Oidc);
    let call = connection(&config);
    let mut retry = Retry::default();
    let mut token = bearer("ann", 1);
    while call(&token).await.is_err() {
        retry.pause("no token is accepted before it expires").await;
        token = bearer("ann", 1);
    }
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    assert_eq!(call(&token).await, Err(Refusal::Expired));
}

#[tokio::test]
async fn a_cached_token_is_refused_each_time_its_key_is_withdrawn() {
    let server = Server::start();
    let token = bearer("ann", 3_600);
    let mut config = server.config(Mode::Oidc);
    config.authentication.keys_refresh = Duration::from_millis(20);
    config.authentication.keys_cooldown = Duration::from_millis(20);
    let call = connection(&config);
    let successor = Signer::ecdsa("k1", "ES256");
    let turns = [(&*SIGNER, None), (&successor, Some(Refusal::Signature))];
    for (signer, refusal) in turns.into_iter().cycle().take(4) {
        server.set("/keys", &[200], jwks(&[signer]));
        eventually("a fetch has finished", || server.requests("/keys") > 1).await;
        assert_eq!(call(&token).await.err(), refusal);
    }
}

#[tokio::test]
async fn discovered_keys_are_used_only_if_the_document_names_the_issuer() {
    for (issuer, refusal) in [
        (json!(ISSUER), None),
        (json!(format!("{ISSUER}/")), None),
        (json!(format!("{ISSUER}/other")), Some(Refusal::NoKeys)),
        (json!(null), Some(Refusal::NoKeys)),
    ] {
        let server = Server::start();
        let document = json!({"issuer": issuer, "jwks_uri": format!("{}/keys", server.url)});
        server.set("/.well-known/openid-configuration", &[200], document);
        let mut config = server.config(Mode::Oidc);
        config.authentication.jwks_url = "".into();
        config.authentication.issuer_backend_url = server.url.into();
        let authenticator = start(&config);
        assert_eq!(call(&authenticator, &bearer("ann", 3_600)).await.err(), refusal, "{issuer}");
        let names_issuer = authenticator.obstacle().map(|text| text.contains("names the issuer"));
        assert_eq!(names_issuer, refusal.map(|_| true));
    }
}

#[tokio::test]
async fn keys_that_the_backend_address_lacks_come_from_the_public_one() {
    let public = Server::start();
    let backend = Server::start();
    let document = json!({"issuer": public.url, "jwks_uri": format!("{}/keys", public.url)});
    backend.set("/.well-known/openid-configuration", &[200], document);
    backend.set("/keys", &[404], "");
    let mut config = backend.config(Mode::Identity);
    config.authentication.provider = beegate_config::IdentityProvider::Generic;
    config.authentication.jwks_url = "".into();
    config.authentication.issuer_backend_url = backend.url.into();
    assert_eq!(connection(&config)(&bearer("ann", 3_600)).await.as_deref(), Ok("ann"));
}

#[tokio::test]
async fn an_empty_key_set_withdraws_the_last_key() {
    let server = Server::start();
    let token = bearer("ann", 3_600);
    let mut config = server.config(Mode::Oidc);
    config.authentication.keys_refresh = Duration::from_millis(20);
    config.authentication.keys_cooldown = Duration::from_millis(20);
    let call = connection(&config);
    assert_eq!(call(&token).await.err(), None);
    server.set("/keys", &[200], json!({"keys": []}));
    eventually("a fetch has finished", || server.requests("/keys") > 1).await;
    assert_eq!(call(&token).await.err(), Some(Refusal::NoKeys));
}

#[tokio::test]
async fn a_new_key_is_not_called_unknown_while_the_provider_fails_except_as_in_8_6() {
    for (is_exact, refusal) in [(false, Refusal::NoKeys), (true, Refusal::UnknownKey)] {
        let server = Server::start();
        server.set("/keys", &[200, 404], jwks(&[&Signer::ecdsa("old", "ES256")]));
        let mut config = server.config(Mode::Oidc);
        config.authentication.keys_refresh = Duration::from_millis(20);
        config.authentication.keys_cooldown = Duration::from_millis(20);
        config.compatibility.exact = is_exact;
        let authenticator = start(&config);
        eventually("a fetch has failed", || authenticator.provider_error().is_some()).await;
        assert_eq!(call(&authenticator, &bearer("ann", 3_600)).await.err(), Some(refusal));
    }
}

#[tokio::test]
async fn keycloak_needs_no_discovery_document() {
    let server = Server::start();
    server.set("/protocol/openid-connect/certs", &[200], jwks(&[&SIGNER]));
    let mut config = server.config(Mode::Identity);
    config.authentication.jwks_url = "".into();
    config.authentication.issuer_backend_url = server.url.into();
    assert_eq!(connection(&config)(&bearer("ann", 3_600)).await.as_deref(), Ok("ann"));
}

#[tokio::test]
async fn a_new_key_that_was_used_during_the_cooldown_is_fetched_right_after_it() {
    let server = Server::start();
    let token = bearer("ann", 3_600);
    server.set("/keys", &[200], jwks(&[&Signer::ecdsa("old", "ES256")]));
    let mut config = server.config(Mode::Oidc);
    config.authentication.keys_cooldown = Duration::from_secs(1);
    let authenticator = start(&config);
    eventually("it has the old key", || authenticator.obstacle().is_none()).await;
    server.set("/keys", &[200], jwks(&[&SIGNER]));
    drop(call(&authenticator, &token).await);
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    assert_eq!(call(&authenticator, &token).await.err(), None);
}

#[tokio::test]
async fn missing_keys_are_no_obstacle_if_certificates_are_accepted() {
    let server = Server::start();
    server.set("/keys", &[503], "");
    for accepts_certificates in [false, true] {
        let mut config = server.config(Mode::Oidc);
        config.authentication.accept_certificates = accepts_certificates;
        assert_eq!(start(&config).obstacle().is_none(), accepts_certificates);
    }
}

fn with_identity(statuses: &[u16]) -> (Server, Config) {
    let server = Server::start();
    server.set(TENANTS, statuses, json!([{"tenantId": "fetched"}]));
    let mut config = server.config(Mode::Oidc);
    config.multi_tenancy.enabled = true;
    config.authentication.identity_base_url = server.url.clone().into();
    (server, config)
}

#[tokio::test]
async fn concurrent_calls_share_one_request_for_tenants_and_a_claim_needs_none() {
    for (claim, status, expected, requests) in [
        ("", 200, Ok("fetched"), 1),
        ("", 503, Err(Refusal::NoTenants), 1),
        ("", 403, Err(Refusal::Tenants), 3),
        ("org", 200, Ok("own"), 0),
    ] {
        let (server, mut config) = with_identity(&[status]);
        config.authentication.tenants_claim = claim.parse().unwrap();
        let authenticator = start(&config);
        let token = bearer("ann", 3_600);
        eventually("it has the keys", || authenticator.obstacle().is_none()).await;
        let mut calls = pin!(maybe_done(join_all([(); 3].map(|()| call(&authenticator, &token)))));
        {
            // The server cannot respond until all calls have begun.
            let _routes = server.routes.lock();
            calls.as_mut().now_or_never();
        }
        calls.as_mut().await;
        for result in calls.take_output().unwrap() {
            assert_eq!(result.map(tenants), expected.clone().map(String::from));
        }
        assert_eq!(server.requests(TENANTS), requests);
    }
}

#[tokio::test]
async fn tenants_outlast_an_outage_of_identity_unless_it_has_refused_the_token() {
    for (status, is_kept) in [(500, true), (429, true), (401, false), (403, false), (404, false)] {
        let (server, mut config) = with_identity(&[200, status, 503]);
        config.authentication.tenants_cache = Duration::ZERO;
        let authenticator = start(&config);
        let token = bearer("ann", 3_600);
        let began = Instant::now();
        for is_accepted in [true, is_kept, is_kept] {
            assert_eq!(call(&authenticator, &token).await.is_ok(), is_accepted, "{status}");
        }
        let may_retry = !is_kept || began.elapsed() > Duration::from_secs(4);
        assert!(may_retry || server.requests(TENANTS) == 2, "no pause after {status}");
    }
}

#[tokio::test]
async fn each_change_of_tenants_applies_once_the_cache_time_has_passed() {
    let (server, mut config) = with_identity(&[200]);
    config.authentication.tenants_cache = Duration::from_millis(300);
    let authenticator = start(&config);
    let token = bearer("ann", 3_600);
    for tenant in ["a", "b", "c"] {
        server.set(TENANTS, &[200], json!([{"tenantId": tenant}]));
        tokio::time::sleep(Duration::from_millis(310)).await;
        assert_eq!(tenants(call(&authenticator, &token).await.unwrap()), tenant);
    }
}

#[test]
fn an_address_that_is_no_url_prevents_the_start() {
    let (_server, mut config) = with_identity(&[200]);
    config.authentication.identity_base_url = "identity:8080".into();
    assert_matches!(
        Authenticator::start(&config, &ReadsApi::Absent),
        Err(crate::StartError::Address { .. })
    );
}

#[tokio::test]
async fn a_final_slash_of_the_key_url_is_sent_unless_the_provider_refuses_it() {
    let server = Server::start();
    server.set("/jwks/", &[200], jwks(&[&SIGNER]));
    for path in ["/jwks/", "/keys/"] {
        let mut config = server.config(Mode::Oidc);
        config.authentication.jwks_url = format!("{}{path}", server.url).into();
        assert_eq!(call(&start(&config), &bearer("ann", 3_600)).await.err(), None, "{path}");
    }
}

#[tokio::test]
async fn a_caller_has_the_name_that_the_brokers_see_whether_it_is_accepted_or_refused() {
    let mut config = Server::start().config(Mode::Identity);
    config.authentication.username_claim = "email".parse().unwrap();
    config.authentication.client_id_claim = "cid".parse().unwrap();
    let authenticator = start(&config);
    let mut claims = json!({"aud": "zeebe-api", "exp": clock::wall().0 / 1000 + 3_600});
    for claim in ["sub", "preferred_username", "email", "cid"] {
        claims[claim] = claim.into();
        let header = format!("Bearer {}", SIGNER.token(&claims));
        assert_eq!(name(call(&authenticator, &header).await.unwrap()), claim);
        assert_eq!(authenticator.claimant(header.as_bytes()).unwrap().names, [claim]);
    }
}

/// Opens a call that waits, as a job stream does. The task ends when its access is withdrawn.
async fn open_call(config: &Config, header: &str) -> JoinHandle<Refusal> {
    let authenticator = start(config);
    let grant = authenticator.grant(Some(header.as_bytes()), None).unwrap();
    let accepted = identity(call(&authenticator, header).await.unwrap());
    tokio::spawn(grant.with_tenants(&accepted).revoked())
}

/// Waits until the gateway has acted on a route's new response.
async fn change(server: &Server, route: &str, status: u16, body: impl ToString) {
    server.set(route, &[status], body);
    eventually("it has asked twice", || server.requests(route) > 1).await;
}

#[tokio::test]
async fn an_open_call_outlasts_an_outage_and_a_rotation_but_not_its_key() {
    let next = Signer::ecdsa("k2", "ES256");
    let namesake = Signer::ecdsa("k1", "ES256");
    for last_keys in [jwks(&[&next]), jwks(&[&namesake]), jwks(&[])] {
        let server = Server::start();
        let mut config = server.config(Mode::Oidc);
        config.authentication.keys_refresh = Duration::from_millis(20);
        config.authentication.keys_cooldown = Duration::from_millis(20);
        let open = open_call(&config, &bearer("ann", 3_600)).await;
        change(&server, "/keys", 200, jwks(&[&SIGNER, &next])).await;
        change(&server, "/keys", 200, jwks(&[&SIGNER])).await;
        change(&server, "/keys", 503, "").await;
        assert!(!open.is_finished());
        server.set("/keys", &[200], last_keys);
        assert_eq!(soon(open).await.unwrap(), Refusal::UnknownKey);
    }
}

#[tokio::test]
async fn with_exact_compatibility_an_open_call_outlasts_its_key() {
    let server = Server::start();
    let mut config = server.config(Mode::Oidc);
    config.compatibility.exact = true;
    config.authentication.keys_refresh = Duration::from_millis(20);
    config.authentication.keys_cooldown = Duration::from_millis(20);
    let open = open_call(&config, &bearer("ann", 3_600)).await;
    change(&server, "/keys", 200, jwks(&[])).await;
    assert!(!open.is_finished());
}

#[tokio::test]
async fn an_open_call_outlasts_an_outage_of_identity_but_not_its_tenant() {
    let check = async |status, expected| {
        let (server, mut config) = with_identity(&[200]);
        config.authentication.tenants_cache = Duration::ZERO;
        config.authentication.tenants_outage = Duration::ZERO;
        let open = open_call(&config, &bearer("ann", 3_600)).await;
        let more = json!([{"tenantId": "new"}, {"tenantId": "fetched"}]);
        change(&server, TENANTS, 200, more).await;
        change(&server, TENANTS, 503, "").await;
        change(&server, TENANTS, 404, "").await;
        assert!(!open.is_finished());
        server.set(TENANTS, &[status], json!([{"tenantId": "new"}]));
        assert_eq!(soon(open).await.unwrap(), expected);
    };
    tokio::join!(check(200, Refusal::Changed), check(401, Refusal::Tenants));
}
