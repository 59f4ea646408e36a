//! `beegate decisions`: lists decisions, and evaluates one.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::definitions::{DECISIONS, ListArguments};
use super::listing::Listing;
use super::variables;
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::{CallError, optional};
use crate::output::{cell, explanation, print_result};
use beegate_config::Loader;
use beegate_operations::Rest as _;
use beegate_rest_model::explanation::{DecisionResult, ExplainedDecision};
use beegate_rest_model::items::Items;
use beegate_rest_model::{WithRaw, object};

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

pub(crate) fn run(arguments: &DecisionsArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => DECISIONS.list(arguments.arguments(), loader),
        Some(Action::Evaluate(args)) => args.gateway.run(loader, args, evaluate),
    }
}

async fn evaluate(arguments: &EvaluateArguments, client: &Client) -> Result<ExitCode, CallError> {
    let EvaluateArguments { decision, variables, tenant, .. } = arguments;
    let request = object! {
        "decisionDefinitionId": decision,
        "variables": variables::object(variables)?,
        "tenantId": tenant.named(),
    };
    let response = client.post("decision-definitions/evaluation", request.without_nulls()).await;
    let WithRaw::<DecisionResult> { known: result, mut json } = match response {
        Ok(response) => response,
        Err(error) => return Err(DECISIONS.unknown_id(client, error, decision, tenant).await),
    };
    let key = cell(&result.decision_evaluation_key.or(result.decision_instance_key));
    let explained = client.get(&format!("decision-evaluations/{key}/explanation")).await;
    let explained: Option<WithRaw<Items<ExplainedDecision>>> =
        optional(explained, "the evaluation is not explained");
    json["explanation"] = serde_json::json!(explained);
    let has_failed = result.failure_message.as_ref().is_some_and(|message| !message.is_empty());
    let text = match explained {
        Some(explained) => explained.items.iter().map(explanation::explained).collect(),
        None => text(result),
    };
    print_result(client.json, &json, text.trim_start());
    Ok(if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Each evaluated decision, the required ones first.
fn text(mut result: DecisionResult) -> String {
    for decision in &mut result.evaluated_decisions {
        if result.failed_decision_definition_id.as_ref() == Some(&decision.decision_definition_id) {
            decision.evaluation_failure = result.failure_message.clone();
        }
    }
    result.evaluated_decisions.iter().map(explanation::decision).collect()
}
