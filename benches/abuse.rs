//! Measures how an abusive client affects the p99 latency of other clients.
//!
//! Timings on a busy machine are noisy, and their differences even more so. Short windows with and
//! without the attack therefore alternate within one process, so that background load affects both
//! equally. A real attacker runs on a separate machine, so here it only gets idle CPU time.
//! Otherwise the benchmark would measure the attacker's own work instead of its effect on the
//! gateway.

use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use harness::process::{Process, never_sent};
use harness::raw::{
    CONTINUATION, DATA, END_HEADERS, HEADERS, PING, RST_STREAM, Raw, SETTINGS, frame, headers,
};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

/// An attack on the gRPC port: its opening bytes, and the frames that are repeated until the
/// connection closes.
struct Abuse {
    name: &'static str,
    begin: fn() -> Vec<u8>,
    repeat: fn(u32) -> Vec<u8>,
}

const NOTHING: fn() -> Vec<u8> = Vec::new;

static ABUSES: [Abuse; 6] = [
    Abuse { name: "PING flood", begin: NOTHING, repeat: |_| frame(PING, 0, 0, &[7; 8]) },
    Abuse {
        name: "rapid reset",
        begin: NOTHING,
        repeat: |n| {
            let mut bytes = frame(HEADERS, END_HEADERS, 2 * n + 1, &headers("Topology"));
            bytes.extend(frame(RST_STREAM, 0, 2 * n + 1, &8u32.to_be_bytes()));
            bytes
        },
    },
    Abuse {
        name: "CONTINUATION flood",
        begin: || frame(HEADERS, 0, 1, &headers("Topology")),
        repeat: |_| frame(CONTINUATION, 0, 1, &[]),
    },
    Abuse { name: "SETTINGS flood", begin: NOTHING, repeat: |_| frame(SETTINGS, 0, 0, &[]) },
    Abuse { name: "unknown frames", begin: NOTHING, repeat: |_| frame(0xf0, 0, 0, b"unknown") },
    Abuse {
        name: "empty DATA",
        begin: || frame(HEADERS, END_HEADERS, 1, &headers("CreateProcessInstance")),
        repeat: |_| frame(DATA, 0, 1, &[]),
    },
];

/// A client that makes sequential calls and records their latencies.
struct Bystander {
    latencies: Arc<Mutex<Vec<Duration>>>,
    calls: JoinHandle<()>,
}

impl Bystander {
    async fn start(process: &Process) -> Self {
        let latencies = Arc::<Mutex<Vec<Duration>>>::default();
        let recorded = Arc::clone(&latencies);
        let mut client = process.client().await;
        let calls = tokio::spawn(async move {
            loop {
                let begin = Instant::now();
                while let Err(status) = client.topology(pb::TopologyRequest {}).await {
                    assert!(never_sent(&status), "the bystander's call failed: {status:?}");
                }
                recorded.lock().expect("not poisoned").push(begin.elapsed());
            }
        });
        Self { latencies, calls }
    }

    /// Returns the latencies recorded since the previous call.
    fn take(&self) -> Vec<Duration> {
        assert!(!self.calls.is_finished(), "the bystander has stopped");
        std::mem::take(&mut *self.latencies.lock().expect("not poisoned"))
    }
}

impl Drop for Bystander {
    fn drop(&mut self) {
        self.calls.abort();
    }
}

/// Runs attacks on a dedicated thread.
struct Attacker(mpsc::UnboundedSender<(&'static Abuse, oneshot::Sender<()>)>);

impl Attacker {
    /// Starts the thread with the lowest scheduling priority.
    fn start(address: String) -> Self {
        let (attacks, mut receiver) =
            mpsc::unbounded_channel::<(&'static Abuse, oneshot::Sender<()>)>();
        std::thread::spawn(move || {
            let thread = std::fs::read_link("/proc/thread-self").expect("procfs is mounted");
            let id = thread.file_name().expect("a thread id").to_owned();
            let idle = Command::new("chrt").args(["--idle", "--pid", "0"]).arg(id).status();
            assert!(idle.expect("chrt of util-linux").success());
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime").block_on(async {
                while let Some((abuse, done)) = receiver.recv().await {
                    let mut raw = Raw::greeted(&address).await;
                    raw.send(&(abuse.begin)()).await;
                    raw.flood(abuse.repeat, 20_000).await;
                    // The receiver is gone once the benchmark has finished.
                    done.send(()).ok();
                }
            });
        });
        Self(attacks)
    }

    /// Attacks over one connection until the gateway closes it.
    async fn attack(&self, abuse: &'static Abuse) {
        let (done, ended) = oneshot::channel();
        self.0.send((abuse, done)).expect("the attacker is running");
        ended.await.expect("the attacker is running");
    }
}

/// The 99th percentile in microseconds.
fn p99(mut latencies: Vec<Duration>) -> f64 {
    latencies.sort_unstable();
    latencies
        .get(latencies.len() * 99 / 100)
        .map_or(f64::NAN, |latencies| latencies.as_secs_f64() * 1e6)
}

/// Measures `pairs` pairs of windows, each with one window under attack, and prints a row.
async fn measure(
    process: &Process,
    attacker: &Attacker,
    abuse: &'static Abuse,
    (pairs, window): (u32, Duration),
) {
    let bystander = Bystander::start(process).await;
    // Warm up connections and caches.
    attacker.attack(abuse).await;
    tokio::time::sleep(window).await;
    bystander.take();
    let mut latencies = [Vec::new(), Vec::new()];
    let mut used = [Duration::ZERO; 2];
    for pair in 0..pairs {
        // Alternate the order to avoid bias.
        for attacked in if pair % 2 == 0 { [false, true] } else { [true, false] } {
            let begin = Instant::now();
            let cpu = process.cpu();
            if attacked {
                attacker.attack(abuse).await;
            }
            tokio::time::sleep(window.saturating_sub(begin.elapsed())).await;
            latencies[usize::from(attacked)].extend(bystander.take());
            used[usize::from(attacked)] += process.cpu().saturating_sub(cpu);
        }
    }
    let calls = latencies[1].len();
    let [baseline, attacked] = latencies.map(p99);
    let ratio = attacked / baseline;
    let each = used[1].saturating_sub(used[0]).as_secs_f64() * 1e3 / f64::from(pairs);
    println!("| {} | {ratio:.2} | {baseline:.0} µs | {calls} | {each:.1} ms |", abuse.name);
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    println!("| abuse | p99 with / without | p99 without | calls | CPU per connection |");
    println!("|---|---:|---:|---:|---:|");
    let process = Process::start(&["threads.grpc=2"]).await;
    let attacker = Attacker::start(process.grpc.clone());
    for abuse in &ABUSES {
        measure(&process, &attacker, abuse, (100, Duration::from_millis(150))).await;
    }
}
