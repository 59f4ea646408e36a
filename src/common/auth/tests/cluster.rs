//! The modes in which the cluster decides.

use super::*;
use crate::{DocumentPermission, Lease, Protection, TenantChecks};

const ME: &str = "/v2/authentication/me as caller";
const TOPOLOGY: &str = "/v2/topology";

/// A secured cluster that responds to the checks of any credentials with these statuses.
fn cluster(statuses: &[u16], cache: Duration) -> (Server, Config) {
    let server = Server::start();
    server.set(ME, statuses, json!({"username": "demo"}));
    let mut config = server.config(Mode::Cluster);
    config.authentication.cluster_cache = cache;
    (server, config)
}

async fn lease(authenticator: &Authenticator) -> Lease {
    match call(authenticator, PASSWORD).await {
        Ok(Access::Cluster(_, lease)) => lease,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn an_acceptance_is_cached_only_for_the_same_header_and_physical_tenant() {
    let (server, config) = cluster(&[401], Duration::from_secs(3_600));
    server.set(&format!("/physical-tenants/ab{ME}"), &[200, 401], json!({"username": "demo"}));
    let authenticator = start(&config);
    for (header, physical_tenant, refusal) in [
        (PASSWORD, Some("ab"), None),
        (WRONG_PASSWORD, Some("ab"), Some(Refusal::Rejected)),
        (PASSWORD, Some("a"), Some(Refusal::Rejected)),
        (PASSWORD, None, Some(Refusal::Rejected)),
        (&format!("{PASSWORD}a"), Some("b"), Some(Refusal::Rejected)),
        (PASSWORD, Some("ab"), None),
    ] {
        let value = Some(header.as_bytes());
        let scope = physical_tenant.map(Arc::from);
        let access = authenticator.authenticate(None, value, None, None, scope.as_ref());
        assert_eq!(access.await.err(), refusal, "{header} {physical_tenant:?}");
    }
}

#[tokio::test]
async fn checks_that_hang_in_one_physical_tenant_do_not_delay_those_of_another() {
    let hour = Duration::from_secs(3_600);
    let (server, mut config) = cluster(&[200], hour);
    config.authentication.timeout = hour;
    let hanging = format!("/physical-tenants/billing{ME}");
    server.set(&hanging, &[503], "");
    server.routes.lock().get_mut(&hanging).unwrap().delay = hour;
    let authenticator = start(&config);
    let billing: Arc<str> = Arc::from("billing");
    let tokens: Vec<_> = (0..32).map(|user| bearer(&format!("user-{user}"), 3_600)).collect();
    let billing_calls = futures::future::join_all(tokens.iter().map(|token| {
        authenticator.authenticate(None, Some(token.as_bytes()), None, None, Some(&billing))
    }));
    let default_call = async {
        eventually("all its workers are busy", || server.requests(&hanging) >= 16).await;
        call(&authenticator, PASSWORD).await
    };
    tokio::select! {
        _ = billing_calls => panic!("the checks did not hang"),
        access = default_call => assert_eq!(name(access.unwrap()), "demo"),
    }
}

#[tokio::test]
async fn the_cluster_is_asked_for_its_settings_once_and_never_who_may_start_a_process() {
    let (server, config) = cluster(&[200], Duration::from_secs(3_600));
    server.set("/v2/groups/search as caller", &[403], "");
    let authenticator = start(&config);
    assert_eq!(lease(&authenticator).await.may_start("order").await, Ok(true));
    call(&authenticator, &bearer("demo", 3_600)).await.unwrap();
    assert_eq!(server.requests("/v2/groups/search as caller"), 1);
}

#[tokio::test]
async fn a_token_whose_acceptance_is_stale_waits_for_the_verdict() {
    let (server, config) = cluster(&[200, 401], Duration::from_millis(1));
    let authenticator = start(&config);
    let token = bearer("demo", 3_600);
    call(&authenticator, &token).await.unwrap();
    tokio::time::sleep(Duration::from_millis(5)).await;
    server.routes.lock().get_mut(ME).unwrap().delay = Duration::from_millis(100);
    let began = Instant::now();
    let is_refused = call(&authenticator, &token).await.is_err();
    assert!(is_refused || began.elapsed() >= Duration::from_secs(1));
}

#[tokio::test]
async fn a_check_that_hangs_delays_the_calls_of_a_valid_token_only_in_its_first_second() {
    let (server, config) = cluster(&[200], Duration::from_millis(1));
    let authenticator = start(&config);
    let token = bearer("demo", 3_600);
    call(&authenticator, &token).await.unwrap();
    tokio::time::sleep(Duration::from_millis(5)).await;
    server.routes.lock().get_mut(ME).unwrap().delay = TEST_TIMEOUT;
    let began = Instant::now();
    for _ in 0..10 {
        call(&authenticator, &token).await.unwrap();
    }
    assert!(began.elapsed() < Duration::from_secs(10), "each call has waited a second");
}

#[tokio::test]
async fn only_a_valid_token_outlasts_an_outage_and_never_after_a_refusal() {
    let cache = Duration::from_millis(1);
    for (header, outlasts, is_kept) in [
        (bearer("demo", 3_600), true, true),
        (bearer("demo", 3_600), false, false),
        (bearer("demo", -1), true, false),
        (PASSWORD.to_owned(), true, false),
    ] {
        let (server, mut config) = cluster(&[200], cache);
        config.authentication.outlast_outages = outlasts;
        let authenticator = start(&config);
        for (status, is_accepted) in
            [(200, true), (503, is_kept), (401, false), (503, false)].repeat(2)
        {
            server.set(ME, &[status], json!({"username": "demo"}));
            // A kept token does not wait for its check, which has ended once the next begins.
            let mut retry = Retry::default();
            while server.requests(ME) < 2 {
                drop(call(&authenticator, &header).await);
                retry.pause("the credentials are not checked again").await;
            }
            assert_eq!(
                call(&authenticator, &header).await.is_ok(),
                is_accepted,
                "{status} {header}"
            );
        }
    }
}

#[tokio::test]
async fn a_refusal_counts_whatever_its_body_and_a_failed_address_is_not_asked_again() {
    let (failed, mut config) = cluster(&[503], Duration::ZERO);
    let second = Server::start();
    second.set(ME, &[401, 403], " ".repeat(2 << 20));
    config.rest.reads_from.push(second.url.into());
    let authenticator = start(&config);
    for _ in 0..2 {
        assert_eq!(call(&authenticator, PASSWORD).await.err(), Some(Refusal::Rejected));
    }
    assert_eq!(failed.requests(ME), 1);
}

#[tokio::test]
async fn the_default_tenant_is_implied_only_without_multi_tenancy_and_other_tenants() {
    for (multi_tenancy, listed, expected) in [
        (false, json!([]), "<default>"),
        (true, json!([]), ""),
        (false, json!([{"tenantId": "a"}]), "a"),
    ] {
        let (server, mut config) = cluster(&[200], Duration::ZERO);
        server.set(ME, &[200], json!({"username": "demo", "tenants": listed}));
        config.multi_tenancy.enabled = multi_tenancy;
        assert_eq!(tenants(call(&start(&config), PASSWORD).await.unwrap()), expected);
    }
}

#[tokio::test]
async fn a_context_path_is_wrong_only_if_the_status_is_public_at_the_root_alone() {
    for (below, root, is_wrong) in [(401, 204, true), (204, 204, false), (401, 401, false)] {
        let (server, mut config) = cluster(&[200], Duration::ZERO);
        server.set("/camunda/v2/status", &[below], "");
        server.set("/v2/status", &[root], "");
        config.rest.reads_from[0] = format!("{}/camunda", server.url).into();
        let authenticator = start(&config);
        let is_probing = || authenticator.obstacle().is_some_and(|text| text.starts_with("no API"));
        eventually("the probe ends", || !is_probing()).await;
        assert_eq!(authenticator.obstacle().is_some(), is_wrong, "{below} {root}");
    }
}

#[tokio::test]
async fn an_open_call_ends_at_a_refusal_or_at_two_failed_checks_in_a_row() {
    let ends = async |statuses: &[u16], expected| {
        let (server, config) = cluster(statuses, Duration::ZERO);
        let began = Instant::now();
        let refusal = soon(lease(&start(&config)).await.revoked()).await;
        assert_eq!((refusal, server.requests(ME)), (expected, statuses.len()), "{statuses:?}");
        assert!(began.elapsed().as_secs() + 1 >= statuses.len() as u64, "at most one a second");
    };
    tokio::join!(
        ends(&[200, 401], Refusal::Rejected),
        ends(&[200, 503, 503], Refusal::ClusterUnavailable),
        ends(&[200, 503, 200, 503, 401], Refusal::Rejected),
    );
}

#[tokio::test]
async fn an_open_api_admits_nobody_and_one_secured_address_makes_the_gateway_ready() {
    let open = Server::start();
    open.set(TOPOLOGY, &[200], json!({"brokers": []}));
    let changing = Server::start();
    changing.set(TOPOLOGY, &[503], "");
    let mut config = open.config(Mode::Cluster);
    config.rest.reads_from.push(changing.url.as_str().into());
    let began = Instant::now();
    let authenticator = start(&config);
    eventually("it has probed", || authenticator.protection() == Some(Protection::Open)).await;
    assert!(authenticator.relies_on_open_api());
    let anonymous = authenticator.authenticate(None, None, None, None, None).await;
    assert_eq!(anonymous.err(), Some(Refusal::NoAuthorization));
    changing.set(TOPOLOGY, &[401], "");
    eventually("it is ready", || authenticator.obstacle().is_none()).await;
    assert!(began.elapsed() >= Duration::from_secs(1), "probes are a second apart");
}

#[tokio::test]
async fn an_address_that_gives_no_verdict_is_passed_over() {
    let (failed, mut config) = cluster(&[404], Duration::ZERO);
    let (second, _) = cluster(&[200], Duration::ZERO);
    config.rest.reads_from.push(second.url.into());
    let authenticator = start(&config);
    for _ in 0..2 {
        assert_eq!(call(&authenticator, PASSWORD).await.err(), None);
    }
    assert_eq!(failed.requests(ME), 1);
}

#[tokio::test]
async fn a_404_grants_a_permission_only_if_anonymous_callers_are_refused() {
    const DOCUMENT: &str = "/v2/documents/beegate-permission-check";
    let (server, config) = cluster(&[200], Duration::from_secs(3_600));
    server.set(&format!("{DOCUMENT} as caller"), &[404], "");
    let lease = lease(&start(&config)).await;
    assert_eq!(lease.permits(DocumentPermission::Read).await, Ok(true));
    server.set(DOCUMENT, &[404], "");
    assert_eq!(lease.permits(DocumentPermission::Read).await, Err(Refusal::ClusterUnavailable));
}

#[tokio::test]
async fn the_404_of_a_proxy_that_demands_credentials_grants_no_permission() {
    let (server, config) = cluster(&[200], Duration::from_secs(3_600));
    let lease = lease(&start(&config)).await;
    for (body, expected) in
        [(r#"{"status":404}"#, Ok(true)), ("404 page not found", Err(Refusal::ClusterUnavailable))]
    {
        server.set("/v2/documents/beegate-permission-check as caller", &[404], body);
        assert_eq!(lease.permits(DocumentPermission::Read).await, expected, "{body}");
    }
}

const EVALUATION: &str = "/v2/decision-definitions/evaluation as caller";

#[tokio::test]
async fn while_an_outage_hides_the_settings_a_caller_gets_only_its_listed_tenants_and_groups() {
    let (server, mut config) = cluster(&[200], Duration::from_secs(3_600));
    server.set(ME, &[200], json!({"username": "demo", "tenants": [{"tenantId": "a"}]}));
    server.set(EVALUATION, &[503], "");
    server.set("/v2/groups/search as caller", &[503], "");
    config.multi_tenancy.enabled = true;
    let access = call(&start(&config), &bearer("demo", 3_600)).await;
    let Ok(Access::Cluster(identity, lease)) = access else { panic!("{access:?}") };
    assert_eq!(lease.tenant_checks(), Some(TenantChecks::Off));
    assert_eq!(identity.subject.groups, Some(Vec::new()));
}

#[tokio::test]
async fn settings_that_an_outage_has_hidden_are_asked_for_again_soon() {
    let (server, config) = cluster(&[200], Duration::from_secs(3_600));
    server.set(EVALUATION, &[503], "");
    let authenticator = start(&config);
    assert!(call(&authenticator, &bearer("without tenants", 3_600)).await.is_ok());
    server.set(ME, &[200], json!({"username": "demo", "tenants": [{"tenantId": "a"}]}));
    assert_eq!(call(&authenticator, PASSWORD).await.err(), Some(Refusal::ClusterUnavailable));
    // The cluster's own error is no outage, even if it reveals nothing.
    server.set(EVALUATION, &[404], json!({"status": 404}));
    let mut retry = Retry::default();
    while call(&authenticator, PASSWORD).await.is_err() {
        retry.pause("the outage is remembered").await;
    }
}

#[tokio::test]
async fn a_request_that_fails_late_does_not_erase_the_settings_that_another_has_detected() {
    let (server, config) = cluster(&[200], Duration::from_secs(3_600));
    server.set(ME, &[200], json!({"username": "demo", "tenants": [{"tenantId": "a"}]}));
    server.set(EVALUATION, &[503], "");
    server.routes.lock().get_mut(EVALUATION).unwrap().delay = Duration::from_secs(3);
    let authenticator = start(&config);
    let detection = async {
        eventually("the first request has arrived", || server.requests(EVALUATION) == 1).await;
        server.set(EVALUATION, &[400], "tenant identifier contains illegal characters");
        call(&authenticator, &bearer("demo", 3_600)).await.unwrap();
    };
    let (lease, ()) = tokio::join!(lease(&authenticator), detection);
    assert_eq!(lease.tenant_checks(), Some(TenantChecks::On));
}

#[tokio::test]
async fn a_slow_search_for_groups_delays_only_the_first_check() {
    const GROUPS: &str = "/v2/groups/search as caller";
    let (server, config) = cluster(&[200], Duration::from_secs(3_600));
    server.set(EVALUATION, &[400], "multi-tenancy is disabled");
    server.set(GROUPS, &[504], "");
    server.routes.lock().get_mut(GROUPS).unwrap().delay = Duration::from_millis(1_100);
    let authenticator = start(&config);
    for user in ["first", "second"] {
        call(&authenticator, &bearer(user, 3_600)).await.unwrap();
    }
    assert_eq!(server.requests(GROUPS), 1);
}

#[tokio::test]
async fn lookups_in_a_session_do_not_extend_it() {
    let polling = Arc::<Mutex<Vec<bool>>>::default();
    let seen = Arc::clone(&polling);
    let url = mock::serve(move |request| {
        if !request.headers.contains_key("cookie") {
            return mock::Response::new(401);
        }
        seen.lock().push(request.headers.get("x-is-polling").is_some_and(|it| it == "true"));
        mock::Response::new(200).set_body_string(r#"{"username": "ann"}"#)
    });
    let mut config = Config::defaults();
    config.rest.reads_from = vec![url.into()];
    config.authentication.timeout = TEST_TIMEOUT;
    let api = ReadsApi::choose(&config, None);
    let reader = crate::ClusterReader::new(&config, &api).expect("an API");
    let cookie = b"camunda-session=1";
    reader.session(cookie, None).await.expect("a user");
    reader.definition(1, Some((http::header::COOKIE, cookie)), None).await.expect("a definition");
    assert_eq!(*polling.lock(), [true, true]);
}
