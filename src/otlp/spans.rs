//! Entries of the request log as spans, in the JSON of OTLP. Pure but for the numbers of new spans,
//! which are an input.
//!
//! A call is a server span. Within it are what its command waited for before it was written
//! (`queue`), and the broker's part (`broker`), as far as it came.

use std::time::Duration;

use serde_json::{Map, Value, json};

use beegate_config::Tracing;
use beegate_model::Frontend;
use beegate_request_log::{Entry, SpanId, Status, Value as Member};

/// Kinds of spans.
const INTERNAL: u8 = 1;
const SERVER: u8 = 2;
const CLIENT: u8 = 3;
/// The status of a span that failed.
const ERROR: u8 = 2;

/// The request of an export: all spans of these entries. `new_id` gives numbers other than 0.
pub(super) fn export(
    resource: &Value,
    entries: &[Entry],
    mut new_id: impl FnMut() -> u64,
) -> Value {
    let mut spans = Vec::with_capacity(entries.len() * 3);
    for entry in entries {
        append(entry, &mut new_id, &mut spans);
    }
    json!({ "resourceSpans": [{
        "resource": resource,
        "scopeSpans": [{ "scope": { "name": "beegate" }, "spans": spans }],
    }] })
}

/// What is said of this gateway.
pub(super) fn resource(settings: &Tracing) -> Value {
    let version = env!("CARGO_PKG_VERSION");
    let own = [("service.name", settings.service_name.as_str()), ("service.version", version)];
    let mut attributes = own.map(|(name, value)| attribute(name, text(value))).to_vec();
    for (name, value) in Tracing::pairs(&settings.resource_attributes) {
        if !own.iter().any(|(known, _)| *known == name) {
            attributes.push(attribute(name, text(&value)));
        }
    }
    json!({ "attributes": attributes })
}

fn append(entry: &Entry, new_id: &mut impl FnMut() -> u64, spans: &mut Vec<Value>) {
    let Some(trace) = entry.trace else { return };
    let own = SpanId(new_id());
    let begin = Duration::from_millis(entry.time.0.unsigned_abs());
    let trace_id = trace.id.to_string();
    let operation = &entry.note.operation;
    let name = match operation.verb {
        "" => operation.name.to_owned(),
        verb => format!("{verb} {}", operation.name),
    };
    let mut root = span(&trace_id, own, &name, SERVER, begin, entry.total);
    if let Some(parent) = trace.parent {
        root.insert("parentSpanId".to_owned(), parent.to_string().into());
    }
    if let Some(state) = &entry.trace_state {
        root.insert("traceState".to_owned(), (**state).into());
    }
    root.insert("attributes".to_owned(), attributes(entry).into());
    if failed(entry.status) {
        let status = json!({ "code": ERROR, "message": entry.status.shown() });
        root.insert("status".to_owned(), status);
    }
    spans.push(Value::Object(root));
    let course = entry.note.dispatch;
    let (Some(admitted), Some(queue)) = (entry.note.admitted, course.queue) else { return };
    let mut child = |name, kind, begin, took| {
        let mut child = span(&trace_id, SpanId(new_id()), name, kind, begin, took);
        child.insert("parentSpanId".to_owned(), own.to_string().into());
        child
    };
    spans.push(Value::Object(child("queue", INTERNAL, begin + admitted, queue)));
    if let Some(broker_time) = course.broker_time {
        let mut broker = child("broker", CLIENT, begin + admitted + queue, broker_time);
        let mut attributes = Vec::new();
        if let Some(partition) = course.partition {
            attributes.push(attribute("zeebe.partition", int(partition.0)));
        }
        if let Some(broker) = course.broker {
            attributes.push(attribute("zeebe.broker", int(broker.0)));
        }
        attributes.push(attribute("zeebe.attempts", int(course.attempts)));
        broker.insert("attributes".to_owned(), attributes.into());
        spans.push(Value::Object(broker));
    }
}

fn span(
    trace_id: &str,
    id: SpanId,
    name: &str,
    kind: u8,
    begin: Duration,
    took: Duration,
) -> Map<String, Value> {
    let mut span = Map::new();
    span.insert("traceId".to_owned(), trace_id.into());
    span.insert("spanId".to_owned(), id.to_string().into());
    span.insert("name".to_owned(), name.into());
    span.insert("kind".to_owned(), kind.into());
    // 64-bit numbers are texts in the JSON of OTLP.
    span.insert("startTimeUnixNano".to_owned(), begin.as_nanos().to_string().into());
    span.insert("endTimeUnixNano".to_owned(), (begin + took).as_nanos().to_string().into());
    span
}

/// What semantic conventions have a name for, under that, and the other members as `zeebe.…`.
fn attributes(entry: &Entry) -> Vec<Value> {
    let mut attributes = Vec::new();
    let operation = &entry.note.operation;
    match entry.frontend {
        Frontend::Grpc => {
            attributes.push(attribute("rpc.system", text("grpc")));
            attributes.push(attribute("rpc.method", text(operation.name)));
        }
        Frontend::Rest => {
            attributes.push(attribute("http.request.method", text(operation.verb)));
            attributes.push(attribute("http.route", text(operation.name)));
        }
    }
    match entry.status {
        Status::Grpc(code) => attributes.push(attribute("rpc.grpc.status_code", int(code))),
        Status::Http(code) => attributes.push(attribute("http.response.status_code", int(code))),
        Status::Cancelled => {
            attributes.push(attribute("zeebe.cancelled", json!({"boolValue": true})))
        }
    }
    entry.members(|name, value| {
        let name = match name {
            "time" | "frontend" | "method" | "status" | "total_us" | "queue_us" | "broker_us"
            | "trace_id" => return,
            "peer" => "client.address".to_owned(),
            "user_agent" => "user_agent.original".to_owned(),
            "principal" => "enduser.id".to_owned(),
            other => format!("zeebe.{other}"),
        };
        let value = match value {
            Member::Text(value) => text(value),
            Member::Number(number) => int(number),
            Member::Key(key) => int(key),
        };
        attributes.push(attribute(&name, value));
    });
    attributes
}

/// Whether the server is at fault, as the conventions for gRPC and HTTP have it.
fn failed(status: Status) -> bool {
    match status {
        // UNKNOWN, DEADLINE_EXCEEDED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE, DATA_LOSS.
        Status::Grpc(code) => matches!(code, 2 | 4 | 12 | 13 | 14 | 15),
        Status::Http(code) => code >= 500,
        Status::Cancelled => false,
    }
}

fn attribute(key: &str, value: Value) -> Value {
    json!({ "key": key, "value": value })
}

fn text(value: &str) -> Value {
    json!({ "stringValue": value })
}

fn int(value: impl ToString) -> Value {
    json!({ "intValue": value.to_string() })
}
