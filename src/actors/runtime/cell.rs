//! The published state of each actor, readable without sending it a message.
//!
//! The supervisor and the mailbox write atomics in the actor's [`ActorCell`]; the admin port, the
//! watchdog and the metrics read them, so even a stuck actor is visible. Actor-specific state comes
//! from an [`Observe`] that reads shared counters or a published struct.

use std::any::{Any, TypeId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use futures::task::AtomicWaker;
use parking_lot::RwLock;
use serde::Serialize;
use serde_json::Value;

use beegate_model::{ActorSnapshot, ActorState, Millis, RestartCounts};
use beegate_runtime::clock::Clock;

/// An actor is stalled if it has had work for this long without running.
pub const STALL_TIME: Millis = Millis(5_000);

/// The kind of the entry that counts the panics of sessions, whose own cells end with them.
const CRASHED_SESSIONS: &str = "crashed-sessions";

/// Exposes an actor's specific state. Must not block.
pub trait Observe: Send + Sync {
    /// What it publishes. The serialized names are part of the admin API.
    type Status: Serialize + 'static;

    /// The current state.
    fn observe(&self) -> Self::Status;
}

/// For actors that publish nothing.
impl Observe for () {
    type Status = ();

    fn observe(&self) {}
}

/// An [`Observe`] of any status type, as the registry stores it.
pub trait AnyObserve: Send + Sync {
    /// The current state as JSON.
    fn to_json(&self) -> Value;

    /// The current state, if it is of this type.
    fn observe_as(&self, status: TypeId) -> Option<Box<dyn Any>>;
}

impl<T: Observe> AnyObserve for T {
    fn to_json(&self) -> Value {
        serde_json::to_value(self.observe()).expect("a status has only strings as keys")
    }

    fn observe_as(&self, status: TypeId) -> Option<Box<dyn Any>> {
        (status == TypeId::of::<T::Status>()).then(|| Box::new(self.observe()) as Box<dyn Any>)
    }
}

/// The published state of one actor. It survives restarts.
pub struct ActorCell {
    name: String,
    kind: &'static str,
    labels: BTreeMap<String, String>,
    clock: Clock,
    state: AtomicU8,
    /// Whether the actor is inside a poll right now.
    polling: AtomicBool,
    /// Whether it is to panic at its next poll.
    must_panic: AtomicBool,
    /// Wakes its task for that.
    pub(super) waker: AtomicWaker,
    started: AtomicI64,
    last_poll: AtomicI64,
    /// When pending work was first observed; older than `last_poll` if none has been since.
    seen_waiting: AtomicI64,
    panics: AtomicU64,
    errors: AtomicU64,
    last_panic: ArcSwapOption<String>,
    messages_in: AtomicU64,
    messages_out: AtomicU64,
    depth: AtomicU64,
    observed: Arc<dyn AnyObserve>,
}

impl fmt::Debug for ActorCell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ActorCell").field("name", &self.name).finish_non_exhaustive()
    }
}

impl ActorCell {
    fn new(
        clock: Clock,
        kind: &'static str,
        labels: BTreeMap<String, String>,
        observed: Arc<dyn AnyObserve>,
    ) -> Self {
        let now = clock.now().0;
        Self {
            name: name(kind, &labels),
            kind,
            labels,
            clock,
            state: AtomicU8::new(ActorState::Starting as u8),
            polling: AtomicBool::new(false),
            must_panic: AtomicBool::new(false),
            waker: AtomicWaker::new(),
            started: AtomicI64::new(now),
            last_poll: AtomicI64::new(now),
            seen_waiting: AtomicI64::new(0),
            panics: AtomicU64::new(0),
            errors: AtomicU64::new(0),
            last_panic: ArcSwapOption::empty(),
            messages_in: AtomicU64::new(0),
            messages_out: AtomicU64::new(0),
            depth: AtomicU64::new(0),
            observed,
        }
    }

    /// Kind and labels: `leader-connection[partition=3]`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The kind of actor.
    pub fn kind(&self) -> &'static str {
        self.kind
    }

    /// Its lifecycle state.
    pub fn state(&self) -> ActorState {
        match self.state.load(Relaxed) {
            0 => ActorState::Starting,
            1 => ActorState::Running,
            2 => ActorState::BackingOff,
            3 => ActorState::Stopped,
            _ => ActorState::Failed,
        }
    }

    /// Counts a message or command that the actor sent.
    pub fn sent(&self) {
        self.messages_out.fetch_add(1, Relaxed);
    }

    /// Ends its idle time, because something was done on its behalf without a message.
    pub(crate) fn mark_active(&self) {
        self.last_poll.store(self.clock.now().0, Relaxed);
    }

    /// Whether the actor has had work for [`STALL_TIME`] without running, because it or another
    /// actor on its thread blocks.
    pub fn stalled(&self) -> bool {
        if !self.has_work() || self.state() != ActorState::Running {
            self.seen_waiting.store(0, Relaxed);
            return false;
        }
        if self.polling.load(Relaxed) {
            return self.idle() > STALL_TIME;
        }
        // Senders do not read the clock, so the wait counts from when it is first seen.
        let now = self.clock.now();
        if self.seen_waiting.load(Relaxed) <= self.last_poll.load(Relaxed) {
            self.seen_waiting.store(now.0, Relaxed);
        }
        now - Millis(self.seen_waiting.load(Relaxed)) > STALL_TIME
    }

    pub(crate) fn has_work(&self) -> bool {
        self.polling.load(Relaxed) || self.depth.load(Relaxed) > 0
    }

    /// A snapshot of the actor.
    pub fn snapshot(&self) -> ActorSnapshot {
        self.snapshot_with(self.observed.to_json())
    }

    /// A snapshot of the actor, if it publishes a `Status`.
    fn status<Status: 'static>(&self) -> Option<ActorSnapshot<Status>> {
        let status = self.observed.observe_as(TypeId::of::<Status>())?.downcast().ok()?;
        Some(self.snapshot_with(*status))
    }

    fn snapshot_with<Status>(&self, observed: Status) -> ActorSnapshot<Status> {
        ActorSnapshot {
            name: self.name.clone(),
            kind: self.kind,
            labels: self.labels.clone(),
            state: self.state(),
            stalled: self.stalled(),
            restarts: RestartCounts {
                panic: self.panics.load(Relaxed),
                error: self.errors.load(Relaxed),
            },
            last_panic: self.last_panic.load().as_deref().cloned(),
            messages_in: self.messages_in.load(Relaxed),
            messages_out: self.messages_out.load(Relaxed),
            depth: self.depth.load(Relaxed),
            age_ms: positive(self.clock.now() - Millis(self.started.load(Relaxed))),
            idle_ms: positive(self.idle()),
            observed,
        }
    }

    pub(crate) fn set_state(&self, state: ActorState) {
        self.state.store(state as u8, Relaxed);
    }

    pub(crate) fn started(&self) {
        self.started.store(self.clock.now().0, Relaxed);
        self.set_state(ActorState::Running);
    }

    /// Panics if [`Registry::inject_panics`] has asked for it.
    pub(super) fn panic_if_injected(&self) {
        if self.must_panic.load(Relaxed) {
            self.must_panic.store(false, Relaxed);
            panic!("injected by `beegate fault panic`");
        }
    }

    fn has_ended(&self) -> bool {
        matches!(self.state(), ActorState::Stopped | ActorState::Failed)
    }

    pub(crate) fn poll_begins(&self) {
        self.last_poll.store(self.clock.now().0, Relaxed);
        self.polling.store(true, Relaxed);
    }

    pub(crate) fn poll_ends(&self) {
        self.polling.store(false, Relaxed);
    }

    pub(crate) fn panicked(&self, text: String) {
        self.panics.fetch_add(1, Relaxed);
        self.last_panic.store(Some(Arc::new(text)));
    }

    pub(crate) fn failed(&self) {
        self.errors.fetch_add(1, Relaxed);
    }

    pub(crate) fn queued(&self) {
        self.depth.fetch_add(1, Relaxed);
    }

    pub(crate) fn unqueued(&self) {
        self.depth.fetch_sub(1, Relaxed);
    }

    pub(crate) fn received(&self) {
        self.messages_in.fetch_add(1, Relaxed);
    }

    fn idle(&self) -> Millis {
        self.clock.now() - Millis(self.last_poll.load(Relaxed))
    }
}

fn positive(span: Millis) -> u64 {
    u64::try_from(span.0).unwrap_or(0)
}

fn name(kind: &str, labels: &BTreeMap<String, String>) -> String {
    if labels.is_empty() {
        return kind.to_owned();
    }
    let labels: Vec<String> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    format!("{kind}[{}]", labels.join(","))
}

type Cells = RwLock<BTreeMap<String, Arc<ActorCell>>>;

/// All live actors by name. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Registry {
    clock: Clock,
    cells: Arc<Cells>,
}

/// A [`Registry`] that does not keep the actors' cells alive.
#[derive(Clone, Debug)]
pub struct WeakRegistry {
    clock: Clock,
    cells: Weak<Cells>,
}

impl WeakRegistry {
    /// The registry, unless all its users are gone.
    pub fn upgrade(&self) -> Option<Registry> {
        Some(Registry { clock: self.clock, cells: self.cells.upgrade()? })
    }
}

impl Registry {
    /// An empty registry.
    pub fn new(clock: Clock) -> Self {
        Self { clock, cells: Arc::default() }
    }

    /// A handle that does not keep it alive.
    pub fn downgrade(&self) -> WeakRegistry {
        WeakRegistry { clock: self.clock, cells: Arc::downgrade(&self.cells) }
    }

    /// Registers an actor that is about to start.
    pub fn register(
        &self,
        kind: &'static str,
        labels: &[(&str, String)],
        observed: Arc<dyn AnyObserve>,
    ) -> Arc<ActorCell> {
        let labels = labels.iter().map(|(key, value)| ((*key).to_owned(), value.clone())).collect();
        let cell = Arc::new(ActorCell::new(self.clock, kind, labels, observed));
        let mut cells = self.cells.write();
        cells.insert(cell.name.clone(), Arc::clone(&cell));
        cell
    }

    /// Removes an actor that has stopped.
    pub fn remove(&self, cell: &ActorCell) {
        let mut cells = self.cells.write();
        cells.remove(cell.name());
    }

    /// Keeps the panic of a session visible after its connection has closed.
    pub(crate) fn count_crashed_session(&self, session: &ActorCell) {
        let Some(message) = session.last_panic.load_full() else { return };
        let new = || ActorCell::new(self.clock, CRASHED_SESSIONS, BTreeMap::new(), Arc::new(()));
        let mut cells = self.cells.write();
        let total = cells.entry(CRASHED_SESSIONS.to_owned()).or_insert_with(|| Arc::new(new()));
        total.started.store(self.clock.now().0, Relaxed);
        total.set_state(ActorState::Stopped);
        total.panicked(String::clone(&message));
    }

    /// Makes all actors of a kind panic, and waits for their restart, or the end of a session. It
    /// never returns if a supervisor gives up, which ends the process.
    ///
    /// # Errors
    /// There is none. The error has the kinds that exist.
    pub async fn inject_panics(&self, kind: &str) -> Result<(), BTreeSet<&'static str>> {
        let live = self.cells().into_iter().filter(|cell| !cell.has_ended());
        let (victims, others): (Vec<_>, Vec<_>) = live.partition(|cell| cell.kind == kind);
        if victims.is_empty() {
            return Err(others.iter().map(|cell| cell.kind).collect());
        }
        let crashes = victims.iter().map(async |cell| {
            let panics = cell.panics.load(Relaxed);
            let started = cell.started.load(Relaxed);
            let is_over = || match cell.state() {
                ActorState::Stopped => true,
                ActorState::Failed => kind == "session",
                _ => cell.panics.load(Relaxed) > panics && cell.started.load(Relaxed) > started,
            };
            cell.must_panic.store(true, Relaxed);
            cell.waker.wake();
            while !is_over() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        });
        futures::future::join_all(crashes).await;
        Ok(())
    }

    /// All actors' cells, by name.
    pub fn cells(&self) -> Vec<Arc<ActorCell>> {
        let cells = self.cells.read();
        cells.values().cloned().collect()
    }

    /// Snapshots of all actors, by name. Never waits for an actor.
    pub fn snapshots(&self) -> Vec<ActorSnapshot> {
        self.cells().iter().map(|cell| cell.snapshot()).collect()
    }

    /// Snapshots of the actors of some kinds, by name. There may be thousands of sessions.
    pub fn snapshots_of(&self, wanted: impl Fn(&str) -> bool) -> Vec<ActorSnapshot> {
        self.cells().iter().filter(|cell| wanted(cell.kind())).map(|cell| cell.snapshot()).collect()
    }

    /// Snapshots of the actors that publish a `Status`, by name.
    pub fn statuses<Status: 'static>(&self) -> Vec<ActorSnapshot<Status>> {
        self.cells().iter().filter_map(|cell| cell.status()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_actor_is_named_by_kind_and_labels_and_visible_until_removed() {
        let registry = Registry::new(Clock::system());
        let cell =
            registry.register("leader-connection", &[("partition", "3".into())], Arc::new(()));
        let _other = registry.register("dispatcher", &[], Arc::new(()));
        let names: Vec<String> = registry.snapshots().into_iter().map(|s| s.name).collect();
        assert_eq!(names, ["dispatcher", "leader-connection[partition=3]"]);
        registry.remove(&cell);
        assert_eq!(registry.snapshots().len(), 1);
    }

    #[test]
    fn work_without_a_poll_is_a_stall() {
        let cell = Registry::new(Clock::system()).register("dispatcher", &[], Arc::new(()));
        cell.started();
        let wait_long = || {
            for time in [&cell.last_poll, &cell.seen_waiting] {
                time.fetch_sub(STALL_TIME.0 + 1, Relaxed);
            }
        };
        wait_long();
        assert!(!cell.stalled(), "nothing to do");
        wait_long();
        cell.queued();
        assert!(!cell.stalled(), "its first work after being idle has just arrived");
        wait_long();
        assert!(cell.stalled());
        assert!(cell.snapshot().stalled);
        cell.poll_begins();
        cell.unqueued();
        assert!(!cell.stalled(), "it just ran");
        wait_long();
        assert!(cell.stalled(), "it is stuck in a handler");
    }
}
