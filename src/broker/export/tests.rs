//! Tests of exporters against files and mock servers.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc;

use harness::mock::{self, Response};
use serde_json::{Value, json};

use super::opensearch;
use super::progress::{Exported, Progress};
use super::target::Target;
use beegate_engine::{Change, Record};
use beegate_model::{Key, Millis, PartitionId};

const NOW: Millis = Millis(1_800_000_000_000);
const ONE: PartitionId = PartitionId(1);

/// An event that is exported as one record.
fn event(position: u64) -> Record {
    Record {
        position,
        at: NOW,
        operation_reference: None,
        change: Change::DecisionEvaluated { key: Key(position as i64), record: Box::default() },
    }
}

fn positions(exported: &[Exported]) -> Vec<u64> {
    exported.iter().map(|exported| exported.record["position"].as_u64().unwrap()).collect()
}

fn numbered(progress: &mut Progress, count: u64) -> Vec<Exported> {
    let records: Vec<Record> = (1..=count).map(event).collect();
    progress.number(ONE, &records)
}

#[test]
fn records_of_one_event_have_distinct_positions() {
    let mut progress = Progress::new(NOW);
    let exported = progress.number(ONE, &[event(1), event(1), event(2)]);
    let positions = positions(&exported);
    assert_eq!(positions, [positions[0], positions[0] + 1, positions[0] + 2]);
    assert_eq!(progress.number(ONE, &[event(2)]), []);
    assert_eq!(progress.number(PartitionId(2), &[event(2)]).len(), 1);
}

#[test]
fn a_broker_without_data_directory_restarts_with_higher_positions() {
    let earlier = numbered(&mut Progress::new(NOW), 1000);
    let later = numbered(&mut Progress::new(Millis(NOW.0 + 1)), 1);
    assert!(positions(&earlier).last() < positions(&later).first());
    assert!(earlier.last().unwrap().count < later[0].count);
}

#[test]
fn progress_survives_a_reordered_configuration() {
    let dir = tempfile::tempdir().unwrap();
    let load = |number, name| Progress::load(dir.path(), number, name, NOW);
    let mut progress = load(1, "file:a");
    let last = *positions(&numbered(&mut progress, 3)).last().unwrap();
    progress.save(dir.path(), 1, "file:a").unwrap();
    for number in [1, 2] {
        let next = load(number, "file:a").number(ONE, &[event(3), event(4)]);
        assert_eq!(positions(&next), [last + 1]);
    }
    assert_eq!(numbered(&mut load(1, "file:b"), 3).len(), 3);
}

#[test]
fn progress_of_the_first_release_is_loaded() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("exporter-1.json"), r#"["file:a",{"1":196609}]"#).unwrap();
    let mut progress = Progress::load(dir.path(), 1, "file:a", NOW);
    // The second record of event 3.
    assert_eq!(positions(&progress.number(ONE, &[event(3), event(4)])), [196_610]);
}

#[test]
fn a_file_holds_only_complete_lines() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("events.jsonl");
    let record = Exported { record: json!({"position": 1}), count: 1 };
    let long = format!("{{\"resource\":\"{}", "x".repeat(200_000));
    for (before, after) in [
        ("", ""),
        ("{\"position\":0}\n{\"posi", "{\"position\":0}\n"),
        (long.as_str(), ""),
        ("a note", "a note\n"),
    ] {
        std::fs::write(&path, before).unwrap();
        let mut target = Target::open(&format!("file:{}", path.display())).unwrap();
        assert_eq!(target.export(std::slice::from_ref(&record)), Ok(1));
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(text, format!("{after}{{\"position\":1}}\n"));
    }
}

#[test]
fn documents_match_the_indices_and_templates_of_zeebe() {
    let exported = &numbered(&mut Progress::new(NOW), 1)[0];
    let lines = opensearch::lines(exported);
    let lines: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let position = positions(std::slice::from_ref(exported))[0];
    let index = format!("zeebe-record_decision-evaluation_{}_2027-01-15", super::super::VERSION);
    let action = json!({"_index": index, "_id": format!("1-{position}"), "routing": "1"});
    assert_eq!(lines[0], json!({"index": action}));
    assert_eq!(lines[1]["sequence"], (1_u64 << 51) + exported.count);
    assert_eq!(lines[1].get("authorizations"), None);
}

/// A mock server that sends these responses in order. It reports each request before it responds.
fn server(responses: &'static [(u16, &'static str)]) -> (String, mpsc::Receiver<(String, String)>) {
    let (sender, requests) = mpsc::channel();
    let served = AtomicUsize::new(0);
    let url = mock::serve(move |request| {
        let line = format!("{} {}", request.method, request.url.path());
        sender.send((line, String::from_utf8(request.body.clone()).unwrap())).unwrap();
        let (status, body) = responses[served.fetch_add(1, Relaxed)];
        Response::new(status).set_body_string(body)
    });
    (url, requests)
}

#[test]
fn opensearch_gets_a_template_first_and_again_after_it_failed() {
    const TEMPLATE: (u16, &str) = (200, r#"{"acknowledged":true}"#);
    const BUSY: &str = r#"{"errors":true,"items":[{"index":{"_id":"1-1","status":201}},
        {"index":{"_id":"1-2","status":429,"error":{"reason":"too much"}}}]}"#;
    const ODD: &str = r#"{"errors":true,"items":[{"index":{"_id":"1-1","status":400,
        "error":{"type":"mapper_parsing_exception","reason":"failed to parse field [key]"}}}]}"#;
    let (url, requests) = server(&[
        TEMPLATE,
        (503, "closed"),
        TEMPLATE,
        (200, BUSY),
        TEMPLATE,
        (200, ODD),
        (200, r#"{"errors":false,"items":[]}"#),
    ]);
    let mut target = Target::open(&format!("opensearch:{url}")).unwrap();
    let records = numbered(&mut Progress::new(NOW), 2);
    let mut take = || target.export(&records);
    let away = take().unwrap_err();
    assert!(away.starts_with("status 503") && away.ends_with("closed"), "{away}");
    assert_eq!(take(), Err("status 429 for record 1-2: too much".to_owned()));
    // A permanently rejected record does not block the rest.
    assert_eq!((take(), take()), (Ok(2), Ok(2)));
    assert_eq!(target.take_skipped(), 1);
    let requests: Vec<_> = requests.try_iter().collect();
    let paths: Vec<&str> = requests.iter().map(|(path, _)| path.as_str()).collect();
    let (template, bulk) = ("PUT /_index_template/beegate-decision-evaluation", "POST /_bulk");
    assert_eq!(paths, [template, bulk, template, bulk, template, bulk, bulk]);
    assert_eq!(requests[1].1, requests[6].1);
}

#[test]
fn a_record_is_retried_if_an_operator_can_repair_the_cause() {
    for (kind, reason) in [
        ("validation_exception", "this action would add [1] total shards"),
        ("index_closed_exception", "closed"),
        ("illegal_argument_exception", "pipeline with id [p] does not exist"),
        ("document_parsing_exception", "Limit of total fields [1000] has been exceeded"),
        ("strict_dynamic_mapping_exception", "mapping set to strict"),
    ] {
        let item = json!({"index": {"status": 400, "error": {"type": kind, "reason": reason}}});
        let response = json!({"errors": true, "items": [item]}).to_string();
        assert!(opensearch::refused(response.as_bytes()).expect_err(kind).ends_with(reason));
    }
}

#[test]
fn any_server_gets_lines_in_requests_of_at_most_a_thousand() {
    let (url, requests) = server(&[(204, ""), (200, "thanks")]);
    let mut target = Target::open(&url).unwrap();
    let records = numbered(&mut Progress::new(NOW), 1001);
    assert_eq!(target.export(&records), Ok(1000));
    assert_eq!(target.export(&records[1000..]), Ok(1));
    let lines: Vec<usize> = requests.try_iter().map(|(_, body)| body.lines().count()).collect();
    assert_eq!(lines, [1000, 1]);
}

#[test]
fn an_exporter_that_panics_restarts_and_delivers_the_same_records() {
    use super::worker::{Queued, Worker};
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("events.jsonl");
    let worker = Worker {
        name: format!("file:{}", path.display()).into(),
        number: 1,
        target: Target::Broken,
        progress: Progress::new(NOW),
        directory: None,
        mode: std::sync::Arc::default(),
        shared: std::sync::Arc::default(),
    };
    let (queue, queued) = mpsc::channel();
    queue.send(Queued::Records(ONE, vec![event(1), event(2)])).unwrap();
    drop(queue);
    worker.run(&queued);
    assert_eq!(std::fs::read_to_string(path).unwrap().lines().count(), 2);
}
