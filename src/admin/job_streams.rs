//! `/actuator/jobstreams`: the job streams of clients, in the JVM gateway's form (monitoring §5.6),
//! and those of the embedded broker.

use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::header;
use serde_json::{Value, json};

use super::testing::TestBroker;
use beegate_actors::gateway::{Gateway, ListedStream, StreamsStatus};
use beegate_runtime::clock::iso_duration;

const JSON: &str = "application/json";
/// Maximum number of clients listed per stream.
const CLIENTS_MAX: usize = 100;

/// The streams of both types.
pub(super) fn all(gateway: &Gateway, broker: Option<&TestBroker>) -> HttpResponse {
    respond(&json!({ "remote": remote(broker), "client": clients(gateway) }))
}

/// The streams of one type.
pub(super) fn of_type(gateway: &Gateway, broker: Option<&TestBroker>, name: &str) -> HttpResponse {
    match name {
        "client" => respond(&clients(gateway).into()),
        "remote" => respond(&remote(broker).into()),
        _ => {
            let error = format!("No known stream type '{name}'; should be one of [client, remote]");
            HttpResponse::BadRequest()
                .insert_header((header::CONNECTION, "close"))
                .content_type(JSON)
                .body(json!({ "error": error }).to_string())
        }
    }
}

fn respond(body: &Value) -> HttpResponse {
    HttpResponse::Ok().content_type(JSON).body(body.to_string())
}

/// Remote streams exist only on brokers.
fn remote(broker: Option<&TestBroker>) -> Vec<Value> {
    broker.map(|broker| (broker.streams)()).unwrap_or_default()
}

/// One entry per client, from the snapshots of the job stream actors.
fn clients(gateway: &Gateway) -> Vec<Value> {
    // Each physical tenant has its own actors.
    let actors = gateway.statuses::<StreamsStatus>();
    actors.iter().flat_map(|actor| &actor.observed.registrations).flat_map(entries).collect()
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
