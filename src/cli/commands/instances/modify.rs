//! `beegate instances set` and `move`: changes to a running instance.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;

use crate::client::{Client, GatewayOptions};
use crate::commands::instance_choice::{Among, OneInstance};
use crate::commands::variables;
use crate::error::CallError;
use crate::output::{counted, print_result, printable};
use beegate_operations::Rest as _;
use beegate_operations::outline::Process;
use beegate_rest_model::items::Element;
use beegate_rest_model::tree::label;
use beegate_rest_model::{Key, object};

/// The type of the element that contains the iterations of a multi-instance activity.
const BODY: &str = "MULTI_INSTANCE_BODY";

/// Arguments of `beegate instances set`.
#[derive(Args, Debug)]
#[command(mut_arg("key", |key| key.help("The key of the process instance, or of an active element instance")))]
pub struct SetArguments {
    #[command(flatten)]
    instance: OneInstance,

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
    #[command(flatten)]
    instance: OneInstance,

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
    let variables = variables::object(&arguments.variables)?;
    let key = arguments.instance.key(Among::ActiveOfTenant, client).await?;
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
    let MoveArguments { instance, from, to, .. } = arguments;
    let key = instance.key(Among::ActiveOfTenant, client).await?;
    let mut request = json!({"activateInstructions": [{"elementId": to}]});
    if let Some(from) = from {
        client.backoff.enable();
        client.find_instance(key).await?;
        let find = async || {
            let active = client.all(json!({"processInstanceKey": key, "state": "ACTIVE"})).await?;
            // One that is active several times may also have ended meanwhile.
            let source = source(&active, from).map_err(CallError::NotExported)?;
            Ok((source.element_instance_key, shared_scope(source, to, &active, client).await?))
        };
        let is_lacking = |found: &_| matches!(found, Err(CallError::NotExported(_)));
        let (source, scope) = client.after_export(find, is_lacking).await?;
        request["terminateInstructions"] = json!([{"elementInstanceKey": source}]);
        if let Some(scope) = scope {
            request["activateInstructions"][0]["ancestorElementInstanceKey"] = json!(scope);
        }
    }
    let path = format!("process-instances/{key}/modification");
    client.command(("active instance", key), Method::POST, &path, &request).await?;
    let sentence = printable(&match from {
        Some(from) => format!("instance {key} has moved from {from} to {to}"),
        None => format!("instance {key} has a new token at {to}"),
    });
    print_result(client.json, &json!({"processInstanceKey": key}), sentence);
    Ok(ExitCode::SUCCESS)
}

/// The one active element with this id or key, or else with this name.
fn source<'a>(active: &'a [Element], wanted: &str) -> Result<&'a Element, String> {
    let active = Vec::from_iter(active.iter().filter(|element| element.r#type != "PROCESS"));
    let mut found = Vec::new();
    let mut named = Vec::new();
    for &element in &active {
        if element.element_id == wanted || element.element_instance_key.to_string() == wanted {
            found.push(element);
        } else if label(element.element_name.as_deref(), &element.element_id) == wanted {
            named.push(element);
        }
    }
    if found.is_empty() {
        found = named;
    }
    match found[..] {
        [element] => Ok(element),
        [] if active.is_empty() => Err("the instance has no active element".to_owned()),
        [] => {
            let ids = BTreeSet::from_iter(active.iter().map(|element| element.element_id.as_str()));
            Err(format!("{wanted} is not active; these are: {}", Vec::from_iter(ids).join(", ")))
        }
        _ => {
            let keys = found.iter().map(|element| element.element_instance_key.to_string());
            let keys = Vec::from_iter(keys).join(", ");
            Err(format!("{wanted} is active several times; pass one of: {keys}"))
        }
    }
}

/// The innermost sub-process instance around `source` that also contains the element `to`. A broker
/// needs it only if such a sub-process is active several times, as with iterations.
async fn shared_scope(
    source: &Element,
    to: &str,
    active: &[Element],
    client: &Client,
) -> Result<Option<Key>, CallError> {
    let is_scope = |one: &&Element| one.r#type.contains("SUB_PROCESS") || one.r#type == BODY;
    let scopes = Vec::from_iter(active.iter().filter(is_scope));
    let mut seen = BTreeSet::new();
    let mut repeated = scopes.clone();
    repeated.retain(|scope| !seen.insert((&scope.element_id, &scope.r#type)));
    if repeated.is_empty() {
        return Ok(None);
    }
    let process = client.process(source.process_definition_key, &source.process_definition_id);
    let Some(process) = process.await? else { return Ok(None) };
    let shared = &enclosing_ids(&process, model_id(source)) & &enclosing_ids(&process, to);
    if !repeated.iter().any(|scope| shared.contains(model_id(scope))) {
        return Ok(None);
    }
    // No response names an element's scope, so each is tried. A scope has a lower key than its
    // children, so one pass from the highest key finds all levels.
    let mut child = source.element_instance_key;
    for scope in scopes.into_iter().rev() {
        let key = scope.element_instance_key;
        let filter = json!({"elementInstanceKey": child, "elementInstanceScopeKey": key});
        if key >= child || client.first::<Element>(filter).await?.is_none() {
            continue;
        }
        if scope.r#type != BODY && shared.contains(model_id(scope)) {
            return Ok(Some(key));
        }
        child = key;
    }
    Ok(None)
}

/// The id of an element in its model, which has no inner instances of ad-hoc sub-processes.
fn model_id(element: &Element) -> &str {
    element.element_id.trim_end_matches("#innerInstance")
}

/// The ids of the process and the sub-processes around an element.
fn enclosing_ids<'a>(process: &'a Process, id: &str) -> BTreeSet<&'a str> {
    let mut ids = BTreeSet::new();
    let mut next = process.element(id);
    while let Some(element) = next
        && ids.insert(element.scope.as_str())
    {
        next = process.element(&element.scope);
    }
    ids
}
