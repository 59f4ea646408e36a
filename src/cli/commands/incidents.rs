//! `beegate incidents`: lists incidents.

use std::borrow::Borrow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::{Value, json};

use super::definitions::PROCESSES;
use super::instance_choice::{Among, InstanceFilter};
use super::listing::{ListOptions, print_list};
use crate::client::{Client, TenantOption};
use crate::error::CallError;
use crate::output::warn;
use beegate_model::UtcTime;
use beegate_operations::{ITEMS_MAX, Rest as _, incidents};
use beegate_rest_model::error_message::without_ids;
use beegate_rest_model::items::{Found, Incident};
use beegate_rest_model::{WithRaw, object};

/// The options that select incidents, besides their process and tenant.
#[derive(Args, Debug)]
pub(crate) struct IncidentFilter {
    #[command(flatten)]
    instance: InstanceFilter,

    /// Only those at the element with this id.
    #[arg(long, value_name = "ID")]
    element: Option<String>,

    /// Only those whose message contains this text, in any case.
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    message: Option<String>,
}

impl IncidentFilter {
    /// The filter of a search. It lacks the message, which each kind of database matches differently.
    pub(crate) async fn for_search(
        &self,
        among: Among,
        process: Option<&str>,
        tenant: &TenantOption,
        client: &Client,
    ) -> Result<Value, CallError> {
        let instance = self.instance.key(among, tenant, client).await?;
        Ok(json!({
            "processDefinitionId": process,
            "processInstanceKey": client.with_called(instance).await?,
            "elementId": self.element,
            "tenantId": tenant.named(),
        }))
    }

    /// Removes the incidents that lack the text of `--message`.
    pub(crate) fn retain_matches(&self, incidents: &mut Vec<impl Borrow<Incident>>) {
        if let Some(text) = &self.message {
            let text = text.to_lowercase();
            incidents.retain(|item| item.borrow().error_message.to_lowercase().contains(&text));
        }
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

    /// Counts those with the same tenant, process, element and error, apart from ids in the message (with --json: the exact message).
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
    client.backoff.enable();
    let reads_all = *group || filter.message.is_some();
    let search =
        filter.for_search(Among::All, list.process.as_deref(), &list.tenant, client).await?;
    let limit = if reads_all { ITEMS_MAX } else { list.limit() };
    let mut found: Found<WithRaw<Incident>> = if *all {
        client.search(search, "-creationTime", limit).await?
    } else {
        incidents::open(client, search, limit).await?
    };
    PROCESSES.explain_empty(client, list, &found.items).await;
    found.items.sort_by_cached_key(|incident| {
        Reverse(incident.json["creationTime"].as_str().and_then(UtcTime::parse))
    });
    if reads_all {
        if found.is_partial() {
            let read = found.items.len();
            let total = found.total();
            warn(format!("only the newest {read} of {total} incidents are read"));
        }
        filter.retain_matches(&mut found.items);
        found = Found::complete(found.items);
    }
    if *group {
        // A script that resolves each row must get all of them.
        let rows = if client.json { list.limit.unwrap_or(ITEMS_MAX) } else { list.limit() };
        return Ok(print_groups(client, found.items, rows));
    }
    found.items.truncate(list.limit());
    Ok(print_list(client, &found, "incidents", |incident: &WithRaw<Incident>| {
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
    #[serde(skip)]
    messages: BTreeSet<String>,
    #[serde(flatten)]
    newest: WithRaw<Incident>,
}

/// What the incidents of a group have in common.
type Cause = [String; 5];

fn cause(incident: &Incident) -> Cause {
    let Incident { tenant_id, process_definition_id: process, element_id, .. } = incident;
    let message = without_ids(&incident.error_message).collect();
    [tenant_id.clone(), process.clone(), element_id.clone(), incident.error_type.clone(), message]
}

/// Prints the newest incident of each group with the group's size, the largest first.
fn print_groups(client: &Client, newest_first: Vec<WithRaw<Incident>>, limit: usize) -> ExitCode {
    let mut groups = BTreeMap::new();
    for newest in newest_first {
        let message = newest.error_message.clone();
        // In a script, `resolve --group` covers only the exact message.
        let key = (cause(&newest), client.json.then(|| message.clone()));
        let group =
            groups.entry(key).or_insert(Group { count: 0, messages: BTreeSet::new(), newest });
        group.count += 1;
        group.messages.insert(message);
    }
    let mut found = Found::complete(groups.into_values().collect());
    found.items.sort_by_key(|group| Reverse(group.count));
    found.items.truncate(limit);
    print_list(client, &found, "incidents", |Group { count, messages, newest }| {
        let message = match messages.len() {
            1 => newest.error_message.clone(),
            several => format!("{several} messages like: {}", newest.error_message),
        };
        object! {
            "count": count,
            "newest incident": newest.incident_key,
            "process": newest.process_definition_id,
            "element": newest.element_id,
            "type": newest.error_type,
            "message": message,
        }
    })
}

/// Selects groups by their incidents, and reads the open incidents of each element once.
#[derive(Default)]
pub(crate) struct Groups {
    /// The ids of the processes and elements that have been read.
    read: BTreeSet<[String; 2]>,
    open: BTreeMap<Cause, Vec<Incident>>,
    /// The messages of the incidents by which each group was selected.
    selected: BTreeMap<Cause, BTreeSet<String>>,
}

impl Groups {
    /// Selects the group of this incident.
    pub(crate) async fn select(
        &mut self,
        like: Incident,
        client: &Client,
    ) -> Result<(), CallError> {
        let place = [like.process_definition_id.clone(), like.element_id.clone()];
        if !self.read.contains(&place) {
            let filter = json!({"processDefinitionId": place[0], "elementId": place[1]});
            for incident in all_open(client, filter).await? {
                self.open.entry(cause(&incident)).or_default().push(incident);
            }
            self.read.insert(place);
        }
        let cause = cause(&like);
        if !self.open.contains_key(&cause) {
            let key = like.incident_key;
            return Err(CallError::Failed(format!("no open incident is like {key}")));
        }
        self.selected.entry(cause).or_default().insert(like.error_message);
        Ok(())
    }

    /// The open incidents of the selected groups: those with a message by which their group was
    /// selected, and the others.
    pub(crate) fn into_selected(mut self) -> (Vec<Incident>, Vec<Incident>) {
        let mut same = Vec::new();
        let mut similar = Vec::new();
        for (cause, messages) in &self.selected {
            for incident in self.open.remove(cause).unwrap_or_default() {
                if messages.contains(&incident.error_message) {
                    same.push(incident);
                } else {
                    similar.push(incident);
                }
            }
        }
        same.sort_by_key(|incident| incident.incident_key);
        similar.sort_by_key(|incident| incident.incident_key);
        (same, similar)
    }
}

/// All open incidents that match a filter. It fails rather than return a part of them.
pub(crate) async fn all_open(client: &Client, filter: Value) -> Result<Vec<Incident>, CallError> {
    let mut incidents: Vec<Incident> = incidents::open(client, filter, ITEMS_MAX + 1).await?.items;
    if incidents.len() > ITEMS_MAX {
        return Err(CallError::Failed(format!(
            "over {ITEMS_MAX} incidents are open; narrow the filter"
        )));
    }
    incidents.sort_by_key(|incident| incident.incident_key);
    Ok(incidents)
}
