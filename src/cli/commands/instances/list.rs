//! `beegate instances list`: finds instances, and shows where each is.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use http::StatusCode;
use serde_json::{Value, json};

use crate::client::Client;
use crate::commands::definitions::PROCESSES;
use crate::commands::listing::{ListOptions, print_list};
use crate::error::{CallError, optional};
use crate::output::shortened;
use beegate_operations::{Failure as _, Rest as _, spellings};
use beegate_rest_model::items::{Element, Instance, Item as _};
use beegate_rest_model::tree::label;
use beegate_rest_model::{Key, WithRaw, object};

/// The maximum number of characters of an instance's active elements.
const POSITION_CHARS: usize = 60;
/// One search reads the active elements of this many instances.
const INSTANCES_PER_SEARCH: usize = 100;
/// A multi-instance activity can have thousands, and the list must not wait for them all.
const ELEMENTS_PER_SEARCH: usize = 1_000;
/// The limit for an instance that is searched alone.
const ELEMENTS_PER_INSTANCE: usize = 100;
/// An ad-hoc sub-process is not among them, because it can wait while nothing in it is active. The
/// page's `instance-list.js` has the same list.
const CONTAINERS: [&str; 5] = [
    "PROCESS",
    "SUB_PROCESS",
    "EVENT_SUB_PROCESS",
    "MULTI_INSTANCE_BODY",
    "AD_HOC_SUB_PROCESS_INNER_INSTANCE",
];

#[derive(Args, Debug)]
pub struct ListArguments {
    /// Only those in this state.
    #[arg(long, ignore_case = true)]
    state: Option<State>,

    /// Only those with an incident.
    #[arg(long)]
    with_incident: bool,

    /// Only those with this value in a process variable, as a string or as JSON. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = name_and_value)]
    variable: Vec<(String, String)>,

    /// Only those with this tag. Can be repeated.
    #[arg(long)]
    tag: Vec<String>,

    #[command(flatten)]
    pub(super) list: ListOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum State {
    Active,
    Suspended,
    Completed,
    #[value(alias = "canceled", alias = "cancelled")]
    Terminated,
}

fn name_and_value(given: &str) -> Result<(String, String), &'static str> {
    let pair = given.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = pair.ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// One filter for each way to spell the values. Searches compare JSON, and `7` may mean a number or a
/// string. An SQL database cannot compare both in one `$in`.
fn variable_filters(wanted: &[(String, String)]) -> Vec<Value> {
    let mut combinations = vec![Vec::new()];
    for (name, value) in wanted {
        let mut longer = Vec::new();
        for spelling in spellings::of(value) {
            for mut combination in combinations.clone() {
                combination.push(json!({"name": name, "value": spelling}));
                longer.push(combination);
            }
        }
        combinations = longer;
    }
    combinations.into_iter().map(|variables| json!({"variables": variables})).collect()
}

pub(super) async fn run(arguments: &ListArguments, client: &Client) -> Result<ExitCode, CallError> {
    let ListArguments { state, with_incident, variable, tag, list } = arguments;
    client.backoff.enable();
    let filter = json!({
        "state": state.map(|state| format!("{state:?}").to_uppercase()),
        "hasIncident": with_incident.then_some(true),
        "processDefinitionId": list.process,
        "$or": (!variable.is_empty()).then(|| variable_filters(variable)),
        "tags": (!tag.is_empty()).then_some(tag),
        "tenantId": list.tenant.named(),
    });
    let found = match client.search(filter, "-startDate", list.limit()).await {
        Err(error)
            if *state == Some(State::Suspended) && error.has_status(StatusCode::BAD_REQUEST) =>
        {
            return Err(CallError::Failed(format!("this needs Camunda 8.10 or later\n{error}")));
        }
        found => found?,
    };
    PROCESSES.explain_empty(client, list, &found.items).await;
    let mut active = BTreeMap::new();
    if !client.json {
        let elements = active_elements(&found.items, client).await;
        active = optional(elements, "cannot determine where the instances are").unwrap_or_default();
    }
    Ok(print_list(client, &found, "process instances", |instance: &WithRaw<Instance>| {
        let names = active.get(&instance.process_instance_key).into_iter().flatten();
        object! {
            "instance": instance.process_instance_key,
            "process": instance.process_definition_id,
            "version": instance.process_definition_version,
            "state": instance.state,
            "incident": instance.has_incident,
            "started": instance.start_date,
            "ended": instance.end_date,
            "now at": shortened(Vec::from_iter(names.cloned()).join(", "), POSITION_CHARS),
            "tags": instance.tags.as_ref().map(|tags| tags.join(", ")),
        }
    }))
}

/// The names of each instance's active elements, without those that contain others. An
/// ellipsis marks the instances that may have more.
async fn active_elements(
    instances: &[WithRaw<Instance>],
    client: &Client,
) -> Result<BTreeMap<Key, BTreeSet<String>>, CallError> {
    let running = instances.iter().filter(|instance| instance.end_date.is_none());
    let keys = Vec::from_iter(running.map(|instance| instance.process_instance_key));
    let mut names = BTreeMap::<Key, BTreeSet<String>>::new();
    for keys in keys.chunks(INSTANCES_PER_SEARCH) {
        let filter = json!({"processInstanceKey": {"$in": keys}, "state": "ACTIVE"});
        let found = client.search::<Element>(filter, Element::ORDER, ELEMENTS_PER_SEARCH).await?;
        let mut elements = found.items;
        if found.total_items > elements.len() {
            // One large instance must not hide where the others are.
            elements.clear();
            for key in keys {
                let filter = json!({"processInstanceKey": key, "state": "ACTIVE"});
                // Newest first, because the oldest may all be containers.
                let own =
                    client.search(filter, "-elementInstanceKey", ELEMENTS_PER_INSTANCE).await?;
                if own.total_items > own.items.len() {
                    names.entry(*key).or_default().insert("…".to_owned());
                }
                elements.extend(own.items);
            }
        }
        for element in elements {
            if !CONTAINERS.contains(&element.r#type.as_str()) {
                let name = label(element.element_name.as_deref(), &element.element_id);
                names.entry(element.process_instance_key).or_default().insert(name);
            }
        }
    }
    Ok(names)
}
