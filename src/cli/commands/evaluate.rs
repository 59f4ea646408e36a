//! `beegate evaluate`: evaluates a FEEL expression.

use std::process::ExitCode;

use clap::Args;

use super::instance_choice::{Among, InstanceFilter};
use super::variables;
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::CallError;
use crate::output::{cell, json_line, print_result, warn};
use beegate_operations::Rest as _;
use beegate_rest_model::explanation::{ExpressionResult, Warning};
use beegate_rest_model::{Json, object};

const PATH: &str = "expression/evaluation";

const INSTANCE_HELP: &str =
    "Also reads the variables of this active process instance or element instance";

/// Arguments of `beegate evaluate`.
#[derive(Args, Debug)]
#[command(mut_arg("instance", |key| key.help(INSTANCE_HELP)))]
pub struct EvaluateArguments {
    /// The expression, with or without its leading `=`.
    expression: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    instance: InstanceFilter,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
    arguments: &EvaluateArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    // Without the sign, a broker returns the text as it is.
    let expression = arguments.expression.trim_start();
    let instance = arguments.instance.key(Among::Active, &arguments.tenant, client).await?;
    let request = object! {
        "expression": format!("={}", expression.trim_prefix('=')),
        "variables": variables::object(&arguments.variables)?,
        "tenantId": arguments.tenant.named(),
        "scopeKey": instance,
    };
    let response = client.post(PATH, request.without_nulls()).await;
    let response: Json = match (response, instance) {
        (Err(error), Some(key)) => {
            return Err(client.unknown_key(error, "active instance or element", key).await);
        }
        (response, _) => response?,
    };
    let unreadable = |error| CallError::Failed(format!("cannot read the result: {error}"));
    let ExpressionResult { result, warnings } = response.read().map_err(unreadable)?;
    print_result(client.json, &response, json_line(&result));
    for Warning::Object { message } | Warning::Text(message) in warnings {
        warn(format!("warning: {}", cell(&message)));
    }
    Ok(ExitCode::SUCCESS)
}
