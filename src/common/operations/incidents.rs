//! Finding open incidents, resolving them, and finding out whether they have come back.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

use futures::{Stream, StreamExt as _, stream};
use serde_json::{Value, json};

use crate::{Failure, Rest};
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
/// If the caller `has_awaited_export`, a search finds the jobs without retries. That spares each a
/// rejected resolution, which counts against a quota and appears in a cluster's audit log.
pub fn resolve_all<'a, R: Rest>(
    rest: &'a R,
    incidents: &'a [Incident],
    retries: Option<i32>,
    has_awaited_export: bool,
) -> impl Stream<Item = (&'a Incident, Result<(), R::Error>)> {
    let batch = move |incidents: &'a [Incident]| async move {
        let mut exhausted = BTreeSet::new();
        if retries.is_none() && has_awaited_export {
            let keys = incidents.iter().filter_map(open_job).collect();
            let jobs = search_together::<Job, R>(rest, "jobKey", keys).await.unwrap_or_default();
            exhausted.extend(jobs.iter().filter(|job| job.retries <= 0).map(|job| job.job_key));
        }
        let one = move |incident: &'a Incident| {
            let is_exhausted = open_job(incident).is_some_and(|job| exhausted.contains(&job));
            let retries = retries.or(is_exhausted.then_some(1));
            async move { (incident, resolve(rest, incident, retries).await) }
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
    let key = incident.incident_key;
    let Some(job) = open_job(incident) else { return rest.resolve_incident(key).await };
    if retries.is_none() {
        // The broker decides, because a search may not show yet that the retries were raised.
        match rest.resolve_incident(key).await {
            Err(error) if lacks_retries(&error) => {}
            result => return result,
        }
    }
    rest.update_retries(job, retries.unwrap_or(1)).await?;
    rest.resolve_incident(key).await
}

/// Whether a broker has rejected a resolution because the job has no retries. Other rejections have
/// the same code.
pub fn lacks_retries(error: &impl Failure) -> bool {
    error.reason().is_some_and(|reason| reason.contains("has no retries left"))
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
