//! `beegate resolve`: resolves incidents by key, group or filter, and reports those that recur.
//!
//! The searches only add to the command: without them, as before 8.8, it needs `--job` and cannot
//! see what follows.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{ArgGroup, Args};
use futures::{StreamExt as _, stream};
use serde::Serialize;

use super::definitions::PROCESSES;
use super::incidents::{Groups, IncidentFilter, all_open};
use super::instance_choice::Among;
use super::many::{Verb, with_progress};
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::{CallError, optional};
use crate::output::{cell, confirm, counted, print, print_json, warn};
use beegate_model::DEFAULT_TENANT;
use beegate_operations::Rest as _;
use beegate_operations::incidents::{self, BATCH, Check};
use beegate_rest_model::Key;
use beegate_rest_model::items::Incident;

/// The pause between two lookups of an incident that a cluster's searches still show as open.
const INTERVAL: Duration = Duration::from_millis(250);
const RESOLVE: Verb = Verb { name: "resolve", doing: "resolving", done: "resolved" };
const FILTERS: [&str; 6] = ["process", "instance", "business_id", "element", "message", "tenant"];

/// Arguments of `beegate resolve`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if all are resolved, 1 if one recurs at once, 2 if a call failed.",
    group = ArgGroup::new("selection").arg("keys").args(FILTERS).multiple(true).required(true),
    group = ArgGroup::new("filters")
        .args(FILTERS)
        .multiple(true)
        .conflicts_with_all(["keys", "group", "job"])
)]
pub struct ResolveArguments {
    /// The incident keys. Without them, --process, --instance, --business-id, --element, --message or --tenant select.
    #[arg(value_name = "INCIDENT")]
    keys: Vec<Key>,

    /// Resolves all open incidents with the same tenant, process, element and error, and asks about those with other ids in the message.
    #[arg(long, conflicts_with = "job")]
    group: bool,

    /// Only those of this process id.
    #[arg(long, value_name = "ID")]
    process: Option<String>,

    #[command(flatten)]
    filter: IncidentFilter,

    #[command(flatten)]
    tenant: TenantOption,

    /// Asks nothing: resolves all matches of a filter, but of a group only those with the same message.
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
    /// Whether the searches could not show if it has recurred.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_unchecked: bool,
}

#[derive(Default)]
struct Outcome {
    /// Whether the command names a single incident.
    is_single: bool,
    resolved: Vec<Resolved>,
    /// The exit code of each failure.
    failures: Vec<ExitCode>,
    /// Why the last of the unchecked incidents could not be checked.
    why_unchecked: Option<String>,
}

pub(crate) async fn run(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    client.backoff.enable();
    // `--job` is the way to repair without searches.
    if arguments.job.is_none() {
        client.outage_backoff.enable();
        client.error_backoff.enable();
    }
    let mut retries = arguments.retries;
    if let Some(job) = arguments.job {
        if arguments.keys.len() > 1 {
            return Err(CallError::Failed("--job needs a single incident".to_owned()));
        }
        client.update_retries(job, *retries.get_or_insert(1)).await?;
    }
    let is_single = arguments.keys.len() == 1 && !arguments.group;
    let mut outcome = Outcome { is_single, ..Outcome::default() };
    let incidents = if arguments.keys.is_empty() {
        confirmed_matches(arguments, client).await?
    } else if arguments.group {
        outcome.confirmed_groups(arguments, client).await?
    } else {
        outcome.look_up(arguments, client).await
    };
    outcome.resolve(&incidents, retries, client).await;
    Ok(outcome.report(arguments, client.json))
}

/// Reads all matches before any is resolved, so that one that recurs is not taken again.
async fn confirmed_matches(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<Vec<Incident>, CallError> {
    let ResolveArguments { process, filter, tenant, yes, .. } = arguments;
    tenant.refuse_empty()?;
    client.await_export().await?;
    let search =
        filter.for_search(Among::ActiveOfTenant, process.as_deref(), tenant, client).await?;
    let mut incidents = all_open(client, search).await?;
    if let Some(id) = process
        && incidents.is_empty()
        && let Some(missing) = PROCESSES.missing(client, id, tenant).await
    {
        warn(missing);
    }
    filter.retain_matches(&mut incidents);
    warn(format!("the filter matches {}", described(&incidents)));
    if !yes && !incidents.is_empty() {
        RESOLVE.ask()?;
    }
    Ok(incidents)
}

/// The number of incidents, and of each tenant's unless all have the default one.
fn described(incidents: &[Incident]) -> String {
    let total = counted(incidents.len(), "open incident");
    if incidents.iter().all(|incident| incident.tenant_id == DEFAULT_TENANT) {
        return total;
    }
    let mut counts = BTreeMap::<&str, usize>::new();
    for incident in incidents {
        *counts.entry(&incident.tenant_id).or_default() += 1;
    }
    let tenants = counts.iter().map(|(tenant, count)| format!("{count} of tenant {tenant}"));
    format!("{total} ({})", Vec::from_iter(tenants).join(", "))
}

/// Finds as many of these incidents as a few searches can. The others need a lookup.
async fn search_keys(keys: &[Key], client: &Client) -> BTreeMap<Key, Incident> {
    let mut found = BTreeMap::new();
    for batch in keys.chunks(BATCH) {
        let items = incidents::search_together(client, "incidentKey", batch.to_vec()).await;
        found.extend(items.into_iter().flatten().map(|item: Incident| (item.incident_key, item)));
    }
    found
}

impl Outcome {
    /// The incidents with these keys. Those that the searches lack are resolved at once.
    async fn look_up(&mut self, arguments: &ResolveArguments, client: &Client) -> Vec<Incident> {
        let ResolveArguments { keys, job, .. } = arguments;
        let mut incidents = Vec::new();
        let mut found = search_keys(keys, client).await;
        for &key in BTreeSet::from_iter(keys) {
            if let Some(incident) = found.remove(&key) {
                incidents.push(incident);
                continue;
            }
            // A new incident is worth waiting for, because only the searches name its job.
            let is_lacking = |found: &Result<_, _>| {
                job.is_none() && found.as_ref().is_err_and(CallError::is_not_found)
            };
            let get = async || client.get(&format!("incidents/{key}")).await;
            let lookup = client.after_export(get, is_lacking).await;
            match optional(lookup, &format!("cannot look up incident {key}")) {
                Some(incident) => incidents.push(incident),
                None => match client.resolve_incident(key).await {
                    Ok(()) => self.add_unchecked(key, "no search has found it".to_owned()),
                    Err(error) => self.add_failure(key, &error),
                },
            }
        }
        incidents
    }

    /// The groups of the keys. Messages with other ids need an answer even with `--yes`, because a
    /// number in a message may also be an error code.
    async fn confirmed_groups(
        &mut self,
        arguments: &ResolveArguments,
        client: &Client,
    ) -> Result<Vec<Incident>, CallError> {
        client.await_export().await?;
        let mut found = search_keys(&arguments.keys, client).await;
        let mut groups = Groups::default();
        for &key in BTreeSet::from_iter(&arguments.keys) {
            let like = match found.remove(&key) {
                Some(incident) => Ok(incident),
                None => client.get(&format!("incidents/{key}")).await,
            };
            match async { groups.select(like?, client).await }.await {
                Ok(()) => {}
                Err(error) if arguments.keys.len() == 1 => {
                    return Err(client.mention_lag(error).await);
                }
                Err(error) => self.add_failure(key, &error),
            }
        }
        let (mut chosen, similar) = groups.into_selected();
        let Some(example) = similar.first() else { return Ok(chosen) };
        warn(format!(
            "the group also has {} with other ids in the message, such as: {}",
            described(&similar),
            cell(&example.error_message)
        ));
        let advice = "select them with --process ID --message TEXT instead of a key";
        if !arguments.yes && confirm("resolve those too?")? {
            chosen.extend(similar);
        } else if chosen.is_empty() {
            return Err(CallError::Failed(format!("nothing was resolved; {advice}")));
        } else {
            warn(format!("those stay open; {advice}"));
        }
        Ok(chosen)
    }

    fn add_failure(&mut self, key: Key, error: &CallError) {
        let prefix = if self.is_single { String::new() } else { format!("incident {key}: ") };
        self.failures.push(error.report_after(&prefix));
    }

    fn add_checked(&mut self, incident_key: Key, replaced_by_incident_key: Option<Key>) {
        self.resolved.push(Resolved {
            incident_key,
            replaced_by_incident_key,
            is_unchecked: false,
        });
    }

    fn add_unchecked(&mut self, incident_key: Key, reason: String) {
        self.resolved.push(Resolved {
            incident_key,
            replaced_by_incident_key: None,
            is_unchecked: true,
        });
        self.why_unchecked = Some(reason);
    }

    /// Resolves all before it checks any, so that it waits for a cluster's searches only once.
    async fn resolve(&mut self, incidents: &[Incident], retries: Option<i32>, client: &Client) {
        let mut resolved = Vec::new();
        let results = incidents::resolve_all(client, incidents, retries);
        let mut results = pin!(with_progress(RESOLVE.doing, incidents.len(), results));
        while let Some((incident, result)) = results.next().await {
            match result {
                Ok(()) => resolved.push(incident),
                Err(error) => self.add_failure(incident.incident_key, &error),
            }
        }
        let began = Instant::now();
        let checks = stream::iter(resolved.chunks(BATCH))
            .then(|batch| check(batch, began, client))
            .flat_map(stream::iter);
        let mut checks = pin!(with_progress("checking", resolved.len(), checks));
        while let Some((key, check)) = checks.next().await {
            match check {
                Ok(Check::Gone) => self.add_checked(key, None),
                Ok(Check::Recurred(Incident { incident_key: next, error_message, .. })) => {
                    let message = cell(&error_message);
                    warn(format!(
                        "incident {key} was replaced at once by incident {next}: {message}"
                    ));
                    self.add_checked(key, Some(next));
                }
                Ok(Check::NotYetKnown) => {
                    let reason = "the searches lag; see `beegate incidents` later";
                    self.add_unchecked(key, reason.to_owned());
                }
                Err(error) => self.add_unchecked(key, error.to_string()),
            }
        }
    }

    fn report(&self, arguments: &ResolveArguments, is_json: bool) -> ExitCode {
        let (recurred, gone): (Vec<_>, Vec<_>) =
            self.resolved.iter().partition(|it| it.replaced_by_incident_key.is_some());
        let unchecked = gone.iter().filter(|it| it.is_unchecked).count();
        let mut counts = format!(
            "{} resolved, {} recurred, {} failed",
            gone.len() - unchecked,
            recurred.len(),
            self.failures.len()
        );
        if let Some(reason) = &self.why_unchecked {
            warn(format!(
                "cannot check whether {} recurred: {reason}",
                counted(unchecked, "incident")
            ));
            counts = format!("{counts}, {unchecked} resolved but not checked");
        }
        if is_json && self.is_single {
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
            if !self.is_single {
                warn(counts);
            }
        }
        self.failures.last().copied().unwrap_or(u8::from(!recurred.is_empty()).into())
    }
}

/// Waits until the searches show what became of incidents, up to the timeout after `began`.
async fn check(
    resolved: &[&Incident],
    began: Instant,
    client: &Client,
) -> BTreeMap<Key, Result<Check, CallError>> {
    let mut checks = BTreeMap::new();
    let mut unknown = resolved.to_vec();
    loop {
        let results = incidents::check_all(client, &unknown).await;
        checks.extend(unknown.iter().map(|incident| incident.incident_key).zip(results));
        unknown.retain(|incident| matches!(checks[&incident.incident_key], Ok(Check::NotYetKnown)));
        if unknown.is_empty() || began.elapsed() >= client.timeout {
            return checks;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
