//! A worker whose own polls stop beside its stream.

use super::*;
use crate::job_timing::{POLLER_CHECK, POLLER_REMINDER, POLLER_SILENCE, POLLER_SILENCE_AGAIN};
use crate::workers::{ClientRef, JobResult, Ledger, Mode, NewJob, Observations, Outcome, Presence};
use beegate_model::{Frontend, Key};

const WORKER: WorkerRef<'_> = WorkerRef { physical_tenant: "default", job_type: "t", name: "w" };
const SIZE: PollSize = PollSize::FreeCapacity(4);
const HOUR: Millis = Millis(3_600_000);

/// A stream with one client, and the ledger that follows its worker.
struct Scene {
    rig: Rig,
    client: ClientId,
    ledger: Ledger,
}

impl Scene {
    fn new(timeout: Millis) -> Self {
        let mut rig = Rig { timeout, ..Rig::new() };
        let ledger = Ledger::new(true, Arc::clone(&rig.streams.pollers));
        Self { client: rig.join(true), rig, ledger }
    }

    /// The worker polls, and gets this many jobs. The poll is open until the result is dropped.
    fn poll(&mut self, jobs: i32) -> Presence {
        let client = ClientRef {
            mode: Mode::Polling,
            frontend: Frontend::Grpc,
            address: None,
            caller: None,
            library: None,
            tenants: &[],
        };
        let mut seen = Observations::default();
        let presence = seen.opened(WORKER, client, Some(SIZE), self.rig.now).unwrap();
        let job = |key| NewJob { key, broker_deadline: None, traceparent: None, watch: None };
        let jobs = (0..jobs).map(|number| job(Key(number.into())));
        seen.activated(WORKER, jobs, self.rig.timeout, self.rig.now);
        self.ledger.collect(vec![seen], self.rig.now);
        presence
    }

    fn complete(&mut self, key: i64) {
        let mut seen = Observations::default();
        seen.finished(JobResult::without_reply(Key(key), Outcome::Completed, self.rig.now), None);
        self.ledger.collect(vec![seen], self.rig.now);
    }

    fn requests_within(&mut self, time: Millis) -> Vec<Effect<u32>> {
        self.rig.wait(time);
        self.ledger.collect(Vec::new(), self.rig.now);
        let mut effects = self.rig.effects();
        effects.retain(|it| matches!(it, Effect::Poll { .. } | Effect::CancelPoll { .. }));
        effects
    }
}

#[test]
fn after_a_minute_it_gets_one_job_at_a_time_until_it_polls_again() {
    let mut scene = Scene::new(TIMEOUT);
    scene.poll(0);
    assert_eq!(scene.requests_within(POLLER_SILENCE - Millis(1)), []);
    assert_eq!(scene.requests_within(POLLER_CHECK), [poll(1, 1)]);
    scene.rig.polled(1);
    assert_eq!(scene.requests_within(POLLER_CHECK), []);
    scene.rig.finish(scene.client, 1);
    assert_eq!(scene.requests_within(Millis(0)), [poll(1, 1)]);
    scene.poll(0);
    scene.rig.polled(0);
    assert_eq!(scene.requests_within(POLLER_SILENCE - Millis(1)), []);
}

#[test]
fn polls_that_stop_again_within_a_backlog_do_not_cost_another_minute() {
    let mut scene = Scene::new(TIMEOUT);
    scene.poll(0);
    assert_eq!(scene.requests_within(HOUR), [poll(1, 1)]);
    scene.rig.polled(1);
    scene.poll(0);
    scene.rig.finish(scene.client, 1);
    assert_eq!(scene.requests_within(POLLER_SILENCE_AGAIN - Millis(1)), []);
    assert_eq!(scene.requests_within(Millis(1)), [poll(1, 1)]);
}

#[test]
fn it_gets_nothing_while_a_job_of_its_own_poll_runs() {
    let mut scene = Scene::new(HOUR + HOUR);
    scene.poll(2);
    scene.complete(0);
    assert_eq!(scene.requests_within(HOUR), []);
    scene.complete(1);
    assert_eq!(scene.requests_within(POLLER_CHECK), [poll(1, 1)]);
}

#[test]
fn a_job_that_timed_out_counts_until_it_polls_again() {
    let mut scene = Scene::new(TIMEOUT);
    scene.poll(1);
    assert_eq!(scene.requests_within(HOUR), []);
    assert_eq!(scene.ledger.next_deadline(), None, "the job has timed out");
    assert_eq!(scene.requests_within(HOUR), []);
    scene.poll(0);
    assert_eq!(scene.requests_within(HOUR), [poll(1, 1)]);
}

#[test]
fn it_gets_nothing_while_its_own_poll_is_open() {
    let mut scene = Scene::new(TIMEOUT);
    let open = scene.poll(0);
    assert_eq!(scene.requests_within(HOUR), []);
    drop(open);
    assert_eq!(scene.requests_within(POLLER_CHECK), [poll(1, 1)]);
}

#[test]
fn it_gets_nothing_if_its_latest_poll_may_have_gone_to_another_gateway() {
    for (gap, polls) in [(Millis(1), 0), (POLLER_REMINDER, 0), (POLLER_REMINDER + Millis(1), 1)] {
        let mut scene = Scene::new(TIMEOUT);
        scene.rig.streams.pollers.record(poller("w"), SIZE, scene.rig.now);
        scene.rig.wait(gap);
        scene.poll(0);
        assert_eq!(scene.ledger.take_polls_to_forward().len(), 1, "that gateway must know too");
        assert_eq!(scene.requests_within(HOUR).len(), polls, "{gap:?}");
    }
}

#[test]
fn a_push_ends_a_poll_that_could_fetch_the_job_again() {
    for (timeout, expected) in [(Millis(2_000), vec![cancel(1)]), (TIMEOUT, vec![])] {
        let mut scene = Scene::new(timeout);
        scene.poll(0);
        assert_eq!(scene.requests_within(HOUR), [poll(1, 1)]);
        scene.rig.push(1);
        assert_eq!(scene.requests_within(Millis(0)), expected);
    }
}
