//! Converts request log entries to spans in OTLP's JSON encoding. The caller supplies the span ids.
//!
//! A call is a server span with up to two children: `queue`, the time until its command was
//! written, and `broker`, the time until the reply. What happens to a job is a single span.

use std::time::Duration;

use serde_json::{Map, Value, json};

use beegate_config::Tracing;
use beegate_model::Frontend;
use beegate_request_log::{Entry, JobSpan, SpanId, Status, Value as Field};

/// Span kinds.
const INTERNAL: u8 = 1;
const SERVER: u8 = 2;
const CLIENT: u8 = 3;
/// The status code of a failed span.
const ERROR: u8 = 2;

/// Something to export.
pub(super) enum Traced {
    Call(Box<Entry>),
    Job(JobSpan),
}

/// The body of an export request. `new_id` must return non-zero ids.
pub(super) fn export(
    resource: &Value,
    entries: &[Traced],
    mut new_id: impl FnMut() -> u64,
) -> Value {
    let mut spans = Vec::with_capacity(entries.len() * 3);
    for entry in entries {
        match entry {
            Traced::Call(entry) => append(entry, &mut new_id, &mut spans),
            Traced::Job(job) => spans.push(job_span(job, SpanId(new_id()))),
        }
    }
    json!({ "resourceSpans": [{
        "resource": resource,
        "scopeSpans": [{ "scope": { "name": "beegate" }, "spans": spans }],
    }] })
}

/// The resource that describes this gateway.
pub(super) fn resource(settings: &Tracing) -> Value {
    let version = env!("CARGO_PKG_VERSION");
    let builtin = [("service.name", settings.service_name.as_str()), ("service.version", version)];
    let mut attributes = builtin.map(|(name, value)| attribute(name, string(value))).to_vec();
    for (name, value) in Tracing::pairs(&settings.resource_attributes) {
        if !builtin.iter().any(|(known, _)| *known == name) {
            attributes.push(attribute(name, string(&value)));
        }
    }
    json!({ "attributes": attributes })
}

fn append(entry: &Entry, new_id: &mut impl FnMut() -> u64, spans: &mut Vec<Value>) {
    let Some(trace) = entry.trace else { return };
    let root_id = entry.note.span.unwrap_or_else(|| SpanId(new_id()));
    let begin = Duration::from_millis(entry.time.0.unsigned_abs());
    let trace_id = trace.id.to_string();
    let operation = &entry.note.operation;
    let name = match operation.verb {
        "" => operation.name.to_owned(),
        verb => format!("{verb} {}", operation.name),
    };
    let mut root = span(&trace_id, root_id, &name, SERVER, begin, entry.total);
    if let Some(parent) = trace.parent {
        root.insert("parentSpanId".to_owned(), parent.to_string().into());
    }
    if let Some(state) = &entry.trace_state {
        root.insert("traceState".to_owned(), (**state).into());
    }
    root.insert("attributes".to_owned(), attributes(entry).into());
    if failed(entry.status) {
        let status = json!({ "code": ERROR, "message": entry.status.label() });
        root.insert("status".to_owned(), status);
    }
    spans.push(Value::Object(root));
    let dispatch = entry.note.dispatch;
    let (Some(admitted), Some(queue)) = (entry.note.admitted, dispatch.queue) else { return };
    let mut child = |name, kind, begin, duration| {
        let mut child = span(&trace_id, SpanId(new_id()), name, kind, begin, duration);
        child.insert("parentSpanId".to_owned(), root_id.to_string().into());
        child
    };
    spans.push(Value::Object(child("queue", INTERNAL, begin + admitted, queue)));
    if let Some(broker_time) = dispatch.broker_time {
        let mut broker = child("broker", CLIENT, begin + admitted + queue, broker_time);
        let mut attributes = Vec::new();
        if let Some(partition) = dispatch.partition {
            attributes.push(attribute("zeebe.partition", int(partition.0)));
        }
        if let Some(broker) = dispatch.broker {
            attributes.push(attribute("zeebe.broker", int(broker.0)));
        }
        attributes.push(attribute("zeebe.attempts", int(dispatch.attempts)));
        broker.insert("attributes".to_owned(), attributes.into());
        spans.push(Value::Object(broker));
    }
}

fn job_span(job: &JobSpan, id: SpanId) -> Value {
    let name = format!("{} {}", job.operation, job.job_type);
    let begin = Duration::from_millis(job.time.0.unsigned_abs());
    let mut span = span(&job.trace.id.to_string(), id, &name, INTERNAL, begin, job.duration);
    if let Some(parent) = job.trace.parent {
        span.insert("parentSpanId".to_owned(), parent.to_string().into());
    }
    let attributes = vec![
        attribute("zeebe.key", int(job.key)),
        attribute("zeebe.job_type", string(&job.job_type)),
        attribute("zeebe.worker", string(&job.worker)),
    ];
    span.insert("attributes".to_owned(), attributes.into());
    if job.failed {
        span.insert("status".to_owned(), json!({ "code": ERROR }));
    }
    Value::Object(span)
}

fn span(
    trace_id: &str,
    id: SpanId,
    name: &str,
    kind: u8,
    begin: Duration,
    duration: Duration,
) -> Map<String, Value> {
    let mut span = Map::new();
    span.insert("traceId".to_owned(), trace_id.into());
    span.insert("spanId".to_owned(), id.to_string().into());
    span.insert("name".to_owned(), name.into());
    span.insert("kind".to_owned(), kind.into());
    // OTLP's JSON encodes 64-bit integers as strings.
    span.insert("startTimeUnixNano".to_owned(), begin.as_nanos().to_string().into());
    span.insert("endTimeUnixNano".to_owned(), (begin + duration).as_nanos().to_string().into());
    span
}

/// Fields use their name from the semantic conventions if there is one, and `zeebe.*` otherwise.
fn attributes(entry: &Entry) -> Vec<Value> {
    let mut attributes = Vec::new();
    let operation = &entry.note.operation;
    match entry.frontend {
        Frontend::Grpc => {
            attributes.push(attribute("rpc.system", string("grpc")));
            attributes.push(attribute("rpc.method", string(operation.name)));
        }
        Frontend::Rest => {
            attributes.push(attribute("http.request.method", string(operation.verb)));
            attributes.push(attribute("http.route", string(operation.name)));
        }
    }
    match entry.status {
        Status::Grpc(code) => attributes.push(attribute("rpc.grpc.status_code", int(code))),
        Status::Http(code) => attributes.push(attribute("http.response.status_code", int(code))),
        Status::Cancelled => {
            attributes.push(attribute("zeebe.cancelled", json!({"boolValue": true})))
        }
    }
    entry.for_each_field(|name, value| {
        let name = match name {
            "time" | "frontend" | "method" | "status" | "total_us" | "queue_us" | "broker_us"
            | "trace_id" => return,
            "peer" => "client.address".to_owned(),
            "user_agent" => "user_agent.original".to_owned(),
            "principal" => "enduser.id".to_owned(),
            other => format!("zeebe.{other}"),
        };
        let value = match value {
            Field::String(value) => string(value),
            Field::Number(number) => int(number),
            Field::Key(key) => int(key),
        };
        attributes.push(attribute(&name, value));
    });
    attributes
}

/// Whether the status is a server error by the semantic conventions for gRPC and HTTP.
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

fn string(value: &str) -> Value {
    json!({ "stringValue": value })
}

fn int(value: impl ToString) -> Value {
    json!({ "intValue": value.to_string() })
}
