//! Finding open incidents, resolving them, and finding out whether they have come back.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

use futures::{Stream, StreamExt as _, stream};
use serde_json::{Value, json};

use crate::Rest;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Found, Incident, Item, Job};

/// How many incidents are handled at once. It hides a cluster's latency without flooding it.
const CONCURRENCY: usize = 8;
/// How many incidents share a search.
pub const BATCH: usize = 500;
/// The states in which clusters store an open incident. They are searched one by one, because 8.8
/// takes no operator, and in this order, so that one that moves on meanwhile is not missed.
const OPEN_STATES: [&str; 2] = ["PENDING", "ACTIVE"];

/// The open incidents that match a filter: of each state, the newest up to the limit.
pub async fn open<T: Item + Borrow<Incident>, R: Rest>(
    rest: &R,
    mut filter: Value,
    limit: usize,
) -> Result<Found<T>, R::Error> {
    let mut found = Found::<T>::complete(Vec::new());
    for state in OPEN_STATES {
        filter["state"] = json!(state);
        found.extend(rest.search(filter.clone(), "-creationTime", limit).await?);
    }
    let read = found.items.len();
    let mut seen = BTreeSet::new();
    found.items.retain(|item| seen.insert(item.borrow().incident_key));
    found.total_items -= read - found.items.len();
    Ok(found)
}

/// Resolves each incident once, and yields the results in order. A failure does not stop the rest.
pub fn resolve_all<'a, R: Rest>(
    rest: &'a R,
    incidents: &'a [Incident],
    retries: Option<i32>,
) -> impl Stream<Item = (&'a Incident, Result<(), R::Error>)> {
    let batch = move |incidents: &'a [Incident]| async move {
        let mut with_retries = None;
        if retries.is_none() {
            let jobs = incidents.iter().filter_map(open_job).collect();
            with_retries = search_together::<Job, R>(rest, "jobKey", jobs).await.map(|jobs| {
                BTreeSet::from_iter(
                    jobs.iter().filter(|job| job.retries > 0).map(|job| job.job_key),
                )
            });
        }
        let one = move |incident: &'a Incident| {
            let needs_retry = with_retries
                .as_ref()
                .map(|jobs| open_job(incident).is_some_and(|job| !jobs.contains(&job)));
            async move {
                let result = match needs_retry {
                    Some(needs) => send_commands(rest, incident, needs.then_some(1)).await,
                    None => resolve(rest, incident, retries).await,
                };
                (incident, result)
            }
        };
        stream::iter(incidents).map(one).buffered(CONCURRENCY)
    };
    stream::iter(incidents.chunks(BATCH)).then(batch).flatten()
}

/// The items that have one of at most [`BATCH`] keys in a field. With `None`, the caller reads them
/// one by one, which also gives each its own error: 8.8 takes no operator for incidents.
pub async fn search_together<T: Item, R: Rest>(
    rest: &R,
    field: &str,
    keys: Vec<Key>,
) -> Option<Vec<T>> {
    if keys.len() < 2 {
        return None;
    }
    rest.all(json!({field: {"$in": keys}})).await.ok()
}

/// The job of an open incident.
fn open_job(incident: &Incident) -> Option<Key> {
    incident.job_key.filter(|key| key.is_set() && incident.is_open())
}

/// Resolves an incident. Its job gets `retries`; by default it keeps its own, or gets one if it has
/// none left.
pub async fn resolve<R: Rest>(
    rest: &R,
    incident: &Incident,
    retries: Option<i32>,
) -> Result<(), R::Error> {
    send_commands(rest, incident, new_retries(rest, incident, retries).await?).await
}

/// The part of [`resolve`] that only reads, and so can be repeated.
pub async fn new_retries<R: Rest>(
    rest: &R,
    incident: &Incident,
    wanted: Option<i32>,
) -> Result<Option<i32>, R::Error> {
    let Some(key) = open_job(incident) else { return Ok(None) };
    if wanted.is_some() {
        return Ok(wanted);
    }
    let job = rest.first::<Job>(json!({"jobKey": key})).await?;
    Ok(job.is_none_or(|job| job.retries <= 0).then_some(1))
}

/// Gives an incident's job its [`new_retries`], and resolves the incident.
pub async fn send_commands<R: Rest>(
    rest: &R,
    incident: &Incident,
    retries: Option<i32>,
) -> Result<(), R::Error> {
    if let Some((job, retries)) = incident.job_key.zip(retries) {
        rest.update_retries(job, retries).await?;
    }
    rest.resolve_incident(incident.incident_key).await
}

/// What the searches show of an incident that has been resolved.
pub enum Check {
    /// Its element has no newer incident that is open.
    Gone,
    /// This one has replaced it.
    Recurred(Incident),
    /// They lag, and show neither its resolution nor a newer one.
    NotYetKnown,
}

impl Check {
    fn of(resolved: &Incident, newest: Option<Incident>) -> Self {
        match newest.filter(Incident::is_open) {
            None => Self::Gone,
            Some(newest) if newest.incident_key > resolved.incident_key => Self::Recurred(newest),
            Some(_) => Self::NotYetKnown,
        }
    }
}

/// Looks at the newest incident of the same element instance. The search names no state, because
/// a cluster shows a new incident as PENDING long before it shows the old one as resolved.
pub async fn check<R: Rest>(rest: &R, resolved: &Incident) -> Result<Check, R::Error> {
    let filter = json!({"elementInstanceKey": resolved.element_instance_key});
    let newest = rest.search::<Incident>(filter, "-incidentKey", 1).await?.items.pop();
    Ok(Check::of(resolved, newest))
}

/// Like [`check`], for at most [`BATCH`] incidents. The results are in their order.
pub async fn check_all<R: Rest>(rest: &R, resolved: &[&Incident]) -> Vec<Result<Check, R::Error>> {
    let elements = resolved.iter().map(|incident| incident.element_instance_key).collect();
    let Some(found) = search_together::<Incident, R>(rest, "elementInstanceKey", elements).await
    else {
        let checks = stream::iter(resolved).map(|incident| check(rest, incident));
        return checks.buffered(CONCURRENCY).collect().await;
    };
    // They are sorted by key, so the newest of each element remains.
    let mut newest = BTreeMap::new();
    for incident in &found {
        newest.insert(incident.element_instance_key, incident);
    }
    let newest = |incident: &Incident| newest.get(&incident.element_instance_key).copied().cloned();
    resolved.iter().map(|incident| Ok(Check::of(incident, newest(incident)))).collect()
}
