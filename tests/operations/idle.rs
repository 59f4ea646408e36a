//! An idle gateway does not wake its threads.
#![cfg(target_os = "linux")]

use std::fs;
use std::time::{Duration, Instant};

use harness::TEST_TIMEOUT;

use crate::process::Process;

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
