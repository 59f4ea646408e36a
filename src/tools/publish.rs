//! `beegate publish`: publishes a message, and says what the embedded broker did with it.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::output::{field, print_result, warn};
use super::search::Search;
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
    // The message is published, so a failed search must not fail the command.
    let filter = json!({"messageKey": key.to_string()});
    let search = Search { path: "published-messages/search", filter, sort: "messageKey", limit: 1 };
    let message = search.send(client).await.ok().and_then(|mut found| found.items.pop());
    let message = message.unwrap_or_default();
    let outcome = match (&message["reachedInstanceKey"], &message["explanation"]) {
        (Value::Null, Value::Null) => String::new(),
        (Value::Null, _) if message["isBuffered"] == true => {
            format!(" and buffered until {}", field(&message, "expiryDate"))
        }
        (Value::Null, _) => ", and has reached no instance".to_owned(),
        _ => format!(", and has reached instance {}", field(&message, "reachedInstanceKey")),
    };
    let result = json!({"messageKey": key.to_string()});
    print_result(client.json, &result, format!("message {key} is published{outcome}"));
    if message["explanation"].is_string() {
        let lacks_key = arguments.key.is_empty() && message["reason"] != "NO_SUCH_NAME";
        let advice = if lacks_key { "\npass the correlation key with --key" } else { "" };
        warn(field(&message, "explanation") + advice);
    }
    Ok(ExitCode::SUCCESS)
}
