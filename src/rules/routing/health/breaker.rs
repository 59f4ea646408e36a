//! Ejects a partition whose leader has a fault.
//!
//! Each data thread has its own connection to the leader, with a [`CircuitBreaker`]. A fault of that
//! connection ejects the partition only for its thread. A *stall* ([`Fault::Stuck`]) is a fault of
//! the partition, which [`PartitionHealth`] keeps for all threads. Silence on several connections is
//! a stall too, or each thread would lose a client's call to find the same frozen broker. It ends as
//! soon as one of them recovers.
//!
//! Invariants: only a response or a new leader ends any other stall, and nothing from before that
//! counts towards the next one; all threads share one probe for a stall; a healthy call without an
//! idempotency key takes no lock, and writes only to its own thread's `Connection`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};

use parking_lot::Mutex;

use super::{Fault, HealthLog, PING_AFTER};
use beegate_model::{BrokerId, Millis};

/// A probe without a response is repeated after this long, in case it was lost. More of them would
/// fill the leader's limit on requests.
const PROBE_INTERVAL: Millis = Millis(10_000);

/// A fault, and since when it has ejected the partition.
pub type Ejection = (Fault, Millis);

/// What all threads know about the leader of one partition.
#[derive(Debug, Default)]
pub struct PartitionHealth {
    /// Whether [`State::stall`] is set, for reading without the lock.
    is_stalled: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The broker and its term.
    leader: Option<(BrokerId, i64)>,
    connections: Vec<(Arc<Connection>, Option<Ejection>)>,
    stall: Option<Ejection>,
    /// When the last stall ended, or the leader changed.
    restored: Millis,
    /// When the latest probe was sent, unless its connection is gone.
    probed: Option<Millis>,
    ejections: u64,
    probes: u64,
    log: HealthLog,
}

/// What one thread records without the lock. Others read it only when they suspect a fault.
#[derive(Debug, Default)]
struct Connection {
    has_fault: AtomicBool,
    responded: AtomicI64,
}

impl State {
    /// The stall, or else the fault of any connection.
    fn ejected(&self) -> Option<Ejection> {
        self.stall.or_else(|| self.connections.iter().find_map(|(_, fault)| *fault))
    }

    /// Must be called before a fault is stored.
    fn begin_ejection(&mut self) {
        if self.ejected().is_none() {
            self.ejections += 1;
        }
    }

    fn responded(&self) -> Millis {
        let mut latest = self.restored;
        for (connection, _) in &self.connections {
            latest = latest.max(Millis(connection.responded.load(Relaxed)));
        }
        latest
    }

    fn awaits_probe(&self, sent: Option<Millis>, now: Millis) -> bool {
        sent.is_some_and(|sent| self.responded() < sent && now < sent + PROBE_INTERVAL)
    }

    /// How many connections have become silent since the last response.
    fn silent(&self) -> usize {
        let responded = self.responded();
        let faults = self.connections.iter().filter_map(|(_, fault)| *fault);
        faults.filter(|(fault, since)| *fault == Fault::Silent && *since > responded).count()
    }

    /// Whether several have, and that response is not recent.
    fn is_frozen(&self, now: Millis) -> bool {
        self.silent() > 1 && now >= self.responded() + PING_AFTER
    }
}

impl PartitionHealth {
    /// Records the current leader and its term.
    pub fn set_leader(&self, leader: Option<(BrokerId, i64)>, now: Millis) {
        let mut state = self.state.lock();
        if state.leader != leader {
            state.leader = leader;
            self.end_stall(&mut state, now);
        }
    }

    /// The last response on any thread, or change of leader.
    pub(super) fn responded(&self) -> Millis {
        self.state.lock().responded()
    }

    /// Whether the caller may send a probe, which then counts as sent.
    pub(super) fn take_probe(&self, now: Millis) -> bool {
        let mut state = self.state.lock();
        if state.awaits_probe(state.probed, now) {
            return false;
        }
        state.probed = Some(now);
        state.probes += 1;
        true
    }

    /// Like [`Self::take_probe`], for a connection that may refute the silence of another. That one
    /// may hold the shared turn, so this one has its own, of which `sent` is the latest.
    pub(super) fn take_refuting_probe(&self, sent: &mut Option<Millis>, now: Millis) -> bool {
        let mut state = self.state.lock();
        if state.silent() == 0 || state.awaits_probe(*sent, now) {
            return false;
        }
        *sent = Some(now);
        state.probes += 1;
        true
    }

    /// Records that a working connection has waited in vain for the probe that it `sent`.
    pub(super) fn probe_failed(&self, sent: Millis, now: Millis) {
        let mut state = self.state.lock();
        if state.responded() < sent {
            self.begin_stall(&mut state, Fault::Stuck, now);
        }
    }

    /// Records that no connection waits any longer for the probe that was `sent`.
    pub(super) fn probe_abandoned(&self, sent: Millis) {
        self.state.lock().probed.take_if(|latest| *latest == sent);
    }

    fn begin_stall(&self, state: &mut State, fault: Fault, now: Millis) {
        state.begin_ejection();
        state.stall.get_or_insert((fault, now));
        self.is_stalled.store(true, Relaxed);
    }

    fn end_stall(&self, state: &mut State, now: Millis) {
        state.restored = now;
        state.stall = None;
        self.is_stalled.store(false, Relaxed);
    }

    /// Whether the partition is ejected on all threads.
    pub fn is_stalled(&self) -> bool {
        self.is_stalled.load(Relaxed)
    }

    /// Why the partition is ejected on some thread, and since when.
    pub fn ejected(&self) -> Option<Ejection> {
        self.state.lock().ejected()
    }

    /// How often the partition was ejected, and how many probes were sent.
    pub fn counts(&self) -> (u64, u64) {
        let state = self.state.lock();
        (state.ejections, state.probes)
    }

    /// Whether the last logged state is the current one.
    pub fn is_logged(&self) -> bool {
        let state = self.state.lock();
        state.log.logged_ejected == state.ejected().is_some()
    }

    /// Whether the caller should log the partition's state now.
    pub fn should_log(&self, now: Millis) -> bool {
        let mut state = self.state.lock();
        let ejected = state.ejected().is_some();
        let ejections = state.ejections;
        state.log.should_log(ejected, ejections, now)
    }
}

/// The health of a partition for one data thread. Its leader connection writes it, and its
/// dispatcher reads it.
#[derive(Debug)]
pub struct CircuitBreaker {
    partition: Arc<PartitionHealth>,
    connection: Arc<Connection>,
    /// Its position in [`State::connections`].
    index: usize,
}

impl Default for CircuitBreaker {
    fn default() -> Self {
        Self::new(&Arc::default())
    }
}

impl CircuitBreaker {
    /// Adds a thread to the partition.
    pub fn new(partition: &Arc<PartitionHealth>) -> Self {
        let connection = Arc::default();
        let connections = &mut partition.state.lock().connections;
        connections.push((Arc::clone(&connection), None));
        Self { partition: Arc::clone(partition), connection, index: connections.len() - 1 }
    }

    /// The state that all threads share.
    pub fn partition(&self) -> &PartitionHealth {
        &self.partition
    }

    /// Sets the fault of this thread's connection.
    pub fn set_fault(&self, fault: Option<Fault>, now: Millis) {
        let mut state = self.partition.state.lock();
        if fault.is_some() {
            state.begin_ejection();
        }
        let (_, own) = &mut state.connections[self.index];
        let has_recovered = own.is_some() && fault.is_none();
        let since = own.map_or(now, |(_, since)| since);
        *own = fault.map(|fault| (fault, since));
        self.connection.has_fault.store(fault.is_some(), Relaxed);
        if fault == Some(Fault::Silent) && state.is_frozen(now) {
            self.partition.begin_stall(&mut state, Fault::Silent, now);
        } else if has_recovered && matches!(state.stall, Some((Fault::Silent, _))) {
            self.partition.end_stall(&mut state, now);
        }
    }

    /// Records a response, possibly after its command timed out.
    pub fn responded(&self, now: Millis) {
        self.connection.responded.store(now.0, Relaxed);
        if self.partition.is_stalled.load(Relaxed) {
            self.partition.end_stall(&mut self.partition.state.lock(), now);
        }
    }

    /// Whether the partition takes part in round robin.
    pub fn is_healthy(&self) -> bool {
        !self.connection.has_fault.load(Relaxed) && !self.partition.is_stalled.load(Relaxed)
    }

    /// The fault that ejects the partition on this thread, or else a silence that another thread has
    /// found and no response has refuted.
    pub fn fault_on_any_thread(&self) -> Option<Fault> {
        let state = self.partition.state.lock();
        let own = state.stall.or(state.connections[self.index].1).map(|(fault, _)| fault);
        own.or_else(|| (state.silent() > 0).then_some(Fault::Silent))
    }

    /// Why the partition is ejected on this thread, and since when.
    pub fn ejected(&self) -> Option<Ejection> {
        let state = self.partition.state.lock();
        match state.connections[self.index] {
            (_, own @ Some((Fault::Unreachable, _))) => own,
            (_, own) => state.stall.or(own),
        }
    }
}

#[cfg(test)]
mod tests;
