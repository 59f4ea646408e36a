//! Tests of the registry's invariants.

use super::assignment::WAIT_MAX;
use super::brokers::RETRY;
use super::pace::INITIAL_WINDOW;
use super::source::{CALM, POLL_PAUSE, REVIEW};
use super::waiting_bytes::WAITING_BYTES;
use super::*;
use crate::workers::{Assignment, JobEnd};
use beegate_model::MemberId;

const TIMEOUT: Millis = Millis(60_000);
const BUFFER: Buffer = Buffer { jobs: 3, bytes: 1_000 };
const PROMPT: JobEnd = JobEnd::Finished { took: Millis(10), allowed: TIMEOUT };

fn shape(worker: &str) -> StreamJobs {
    StreamJobs {
        extra_properties: Vec::new(),
        job_type: "t".into(),
        worker: worker.into(),
        timeout_ms: TIMEOUT.0,
        fetch_variables: vec![],
        tenant_ids: vec!["<default>".into()],
        authorization: Default::default(),
    }
}

fn broker(id: &str) -> MemberId {
    MemberId::new(id)
}

fn id(n: u128) -> Uuid {
    Uuid::from_u128(n)
}

fn add(stream: u128, at: &str) -> Effect<u32> {
    Effect::Add { stream: id(stream), broker: broker(at) }
}

fn remove(stream: u128, at: &str) -> Effect<u32> {
    Effect::Remove { stream: id(stream), broker: broker(at) }
}

fn poll(stream: u128, max_jobs: usize) -> Effect<u32> {
    Effect::Poll { stream: id(stream), max_jobs }
}

fn send(job: u32, client: ClientId, load: usize) -> Effect<u32> {
    Effect::Send { job, client, assignment: Assignment { load, reviews: 0 } }
}

fn cancel(stream: u128) -> Effect<u32> {
    Effect::CancelPoll { stream: id(stream) }
}

/// A registry that knows broker 0, and the effects that it has had.
struct Rig {
    streams: JobStreams<u32>,
    out: Vec<Effect<u32>>,
    now: Millis,
    /// The clients whose connections take each job at once.
    readers: Vec<ClientId>,
    has_progress: bool,
    jobs: u32,
}

impl Rig {
    fn new() -> Self {
        Self::sharing(Arc::default())
    }

    fn sharing(waiting_bytes: Arc<AtomicUsize>) -> Self {
        let mut streams = JobStreams::new(0, waiting_bytes);
        let mut out = Vec::new();
        streams.broker_joined(broker("0"), &mut out);
        streams.cleaned(&broker("0"), &mut out);
        assert_eq!(std::mem::take(&mut out), [Effect::RemoveAll { broker: broker("0") }]);
        Self { streams, out, now: Millis(0), readers: Vec::new(), has_progress: false, jobs: 0 }
    }

    fn effects(&mut self) -> Vec<Effect<u32>> {
        std::mem::take(&mut self.out)
    }

    fn open(&mut self, worker: &str, fresh: u128) -> ClientId {
        let new = NewClient {
            params: shape(worker),
            fresh_id: id(fresh),
            buffer: BUFFER,
            is_covered: false,
        };
        self.streams.open(new, self.now, &mut self.out)
    }

    /// Opens a client of stream 1, and registers that.
    fn join(&mut self, reads: bool) -> ClientId {
        let client = self.open("w", 1);
        self.added(1, true);
        self.out.retain(|effect| matches!(effect, Effect::Send { .. }));
        self.readers.extend(reads.then_some(client));
        client
    }

    fn added(&mut self, stream: u128, success: bool) {
        self.streams.added(id(stream), &broker("0"), success, self.now, &mut self.out);
    }

    fn removed(&mut self, stream: u128) {
        self.streams.removed(id(stream), &broker("0"), true, self.now, &mut self.out);
    }

    /// Lets the readers take the jobs of the effects from `index` on.
    fn read(&mut self, mut index: usize) {
        while let Some(effect) = self.out.get(index) {
            if let Effect::Send { client, .. } = *effect
                && self.readers.contains(&client)
            {
                self.streams.reported(client, &[Report::Settled(10)], self.now, &mut self.out);
            }
            index += 1;
        }
    }

    fn offer(&mut self, count: usize, is_polled: bool) {
        let offer = if is_polled { JobStreams::polled } else { JobStreams::offer };
        for _ in 0..count {
            let index = self.out.len();
            self.jobs += 1;
            offer(&mut self.streams, id(1), self.jobs, 10, self.now, &mut self.out);
            self.read(index);
        }
    }

    fn push(&mut self, count: usize) {
        self.offer(count, false);
    }

    /// Ends the poll of stream 1 with this many jobs.
    fn polled(&mut self, count: usize) {
        self.offer(count, true);
        self.streams.poll_ended(id(1), self.now, &mut self.out);
    }

    fn finish(&mut self, client: ClientId, count: usize) {
        let index = self.out.len();
        let reports = vec![Report::Ended(PROMPT, Assignment { load: 1, reviews: 0 }); count];
        self.streams.reported(client, &reports, self.now, &mut self.out);
        self.read(index);
    }

    fn wait(&mut self, time: Millis) {
        let end = self.now + time;
        while let Some(due) = self.streams.next_deadline().filter(|due| *due <= end) {
            let index = self.out.len();
            self.now = due;
            self.streams.handle_timeout(|_| self.has_progress, due, &mut self.out);
            self.read(index);
        }
        self.now = end;
    }

    fn sent_to(&self, to: ClientId) -> usize {
        let is_sent = |effect: &&_| matches!(effect, Effect::Send { client, .. } if *client == to);
        self.out.iter().filter(is_sent).count()
    }

    fn refused(&self) -> usize {
        self.out.iter().filter(|effect| matches!(effect, Effect::Refuse { .. })).count()
    }

    /// Takes the effects that concern no single job.
    fn requests(&mut self) -> Vec<Effect<u32>> {
        let is_job = |effect: &_| matches!(effect, Effect::Send { .. } | Effect::Refuse { .. });
        self.effects().into_iter().filter(|effect| !is_job(effect)).collect()
    }
}

#[test]
fn equal_clients_share_a_registration_and_a_poll_that_end_with_the_last_of_them() {
    let mut rig = Rig::new();
    let first = rig.open("w", 1);
    assert_eq!(rig.effects(), [add(1, "0"), poll(1, INITIAL_WINDOW)]);
    let second = rig.open("w", 2);
    let other = rig.open("x", 3);
    assert_eq!(rig.effects(), [add(3, "0"), poll(3, INITIAL_WINDOW)]);
    rig.added(1, true);
    rig.streams.close(first, &mut rig.out);
    assert_eq!(rig.effects(), []);
    rig.streams.close(second, &mut rig.out);
    assert_eq!(rig.effects(), [remove(1, "0"), cancel(1)]);
    assert_eq!(rig.streams.push_target(id(1)), None);
    // The other stream's add is in flight, so its remove waits.
    rig.streams.close(other, &mut rig.out);
    assert_eq!(rig.effects(), [cancel(3)]);
    rig.added(3, false);
    assert_eq!(rig.effects(), [remove(3, "0")]);
    rig.removed(3);
    rig.removed(1);
    assert_eq!((rig.streams.streams.len(), rig.streams.len()), (0, 0));
}

#[test]
fn a_failed_add_is_repeated_and_a_good_one_verified() {
    let mut rig = Rig::new();
    rig.open("w", 1);
    rig.effects();
    rig.added(1, false);
    rig.wait(RETRY);
    assert_eq!(rig.effects(), [add(1, "0")]);
    rig.added(1, true);
    assert_eq!(rig.streams.next_deadline(), Some(RETRY + Millis(30_000)), "no timer while idle");
    rig.wait(Millis(30_000));
    assert_eq!(rig.effects(), [add(1, "0")]);
}

#[test]
fn streams_are_registered_with_new_and_restarted_brokers() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.streams.broker_joined(broker("1"), &mut rig.out);
    rig.streams.recreate(&broker("1"), &mut rig.out);
    assert_eq!(rig.effects(), [Effect::RemoveAll { broker: broker("1") }], "not ready yet");
    rig.streams.cleaned(&broker("1"), &mut rig.out);
    rig.streams.recreate(&broker("0"), &mut rig.out);
    assert_eq!(rig.effects(), [add(1, "1"), add(1, "0")]);
    rig.streams.broker_left(&broker("1"));
    rig.streams.recreate(&broker("1"), &mut rig.out);
    assert_eq!(rig.effects(), []);
}

#[test]
fn equally_busy_clients_take_turns_and_the_least_busy_comes_first() {
    let mut rig = Rig::new();
    let (a, b) = (rig.join(true), rig.join(true));
    rig.push(4);
    rig.finish(b, 2);
    rig.push(3);
    let turns = [(a, 1), (b, 1), (a, 2), (b, 2), (b, 1), (b, 2), (a, 3)].into_iter().zip(1..);
    let expected: Vec<_> = turns.map(|((client, load), job)| send(job, client, load)).collect();
    assert_eq!(rig.effects(), expected);
}

#[test]
fn a_client_that_does_not_read_holds_its_buffer_and_the_next_one_gets_the_others() {
    let mut rig = Rig::new();
    let blocked = rig.join(false);
    rig.push(10);
    assert_eq!((rig.sent_to(blocked), rig.refused()), (BUFFER.jobs, 0));
    let index = rig.out.len();
    let reader = rig.join(true);
    rig.read(index);
    assert_eq!(rig.sent_to(reader), 10 - BUFFER.jobs);
    assert_eq!(rig.streams.waiting_bytes.held, 0);
}

#[test]
fn a_buffer_counts_bytes_and_takes_one_job_of_any_size() {
    let mut rig = Rig::new();
    let client = rig.join(false);
    rig.streams.offer(id(1), 1, 5_000, rig.now, &mut rig.out);
    rig.streams.offer(id(1), 2, 10, rig.now, &mut rig.out);
    assert_eq!(rig.effects(), [send(1, client, 1)]);
    rig.streams.reported(client, &[Report::Settled(5_000)], rig.now, &mut rig.out);
    assert_eq!(rig.effects(), [send(2, client, 2)]);
}

#[test]
fn a_backlog_is_polled_as_results_arrive_and_then_pushes_resume() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    rig.polled(INITIAL_WINDOW);
    assert_eq!(rig.requests(), [remove(1, "0")], "new jobs wait their turn; the window is full");
    rig.removed(1);
    rig.wait(Millis(900));
    assert_eq!(rig.effects(), []);
    rig.finish(client, 3);
    assert_eq!(rig.requests(), [poll(1, 6)], "each prompt result makes room for two jobs");
    rig.polled(2);
    assert_eq!(rig.requests(), [poll(1, 4)]);
    rig.polled(1);
    assert_eq!(rig.requests(), [poll(1, 3)]);
    rig.wait(CALM + REVIEW);
    assert_eq!(rig.requests(), [add(1, "0")]);
}

#[test]
fn polls_pause_after_a_burst_until_the_next_review() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    for jobs in [16, 32, 64, 128, 256, 512] {
        rig.push(jobs);
        rig.finish(client, jobs);
    }
    rig.polled(INITIAL_WINDOW);
    rig.effects();
    rig.polled(256);
    assert_eq!(rig.requests(), [poll(1, 240)]);
    rig.polled(240);
    assert_eq!(rig.requests(), [], "although half of the window is free");
    rig.wait(REVIEW);
    assert_eq!(rig.requests(), [poll(1, 256)]);
}

#[test]
fn a_stream_that_finishes_nothing_stops_getting_jobs_while_another_worker_does() {
    let mut rig = Rig::new();
    rig.has_progress = true;
    let client = rig.join(true);
    rig.push(100);
    rig.wait(WAIT_MAX + REVIEW);
    assert_eq!((rig.sent_to(client), rig.refused()), (64, 36));
    assert_eq!(rig.requests(), [remove(1, "0"), cancel(1)]);
    rig.removed(1);
    rig.polled(0);
    rig.wait(Millis(50_000));
    assert_eq!(rig.effects(), []);
    rig.has_progress = false;
    rig.wait(REVIEW);
    assert_eq!(rig.effects(), [poll(1, 64)], "now it is the only one");
}

#[test]
fn the_only_worker_gets_all_pushes_although_it_finishes_nothing() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    rig.push(1_000);
    rig.wait(WAIT_MAX + REVIEW);
    rig.push(1_000);
    assert_eq!((rig.sent_to(client), rig.refused()), (2_000, 0));
    assert_eq!(rig.requests(), []);
}

#[test]
fn a_stream_under_a_rule_is_only_polled() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.streams.apply_rules(|_| true, rig.now, &mut rig.out);
    rig.wait(Millis(60_000));
    assert_eq!(rig.effects(), [remove(1, "0")]);
    assert_eq!(rig.streams.push_target(id(1)), None);
    // The remove is still in flight, so the add must wait for it.
    rig.streams.apply_rules(|_| false, rig.now, &mut rig.out);
    rig.wait(CALM + REVIEW);
    assert_eq!(rig.effects(), []);
    rig.removed(1);
    assert_eq!(rig.effects(), [add(1, "0")]);
}

#[test]
fn a_poll_that_fails_is_repeated_after_a_pause() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.polled(0);
    rig.wait(POLL_PAUSE - Millis(1));
    assert_eq!(rig.effects(), []);
    rig.wait(REVIEW);
    assert_eq!(rig.effects(), [poll(1, INITIAL_WINDOW)]);
}

#[test]
fn queued_jobs_are_refused_when_the_last_client_leaves() {
    let mut rig = Rig::new();
    let client = rig.join(false);
    rig.push(8);
    rig.streams.close(client, &mut rig.out);
    rig.push(1);
    assert_eq!((rig.refused(), rig.streams.waiting_bytes.held), (9 - BUFFER.jobs, 0));
}

#[test]
fn registries_share_the_limit_for_queued_jobs() {
    let total = Arc::default();
    let [mut first, mut second] = [(); 2].map(|()| {
        let mut rig = Rig::sharing(Arc::clone(&total));
        rig.join(false);
        rig.push(BUFFER.jobs);
        rig
    });
    first.streams.offer(id(1), 0, WAITING_BYTES, Millis(0), &mut first.out);
    second.push(1);
    assert_eq!((first.refused(), second.refused()), (0, 1));
    drop(first);
    second.push(1);
    assert_eq!(second.refused(), 1);
}
