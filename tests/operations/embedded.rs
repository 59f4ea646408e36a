//! The binary with its embedded broker: its start, seeding and `beegate events`.

use std::path::Path;
use std::time::{Duration, Instant};

use harness::{TEST_TIMEOUT, web};
use serde_json::Value;

use crate::process::{Process, Running, address, beegate, logged_url, on_loopback, run, signal};

const MODEL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/cli/arguments/order.bpmn");

/// A broker seeded with two orders.
async fn seeded() -> Process {
    let folder = tempfile::tempdir().expect("a folder");
    let list = serde_json::json!({
        "deploy": [MODEL],
        "start": [{"process": "order", "variables": {"orderId": "o-1", "amount": 20}, "times": 2}],
    });
    let file = folder.path().join("state.json");
    std::fs::write(&file, list.to_string()).expect("written");
    Process::embedded(&format!("seed = \"{}\"\n", file.display())).await
}

fn events(gateway: &Process, more: &[&str]) -> Running {
    Running::start(beegate().args(["events", "--address", address(&gateway.admin)]).args(more))
}

/// Starts instances until a line arrives, since there is no signal that the command has subscribed.
fn next_event(events: &Running, gateway: &Process) -> String {
    let began = Instant::now();
    while began.elapsed() < TEST_TIMEOUT {
        let start = ["start", "order", "--variables", r#"{"orderId":"o-2","amount":1}"#];
        assert_eq!(run(beegate().args(start).args(["--address", address(&gateway.grpc)])).0, 0);
        if let Some(line) = events.out.try_next() {
            return line;
        }
    }
    panic!("no event arrived");
}

#[tokio::test]
async fn events_are_printed_as_text_and_as_records() {
    let gateway = seeded().await;
    let jobs = ["jobs", "charge-card", "--address", address(&gateway.grpc)];
    assert_eq!(run(beegate().args(jobs)).1.lines().count(), 2, "two were started before");

    let words = next_event(&events(&gateway, &["--process", "order", "--about", "job"]), &gateway);
    assert!(words.contains(" order: job ") && words.contains("(charge-card)"), "{words}");
    assert!(words.ends_with("waits for a worker"), "{words}");

    let records = events(&gateway, &["--json", "--about", "variable"]);
    let record: Value = serde_json::from_str(&next_event(&records, &gateway)).expect("JSON");
    assert_eq!((&record["intent"], &record["valueType"]), (&"CREATED".into(), &"VARIABLE".into()));
    let next: Value = serde_json::from_str(&next_event(&records, &gateway)).expect("JSON");
    assert!(record["position"].as_u64() < next["position"].as_u64(), "{record} {next}");

    let (code, _, error) =
        run(beegate().args(["events", "--address", address(&gateway.monitoring)]));
    assert_eq!(code, 2);
    assert!(error.contains("has no events"), "{error}");
}

#[test]
fn a_failed_first_start_with_a_seed_leaves_nothing_behind() {
    let folder = tempfile::tempdir().expect("a folder");
    let seed = folder.path().join("seed.json");
    let data = folder.path().join("data");
    let list = serde_json::json!({
        "deploy": [MODEL],
        "start": [{"process": "order"}, {"process": "unknown"}],
    });
    std::fs::write(&seed, list.to_string()).expect("written");
    for _ in 0..2 {
        let (code, _, errors) =
            run(on_loopback().arg("--data").arg(&data).arg("--seed").arg(&seed));
        assert!(code != 0 && errors.contains("none of the files has this process"), "{errors}");
        assert!(!data.exists());
    }
}

/// Starts a gateway with the data in `folder`, and a seed of this many orders.
fn seeding(folder: &Path, times: u32) -> Running {
    let order =
        serde_json::json!({"process": "order", "variables": {"orderId": 1}, "times": times});
    let seed = serde_json::json!({"deploy": [MODEL], "start": [order]});
    std::fs::write(folder.join("seed.json"), seed.to_string()).expect("written");
    Running::start(on_loopback().arg("--data").arg(folder.join("data")).arg("--seed").arg(folder))
}

/// Waits for the start, counts the instances and stops the gateway.
async fn instances(mut gateway: Running) -> Value {
    let rest = logged_url(&gateway.err.find("event=started"), "rest");
    let search = web::client().post(format!("{rest}/v2/process-instances/search"));
    let found = search.json(&serde_json::json!({})).send().await.expect("a response");
    let found: Value = found.json().await.expect("JSON");
    signal(gateway.child.id(), "TERM");
    assert_eq!(gateway.ended().await, Some(0));
    found["page"]["totalItems"].clone()
}

#[cfg(unix)]
#[tokio::test]
async fn a_signal_cancels_a_seed_which_the_next_start_applies_whole_and_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut gateway = seeding(folder.path(), u32::MAX);
    let log = folder.path().join("data/partition-3.db-wal");
    let has_instances = || log.metadata().is_ok_and(|log| log.len() > 200_000);
    harness::eventually("the seed has begun", has_instances).await;
    signal(gateway.child.id(), "INT");
    assert_eq!(gateway.ended().await, Some(0));
    gateway.err.until("event=start_cancelled cause=SIGINT");
    assert!(!folder.path().join("data").exists());
    assert_eq!(instances(seeding(folder.path(), 5)).await, 5);

    // Whenever a later start is stopped, nothing counts as dead and the data stays.
    for millis in [0, 2, 5, 10, 20, 50] {
        let mut gateway = seeding(folder.path(), 5);
        gateway.err.until("event=cluster_member_joins");
        tokio::time::sleep(Duration::from_millis(millis)).await;
        signal(gateway.child.id(), "TERM");
        assert_eq!(gateway.ended().await, Some(0));
        let log = gateway.err.rest();
        assert!(!log.contains("ERROR"), "{log}");
    }
    assert_eq!(instances(seeding(folder.path(), 5)).await, 5);
}

#[tokio::test]
async fn the_first_request_after_the_start_finds_the_partitions() {
    for _ in 0..10 {
        let folder = tempfile::tempdir().expect("a folder");
        let port = harness::ports::free(1).expect("a port")[0];
        let mut command = on_loopback();
        command.arg("--data").arg(folder.path()).arg(format!("--set=rest.port={port}"));
        let _gateway = Running::start(&mut command);
        let url = format!("http://127.0.0.1:{port}/v2/messages/publication");
        let client = web::client();
        let status = harness::soon(async {
            loop {
                let request = client.post(&url).header("content-type", "application/json");
                match request.body(r#"{"name": "m", "correlationKey": "k"}"#).send().await {
                    Ok(response) => break response.status(),
                    Err(_) => tokio::task::yield_now().await,
                }
            }
        });
        assert_eq!(status.await, 200);
    }
}

#[tokio::test]
async fn a_client_learns_that_variables_fill_the_broker() {
    let gateway = Process::embedded("variables_size = \"3KB\"\n").await;
    let call = |arguments: &[&str]| {
        run(beegate().args(arguments).args(["--address", address(&gateway.grpc)]))
    };
    assert_eq!(call(&["deploy", MODEL]).0, 0);
    let variables = format!(r#"{{"orderId":"{}","amount":1}}"#, "x".repeat(2_000));
    let start = ["start", "order", "--variables", &variables];
    for _partition in 1..=3 {
        assert_eq!(call(&start).0, 0);
    }
    let refused = format!("{:?}", call(&start));
    assert!(refused.contains("share of `broker.variables_size` is 1024"), "{refused}");
}
