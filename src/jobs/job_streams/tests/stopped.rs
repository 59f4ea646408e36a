//! A worker whose own polls stop beside its stream.

use super::*;
use crate::job_timing::{POLLER_CHECK, POLLER_SILENCE, POLLER_SILENCE_AGAIN};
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
        let ledger = Ledger::new(false, Arc::clone(&rig.streams.pollers));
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
fn a_job_that_timed_out_still_counts_after_another_poll() {
    let mut scene = Scene::new(TIMEOUT);
    scene.poll(1);
    assert_eq!(scene.requests_within(HOUR), []);
    assert_eq!(scene.ledger.next_deadline(), None, "the job has timed out");
    assert_eq!(scene.requests_within(HOUR), []);
    scene.poll(0);
    assert_eq!(scene.requests_within(HOUR), []);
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
fn it_gets_nothing_in_a_fleet() {
    let mut scene = Scene::new(TIMEOUT);
    scene.ledger = Ledger::new(true, Arc::clone(&scene.rig.streams.pollers));
    scene.poll(0);
    assert_eq!(scene.requests_within(HOUR), []);
}

#[test]
fn it_gets_nothing_if_a_job_could_time_out_during_a_poll() {
    for (timeout, expected) in [(14_999, vec![]), (15_000, vec![poll(1, 1)])] {
        let mut scene = Scene::new(Millis(timeout));
        scene.poll(0);
        assert_eq!(scene.requests_within(HOUR), expected);
    }
}

#[test]
fn the_setting_can_turn_these_polls_off_but_not_enlarge_them() {
    for (library, expected) in [(0, vec![]), (32, vec![poll(1, 1)])] {
        let mut scene = Scene::new(TIMEOUT);
        scene.rig.streams.polled_jobs.library = library;
        scene.poll(0);
        assert_eq!(scene.requests_within(HOUR), expected);
    }
}
