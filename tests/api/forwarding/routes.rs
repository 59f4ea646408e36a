//! Which requests are forwarded, and with which headers.

use beegate::config::DocumentStore;

use super::{Cluster, FOUND, forwarding_to, gateway, prefixes, request, search, send, send_as};
use crate::fixture::Fixture;
use crate::http::Request;
use crate::setup::config;

#[actix_rt::test]
async fn everything_unserved_under_the_api_prefixes_is_forwarded() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(forwarding_to(&[cluster.base()]));
    for line in [
        "POST /v2/not-invented-yet/1/launch",
        "GET /v2/backups/runtime?prefix=a%20b",
        "DELETE /v2/topology",
        "GET /v2/jobs/1",
        "PATCH /v2/jobs/priorities",
        "POST /v2/users",
        "POST /v2/authorizations/1",
        "GET /v2/groups/%2fsales",
        "GET /v2/users/a%2540b",
        "OPTIONS /mcp/cluster",
        "PATCH /cluster/v2/mode",
        "POST /mcp/cluster",
        "GET /.well-known/oauth-protected-resource/mcp/cluster",
        "POST /physical-tenants/billing/mcp/processes",
        "POST /physical-tenants/billing/v2/backups/runtime",
        "GET /physical-tenants/billing/v2/users/me",
    ] {
        let response = request(line).send(fixture.rest).await;
        assert_eq!((response.status, response.body.as_str()), (200, r#"{"items":[]}"#), "{line}");
        assert!(cluster.last().starts_with(&format!("{} http", line.to_lowercase())), "{line}");
    }
    let labels = r#"{method="PATCH",outcome="SUCCESS",status="200",uri="/cluster/v2/**"}"#;
    fixture.metric_reaches(&format!("http_server_requests_seconds_count{labels}"), 1).await;
}

#[actix_rt::test]
async fn nothing_else_reaches_the_cluster() {
    let cluster = Cluster::start(FOUND).await;
    let mut config = forwarding_to(&[cluster.base()]);
    config.rest.forward_paths = prefixes(["/operate"]);
    let fixture = gateway(config);
    fixture.gateway.publish(harness::views::one_broker(1, "127.0.0.1:1"));
    let to = fixture.rest;
    for (line, status) in [
        ("GET /actuator/env", 404),
        ("GET /v1/process-instances/1", 404),
        ("GET /v22/users", 404),
        ("GET /operate-admin", 404),
        ("GET /v2/../actuator/env", 404),
        ("GET /mcp/%2e%2e/actuator/env", 404),
        ("GET /operate/../actuator/env", 404),
        ("GET /physical-tenants/a/v2/../../../actuator", 404),
        ("GET /physical-tenants/a/actuator", 404),
        ("GET /v2/process-instances/../../actuator", 404),
        ("GET /v2/users/..%2F..%2Factuator", 400),
        ("GET /v2/..;/actuator/env", 400),
        ("GET /v2/%252e%252e/actuator", 400),
        ("TRACE /v2/users", 405),
        // The gateway serves these, however they are spelled.
        ("GET /v2/topology", 200),
        ("GET /physical-tenants/unknown/v2/topology", 404),
        ("POST /v2//process-instances", 404),
        ("POST /v2/%70rocess-instances/", 404),
        ("POST /v2/jobs/0x1F/completion", 400),
    ] {
        assert_eq!(request(line).send(to).await.status, status, "{line}");
        assert_eq!(cluster.count(), 0, "{line}");
    }
    assert_eq!(request("GET /v2/x/..//../operate/./a").send(to).await.status, 200);
    assert!(cluster.last().starts_with("get /operate/a http"), "{}", cluster.last());
}

#[actix_rt::test]
async fn a_request_arrives_with_its_credentials_and_the_gateways_address() {
    let cluster = Cluster::start(FOUND).await;
    let request = || {
        Request::new("POST", "/v2/process-instances/search?a=%20b")
            .json(r#"{"filter":{"x":"y"}}"#)
            .header("Authorization", "Bearer token")
            .header("Cookie", "session=1")
            .header("Cookie", "csrf=2")
            .header("Camunda-Physical-Tenant", "default")
            .header("X-Forwarded-For", "10.0.0.1")
            .header("X-Forwarded-Host", "zeebe.example")
            .header("X-Forwarded-Proto", "https")
            .header("TE", "trailers")
    };
    let mut config = forwarding_to(&[cluster.base() + "/"]);
    // Only the embedded broker's searches are limited to the filters of its release.
    config.rest.reject_unknown_fields = beegate::config::RejectUnknownFields::False;
    let response = send(config.clone(), request()).await;
    assert_eq!((response.status, response.body.as_str()), (200, r#"{"items":[]}"#));
    assert_eq!(response.header("set-cookie"), Some("a=b"));
    assert_eq!(response.header("content-length"), Some("12"));
    assert_eq!(response.header("keep-alive"), None);
    assert_eq!(response.header("access-control-allow-origin"), None);
    let received = cluster.last();
    assert!(
        received.starts_with("post /v2/process-instances/search?a=%20b http/1.1"),
        "{received}"
    );
    assert!(received.ends_with("\r\n\r\n{\"filter\":{\"x\":\"y\"}}"), "{received}");
    let has = |lines: &[&str]| {
        for line in lines {
            assert!(
                cluster.last().contains(&format!("\r\n{line}\r\n")),
                "{line}: {}",
                cluster.last()
            );
        }
    };
    has(&[
        "authorization: bearer token",
        "cookie: session=1; csrf=2",
        "camunda-physical-tenant: default",
    ]);
    has(&["content-type: application/json", &format!("host: {}", cluster.address)]);
    has(&["x-forwarded-host: localhost", "x-forwarded-proto: http", "x-forwarded-for: 127.0.0.1"]);
    assert!(!received.contains("zeebe.example") && !received.contains("\r\nte:"), "{received}");

    config.proxies.trusted = vec!["127.0.0.1/32".parse().expect("valid")];
    send(config, request()).await;
    has(&["x-forwarded-host: zeebe.example", "x-forwarded-port: 443", "x-forwarded-for: 10.0.0.1"]);
}

#[actix_rt::test]
async fn the_base_path_and_the_default_physical_tenant_are_removed() {
    let cluster = Cluster::start(FOUND).await;
    let mut config = forwarding_to(&[cluster.base() + "/orchestration"]);
    config.rest.base_path = "/zeebe".to_owned().try_into().expect("a path");
    let fixture = gateway(config);
    let to = fixture.rest;
    assert_eq!(request("GET /mcp/cluster").send(to).await.status, 404);
    assert_eq!(request("GET /zeebe/v2/../../v2/users/me").send(to).await.status, 400);
    request("GET /zeebe/physical-tenants/default/v2/users/me").send(to).await;
    assert!(cluster.last().starts_with("get /orchestration/v2/users/me http"));
}

#[actix_rt::test]
async fn the_clusters_own_address_is_replaced_in_redirects_and_metadata() {
    let cluster = Cluster::with(|request| {
        let host = request.lines().find_map(|line| line.strip_prefix("host: "))?;
        let to = if request.starts_with("get /operate") { "login?a" } else { "auth/realms/a" };
        let body = format!(
            r#"{{"resource":"http://{host}/mcp/cluster","authorization_servers":["http://{host}/auth"]}}"#
        );
        Some(format!(
            "HTTP/1.1 302 Found\r\nLocation: http://{host}/{to}\r\nWWW-Authenticate: Bearer \
             resource_metadata=\"http://{host}/.well-known/oauth-protected-resource\"\r\n\
             Connection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        ))
    })
    .await;
    let mut config = forwarding_to(&[cluster.base()]);
    config.rest.forward_paths = prefixes(["/operate", "/login"]);
    let fixture = gateway(config);
    let to = fixture.rest;
    let page = request("GET /operate").send(to).await;
    assert_eq!((page.status, page.header("location")), (302, Some("http://localhost/login?a")));
    let challenge =
        r#"Bearer resource_metadata="http://localhost/.well-known/oauth-protected-resource""#;
    assert_eq!(page.header("www-authenticate"), Some(challenge));
    assert_eq!(cluster.count(), 1, "redirects are not followed");

    let metadata = request("GET /.well-known/oauth-protected-resource/mcp/cluster").send(to).await;
    assert_eq!(metadata.json()["resource"], "http://localhost/mcp/cluster");
    // The identity provider shares the cluster's host, but is not behind the gateway.
    assert_eq!(metadata.json()["authorization_servers"][0], cluster.base() + "/auth");
    assert_eq!(metadata.header("location"), Some(&*(cluster.base() + "/auth/realms/a")));
}

#[actix_rt::test]
async fn the_port_and_prefix_of_a_trusted_proxy_reach_the_cluster_and_its_redirects() {
    let cluster = Cluster::with(|request| {
        let host = request.lines().find_map(|line| line.strip_prefix("host: "))?;
        Some(format!(
            "HTTP/1.1 302 Found\r\nLocation: http://{host}/operate/login\r\n\
             Connection: close\r\nContent-Length: 0\r\n\r\n"
        ))
    })
    .await;
    let proxy = "127.0.0.1/32";
    let host = "apps.test";
    let mapped = "apps.test:30443";
    for (trusted, (host, port, prefix), received, public) in [
        (proxy, (host, "8443", "/c8/"), ("8443", Some("/c8")), "https://apps.test:8443/c8"),
        (proxy, (host, "443, 81", "/a, /b"), ("443", Some("/a/b")), "https://apps.test/a/b"),
        (proxy, (host, "none", ".other.test"), ("443", None), "https://apps.test"),
        // An ingress controller behind a node port.
        (proxy, (mapped, "443", "/"), ("30443", None), "https://apps.test:30443"),
        ("10.0.0.0/8", (host, "8443", "/c8"), ("80", None), "http://localhost"),
    ] {
        let mut config = forwarding_to(&[cluster.base()]);
        config.rest.forward_paths = prefixes(["/operate"]);
        config.proxies.trusted = vec![trusted.parse().expect("valid")];
        let request = request("GET /operate")
            .header("X-Forwarded-Proto", "https")
            .header("X-Forwarded-Host", host)
            .header("X-Forwarded-Port", port)
            .header("X-Forwarded-Prefix", prefix);
        let response = send(config, request).await;
        assert_eq!(response.header("location"), Some(&*format!("{public}/operate/login")));
        let last = cluster.last();
        let header = |name: &str| last.lines().find_map(|line| line.strip_prefix(name));
        assert_eq!(header("x-forwarded-port: "), Some(received.0), "{last}");
        assert_eq!(header("x-forwarded-prefix: "), received.1, "{last}");
    }
}

#[actix_rt::test]
async fn documents_go_to_the_cluster_unless_a_store_is_chosen() {
    let cluster = Cluster::start(FOUND).await;
    let read = || request("GET /v2/documents/a?storeId=aws");
    let mut config = forwarding_to(&[cluster.base()]);
    for line in ["POST /v2/documents", "POST /v2/documents/a/links", "DELETE /v2/documents/a"] {
        assert_eq!(send(config.clone(), request(line)).await.status, 200, "{line}");
    }
    assert_eq!(send(config.clone(), read()).await.status, 200);
    assert!(cluster.last().starts_with("get /v2/documents/a?storeid=aws "));

    config.documents.store = DocumentStore::InMemory;
    assert!(send(config.clone(), read()).await.body.contains("store with id 'aws' does not exist"));

    config.documents.store = DocumentStore::Auto;
    let response = send_as(true, config.clone(), read()).await;
    assert!(response.body.contains("store with id 'aws' does not exist"));
    assert_eq!(send_as(true, config, request("GET /v2/backups")).await.status, 501);
    assert_eq!(cluster.count(), 4);
}

#[actix_rt::test]
async fn an_allowed_origin_may_call_forwarded_paths() {
    let cluster = Cluster::start(FOUND).await;
    let mut config = forwarding_to(&[cluster.base()]);
    config.rest.allowed_origins = vec!["https://ops.example".to_owned()];
    let preflight = request("OPTIONS /mcp/cluster")
        .header("Origin", "https://ops.example")
        .header("Access-Control-Request-Method", "DELETE");
    for (path, is_embedded, is_allowed) in [
        ("/mcp/cluster", false, true),
        ("/mcp/cluster", true, true),
        ("/v2/new", true, false),
        ("/v2/new", false, true),
        ("/actuator", false, false),
    ] {
        let preflight = Request { path: path.to_owned(), ..preflight.clone() };
        let response = send_as(is_embedded, config.clone(), preflight).await;
        let methods = response.header("access-control-allow-methods").unwrap_or_default();
        assert_eq!(methods.contains("DELETE"), is_allowed, "{path}");
    }
    let foreign = request("POST /mcp/cluster").header("Origin", "https://other.example");
    assert_eq!((send(config, foreign).await.status, cluster.count()), (403, 0));
}

#[tokio::test]
async fn without_an_upstream_the_error_names_the_key() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    for request in [search(), request("GET /v2/variables/1")] {
        let response = request.send(to).await;
        assert_eq!((response.status, response.json()["title"].as_str()), (403, Some("FORBIDDEN")));
        assert!(response.body.contains("`rest.reads_from`"), "{response:?}");
    }
    assert_eq!(request("POST /mcp/cluster").send(to).await.status, 404);
    let mut exact = config();
    exact.compatibility.exact = true;
    let fixture = Fixture::without_brokers(exact);
    assert_eq!(search().send(fixture.rest).await.status, 404);
}

#[actix_rt::test]
async fn a_response_that_the_gateway_reads_or_edits_is_not_compressed() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(forwarding_to(&[cluster.base()]));
    for (line, accept, is_compressed) in [
        ("GET /v2/variables/1", "*/*", true),
        ("GET /mcp/cluster", "text/event-stream", false),
        ("GET /.well-known/oauth-protected-resource", "*/*", false),
        ("GET /page/instances/1/rerun-plan", "*/*", false),
    ] {
        let request = request(line).header("Accept", accept).header("Accept-Encoding", "gzip");
        request.send(fixture.rest).await;
        assert_eq!(cluster.last().contains("gzip"), is_compressed, "{line}");
    }
    let own = cluster.last();
    assert!(
        own.contains("content-type: application/json") && !own.contains("accept: */*"),
        "{own}"
    );
}

#[actix_rt::test]
async fn an_sdk_gets_every_member_of_the_clusters_response() {
    let variable = "HTTP/1.1 200 OK\r\nContent-Length: 20\r\n\r\n{\"isTruncated\":true}";
    let config = forwarding_to(&[Cluster::start(variable).await.base()]);
    let lookup = request("GET /v2/variables/1").header("User-Agent", "camunda-client-java/8.9.0");
    assert_eq!(send(config, lookup).await.json()["isTruncated"], true);
}
