//! `beegate incidents`: lists incidents.

use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::connection::Client;
use super::error::CallError;
use super::search::{ListOptions, Search};

/// Arguments of `beegate incidents list`.
#[derive(Args, Debug)]
pub struct IncidentsArguments {
    /// Only those of this process instance.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

    /// Includes resolved incidents.
    #[arg(long)]
    all: bool,

    #[command(flatten)]
    pub(super) list: ListOptions,
}

pub(super) async fn run(
    arguments: &IncidentsArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let IncidentsArguments { instance, all, list } = arguments;
    let filter = json!({
        "state": (!all).then_some("ACTIVE"),
        "processDefinitionId": list.process,
        "processInstanceKey": instance.map(|key| key.to_string()),
        "tenantId": list.tenant.named(),
    });
    let search =
        Search { path: "incidents/search", filter, sort: "-creationTime", limit: list.limit };
    let columns = [
        ("incident", "incidentKey"),
        ("state", "state"),
        ("process", "processDefinitionId"),
        ("instance", "processInstanceKey"),
        ("element", "elementId"),
        ("job", "jobKey"),
        ("type", "errorType"),
        ("message", "errorMessage"),
    ];
    Ok(search.send(client).await?.print(client, "incidents", columns))
}
