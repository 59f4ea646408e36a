//! What runs a partition: takes work from its queue, has the engine do it, and lets out what comes of it.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::{Barrier, mpsc};
use tokio::time::{Instant, sleep_until};

use super::{Engines, Partition, Request, Shared, Submission, exhausted, finishes_work};
use crate::engine::{Input, JobStream, Output, Record, RequestId, Response};
use crate::hub::Hub;
use crate::journal::{Batch, Journal};
use crate::led::{LeadError, Led, Processor};
use crate::limits::Limits;
use crate::time::Time;
use crate::{reply, siblings};
use beegate_model::{BrokerId, ErrorCode, Millis, PartitionId};
use beegate_net::Responder;
use beegate_runtime::task;

/// Inputs handled before other tasks get a turn.
const BATCH: usize = 128;
/// Pause when a tick did not move the next due time on.
const TICK_PAUSE: Duration = Duration::from_millis(5);
/// Least time between two publications of the engine's counts.
const STATS_INTERVAL: Duration = Duration::from_millis(100);

/// Runs the engine of one partition.
pub struct PartitionTask<P> {
    id: PartitionId,
    limits: Limits,
    clock: Time,
    queue: mpsc::UnboundedReceiver<Request>,
    /// None once it panicked, and while another broker leads.
    led: Option<Led<P>>,
    engines: Engines<P>,
    requests: BTreeMap<u64, Responder>,
    /// Lower numbers are of earlier processes, whose clients were told that it ended.
    first_request: u64,
    next_request: u64,
    hub: Arc<Hub>,
    shared: Arc<Shared>,
    outputs: Vec<Output>,
    written: mpsc::UnboundedSender<()>,
    writes: mpsc::UnboundedReceiver<()>,
    /// What waits for each batch on its way to the journal, oldest first.
    unwritten: VecDeque<Waiting>,
    purge: Option<Arc<Barrier>>,
}

/// What a batch brought about.
#[derive(Debug, Default)]
struct Waiting {
    records: Vec<Record>,
    outputs: Vec<Output>,
}

impl<P: Processor> PartitionTask<P> {
    /// A partition and the task that runs it; it leads the partition, if that is this broker's turn.
    ///
    /// # Errors
    /// This broker leads it, but cannot read what it did so far.
    pub fn new(
        id: PartitionId,
        engines: Engines<P>,
        limits: Limits,
        hub: Arc<Hub>,
    ) -> Result<(Partition, Self), LeadError> {
        let (work, queue) = mpsc::unbounded_channel();
        let shared = Arc::new(Shared::default());
        shared.command_limit.store(limits.queued_commands, Ordering::Relaxed);
        let partition = Partition { id, limits, work, shared: Arc::clone(&shared) };
        let (written, writes) = mpsc::unbounded_channel();
        let clock = hub.time().clone();
        let mut led = Led::take(id, engines(id), hub.leadership(), clock.now())?;
        if let Some(Led { processor, .. }) = &mut led {
            let again = processor.records();
            let all = (!hub.is_known(id)).then(|| {
                processor.record_all(clock.now());
                processor.records()
            });
            hub.restored(id, again, all);
        }
        let first_request = first_request(clock.now());
        shared.term.store(led.as_ref().map_or(0, |led| led.term), Ordering::Relaxed);
        let task = Self {
            id,
            limits,
            clock,
            queue,
            first_request,
            next_request: first_request,
            led,
            engines,
            requests: BTreeMap::new(),
            hub,
            shared,
            outputs: Vec::new(),
            written,
            writes,
            unwritten: VecDeque::new(),
            purge: None,
        };
        // What it was led with is there before the first input.
        task.publish_stats();
        Ok((partition, task))
    }

    /// Runs until every [`Partition`] handle is gone.
    pub async fn run(mut self) {
        let mut batch = Vec::with_capacity(BATCH);
        let mut stats_due: Option<Instant> = None;
        let mut pause = Duration::ZERO;
        loop {
            while self.hub.is_behind() {
                tokio::time::sleep(TICK_PAUSE).await;
            }
            let due = self.due();
            let wake = due.map(|due| Instant::now() + self.clock.until(due).max(pause));
            tokio::select! {
                biased;
                count = self.queue.recv_many(&mut batch, BATCH) => {
                    if count == 0 {
                        return;
                    }
                }
                Some(()) = self.writes.recv() => self.batch_written(),
                () = sleep(wake) => {}
                () = sleep(stats_due) => {}
            }
            let ticks = self.due().is_some_and(|due| due <= self.clock.now());
            if ticks || !batch.is_empty() {
                stats_due.get_or_insert_with(|| Instant::now() + STATS_INTERVAL);
            }
            for work in batch.drain(..) {
                self.process(work);
            }
            // Also under constant load, when the sleep above never ends.
            pause = self.tick();
            self.write();
            if let Some(barrier) = self.purge.take() {
                self.forget_all(&barrier).await;
            }
            if stats_due.is_some_and(|due| due <= Instant::now()) {
                self.publish_stats();
                stats_due = None;
            }
            tokio::task::yield_now().await;
        }
    }

    fn due(&self) -> Option<Millis> {
        self.led.as_ref().and_then(|led| led.processor.next_due())
    }

    /// Ticks if it is due; gives the least time to wait for the next one.
    fn tick(&mut self) -> Duration {
        let Some(due) = self.due().filter(|due| *due <= self.clock.now()) else {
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
            Request::PushFailed(key) => self.handle(Input::PushFailed { key }),
            Request::Streams(streams) => self.handle(Input::StreamsChanged { streams }),
            Request::ClusterWide(all) => self.handle(Input::ClusterWide(all)),
            Request::Lead(streams) => self.lead(streams),
            Request::HandOver(to) => self.hand_over(to),
            Request::Wake => {}
            Request::Purge(barrier) => self.purge = Some(barrier),
        }
    }

    fn command(&mut self, submission: Submission) {
        let Submission { mut input, responder } = submission;
        self.shared.queued_commands.fetch_sub(1, Ordering::Relaxed);
        self.shared.queued_bytes.fetch_sub(input.value.len(), Ordering::Relaxed);
        if self.led.is_none() {
            return responder.reply(self.absent());
        }
        if self.requests.len() >= self.limits.held_requests && !finishes_work(&input) {
            self.shared.stats().refused += 1;
            return responder.reply(exhausted(self.id, "request"));
        }
        let journal = self.led.as_ref().and_then(|led| led.journal.as_ref());
        if let Some(reason) = journal.and_then(Journal::refusal) {
            self.shared.stats().refused += 1;
            return responder.reply(not_written(self.id, &reason));
        }
        let request = self.next_request;
        self.next_request += 1;
        input.request = RequestId(request);
        self.requests.insert(request, responder);
        self.handle(Input::Command(input));
        if let Some(held) = self.requests.get_mut(&request) {
            held.hold();
        }
        self.shared.stats().commands += 1;
    }

    fn lead(&mut self, streams: Vec<JobStream>) {
        if self.led.is_some() || self.shared.dead.load(Ordering::Relaxed) {
            return;
        }
        match Led::take(self.id, (self.engines)(self.id), self.hub.leadership(), self.clock.now()) {
            Ok(Some(led)) => {
                log::info!("event=partition_led partition={} term={}", self.id, led.term);
                self.shared.term.store(led.term, Ordering::Relaxed);
                self.led = Some(led);
                self.handle(Input::StreamsChanged { streams });
                self.publish_stats();
                self.hub.partitions_changed();
            }
            Ok(None) => {}
            Err(error) => self.die(&error.to_string()),
        }
    }

    fn hand_over(&mut self, to: BrokerId) {
        if self.led.is_none() || to == self.hub.leadership().node() {
            return;
        }
        self.write();
        self.flush();
        if let Err(error) = self.hub.leadership().hand_over(self.id, to) {
            log::error!("event=partition_not_handed_over partition={} cause=\"{error}\"", self.id);
            return;
        }
        log::info!("event=partition_handed_over partition={} to={to}", self.id);
        self.led = None;
        self.shared.term.store(0, Ordering::Relaxed);
        // They were executed: what they wait for will happen elsewhere.
        let text =
            format!("Partition '{}' moved to broker {to} before the result was there", self.id);
        let answer = reply::error(ErrorCode::InternalError, text);
        for responder in std::mem::take(&mut self.requests).into_values() {
            responder.reply(answer.clone());
        }
        self.hub.partitions_changed();
        task::spawn(siblings::tell(Arc::clone(&self.hub), self.id, to));
    }

    async fn forget_all(&mut self, barrier: &Barrier) {
        barrier.wait().await;
        let mut later = Vec::new();
        while let Ok(work) = self.queue.try_recv() {
            match work {
                Request::Remote { .. } => {
                    self.shared.queued_messages.fetch_sub(1, Ordering::Relaxed);
                }
                other => later.push(other),
            }
        }
        self.flush();
        let text = format!("Partition '{}' was purged before the result was there", self.id);
        let answer = reply::error(ErrorCode::InternalError, text);
        for responder in std::mem::take(&mut self.requests).into_values() {
            responder.reply(answer.clone());
        }
        if let Some(led) = &mut self.led {
            led.processor.purge();
            self.write_snapshot();
        }
        self.publish_stats();
        barrier.wait().await;
        later.into_iter().for_each(|work| self.process(work));
    }

    fn handle(&mut self, input: Input) {
        let Some(mut led) = self.led.take() else { return };
        let (now, outputs) = (self.clock.now(), &mut self.outputs);
        let handled = catch_unwind(AssertUnwindSafe(move || {
            led.processor.handle(now, input, outputs);
            led
        }));
        let led = match handled {
            Ok(led) => self.led.insert(led),
            Err(panic) => return self.die(&panic_text(&*panic)),
        };
        if led.journal.is_none() {
            let records = led.processor.records();
            self.tell(records);
            let mut outputs = std::mem::take(&mut self.outputs);
            outputs.drain(..).for_each(|output| self.emit(output));
            self.outputs = outputs;
        }
    }

    /// Has the journal keep what happened since the last call; what came of it waits for that.
    fn write(&mut self) {
        let Some(Led { processor, journal: Some(journal), .. }) = &mut self.led else { return };
        let outputs = std::mem::take(&mut self.outputs);
        match processor.history() {
            Ok(history) if !history.is_empty() => {
                let written = told(&self.written);
                journal.write(Batch { history, snapshot: None, written });
                self.unwritten.push_back(Waiting { records: processor.records(), outputs });
                // What exporters still wait for can only be told again from the history.
                if self.hub.is_exported() && journal.wants_snapshot() {
                    self.write_snapshot();
                }
            }
            // An answer may tell of something that is not written yet.
            Ok(_) => match self.unwritten.back_mut() {
                Some(before) => before.outputs.extend(outputs),
                None => outputs.into_iter().for_each(|output| self.emit(output)),
            },
            Err(error) => self.die(&error.to_string()),
        }
    }

    /// Has the journal keep all that is known in place of what happened. Searches must have heard of that
    /// before, for nobody can tell them again.
    fn write_snapshot(&mut self) {
        self.flush();
        self.hub.flush();
        let Some(Led { processor, journal: Some(journal), .. }) = &self.led else { return };
        match processor.snapshot() {
            Ok(snapshot) => {
                let (history, written) = (Vec::new(), told(&self.written));
                journal.write(Batch { history, snapshot: Some(snapshot), written });
                self.unwritten.push_back(Waiting::default());
            }
            Err(error) => self.die(&error.to_string()),
        }
    }

    /// Waits until the journal has everything, and lets what waited for that go.
    fn flush(&mut self) {
        if let Some(journal) = self.led.as_ref().and_then(|led| led.journal.as_ref()) {
            journal.flush();
        }
        while self.writes.try_recv().is_ok() {
            self.batch_written();
        }
    }

    fn batch_written(&mut self) {
        let Waiting { records, outputs } = self.unwritten.pop_front().unwrap_or_default();
        self.tell(records);
        outputs.into_iter().for_each(|output| self.emit(output));
    }

    /// Searches know of something before who asked for it does.
    fn tell(&self, records: Vec<Record>) {
        if !records.is_empty() {
            self.hub.happened(self.id, records);
        }
    }

    fn emit(&mut self, output: Output) {
        match output {
            Output::Reply { request, response } => self.answer(request, response),
            Output::ToPartition { to, message } => {
                siblings::deliver(&self.hub, self.id, to, message);
            }
            Output::JobsAvailable { job_type } => self.hub.jobs_available(&job_type),
            Output::PushJob { stream, key, job } => {
                self.hub.push_job(self.id, stream, key, job);
            }
        }
    }

    fn answer(&mut self, request: RequestId, response: Response) {
        match self.requests.remove(&request.0) {
            Some(responder) => responder.reply(reply::response(self.id, response)),
            None if request.0 < self.first_request => {}
            None => log::error!(
                "event=answer_without_request partition={} request={}",
                self.id,
                request.0
            ),
        }
    }

    fn die(&mut self, failure: &str) {
        log::error!("event=partition_died partition={} cause=\"{failure}\"", self.id);
        self.outputs.clear();
        self.unwritten.clear();
        self.shared.dead.store(true, Ordering::Relaxed);
        self.shared.stats().failure = Some(failure.to_owned());
        let answer = self.absent();
        for responder in std::mem::take(&mut self.requests).into_values() {
            responder.reply(answer.clone());
        }
        self.hub.partitions_changed();
    }

    /// Why there is no engine.
    fn absent(&self) -> bytes::Bytes {
        let id = self.id;
        if self.shared.dead.load(Ordering::Relaxed) {
            let text = format!("Partition '{id}' failed and does not process commands any more");
            return reply::error(ErrorCode::InternalError, text);
        }
        let text = format!("Another broker leads partition '{id}'");
        reply::error(ErrorCode::PartitionLeaderMismatch, text)
    }

    fn publish_stats(&self) {
        let engine = self.led.as_ref().map(|led| led.processor.observe());
        let mut stats = self.shared.stats();
        stats.held_requests = self.requests.len();
        if let Some(engine) = engine {
            stats.engine = engine;
        }
    }
}

fn not_written(partition: PartitionId, reason: &str) -> bytes::Bytes {
    let text = format!(
        "Failed to write client request to partition '{partition}', because its journal cannot be \
         written: {reason}"
    );
    reply::error(ErrorCode::ResourceExhausted, text)
}

/// No process that begins later gives a number that this one gives.
fn first_request(now: Millis) -> u64 {
    u64::try_from(now.0).unwrap_or_default() << 20
}

/// Tells the partition that a batch is written; it may have ended meanwhile.
fn told(written: &mpsc::UnboundedSender<()>) -> Box<dyn FnOnce() + Send> {
    let written = written.clone();
    Box::new(move || written.send(()).unwrap_or_default())
}

async fn sleep(until: Option<Instant>) {
    match until {
        Some(until) => sleep_until(until).await,
        None => std::future::pending().await,
    }
}

fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without text".to_owned())
}
