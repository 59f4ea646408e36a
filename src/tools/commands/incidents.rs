//! `beegate incidents`: lists incidents.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::Args;
use serde_json::{Value, json};

use super::definitions::PROCESSES;
use super::listing::{ListOptions, print_list};
use crate::client::{Client, TenantOption};
use crate::error::CallError;
use crate::output::warn;
use beegate_operations::Rest as _;
use beegate_rest_model::items::{Found, Incident};
use beegate_rest_model::{Key, Whole, object};

/// The maximum number of incidents that are grouped.
const GROUPED_MAX: usize = 10_000;

/// The options that select incidents, besides their process and tenant.
#[derive(Args, Debug)]
pub(crate) struct IncidentFilter {
    /// Only those of this process instance and of the instances that it has called.
    #[arg(long, value_name = "KEY")]
    instance: Option<Key>,

    /// Only those at the element with this id.
    #[arg(long, value_name = "ID")]
    element: Option<String>,
}

impl IncidentFilter {
    /// The filter of a search for the open ones.
    pub(crate) async fn open(
        &self,
        process: Option<&str>,
        tenant: &TenantOption,
        client: &Client,
    ) -> Result<Value, CallError> {
        Ok(json!({
            "state": "ACTIVE",
            "processDefinitionId": process,
            "processInstanceKey": client.with_called(self.instance).await?,
            "elementId": self.element,
            "tenantId": tenant.named(),
        }))
    }
}

/// Arguments of `beegate incidents list`.
#[derive(Args, Debug)]
pub struct IncidentsArguments {
    #[command(flatten)]
    filter: IncidentFilter,

    /// Includes resolved incidents.
    #[arg(long)]
    all: bool,

    /// Counts those with the same process, element and message; see `beegate resolve --group`.
    #[arg(long)]
    group: bool,

    #[command(flatten)]
    pub(crate) list: ListOptions,
}

pub(crate) async fn run(
    arguments: &IncidentsArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let IncidentsArguments { filter, all, group, list } = arguments;
    let mut filter = filter.open(list.process.as_deref(), &list.tenant, client).await?;
    if *all {
        filter["state"] = Value::Null;
    }
    if *group {
        return groups(client, filter, list.limit).await;
    }
    let found = client.search(filter, "-creationTime", list.limit).await?;
    PROCESSES.explain_empty(client, list, &found.items).await;
    Ok(print_list(client, &found, "incidents", |incident: &Whole<Incident>| {
        object! {
            "incident": incident.incident_key,
            "state": incident.state,
            "process": incident.process_definition_id,
            "instance": incident.process_instance_key,
            "element": incident.element_id,
            "job": incident.job_key,
            "type": incident.error_type,
            "message": incident.error_message,
        }
    }))
}

#[derive(serde::Serialize)]
struct Group {
    count: usize,
    #[serde(flatten)]
    newest: Whole<Incident>,
}

/// What the incidents of a group have in common.
fn cause(incident: &Incident) -> [String; 5] {
    let Incident { tenant_id, process_definition_id: process, element_id, .. } = incident;
    [tenant_id, process, element_id, &incident.error_type, &incident.error_message].map(Into::into)
}

/// Prints the newest incident of each group with the group's size, the largest first.
async fn groups(client: &Client, filter: Value, limit: usize) -> Result<ExitCode, CallError> {
    let mut groups = BTreeMap::new();
    for newest in newest(client, filter).await? {
        groups.entry(cause(&newest)).or_insert(Group { count: 0, newest }).count += 1;
    }
    let mut found = Found { total_items: groups.len(), items: groups.into_values().collect() };
    found.items.sort_by_key(|group| Reverse(group.count));
    found.items.truncate(limit);
    Ok(print_list(client, &found, "incidents", |Group { count, newest }| {
        object! {
            "count": count,
            "newest incident": newest.incident_key,
            "process": newest.process_definition_id,
            "element": newest.element_id,
            "type": newest.error_type,
            "message": newest.error_message,
        }
    }))
}

/// The open incidents of this one's group.
pub(crate) async fn group_of(client: &Client, like: &Incident) -> Result<Vec<Incident>, CallError> {
    // A cluster matches messages by their words, so they are compared here.
    let filter = json!({
        "state": "ACTIVE",
        "processDefinitionId": like.process_definition_id,
        "elementId": like.element_id,
    });
    let incidents = newest(client, filter).await?.into_iter().map(|incident| incident.known);
    Ok(incidents.filter(|incident| cause(incident) == cause(like)).collect())
}

async fn newest(client: &Client, filter: Value) -> Result<Vec<Whole<Incident>>, CallError> {
    let Found { items, total_items } = client.search(filter, "-creationTime", GROUPED_MAX).await?;
    if total_items > items.len() {
        warn(format!("only the newest {GROUPED_MAX} of {total_items} incidents are grouped"));
    }
    Ok(items)
}
