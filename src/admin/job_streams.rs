//! `/actuator/jobstreams`: the job streams of clients, in the JVM gateway's form (monitoring §5.6),
//! and those of the embedded broker.

use std::time::Duration;

use actix_web::http::header;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::responses::path;
use super::testing::TestBroker;
use beegate_actors::gateway::{Gateway, ListedStream, StreamsStatus};
use beegate_runtime::clock::iso_duration;

const PATH: &str = "/actuator/jobstreams";
const JSON: &str = "application/json";
/// Maximum number of clients listed per stream.
const CLIENTS_MAX: usize = 100;

/// The response, or `None` for any other path.
pub(super) fn respond(
    request: &HttpRequest,
    gateway: &Gateway,
    broker: Option<&TestBroker>,
) -> Option<HttpResponse> {
    let kind = path(request)?.strip_prefix(PATH)?;
    // Remote streams exist only on brokers.
    let remote = || broker.map(|broker| (broker.streams)()).unwrap_or_default();
    let body = match kind {
        "" => json!({ "remote": remote(), "client": clients(gateway) }),
        "/client" => clients(gateway).into(),
        "/remote" => remote().into(),
        other => {
            let other = other.strip_prefix('/').filter(|other| !other.contains('/'))?;
            let error =
                format!("No known stream type '{other}'; should be one of [client, remote]");
            return Some(
                HttpResponse::BadRequest()
                    .insert_header((header::CONNECTION, "close"))
                    .content_type(JSON)
                    .body(json!({ "error": error }).to_string()),
            );
        }
    };
    Some(HttpResponse::Ok().content_type(JSON).body(body.to_string()))
}

/// One entry per client, from the snapshots of the job stream actors.
fn clients(gateway: &Gateway) -> Vec<Value> {
    // Each physical tenant has its own actors.
    let actors = gateway.statuses::<StreamsStatus>();
    actors.iter().flat_map(|actor| &actor.observed.listed).flat_map(entries).collect()
}

fn entries(stream: &ListedStream) -> Vec<Value> {
    let timeout = Duration::from_millis(stream.timeout_ms.max(0).unsigned_abs());
    let brokers: Vec<i64> = stream.confirmed_by.iter().filter_map(|id| id.0.parse().ok()).collect();
    let entry = |client: usize| {
        json!({
            "jobType": stream.job_type,
            "id": { "serverStreamId": stream.id, "localId": client },
            "metadata": {
                "worker": stream.worker,
                "timeout": iso_duration(timeout),
                "fetchVariables": stream.fetch_variables,
                "tenantIds": stream.tenants,
            },
            "connectedTo": brokers,
        })
    };
    (0..stream.clients.min(CLIENTS_MAX)).map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The entry is the one of monitoring §5.6.
    #[test]
    fn entries_have_the_form_of_the_jvm_gateway() {
        let stream = ListedStream {
            id: "u".to_owned(),
            job_type: "t".to_owned(),
            worker: "w".to_owned(),
            timeout_ms: 60_000,
            fetch_variables: Vec::new(),
            tenants: vec!["<default>".to_owned()],
            clients: 2,
            brokers: 1,
            confirmed_by: vec![beegate_model::MemberId::new("0")],
            polled: false,
            worker_polls: false,
            backlog_blocked_by: None,
        };
        let entries = entries(&stream);
        assert_eq!(entries.len(), 2);
        let expected = json!({
            "jobType": "t",
            "id": { "serverStreamId": "u", "localId": 0 },
            "metadata": {
                "worker": "w", "timeout": "PT1M", "fetchVariables": [], "tenantIds": ["<default>"],
            },
            "connectedTo": [0],
        });
        assert_eq!(entries[0], expected);
    }
}
