//! `beegate instances rerun`: runs the newest version of a process with an instance's variables.

use std::process::ExitCode;

use clap::Args;

use crate::client::{Client, GatewayOptions};
use crate::commands::instance_choice::{Among, OneInstance};
use crate::commands::{run, variables};
use crate::error::CallError;
use crate::output::{print, printable};
use beegate_operations::plans;
use beegate_proto::gateway::CreateProcessInstanceRequest;
use beegate_rest_model::{Json, Key};

/// Arguments of `beegate instances rerun`.
#[derive(Args, Debug)]
#[command(after_help = run::EXIT_CODES, mut_arg("timeout", run::as_limit))]
pub struct RerunArguments {
    #[command(flatten)]
    instance: OneInstance,

    /// Variables to add or replace: a JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
    arguments: &RerunArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let given = variables::object(&arguments.variables)?;
    let given_names = Vec::from_iter(given.0.keys().cloned());
    let key = arguments.instance.key(Among::AllOfTenant, client).await?;
    let instance = client.find_instance(key).await?.known;
    let plan = plans::rerun(client, &instance, given).await?;
    if let Some(event) = plans::other_start(client, &instance, plan.process_definition_key).await? {
        return Err(CallError::Failed(format!(
            "instance {key} began at the event `{event}`, and a rerun would take the plain start; \
             trigger that event again, choose “Run again” on the page, or use `beegate start`"
        )));
    }
    let mut values = variables::object(&plan.variables)?;
    let others =
        Vec::from_iter(values.0.keys().filter(|name| !given_names.contains(name)).cloned());
    if plan.is_current && !others.is_empty() {
        return Err(CallError::Failed(format!(
            "a cluster does not record the first value of {}; pass each with --variables JSON, and \
             null for one that was set later",
            others.join(", ")
        )));
    }
    if plan.is_current {
        values = values.without_nulls();
    }
    let mut creation = CreateProcessInstanceRequest {
        variables: Json::of(&values).to_string(),
        tenant_id: instance.tenant_id,
        business_id: plan.business_id,
        tags: plan.tags,
        ..CreateProcessInstanceRequest::default()
    };
    // Not by its key, which access rules cannot always resolve.
    creation.bpmn_process_id = instance.process_definition_id;
    // Brokers learn of a new version before the searches do.
    creation.version = if client.searches_lag().await { -1 } else { plan.version };
    let created = run::start(client, creation).await?;
    if !client.json {
        let names = Vec::from_iter(values.0.into_keys());
        let names = if names.is_empty() { "no variables".to_owned() } else { names.join(", ") };
        let process = &created.bpmn_process_id;
        let version = created.version;
        print(printable(&format!("process {process}, version {version}, with {names}")));
    }
    run::follow_to_end(client, Key(created.process_instance_key), None, arguments.gateway.timeout)
        .await
}
