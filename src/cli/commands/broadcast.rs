//! `beegate broadcast`: broadcasts a signal.

use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::variables;
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::CallError;
use crate::output::print_result;
use beegate_proto::gateway::BroadcastSignalRequest;

/// Arguments of `beegate broadcast`.
#[derive(Args, Debug)]
pub struct BroadcastArguments {
    /// The signal name. The signal reaches what waits for it now; a broker does not say what did.
    name: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
    arguments: &BroadcastArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let request = BroadcastSignalRequest {
        signal_name: arguments.name.clone(),
        variables: variables::read(&arguments.variables)?,
        tenant_id: arguments.tenant.id(),
    };
    let key = client.call(client.gateway().await?.broadcast_signal(request)).await?.key;
    let result = json!({"signalKey": key.to_string()});
    print_result(client.json, &result, format!("signal {key} is broadcast"));
    Ok(ExitCode::SUCCESS)
}
