//! `beegate evaluate`: evaluates a FEEL expression.

use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::output::{field, json_line, list, print_result, warn};
use super::variables;

const PATH: &str = "/v2/expression/evaluation";

/// Arguments of `beegate evaluate`.
#[derive(Args, Debug)]
pub struct EvaluateArguments {
    /// The expression, with or without its leading `=`.
    expression: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    /// Also reads the variables of this active process instance or element instance.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) async fn run(
    arguments: &EvaluateArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    // Without the sign, a broker returns the text as it is.
    let expression = arguments.expression.trim_start();
    let mut request = json!({
        "expression": format!("={}", expression.strip_prefix('=').unwrap_or(expression)),
        "variables": variables::object(&arguments.variables)?,
    });
    if let Some(tenant) = arguments.tenant.named() {
        request["tenantId"] = tenant.into();
    }
    let response = match arguments.instance {
        Some(key) => {
            request["scopeKey"] = key.to_string().into();
            client
                .command(("active instance or element", key), Method::POST, PATH, &request)
                .await?
        }
        None => client.post(PATH, &request).await?,
    };
    print_result(client.json, &response, json_line(&response["result"]));
    for warning in list(&response["warnings"]) {
        warn(format!("warning: {}", field(warning, "message")));
    }
    Ok(ExitCode::SUCCESS)
}
