//! `beegate resolve`: resolves incidents by key, group or filter, and reports those that recur.
//!
//! The searches only add to the command: without them, as before 8.8, it needs `--job` and cannot
//! see what follows.

use std::collections::BTreeSet;
use std::pin::pin;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{ArgGroup, Args};
use futures::{Stream, StreamExt as _, stream};
use serde::Serialize;

use super::incidents::{IncidentFilter, group_of};
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::{CallError, optional};
use crate::output::{cell, confirm, counted, print, print_json, warn};
use beegate_operations::Rest as _;
use beegate_operations::incidents::{self, CONCURRENCY};
use beegate_rest_model::Key;
use beegate_rest_model::items::Incident;

/// The pause between two lookups of an incident that a cluster's searches still show as active.
const INTERVAL: Duration = Duration::from_millis(250);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Arguments of `beegate resolve`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if all are resolved, 1 if one recurs at once, 2 if a call failed.",
    group = ArgGroup::new("filters")
        .args(["process", "instance", "element", "tenant"])
        .multiple(true)
        .conflicts_with_all(["keys", "group", "job"])
)]
pub struct ResolveArguments {
    /// The incident keys. Without them, --process, --instance, --element or --tenant select.
    #[arg(value_name = "INCIDENT", required_unless_present = "filters")]
    keys: Vec<Key>,

    /// Resolves all open incidents with the same process, element and message.
    #[arg(long, conflicts_with = "job")]
    group: bool,

    /// Only those of this process id.
    #[arg(long, value_name = "ID")]
    process: Option<String>,

    #[command(flatten)]
    filter: IncidentFilter,

    #[command(flatten)]
    tenant: TenantOption,

    /// Resolves the matches of a filter without asking.
    #[arg(long)]
    yes: bool,

    /// The job's new number of retries [default: 1, if it has none].
    #[arg(long, value_name = "NUMBER")]
    retries: Option<i32>,

    /// The key of the incident's job; only needed for a cluster without searches.
    #[arg(long, value_name = "KEY")]
    job: Option<Key>,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// An incident that was resolved.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Resolved {
    incident_key: Key,
    #[serde(skip_serializing_if = "Option::is_none")]
    replaced_by_incident_key: Option<Key>,
}

#[derive(Default)]
struct Outcome {
    resolved: Vec<Resolved>,
    /// The exit code of each failure.
    failures: Vec<ExitCode>,
}

pub(crate) async fn run(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let mut retries = arguments.retries;
    if let Some(job) = arguments.job {
        if arguments.keys.len() > 1 {
            return Err(CallError::Failed("--job needs a single incident".to_owned()));
        }
        client.update_retries(job, *retries.get_or_insert(1)).await?;
    }
    let mut outcome = Outcome::default();
    let mut incidents = Vec::new();
    if arguments.keys.is_empty() {
        incidents = confirmed_matches(arguments, client).await?;
    }
    for &key in BTreeSet::from_iter(&arguments.keys) {
        match look_up(key, arguments.group, client).await {
            Ok(Some(found)) => incidents.extend(found),
            Ok(None) => outcome.resolve_unseen(key, client).await,
            Err(error) if arguments.keys.len() == 1 => return Err(error),
            Err(error) => outcome.failures.push(error.report()),
        }
    }
    // Several keys can name the same group.
    let mut seen = BTreeSet::new();
    incidents.retain(|incident| seen.insert(incident.incident_key));
    outcome.resolve(&incidents, retries, client).await;
    Ok(outcome.report(arguments, client.json))
}

/// Reads all matches before any is resolved, so that one that recurs is not taken again.
async fn confirmed_matches(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<Vec<Incident>, CallError> {
    let ResolveArguments { process, filter, tenant, yes, .. } = arguments;
    // An unset variable in a script must not select the incidents of all tenants.
    if tenant.is_empty() {
        return Err(CallError::Failed("--tenant is empty; name a tenant".to_owned()));
    }
    let incidents = client.all(filter.open(process.as_deref(), tenant, client).await?).await?;
    warn(format!("the filter matches {}", counted(incidents.len(), "open incident")));
    if *yes || incidents.is_empty() || confirm("resolve them?")? {
        return Ok(incidents);
    }
    Err(CallError::Failed("nothing was resolved; --yes resolves them without asking".to_owned()))
}

/// An incident or its group; `None` if the searches do not have it.
async fn look_up(
    key: Key,
    with_group: bool,
    client: &Client,
) -> Result<Option<Vec<Incident>>, CallError> {
    let lookup = client.get(&format!("incidents/{key}")).await;
    if !with_group {
        let incident = optional(lookup, &format!("cannot look up incident {key}"));
        return Ok(incident.map(|incident| vec![incident]));
    }
    let group = group_of(client, &lookup?).await?;
    if group.is_empty() {
        return Err(CallError::Failed(format!("no open incident is like {key}")));
    }
    Ok(Some(group))
}

impl Outcome {
    async fn resolve_unseen(&mut self, incident_key: Key, client: &Client) {
        match client.resolve_incident(incident_key).await {
            Ok(()) => self.resolved.push(Resolved { incident_key, replaced_by_incident_key: None }),
            Err(error) => self.failures.push(error.report()),
        }
    }

    /// Resolves all before it checks any, so that it waits for a cluster's searches only once.
    async fn resolve(&mut self, incidents: &[Incident], retries: Option<i32>, client: &Client) {
        let mut resolved = Vec::new();
        let results = incidents::resolve_all(client, incidents, retries);
        let mut results = pin!(with_progress("resolving", incidents.len(), results));
        while let Some((incident, result)) = results.next().await {
            match result {
                Ok(()) => resolved.push(incident),
                Err(error) => self.failures.push(error.report()),
            }
        }
        let began = Instant::now();
        let checks = stream::iter(&resolved).map(|incident| check(incident, began, client));
        let checks = with_progress("checking", resolved.len(), checks.buffered(CONCURRENCY));
        self.resolved.extend(checks.collect::<Vec<_>>().await);
    }

    fn report(&self, arguments: &ResolveArguments, is_json: bool) -> ExitCode {
        let (recurred, gone): (Vec<_>, Vec<_>) =
            self.resolved.iter().partition(|it| it.replaced_by_incident_key.is_some());
        let counts = format!(
            "{} resolved, {} recurred, {} failed",
            gone.len(),
            recurred.len(),
            self.failures.len()
        );
        let is_single = arguments.keys.len() == 1 && !arguments.group;
        if is_json && is_single {
            self.resolved.iter().for_each(print_json);
        } else if is_json {
            print_json(&self.resolved);
            warn(counts);
        } else if arguments.keys.is_empty() {
            print(counts);
        } else {
            for Resolved { incident_key, .. } in gone {
                print(format!("incident {incident_key} is resolved"));
            }
            if !is_single {
                warn(counts);
            }
        }
        self.failures.last().copied().unwrap_or(u8::from(!recurred.is_empty()).into())
    }
}

fn with_progress<S: Stream>(step: &str, total: usize, items: S) -> impl Stream<Item = S::Item> {
    let (mut done, mut shown) = (0, Instant::now());
    items.inspect(move |_| {
        done += 1;
        if total > 1 && shown.elapsed() >= PROGRESS_INTERVAL {
            warn(format!("{step}: {done} of {total}"));
            shown = Instant::now();
        }
    })
}

/// Warns if a resolved incident has recurred.
async fn check(incident: &Incident, began: Instant, client: &Client) -> Resolved {
    let key = incident.incident_key;
    let next = successor(incident, began, client).await;
    let next = optional(next, &format!("cannot tell whether incident {key} recurs")).flatten();
    if let Some(Incident { incident_key: next, error_message, .. }) = &next {
        let message = cell(error_message);
        warn(format!("incident {key} was replaced at once by incident {next}: {message}"));
    }
    Resolved { incident_key: key, replaced_by_incident_key: next.map(|next| next.incident_key) }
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
