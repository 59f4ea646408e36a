//! `beegate resolve`: resolves an incident or its group, and reports those that recur.
//!
//! The searches only add to the command: without them, as before 8.8, it needs `--job` and cannot
//! see what follows.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;

use super::incidents::group_of;
use crate::client::{Client, GatewayOptions};
use crate::error::{CallError, optional};
use crate::output::{cell, print, print_json, print_result, warn};
use beegate_operations::{Rest as _, incidents};
use beegate_rest_model::items::Incident;
use beegate_rest_model::{Key, object};

/// The pause between two lookups of an incident that a cluster's searches still show as active.
const INTERVAL: Duration = Duration::from_millis(250);

/// Arguments of `beegate resolve`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if it is resolved, 1 if it recurs at once, 2 if a call failed."
)]
pub struct ResolveArguments {
    /// The incident key.
    incident: Key,

    /// Resolves all open incidents with its process, element and message.
    #[arg(long, conflicts_with = "job")]
    group: bool,

    /// The job's new number of retries [default: 1, if it has none].
    #[arg(long, value_name = "NUMBER")]
    retries: Option<i32>,

    /// The key of the incident's job; only needed for a cluster without searches.
    #[arg(long, value_name = "KEY")]
    job: Option<Key>,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

pub(crate) async fn run(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let ResolveArguments { incident: key, group, mut retries, job, .. } = *arguments;
    if let Some(job) = job {
        client.update_retries(job, *retries.get_or_insert(1)).await?;
    }
    let lookup = client.get(&format!("incidents/{key}")).await;
    let incidents = if group {
        group_of(client, &lookup?).await?
    } else if let Some(incident) = optional(lookup, &format!("cannot look up incident {key}")) {
        vec![incident]
    } else {
        client.resolve_incident(key).await?;
        let sentence = format!("incident {key} is resolved");
        print_result(client.json, &object! {"incidentKey": key}, sentence);
        return Ok(ExitCode::SUCCESS);
    };
    if incidents.is_empty() {
        return Err(CallError::Failed(format!("no open incident is like {key}")));
    }
    let (mut failure, mut resolved) = (None, Vec::new());
    for incident in &incidents {
        match incidents::resolve(client, incident, retries).await {
            Ok(()) => resolved.push(incident),
            Err(error) => failure = Some(error.report()),
        }
    }
    let (began, mut results) = (Instant::now(), Vec::new());
    for incident in resolved {
        let key = incident.incident_key;
        let successor = successor(incident, began, client).await;
        let successor = optional(successor, &format!("cannot tell whether incident {key} recurs"));
        let mut result = object! {"incidentKey": key};
        if let Some(Incident { incident_key: next, error_message, .. }) = successor.flatten() {
            let message = cell(&error_message);
            warn(format!("incident {key} was replaced at once by incident {next}: {message}"));
            result = result.with("replacedByIncidentKey", &next);
            failure.get_or_insert(ExitCode::FAILURE);
        } else if !client.json {
            print(format!("incident {key} is resolved"));
        }
        results.push(result);
    }
    match (client.json, arguments.group) {
        (true, true) => print_json(&results),
        (true, false) => results.iter().for_each(print_json),
        (false, _) => {}
    }
    Ok(failure.unwrap_or(ExitCode::SUCCESS))
}

/// The incident that the same element has now. A cluster's searches lag, so this first waits until
/// they show the resolution, up to the timeout after `began`.
async fn successor(
    incident: &Incident,
    began: Instant,
    client: &Client,
) -> Result<Option<Incident>, CallError> {
    loop {
        match incidents::successor(client, incident).await? {
            Some(newest) if newest.incident_key == incident.incident_key => {}
            newest => return Ok(newest),
        }
        if began.elapsed() >= client.timeout {
            return Err(CallError::Failed(
                "the searches do not show its resolution yet".to_owned(),
            ));
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
