//! What the binary does to the user's files, servers and secrets.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use harness::mock::{self, Response};
use harness::{Retry, eventually, soon, web};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, model, service};
use crate::process::{Process, beegate, logged_url, on_loopback, run, signal};
use crate::requests::response;

#[tokio::test]
async fn a_test_run_leaves_stored_documents_alone() {
    let folder = Folder::new();
    let kept = format!("{}/kept", folder.path());
    let settings = ["--set=documents.store=file", &format!("--set=documents.directory={kept}")];
    let dev = Dev::start(&settings);
    let file = reqwest::multipart::Part::text("text").file_name("a.txt");
    let upload = web::client().post(format!("{}/v2/documents", dev.address("rest")));
    let stored = upload.multipart(reqwest::multipart::Form::new().part("file", file)).send().await;
    assert_eq!(stored.expect("responds").status(), 201);
    let own = folder.write("own.toml", &format!("[documents]\nstore='file'\ndirectory='{kept}'"));
    for arguments in [["--config", &own], settings] {
        let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/json");
        let (code, _, errors) = run(beegate().args(["test", cases]).args(arguments));
        assert_eq!(code, 0, "{errors}");
        assert_eq!(std::fs::read_dir(&kept).expect("a folder").count(), 1, "{arguments:?}");
    }
}

#[tokio::test]
async fn an_exporter_sends_its_credentials_and_health_shows_a_skipped_record() {
    let url = mock::serve(|request| {
        // `ann:p@ss`.
        if request.headers.get("authorization").is_none_or(|it| it != "Basic YW5uOnBAc3M=") {
            return Response::new(401);
        }
        let error = json!({"type": "mapper_parsing_exception", "reason": "no date"});
        let item = json!({"_id": "1-7", "status": 400, "error": error});
        Response::new(200).set_body_json(json!({"errors": true, "items": [{"index": item}]}))
    });
    let target = format!("broker.export_to=opensearch:{}", url.replace("//", "//ann:p%40ss@"));
    let folder = Folder::new();
    let dev = Dev::start(&["--set", &target, "--seed", &folder.write("p.bpmn", &service("p"))]);
    dev.process.err.until(&format!("event=record_refused to={url} cause=\"1-7: no date\""));
    let mut retry = Retry::default();
    loop {
        let (_, health) = response(dev.request("monitoring", "GET /health", Value::Null)).await;
        if let Some(reason) = health["reason"].as_str() {
            assert_has(reason, &format!("`opensearch:{url}` cannot accept were skipped"));
            return assert_eq!(health["status"], "DEGRADED");
        }
        retry.pause("health has a reason").await;
    }
}

#[test]
fn jobs_are_printed_without_the_values_of_secrets() {
    let task = r#"<zeebe:taskDefinition type="p"/><zeebe:ioMapping>
        <zeebe:input source="=camunda.secrets.KEY" target="login.key"/></zeebe:ioMapping>"#;
    let folder = Folder::new();
    let file = folder.write("p.bpmn", &model("p", "serviceTask", task));
    let with_search = json!({"login": {"key": "camunda.secrets.KEY"}, "text": "a", "number": 1});
    let without = json!({"login": "******", "text": "******", "number": 1});
    for (history, expected) in [(10, with_search), (0, without)] {
        let history = format!("--set=broker.finished_instances={history}");
        let dev = Dev::start(&["--seed", &file, "--set=broker.secrets=KEY=S3CRET", &history]);
        let printed = |command: &str| {
            dev.instance("p", r#"{"text":"a","number":1}"#);
            dev.json(command)["variables"].take()
        };
        for command in ["jobs p --hold 1h", "jobs p --complete {}", "jobs p --fail no"] {
            assert_eq!(printed(command), expected, "{command}");
        }
        assert_eq!(printed("jobs p --show-secrets")["login"]["key"], "S3CRET");
    }
}

#[test]
fn commands_print_no_password_of_an_address() {
    let closed = harness::ports::address().to_string();
    let url = format!("http://ann:S3CRET@{closed}");
    let dev = Dev::start(&[]);
    for options in [format!("--address {url}"), format!("--client-id a --token-url {url}")] {
        let mut status = dev.command(&format!("status {options}"));
        let (_, _, errors) = run(status.env("CAMUNDA_CLIENT_SECRET", "b"));
        assert!(errors.contains(&closed) && !errors.contains("S3CRET"), "{errors}");
    }
}

#[tokio::test]
async fn a_gateway_serves_and_exits_although_nobody_reads_its_logs() {
    let port = harness::ports::next();
    let mut command = beegate();
    command.args(["dev", "--ephemeral", &format!("--set=rest.port={port}")]);
    command.args(["--set=access_log.enabled=true", "--set=log.level=info"]);
    let (_unread, pipe) = std::io::pipe().expect("a pipe");
    let copy = || pipe.try_clone().expect("a copy");
    let child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(copy());
    let mut filler = copy();
    std::thread::spawn(move || std::io::copy(&mut std::io::repeat(b'\n'), &mut filler));
    let mut child = child.arg("--set=access_log.file=/dev/stderr").spawn().expect("starts");
    let mut retry = Retry::default();
    while soon(web::get(format!("http://127.0.0.1:{port}/v2/topology"))).await.is_err() {
        retry.pause("it serves").await;
    }
    drop(child.stdin.take());
    eventually("it exits", || child.try_wait().expect("a status").is_some()).await;
    assert!(child.wait().expect("a status").success());
}

#[tokio::test]
async fn a_slow_reader_gets_the_lines_that_are_queued_at_the_exit() {
    const LINES: usize = 600;
    let mut command = on_loopback();
    command.arg("--set=access_log.enabled=true").stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("starts");
    let mut log =
        BufReader::new(child.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    let started = log.find(|line| line.contains("event=started")).expect("it starts");
    let url = format!("{}/v2/topology", logged_url(&started, "rest"));
    // Together, these lines exceed the pipe's 64 KiB.
    let client = web::client();
    for _ in 0..LINES {
        client.get(&url).send().await.expect("a response");
    }
    signal(child.id(), "TERM");
    log.find(|line| line.contains("event=drained")).expect("it stops");
    tokio::time::sleep(Duration::from_millis(300)).await;
    let output = child.wait_with_output().expect("its output");
    assert_eq!(output.stdout.lines().count(), LINES);
}

#[tokio::test]
async fn the_collector_gets_the_spans_that_are_queued_at_the_exit() {
    let (sender, exports) = std::sync::mpsc::channel();
    let collector = mock::serve(move |request| {
        sender.send(String::from_utf8_lossy(&request.body).into_owned()).expect("the test waits");
        Response::new(200)
    });
    let mut gateway = Process::embedded(&format!("[tracing]\notlp_endpoint = '{collector}'")).await;
    let request = web::client().get(format!("{}/v2/topology", gateway.rest));
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let request = request.header("traceparent", format!("00-{trace}-00f067aa0ba902b7-01"));
    request.send().await.expect("a response");
    gateway.signal("TERM");
    assert_eq!(gateway.ended().await, Some(0));
    assert!(exports.try_iter().any(|export| export.contains(trace)));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_service_manager_learns_of_the_start_and_the_stop() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("notify");
    let manager = tokio::net::UnixDatagram::bind(&path).expect("a socket");
    let next_state = async || {
        let mut bytes = [0; 64];
        let length = soon(manager.recv(&mut bytes)).await.expect("a datagram");
        String::from_utf8_lossy(&bytes[..length]).trim_end().to_owned()
    };
    let mut gateway = crate::process::Running::start(on_loopback().env("NOTIFY_SOCKET", &path));
    assert_eq!(next_state().await, "READY=1");
    signal(gateway.child.id(), "TERM");
    assert_eq!(next_state().await, "STOPPING=1");
    assert_eq!(gateway.ended().await, Some(0));
    let log = gateway.err.until("event=stopped");
    assert!(log.contains("event=broker_stopped"), "the broker closes its files first: {log}");
}

#[test]
fn a_start_names_every_unusable_certificate_before_it_starts_anything() {
    let mut command = on_loopback();
    for table in ["grpc", "admin"] {
        command.arg(format!("--set={table}.tls.enabled=true"));
        command.arg(format!("--set={table}.tls.certificate_chain_file=/dev/null"));
        command.arg(format!("--set={table}.tls.private_key_file=/dev/null"));
    }
    let (code, _, log) = run(&mut command);
    assert!(code == 1 && log.contains("grpc.tls") && log.contains("admin.tls"), "{log}");
    assert!(!log.contains("event=broker_started"), "{log}");
}

#[tokio::test]
async fn a_gateway_exits_although_reading_its_configuration_hangs() {
    let mut gateway = Process::embedded("").await;
    let file = gateway.config_file();
    std::fs::remove_file(&file).expect("removed");
    assert!(Command::new("mkfifo").arg(&file).status().expect("runs").success());
    gateway.signal("HUP");
    // Opening returns once the gateway reads, which then waits for content.
    let opening = tokio::task::spawn_blocking(|| std::fs::File::create(file));
    let _writer = soon(opening).await.expect("no panic").expect("opens");
    gateway.signal("TERM");
    assert_eq!(gateway.ended().await, Some(0));
}

#[tokio::test]
async fn a_gateway_survives_the_signal_for_a_file_that_is_too_large() {
    let mut gateway = Process::embedded("").await;
    gateway.signal("XFSZ");
    gateway.deploy("p").await;
    gateway.signal("TERM");
    assert_eq!(gateway.ended().await, Some(0));
}
