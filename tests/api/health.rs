//! Replays the recorded health responses of a JVM gateway in the states they were recorded in: all
//! partitions have leaders, no broker was ever seen, and the broker is gone.

use std::net::SocketAddr;
use std::time::Duration;

use harness::eventually;
use serde_json::Value;

use crate::fixture::Fixture;
use crate::http::Request;
use crate::management::fits;
use crate::setup::config;
use crate::vectors::{request, steps};

/// Recorded steps whose responses differ, with the reason. Where they are errors here too,
/// `monitoring::errors_of_the_monitoring_port_are_as_recorded` compares their statuses.
const DEVIATIONS: &[(&str, &str)] = &[
    ("alias /health", "a JVM gateway has no such path"),
    ("alias /ready", "a JVM gateway has no such path"),
    ("alias /startup", "a JVM gateway has no such path"),
    ("alias /live", "a JVM gateway has no such path"),
    ("alias /metrics", "a JVM gateway has no such path"),
    ("info", "reports the build, which differs"),
];
/// Omitted from the recorded responses, because the gateway stores nothing on disk.
const OMITTED_COMPONENT: &str = "diskSpace";

/// Opens the monitoring port of a gateway that has finished starting.
fn monitoring(fixture: &Fixture) -> SocketAddr {
    fixture.frontends.lifecycle.started();
    fixture.open_monitoring()
}

/// Compares every step and returns the number of steps.
async fn replay(file: &str, to: SocketAddr) -> usize {
    let mut checked = 0;
    for mut step in steps("monitoring", file) {
        let name = step["name"].as_str().expect("a name").to_owned();
        let response = request(&step).send(to).await;
        if DEVIATIONS.iter().any(|(known, _)| *known == name) {
            assert_ne!(response.status, 500, "{name}");
            continue;
        }
        let expected = &mut step["expect"];
        assert_eq!(expected["status"], response.status, "{file} {name}: {response:?}");
        for header in ["content-type", "allow"] {
            let recorded = expected["headers"][header].as_str();
            assert_eq!(response.header(header), recorded, "{file} {name}");
        }
        let components = expected.get_mut("body_json").and_then(|body| body.get_mut("components"));
        if let Some(components) = components.and_then(Value::as_object_mut) {
            components.remove(OMITTED_COMPONENT);
        }
        match (expected.get("body_json"), expected["body_text"].as_str()) {
            (Some(body), _) => {
                let body = body.to_string().replace("{{base}}", "http://localhost");
                let body: Value = serde_json::from_str(&body).expect("JSON");
                assert!(fits(&body, &response.json()), "{file} {name}:\n{body}\n{response:?}");
            }
            (None, Some(text)) => assert_eq!(response.body, text, "{file} {name}"),
            (None, None) => panic!("{file} {name} expects no body"),
        }
        checked += 1;
    }
    checked
}

#[tokio::test]
async fn health_is_as_recorded_while_brokers_come_and_go() {
    let mut fixture = Fixture::start(|config| {
        config.broker.partitions = 3;
        // Shorten only the time until a silent member is removed.
        config.cluster.membership.failure_timeout = Duration::from_secs(1);
        config.cluster.membership.probe_interval = Duration::from_millis(100);
        config.monitoring.management = true;
    })
    .await;
    let to = monitoring(&fixture);
    assert_eq!(replay("01-health.json", to).await, 19);

    fixture.broker.take().expect("a broker").stop();
    let gateway = fixture.gateway.clone();
    eventually("the broker is gone", || gateway.view().brokers.is_empty()).await;
    assert_eq!(replay("09-health-brokers-lost.json", to).await, 6);
    fixture.end().await;
}

#[tokio::test]
async fn health_without_brokers_is_as_recorded() {
    let fixture = Fixture::without_brokers(config());
    let to = monitoring(&fixture);
    assert_eq!(replay("08-health-no-brokers.json", to).await, 10);
}

/// Fields of the recorded options that are not reported, with the reason.
const NOT_REPORTED: &[(&str, &str)] = &[
    ("/cluster/security/authentication", "has no effect on a JVM gateway either"),
    ("/threads", "beegate has no JVM threads"),
];

/// Collects the paths of all fields in a JSON tree.
fn names(tree: &Value, at: &str, found: &mut Vec<String>) {
    if let Value::Object(fields) = tree {
        for (name, inner) in fields {
            let at = format!("{at}/{name}");
            names(inner, &at, found);
            found.push(at);
        }
    }
}

#[tokio::test]
async fn options_have_the_recorded_names_and_the_same_defaults() {
    /// Options that were set explicitly on the recorded gateway.
    const OVERRIDDEN: [&str; 9] = [
        "/cluster/initialContactPoints",
        "/cluster/memberId",
        "/cluster/host",
        "/cluster/advertisedHost",
        "/cluster/port",
        "/cluster/advertisedPort",
        "/network/host",
        "/network/port",
        // Empty by default, and irrelevant while authentication is off.
        "/security/authentication/identity/audience",
    ];
    let fixture = Fixture::without_brokers(config());
    let to = monitoring(&fixture);
    let steps = steps("monitoring", "07-jobstreams-loggers-configprops.json");
    let step = steps.iter().find(|step| step["name"] == "configprops prefix").expect("a step");
    let response = request(step).send(to).await;
    assert_eq!(step["expect"]["status"], response.status);
    for name in ["content-type", "content-disposition"] {
        let recorded = step["expect"]["headers"][name].as_str();
        assert_eq!(response.header(name), recorded, "{name}");
    }
    let bean = |body: &Value| {
        let beans = body["contexts"]["application"]["beans"].as_object().expect("beans");
        beans.iter().next().map(|(name, bean)| (name.clone(), bean.clone())).expect("a bean")
    };
    let recorded = bean(&step["expect"]["body_json"]);
    let ours = bean(&response.json());
    assert_eq!((&ours.0, &ours.1["prefix"]), (&recorded.0, &recorded.1["prefix"]));
    let mut recorded_names = Vec::new();
    names(&recorded.1["properties"], "", &mut recorded_names);
    let mut checked = 0;
    for name in recorded_names {
        if NOT_REPORTED.iter().any(|(start, _)| name.starts_with(start))
            || OVERRIDDEN.contains(&&*name)
        {
            continue;
        }
        let ours = &ours.1["properties"];
        let theirs = &recorded.1["properties"];
        let reported = ours.pointer(&name).unwrap_or_else(|| panic!("{name} in {ours}"));
        let theirs = theirs.pointer(&name).expect("just found");
        if !theirs.is_object() || theirs.as_object().is_some_and(serde_json::Map::is_empty) {
            assert_eq!(reported, theirs, "{name}");
            checked += 1;
        }
    }
    assert!(checked > 20, "{checked}");
    let mut options = Vec::new();
    names(&ours.1["properties"], "", &mut options);
    let mut recorded_names = Vec::new();
    names(&recorded.1["properties"], "", &mut recorded_names);
    let more: Vec<_> = options.iter().filter(|name| !recorded_names.contains(name)).collect();
    assert!(more.is_empty(), "options that a JVM gateway lacks: {more:?}");
    let all = Request::new("GET", "/actuator/configprops").send(to).await;
    assert_eq!((all.status, all.header("content-disposition")), (200, None));
    for missing in ["/actuator/configprops/nope", "/actuator/configprops/a/b"] {
        assert_eq!(Request::new("GET", missing).send(to).await.status, 404, "{missing}");
    }
    let post = Request::new("POST", "/actuator/configprops").json("{}").send(to).await;
    assert_eq!(post.status, 405);
}
