//! The table of open sessions, for those who address them from outside their connection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;

use super::actor::{Message, Session};
use super::closed::{Closed, ClosedConnections};
use super::job_call::WorkerSelector;
use super::state::SessionState;
use crate::runtime::mailbox::Mailbox;
use beegate_model::{Frontend, Millis};

type Table = BTreeMap<u64, (Mailbox<Session>, Arc<SessionState>)>;

/// The open sessions by id.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    last_id: AtomicU64,
    open: Mutex<Table>,
    closed: Mutex<Closed>,
}

impl Sessions {
    pub(super) fn next_id(&self) -> u64 {
        self.last_id.fetch_add(1, Relaxed) + 1
    }

    pub(super) fn insert(&self, mailbox: Mailbox<Session>, state: Arc<SessionState>) {
        self.open.lock().insert(state.id, (mailbox, state));
    }

    pub(super) fn remove(&self, state: &SessionState, now: Millis) {
        self.open.lock().remove(&state.id);
        if state.has_recent_call() {
            self.closed.lock().add(state.info.frontend, &state.client, state.calls(), now);
        }
    }

    /// The clients whose connections have closed in the last minute.
    pub(crate) fn closed(&self, now: Millis) -> Vec<ClosedConnections> {
        self.closed.lock().list(now)
    }

    /// Sends a message to a session. Returns `false` if there is none with this id.
    pub fn send(&self, id: u64, message: Message) -> bool {
        let mailbox = self.open.lock().get(&id).map(|(mailbox, _)| mailbox.clone());
        mailbox.map(|mailbox| mailbox.send(message)).is_some()
    }

    /// Ends the sessions in which this worker has a poll or job stream.
    pub(crate) fn terminate_worker(&self, worker: WorkerSelector) {
        let worker = Arc::new(worker);
        for (mailbox, _) in self.open.lock().values() {
            mailbox.send(Message::TerminateWorker(Arc::clone(&worker)));
        }
    }

    /// Asks the clients of all connections of at least this age to reconnect.
    pub(crate) fn drain(&self, min_age: Duration) {
        let open = self.open.lock();
        let old = open.values().filter(|(_, state)| state.activity.age() >= min_age);
        old.for_each(|(mailbox, _)| mailbox.send(Message::Drain));
    }

    /// The number of a frontend's connections that have an open call.
    pub(crate) fn with_open_calls(&self, frontend: Frontend) -> usize {
        let open = self.open.lock();
        let of_frontend = open.values().filter(|(_, state)| state.info.frontend == frontend);
        of_frontend.filter(|(_, state)| state.activity.calls() > 0).count()
    }

    /// Asks up to `count` clients of a frontend to reconnect elsewhere, and returns how many it found.
    ///
    /// Connections younger than `min_age` stay, because another gateway may just have shed them.
    /// With gRPC, those with the fewest calls go first, and among those the longest idle. With REST
    /// the oldest do: an idle one is usually a spare in a client's pool, and would move no calls.
    pub(crate) fn shed(&self, frontend: Frontend, count: usize, min_age: Duration) -> usize {
        let open = self.open.lock();
        let mut candidates: Vec<_> = open
            .values()
            .filter(|(_, state)| state.info.frontend == frontend)
            .filter(|(_, state)| !state.published.closing.load(Relaxed))
            .filter(|(_, state)| !state.must_stay.load(Relaxed))
            .filter(|(_, state)| state.activity.age() >= min_age)
            .collect();
        if frontend == Frontend::Grpc {
            let pinning = open.values().filter(|(_, state)| state.pins_caller.load(Relaxed));
            let pinned: BTreeSet<_> = pinning.map(|(_, state)| state.origin()).collect();
            candidates.retain(|(_, state)| !pinned.contains(&state.origin()));
            candidates.sort_by_cached_key(|(_, state)| {
                (state.activity.calls(), state.activity.idle_since())
            });
        }
        candidates.truncate(count);
        candidates.iter().for_each(|(mailbox, _)| mailbox.send(Message::Shed));
        candidates.len()
    }
}
