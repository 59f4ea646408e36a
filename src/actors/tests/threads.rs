//! Stalls, pauses and leader changes have the same outcome with any number of data threads.

use futures::future::join_all;
use harness::soon;

use super::broker::{Arrived, FakeBroker, view};
use super::holding::{patient, reaches};
use super::*;
use crate::gateway::LeaderStatus;
use crate::runtime::spawner::Spawner;
use beegate_model::ErrorCode;

/// The numbers of data threads and of client connections.
const ROWS: [(usize, usize); 3] = [(1, 16), (16, 1), (16, 16)];

/// A gateway before two brokers, which lead partitions 1 and 2.
struct Stage {
    gateway: Gateway,
    sessions: Vec<SessionHandle>,
    first: FakeBroker,
    second: FakeBroker,
    _shutdown: StopOnDrop,
}

impl Stage {
    async fn start((threads, connections): (usize, usize)) -> Self {
        let first = FakeBroker::start(&[1]).await;
        let second = FakeBroker::start(&[1, 2]).await;
        let mut config = patient();
        config.threads.data = threads;
        config.limits.max_queue_time = Duration::ZERO;
        let leaders = view(1, &[Some(&first.address), Some(&second.address)]);
        let (gateway, _shutdown) = gateway(config, leaders);
        let sessions = (0..connections).map(|_| session(&gateway)).collect();
        Self { gateway, sessions, first, second, _shutdown }
    }

    fn session(&self, n: usize) -> &SessionHandle {
        &self.sessions[n % self.sessions.len()]
    }

    /// The health of partition 1 on each thread that has used it.
    fn health(&self) -> Vec<&'static str> {
        let actors = self.gateway.statuses::<LeaderStatus>().into_iter();
        let of_first = actors.filter(|actor| actor.labels["partition"] == "1");
        of_first.map(|actor| actor.observed.health).collect()
    }

    /// Lets partition 1 respond to nothing, until it is ejected.
    async fn stall(&self) {
        self.first.on_command(drop);
        self.first.on_probe(drop);
        let brief = Command { timeout: Some(Duration::from_millis(100)), ..unrepeatable(1, 1) };
        for n in (0..3).cycle() {
            execute(self.session(n), brief.clone()).await.unwrap_err();
            if self.health().contains(&"stuck") {
                return;
            }
        }
    }

    /// The partition of a creation on this connection.
    async fn create(&self, n: usize) -> u16 {
        execute(self.session(n), creation()).await.unwrap().partition.0
    }

    async fn is_restored(&self) {
        eventually("restored", || self.health().iter().all(|health| *health == "healthy")).await;
    }

    /// Holds 100 completions for partition 1.
    async fn hold_completions(&self) -> Vec<Call> {
        let calls = (0..100).map(|n| call(self.session(n), keyed(1, n as u64))).collect();
        reaches(&self.gateway, "beegate_holds_total", "1", 100).await;
        calls
    }

    /// Checks that the leader has to respond to 32 of those at once, and that all succeed.
    async fn release(&self, calls: Vec<Call>, leader: &FakeBroker, term: i64) {
        let mut arrived = leader.hold();
        self.gateway.publish(view(term, &[Some(&leader.address), Some(&self.second.address)]));
        let mut window = Vec::new();
        while window.len() < 32 {
            window.push(soon(arrived.recv()).await.unwrap());
        }
        reaches(&self.gateway, "beegate_held_commands", "1", 100 - 32).await;
        leader.on_command(Arrived::complete);
        window.into_iter().for_each(Arrived::complete);
        for result in join_all(calls).await {
            result.unwrap().unwrap();
        }
    }
}

#[test]
fn the_default_is_a_thread_for_each_core_up_to_eight() {
    assert_eq!([1, 2, 8, 9, 64].map(Spawner::default_data_arbiters), [1, 2, 8, 8, 8]);
}

#[tokio::test]
async fn a_stalled_partition_is_avoided_and_restored_on_all_threads() {
    let check = async |row| {
        let stage = Stage::start(row).await;
        soon(stage.stall()).await;
        let mut arrived = stage.first.hold();
        let pending = call(stage.session(5), keyed(1, 7));
        let command = soon(arrived.recv()).await.unwrap();
        for n in 0..32 {
            assert_eq!(stage.create(n).await, 2, "{row:?}");
        }
        assert!(stage.health().iter().all(|health| *health == "stuck"), "{row:?}");
        command.complete();
        pending.await.unwrap().unwrap();
        stage.is_restored().await;
    };
    join_all(ROWS.map(&check)).await;
}

#[tokio::test]
async fn a_new_leader_ends_a_stall_and_gets_one_window_of_held_commands() {
    let check = async |row| {
        let stage = Stage::start(row).await;
        soon(stage.stall()).await;
        let next = Some(&stage.second.address);
        stage.gateway.publish(view(2, &[next, next]));
        stage.is_restored().await;
        stage.gateway.publish(view(3, &[None, next]));
        let calls = stage.hold_completions().await;
        stage.release(calls, &stage.second, 4).await;
    };
    join_all(ROWS.map(&check)).await;
}

#[tokio::test]
async fn a_partition_gets_one_window_of_held_commands_after_a_pause() {
    for row in ROWS {
        let stage = Stage::start(row).await;
        stage.first.on_command(|arrived| arrived.fail(ErrorCode::PartitionUnavailable, "paused"));
        let calls = stage.hold_completions().await;
        stage.release(calls, &stage.first, 1).await;
    }
}
