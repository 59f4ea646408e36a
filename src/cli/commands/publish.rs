//! `beegate publish`: publishes a message, and says what the embedded broker did with it.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::json;

use super::variables;
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::{CallError, optional};
use crate::output::hints::duration_option;
use crate::output::{cell, print_result, warn};
use beegate_operations::Rest as _;
use beegate_proto::gateway::PublishMessageRequest;
use beegate_rest_model::items::PublishedMessage;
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
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = duration_option)]
    ttl: Duration,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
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
    let found = client.first::<PublishedMessage>(json!({"messageKey": key.to_string()})).await;
    let message = optional(found, "cannot check what the message has reached").flatten();
    let outcome = match &message {
        Some(PublishedMessage { reached_instance_key: Some(key), .. }) => {
            format!(", and has reached instance {key}")
        }
        None | Some(PublishedMessage { explanation: None, .. }) => String::new(),
        Some(message) if message.is_buffered => {
            format!(" and buffered until {}", cell(&message.expiry_date))
        }
        Some(_) => ", and has reached no instance".to_owned(),
    };
    let result = json!({"messageKey": key.to_string()});
    print_result(client.json, &result, format!("message {key} is published{outcome}"));
    if let Some(PublishedMessage { explanation: Some(why), reason, .. }) = message {
        let lacks_key = arguments.key.is_empty() && reason.as_deref() != Some("NO_SUCH_NAME");
        let advice = if lacks_key { "\npass the correlation key with --key" } else { "" };
        warn(cell(&why) + advice);
    }
    Ok(ExitCode::SUCCESS)
}
