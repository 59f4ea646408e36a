//! Finding open incidents, resolving them, and finding out whether they have come back.

use std::borrow::Borrow;
use std::collections::BTreeSet;

use futures::{Stream, StreamExt as _, stream};
use serde_json::{Value, json};

use crate::Rest;
use beegate_rest_model::items::{Found, Incident, Item, Job};

/// How many incidents are handled at once. It hides a cluster's latency without flooding it.
pub const CONCURRENCY: usize = 8;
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
    let one = move |incident| async move { (incident, resolve(rest, incident, retries).await) };
    stream::iter(incidents).map(one).buffered(CONCURRENCY)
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
    let Some(key) = incident.job_key.filter(|key| key.is_set() && incident.is_open()) else {
        return Ok(None);
    };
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

/// Looks at the newest incident of the same element instance. The search names no state, because
/// a cluster shows a new incident as PENDING long before it shows the old one as resolved.
pub async fn check<R: Rest>(rest: &R, resolved: &Incident) -> Result<Check, R::Error> {
    let filter = json!({"elementInstanceKey": resolved.element_instance_key});
    let newest = rest.search::<Incident>(filter, "-incidentKey", 1).await?.items.pop();
    Ok(match newest.filter(Incident::is_open) {
        None => Check::Gone,
        Some(newest) if newest.incident_key > resolved.incident_key => Check::Recurred(newest),
        Some(_) => Check::NotYetKnown,
    })
}
