//! An overloaded leader: which commands are rejected, and where.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use super::broker::{Arrived, FakeBroker, view};
use super::{TEST_TIMEOUT, call, config, creation, eventually, execute, gateway, keyed, session};
use beegate_config::Config;
use beegate_error::{GatewayError, Limit};
use beegate_model::{Command, CommandKind, ErrorCode};
use harness::soon;

/// How many commands the leader processes at once, and how long each takes.
const CAPACITY: usize = 20;
const TAKES: Duration = Duration::from_millis(10);
const CREATORS: usize = 100;
const WORKERS: usize = 4;
/// A flood lasts for at least this many times `TAKES`, in which a limit can adapt five times.
const ROUNDS: usize = 50;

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

/// What became of the commands of one kind.
#[derive(Default)]
struct Counts {
    accepted: AtomicUsize,
    refused_by_leader: AtomicUsize,
    refused_by_gateway: AtomicUsize,
}

impl Counts {
    fn count_refusal(&self, error: &GatewayError) {
        match error {
            GatewayError::Broker { code: ErrorCode::ResourceExhausted, .. } => {
                self.refused_by_leader.fetch_add(1, Relaxed);
            }
            GatewayError::Overloaded { limit: Limit::Adaptive, .. } => {
                self.refused_by_gateway.fetch_add(1, Relaxed);
            }
            GatewayError::AllPartitionsFailed { attempts } => {
                for attempt in attempts {
                    self.count_refusal(attempt);
                }
            }
            other => panic!("{other}"),
        }
    }
}

/// Floods the only partition with creations while workers complete jobs, until `until` returns.
async fn flood(
    mut config: Config,
    creations: &Arc<Counts>,
    completions: &Arc<Counts>,
    until: impl Future<Output = ()>,
) {
    let broker = FakeBroker::start(&[1]).await;
    broker.on_command(overloaded(Arc::default()));
    // On a busy machine, this limit would refuse commands too.
    config.limits.max_queue_time = Duration::ZERO;
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let over = Arc::new(AtomicBool::new(false));
    let mut callers = tokio::task::JoinSet::new();
    let mut call = |command: Command, counts: Arc<Counts>| {
        let session = session(&gateway);
        let over = over.clone();
        callers.spawn(async move {
            while !over.load(Relaxed) {
                if let Err(error) = execute(&session, command.clone()).await {
                    counts.count_refusal(&error);
                    tokio::time::sleep(Duration::from_millis(5)).await;
                } else {
                    counts.accepted.fetch_add(1, Relaxed);
                }
            }
        });
    };
    for _ in 0..CREATORS {
        call(creation(), Arc::clone(creations));
    }
    for job in (0..).take(WORKERS) {
        call(keyed(1, job), Arc::clone(completions));
    }
    until.await;
    over.store(true, Relaxed);
    while let Some(ended) = callers.join_next().await {
        ended.unwrap();
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

/// Waits until a count has grown by `more`.
async fn grows(what: &str, count: &AtomicUsize, more: usize) {
    let target = count.load(Relaxed) + more;
    eventually(what, || count.load(Relaxed) >= target).await;
}

#[tokio::test]
async fn by_default_only_the_leader_refuses_commands() {
    let creations = Arc::new(Counts::default());
    let completions = Arc::new(Counts::default());
    let until = async {
        grows("the leader refuses a completion", &completions.refused_by_leader, 1).await;
        grows("the flood continues", &creations.accepted, CAPACITY * ROUNDS).await;
    };
    flood(config(), &creations, &completions, until).await;
    assert_eq!(creations.refused_by_gateway.load(Relaxed), 0);
    assert_eq!(completions.refused_by_gateway.load(Relaxed), 0);
}

#[tokio::test]
async fn completions_pass_an_overloaded_leader() {
    let mut config = config();
    config.limits.adaptive_concurrency = true;
    let creations = Arc::new(Counts::default());
    let completions = Arc::new(Counts::default());
    let until = async {
        grows("the gateway refuses a creation", &creations.refused_by_gateway, 1).await;
        grows("completions pass", &completions.accepted, WORKERS * ROUNDS).await;
        grows("it still refuses creations", &creations.refused_by_gateway, 1).await;
    };
    flood(config, &creations, &completions, until).await;
    assert_eq!(completions.refused_by_gateway.load(Relaxed), 0);
}

#[tokio::test]
async fn large_commands_for_a_silent_broker_leave_room_for_another_broker() {
    let silent = FakeBroker::start(&[1]).await;
    let healthy = FakeBroker::start(&[2]).await;
    let mut at_silent = silent.hold();
    let mut config = config();
    config.limits.request_bytes = 1_000_000;
    let leaders = [Some(&silent.address), Some(&healthy.address)];
    let (gateway, _shutdown) = gateway(config, view(1, &leaders));
    let session = session(&gateway);
    let large = |partition| Command {
        kind: CommandKind::SetVariables,
        value: vec![0x80; 300_000].into(),
        ..keyed(partition, 1)
    };
    let _first = call(&session, large(1));
    let _unanswered = soon(at_silent.recv()).await.unwrap();

    let error = execute(&session, large(1)).await.unwrap_err();
    assert_matches!(error, GatewayError::Overloaded { limit: Limit::BrokerBytes, .. }, "{error}");
    execute(&session, large(2)).await.expect("the other broker has its own share");
}
