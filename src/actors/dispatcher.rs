//! Routes each command to the leader of its partition, and decides whether to retry a failure.
//!
//! Frontend → **dispatcher** → leader connection. It reads the cluster view and never blocks.
//! Commands between two attempts wait in one queue with one timer. The rules are in
//! [`routing`](beegate_routing).
//!
//! Each data thread has its own dispatcher and leader connections, so no command leaves its thread.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use actix::{Actor, AsyncContext, Context, Handler, Supervised};
use rand::Rng as _;
use serde::Serialize;

use crate::leader::{self, Connector, LeaderHandle, Pool, Transmit};
use crate::runtime::alarm::Alarm;
use crate::runtime::cell::Observe;
use crate::runtime::loop_lag::LoopLag;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::DISPATCHER;
use crate::runtime::spawner::of_thread;
use crate::runtime::supervise;
use crate::shared::{Shared, ViewChanged};
use crate::ticket::{Holder, Ticket};
use beegate_error::GatewayError;
use beegate_model::{ClusterView, CommandKind, PartitionId};
use beegate_routing::{CircuitBreaker, Dequeued, Next, QueueTime, RetryQueue, Router};
use beegate_runtime::clock::{instant, iso_duration};
use beegate_runtime::random;

/// The kind of this actor.
pub const KIND: &str = Holder::Dispatcher.name();

/// How often abandoned commands are removed from the retry queue.
const SWEEP: Duration = Duration::from_secs(1);

/// A command to route.
#[derive(Debug)]
pub struct Dispatch(pub Ticket);

/// A command that a leader connection returned because it may be retried.
#[derive(Debug)]
pub struct Bounced {
    /// The command.
    pub ticket: Ticket,
    /// Why this attempt failed.
    pub error: GatewayError,
}

/// The state that survives restarts of the dispatcher.
#[derive(Clone)]
struct DispatcherParts {
    /// Its data thread.
    thread: usize,
    mailbox: Mailbox<Dispatcher>,
    shared: Shared,
    connector: Connector,
    pool: Pool,
    router: Arc<Router>,
    gauges: Arc<Gauges>,
}

#[derive(Debug)]
struct Gauges {
    /// Shared by all threads.
    router: Arc<Router>,
    dispatched: AtomicU64,
    retried: AtomicU64,
    moved: AtomicU64,
    refused: AtomicU64,
    retries: AtomicU64,
}

/// What a dispatcher publishes.
#[derive(Debug, Serialize)]
struct DispatcherStatus {
    dispatched: u64,
    retried_same_partition: u64,
    moved_to_next_partition: u64,
    refused: u64,
    waiting_for_retry: u64,
    round_robin_picks: u64,
    creation_picks: u64,
}

impl Observe for Gauges {
    type Status = DispatcherStatus;

    fn observe(&self) -> DispatcherStatus {
        let read = |counter: &AtomicU64| counter.load(Relaxed);
        let (shared, creation) = self.router.picks();
        DispatcherStatus {
            dispatched: read(&self.dispatched),
            retried_same_partition: read(&self.retried),
            moved_to_next_partition: read(&self.moved),
            refused: read(&self.refused),
            waiting_for_retry: read(&self.retries),
            round_robin_picks: shared,
            creation_picks: creation,
        }
    }
}

/// The dispatcher of one data thread.
pub struct Dispatcher {
    parts: DispatcherParts,
    leaders: BTreeMap<PartitionId, Rc<LeaderHandle>>,
    queue: QueueTime,
    lag: LoopLag,
    retries: RetryQueue<Ticket>,
    /// Whether a sweep is scheduled.
    sweeping: bool,
    alarm: Alarm,
}

/// Starts a dispatcher on each data thread. Dispatchers start the leader connections.
#[must_use]
pub fn start(shared: &Shared, connector: &Connector) -> Vec<Mailbox<Dispatcher>> {
    // A single gateway starts at partition 1, like the JVM gateway; in a fleet, at a random one.
    let turn = match shared.config().fleet.cluster_id.is_empty() {
        true => 0,
        false => u64::from(random::rng().next_u32()),
    };
    let router = Arc::new(Router::starting_at(turn));
    let start = |thread| {
        let zero = || AtomicU64::new(0);
        let gauges = Arc::new(Gauges {
            router: Arc::clone(&router),
            dispatched: zero(),
            retried: zero(),
            moved: zero(),
            refused: zero(),
            retries: zero(),
        });
        let cell = shared.register(KIND, &of_thread(thread), Arc::<Gauges>::clone(&gauges));
        let supervision = shared.supervision(DISPATCHER);
        let (shared, connector) = (shared.clone(), connector.clone());
        let router = Arc::clone(&router);
        let executor = shared.spawner().nth(thread).clone();
        supervise::start(&executor, cell, supervision, move |mailbox| {
            let pool = Pool::default();
            Dispatcher::new(DispatcherParts {
                thread,
                mailbox,
                shared,
                connector,
                pool,
                router,
                gauges,
            })
        })
    };
    (0..shared.spawner().data_threads()).map(start).collect()
}

impl Dispatcher {
    fn new(parts: DispatcherParts) -> Self {
        Self {
            parts,
            leaders: BTreeMap::new(),
            queue: QueueTime::default(),
            lag: LoopLag::default(),
            retries: RetryQueue::default(),
            sweeping: false,
            alarm: Alarm::default(),
        }
    }

    #[cfg(test)]
    pub(super) fn leaders(&self) -> impl Iterator<Item = &Mailbox<leader::LeaderConnection>> {
        self.leaders.values().map(|leader| &leader.mailbox)
    }

    fn choose(&mut self, mut ticket: Ticket, context: &mut Context<Self>) {
        self.parts.gauges.dispatched.fetch_add(1, Relaxed);
        let (shared, at) = (&self.parts.shared, instant());
        // It also waited in its socket for this thread.
        let (kind, waited) = (ticket.command().kind, ticket.waited(at).max(self.lag.measure(at)));
        let passed = shared.leave_queue(&mut self.queue, kind, waited, shared.clock().at(at));
        if let Err(error) = passed {
            return self.refuse(ticket, error);
        }
        let (leaders, now) = (&self.leaders, shared.clock().at(at));
        let admits =
            |partition| leaders.get(&partition).is_none_or(|leader| leader.breaker.admits(now));
        let chosen = self.parts.router.choose(ticket.command(), &self.parts.shared.view(), admits);
        match chosen {
            Ok(choice) => {
                *ticket.candidates_mut() = choice.candidates;
                self.transmit(ticket, choice.partition, context);
            }
            Err(error) => self.refuse(ticket, error),
        }
    }

    /// Sends a command to the partition's leader connection, or queues it until there is a leader.
    fn transmit(
        &mut self,
        mut ticket: Ticket,
        partition: PartitionId,
        context: &mut Context<Self>,
    ) {
        ticket.route_to(partition);
        let view = self.parts.shared.view();
        if !view.has_leader(partition) {
            return self.without_leader(ticket, partition, context);
        }
        if let Err(error) = ticket.adapt_to_leader(&view) {
            return self.refuse(ticket, error);
        }
        let leader = Rc::clone(self.leader(partition));
        if ticket.command().kind == CommandKind::ActivateJobs && self.should_skip(&leader, &view) {
            let error = unresponsive_leader(partition, &leader.breaker);
            return self.after(ticket, error, context);
        }
        if let Err(error) = ticket.hold_partition(&leader.budget, &leader.throttle) {
            return self.after(ticket, of_partition(error, partition), context);
        }
        ticket.held_by(Holder::LeaderConnection);
        ticket.queue(instant());
        self.parts.mailbox.cell().sent();
        leader.mailbox.send(Transmit(ticket));
    }

    /// Whether a poll skips a partition because its leader is unresponsive while another one is
    /// healthy. Otherwise the poll would wait for it instead of trying the next partition.
    fn should_skip(&self, leader: &LeaderHandle, view: &ClusterView) -> bool {
        if leader.breaker.is_healthy() || leader.breaker.admits(self.parts.shared.clock().now()) {
            return false;
        }
        self.leaders.iter().any(|(id, other)| other.breaker.is_healthy() && view.has_leader(*id))
    }

    fn without_leader(
        &mut self,
        ticket: Ticket,
        partition: PartitionId,
        context: &mut Context<Self>,
    ) {
        let known = self.parts.shared.view().partition(partition.0.into()).is_some();
        let error = if known {
            leader::no_leader(partition)
        } else {
            // The partition id is only a guess.
            GatewayError::Connect { detail: "no remote address found".to_owned() }
        };
        if ticket.after_failure(&error) == Next::Retry {
            let deadline = ticket.deadline();
            self.retries.park(ticket, partition, deadline);
            self.arm(context);
        } else {
            self.after(ticket, error, context);
        }
    }

    fn after(&mut self, mut ticket: Ticket, error: GatewayError, context: &mut Context<Self>) {
        match ticket.after_failure(&error) {
            Next::Fail => self.refuse(ticket, error),
            Next::Retry => {
                self.parts.gauges.retried.fetch_add(1, Relaxed);
                let (partition, deadline) = (ticket.partition(), ticket.deadline());
                let now = self.parts.shared.clock().now();
                self.retries.delay(ticket, partition, now, deadline);
                self.arm(context);
            }
            Next::NextPartition => {
                ticket.note_failure(error);
                let (view, now) = (self.parts.shared.view_owned(), self.parts.shared.clock().now());
                let leaders = &self.leaders;
                let admits = |partition| {
                    leaders.get(&partition).is_none_or(|leader| leader.breaker.admits(now))
                };
                let left = ticket.candidates_mut().as_mut();
                let next = left.and_then(|left| left.next(&view, admits));
                match next {
                    Some(partition) => {
                        self.parts.gauges.moved.fetch_add(1, Relaxed);
                        ticket.start_clock(self.parts.shared.clock().now());
                        self.transmit(ticket, partition, context);
                    }
                    None => ticket.fail_all_attempts(),
                }
            }
        }
    }

    fn refuse(&self, ticket: Ticket, error: GatewayError) {
        self.parts.gauges.refused.fetch_add(1, Relaxed);
        // The response is returned only if the caller is gone.
        let _caller_gone = ticket.respond(Err(error));
    }

    fn leader(&mut self, partition: PartitionId) -> &Rc<LeaderHandle> {
        let parts = &self.parts;
        self.leaders.entry(partition).or_insert_with(|| {
            let dispatcher = parts.mailbox.clone();
            let retry = Arc::new(move |mut ticket: Ticket, error| {
                ticket.held_by(Holder::Dispatcher);
                dispatcher.send(Bounced { ticket, error });
            });
            let DispatcherParts { shared, connector, thread, pool, .. } = parts;
            Rc::new(leader::start(shared, connector, retry, partition, *thread, pool.clone()))
        })
    }

    /// Retries the commands whose backoff has elapsed, and fails those that timed out.
    fn retry_due(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        let now = self.parts.shared.clock().now();
        while let Some(waited) = self.retries.take_due(now) {
            match waited {
                Dequeued::Retry(ticket) if ticket.is_abandoned() => drop(ticket),
                Dequeued::Retry(ticket) => {
                    let partition = ticket.partition();
                    self.transmit(ticket, partition, context);
                }
                Dequeued::Expired(ticket) => {
                    let (after, partition) = (iso_duration(ticket.timeout()), ticket.partition());
                    let cause = format!("Request timed out after {after} (partition {partition})");
                    self.refuse(ticket, GatewayError::Timeout { cause });
                }
            }
        }
        self.arm(context);
    }

    /// Sets the timer to when the next queued command is due.
    fn arm(&mut self, context: &mut Context<Self>) {
        let gauges = &self.parts.gauges;
        gauges.retries.store(self.retries.len() as u64, Relaxed);
        let Some(due) = self.retries.next_due() else { return };
        if !std::mem::replace(&mut self.sweeping, true) {
            context.run_later(SWEEP, Self::sweep);
        }
        self.alarm.set_by(due, self.parts.shared.clock(), context, Self::retry_due);
    }

    fn sweep(&mut self, context: &mut Context<Self>) {
        self.sweeping = false;
        drop(self.retries.take_if(Ticket::is_abandoned));
        self.arm(context);
    }

    fn follow_view(&mut self, context: &mut Context<Self>) {
        let view = self.parts.shared.view_owned();
        // The other threads connect on their first command.
        if self.parts.thread == 0 {
            for partition in &view.partitions {
                self.leader(partition.id);
            }
        }
        for leader in self.leaders.values() {
            leader.mailbox.send(ViewChanged);
        }
        for ticket in self.retries.wake(|partition| view.has_leader(partition)) {
            let partition = ticket.partition();
            self.transmit(ticket, partition, context);
        }
    }
}

fn unresponsive_leader(partition: PartitionId, breaker: &CircuitBreaker) -> GatewayError {
    let cause = breaker.ejected().map_or("healing", |(fault, _)| fault.name());
    let detail = format!("the leader of partition {partition} does not respond ({cause})");
    GatewayError::Connect { detail }
}

/// Adds the partition to an overload error.
fn of_partition(error: GatewayError, partition: PartitionId) -> GatewayError {
    match error {
        GatewayError::Overloaded { limit, detail } => {
            GatewayError::Overloaded { limit, detail: format!("{detail} (partition {partition})") }
        }
        other => other,
    }
}

impl Actor for Dispatcher {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.follow_view(context);
    }
}

impl Supervised for Dispatcher {
    fn restarting(&mut self, _: &mut Self::Context) {
        // The leader connections keep running.
        let leaders = std::mem::take(&mut self.leaders);
        *self = Self { leaders, ..Self::new(self.parts.clone()) };
    }
}

impl Handler<Mail<Dispatch>> for Dispatcher {
    type Result = ();

    fn handle(&mut self, mail: Mail<Dispatch>, context: &mut Self::Context) {
        self.choose(mail.open().0, context);
    }
}

impl Handler<Mail<Bounced>> for Dispatcher {
    type Result = ();

    fn handle(&mut self, mail: Mail<Bounced>, context: &mut Self::Context) {
        let Bounced { ticket, error } = mail.open();
        self.after(ticket, error, context);
    }
}

impl Handler<Mail<ViewChanged>> for Dispatcher {
    type Result = ();

    fn handle(&mut self, mail: Mail<ViewChanged>, context: &mut Self::Context) {
        let ViewChanged = mail.open();
        self.follow_view(context);
    }
}
