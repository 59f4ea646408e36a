//! `beegate callers`: who has used the gateways of a fleet since their starts.

use std::process::ExitCode;

use clap::Args;
use http::Method;

use crate::client::{AdminClient, AdminOptions};
use crate::error::CallError;
use crate::output::workers::warn_about;
use crate::output::{print_result, table};
use beegate_rest_model::callers::{Callers, Usage};
use beegate_rest_model::{Object, object};

/// Arguments of `beegate callers`.
#[derive(Args, Debug)]
pub struct CallersArguments {
    #[command(flatten)]
    pub(crate) admin: AdminOptions,
}

/// Prints a row for each caller, tenant and operation.
pub(crate) async fn run(_: (), client: &AdminClient) -> Result<ExitCode, CallError> {
    let body = client.request::<Callers>(Method::GET, "/callers", None).await?;
    let table = table(body.callers.iter().map(row));
    let text = table.strip_prefix('\n').unwrap_or("No call has finished yet.");
    print_result(client.json, &body, text);
    warn_about(&body.gateways, "is missing from these counts");
    Ok(ExitCode::SUCCESS)
}

fn row(usage: &Usage) -> Object {
    object! {
        "caller": usage.caller,
        "tenant": usage.tenant,
        "operation": usage.operation,
        "ok": usage.ok,
        "denied": usage.denied,
        "rejected": usage.rejected,
        "failed": usage.failed,
        "cancelled": usage.cancelled,
        "request bytes": usage.request_bytes,
        "response bytes": usage.response_bytes,
    }
}
