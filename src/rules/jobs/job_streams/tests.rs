//! Tests of the registry's invariants.

mod polls;

use super::brokers::{REFRESH, RETRY, REVIEW};
use super::*;
use crate::job_timing::{CLIENT_WAIT_MAX, STREAM_POLL_PAUSE};
use crate::workers::{PollSize, WorkerRef};
use beegate_limits::response_bytes::ResponseBytes;
use beegate_model::MemberId;

const TIMEOUT: Millis = Millis(60_000);
const BUFFER: Buffer = Buffer { jobs: 3, bytes: 1_000 };
const POLLED_JOBS: usize = 32;

fn params(worker: &str, timeout: Millis) -> StreamJobs {
    StreamJobs {
        extra_properties: Vec::new(),
        job_type: "t".into(),
        worker: worker.into(),
        timeout_ms: timeout.0,
        fetch_variables: vec![],
        tenant_ids: vec!["<default>".into()],
        authorization: Default::default(),
        requirement: None,
    }
}

fn poller(name: &str) -> PollerId {
    WorkerRef { physical_tenant: "default", job_type: "t", name }.poller(&[])
}

fn freed(bytes: usize) -> Report {
    Report { freed: Buffer { jobs: 1, bytes }, ..Report::default() }
}

fn limits(any: usize) -> PollLimits {
    PollLimits { any, library: 1 }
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

fn send(job: u32, client: ClientId) -> Effect<u32> {
    Effect::Send { job, client }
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
    jobs: u32,
    library_polls: bool,
    timeout: Millis,
}

impl Rig {
    fn new() -> Self {
        Self::sharing(ResponseBytes::new(16 << 20).total)
    }

    fn sharing(waiting_bytes: Budget) -> Self {
        let mut streams = JobStreams::new(0, waiting_bytes, Arc::default());
        let mut out = Vec::new();
        streams.configure(limits(POLLED_JOBS), |_| Coverage::None, Millis(0), &mut out);
        streams.broker_joined(broker("0"), &mut out);
        streams.cleaned(&broker("0"), &mut out);
        assert_eq!(std::mem::take(&mut out), [Effect::RemoveAll { broker: broker("0") }]);
        Self {
            streams,
            out,
            now: Millis(0),
            readers: Vec::new(),
            jobs: 0,
            library_polls: false,
            timeout: TIMEOUT,
        }
    }

    fn effects(&mut self) -> Vec<Effect<u32>> {
        std::mem::take(&mut self.out)
    }

    fn open(&mut self, worker: &str, fresh: u128) -> ClientId {
        let new = NewClient {
            params: params(worker, self.timeout),
            fresh_id: id(fresh),
            buffer: BUFFER,
            coverage: Coverage::None,
            poller: poller(worker),
            library_polls: self.library_polls,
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
                self.streams.reported(client, freed(10), self.now, &mut self.out);
            }
            index += 1;
        }
    }

    fn offer(&mut self, count: usize, origin: Origin) {
        for _ in 0..count {
            let index = self.out.len();
            self.jobs += 1;
            self.streams.offer(id(1), self.jobs, 10, origin, self.now, &mut self.out);
            self.read(index);
        }
    }

    fn push(&mut self, count: usize) {
        self.offer(count, Origin::Push);
    }

    /// Ends the poll of stream 1 with this many jobs.
    fn polled(&mut self, count: usize) {
        self.offer(count, Origin::Poll);
        self.streams.poll_ended(id(1), self.now, &mut self.out);
    }

    fn finish(&mut self, client: ClientId, count: usize) {
        let index = self.out.len();
        self.streams.reported(
            client,
            Report { ended: count, ..Report::default() },
            self.now,
            &mut self.out,
        );
        self.read(index);
    }

    fn wait(&mut self, time: Millis) {
        let end = self.now + time;
        while let Some(due) = self.streams.next_deadline().filter(|due| *due <= end) {
            let index = self.out.len();
            self.now = due;
            self.streams.handle_timeout(due, &mut self.out);
            self.read(index);
        }
        self.now = end;
    }

    fn configure(&mut self, polled_jobs: usize, coverage: Coverage) {
        self.streams.configure(limits(polled_jobs), |_| coverage, self.now, &mut self.out);
        self.wait(Millis(0));
    }

    /// Fills every poll from a backlog of 1,000 jobs.
    fn serve_backlog(&mut self) {
        self.wait(FIRST_POLL_WAIT);
        while let Poll::Open { asked, .. } = self.streams.streams[&id(1)].poll
            && self.jobs < 1_000
        {
            self.polled(asked.min(1_000 - self.jobs as usize));
        }
    }

    fn info(&self) -> StreamInfo<'_> {
        self.streams.list().next().unwrap()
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
    assert_eq!(rig.effects(), [add(1, "0")]);
    let second = rig.open("w", 2);
    let other = rig.open("x", 3);
    assert_eq!(rig.effects(), [add(3, "0")]);
    rig.wait(FIRST_POLL_WAIT);
    assert_eq!(rig.effects(), [poll(1, 64), poll(3, 32)]);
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
fn a_remove_is_repeated_each_time_that_it_fails() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    rig.streams.close(client, &mut rig.out);
    for done in [false, false, true] {
        assert_eq!(rig.effects(), [remove(1, "0")]);
        rig.streams.removed(id(1), &broker("0"), done, rig.now, &mut rig.out);
        rig.wait(RETRY);
    }
    assert_eq!((rig.effects(), rig.streams.streams.len()), (vec![], 0));
}

#[test]
fn pushes_stop_and_resume_with_each_rule_even_if_it_ends_before_the_broker_responds() {
    let mut rig = Rig::new();
    rig.join(true);
    for _ in 0..2 {
        rig.configure(POLLED_JOBS, Coverage::AllTenants);
        assert!(rig.effects().contains(&remove(1, "0")));
        rig.configure(POLLED_JOBS, Coverage::None);
        rig.removed(1);
        assert!(rig.effects().contains(&add(1, "0")));
        rig.added(1, true);
        assert_eq!(rig.info().confirmed_by, [&broker("0")]);
    }
}

#[test]
fn a_failed_add_is_repeated_and_a_good_one_only_rarely() {
    let mut rig = Rig::new();
    rig.open("w", 1);
    rig.effects();
    rig.added(1, false);
    assert!(rig.info().confirmed_by.is_empty());
    rig.wait(RETRY);
    assert_eq!(rig.effects(), [add(1, "0")]);
    rig.added(1, true);
    assert_eq!(rig.info().confirmed_by, [&broker("0")]);
    rig.wait(FIRST_POLL_WAIT);
    rig.effects();
    rig.wait(REFRESH - REVIEW);
    assert_eq!(rig.effects(), []);
    rig.wait(REVIEW);
    assert_eq!(rig.effects(), [add(1, "0")]);
    rig.added(1, false);
    rig.wait(RETRY);
    assert_eq!(rig.effects(), [add(1, "0")], "a repetition that fails is retried");
    rig.added(1, true);
    rig.wait(REVIEW);
    assert_eq!(rig.effects(), [], "and one that succeeds is confirmed");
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
fn a_stream_that_closed_while_its_broker_was_away_is_removed_at_its_return() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    rig.streams.broker_left(&broker("0"));
    rig.streams.close(client, &mut rig.out);
    assert_eq!(rig.effects(), []);
    rig.streams.clean_broker_joined(&broker("0"), &mut rig.out);
    assert_eq!(rig.effects(), [remove(1, "0")]);
    rig.removed(1);
    assert!(rig.streams.streams.is_empty());
    rig.open("w", 2);
    assert_eq!(rig.effects(), [add(2, "0")]);
}

#[test]
fn late_responses_of_a_broker_that_has_left_change_nothing() {
    let mut rig = Rig::new();
    rig.open("w", 1);
    rig.streams.broker_left(&broker("0"));
    rig.added(1, true);
    assert!(rig.info().confirmed_by.is_empty());
    rig.removed(1);
    assert_eq!(rig.effects(), [add(1, "0")]);
}

#[test]
fn a_stream_that_no_broker_has_ends_with_its_client() {
    let mut rig = Rig::new();
    rig.streams.broker_left(&broker("0"));
    let client = rig.open("w", 1);
    rig.streams.close(client, &mut rig.out);
    assert_eq!(rig.streams.params(id(1)), None);
}

#[test]
fn a_stream_that_got_a_rule_while_its_broker_was_away_is_removed_at_its_return() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.streams.broker_left(&broker("0"));
    rig.streams.configure(limits(POLLED_JOBS), |_| Coverage::AllTenants, rig.now, &mut rig.out);
    rig.effects();
    rig.streams.clean_broker_joined(&broker("0"), &mut rig.out);
    assert_eq!(rig.effects(), [remove(1, "0")]);
}

#[test]
fn a_request_to_recreate_streams_does_not_cancel_a_removal() {
    let mut rig = Rig::new();
    let client = rig.open("w", 1);
    rig.streams.close(client, &mut rig.out);
    rig.streams.recreate(&broker("0"), &mut rig.out);
    assert_eq!(rig.effects(), [add(1, "0"), remove(1, "0")]);
}

#[test]
fn clients_take_turns_whatever_their_results() {
    let mut rig = Rig::new();
    let a = rig.join(true);
    let b = rig.join(true);
    rig.push(4);
    rig.finish(b, 2);
    rig.push(3);
    let turns = [a, b, a, b, a, b, a].into_iter().zip(1..);
    let expected: Vec<_> = turns.map(|(client, job)| send(job, client)).collect();
    assert_eq!(rig.effects(), expected);
    rig.push(100);
    rig.finish(b, 50);
    rig.push(10);
    assert_eq!((rig.sent_to(a), rig.sent_to(b)), (55, 55), "also beyond the limit for polls");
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
    assert_eq!(rig.streams.waiting_bytes.used(), 0);
}

#[test]
fn a_buffer_counts_bytes_and_takes_one_job_of_any_size() {
    let mut rig = Rig::new();
    let client = rig.join(false);
    rig.streams.offer(id(1), 1, 5_000, Origin::Push, rig.now, &mut rig.out);
    rig.streams.offer(id(1), 2, 10, Origin::Push, rig.now, &mut rig.out);
    assert_eq!(rig.effects(), [send(1, client)]);
    rig.streams.reported(client, freed(5_000), rig.now, &mut rig.out);
    assert_eq!(rig.effects(), [send(2, client)]);
    rig.streams.offer(id(1), 3, BUFFER.bytes - 10, Origin::Push, rig.now, &mut rig.out);
    rig.push(1);
    assert_eq!(rig.effects(), [send(3, client)]);
}

#[test]
fn pushes_for_a_client_that_stopped_reading_are_refused_without_a_wait() {
    let mut rig = Rig::new();
    let client = rig.join(false);
    rig.wait(FIRST_POLL_WAIT);
    rig.push(BUFFER.jobs + 1);
    rig.wait(CLIENT_WAIT_MAX);
    rig.push(1);
    assert_eq!((rig.refused(), rig.requests()), (2, vec![poll(1, 32), cancel(1)]));
    rig.streams.reported(client, freed(10), rig.now, &mut rig.out);
    rig.push(2);
    assert_eq!((rig.sent_to(client), rig.refused()), (1, 0));
}

#[test]
fn queued_jobs_are_refused_when_the_last_client_leaves() {
    let mut rig = Rig::new();
    let client = rig.join(false);
    rig.push(8);
    rig.streams.close(client, &mut rig.out);
    rig.push(1);
    assert_eq!((rig.refused(), rig.streams.waiting_bytes.used()), (9 - BUFFER.jobs, 0));
}

#[test]
fn registries_share_the_limit_for_queued_jobs() {
    let total = ResponseBytes::new(16 << 20).total;
    let [mut first, mut second] = [(); 2].map(|()| {
        let mut rig = Rig::sharing(total.clone());
        rig.join(false);
        rig.wait(FIRST_POLL_WAIT);
        rig.push(BUFFER.jobs);
        rig
    });
    for _ in 0..1024 {
        first.streams.offer(id(1), 0, 16 << 10, Origin::Push, Millis(0), &mut first.out);
    }
    second.push(1);
    assert_eq!((first.refused(), second.refused()), (0, 1));
    drop(first);
    second.push(1);
    assert_eq!(second.refused(), 1);
    assert_eq!(second.requests(), [poll(1, 32), cancel(1)]);
}

#[test]
fn a_stream_is_registered_again_where_its_jobs_are_announced() {
    let mut rig = Rig::new();
    rig.configure(0, Coverage::None);
    rig.join(true);
    for (at, job_type, expected) in [("0", "other", 0), ("1", "t", 0), ("0", "t", 1)] {
        rig.streams.announced(&broker(at), job_type.to_owned());
        rig.wait(REVIEW);
        assert_eq!(rig.effects(), vec![add(1, "0"); expected], "{at}, {job_type}");
    }
}
