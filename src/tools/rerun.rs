//! `beegate instances rerun`: runs the newest version of a process with an instance's variables.

use std::process::ExitCode;

use clap::Args;
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};

use super::connection::{Client, GatewayOptions};
use super::error::CallError;
use super::output::{field, print, printable, warn};
use super::search::{self, Search, if_served};
use super::{describe, migrate, run, variables};
use beegate_proto::gateway::CreateProcessInstanceRequest;

/// Arguments of `beegate instances rerun`.
#[derive(Args, Debug)]
#[command(after_help = run::EXIT_CODES, mut_arg("timeout", run::as_limit))]
pub struct RerunArguments {
    /// The key of the process instance, which is left as it is.
    key: i64,

    /// Variables to add or replace: a JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) async fn run(
    arguments: &RerunArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let given = variables::object(&arguments.variables)?;
    let instance = describe::instance(client, arguments.key).await?;
    if let Some(parent) = search::key(&instance["parentProcessInstanceKey"]).filter(|key| *key > 0)
    {
        let key = arguments.key;
        return Err(CallError::Failed(format!(
            "instance {key} was called by {parent}; rerun that"
        )));
    }
    let newest = migrate::definition(client, &instance, None).await?;
    let mut variables = initial_variables(client, arguments.key).await?;
    variables.extend(given);
    if !client.json {
        let [process, version] =
            ["processDefinitionId", "version"].map(|name| field(&newest, name));
        let names = Vec::from_iter(variables.keys().map(|name| printable(name)));
        let names = if names.is_empty() { "no variables".to_owned() } else { names.join(", ") };
        print(format!("process {process}, version {version}, with {names}"));
    }
    let creation = CreateProcessInstanceRequest {
        process_definition_key: search::key(&newest["processDefinitionKey"]).unwrap_or_default(),
        variables: Value::from(variables).to_string(),
        tenant_id: instance["tenantId"].as_str().unwrap_or_default().to_owned(),
        ..CreateProcessInstanceRequest::default()
    };
    run::start_and_follow(client, creation, arguments.gateway.timeout).await
}

/// The variables that an instance was created with. Where that is not recorded, the current value
/// takes the place of the first, with a note.
async fn initial_variables(client: &Client, key: i64) -> Result<Map<String, Value>, CallError> {
    let all = async |path, revision: Value| {
        let filter = json!({"scopeKey": key.to_string(), "revision": revision});
        let search = Search { path, filter, sort: "name", limit: usize::MAX };
        search.send(client).await.map(|found| found.items)
    };
    let value = |item: &Value| variables::parse(item["value"].as_str().unwrap_or_default());
    let current = all("variables/search?truncateValues=false", Value::Null).await?;
    let changes = if_served(all("variable-changes/search", json!({"$lte": 2})).await)?;
    if changes.is_none() {
        warn("a cluster does not record the first values, so the current variables are used");
    }
    let filter = json!({"processInstanceKey": key.to_string(), "type": "START_EVENT"});
    let (path, sort) = ("element-instances/search", "elementInstanceKey");
    let start = Search { path, filter, sort, limit: 1 }.send(client).await?.items.pop();
    let mut initial = Map::new();
    for variable in &current {
        let name = variable["name"].as_str().unwrap_or_default();
        let revision = |number: u8| {
            changes.iter().flatten().find(|it| it["name"] == name && it["revision"] == number)
        };
        let first = match revision(1) {
            Some(first) if is_set_later(first, start.as_ref()) => continue,
            Some(first) if is_whole(first) => first,
            Some(_) if revision(2).is_none() => variable,
            _ if changes.is_none() => variable,
            _ => {
                warn(format!(
                    "the first value of {name} is not recorded, so the current one is used"
                ));
                variable
            }
        };
        initial.insert(name.to_owned(), value(first));
    }
    Ok(initial)
}

/// Whether a value came neither with the creation nor with the message or signal of the start event.
fn is_set_later(change: &Value, start: Option<&Value>) -> bool {
    match (change["setByCommand"].as_str(), &change["setByElementId"]) {
        (Some(command), _) if command.starts_with("CreateProcessInstance") => false,
        (command, Value::Null) => command.is_some(),
        (_, element) => start.is_none_or(|start| start["elementId"] != *element),
    }
}

/// Whether the history has all of a value: the start of a long one is not JSON.
fn is_whole(change: &Value) -> bool {
    change["value"].as_str().is_some_and(|json| serde_json::from_str::<IgnoredAny>(json).is_ok())
}
