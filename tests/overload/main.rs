//! Tests load shedding in a CPU-starved gateway: commands that queue for too long are rejected by
//! class, workers can still complete their jobs, and the gateway recovers afterwards.
//!
//! This is a separate test binary, because it would starve any test that ran concurrently.
#![cfg(target_os = "linux")]

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use harness::process::{Process, complete, creation, take};
use harness::{Retry, TEST_TIMEOUT};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

const JOBS: usize = 6;
const CONNECTIONS: usize = 4;
const CALLERS: usize = 50;

/// Keeps all CPUs busy, like noisy neighbors on the same machine.
struct CpuHogs(Arc<AtomicBool>);

impl CpuHogs {
    fn start() -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let cpus = std::thread::available_parallelism().map_or(2, usize::from);
        for _ in 0..cpus {
            let stop = Arc::clone(&stop);
            std::thread::spawn(move || {
                while !stop.load(Relaxed) {
                    std::hint::spin_loop();
                }
            });
        }
        Self(stop)
    }
}

impl Drop for CpuHogs {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

/// Finds the actor threads by their actix name, which the kernel truncates to 15 characters.
fn actors(process: &Process) -> Vec<String> {
    let folder = format!("/proc/{}/task", process.pid());
    let threads = std::fs::read_dir(folder).expect("the process is running").flatten();
    let name = |thread: &std::fs::DirEntry| std::fs::read_to_string(thread.path().join("comm"));
    let run_actors = threads.filter(|t| name(t).is_ok_and(|name| name.trim() == "actix-rt|system"));
    run_actors.map(|thread| thread.file_name().to_string_lossy().into_owned()).collect()
}

/// Lowers the scheduling priority of the actor threads.
fn starve_actors(process: &Process) {
    let threads = actors(process);
    assert!(!threads.is_empty(), "no thread runs actors");
    let niced = Command::new("renice").args(["-n", "10", "-p"]).args(&threads).output();
    assert!(niced.expect("renice of util-linux").status.success());
}

fn waited_too_long(status: &Status) -> bool {
    let details = status.get_error_details();
    let limit = details.error_info().and_then(|info| info.metadata.get("limit"));
    status.code() == Code::ResourceExhausted
        && limit.is_some_and(|limit| limit == "limits.max_queue_time")
}

fn is_slow(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::ResourceExhausted)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_that_queue_too_long_are_rejected_except_completions() {
    let settings = ["limits.max_queue_time=10ms", "threads.data=1"];
    let process = Arc::new(Process::start(&settings).await);
    process.deploy("late").await;
    let mut worker = process.client().await;
    for _ in 0..JOBS {
        worker.create_process_instance(creation("late", String::new())).await.expect("created");
    }
    let mut jobs = Vec::new();
    while jobs.len() < JOBS {
        jobs.extend(take(&mut worker, "late", 32).await);
    }

    starve_actors(&process);
    let hogs = CpuHogs::start();
    let refused = Arc::new(AtomicU64::new(0));
    let stop = Arc::new(AtomicBool::new(false));
    let mut callers = tokio::task::JoinSet::new();
    for _ in 0..CONNECTIONS {
        let client = process.client().await;
        for _ in 0..CALLERS {
            let mut client = client.clone();
            let refused = refused.clone();
            let stop = stop.clone();
            callers.spawn(async move {
                while !stop.load(Relaxed) {
                    let call = client.create_process_instance(creation("late", String::new()));
                    match call.await {
                        Ok(_) => {}
                        Err(status) if waited_too_long(&status) => {
                            refused.fetch_add(1, Relaxed);
                        }
                        // The gateway is so slow that some broker responses time out.
                        Err(status) => assert!(is_slow(&status), "{status:?}"),
                    }
                }
            });
        }
    }
    let mut retry = Retry::default();
    for job in jobs {
        complete(&mut worker, job).await.expect("completions are never shed");
    }
    while refused.load(Relaxed) == 0 {
        retry.pause("nothing is refused").await;
    }
    stop.store(true, Relaxed);
    drop(hogs);
    while let Some(ended) = callers.join_next().await {
        ended.expect("no other failure");
    }
    let counted = process.metric("beegate_queue_time_refused_total{class=\"creation\"}").await;
    assert!(counted >= refused.load(Relaxed), "{counted} are counted");
    // The first calls after the overload are still judged by the thread's earlier delay.
    let end = Instant::now();
    while let Err(status) = worker.create_process_instance(creation("late", String::new())).await {
        assert!(
            waited_too_long(&status) && end.elapsed() < TEST_TIMEOUT,
            "still overloaded: {status:?}"
        );
    }
}
