//! Tests of exporters against files and mock servers.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, mpsc};

use harness::mock::{self, Response};
use serde_json::{Value, json};

use super::progress::{self, Exported, Progress};
use super::target::Target;
use super::{Exporters, opensearch};
use beegate_config::SecretUrl;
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

/// A file as releases with format 2 wrote it, after the export of three events.
fn write_format_2(dir: &Path, number: usize, target: &str) {
    let text = format!(
        r#"{{"format":2,"to":"{target}","first":100,"partitions":{{"1":{{"taken":3,"position":103,"counts":{{}}}}}}}}"#
    );
    std::fs::write(progress::path(dir, number), text).unwrap();
}

/// Starts and stops exporters, and returns the position from which each would continue.
fn continuing_from(dir: &Path, targets: &[&str]) -> Vec<u64> {
    let targets = Vec::from_iter(targets.iter().copied().map(SecretUrl::from));
    let exporters = Exporters::start(&targets, Some(dir), &Arc::default()).unwrap();
    exporters.stored().map(|(_, positions)| positions.get(&ONE).copied().unwrap_or(0)).collect()
}

#[test]
fn a_server_keeps_its_progress_and_no_file_keeps_a_secret() {
    let dir = tempfile::tempdir().unwrap();
    let target = "http://ann:s3cret@127.0.0.1:1/s3cret?key=s3cret";
    write_format_2(dir.path(), 1, target);
    write_format_2(dir.path(), 2, "http://s3cret@127.0.0.1:1/removed");
    assert_eq!(continuing_from(dir.path(), &[target]), [3]);
    for number in [1, 2] {
        let text = std::fs::read_to_string(progress::path(dir.path(), number)).unwrap();
        assert!(text.starts_with(r#"{"format":3,"#) && !text.contains("s3cret"), "{text}");
    }
    let next = Progress::load(dir.path(), 1, target, NOW).number(ONE, &[event(3), event(4)]);
    assert_eq!(positions(&next), [104]);
    let others = [
        "http://ann:new-password@127.0.0.1:1/s3cret?key=s3cret",
        "http://s3cret@127.0.0.1:1/removed",
        "http://ann:s3cret@127.0.0.1:1/other?key=s3cret",
        "http://ann:s3cret@127.0.0.1:1/s3cret?key=other",
        "http://bob:s3cret@127.0.0.1:1/s3cret?key=s3cret",
    ];
    assert_eq!(continuing_from(dir.path(), &others), [3, 3, 0, 0, 0]);
}

#[test]
fn progress_of_format_3_is_loaded() {
    let dir = tempfile::tempdir().unwrap();
    // From `printf http://ann@127.0.0.1:1/a | sha256sum`.
    let to = "80e3f29901cea9beb66e1cdf4337648737c5f246a9d045fd76ba7edbf6d367db";
    let partitions = json!({"1": {"taken": 3, "position": 103, "counts": {}}});
    let stored = json!({"format": 3, "to": to, "first": 100, "partitions": partitions});
    std::fs::write(progress::path(dir.path(), 1), stored.to_string()).unwrap();
    assert_eq!(continuing_from(dir.path(), &["http://ann:pw@127.0.0.1:1/a"]), [3]);
}

#[test]
fn targets_that_are_added_in_front_do_not_overwrite_the_progress_of_another() {
    let dir = tempfile::tempdir().unwrap();
    let targets = Vec::from_iter((0..20).map(|number| format!("http://127.0.0.1:1/{number}")));
    write_format_2(dir.path(), 1, &targets[19]);
    let found = continuing_from(dir.path(), &Vec::from_iter(targets.iter().map(String::as_str)));
    assert_eq!(found, [vec![0; 19], vec![3]].concat());
}

#[tokio::test]
async fn a_bad_target_after_a_server_is_named_in_the_error() {
    let targets = ["http://127.0.0.1:1/a", "ftp://host"].map(SecretUrl::from);
    let error = Exporters::start(&targets, None, &Arc::default()).err().unwrap();
    assert!(error.to_string().starts_with("`broker.export_to` has `ftp://host`: "), "{error}");
}

#[test]
fn an_error_does_not_repeat_the_path_of_a_webhook() {
    let (url, _requests) = server(&[(404, "Cannot POST /hooks/s3cret?key=s3cret")]);
    // A scheme may be in capitals.
    let url = url.replace("http:", "HTTP:");
    let mut target = Target::open(&format!("{url}/hooks/s3cret?key=s3cret")).unwrap();
    let error = target.export(&numbered(&mut Progress::new(NOW), 1)).unwrap_err();
    assert_eq!(error.cause, "status 404 Not Found Cannot POST ******?******");
    assert_eq!(error.summary(), "status 404; the log has more (event=export_failed)");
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
    let mut take = || target.export(&records).map_err(|failure| failure.cause);
    let away = take().unwrap_err();
    assert!(away.starts_with("status 503") && away.ends_with("closed"), "{away}");
    assert_eq!(take(), Err("status 429 for record 1-2: too much".to_owned()));
    // A permanently rejected record does not block the rest.
    assert_eq!((take(), take()), (Ok(2), Ok(2)));
    assert_eq!(target.take_skipped(), 1);
    let requests: Vec<_> = requests.try_iter().collect();
    let paths: Vec<&str> = requests.iter().map(|(path, _)| path.as_str()).collect();
    let template = "PUT /_index_template/beegate-decision-evaluation";
    let bulk = "POST /_bulk";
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
        assert!(opensearch::refused(response.as_bytes()).expect_err(kind).cause.ends_with(reason));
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
fn a_request_that_is_too_large_is_halved_down_to_one_record() {
    const LARGE: (u16, &str) = (413, "too large");
    let (url, requests) = server(&[(502, ""), LARGE, LARGE, (204, ""), LARGE, LARGE, (204, "")]);
    let mut target = Target::open(&url).unwrap();
    let records = numbered(&mut Progress::new(NOW), 9);
    assert!(target.export(&records).is_err());
    assert_eq!(target.export(&records), Ok(2));
    assert!(target.export(&records[2..]).is_err_and(|failure| failure.status == Some(413)));
    assert_eq!(target.export(&records[2..]), Ok(1));
    let lines: Vec<usize> = requests.try_iter().map(|(_, body)| body.lines().count()).collect();
    assert_eq!(lines, [9, 9, 4, 2, 2, 1, 1]);
}

#[test]
fn a_server_that_closes_idle_connections_causes_no_failure() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // It closes each connection instead of reading a second request.
    std::thread::spawn(move || {
        for socket in listener.incoming().map(Result::unwrap) {
            std::thread::spawn(move || {
                let mut lines = BufReader::new(&socket).lines().map_while(Result::ok);
                if lines.any(|line| line.starts_with('{')) {
                    (&socket).write_all(b"HTTP/1.1 204 \r\n\r\n").unwrap();
                    lines.next();
                }
            });
        }
    });
    let mut target = Target::open(&url).unwrap();
    let records = numbered(&mut Progress::new(NOW), 1);
    for _ in 0..4 {
        assert_eq!(target.export(&records), Ok(1));
    }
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
