//! Pauses and resumes exporting from 8.10 on, where that is a change of the cluster configuration
//! (cluster-protocol §5.4).
//!
//! Invariant: it succeeds only when the change is complete, because a backup starts next.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;

use super::{codec, configuration};
use beegate_model::management::{ExportingMode, ManagementOutcome};
use beegate_net::RequestError;
use beegate_routing::management::{ManagementError, Target};
use beegate_wire::configuration::{
    ChangeResult, ExportingRequest, ExportingState, GroupedResponse, response::Response, subject,
};

/// How long the change may take, as in the JVM gateway.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The pause between two queries for its result.
const INTERVAL: Duration = Duration::from_millis(200);

/// Requests the change once, and waits for its end. `send` sends a request to the coordinator.
/// Returns `None` if the coordinator does not know this request, like the embedded broker.
pub(super) async fn change(
    mode: ExportingMode,
    coordinator: &Target,
    send: impl AsyncFn(&str, Bytes) -> Result<Bytes, RequestError>,
) -> Result<Option<ManagementOutcome>, ManagementError> {
    let state = match mode {
        ExportingMode::Resumed => ExportingState::Running,
        ExportingMode::SoftPaused => ExportingState::SoftPaused,
        ExportingMode::Paused => ExportingState::Paused,
    };
    let request = ExportingRequest { state: state.into() }.encode_to_vec();
    let reply = match send(subject::EXPORTING, request.into()).await {
        Err(RequestError::NoHandler { .. }) => return Ok(None),
        reply => reply.map_err(|error| codec::failed(coordinator, &error))?,
    };
    let plan = match configuration::decode(&reply)? {
        Response::TopologyChangeResponse(plan) => plan,
        Response::Error(error) => return Err(configuration::refused(error)),
        Response::ClusterTopology(_) => return Err(codec::unreadable("it has no plan")),
    };
    // Without steps, all replicas are in that state already.
    if !(plan.planned_changes.is_empty() && plan.phases.is_empty()) {
        completion(plan.change_id, send).await?;
    }
    Ok(Some(ManagementOutcome::Done))
}

/// Waits for a change to complete. A failed query is repeated, because the change continues.
async fn completion(
    id: i64,
    send: impl AsyncFn(&str, Bytes) -> Result<Bytes, RequestError>,
) -> Result<(), ManagementError> {
    let mut failure = String::new();
    let ended = async {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let reply = send(subject::QUERY, Bytes::new()).await.map_err(|error| error.to_string());
            match reply.and_then(|reply| result_of(id, reply)) {
                Ok(Some(result)) => return result,
                Ok(None) => failure.clear(),
                Err(cause) => failure = format!(". Last failure: {cause}"),
            }
        }
    };
    let change = format!("Change {id} of the cluster configuration");
    match tokio::time::timeout(TIMEOUT, ended).await {
        Ok(ChangeResult::Completed) => Ok(()),
        Ok(_) => Err(ManagementError::Failed(format!("{change} has failed or was cancelled"))),
        Err(_) => Err(ManagementError::Timeout(format!("{change} may still complete{failure}"))),
    }
}

/// The result of a change in the response to a query, if it has ended.
fn result_of(id: i64, reply: Bytes) -> Result<Option<ChangeResult>, String> {
    let response = GroupedResponse::decode(reply).map_err(|error| error.to_string())?;
    let changes = response.configuration.ok_or("the response has no configuration")?.changes;
    let mut ended = changes.into_iter().flat_map(|changes| changes.ended);
    Ok(ended.find(|change| change.id == id).map(|change| change.result()))
}
