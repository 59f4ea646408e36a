//! An overloaded leader: which commands are rejected, and where.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use super::broker::{Arrived, FakeBroker, view};
use super::{TEST_TIMEOUT, config, creation, execute, gateway, keyed, session};
use beegate_error::GatewayError;
use beegate_model::{Command, ErrorCode};

/// How many commands the leader processes at once, and how long each takes.
const CAPACITY: usize = 20;
const TAKES: Duration = Duration::from_millis(10);
const CREATORS: usize = 100;
const WORKERS: u64 = 4;
/// The length of the warm-up, and of the measurement.
const PHASE: Duration = Duration::from_millis(1_500);

/// Rejects any command above its capacity.
fn overloaded(working: Arc<AtomicUsize>) -> impl FnMut(Arrived) + Send {
    move |arrived| {
        if working.fetch_add(1, Relaxed) >= CAPACITY {
            working.fetch_sub(1, Relaxed);
            return arrived.fail(ErrorCode::ResourceExhausted, "full");
        }
        let working = Arc::clone(&working);
        tokio::spawn(async move {
            tokio::time::sleep(TAKES).await;
            working.fetch_sub(1, Relaxed);
            arrived.complete();
        });
    }
}

#[derive(Default)]
struct Counts {
    completed: AtomicU32,
    refused: AtomicU32,
}

/// The share of completions that are rejected while creations flood the only partition.
async fn refused_completions(adaptive: bool) -> f64 {
    let broker = FakeBroker::start(&[1]).await;
    broker.on_command(overloaded(Arc::default()));
    let mut config = config();
    assert!(!config.limits.adaptive_concurrency, "by default, only the leader refuses commands");
    config.limits.adaptive_concurrency = adaptive;
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let (over, counting) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
    let counts = Arc::new(Counts::default());
    let mut callers = tokio::task::JoinSet::new();
    let mut call = |command: Command, counted: bool| {
        let (session, over, counting) = (session(&gateway), over.clone(), counting.clone());
        let counts = counts.clone();
        callers.spawn(async move {
            while !over.load(Relaxed) {
                let refused = match execute(&session, command.clone()).await {
                    Ok(_) => false,
                    Err(GatewayError::Broker { code: ErrorCode::ResourceExhausted, .. })
                    | Err(GatewayError::Overloaded { .. })
                    | Err(GatewayError::AllPartitionsFailed { .. }) => true,
                    Err(other) => panic!("{other}"),
                };
                if counted && counting.load(Relaxed) {
                    let count = if refused { &counts.refused } else { &counts.completed };
                    count.fetch_add(1, Relaxed);
                }
                if refused {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            }
        });
    };
    (0..CREATORS).for_each(|_| call(creation(), false));
    (0..WORKERS).for_each(|worker| call(keyed(1, worker), true));
    tokio::time::sleep(PHASE).await;
    counting.store(true, Relaxed);
    tokio::time::sleep(PHASE).await;
    over.store(true, Relaxed);
    while let Some(ended) = callers.join_next().await {
        ended.unwrap();
    }
    shutdown.stop(TEST_TIMEOUT).await;
    let (completed, refused) = (counts.completed.load(Relaxed), counts.refused.load(Relaxed));
    f64::from(refused) / f64::from(completed + refused)
}

#[tokio::test]
async fn completions_pass_an_overloaded_leader() {
    let without = refused_completions(false).await;
    let with = refused_completions(true).await;
    assert!(without > 0.3, "the leader refuses {without:.2} of the completions");
    assert!(with < without / 3.0, "{with:.2} instead of {without:.2}");
}
