//! `beegate incidents`: lists incidents.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::Args;
use serde_json::{Value, json};

use super::connection::Client;
use super::error::CallError;
use super::output::warn;
use super::search::{Found, ListOptions, Search, with_called};

/// The maximum number of incidents that are grouped.
const GROUPED_MAX: usize = 10_000;
/// What the incidents of a group have in common.
const GROUP: [&str; 5] =
    ["tenantId", "processDefinitionId", "elementId", "errorType", "errorMessage"];

/// Arguments of `beegate incidents list`.
#[derive(Args, Debug)]
pub struct IncidentsArguments {
    /// Only those of this process instance and of the instances that it has called.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

    /// Includes resolved incidents.
    #[arg(long)]
    all: bool,

    /// Counts those with the same process, element and message; see `beegate resolve --group`.
    #[arg(long)]
    group: bool,

    #[command(flatten)]
    pub(super) list: ListOptions,
}

pub(super) async fn run(
    arguments: &IncidentsArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let IncidentsArguments { instance, all, group, list } = arguments;
    let filter = json!({
        "state": (!all).then_some("ACTIVE"),
        "processDefinitionId": list.process,
        "processInstanceKey": with_called(client, *instance).await?,
        "tenantId": list.tenant.named(),
    });
    if *group {
        return groups(client, filter, list.limit).await;
    }
    let search =
        Search { path: "incidents/search", filter, sort: "-creationTime", limit: list.limit };
    let columns = [
        ("incident", "incidentKey"),
        ("state", "state"),
        ("process", "processDefinitionId"),
        ("instance", "processInstanceKey"),
        ("element", "elementId"),
        ("job", "jobKey"),
        ("type", "errorType"),
        ("message", "errorMessage"),
    ];
    Ok(search.send(client).await?.print(client, "incidents", columns))
}

/// Prints the newest incident of each group with the group's size, the largest first.
async fn groups(client: &Client, filter: Value, limit: usize) -> Result<ExitCode, CallError> {
    let mut groups = BTreeMap::<_, (usize, Value)>::new();
    for incident in newest(client, filter).await? {
        groups.entry(GROUP.map(|name| incident[name].to_string())).or_insert((0, incident)).0 += 1;
    }
    let mut groups = Vec::from_iter(groups.into_values());
    groups.sort_by_key(|(count, _)| Reverse(*count));
    let total = groups.len() as u64;
    let items = groups.into_iter().take(limit).map(|(count, mut incident)| {
        incident["count"] = count.into();
        incident
    });
    let columns = [
        ("count", "count"),
        ("newest incident", "incidentKey"),
        ("process", "processDefinitionId"),
        ("element", "elementId"),
        ("type", "errorType"),
        ("message", "errorMessage"),
    ];
    Ok(Found { items: items.collect(), total, end: None }.print(client, "incidents", columns))
}

/// The open incidents of this one's group.
pub(super) async fn group_of(client: &Client, incident: &Value) -> Result<Vec<Value>, CallError> {
    // A cluster matches messages by their words, so they are compared here.
    let filter = json!({
        "state": "ACTIVE",
        "processDefinitionId": incident["processDefinitionId"],
        "elementId": incident["elementId"],
    });
    let mut incidents = newest(client, filter).await?;
    incidents.retain(|other| GROUP.iter().all(|name| other[name] == incident[name]));
    Ok(incidents)
}

async fn newest(client: &Client, filter: Value) -> Result<Vec<Value>, CallError> {
    let (path, sort) = ("incidents/search", "-creationTime");
    let found = Search { path, filter, sort, limit: GROUPED_MAX }.send(client).await?;
    if found.total > found.items.len() as u64 {
        warn(format!("only the newest {GROUPED_MAX} of {} incidents are grouped", found.total));
    }
    Ok(found.items)
}
