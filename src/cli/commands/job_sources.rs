//! How `beegate jobs` gets its jobs: from a search, or by activating them.

use std::collections::BTreeSet;

use http::StatusCode;
use serde_json::{Value, json};

use super::incidents::all_open;
use crate::client::{Client, Transport};
use crate::error::CallError;
use beegate_operations::{Failure as _, Rest as _};
use beegate_proto::gateway::gateway_client::GatewayClient;
use beegate_proto::gateway::{ActivateJobsRequest, ActivatedJob};
use beegate_rest_model::WithRaw;
use beegate_rest_model::items::{Found, Job};

/// The oldest jobs that match a filter.
pub(super) async fn oldest(
    filter: Value,
    limit: usize,
    client: &Client,
) -> Result<Found<WithRaw<Job>>, CallError> {
    match client.search(filter.clone(), "creationTime", limit).await {
        // Not every cluster sorts by it. Keys have that order only within a partition.
        Err(error) if error.has_status(StatusCode::BAD_REQUEST) => {
            client.search(filter, "jobKey", limit).await
        }
        found => found,
    }
}

/// Like [`oldest`], but passes over the jobs with an incident, as an activation does.
pub(super) async fn oldest_without_incident(
    mut filter: Value,
    limit: usize,
    client: &Client,
) -> Result<Found<WithRaw<Job>>, CallError> {
    filter["retries"] = json!({"$gt": 0});
    let found = oldest(filter.clone(), limit, client).await?;
    if found.items.iter().all(|job| job.state != "ERROR_THROWN") {
        return Ok(found);
    }
    // A job keeps that state after its incident is resolved, so only the incidents show it.
    let incidents = all_open(client, json!({"errorType": "UNHANDLED_ERROR_EVENT"})).await?;
    let blocked = BTreeSet::from_iter(incidents.iter().filter_map(|incident| incident.job_key));
    let mut found = oldest(filter, limit + blocked.len(), client).await?;
    let read = found.items.len();
    found.items.retain(|job| !blocked.contains(&job.job_key));
    found.total_items -= read - found.items.len();
    found.items.truncate(limit);
    Ok(found)
}

/// Polls once.
pub(super) async fn activate(
    request: &ActivateJobsRequest,
    client: &Client,
) -> Result<Vec<ActivatedJob>, CallError> {
    let call = async |mut gateway: GatewayClient<Transport>| {
        let mut responses = gateway.activate_jobs(request.clone()).await?.into_inner();
        let mut jobs = Vec::new();
        while let Some(response) = responses.message().await? {
            jobs.extend(response.jobs);
        }
        Ok(tonic::Response::new(jobs))
    };
    client.call_until_admitted(call).await
}
