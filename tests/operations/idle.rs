//! An idle gateway does not wake its threads, and an idle connection keeps little memory.
#![cfg(target_os = "linux")]

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use harness::{TEST_TIMEOUT, web};
use serde_json::{Value, json};

use crate::process::{Process, address, creation, document};

/// How often the threads that serve clients and operators have gone to sleep.
fn sleeps(gateway: &Process) -> u64 {
    let threads = fs::read_dir(format!("/proc/{}/task", gateway.pid())).unwrap();
    let states = threads.filter_map(|one| fs::read_to_string(one.ok()?.path().join("status")).ok());
    let count = |state: String| -> u64 {
        let line = state.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
        line.unwrap().trim().parse().unwrap()
    };
    states.filter(|state| state.contains("actix-rt")).map(count).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn threads_sleep_after_http_requests_and_serve_the_next() {
    let gateway = Process::start(&[]).await;
    for _ in 0..2 {
        assert!(gateway.get(&gateway.rest, "/v2/topology").await.contains("brokers"));
        assert!(gateway.get(&gateway.monitoring, "/live").await.contains("status"));
        assert!(gateway.get(&gateway.admin, "/actors").await.contains("dispatcher"));
        let began = Instant::now();
        let mut before = 0;
        while std::mem::replace(&mut before, sleeps(&gateway)) != before {
            assert!(began.elapsed() < TEST_TIMEOUT, "a thread wakes up every second");
            tokio::time::sleep(Duration::from_millis(1_100)).await;
        }
        assert!(before > 0, "no such threads");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_pipelines_requests_and_reads_nothing_keeps_no_thread_busy() {
    let gateway = Process::start(&[]).await;
    let mut clients = Vec::new();
    let poll =
        r#"{"type": "a", "timeout": 1000, "maxJobsToActivate": 1, "requestTimeout": 600000}"#;
    let poll = format!(
        "POST /v2/jobs/activation HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{poll}",
        poll.len()
    );
    // The requests wait behind a poll, or behind a response that does not fit into the socket.
    for (url, first, path) in [(&gateway.rest, &*poll, "/v2/topology"), (&gateway.admin, "", "/")] {
        let requests = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").repeat(100);
        let mut client = TcpStream::connect(address(url)).unwrap();
        client.set_write_timeout(Some(Duration::from_secs(1))).unwrap();
        client.write_all(first.as_bytes()).unwrap();
        let full = loop {
            if let Err(error) = client.write_all(requests.as_bytes()) {
                break error;
            }
        };
        assert_eq!(full.kind(), ErrorKind::WouldBlock, "{path}");
        clients.push(client);
    }
    // The responses first fill the sockets' buffers.
    let began = Instant::now();
    loop {
        let before = gateway.cpu();
        tokio::time::sleep(Duration::from_secs(2)).await;
        let used = gateway.cpu() - before;
        if used <= Duration::from_millis(60) {
            break;
        }
        assert!(began.elapsed() < TEST_TIMEOUT, "it still takes {used:?} in 2 s");
    }
    for client in clients {
        assert!(client.take_error().unwrap().is_none(), "only a reset has ended the work");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_connection_of_a_rest_worker_does_not_keep_its_response() {
    const WORKERS: usize = 200;
    const BYTES: usize = 60_000;
    let gateway = Process::start(&["threads.data=1"]).await;
    gateway.deploy("mail").await;
    let mut creator = gateway.client().await;
    let url = format!("{}/v2/jobs/activation", gateway.rest);
    let poll = json!({"type": "mail", "timeout": 600_000, "maxJobsToActivate": 9});
    let mut work = async |worker: &reqwest::Client, bytes| {
        creator.create_process_instance(creation("mail", document(bytes))).await.unwrap();
        let response = worker.post(&url).json(&poll).send().await.unwrap();
        let body: Value = response.json().await.unwrap();
        assert!(body["jobs"][0].is_object(), "{body}");
    };
    let workers = Vec::from_iter((0..WORKERS).map(|_| web::client()));
    for worker in &workers {
        work(worker, 100).await;
        work(&workers[0], BYTES).await;
    }
    let before = gateway.resident();
    for worker in &workers {
        work(worker, BYTES).await;
    }
    let kept = gateway.resident().saturating_sub(before) / WORKERS;
    assert!(kept < BYTES / 2, "each connection keeps {kept} bytes");
}
