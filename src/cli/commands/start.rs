//! `beegate start`: starts a process instance, and optionally waits for its result.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tonic::Code;

use super::definitions::PROCESSES;
use super::variables;
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::{CallError, optional};
use crate::output::{escaped, print_result, printable, warn};
use crate::project::models::has_model_ending;
use beegate_operations::Rest as _;
use beegate_proto::gateway::{
    CreateProcessInstanceRequest, CreateProcessInstanceWithResultRequest,
    ProcessInstanceCreationStartInstruction,
};
use beegate_rest_model::items::Definition;
use beegate_rest_model::{Json, object};
use beegate_runtime::clock::whole_millis;

/// How much longer than the gateway the client waits, so that the gateway reports the timeout.
const GRACE: Duration = Duration::from_secs(5);

/// Arguments of `beegate start`.
#[derive(Args, Debug)]
pub struct StartArguments {
    /// The process id.
    process: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    /// The process version [default: the latest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    version: Option<i32>,

    /// Starts before this element instead of at the start event. Can be repeated.
    #[arg(long, value_name = "ELEMENT")]
    at: Vec<String>,

    /// Waits up to --timeout (5s) for the instance to complete, and prints its variables.
    #[arg(long)]
    wait: bool,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
    arguments: &StartArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let before = |id: &String| ProcessInstanceCreationStartInstruction { element_id: id.clone() };
    let creation = CreateProcessInstanceRequest {
        start_instructions: arguments.at.iter().map(before).collect(),
        bpmn_process_id: arguments.process.clone(),
        version: arguments.version.unwrap_or(-1),
        variables: variables::read(&arguments.variables)?,
        tenant_id: arguments.tenant.id(),
        ..CreateProcessInstanceRequest::default()
    };
    let started = match arguments.wait {
        true => await_result(client, creation).await,
        false => create(client, creation).await,
    };
    let process = &arguments.process;
    match started {
        Err(error) if error.is_not_found() && has_model_ending(process.as_ref()) => {
            Err(CallError::Failed(format!(
                "`start` takes a process id; `beegate run {process}` deploys and starts a file"
            )))
        }
        Err(error) if error.rejection().is_some_and(|why| why.contains("none start event")) => {
            let code = error.report();
            optional(name_start_events(arguments, client).await, "cannot read its start events");
            Ok(code)
        }
        Err(error) if arguments.version.is_none() => {
            Err(PROCESSES.unknown_id(client, error, process, &arguments.tenant).await)
        }
        started => started,
    }
}

/// Says what starts a process that has no none start event.
async fn name_start_events(arguments: &StartArguments, client: &Client) -> Result<(), CallError> {
    let id = &arguments.process;
    let filter = json!({"processDefinitionId": id, "tenantId": arguments.tenant.named()});
    let found = client.search::<Definition>(filter, "-version", 1).await?;
    let Some(newest) = found.items.first() else { return Ok(()) };
    let elements = client.process(newest.key, id).await?.unwrap_or_default().elements;
    for start in elements.iter().filter(|start| start.kind == "startEvent" && start.scope == *id) {
        let name = printable(&start.trigger);
        match start.event.as_deref() {
            Some("message") => warn(format!("a message starts it: beegate publish '{name}'")),
            Some("signal") => warn(format!("a signal starts it: beegate broadcast '{name}'")),
            Some(kind) => warn(format!("a {kind} event starts it: {name}")),
            None => {}
        }
    }
    Ok(())
}

async fn create(
    client: &Client,
    creation: CreateProcessInstanceRequest,
) -> Result<ExitCode, CallError> {
    let created = client.call(client.gateway().await?.create_process_instance(creation)).await?;
    let json = object! {
        "processInstanceKey": created.process_instance_key.to_string(),
        "processDefinitionKey": created.process_definition_key.to_string(),
        "processDefinitionId": created.bpmn_process_id,
        "processDefinitionVersion": created.version,
        "tenantId": created.tenant_id,
    };
    print_result(client.json, &json, created.process_instance_key);
    Ok(ExitCode::SUCCESS)
}

async fn await_result(
    client: &Client,
    creation: CreateProcessInstanceRequest,
) -> Result<ExitCode, CallError> {
    let process = printable(&creation.bpmn_process_id);
    let timeout = client.timeout;
    let request = CreateProcessInstanceWithResultRequest {
        request: Some(creation),
        request_timeout: whole_millis(timeout),
        fetch_variables: Vec::new(),
    };
    let mut gateway = client.gateway().await?;
    let call = gateway.create_process_instance_with_result(request);
    let result = match client.call_within(timeout.saturating_add(GRACE), call).await {
        Err(CallError::Rejected { code: Code::DeadlineExceeded, .. }) => {
            let advice = match client.lacks_searches().await {
                Ok(None) => format!("; `beegate instances list --process {process}` shows it"),
                Ok(Some(_)) | Err(_) => String::new(),
            };
            return Err(CallError::Failed(format!(
                "the instance did not complete within {timeout:?} (--timeout) and is still \
                 running{advice}"
            )));
        }
        other => other?,
    };
    let json = object! {
        "processInstanceKey": result.process_instance_key.to_string(),
        "processDefinitionKey": result.process_definition_key.to_string(),
        "processDefinitionId": result.bpmn_process_id,
        "processDefinitionVersion": result.version,
        "tenantId": result.tenant_id,
        "variables": Json::from_text(&result.variables),
    };
    print_result(client.json, &json, escaped(&result.variables));
    Ok(ExitCode::SUCCESS)
}
