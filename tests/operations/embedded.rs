//! The binary with its embedded broker: seeding and `beegate events`.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use harness::TEST_TIMEOUT;
use serde_json::Value;

use crate::process::{Process, address, beegate, run};

const MODEL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/tour/order.bpmn");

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

struct Events(Child, Receiver<String>);

impl Events {
    fn of(gateway: &Process, more: &[&str]) -> Self {
        let mut command = beegate();
        command
            .args(["events", "--address", address(&gateway.admin)])
            .args(more)
            .stdout(Stdio::piped());
        let mut child = command.spawn().expect("starts");
        let out = BufReader::new(child.stdout.take().expect("a pipe"));
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            out.lines().map_while(Result::ok).try_for_each(|l| sender.send(l))
        });
        Self(child, lines)
    }

    /// Starts instances until a line arrives, since there is no signal that the command has
    /// subscribed.
    fn first(&self, gateway: &Process) -> String {
        let began = Instant::now();
        while began.elapsed() < TEST_TIMEOUT {
            let start = ["start", "order", "--variables", r#"{"orderId":"o-2","amount":1}"#];
            assert_eq!(run(beegate().args(start).args(["--address", address(&gateway.grpc)])).0, 0);
            if let Ok(line) = self.1.try_recv() {
                return line;
            }
        }
        panic!("no event arrived");
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        self.0.kill().expect("it ran");
        self.0.wait().expect("exits");
    }
}

#[tokio::test]
async fn events_are_printed_as_text_and_as_records() {
    let gateway = seeded().await;
    let jobs = ["jobs", "charge-card", "--address", address(&gateway.grpc)];
    assert_eq!(run(beegate().args(jobs)).1.lines().count(), 2, "two were started before");

    let words = Events::of(&gateway, &["--process", "order", "--about", "job"]).first(&gateway);
    assert!(words.contains(" order: job ") && words.contains("(charge-card)"), "{words}");
    assert!(words.ends_with("waits for a worker"), "{words}");

    let records = Events::of(&gateway, &["--json", "--about", "variable"]);
    let record: Value = serde_json::from_str(&records.first(&gateway)).expect("JSON");
    assert_eq!((&record["intent"], &record["valueType"]), (&"CREATED".into(), &"VARIABLE".into()));

    let (code, _, error) =
        run(beegate().args(["events", "--address", address(&gateway.monitoring)]));
    assert_eq!(code, 2);
    assert!(error.contains("has no events"), "{error}");
}
