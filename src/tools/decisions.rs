//! `beegate decisions`: lists decisions, and evaluates one.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions, TenantOption};
use super::definitions::{DECISIONS, ListArguments};
use super::error::CallError;
use super::output::{field, list, print, print_json, warn};
use super::search::{Listing, if_served};
use super::{explanation, variables};
use beegate_config::Loader;

/// Arguments of `beegate decisions`.
pub type DecisionsArguments = Listing<ListArguments, Action>;

#[derive(Debug, Subcommand)]
pub enum Action {
    /// Evaluates the newest version of a decision, and shows why its rules matched or did not.
    Evaluate(EvaluateArguments),
}

#[derive(Args, Debug)]
pub struct EvaluateArguments {
    /// The decision id.
    decision: String,

    /// The inputs: a JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(super) fn run(arguments: &DecisionsArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => DECISIONS.list(arguments.arguments(), loader),
        Some(Action::Evaluate(it)) => {
            Client::run(&it.gateway, loader, async |c| evaluate(it, c).await)
        }
    }
}

async fn evaluate(arguments: &EvaluateArguments, client: &Client) -> Result<ExitCode, CallError> {
    let EvaluateArguments { decision, variables, tenant, .. } = arguments;
    let mut request =
        json!({"decisionDefinitionId": decision, "variables": variables::object(variables)?});
    if let Some(tenant) = tenant.named() {
        request["tenantId"] = tenant.into();
    }
    let mut response = match client.post("/v2/decision-definitions/evaluation", &request).await {
        Ok(response) if response.is_object() => response,
        Ok(_) => return Err(CallError::Failed("the response is not an evaluation".to_owned())),
        Err(error) => return Err(DECISIONS.unknown_id(client, error, decision, tenant).await),
    };
    let key = ["decisionEvaluationKey", "decisionInstanceKey"].map(|name| field(&response, name));
    let key = key.iter().find(|key| *key != "-").unwrap_or(&key[0]);
    let explained = client.get(&format!("/v2/decision-evaluations/{key}/explanation")).await;
    response["explanation"] = if_served(explained)
        .unwrap_or_else(|error| {
            warn(format!("the evaluation is not explained: {error}"));
            None
        })
        .into();
    if client.json {
        print_json(&response);
    } else {
        print(text(&response).trim_start());
    }
    let has_failed = response["failureMessage"].as_str().is_some_and(|it| !it.is_empty());
    Ok(if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Each evaluated decision, the required ones first.
fn text(response: &Value) -> String {
    let mut out = String::new();
    if let Some(explained) = response["explanation"]["items"].as_array() {
        explained.iter().for_each(|decision| explanation::decision(&mut out, decision));
        return out;
    }
    for decision in list(&response["evaluatedDecisions"]) {
        let id = &decision["decisionDefinitionId"];
        let has_failed = *id == response["failedDecisionDefinitionId"];
        let decision = json!({
            "decisionDefinitionId": id,
            "result": decision["output"],
            "evaluationFailure": has_failed.then(|| &response["failureMessage"]),
            "evaluatedInputs": decision["evaluatedInputs"],
            "matchedRules": decision["matchedRules"],
        });
        explanation::decision(&mut out, &decision);
    }
    out
}
