//! Tests of the spans that an OTLP collector receives.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use harness::mock::{self, Response};
use serde_json::{Value, json};

use crate::fixture::{Fixture, empty_process};
use crate::http::Request;

const PARENT: &str = "00f067aa0ba902b7";
const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

/// A collector that rejects the first request as busy, and records the path and body of all later
/// ones.
#[derive(Clone, Default)]
struct Collector {
    accepted: Arc<Mutex<Vec<(String, Value)>>>,
    refused: Arc<AtomicBool>,
}

impl Collector {
    fn start() -> (Self, String) {
        let collector = Self::default();
        let Self { accepted, refused } = collector.clone();
        let url = mock::serve(move |request| {
            if !refused.swap(true, Relaxed) {
                return Response::new(503).insert_header("retry-after", "1");
            }
            assert_eq!(request.headers["team"].as_bytes(), "Prüfung".as_bytes());
            let posted = (request.url.path().to_owned(), request.body_json().expect("JSON"));
            accepted.lock().expect("not poisoned").push(posted);
            Response::new(200).set_body_string("{}")
        });
        (collector, url)
    }

    fn spans(&self) -> Vec<Value> {
        let posted = self.accepted.lock().expect("not poisoned");
        let spans = posted.iter().flat_map(|(path, body)| {
            assert_eq!(path, "/v1/traces");
            let resource = &body["resourceSpans"][0];
            let service = json!({ "key": "service.name", "value": { "stringValue": "gate" } });
            assert_eq!(resource["resource"]["attributes"][0], service);
            resource["scopeSpans"][0]["spans"].as_array().expect("spans").clone()
        });
        spans.collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_produces_a_span_with_queue_and_broker_children() {
    let (collector, url) = Collector::start();
    let fixture = Fixture::start(|config| {
        config.tracing.otlp_endpoint = format!("{url}/").into();
        config.tracing.service_name = "gate".to_owned();
        config.tracing.sampling = 0.0;
        config.tracing.otlp_headers = vec!["team=Prüfung".to_owned()];
    })
    .await;
    let request_log = fixture.gateway.request_log();
    let metrics = fixture.gateway.metrics();
    let exporter =
        beegate_otlp::start(&fixture.config.tracing, request_log, metrics).expect("starts");
    fixture.deploy(&empty_process("traced")).await.expect("deployed");
    let create = |flags: &str| {
        Request::new("POST", "/v2/process-instances")
            .json(r#"{"processDefinitionId":"traced"}"#)
            .header("traceparent", &format!("00-{TRACE}-{PARENT}-{flags}"))
            .header("tracestate", "vendor=1")
    };
    assert_eq!(create("00").send(fixture.rest).await.status, 200);
    assert_eq!(create("01").send(fixture.rest).await.status, 200);
    // The first export is rejected and then retried.
    harness::eventually("spans are exported", || !collector.spans().is_empty()).await;
    tokio::task::spawn_blocking(|| exporter.stop()).await.expect("stops");

    let spans = collector.spans();
    let [root, queue, broker] = &spans[..] else { panic!("{spans:?}") };
    assert_eq!((&root["name"], &root["kind"]), (&"POST /v2/process-instances".into(), &2.into()));
    assert_eq!((&root["parentSpanId"], &root["traceState"]), (&PARENT.into(), &"vendor=1".into()));
    let attributes = root["attributes"].as_array().expect("attributes");
    let has = |key: &str, value: Value| {
        assert!(attributes.contains(&json!({ "key": key, "value": value })), "{key}: {root}");
    };
    has("http.route", json!({ "stringValue": "/v2/process-instances" }));
    has("http.response.status_code", json!({ "intValue": "200" }));
    has("zeebe.process_id", json!({ "stringValue": "traced" }));
    has("zeebe.broker", json!({ "intValue": "0" }));
    let time = |span: &Value, name: &str| -> u64 {
        span[name].as_str().and_then(|text| text.parse().ok()).expect("a time")
    };
    let begin = "startTimeUnixNano";
    let end = "endTimeUnixNano";
    for (child, name) in [(queue, "queue"), (broker, "broker")] {
        assert_eq!((&child["name"], &child["traceId"]), (&name.into(), &TRACE.into()));
        assert_eq!(child["parentSpanId"], root["spanId"]);
        assert!(time(root, begin) <= time(child, begin) && time(child, end) <= time(root, end));
    }
    assert_eq!(time(queue, end), time(broker, begin));
    assert!(time(broker, begin) < time(broker, end));
    fixture.end().await;
}
