//! Checks that the exported metrics, the manual and the dashboard agree.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use beegate::api::grpc::proto as pb;
use serde_json::Value;

use crate::exposition::{Family, read};
use crate::process::{Process, poll};

pub fn repository(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

/// A scrape of a gateway with this configuration, after it has served some calls.
pub async fn scraped(config: &str) -> BTreeMap<String, Family> {
    let gateway = Process::embedded(config).await;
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
    if let Some(file) = std::env::var_os("BEEGATE_SCRAPE_TO") {
        std::fs::write(file, &text).expect("writes");
    }
    read(&text)
}

/// Rows of the table in docs/reference/metrics.md: name and kind.
fn documented() -> BTreeMap<String, String> {
    let text = repository("docs/reference/metrics.md");
    let rows = text.lines().filter_map(|line| line.strip_prefix("| `"));
    let row = |row: &str| {
        let (name, rest) = row.split_once("` | ")?;
        let (kind, _) = rest.split_once(" |")?;
        ["counter", "gauge", "histogram"]
            .contains(&kind)
            .then(|| (name.to_owned(), kind.to_owned()))
    };
    rows.filter_map(row).collect()
}

/// Names of metrics in all expressions of the dashboard.
fn on_dashboard() -> BTreeSet<String> {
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
    let mut names = BTreeSet::new();
    for expression in &found {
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
    assert_eq!(exported, documented(), "docs/reference/metrics.md");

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
