//! Resolves callers from access tokens with the claims that common providers document. The values
//! are made up.

use std::assert_matches;

use serde_json::{Value, json};

use super::*;
use crate::core::current_user::{CurrentUser, GroupSource};

fn keycloak_user() -> Value {
    json!({
        "iss": "https://idp.example/realms/camunda-platform", "aud": ["orchestration-api", "account"],
        "sub": "5c1f0c0e", "typ": "Bearer", "azp": "orchestration", "preferred_username": "demo",
        "realm_access": {"roles": ["offline_access", "billing"]}, "groups": ["/sales/emea"],
        "resource_access": {"web-modeler": {"roles": ["editor"]}}, "exp": 1, "iat": 0, "jti": "j",
    })
}

/// A service account has a user name, too.
fn keycloak_client() -> Value {
    json!({
        "aud": "orchestration-api", "sub": "9d2b", "azp": "connectors", "client_id": "connectors",
        "preferred_username": "service-account-connectors", "clientHost": "10.0.0.7",
    })
}

/// Version 2: users' tokens also name the application, in `azp`.
fn entra_user() -> Value {
    json!({
        "iss": "https://login.microsoftonline.com/t/v2.0", "aud": "api-id", "ver": "2.0",
        "sub": "pairwise", "oid": "o-1", "tid": "t", "azp": "app-id", "azpacr": "0",
        "preferred_username": "ada@example.com", "groups": ["g-1", "g-2"], "scp": "access",
    })
}

fn entra_client() -> Value {
    json!({"aud": "api-id", "ver": "2.0", "sub": "o-2", "oid": "o-2", "azp": "app-id",
        "azpacr": "1", "idtyp": "app", "roles": ["Worker"]})
}

/// Custom claims are namespaced by a URL.
fn auth0_user() -> Value {
    json!({
        "sub": "auth0|64f1", "aud": ["orchestration", "https://t.auth0.com/userinfo"], "azp": "spa",
        "scope": "openid", "https://example.com/email": "ada@example.com",
        "https://example.com/roles": ["billing"],
    })
}

fn auth0_client() -> Value {
    json!({"sub": "m2m@clients", "aud": "orchestration", "azp": "m2m", "gty": "client-credentials"})
}

fn okta_user() -> Value {
    json!({"ver": 1, "aud": "api://default", "sub": "ada@example.com", "cid": "0oa1", "uid": "00u1",
        "scp": ["openid"], "groups": ["Everyone"]})
}

fn okta_client() -> Value {
    json!({"ver": 1, "aud": "api://default", "sub": "0oa2", "cid": "0oa2", "scp": ["camunda"]})
}

fn configured(username: &str, client_id: &str, groups: &str, prefer: bool) -> PrincipalClaims {
    let [username, client_id, groups] =
        [username, client_id, groups].map(|path| path.parse().expect("a path"));
    PrincipalClaims { username, client_id, groups, prefer_username: prefer, omitted: Vec::new() }
}

/// `user:<name>` or `client:<id>`, followed by the groups if there are any.
fn describe(subject: Result<Subject, Refusal>) -> String {
    let subject = subject.expect("accepted");
    let groups = subject.groups.map(|groups| format!(" [{}]", groups.join(" ")));
    let principal = match (subject.username, subject.client_id) {
        (Some(name), None) => format!("user:{name}"),
        (None, Some(id)) => format!("client:{id}"),
        other => format!("{other:?}"),
    };
    principal + &groups.unwrap_or_default()
}

#[test]
fn tokens_of_common_providers_resolve_as_in_the_cluster() {
    let keycloak = configured("preferred_username", "client_id", "$.realm_access.roles", false);
    let nested = configured("$['preferred_username']", "", "$.resource_access.*.roles", false);
    let entra = configured("preferred_username", "azp", "$.groups", true);
    let client_first = configured("preferred_username", "azp", "", false);
    let email = "https://example.com/email";
    let auth0 = configured(email, "azp", "$['https://example.com/roles']", true);
    let okta = configured("uid", "cid", "groups", true);
    for (principal, token, expected) in [
        (&keycloak, keycloak_user(), "user:demo [offline_access billing]"),
        (&keycloak, keycloak_client(), "client:connectors []"),
        (&nested, keycloak_user(), "user:demo [editor]"),
        (&entra, entra_user(), "user:ada@example.com [g-1 g-2]"),
        (&entra, entra_client(), "client:app-id []"),
        (&client_first, entra_user(), "client:app-id"),
        (&auth0, auth0_user(), "user:ada@example.com [billing]"),
        (&auth0, auth0_client(), "client:m2m []"),
        (&okta, okta_user(), "user:00u1 [Everyone]"),
        (&okta, okta_client(), "client:0oa2 []"),
    ] {
        assert_eq!(describe(principal.subject(&Claims::trusted(token))), expected);
    }
}

#[test]
fn claims_of_the_wrong_type_are_refused() {
    for principal in [
        configured("groups", "", "", false),
        configured("sub", "realm_access", "", false),
        configured("sub", "", "realm_access", false),
        configured("sub", "", "exp", false),
    ] {
        let refused = principal.subject(&Claims::trusted(keycloak_user()));
        assert_matches!(refused, Err(Refusal::Claims(_)), "{principal:?}");
    }
}

fn via_cluster(me: &Value, token: Value, principal: &PrincipalClaims) -> Result<Subject, Refusal> {
    let user: CurrentUser = serde_json::from_value(me.clone()).expect("a current user");
    user.subject(Some(&Claims::trusted(token)), principal, None)
}

#[test]
fn groups_are_sent_exactly_if_the_cluster_reads_them_from_tokens() {
    let sent = |groups: &[&str], source| {
        let me = json!({"username": "demo", "groups": groups});
        let user: CurrentUser = serde_json::from_value(me).expect("a current user");
        let claims = Claims::trusted(keycloak_user());
        user.subject(Some(&claims), &PrincipalClaims::default(), source).expect("accepted").groups
    };
    assert_eq!(sent(&["b", "a"], Some(GroupSource::Token)), Some(vec!["a".into(), "b".into()]));
    assert_eq!(sent(&[], Some(GroupSource::Token)), Some(vec![]));
    assert_eq!(sent(&["billing"], Some(GroupSource::Cluster)), None);
    // Without the setting, only groups that the token names can have come from it.
    assert_eq!(sent(&["billing"], None), Some(vec!["billing".into()]));
    assert_eq!(sent(&["billing", "stored"], None), None);
    assert_eq!(sent(&[], None), None);
}

#[test]
fn the_cluster_decides_whether_a_token_belongs_to_a_user() {
    let client_first = configured("sub", "azp", "", false);
    let me = json!({"username": "demo", "groups": ["b", "a"]});
    let subject = via_cluster(&me, keycloak_user(), &client_first);
    let token = &subject.as_ref().expect("accepted").token;
    assert_eq!(token["realm_access"]["roles"][1], "billing", "mapping rules need the claims");
    assert!(!token.contains_key("exp"));
    assert_eq!(describe(subject), "user:demo");
    let from_token = configured("", "", "groups", false);
    assert_eq!(describe(via_cluster(&me, keycloak_user(), &from_token)), "user:demo [/sales/emea]");
}

#[test]
fn the_id_of_a_client_comes_from_its_token() {
    let defaults = PrincipalClaims::default();
    // The cluster omits the field or sends null, depending on its version.
    for me in [json!({"groups": []}), json!({"username": null, "tenants": null})] {
        for (token, expected) in [
            (keycloak_client(), "client:connectors"),
            (entra_client(), "client:app-id"),
            (auth0_client(), "client:m2m"),
            (okta_client(), "client:0oa2"),
        ] {
            assert_eq!(describe(via_cluster(&me, token, &defaults)), expected);
        }
        let by_oid = configured("", "oid", "", false);
        assert_eq!(describe(via_cluster(&me, entra_client(), &by_oid)), "client:o-2");
        for (token, principal) in [
            (json!({"sub": "x"}), &defaults),
            (json!({"client_id": "a", "azp": "b"}), &defaults),
            (okta_client(), &by_oid),
        ] {
            assert_eq!(via_cluster(&me, token, principal), Err(Refusal::UnknownClient));
        }
    }
}

#[test]
fn the_pods_of_a_service_are_one_subject_unless_their_rights_may_differ() {
    let defaults = PrincipalClaims::new(&beegate_config::Config::defaults().authentication);
    let subject = |principal: &PrincipalClaims, pod: &str, role: &str| {
        let token = json!({"sub": "orders", "uti": pod, "roles": [role]});
        principal.subject(&Claims::trusted(token)).expect("accepted")
    };
    assert_eq!(subject(&defaults, "a", "worker"), subject(&defaults, "b", "worker"));
    assert_ne!(subject(&defaults, "a", "worker"), subject(&defaults, "a", "guest"));
    let complete = PrincipalClaims { omitted: Vec::new(), ..defaults };
    assert_eq!(subject(&complete, "a", "worker").token["uti"], "a");
}

#[test]
fn mapping_rules_get_the_address_of_a_client() {
    let defaults = PrincipalClaims::new(&beegate_config::Config::defaults().authentication);
    let token = json!({"sub": "orders", "clientAddress": "10.0.0.7", "clientHost": "orders-0"});
    let subject = defaults.subject(&Claims::trusted(token.clone())).expect("accepted");
    assert_eq!(Value::Object(subject.token), token);
}
