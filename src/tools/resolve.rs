//! `beegate resolve`: resolves an incident or its group, and reports those that recur.
//!
//! The searches only add to the command: without them, as before 8.8, it needs `--job` and cannot
//! see what follows.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions};
use super::error::CallError;
use super::incidents;
use super::output::{field, print, print_json, warn};
use super::search::{self, Search};
use beegate_proto::gateway::{ResolveIncidentRequest, UpdateJobRetriesRequest};

/// The pause between two lookups of an incident that a cluster's searches still show as active.
const INTERVAL: Duration = Duration::from_millis(250);

/// Arguments of `beegate resolve`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if it is resolved, 1 if it recurs at once, 2 if a call failed."
)]
pub struct ResolveArguments {
    /// The incident key.
    incident: i64,

    /// Resolves all open incidents with its process, element and message.
    #[arg(long, conflicts_with = "job")]
    group: bool,

    /// The job's new number of retries [default: 1, if it has none].
    #[arg(long, value_name = "NUMBER")]
    retries: Option<i32>,

    /// The key of the incident's job; only needed for a cluster without searches.
    #[arg(long, value_name = "KEY")]
    job: Option<i64>,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) async fn run(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let key = arguments.incident;
    let incidents = match (client.get(&format!("/v2/incidents/{key}")).await, arguments.group) {
        (incident, true) => incidents::group_of(client, &incident?).await?,
        (Ok(incident), false) if search::key(&incident["incidentKey"]) == Some(key) => {
            vec![incident]
        }
        _ => vec![json!({"incidentKey": key})],
    };
    if incidents.is_empty() {
        return Err(CallError::Failed(format!("no open incident is like {key}")));
    }
    let (mut failure, mut resolved) = (None, Vec::new());
    for incident in &incidents {
        match resolve(arguments, incident, client).await {
            Ok(()) => resolved.push(incident),
            Err(error) => failure = Some(error.report()),
        }
    }
    let (began, mut results) = (Instant::now(), Vec::new());
    for incident in resolved {
        let key = field(incident, "incidentKey");
        let successor = successor(incident, began, client).await.unwrap_or_else(|error| {
            warn(format!("cannot tell whether incident {key} recurs: {error}"));
            None
        });
        let mut result = json!({"incidentKey": key});
        if let Some(next) = successor {
            let [next, message] = ["incidentKey", "errorMessage"].map(|name| field(&next, name));
            warn(format!("incident {key} was replaced at once by incident {next}: {message}"));
            result["replacedByIncidentKey"] = next.into();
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

async fn resolve(
    arguments: &ResolveArguments,
    incident: &Value,
    client: &Client,
) -> Result<(), CallError> {
    let incident_key = search::key(&incident["incidentKey"]).unwrap_or_default();
    let mut gateway = client.gateway().await?;
    let own_job = search::key(&incident["jobKey"]).filter(|_| incident["state"] == "ACTIVE");
    let job = match (arguments.job, own_job.filter(|key| *key > 0)) {
        (None, Some(job)) if arguments.retries.is_some() || lacks_retries(job, client).await? => {
            Some(job)
        }
        (given, _) => given,
    };
    if let Some(job_key) = job {
        let retries = arguments.retries.unwrap_or(1);
        let request = UpdateJobRetriesRequest { job_key, retries, ..Default::default() };
        if let Err(error) = client.call(gateway.update_job_retries(request)).await {
            return Err(client.unknown_key(error, "open job", job_key).await);
        }
    }
    let request = ResolveIncidentRequest { incident_key, ..Default::default() };
    let Err(error) = client.call(gateway.resolve_incident(request)).await else { return Ok(()) };
    Err(match error.rejection().filter(|reason| reason.contains("has no retries")) {
        Some(reason) => CallError::Failed(format!("{reason}\npass the job's key with --job")),
        None => client.unknown_key(error, "open incident", incident_key).await,
    })
}

async fn lacks_retries(job: i64, client: &Client) -> Result<bool, CallError> {
    let filter = json!({"jobKey": job.to_string()});
    let found =
        Search { path: "jobs/search", filter, sort: "jobKey", limit: 1 }.send(client).await?;
    Ok(found.items.iter().all(|job| job["retries"].as_i64() <= Some(0)))
}

/// The incident that the same element has now. A cluster's searches lag, so this first waits until
/// they show the resolution, up to the timeout after `began`.
async fn successor(
    incident: &Value,
    began: Instant,
    client: &Client,
) -> Result<Option<Value>, CallError> {
    let Some(element) = search::key(&incident["elementInstanceKey"]) else { return Ok(None) };
    loop {
        let filter = json!({"elementInstanceKey": element.to_string(), "state": "ACTIVE"});
        let search = Search { path: "incidents/search", filter, sort: "-creationTime", limit: 1 };
        match search.send(client).await?.items.pop() {
            Some(newest) if newest["incidentKey"] == incident["incidentKey"] => {}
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
