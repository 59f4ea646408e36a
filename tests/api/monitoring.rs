//! Tests of the admin and monitoring ports.

use std::collections::BTreeSet;

use beegate_actors::gateway::SessionInfo;
use beegate_model::Frontend;
use serde_json::Value;

use crate::fixture::Fixture;
use crate::http::{Request, get};
use crate::setup::config;
use crate::vectors::{request, steps};

#[tokio::test]
async fn under_a_public_name_only_programs_get_the_probes_and_the_metrics() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.open_monitoring();
    let prometheus = "User-Agent: Prometheus/3.5.0";
    for (path, header, expected) in [
        ("/actuator/prometheus", prometheus, 200),
        ("/actuator/health/ping", prometheus, 200),
        ("/actuator/configprops", prometheus, 421),
        ("/actuator/prometheus", "User-Agent: Mozilla/5.0 (X11)", 421),
        ("/actuator/prometheus", "Origin: http://zeebe-0.example.com", 421),
    ] {
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: zeebe-0.example.com\r\n{header}\r\nConnection: close\r\n\r\n"
        );
        let response = crate::http::exchange(to, request.as_bytes()).await;
        assert_eq!(response.status, expected, "{path} with {header}");
    }
}

#[tokio::test]
async fn without_brokers_the_gateway_is_started_but_not_live_or_healthy() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.open_monitoring();
    let lifecycle = &fixture.frontends.lifecycle;
    assert_eq!(get(to, "/actuator/health/readiness").await.status, 503);
    lifecycle.started();
    let startup = get(to, "/actuator/health/startup").await;
    assert_eq!((startup.status, startup.body.as_str()), (200, r#"{"status":"UP"}"#));
    let actuator = "application/vnd.spring-boot.actuator.v3+json";
    assert_eq!(startup.header("content-type"), Some(actuator));
    let readiness = get(to, "/actuator/health/readiness").await;
    let expected = r#"{"status":"UP","components":{"gatewayStarted":{"status":"UP"}}}"#;
    assert_eq!((readiness.status, readiness.body.as_str()), (200, expected));
    let short = ["/ready", "/joined", "/live", "/health"];
    for path in short.into_iter().chain(["/actuator/health", "/actuator/health/liveness"]) {
        let response = get(to, path).await;
        assert_eq!(response.status, 503, "{path}: {response:?}");
        assert_eq!(response.json()["status"], "DOWN", "{path}");
    }
    lifecycle.announce("test");
    let stopping = get(to, "/startup").await;
    assert_eq!(
        (stopping.status, &stopping.json()["status"]),
        (503, &Value::from("OUT_OF_SERVICE"))
    );
}

#[tokio::test]
async fn errors_of_the_monitoring_port_are_as_recorded() {
    /// Paths that a JVM gateway lacks and this one has.
    const OURS: [&str; 5] = ["/health", "/ready", "/startup", "/live", "/metrics"];
    let fixture = Fixture::without_brokers(config());
    let to = fixture.open_monitoring();
    let mut checked = 0;
    for step in steps("monitoring", "01-health.json") {
        let expected = &step["expect"];
        let path = step["path"].as_str().expect("a path");
        if expected["status"].as_u64() < Some(400) || OURS.contains(&path) {
            continue;
        }
        let response = request(&step).send(to).await;
        assert_eq!(expected["status"], response.status, "{path}");
        if let Some(error) = expected["body_json"]["error"].as_str() {
            assert_eq!(response.json()["error"], error);
            assert_eq!(response.header("allow"), expected["headers"]["allow"].as_str());
        } else {
            assert_eq!(response.body, "", "{path}");
        }
        checked += 1;
    }
    assert!(checked >= 3, "only {checked} steps");
}

/// Bodies are compared as strings, because the JVM gateway's are not always valid JSON despite
/// their content type.
#[tokio::test]
async fn the_clock_responds_as_recorded() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.open_monitoring();
    let mut checked = 0;
    for step in steps("monitoring", "02-clock.json") {
        let expected = &step["expect"];
        let name = &step["name"];
        let response = request(&step).send(to).await;
        assert_eq!(expected["status"], response.status, "{name}: {response:?}");
        let media_type = expected["headers"]["content-type"].as_str();
        assert_eq!(response.header("content-type"), media_type, "{name}");
        match expected["body_text"].as_str() {
            Some(text) => assert_eq!(response.body, text, "{name}"),
            None => {
                let error = &expected["body_json"]["error"];
                assert_eq!(&response.json()["error"], error, "{name}");
            }
        }
        checked += 1;
    }
    assert_eq!(checked, 9);
    let clock = get(to, "/actuator/clock").await.json();
    let instant = clock["instant"].as_str().expect("an instant");
    assert!(clock["epochMilli"].is_i64() && instant.ends_with('Z'), "{clock}");
}

#[tokio::test]
async fn job_streams_respond_as_recorded() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.open_monitoring();
    let mut checked = 0;
    for step in steps("monitoring", "07-jobstreams-loggers-configprops.json") {
        if !step["path"].as_str().expect("a path").starts_with("/actuator/jobstreams") {
            continue;
        }
        let expected = &step["expect"];
        let name = &step["name"];
        let response = request(&step).send(to).await;
        assert_eq!(expected["status"], response.status, "{name}: {response:?}");
        let media_type = expected["headers"]["content-type"].as_str();
        assert_eq!(response.header("content-type"), media_type, "{name}");
        assert_eq!(response.json(), expected["body_json"], "{name}");
        checked += 1;
    }
    assert_eq!(checked, 4);
}

#[tokio::test]
async fn metrics_are_well_formed_and_count_requests() {
    let fixture = Fixture::without_brokers(config());
    let rest = fixture.rest;
    let to = fixture.open_monitoring();
    assert_eq!(get(rest, "/v2/topology").await.status, 200);
    assert_eq!(get(rest, "/v2/nope").await.status, 404);
    let scrape = get(to, "/actuator/prometheus").await;
    let media_type = "text/plain;version=0.0.4;charset=utf-8";
    assert_eq!(scrape.header("content-type"), Some(media_type));
    let has = |line: &str| scrape.body.lines().any(|l| l == line);
    let labels = r#"{method="GET",outcome="SUCCESS",status="200",uri="/v2/topology"}"#;
    assert!(has(&format!("http_server_requests_seconds_count{labels} 1")), "{}", scrape.body);
    assert!(has(r#"beegate_rest_unrouted_requests_total{status="404"} 1"#));
    assert!(has("# TYPE http_server_requests_seconds histogram"));
    assert!(has("beegate_cluster_size -1"));
    for line in scrape.body.lines().filter(|line| !line.starts_with('#')) {
        let (_, value) = line.rsplit_once(' ').expect("a sample");
        assert!(value.parse::<f64>().is_ok(), "{line}");
    }
}

/// A metric with a client-controlled label, the job type. The JVM gateway has it too.
const POLLS: &str = "zeebe_long_polling_queued_current";
/// The prefixes of the only others. `tests/operations/jobs` checks their limits.
const WORKERS: [&str; 2] = ["beegate_worker_", "beegate_job_type_"];

#[tokio::test]
async fn clients_cannot_inflate_metric_cardinality() {
    let fixture = Fixture::without_brokers(config());
    let rest = fixture.rest;
    let to = fixture.open_monitoring();
    let body = |name: &str| {
        format!(r#"{{"type":"{name}","timeout":1,"maxJobsToActivate":1,"requestTimeout":-1}}"#)
    };
    let series = async || {
        let scrape = get(to, "/metrics").await.body;
        let samples = scrape.lines().filter(|line| !line.starts_with('#'));
        let series = samples.filter_map(|line| line.rsplit_once(' ')).map(|(name, _)| name);
        let series = series.filter(|name| !WORKERS.iter().any(|it| name.starts_with(it)));
        let (polls, others): (BTreeSet<String>, BTreeSet<String>) =
            series.map(str::to_owned).partition(|name| name.starts_with(POLLS));
        assert!(!others.iter().any(|name| name.contains("marker")), "{scrape}");
        (polls.len(), others)
    };
    let send = async |round: usize| {
        let marked = format!("marker{round}");
        let path = format!("/v2/{marked}");
        get(rest, &path).await;
        Request::new(&marked.to_uppercase(), "/v2/topology").send(rest).await;
        Request::new("POST", "/v2/jobs/activation").json(&body(&marked)).send(rest).await;
        let path = format!("/v2/jobs/{marked}/completion");
        Request::new("POST", &path).json("{}").header("user-agent", &marked).send(rest).await;
    };
    send(0).await;
    let (_, before) = series().await;
    for round in 1..150 {
        send(round).await;
    }
    let (polls, others) = series().await;
    let new: Vec<_> = others.difference(&before).collect();
    assert!(new.is_empty(), "{new:?}");
    assert!(polls <= 101, "{polls} job types are labels");
}

#[tokio::test]
async fn actors_are_listed_and_found_by_name() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.open_admin();
    let info = SessionInfo { frontend: Frontend::Rest, peer: None, principal: None };
    let _session = fixture.gateway.open_session(info).expect("a session");
    let all = get(to, "/actors").await.json();
    let all = all.as_array().expect("an array");
    let kinds: Vec<&str> = all.iter().filter_map(|actor| actor["kind"].as_str()).collect();
    assert!(kinds.contains(&"session") && kinds.contains(&"dispatcher"), "{kinds:?}");
    for actor in all {
        let name = actor["name"].as_str().expect("a name");
        let encoded = name.replace('[', "%5B").replace(']', "%5D");
        let one = get(to, &format!("/actors/{encoded}")).await;
        assert_eq!((one.status, &one.json()["name"]), (200, &actor["name"]));
    }
    for path in ["/actors/nobody", "/actors/%zz", "/nope"] {
        let missing = get(to, path).await;
        assert_eq!(missing.status, 404, "{path}");
        assert_eq!(missing.header("content-type"), Some("application/problem+json"));
    }
    assert_eq!(Request::new("POST", "/actors").json("{}").send(to).await.status, 405);
    let cluster = get(to, "/cluster").await.json();
    assert_eq!(
        (&cluster["cluster_size"], &cluster["members"]),
        (&(-1).into(), &Value::Array(vec![]))
    );
    let index = get(to, "/").await.json();
    let paths: Vec<_> = index.as_array().expect("an array").iter().map(|e| &e["path"]).collect();
    for path in ["/actors", "/cluster", "/drain", "/loggers", "/requests/slow"] {
        assert!(paths.contains(&&Value::from(path)), "{path}: {index}");
    }
}
