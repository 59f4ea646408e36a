//! Checks that the exported metrics, the manual and the dashboard agree.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use beegate_api::grpc::proto as pb;
use harness::Retry;
use harness::certificates::Authority;
use harness::metrics::Metrics;
use serde_json::{Value, json};

use crate::dev_process::Folder;
use crate::exposition::{Family, read};
use crate::process::{Process, Running, creation, logged_url, on_loopback, poll, take};
use crate::requests::request;

const WITH_CALLERS: &str = "monitoring.caller_metrics=true";

pub fn repository(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

/// A scrape of a gateway with this configuration, after it has served some calls.
pub async fn scraped(config: &str) -> BTreeMap<String, Family> {
    let gateway = Process::embedded_with(config, &[WITH_CALLERS]).await;
    let mut client = gateway.client().await;
    let poll = pb::ActivateJobsRequest { request_timeout: 300, ..poll("some\"type", "w") };
    let mut jobs = client.activate_jobs(poll).await.expect("polls").into_inner();
    assert!(jobs.message().await.expect("ends").is_none());
    // The poll may time out before every partition is connected.
    for partition in 1..=3 {
        let key = pb::CompleteJobRequest { job_key: partition << 51, ..Default::default() };
        client.complete_job(key).await.expect_err("there is no such job");
    }
    assert_ne!(gateway.get(&gateway.rest, "/v2/topology").await, "");
    let text = gateway.get(&gateway.monitoring, "/actuator/prometheus").await;
    if let Some(file) = std::env::var_os("TEST_SCRAPE_TO") {
        std::fs::write(file, &text).expect("writes");
    }
    read(&text)
}

/// A row of a table in docs/reference/metrics.md.
struct Row {
    kind: String,
    labels: BTreeSet<String>,
}

/// The rows by their metric's name.
fn documented() -> BTreeMap<String, Row> {
    let mut rows = BTreeMap::new();
    for line in repository("docs/reference/metrics.md").lines() {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        if let ["", name, kind @ ("counter" | "gauge" | "histogram"), labels, ..] = cells[..] {
            let labels = labels.split('`').skip(1).step_by(2).map(str::to_owned).collect();
            rows.insert(name.trim_matches('`').to_owned(), Row { kind: kind.to_owned(), labels });
        }
    }
    rows
}

/// The queries of the dashboard's panels and variables.
fn queries() -> Vec<String> {
    fn expressions(value: &Value, found: &mut Vec<String>) {
        match value {
            Value::Object(fields) => {
                for (name, value) in fields {
                    match value {
                        Value::String(text)
                            if name == "expr" || (name == "query" && text.contains('(')) =>
                        {
                            found.push(text.clone());
                        }
                        other => expressions(other, found),
                    }
                }
            }
            Value::Array(items) => items.iter().for_each(|item| expressions(item, found)),
            _ => {}
        }
    }
    let text = repository("deploy/grafana/beegate.json");
    assert!(!text.contains("allValue"), "a wildcard would also select other programs");
    let dashboard = serde_json::from_str(&text).expect("JSON");
    let mut found = Vec::new();
    expressions(&dashboard, &mut found);
    assert!(found.len() > 20, "{found:?}");
    found
}

/// Names of metrics in all expressions of the dashboard.
fn on_dashboard() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for expression in &queries() {
        let words = expression.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let ours =
            ["beegate_", "zeebe_", "grpc_server_", "http_server_", "process_", "jvm_", "system_"];
        let metrics: Vec<_> =
            words.filter(|word| ours.iter().any(|start| word.starts_with(start))).collect();
        assert!(!metrics.is_empty(), "no metric in {expression}");
        names.extend(metrics.into_iter().map(str::to_owned));
    }
    names
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "the process's metrics come from /proc")]
async fn metrics_are_well_formed_documented_and_cover_the_dashboard() {
    let families = scraped("").await;
    let exported: BTreeMap<String, String> =
        families.iter().map(|(name, family)| (name.clone(), family.kind.clone())).collect();
    let kinds: BTreeMap<String, String> =
        documented().into_iter().map(|(name, row)| (name, row.kind)).collect();
    assert_eq!(exported, kinds, "docs/reference/metrics.md");

    for name in on_dashboard() {
        let known = families.iter().any(|(family, parsed)| {
            let suffix = name.strip_prefix(family.as_str());
            suffix.is_some_and(|suffix| match parsed.kind.as_str() {
                "histogram" => ["_bucket", "_sum", "_count"].contains(&suffix),
                _ => suffix.is_empty(),
            })
        });
        assert!(known, "the dashboard names {name}, which is not exported");
    }

    let value = |name: &str, label: (&str, &str)| {
        let family = families.get(name).unwrap_or_else(|| panic!("{name} is not exported"));
        let of = |labels: &BTreeMap<String, String>| {
            labels.get(label.0).is_some_and(|text| text == label.1)
        };
        family
            .samples
            .iter()
            .filter(|(_, labels, _)| of(labels))
            .map(|(.., value)| value)
            .sum::<f64>()
    };
    assert!(value("zeebe_gateway_total_requests_total", ("requestType", "JOB#COMPLETE")) >= 1.0);
    assert!((value("beegate_partition_connected", ("partition", "3")) - 1.0).abs() < 1e-9);
    assert!(
        (value("zeebe_gateway_topology_partition_roles", ("partition", "1")) - 3.0).abs() < 1e-9
    );
}

/// A gateway with job rules of every kind, an access rule, and jobs of a protected type.
async fn with_job_rules() -> Process {
    let rules = r#"
        [workers]
        paused = ["mail tenant=acme"]
        limits = ["mail rate=1 concurrent=1 tenant=acme"]
        protected = ["pay after=1 grace=1h"]
        [[access.rules]]
        effect = "deny"
        operations = ["message"]
    "#;
    let gateway = Process::embedded_with(rules, &[WITH_CALLERS]).await;
    gateway.deploy("pay").await;
    // The pause is a problem of jobs, which has further labels.
    gateway.admin_json("/problems").await;
    gateway
}

/// A gateway that has refused a handshake and lost its broker, and the URLs of its REST and
/// monitoring ports.
async fn with_lost_broker(folder: &Folder) -> (Running, [String; 2]) {
    let port = harness::ports::next();
    let broker = Running::start(on_loopback().arg(format!("--set=broker.internal_port={port}")));
    broker.err.until("event=started");
    let issued = Authority::new("test").issue("gateway");
    let users = format!("[{{ name = 'demo', password_hash = '{}' }}]", crate::verify::RIGHT_HASH);
    let settings = [
        &format!("cluster.initial_contact_points=127.0.0.1:{port}"),
        "cluster.request_timeout=500ms",
        "authentication.mode=basic",
        &format!("authentication.users={users}"),
        "admin.tls.enabled=true",
        &format!("admin.tls.certificate_chain_file={}", folder.write("chain", &issued.chain)),
        &format!("admin.tls.private_key_file={}", folder.write("key", &issued.key)),
    ];
    let gateway = Running::start(on_loopback().args(settings.map(|it| format!("--set={it}"))));
    let started = gateway.err.find("event=started");
    let _refused = harness::web::get(logged_url(&started, "admin")).await;
    let urls = ["rest", "monitoring"].map(|port| logged_url(&started, port));
    Metrics(urls[1].clone()).show("beegate_partitions_with_leader 3").await;
    drop(broker);
    (gateway, urls)
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "the process's metrics come from /proc")]
async fn every_metric_has_the_labels_that_the_manual_lists() {
    let folder = Folder::new();
    let working = with_job_rules().await;
    let (_stranded, [rest, monitoring]) = with_lost_broker(&folder).await;
    let mut client = working.client().await;
    let mut unseen = documented();
    let mut retry = Retry::default();
    while !unseen.is_empty() {
        for job_key in take(&mut client, "pay", 10).await {
            let failure = pb::FailJobRequest { job_key, retries: 2, ..Default::default() };
            client.fail_job(failure).await.expect("fails");
        }
        if unseen.contains_key("zeebe_gateway_failed_requests_total") {
            let awaited = pb::CreateProcessInstanceWithResultRequest {
                request: Some(creation("pay", String::new())),
                request_timeout: 100,
                ..Default::default()
            };
            client.create_process_instance_with_result(awaited).await.expect_err("a timeout");
        }
        // This waits for a leader until its timeout, which also paces the scrapes.
        let completion = format!("POST /v2/jobs/{}/completion", 1_i64 << 51);
        let held = request(&rest, &completion, json!({})).basic_auth("demo", Some("right"));
        assert!(held.send().await.expect("a response").status().is_server_error());
        for url in [&working.monitoring, &monitoring] {
            for (name, family) in read(&working.get(url, "/metrics").await) {
                if family.samples.is_empty() {
                    continue;
                }
                let Some(row) = unseen.remove(&name) else { continue };
                let labels =
                    family.samples.into_iter().flat_map(|(_, labels, _)| labels.into_keys());
                let labels: BTreeSet<_> = labels.filter(|label| label != "le").collect();
                assert_eq!(labels, row.labels, "{name} in docs/reference/metrics.md");
            }
        }
        retry.pause(&format!("this test causes no series of {:?}", unseen.keys())).await;
    }
}

#[test]
fn every_panel_shows_only_the_selected_gateways() {
    let selected = r#"{job=~"$job",namespace=~"$namespace",instance=~"$instance""#;
    let names = on_dashboard();
    for query in queries().iter().filter(|query| !query.starts_with("label_values(")) {
        let words = query.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let metrics = words.filter(|word| names.contains(*word)).count();
        assert_eq!(query.matches(selected).count(), metrics, "{query}");
    }
}

#[test]
fn panels_add_up_the_cores_of_gateways_but_not_their_views_of_one_cluster() {
    let queries = queries().join("\n");
    for aggregation in ["/ sum(system_cpu_count{", "max(zeebe_gateway_job_stream_servers{"] {
        assert!(queries.contains(aggregation), "{aggregation}");
    }
}
