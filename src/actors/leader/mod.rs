//! The connection to the leader of one partition.
//!
//! Dispatcher → **leader connection** → wire → broker; the response goes straight from the
//! connection's request table to the caller. The actor follows the leader in the cluster view,
//! pipelines all commands over one connection, reconnects when it breaks, and publishes whether the
//! leader responds.
//!
//! Invariants: a command gets its response, returns to the dispatcher, or fails on drop; only a
//! command that was certainly not sent is reported as not executed; a command that its broker can
//! no longer respond to fails at once, not at its deadline.

mod channel;
mod command_path;
mod connection;
mod connector;
mod dialing;
mod gauges;
mod health;
mod mux;
mod partition;
mod pool;
mod probe;
mod reply;
mod status;
mod target;
mod timers;

use std::collections::VecDeque;
use std::sync::Arc;

use actix::{Actor, Context, Handler, Supervised};

use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::LEADER_CONNECTION;
use crate::runtime::spawner::of_thread;
use crate::runtime::supervise;
use crate::shared::{Shared, ViewChanged};
use crate::ticket::{Owner, Ticket};
use beegate_error::{ConnectCause, GatewayError, Limit};
use beegate_limits::budget::Budget;
use beegate_model::{Millis, PartitionId};
use beegate_routing::health::PING_AFTER;
use beegate_routing::{CircuitBreaker, Throttle};

pub use command_path::CommandPath;
use connection::OpenConnection;
pub use connector::{Connector, Evidence, LeaderHint};
use gauges::Gauges;
use partition::{Partition, Retry};
pub(super) use pool::Pool;
pub use status::{Concurrency, LeaderStatus};
use status::{ConnectionState, ConnectionStatus};
pub use target::Target;
use target::is_suspected;

/// The kind of this actor.
pub const KIND: &str = Owner::LeaderConnection.name();

/// How often a busy connection removes abandoned requests and publishes its statistics.
const SWEEP: Millis = Millis(1_000);
/// A connection that lasted this long and received data is reopened without backoff.
const STEADY: Millis = Millis(1_000);

/// A command for the partition.
#[derive(Debug)]
pub struct Transmit(pub Ticket);

/// A connection has closed.
#[derive(Debug)]
pub struct ConnectionLost {
    generation: u64,
    cause: String,
}

enum State {
    /// No leader to connect to.
    Idle,
    /// Connecting; commands wait in `pending`.
    Dialing,
    /// Connected.
    Up(OpenConnection),
    /// Backing off between connection attempts; commands fail with this error.
    BackingOff(GatewayError),
}

/// A connection to the partition's previous leader.
struct Retiring {
    /// When its pending requests fail.
    end: Millis,
    connection: OpenConnection,
    /// Why that broker is no longer the leader.
    cause: String,
}

/// The actor for one partition on one data thread.
pub struct LeaderConnection {
    mailbox: Mailbox<Self>,
    partition: Partition,
    pool: Pool,
    target: Option<Target>,
    last_dialed: Option<Target>,
    state: State,
    pending: VecDeque<Ticket>,
    retiring: Vec<Retiring>,
    /// Consecutive failed connection attempts.
    failures: u32,
    /// The error of the last of them.
    last_error: Option<String>,
    /// Whether the last connection to the target was silent when it closed.
    was_silent: bool,
    /// Numbers the connections, so that the loss of an earlier one is not taken for the current one's.
    generation: u64,
    next_sweep: Option<Millis>,
    alarm: Alarm,
}

/// The dispatcher's handle to a leader connection. It stays valid across restarts.
#[derive(Clone, Debug)]
pub(super) struct LeaderHandle {
    pub mailbox: Mailbox<LeaderConnection>,
    /// The limit of commands in flight to the partition.
    pub budget: Budget,
    /// Whether the leader responds.
    pub breaker: Arc<CircuitBreaker>,
    /// The leader's adaptive concurrency limit.
    pub throttle: Arc<Throttle>,
}

/// Starts a partition's leader connection on data thread `thread`, which must be the current one.
/// `retry` receives commands that may be retried, and must not block.
pub(super) fn start(
    shared: &Shared,
    connector: &Connector,
    retry: Retry,
    id: PartitionId,
    thread: usize,
    pool: Pool,
) -> LeaderHandle {
    let limit = shared.admission().budget(Limit::PerPartition).limit();
    let gauges = Arc::new(Gauges::new(limit, &shared.partition_health(id)));
    let breaker = Arc::clone(&gauges.breaker);
    let throttle = Arc::clone(&gauges.throttle);
    let observed: Arc<Gauges> = Arc::clone(&gauges);
    let labels = [vec![("partition", id.to_string())], of_thread(thread)].concat();
    let cell = shared.register(KIND, &labels, observed);
    let supervision = shared.supervision(LEADER_CONNECTION);
    let arbiter = shared.spawner().nth(thread);
    let requests = shared.requests().partition(id);
    let budget = shared.partition_budget(id).with_cache();
    let shared = shared.clone();
    let connector = connector.clone();
    let mailbox = supervise::start_here(arbiter, cell, supervision, move |mailbox| {
        let cell = Arc::clone(mailbox.cell());
        let partition = Partition { shared, connector, id, cell, retry, gauges, requests };
        LeaderConnection::new(mailbox, partition, pool)
    });
    LeaderHandle { mailbox, budget, breaker, throttle }
}

impl LeaderConnection {
    fn new(mailbox: Mailbox<Self>, partition: Partition, pool: Pool) -> Self {
        Self {
            mailbox,
            partition,
            pool,
            target: None,
            last_dialed: None,
            state: State::Idle,
            pending: VecDeque::new(),
            retiring: Vec::new(),
            failures: 0,
            last_error: None,
            was_silent: false,
            generation: 0,
            next_sweep: None,
            alarm: Alarm::default(),
        }
    }

    fn now(&self) -> Millis {
        self.partition.shared.clock().now()
    }

    fn transmit(&mut self, ticket: Ticket, context: &mut Context<Self>) {
        // Its caller has left while it was queued, so nobody would learn its outcome.
        if ticket.is_abandoned() {
            return;
        }
        if matches!(self.state, State::Idle) {
            // The dispatcher may have seen a view whose notification has not arrived here yet.
            self.follow_view(context);
        }
        self.sweep_soon(context);
        let mut wake = ticket.deadline();
        match &self.state {
            State::Up(connection) => {
                // A leader that stays silent gets a ping long before the command's deadline.
                wake = wake.min(self.now() + PING_AFTER);
                connection.send(ticket);
            }
            State::Dialing => self.pending.push_back(ticket),
            // Nothing was sent, so the dispatcher may hold the command or try another partition.
            State::BackingOff(error) => {
                return self.partition.settle(ticket, None, Err(error.clone()));
            }
            State::Idle => {
                return self.partition.settle(ticket, None, Err(no_leader(self.partition.id)));
            }
        }
        self.arm_for(wake, context);
    }

    /// Connects to the partition's leader in the current view, and retires an older connection.
    fn follow_view(&mut self, context: &mut Context<Self>) {
        let view = self.partition.shared.view_owned();
        let found = Target::find(&view, self.partition.id);
        // Another thread's doubt only hides the leader. The commands in flight here may still succeed.
        if found.is_none() && matches!(&self.state, State::Up(up) if up.outlasts_doubt(&view)) {
            return;
        }
        let known = std::mem::replace(&mut self.target, found.clone());
        let Some(found) = found else {
            self.retire("no leader of the partition is known".to_owned(), context);
            self.fail_pending(&no_leader(self.partition.id));
            // A partition that no longer exists must not stay in the alerts.
            if view.partition(self.partition.id.0.into()).is_none() {
                self.partition.health().set_leader(None, self.now());
                self.partition.set_fault(None);
            }
            return self.publish();
        };
        let moved = match &self.state {
            State::Up(connection) => *connection.target() != found,
            // A view with the same leader must not restart an attempt, or cut its backoff short.
            State::Dialing | State::BackingOff(_) => known.is_none_or(|known| known != found),
            State::Idle => true,
        };
        if moved {
            self.partition.health().set_leader(Some((found.broker, found.term)), self.now());
            // A leader that only disappeared from the view for a while keeps its failures.
            if self.last_dialed.as_ref() != Some(&found) {
                self.failures = 0;
                self.was_silent = false;
            }
            let cause = format!("broker {} leads in term {}", found.broker, found.term);
            self.retire(cause, context);
            // A leader that has failed must respond before its partition counts as healthy again.
            if self.failures == 0 && !self.was_silent {
                self.partition.set_fault(None);
            }
            self.dial(context);
        } else if let State::Up(connection) = &self.state {
            // The leader is the same, but gossip may have begun or ceased to suspect its broker.
            connection.suspect(is_suspected(&view, found.broker), self.now());
        }
    }

    /// Publishes the state of the connection.
    fn publish(&self) {
        let (state, error) = match &self.state {
            State::Idle => (ConnectionState::NoLeader, self.last_error.clone()),
            State::Dialing => (ConnectionState::Connecting, self.last_error.clone()),
            State::Up(_) => (ConnectionState::Connected, None),
            State::BackingOff(error) => (ConnectionState::BackingOff, Some(error.to_string())),
        };
        let mut published = self.partition.gauges.connection();
        // `since` changes only with the state.
        let unchanged = published.take().filter(|before| before.state == state);
        let date = self.now() + self.partition.shared.clock().slept();
        *published = Some(ConnectionStatus {
            state,
            leader: self.target.as_ref().map(|target| target.broker),
            address: self.target.as_ref().map(|target| target.address.to_string()),
            term: self.target.as_ref().map(|target| target.term),
            failures_in_a_row: if state == ConnectionState::Connected { 0 } else { self.failures },
            error,
            retiring: self.retiring.len(),
            since: unchanged.map_or(date, |before| before.since),
        });
    }
}

/// The JVM gateway's message, plus the partition.
pub(super) fn no_leader(partition: PartitionId) -> GatewayError {
    GatewayError::Connect { cause: ConnectCause::NoLeader(partition) }
}

impl Actor for LeaderConnection {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.follow_view(context);
    }
}

impl Supervised for LeaderConnection {
    fn restarting(&mut self, _: &mut Self::Context) {
        *self = Self::new(self.mailbox.clone(), self.partition.clone(), self.pool.clone());
        self.sweep();
    }
}

impl Handler<Mail<Transmit>> for LeaderConnection {
    type Result = ();

    fn handle(&mut self, mail: Mail<Transmit>, context: &mut Self::Context) {
        self.transmit(mail.open().0, context);
    }
}

impl Handler<Mail<ViewChanged>> for LeaderConnection {
    type Result = ();

    fn handle(&mut self, mail: Mail<ViewChanged>, context: &mut Self::Context) {
        let ViewChanged = mail.open();
        self.follow_view(context);
    }
}

impl Handler<Mail<ConnectionLost>> for LeaderConnection {
    type Result = ();

    fn handle(&mut self, mail: Mail<ConnectionLost>, context: &mut Self::Context) {
        self.connection_lost(&mail.open(), context);
    }
}
