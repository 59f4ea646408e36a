//! Resolving incidents, and finding out whether they have come back.

use futures::{Stream, StreamExt as _, stream};
use serde_json::json;

use crate::Rest;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Incident, Job};

/// How many incidents are handled at once. It hides a cluster's latency without flooding it.
pub const CONCURRENCY: usize = 8;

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
    if let Some(key) = incident.job_key.filter(Key::is_set)
        && incident.state == "ACTIVE"
    {
        let job = rest.first::<Job>(json!({"jobKey": key}));
        if retries.is_some() || job.await?.is_none_or(|job| job.retries <= 0) {
            rest.update_retries(key, retries.unwrap_or(1)).await?;
        }
    }
    rest.resolve_incident(incident.incident_key).await
}

/// The newest open incident of the same element instance. While a cluster's searches lag behind the
/// resolution, that is the resolved one itself.
pub async fn successor<R: Rest>(
    rest: &R,
    resolved: &Incident,
) -> Result<Option<Incident>, R::Error> {
    let filter = json!({"elementInstanceKey": resolved.element_instance_key, "state": "ACTIVE"});
    let newest = rest.search::<Incident>(filter, "-incidentKey", 1).await?.items.pop();
    Ok(newest.filter(|newest| newest.incident_key >= resolved.incident_key))
}
