//! The task that runs a partition: feeds queued inputs to the engine, logs its events and releases
//! its outputs.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use super::crashes::Survived;
use super::entry::Entry;
use super::handle::{Inbox, Request, Shared, Submission, exhausted, finishes_work};
use super::leader::{LeaderState, Recovered};
use super::leadership::Leadership;
use super::log::{Batch, LogWriter, Written};
use super::output::{PartitionOutput, RecordSink};
use super::processor::{Engines, Processor};
use super::purge::PurgeBarrier;
use super::request_ids::RequestIds;
use super::store::{Snapshot, Write};
use beegate_engine::{Input, JobStream, Output, Record, RequestId, Response};

use crate::limits::Limits;
use crate::reply;
use crate::time::Time;
use beegate_model::{BrokerId, ErrorCode, Millis, PartitionId, event};
use beegate_net::Responder;

/// Maximum number of inputs between two yields to other tasks.
const BATCH: usize = 128;
/// Delay after a tick that did not advance the next due time.
const TICK_PAUSE: Duration = Duration::from_millis(5);
/// Interval at which the log and the sinks are checked while one of them may be in trouble.
const RECHECK: Duration = Duration::from_millis(100);
/// Minimum interval between two publications of the engine's statistics.
const STATS_INTERVAL: Duration = Duration::from_millis(100);

/// The dependencies that all partition tasks of a broker share.
pub struct Environment<P> {
    /// Creates engines.
    pub engines: Engines<P>,
    /// The broker's limits.
    pub limits: Limits,
    /// The broker's clock.
    pub clock: Time,
    /// Determines each partition's leader and log file.
    pub leadership: Leadership,
    /// Receives messages and notifications.
    pub output: Box<dyn PartitionOutput>,
    /// Receives records.
    pub sink: Arc<dyn RecordSink>,
}

/// Runs the engine of one partition.
pub struct PartitionTask<P> {
    id: PartitionId,
    env: Arc<Environment<P>>,
    queue: mpsc::UnboundedReceiver<Request>,
    /// `None` after a panic, and while another broker leads.
    leader: Option<LeaderState<P>>,
    requests: BTreeMap<u64, Responder>,
    request_ids: RequestIds,
    shared: Arc<Shared>,
    outputs: Vec<Output>,
    written: mpsc::UnboundedSender<()>,
    writes: mpsc::UnboundedReceiver<()>,
    /// The pending output of each batch that is being written, oldest first.
    unwritten: VecDeque<PendingOutput>,
    purge: Option<Arc<PurgeBarrier>>,
    compaction: Compaction,
    /// Why all commands are refused at the moment.
    refusal: Option<String>,
}

/// The records and outputs that wait for a batch to be written.
#[derive(Debug, Default)]
struct PendingOutput {
    records: Vec<Record>,
    outputs: Vec<Output>,
    /// Notified that entries are stored.
    stored: Option<oneshot::Sender<Result<(), String>>>,
    /// The position of the snapshot that was taken after these events.
    checkpoint: Option<u64>,
    /// The work in the batch that was running at earlier crashes.
    survived: Option<Survived>,
    /// Whether the batch is a snapshot.
    is_snapshot: bool,
}

/// The progress of replacing events with a snapshot. Commands continue meanwhile.
#[derive(Default)]
struct Compaction {
    /// Set from when the snapshot is taken until it is written.
    is_running: bool,
    /// The snapshot, until it is passed to the log.
    snapshot: Option<Snapshot>,
    /// Completes when the sinks no longer need the events that it replaces.
    consumed: Option<BoxFuture<'static, bool>>,
}

impl<P: Processor> PartitionTask<P> {
    /// Creates the task. `leader` is `None` if another broker leads the partition.
    pub fn new(inbox: Inbox, env: Arc<Environment<P>>, leader: Option<LeaderState<P>>) -> Self {
        let Inbox { id, queue, shared } = inbox;
        let (written, writes) = mpsc::unbounded_channel();
        let term = leader.as_ref().map_or(0, |leader| leader.term);
        let request_ids = RequestIds::new(term, env.clock.now());
        shared.term.store(term, Ordering::Relaxed);
        let task = Self {
            id,
            env,
            queue,
            request_ids,
            leader,
            requests: BTreeMap::new(),
            shared,
            outputs: Vec::new(),
            written,
            writes,
            unwritten: VecDeque::new(),
            purge: None,
            compaction: Compaction::default(),
            refusal: None,
        };
        // The recovered state is visible before the first input.
        task.publish_stats();
        task.publish_due();
        task
    }

    /// Runs until every handle of the partition is dropped.
    pub async fn run(mut self) {
        let mut batch = Vec::with_capacity(BATCH);
        let mut stats_due: Option<Instant> = None;
        let mut pause = Duration::ZERO;
        loop {
            while self.env.sink.is_behind() {
                tokio::time::sleep(TICK_PAUSE).await;
            }
            let due = self.due();
            let wake = due.map(|due| Instant::now() + self.env.clock.until(due).max(pause));
            let is_troubled = self.refusal.is_some() || !self.unwritten.is_empty();
            let recheck = is_troubled.then(|| Instant::now() + RECHECK);
            tokio::select! {
                biased;
                is_consumed = wait(&mut self.compaction.consumed) => self.compact(is_consumed),
                count = self.queue.recv_many(&mut batch, BATCH) => {
                    if count == 0 {
                        return;
                    }
                }
                Some(()) = self.writes.recv() => self.batch_written(),
                () = sleep([wake, stats_due, recheck].into_iter().flatten().min()) => {}
            }
            // Before the inputs leave the queue's counts, so that it never seems idle in between.
            self.shared.due.store(i64::MIN, Ordering::Relaxed);
            fence(Ordering::Release);
            self.check_health();
            let ticks = self.due().is_some_and(|due| due <= self.env.clock.now());
            if ticks || !batch.is_empty() {
                stats_due.get_or_insert_with(|| Instant::now() + STATS_INTERVAL);
            }
            for work in batch.drain(..) {
                self.process(work);
            }
            // Checked every iteration: under constant load the sleep above never completes.
            pause = self.tick();
            self.write();
            if let Some(barrier) = self.purge.take() {
                self.purge_state(&barrier).await;
            }
            self.publish_due();
            if stats_due.is_some_and(|due| due <= Instant::now()) {
                self.publish_stats();
                stats_due = None;
            }
            tokio::task::yield_now().await;
        }
    }

    /// When the next tick is due. Timers wait while their events would have nowhere to go.
    fn due(&self) -> Option<Millis> {
        self.leader.as_ref().filter(|_| self.refusal.is_none())?.processor.next_due()
    }

    fn publish_due(&self) {
        *self.shared.pinned_clock.lock() =
            self.leader.as_ref().and_then(|leader| leader.processor.pinned_clock());
        let due = self.due().map_or(i64::MAX, |due| due.0);
        let is_written = self.unwritten.is_empty();
        self.shared.due.store(if is_written { due } else { i64::MIN }, Ordering::Release);
    }

    fn log(&self) -> Option<&LogWriter> {
        self.leader.as_ref()?.log.as_ref()
    }

    /// Starts or stops refusing commands, depending on the log and the sinks.
    fn check_health(&mut self) {
        let failure = self.log().and_then(LogWriter::failure);
        let refusal = match &failure {
            Some(cause) => Some(format!("its log cannot be written: {cause}")),
            None => self.leader.as_ref().and_then(|_| self.env.sink.refusal()),
        };
        if refusal == self.refusal {
            return;
        }
        match &refusal {
            Some(cause) => {
                event!(Warn, "partition_refuses", partition = self.id, cause = quoted(cause));
            }
            None => event!(Info, "partition_accepts", partition = self.id),
        }
        *self.shared.write_failure() = failure;
        self.shared.stats().refusal.clone_from(&refusal);
        self.refusal = refusal;
        self.env.output.status_changed();
    }

    /// Ticks if a tick is due. Returns the minimum delay before the next one.
    fn tick(&mut self) -> Duration {
        let Some(due) = self.due().filter(|due| *due <= self.env.clock.now()) else {
            return Duration::ZERO;
        };
        self.handle(Input::Tick);
        if self.due() == Some(due) { TICK_PAUSE } else { Duration::ZERO }
    }

    fn process(&mut self, work: Request) {
        match work {
            Request::Command(submission) => self.command(*submission),
            Request::Remote { from, message } => {
                self.shared.queued_messages.fetch_sub(1, Ordering::Relaxed);
                self.handle(Input::FromPartition { from, message });
            }
            Request::PushFailed { key, deadline } => {
                self.handle(Input::PushFailed { key, deadline })
            }
            Request::Streams(streams) => self.handle(Input::StreamsChanged { streams }),
            Request::ClusterWide(all) => self.handle(Input::ClusterWide(all)),
            Request::Lead(streams) => self.lead(streams),
            Request::HandOver(to) => self.hand_over(to),
            Request::Wake => {}
            Request::Purge(barrier) => self.purge = Some(barrier),
            Request::Store(entries, done) => self.store(entries, done),
            Request::Read(done) => {
                if let Some(log) = self.log() {
                    log.read(done);
                }
            }
        }
    }

    fn store(&mut self, entries: Arc<[Entry]>, done: oneshot::Sender<Result<(), String>>) {
        let absent = || Some("this broker does not write it".to_owned());
        if let Some(cause) = self.log().map_or_else(absent, LogWriter::failure) {
            let reason = format!("the log of partition {} cannot be written: {cause}", self.id);
            // The caller may have gone away.
            return done.send(Err(reason)).unwrap_or_default();
        }
        let pending = PendingOutput { stored: Some(done), ..PendingOutput::default() };
        self.append(Write::Entries(entries), pending);
    }

    fn command(&mut self, submission: Submission) {
        let Submission { mut input, responder } = submission;
        self.shared.queued_commands.fetch_sub(1, Ordering::Relaxed);
        self.shared.queued_bytes.fetch_sub(input.value.len(), Ordering::Relaxed);
        if self.leader.is_none() {
            return responder.reply(self.unavailable());
        }
        if self.requests.len() >= self.env.limits.held_requests && !finishes_work(&input) {
            self.shared.stats().refused += 1;
            return responder.reply(exhausted(self.id, "request"));
        }
        if let Some(reason) = &self.refusal {
            self.shared.stats().refused += 1;
            return responder.reply(not_written(self.id, reason));
        }
        input.request = self.request_ids.issue();
        let RequestId(request) = input.request;
        self.requests.insert(request, responder);
        self.handle(Input::Command(input));
        if let Some(held) = self.requests.get_mut(&request) {
            held.hold();
        }
        self.shared.stats().commands += 1;
    }

    fn lead(&mut self, streams: Vec<JobStream>) {
        if self.leader.is_some() || self.shared.dead.load(Ordering::Relaxed) {
            return;
        }
        let engine = (self.env.engines)(self.id);
        let now = self.env.clock.now();
        let log_bytes = self.env.limits.log_bytes;
        let start = |recovered: Recovered<P>| recovered.start(now, log_bytes);
        let recovered = Recovered::read(self.id, engine, &self.env.leadership);
        match recovered.and_then(|recovered| recovered.map(start).transpose()) {
            Ok(Some(mut leader)) => {
                self.env.sink.catch_up(self.id, &leader.processor.records());
                event!(Info, "partition_led", partition = self.id, term = leader.term);
                self.shared.term.store(leader.term, Ordering::Relaxed);
                self.request_ids = RequestIds::new(leader.term, now);
                self.leader = Some(leader);
                self.handle(Input::StreamsChanged { streams });
                self.publish_stats();
                self.env.output.status_changed();
            }
            Ok(None) => {}
            Err(error) => self.fail(&error.to_string()),
        }
    }

    fn hand_over(&mut self, to: BrokerId) {
        if self.leader.is_none() || to == self.env.leadership.node() {
            return;
        }
        if let Some(cause) = self.log().and_then(LogWriter::failure) {
            event!(Error, "partition_not_handed_over", partition = self.id, cause = quoted(cause));
            return;
        }
        self.write();
        self.flush();
        if let Err(error) = self.env.leadership.hand_over(self.id, to) {
            event!(Error, "partition_not_handed_over", partition = self.id, cause = quoted(error));
            return;
        }
        event!(Info, "partition_handed_over", partition = self.id, to);
        (self.leader, self.compaction) = (None, Compaction::default());
        self.shared.term.store(0, Ordering::Relaxed);
        // These commands were executed, but their results will occur on the new leader.
        let message =
            format!("Partition '{}' moved to broker {to} before the result was available", self.id);
        let response = reply::error(ErrorCode::InternalError, message);
        for responder in std::mem::take(&mut self.requests).into_values() {
            responder.reply(response.clone());
        }
        self.env.output.status_changed();
        self.env.output.handed_over(self.id, to);
    }

    async fn purge_state(&mut self, barrier: &PurgeBarrier) {
        self.written().await;
        self.compaction = Compaction::default();
        barrier.all_paused().await;
        let mut later = Vec::new();
        while let Ok(work) = self.queue.try_recv() {
            match work {
                Request::Remote { .. } => {
                    self.shared.queued_messages.fetch_sub(1, Ordering::Relaxed);
                }
                other => later.push(other),
            }
        }
        let message = format!("Partition '{}' was purged before the result was available", self.id);
        let response = reply::error(ErrorCode::InternalError, message);
        for responder in std::mem::take(&mut self.requests).into_values() {
            responder.reply(response.clone());
        }
        if let Some(leader) = &mut self.leader {
            leader.processor.purge();
        }
        if let Some(snapshot) = self.take_snapshot() {
            self.append(Write::Purge(snapshot), PendingOutput::default());
            self.written().await;
        }
        self.publish_stats();
        barrier.all_purged().await;
        barrier.resume().await;
        if let Some(leader) = &self.leader {
            // Nothing waits for this: a search database that misses the purge is rebuilt.
            drop(self.env.sink.checkpoint(self.id, leader.processor.position()));
        }
        later.into_iter().for_each(|work| self.process(work));
    }

    fn handle(&mut self, input: Input) {
        let Some(mut leader) = self.leader.take() else { return };
        leader.processor.keep_details(self.env.sink.needs_details());
        let now = self.env.clock.now();
        let outputs = &mut self.outputs;
        let handled = catch_unwind(AssertUnwindSafe(move || {
            leader.handle(now, input, outputs);
            leader
        }));
        let leader = match handled {
            Ok(leader) => self.leader.insert(leader),
            Err(panic) => return self.fail(&panic_message(&*panic)),
        };
        if leader.log.is_none() {
            let records = leader.processor.records();
            self.publish(records);
            let mut outputs = std::mem::take(&mut self.outputs);
            outputs.drain(..).for_each(|output| self.emit(output));
            self.outputs = outputs;
        }
    }

    /// Logs the events since the last call. Their outputs are held until the write completes.
    fn write(&mut self) {
        let Some(LeaderState { processor, log: Some(log), crashes, .. }) = &mut self.leader else {
            return;
        };
        let outputs = std::mem::take(&mut self.outputs);
        match processor.history() {
            Ok(history) if !history.is_empty() => {
                let records = processor.records();
                let mut pending = PendingOutput { records, outputs, ..PendingOutput::default() };
                pending.survived = crashes.as_ref().and_then(|guard| guard.take_survived());
                if let Some(snapshot) = &mut self.compaction.snapshot {
                    snapshot.later += 1;
                } else if !self.compaction.is_running && log.wants_snapshot() {
                    let snapshot = self.take_snapshot();
                    pending.checkpoint = snapshot.as_ref().map(|snapshot| snapshot.position);
                    self.compaction = Compaction { is_running: true, snapshot, consumed: None };
                }
                self.append(Write::Events(history), pending);
            }
            // A response without events may still reveal state that is not written yet.
            Ok(_) => match self.unwritten.back_mut() {
                Some(before) => before.outputs.extend(outputs),
                None => outputs.into_iter().for_each(|output| self.emit(output)),
            },
            Err(error) => self.fail(&error.to_string()),
        }
    }

    fn append(&mut self, write: Write, pending: PendingOutput) {
        if let Some(log) = self.log() {
            log.write(Batch { write: Some(write), written: notifier(&self.written) });
            self.unwritten.push_back(pending);
        }
    }

    /// The engine's state; `None` without a log, or if the partition fails.
    fn take_snapshot(&mut self) -> Option<Snapshot> {
        let processor = &mut self.leader.as_mut().filter(|leader| leader.log.is_some())?.processor;
        let position = processor.position();
        let state = processor.snapshot().map_err(|error| self.fail(&error.to_string())).ok()?;
        Some(Snapshot { state, position, later: 0 })
    }

    /// Writes the snapshot if the sinks have consumed its events, or else abandons it.
    fn compact(&mut self, is_consumed: bool) {
        let snapshot = std::mem::take(&mut self.compaction).snapshot;
        if let Some(snapshot) = snapshot.filter(|_| is_consumed) {
            self.compaction.is_running = true;
            let pending = PendingOutput { is_snapshot: true, ..PendingOutput::default() };
            self.append(Write::Snapshot(snapshot), pending);
        }
    }

    /// Waits until the log is written, and releases the pending outputs.
    async fn written(&mut self) {
        while !self.unwritten.is_empty() && self.writes.recv().await.is_some() {
            self.batch_written();
        }
    }

    /// Blocks until the log is written, and releases the pending outputs.
    fn flush(&mut self) {
        if let Some(log) = self.log() {
            log.flush();
        }
        while self.writes.try_recv().is_ok() {
            self.batch_written();
        }
    }

    fn batch_written(&mut self) {
        let pending = self.unwritten.pop_front().unwrap_or_default();
        pending.survived.into_iter().for_each(Survived::written);
        self.publish(pending.records);
        pending.outputs.into_iter().for_each(|output| self.emit(output));
        if let Some(stored) = pending.stored {
            // The caller may have gone away.
            stored.send(Ok(())).unwrap_or_default();
        }
        if let Some(position) = pending.checkpoint {
            self.compaction.consumed = Some(self.env.sink.checkpoint(self.id, position));
        }
        if pending.is_snapshot {
            self.compaction = Compaction::default();
        }
    }

    /// Called before responses are sent, so that a search sees every acknowledged command.
    fn publish(&self, records: Vec<Record>) {
        if !records.is_empty() {
            self.env.sink.publish(self.id, records);
        }
    }

    fn emit(&mut self, output: Output) {
        match output {
            Output::Reply { request, response } => self.respond(request, response),
            Output::ToPartition { to, message } => {
                self.env.output.send_message(self.id, to, message)
            }
            Output::JobsAvailable { job_type } => self.env.output.jobs_available(&job_type),
            Output::PushJob { stream, key, job } => {
                self.env.output.push_job(self.id, stream, key, job);
            }
        }
    }

    fn respond(&mut self, request: RequestId, response: Response) {
        match self.requests.remove(&request.0) {
            Some(responder) => responder.reply(reply::response(self.id, response)),
            // It came to an earlier leader or process, which has responded or lost its connection.
            None if !self.request_ids.has_issued(request) => {}
            None => {
                event!(Error, "answer_without_request", partition = self.id, request = request.0)
            }
        }
    }

    fn fail(&mut self, failure: &str) {
        event!(Error, "partition_died", partition = self.id, cause = quoted(failure));
        self.outputs.clear();
        self.unwritten.clear();
        (self.leader, self.compaction) = (None, Compaction::default());
        self.shared.dead.store(true, Ordering::Relaxed);
        self.shared.stats().failure = Some(failure.to_owned());
        let response = self.unavailable();
        for responder in std::mem::take(&mut self.requests).into_values() {
            responder.reply(response.clone());
        }
        self.env.output.status_changed();
    }

    /// The error response for a partition without an engine.
    fn unavailable(&self) -> bytes::Bytes {
        let id = self.id;
        if self.shared.dead.load(Ordering::Relaxed) {
            let message = format!("Partition '{id}' failed and does not process commands any more");
            return reply::error(ErrorCode::InternalError, message);
        }
        let message = format!("Another broker leads partition '{id}'");
        reply::error(ErrorCode::PartitionLeaderMismatch, message)
    }

    fn publish_stats(&self) {
        let engine = self.leader.as_ref().map(|leader| leader.processor.observe());
        let mut stats = self.shared.stats();
        stats.held_requests = self.requests.len();
        if let Some(engine) = engine {
            stats.update(self.id, engine);
        }
    }
}

fn not_written(partition: PartitionId, reason: &str) -> bytes::Bytes {
    let message =
        format!("Failed to write client request to partition '{partition}', because {reason}");
    reply::error(ErrorCode::ResourceExhausted, message)
}

/// A callback that notifies the task of a written batch. The task may have exited by then.
fn notifier(written: &mpsc::UnboundedSender<()>) -> Written {
    let written = written.clone();
    Box::new(move |_| written.send(()).unwrap_or_default())
}

async fn wait(future: &mut Option<BoxFuture<'static, bool>>) -> bool {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

async fn sleep(until: Option<Instant>) {
    match until {
        Some(until) => sleep_until(until).await,
        None => std::future::pending().await,
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|message| (*message).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a message".to_owned())
}
