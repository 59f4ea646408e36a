//! The job activation actor.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use actix::{Actor, Context, Handler, Supervised};

use super::batch::{command, is_exhausted, read, terms};
use super::gauges::Gauges;
use super::wait::wait;
use crate::jobs::delivery::{ActivatedJob, Delivered, JobDelivery};
use crate::jobs::give_back::{GiveBack, NOT_SENT, Owed, Why};
use crate::jobs::queue::{CallerLeft, JobCaller};
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::shared::{Retire, Shared, ViewChanged};
use crate::submitter::Submitter;
use crate::ticket::{CommandResult, ReplyTo};
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_metrics::polls::{WaitingPolls, Waits};
use beegate_model::{
    ActivateJobs, BrokerId, Command, CommandKind, Key, Millis, PartitionId, Route,
};
use beegate_routing::long_poll::{
    ActivationId, LongPolls, NewPoll, Output, PartitionResponse, PollId, QueueKey, Settings, Share,
};
use beegate_runtime::clock::whole_millis;
use beegate_wire::Address;

/// Kind of this actor.
pub const KIND: &str = "job-activation";

/// How often at most polls whose client went away are cleared out.
const SWEEP: Millis = Millis(1_000);
/// Ids of one life of the actor; answers to an earlier life match nothing.
const IDS_PER_LIFE: u32 = 48;

/// A poll of a client.
#[derive(Debug)]
pub struct Activate {
    /// The request.
    pub poll: ActivateJobs,
    /// The data thread of its client.
    pub thread: usize,
    /// Who gets the jobs. The poll is given up when the client went away.
    pub caller: JobCaller,
}

/// A broker says that jobs became available at a partition that it leads.
#[derive(Clone, Debug)]
pub struct JobsAvailable {
    /// Their type.
    pub job_type: String,
    /// The broker's internal address.
    pub sender: Address,
}

/// Another configuration is in force.
#[derive(Clone, Copy, Debug)]
pub struct Reconfigured;

/// A partition's answer: its jobs, and whether it left some out for size.
struct Answered {
    ask: ActivationId,
    poll: PollId,
    partition: PartitionId,
    outcome: Result<(Activated, bool), GatewayError>,
}

/// Jobs between a broker's answer and a delivery. Those that are left when it is dropped go back.
struct Activated {
    jobs: Vec<ActivatedJob>,
    /// Why they go back.
    why: Why,
    give_back: GiveBack,
}

impl Activated {
    /// Takes the next `count` out.
    fn next(&mut self, count: usize) -> Vec<ActivatedJob> {
        let others = self.jobs.split_off(count.min(self.jobs.len()));
        std::mem::replace(&mut self.jobs, others)
    }
}

impl Drop for Activated {
    fn drop(&mut self) {
        self.give_back.jobs(self.why, self.jobs.iter().map(Owed::from), NOT_SENT);
    }
}

/// What the frontend did with a delivery.
enum Progress {
    /// It keeps `count` of its `of` jobs.
    Taken { poll: PollId, count: usize, of: usize },
    /// It dropped them: the client went away.
    Gone { poll: PollId },
}

/// What outlives restarts of the actor.
pub(super) struct ActivationParts {
    /// The data thread that it runs on.
    pub(super) thread: usize,
    pub(super) mailbox: Mailbox<JobActivation>,
    pub(super) shared: Shared,
    pub(super) submitter: Submitter,
    pub(super) give_back: GiveBack,
    pub(super) gauges: Arc<Gauges>,
    pub(super) waiting: Arc<WaitingPolls>,
}

/// A poll's request and its client.
struct Open {
    request: ActivateJobs,
    thread: usize,
    caller: JobCaller,
    _waits: Waits,
}

/// See the module.
pub struct JobActivation {
    parts: Arc<ActivationParts>,
    polls: LongPolls,
    /// Boxed: ids only grow, which leaves the nodes of a tree half empty.
    open: BTreeMap<PollId, Box<Open>>,
    /// Partitions with a leader, and who that is.
    leaders: BTreeMap<PartitionId, BrokerId>,
    /// Whether there is a reason for a sweep.
    callers_left: bool,
    next_sweep: Millis,
    alarm: Alarm,
}

fn settings(config: &Config) -> Settings {
    Settings {
        probe_interval: Millis(whole_millis(config.long_polling.probe_timeout)),
        polls_per_queue: config.limits.polls_per_job_type,
        overload_ends_polls: config.compatibility.exact,
    }
}

impl JobActivation {
    pub(super) fn new(parts: Arc<ActivationParts>) -> Self {
        let life = parts.gauges.lives.fetch_add(1, Relaxed);
        let settings = settings(&parts.shared.config());
        let polls = LongPolls::with_ids_from(settings, life << IDS_PER_LIFE);
        let mut actor = Self {
            polls,
            open: BTreeMap::new(),
            leaders: BTreeMap::new(),
            callers_left: false,
            next_sweep: Millis(0),
            alarm: Alarm::default(),
            parts,
        };
        let asked = actor.take_over_partitions();
        debug_assert!(asked.is_empty(), "without polls nothing is asked");
        actor
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    /// Reads which partitions have a leader.
    fn take_over_partitions(&mut self) -> Vec<Output> {
        let view = self.parts.shared.view();
        let led = view.partitions.iter().filter_map(|known| Some((known.id, known.leader?)));
        let leaders: BTreeMap<_, _> = led.collect();
        drop(view);
        let mut out = Vec::new();
        if leaders == self.leaders {
            return out;
        }
        let now = self.now();
        let before = std::mem::replace(&mut self.leaders, leaders);
        if !before.keys().eq(self.leaders.keys()) {
            self.polls.set_partitions(self.leaders.keys().copied().collect(), now, &mut out);
        }
        let has_changed = |(partition, leader): &(&PartitionId, &BrokerId)| {
            before.get(partition).is_some_and(|known| known != *leader)
        };
        let changed = self.leaders.iter().filter(has_changed);
        let changed: Vec<PartitionId> = changed.map(|(partition, _)| *partition).collect();
        self.polls.leaders_changed(&changed, now, &mut out);
        out
    }

    /// The partitions that the broker at this internal address leads, as far as is known.
    fn led_by(&self, address: &Address) -> Vec<PartitionId> {
        let (view, address) = (self.parts.shared.view(), address.to_string());
        let sender = view.brokers.iter().find(|broker| broker.internal_address == address);
        let led =
            self.leaders.iter().filter(|(_, leader)| sender.is_some_and(|s| s.id == **leader));
        led.map(|(partition, _)| *partition).collect()
    }

    fn arrive(&mut self, activate: Activate) -> Vec<Output> {
        let Activate { poll: request, thread, caller } = activate;
        let mut out = Vec::new();
        self.parts.gauges.polls.fetch_add(1, Relaxed);
        if self.parts.gauges.retired.load(Relaxed) {
            // As if there were no jobs: the worker asks again, and by then elsewhere.
            caller.complete();
            return out;
        }
        let config = self.parts.shared.config();
        let queue = QueueKey::new(&request.job_type, &request.tenant_ids);
        let wait = wait(&config.long_polling, request.request_timeout_ms);
        let new = NewPoll { queue, terms: terms(&request), max_jobs: request.max_jobs, wait };
        match self.polls.arrive(new, self.now(), &mut out) {
            Ok(id) => {
                let _waits = self.parts.waiting.enter(&request.job_type);
                self.open.insert(id, Box::new(Open { request, thread, caller, _waits }));
            }
            Err(full) => caller.fail(GatewayError::Overloaded {
                limit: "limits.polls_per_job_type",
                detail: format!("job type '{}': {full}", request.job_type),
            }),
        }
        out
    }

    /// Does what the scheduler decided, and sets the timer it needs.
    fn carry_out(&mut self, out: Vec<Output>, context: &mut Context<Self>) {
        self.carry_out_on(None, out, context);
    }

    /// The same with questions going out on this `thread`, if one is given.
    fn carry_out_on(
        &mut self,
        thread: Option<usize>,
        mut out: Vec<Output>,
        context: &mut Context<Self>,
    ) {
        while !out.is_empty() {
            for output in std::mem::take(&mut out) {
                self.carry_out_one(output, thread, &mut out);
            }
        }
        let gauges = &self.parts.gauges;
        gauges.waiting.store(self.open.len() as u64, Relaxed);
        gauges.asking.store(self.polls.activations_in_flight() as u64, Relaxed);
        self.set_timer(context);
    }

    fn carry_out_one(&mut self, output: Output, thread: Option<usize>, out: &mut Vec<Output>) {
        match output {
            Output::Activate { activation: ask, poll, partition, max_jobs } => {
                let open = self.open.get(&poll).filter(|open| !open.caller.is_gone());
                match open {
                    Some(open) => {
                        let thread = thread.unwrap_or(open.thread);
                        self.ask(ask, poll, &open.request, partition, max_jobs, thread);
                    }
                    None => self.withdraw(ask, poll, out),
                }
            }
            Output::Complete { poll } => {
                if let Some(open) = self.end(poll) {
                    open.caller.complete();
                }
            }
            Output::Exhausted { poll } => match self.end(poll) {
                // Without long polling the JVM gateway does not tell either (command-api §4.2).
                Some(open) if !self.parts.shared.config().long_polling.enabled => {
                    open.caller.complete()
                }
                Some(Open { request, caller, .. }) => {
                    caller.fail(GatewayError::JobsExhausted { job_type: request.job_type });
                }
                None => {}
            },
        }
    }

    fn end(&mut self, poll: PollId) -> Option<Open> {
        self.open.remove(&poll).map(|open| *open)
    }

    /// The client is gone: its question is not sent, another poll may have its turn.
    fn withdraw(&mut self, ask: ActivationId, poll: PollId, out: &mut Vec<Output>) {
        let now = self.now();
        self.open.remove(&poll);
        self.polls.cancel(poll, now, out);
        self.polls.responded(ask, PartitionResponse::NotSent, now, out);
    }

    fn ask(
        &self,
        ask: ActivationId,
        poll: PollId,
        request: &ActivateJobs,
        partition: PartitionId,
        max_jobs: i32,
        thread: usize,
    ) {
        let (value, authorization) = command(request, max_jobs);
        self.parts.gauges.asked.fetch_add(1, Relaxed);
        self.parts.mailbox.cell().sent();
        let command = Command {
            kind: CommandKind::ActivateJobs,
            key: Key::NONE,
            route: Route::Partition(partition),
            operation_reference: None,
            value,
            authorization,
            transport_retry: false,
            timeout: None,
        };
        let (mailbox, give_back) = (self.parts.mailbox.clone(), self.parts.give_back.clone());
        let answered = move |answer: CommandResult| {
            let activated =
                |(jobs, truncated)| (Activated { jobs, why: Why::Late, give_back }, truncated);
            let outcome = answer.and_then(|reply| read(&reply)).map(activated);
            mailbox.send(Answered { ask, poll, partition, outcome });
        };
        self.parts.submitter.submit_on(thread, command, ReplyTo::Callback(Box::new(answered)));
    }

    fn answered(&mut self, answered: Answered) -> Vec<Output> {
        let Answered { ask, poll, partition, outcome } = answered;
        let now = self.now();
        let mut out = Vec::new();
        match outcome {
            Ok((mut jobs, truncated)) => {
                jobs.why = Why::NotSent;
                let answer = PartitionResponse::Jobs { count: jobs.jobs.len(), truncated };
                let shares = self.polls.responded(ask, answer, now, &mut out);
                self.distribute(jobs, &shares);
            }
            Err(error @ GatewayError::Rejected { .. }) => {
                self.polls.responded(ask, PartitionResponse::Rejected, now, &mut out);
                if let Some(open) = self.open.remove(&poll) {
                    open.caller.fail(error);
                }
            }
            Err(error) => {
                log::debug!(
                    "event=partition_did_not_activate partition={partition} cause=\"{error}\""
                );
                let exhausted = is_exhausted(&error);
                self.polls.responded(ask, PartitionResponse::Failed { exhausted }, now, &mut out);
            }
        }
        out
    }

    /// Each poll gets its share, in order; what is left goes back.
    fn distribute(&mut self, mut jobs: Activated, shares: &[Share]) {
        for Share { poll, count } in shares {
            if let Some(open) = self.open.get_mut(poll) {
                deliver(&self.parts, *poll, open, jobs.next(*count));
            }
        }
    }

    fn progressed(&mut self, progress: Progress) -> Vec<Output> {
        let now = self.now();
        let mut out = Vec::new();
        match progress {
            Progress::Taken { poll, count, of } => {
                self.polls.taken(poll, count, of, now, &mut out);
            }
            Progress::Gone { poll } => {
                self.open.remove(&poll);
                self.polls.cancel(poll, now, &mut out);
            }
        }
        out
    }

    /// Forgets polls whose client went away while they waited.
    fn sweep(&mut self, now: Millis, out: &mut Vec<Output>) {
        if now < self.next_sweep || !std::mem::take(&mut self.callers_left) {
            return;
        }
        self.next_sweep = now + SWEEP;
        let gone = self.open.iter().filter(|(_, open)| open.caller.is_gone());
        let gone: Vec<PollId> = gone.map(|(poll, _)| *poll).collect();
        for poll in gone {
            self.open.remove(&poll);
            self.polls.cancel(poll, now, out);
        }
    }

    fn set_timer(&mut self, context: &mut Context<Self>) {
        let sweep = Some(self.next_sweep).filter(|_| self.callers_left);
        if let Some(due) = self.polls.next_deadline().into_iter().chain(sweep).min() {
            self.alarm.set_by(due, self.parts.shared.clock(), context, Self::due);
        }
    }

    fn due(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        let now = self.now();
        let mut out = Vec::new();
        self.sweep(now, &mut out);
        self.polls.handle_timeout(now, &mut out);
        // Such questions seldom bring jobs, so no other thread is woken for them.
        self.carry_out_on(Some(self.parts.thread), out, context);
    }
}

/// Sends jobs to the client of a poll.
fn deliver(parts: &Arc<ActivationParts>, poll: PollId, open: &mut Open, jobs: Vec<ActivatedJob>) {
    let owed: Arc<[Owed]> = jobs.iter().map(Owed::from).collect();
    let (parts, mailbox) = (parts.clone(), parts.mailbox.clone());
    let on_unconfirmed = parts.give_back.on_unconfirmed(owed.clone());
    let settle = Box::new(move |delivered| settle(&parts, poll, &owed, delivered));
    let of = jobs.len();
    let taken = Box::new(move |count| mailbox.send(Progress::Taken { poll, count, of }));
    let delivery = JobDelivery::new(jobs, settle).with_on_taken(taken);
    open.caller.send(delivery.with_on_unconfirmed(on_unconfirmed));
    open.caller.may_end_early();
}

/// What became of a delivery: gives back what is owed, and ends the poll of a client that is gone.
/// Runs on the frontend's thread.
fn settle(parts: &ActivationParts, poll: PollId, owed: &[Owed], delivered: Delivered) {
    let count = match delivered {
        Delivered::All => owed.len(),
        Delivered::Except { returned, reason } => {
            // The JVM gateway has one reason and takes no retry (gateway-behaviour §8.1).
            let exact = parts.shared.config().compatibility.exact;
            let count = owed.len().saturating_sub(returned.len());
            for one in returned {
                let Some(job) = owed.get(one.index).map(|job| job.clone().after(one.pause)) else {
                    continue;
                };
                match one.fault.as_ref().filter(|_| !exact) {
                    Some(fault) => parts.give_back.jobs(Why::TooLarge, [job.charged()], fault),
                    None => parts.give_back.jobs(Why::NoRoom, [job], &reason),
                }
            }
            count
        }
        Delivered::Nothing => {
            parts.give_back.jobs(Why::NotSent, owed.iter().cloned(), NOT_SENT);
            parts.mailbox.send(Progress::Gone { poll });
            0
        }
    };
    parts.gauges.delivered_jobs.fetch_add(count as u64, Relaxed);
}

impl Actor for JobActivation {
    type Context = Context<Self>;
}

impl Supervised for JobActivation {
    /// Drops every poll, which tells the clients that got nothing yet, and starts anew.
    fn restarting(&mut self, _: &mut Self::Context) {
        *self = Self::new(self.parts.clone());
    }
}

impl Handler<Mail<Activate>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<Activate>, context: &mut Self::Context) {
        let out = self.arrive(mail.open());
        self.carry_out(out, context);
    }
}

impl Handler<Mail<Answered>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<Answered>, context: &mut Self::Context) {
        let out = self.answered(mail.open());
        self.carry_out(out, context);
    }
}

impl Handler<Mail<Progress>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<Progress>, context: &mut Self::Context) {
        let out = self.progressed(mail.open());
        self.carry_out(out, context);
    }
}

impl Handler<Mail<JobsAvailable>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<JobsAvailable>, context: &mut Self::Context) {
        let JobsAvailable { job_type, sender } = mail.open();
        self.parts.gauges.notifications.fetch_add(1, Relaxed);
        let mut out = Vec::new();
        self.polls.notified(&job_type, &self.led_by(&sender), self.now(), &mut out);
        self.carry_out(out, context);
    }
}

impl Handler<Mail<ViewChanged>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<ViewChanged>, context: &mut Self::Context) {
        let ViewChanged = mail.open();
        let out = self.take_over_partitions();
        self.carry_out(out, context);
    }
}

impl Handler<Mail<Reconfigured>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<Reconfigured>, _: &mut Self::Context) {
        let Reconfigured = mail.open();
        self.polls.set_settings(settings(&self.parts.shared.config()));
    }
}

impl Handler<Mail<CallerLeft>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<CallerLeft>, context: &mut Self::Context) {
        let CallerLeft = mail.open();
        self.callers_left = true;
        self.set_timer(context);
    }
}

impl Handler<Mail<Retire>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<Retire>, context: &mut Self::Context) {
        let Retire { for_good } = mail.open();
        self.parts.gauges.retired.fetch_or(for_good, Relaxed);
        let now = self.now();
        let mut out = Vec::new();
        for (poll, open) in std::mem::take(&mut self.open) {
            open.caller.complete();
            self.polls.cancel(poll, now, &mut out);
        }
        self.carry_out(out, context);
    }
}
