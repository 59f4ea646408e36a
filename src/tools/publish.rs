//! `beegate publish`: publishes a message.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::json;

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::output::{print, print_json};
use super::variables;
use beegate_config::parse_duration;
use beegate_proto::gateway::PublishMessageRequest;
use beegate_runtime::clock::whole_millis;

/// Arguments of `beegate publish`.
#[derive(Args, Debug)]
pub struct PublishArguments {
    /// The message name.
    name: String,

    /// The correlation key.
    #[arg(long, value_name = "KEY", default_value = "")]
    key: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    /// How long the message is buffered for correlation.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    ttl: Duration,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) async fn run(
    arguments: &PublishArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let request = PublishMessageRequest {
        name: arguments.name.clone(),
        correlation_key: arguments.key.clone(),
        time_to_live: whole_millis(arguments.ttl),
        variables: variables::read(&arguments.variables)?,
        tenant_id: arguments.tenant.id(),
        ..PublishMessageRequest::default()
    };
    let key = client.call(client.gateway().await?.publish_message(request)).await?.key;
    match client.json {
        true => print_json(&json!({"messageKey": key.to_string()})),
        false => print(format!("message {key} is published")),
    }
    Ok(ExitCode::SUCCESS)
}
