//! Forwarding through a gateway that has its own authentication.

use std::cell::Cell;
use std::rc::Rc;

use beegate::config::{AuthenticationMode, Config};
use beegate_auth::core::caller_header;
use beegate_model::{BrokerCaller, Subject, Tenants};

use super::{Cluster, FOUND, forwarding_to, gateway, prefixes, request, search, send, send_as};
use crate::fixture::{Fixture, creation, empty_process};
use crate::setup::{DEMO, demo_user};

pub(super) const SESSION: &str = "theme=dark; camunda-session=1";

pub(super) fn guarded(cluster: &Cluster) -> Config {
    let mut config = forwarding_to(&[cluster.base()]);
    config.rest.forward_paths = prefixes(["/login", "/operate", "/v1"]);
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.physical_tenants = vec!["a".to_owned()];
    config.authentication.users = vec![demo_user(&[])];
    config
}

/// Accepts any credentials or session, and rejects requests that have neither.
pub(super) async fn protected_cluster() -> Cluster {
    const CHALLENGE: &str = "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Bearer realm=cluster\r\n\
                             Connection: close\r\nContent-Length: 0\r\n\r\n";
    Cluster::with(|request| {
        if request.contains("/v2/drop") {
            return Some(String::new());
        }
        let known = request.contains("authorization:") || request.contains("camunda-session");
        Some(if known { FOUND } else { CHALLENGE }.to_owned())
    })
    .await
}

#[actix_rt::test]
async fn the_licence_is_the_clusters_and_needs_no_credentials() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(guarded(&cluster));
    let to = fixture.rest;
    assert_eq!(request("GET /v2/license").send(to).await.status, 200);
    assert_eq!(cluster.count(), 1);
    for line in ["POST /v2/license", "GET /v2/license/x", "GET /v2/license/../users/a"] {
        assert_eq!(request(line).send(to).await.status, 401, "{line}");
    }
    assert_eq!(cluster.count(), 1);
}

#[actix_rt::test]
async fn the_upstreams_in_use_decide_whether_the_cluster_checks_a_session() {
    let open = Cluster::start(FOUND).await;
    let failing = protected_cluster().await;
    for (others, status) in [(vec![open.base().into()], 401), (vec![], 200)] {
        let mut config = guarded(&failing);
        config.rest.reads_from.extend(others);
        let fixture = gateway(config);
        let dropped = request("POST /v2/drop").header("Authorization", DEMO);
        assert_eq!(dropped.send(fixture.rest).await.status, 502);
        assert_eq!(search().header("Cookie", SESSION).send(fixture.rest).await.status, status);
    }
}

#[actix_rt::test]
async fn an_unprotected_api_stays_behind_the_gateways_authentication() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(guarded(&cluster));
    let to = fixture.rest;
    let lines = [
        "POST /v2/process-instances/search",
        "POST /v2/backups/runtime",
        "GET /v2/documents/a",
        "POST /v2/setup/user",
        "POST /cluster/v2/restore",
        "POST /mcp/cluster",
        "POST /physical-tenants/a/mcp/cluster",
        "POST /v1/tasks/search",
        "GET /login/../v2/users/demo",
    ];
    for line in lines {
        assert_eq!(request(line).send(to).await.status, 401, "{line}");
        let forged = request(line).header("Cookie", SESSION);
        assert_eq!(forged.send(to).await.status, 401, "{line}");
    }
    assert_eq!(cluster.count(), 0);
    for line in lines {
        let known = request(line).header("Authorization", DEMO);
        assert_eq!(known.send(to).await.status, 200, "{line}");
    }
}

const OPEN_API: &str = "The API at `rest.reads_from` does not respond with 401 to requests without \
                        credentials, so it may serve the data of all tenants. Turn on the cluster's \
                        own authentication, or turn off `multi_tenancy.enabled`";

fn with_tenants(addresses: &[&Cluster]) -> Fixture {
    let mut config = guarded(addresses[0]);
    config.rest.reads_from = addresses.iter().map(|cluster| cluster.base().into()).collect();
    config.multi_tenancy.enabled = true;
    config.authentication.users[0].tenants = vec!["t1".to_owned()];
    gateway(config)
}

fn empty(status: u16) -> Option<String> {
    Some(format!("HTTP/1.1 {status} \r\nConnection: close\r\nContent-Length: 0\r\n\r\n"))
}

#[actix_rt::test]
async fn a_caller_with_tenants_reaches_no_api_that_would_ignore_them() {
    let open = Cluster::start(FOUND).await;
    let fixture = with_tenants(&[&open]);
    for line in [
        "POST /v2/variables/search",
        "POST /v2/process-instances/cancellation",
        "GET /v2/documents/a",
        "POST /mcp/cluster",
        "POST /v1/tasks/search",
    ] {
        let refused = request(line).header("Authorization", DEMO).send(fixture.rest).await;
        assert_eq!(refused.status, 403, "{line}");
        assert_eq!(refused.json()["detail"], OPEN_API);
    }
    let secured = protected_cluster().await;
    let mixed = with_tenants(&[&open, &secured]);
    for _ in 0..4 {
        assert_eq!(search().header("Authorization", DEMO).send(mixed.rest).await.status, 200);
    }
    assert_eq!((open.count(), secured.count()), (0, 4));
    for line in ["GET /v2/license", "POST /login"] {
        let public = request(line).header("Authorization", DEMO);
        assert_eq!(public.send(fixture.rest).await.status, 200, "{line}");
    }
}

#[actix_rt::test]
async fn a_proxys_login_is_no_outage_and_protects_no_tenant() {
    for status in [302, 403] {
        let proxy = Cluster::with(move |request| {
            if request.contains("authorization:") { Some(FOUND.to_owned()) } else { empty(status) }
        })
        .await;
        let fixture = with_tenants(&[&proxy]);
        let refused = search().header("Authorization", DEMO).send(fixture.rest).await;
        assert_eq!(refused.status, 403, "{status}");
        assert_eq!(refused.json()["detail"], OPEN_API);
        assert_eq!(proxy.count(), 0);
    }
}

#[actix_rt::test]
async fn a_caller_with_tenants_gets_503_in_an_outage_and_is_served_right_after_it() {
    // What a proxy responds to everything, or else the status of the topology.
    let state = Rc::new(Cell::new((None, 401)));
    let shared = Rc::clone(&state);
    let cluster = Cluster::with(move |request| match shared.get() {
        (Some(status), _) => empty(status),
        (None, status) if request.starts_with("get /v2/topology") => empty(status),
        _ if request.contains("authorization:") => Some(FOUND.to_owned()),
        _ => empty(401),
    })
    .await;
    let fixture = with_tenants(&[&cluster]);
    for (phase, status) in
        [((Some(502), 0), 503), ((Some(404), 0), 503), ((None, 404), 200), ((None, 401), 200)]
    {
        state.set(phase);
        let search = request("POST /v1/tasks/search").header("Authorization", DEMO);
        assert_eq!(search.send(fixture.rest).await.status, status, "{phase:?}");
    }
    assert_eq!(cluster.count(), 2);
}

#[actix_rt::test]
async fn only_granted_physical_tenants_are_forwarded_to() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(guarded(&cluster));
    for (line, status) in [
        ("GET /physical-tenants/a/v2/users/demo", 200),
        ("GET /physical-tenants/default/v2/users/demo", 200),
        ("GET /physical-tenants/b/v2/users/demo", 401),
        ("POST /physical-tenants/b/mcp/cluster", 401),
        ("GET /physical-tenants/a/../b/v2/users/demo", 401),
    ] {
        let response = request(line).header("Authorization", DEMO).send(fixture.rest).await;
        assert_eq!(response.status, status, "{line}");
    }
    assert_eq!(cluster.count(), 2);
}

#[actix_rt::test]
async fn login_pages_and_resource_metadata_need_no_credentials() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(guarded(&cluster));
    for line in [
        "POST /login",
        "GET /operate/assets/index.js",
        "GET /physical-tenants/a/operate",
        "GET /.well-known/oauth-protected-resource/mcp/cluster",
    ] {
        let response = request(line).send(fixture.rest).await;
        assert_eq!((response.status, response.header("set-cookie")), (200, Some("a=b")), "{line}");
        assert_eq!(response.header("cache-control"), None, "the cluster decides on caching");
    }
}

#[actix_rt::test]
async fn a_protected_cluster_judges_what_the_gateway_cannot() {
    let cluster = protected_cluster().await;
    let fixture = gateway(guarded(&cluster));
    let to = fixture.rest;
    let challenge = request("POST /mcp/cluster").send(to).await;
    assert_eq!(challenge.header("www-authenticate"), Some("Bearer realm=cluster"));
    let admin = |line| request(line).header("Authorization", "Bearer cluster-admin");
    assert_eq!(admin("GET /cluster/v2/topology").send(to).await.status, 200);
    assert_eq!(admin("GET /v2/users/demo").send(to).await.status, 401);
    assert_eq!(cluster.count(), 2);
}

#[actix_rt::test]
async fn a_browser_session_is_forwarded_even_for_commands() {
    let cluster = protected_cluster().await;
    let browser = |line| request(line).header("Cookie", SESSION).header("X-CSRF-TOKEN", "t");
    let mut config = guarded(&cluster);
    let fixture = gateway(config.clone());
    let to = fixture.rest;
    for line in ["GET /v2/authentication/me", "POST /v2/user-tasks/1/completion"] {
        assert_eq!(browser(line).send(to).await.status, 200, "{line}");
        let received = cluster.last();
        assert!(received.starts_with(&line.to_lowercase()) && received.contains("x-csrf-token: t"));
    }
    let client = browser("GET /v2/topology").header("Authorization", DEMO);
    assert!(client.send(to).await.body.contains("gatewayVersion"), "served by the gateway");
    config.rest.forward_paths.clear();
    assert_eq!(send(config, browser("GET /v2/users/demo")).await.status, 401);
    assert_eq!(cluster.count(), 2);
}

#[actix_rt::test]
async fn only_the_embedded_broker_is_sent_the_caller() {
    let cluster = protected_cluster().await;
    let mut config = guarded(&cluster);
    config.multi_tenancy.enabled = true;
    config.authentication.users[0].tenants = vec!["t1".to_owned(), "t2".to_owned()];
    let tenants = Tenants::Listed(config.authentication.users[0].tenants.clone());
    let demo = BrokerCaller { subject: Subject::user("demo"), tenants };
    let all = BrokerCaller { subject: Subject::anonymous(), tenants: Tenants::All };
    for (embedded, expected) in [(true, vec![demo]), (false, vec![])] {
        let forged = search().header("Beegate-Caller", &caller_header::encode(&all));
        let forged = forged.header("Authorization", DEMO);
        assert_eq!(send_as(embedded, config.clone(), forged).await.status, 200);
        let received = cluster.last();
        let values = received.lines().filter_map(|line| line.strip_prefix("beegate-caller: "));
        // The mock lowers the case of requests.
        let expected = expected.iter().map(|it| caller_header::encode(it).to_lowercase());
        assert_eq!(values.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    }
}

#[actix_rt::test]
async fn the_history_of_a_deleted_definition_is_left_to_a_cluster_that_checks_the_same() {
    const HISTORY: &str = r#"{"deleteHistory":true}"#;
    let cluster = Cluster::start(FOUND).await;
    let start = async |from: Config| {
        Fixture::start(|config| {
            config.rest.reads_from = from.rest.reads_from;
            config.authentication = from.authentication;
            config.multi_tenancy = from.multi_tenancy;
        })
        .await
    };
    let mut config = forwarding_to(&[cluster.base()]);
    let fixture = start(config.clone()).await;
    fixture.deploy(&empty_process("p")).await.expect("deploys");
    let created = fixture.client().await.create_process_instance(creation("p", "{}")).await;
    let key = created.expect("an instance").into_inner().process_definition_key;
    let line = format!("POST /v2/resources/{key}/deletion");
    let delete = async |line: &str, fixture: &Fixture, body: &str| {
        let request = request(line).header("Authorization", DEMO).json(body);
        (request.send(fixture.rest).await.status, cluster.count())
    };
    assert_eq!(delete(&line, &fixture, HISTORY).await, (200, 0));
    // The embedded broker would find the history of that definition itself.
    let line = format!("POST /v2/resources/{}/deletion", key + 1000);
    assert_eq!(delete(&line, &fixture, "{}").await, (404, 0));
    assert_eq!(delete(&line, &fixture, HISTORY).await, (200, 1));
    for part in [&line, DEMO, HISTORY] {
        assert!(cluster.last().contains(&part.to_lowercase()), "{}", cluster.last());
    }
    fixture.end().await;

    config.multi_tenancy.enabled = true;
    for config in [config, guarded(&cluster)] {
        let fixture = start(config).await;
        assert_eq!(delete(&line, &fixture, HISTORY).await, (404, 1));
        fixture.end().await;
    }
}
