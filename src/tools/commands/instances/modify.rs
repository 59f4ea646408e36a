//! `beegate instances set` and `move`: changes to a running instance.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;

use crate::client::{Client, GatewayOptions};
use crate::commands::variables;
use crate::error::CallError;
use crate::output::{counted, print_result, printable};
use beegate_operations::Rest as _;
use beegate_rest_model::items::Element;
use beegate_rest_model::tree::label;
use beegate_rest_model::{Key, object};

/// Arguments of `beegate instances set`.
#[derive(Args, Debug)]
pub struct SetArguments {
    /// The key of the process instance, or of an active element instance.
    key: Key,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON")]
    variables: String,

    /// Sets them in the element's own scope, and not where they exist or else in the process.
    #[arg(long)]
    local: bool,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// Arguments of `beegate instances move`.
#[derive(Args, Debug)]
pub struct MoveArguments {
    /// The key of the process instance.
    key: Key,

    /// The id, name or key of the active element to terminate. Without it, a token is added.
    #[arg(long, value_name = "ELEMENT")]
    from: Option<String>,

    /// The id of the element to activate.
    #[arg(long, value_name = "ELEMENT")]
    to: String,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn set(arguments: &SetArguments, client: &Client) -> Result<ExitCode, CallError> {
    let (key, variables) = (arguments.key, variables::object(&arguments.variables)?);
    let request = object! {"variables": variables, "local": arguments.local};
    let path = format!("element-instances/{key}/variables");
    client.command(("active instance or element", key), Method::PUT, &path, &request).await?;
    let sentence = format!("{} set in {key}", counted(variables.0.len(), "variable"));
    print_result(client.json, &json!({"elementInstanceKey": key}), sentence);
    Ok(ExitCode::SUCCESS)
}

pub(crate) async fn move_token(
    arguments: &MoveArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let MoveArguments { key, from, to, .. } = arguments;
    let mut request = json!({"activateInstructions": [{"elementId": to}]});
    if let Some(from) = from {
        client.find_instance(*key).await?;
        let find = async || {
            let active = client.all(json!({"processInstanceKey": key, "state": "ACTIVE"})).await?;
            // One that is active several times may also have ended meanwhile.
            source(&active, from).map_err(CallError::NotExported)
        };
        let is_lacking = |found: &_| matches!(found, Err(CallError::NotExported(_)));
        let source = client.after_export(find, is_lacking).await?;
        request["terminateInstructions"] = json!([{"elementInstanceKey": source}]);
    }
    let path = format!("process-instances/{key}/modification");
    client.command(("active instance", *key), Method::POST, &path, &request).await?;
    let sentence = printable(&match from {
        Some(from) => format!("instance {key} has moved from {from} to {to}"),
        None => format!("instance {key} has a new token at {to}"),
    });
    print_result(client.json, &json!({"processInstanceKey": key}), sentence);
    Ok(ExitCode::SUCCESS)
}

/// The key of the one active element with this id or key, or else with this name.
fn source(active: &[Element], wanted: &str) -> Result<String, String> {
    let active = Vec::from_iter(active.iter().filter(|element| element.r#type != "PROCESS"));
    let (mut keys, mut named) = (Vec::new(), Vec::new());
    for element in &active {
        let key = element.element_instance_key.to_string();
        if element.element_id == wanted || key == wanted {
            keys.push(key);
        } else if label(element.element_name.as_deref(), &element.element_id) == wanted {
            named.push(key);
        }
    }
    if keys.is_empty() {
        keys = named;
    }
    match &keys[..] {
        [key] => Ok(key.clone()),
        [] if active.is_empty() => Err("the instance has no active element".to_owned()),
        [] => {
            let ids = BTreeSet::from_iter(active.iter().map(|element| element.element_id.as_str()));
            Err(format!("{wanted} is not active; these are: {}", Vec::from_iter(ids).join(", ")))
        }
        _ => Err(format!("{wanted} is active several times; pass one of: {}", keys.join(", "))),
    }
}
