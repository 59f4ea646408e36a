//! What a leader connection publishes for metrics and the admin port.

use std::collections::BTreeSet;

use serde::Serialize;

use beegate_model::{BrokerId, Millis};
use beegate_routing::Fault;

/// A connection that is silent for longer is taken for lost, and not for a broker's pause.
const SILENCE_MAX: Millis = Millis(5_000);

/// The status of one connection to a partition's leader, or the sum over all data threads.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LeaderStatus {
    /// The adaptive concurrency limit.
    pub concurrency: Concurrency,
    /// `healthy`, or the fault for which the leader is ejected.
    pub health: &'static str,
    /// When the leader was ejected; `None` while it is healthy.
    pub ejected_since: Option<Millis>,
    /// Times that the leader was ejected, on all threads.
    pub ejections: u64,
    /// Probes of a leader that was slow or ejected, by all threads.
    pub probes: u64,
    /// The connection; `None` until the actor has run.
    pub connection: Option<ConnectionStatus>,
    /// Commands that await a response.
    pub in_flight: u64,
    /// Commands that wait for a connection.
    pub waiting_for_connection: u64,
    /// Commands that await a response although their caller has gone.
    pub abandoned: u64,
    /// Requests written.
    pub sent: u64,
    /// Batches of requests written.
    pub bursts: u64,
    /// Responses read.
    pub received: u64,
    /// Commands that timed out.
    pub timeouts: u64,
    /// Responses after a timeout, or after their caller has gone.
    pub late_replies: u64,
    /// Responses that belong to no request.
    pub unknown_replies: u64,
    /// Connections made.
    pub connects: u64,
    /// Connections lost, and failed attempts to connect.
    pub losses: u64,
    /// The moving average of the response time.
    pub latency_ms: f64,
}

/// A leader's adaptive concurrency limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Concurrency {
    /// The current limit.
    pub limit: usize,
    /// Commands that count against it.
    pub in_flight: usize,
    /// Times that it was lowered.
    pub lowered: u64,
    /// Commands that it refused.
    pub refused: u64,
}

/// The state of the socket, and where it leads.
#[derive(Clone, Debug, Serialize)]
pub struct ConnectionStatus {
    pub(super) state: ConnectionState,
    pub(super) leader: Option<BrokerId>,
    pub(super) address: Option<String>,
    pub(super) term: Option<i64>,
    pub(super) failures_in_a_row: u32,
    pub(super) error: Option<String>,
    /// Earlier connections that still await responses.
    pub(super) retiring: usize,
    /// The date at which it entered this state.
    pub(super) since: Millis,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ConnectionState {
    NoLeader,
    Connecting,
    Connected,
    BackingOff,
}

impl LeaderStatus {
    /// Whether there is a connection to the leader.
    pub fn is_connected(&self) -> bool {
        self.connection
            .as_ref()
            .is_some_and(|connection| connection.state == ConnectionState::Connected)
    }

    /// Why the last attempt to connect failed, unless there is a connection.
    pub fn connection_error(&self) -> Option<&str> {
        self.connection.as_ref()?.error.as_deref()
    }

    /// Whether there is a connection on which responses have not been overdue for long.
    pub fn is_reachable(&self, now: Millis) -> bool {
        let silent_since = self.ejected_since.filter(|_| self.health == Fault::Silent.name());
        self.is_connected() && silent_since.is_none_or(|since| now - since <= SILENCE_MAX)
    }

    /// Whether some broker is connected, and neither gossip nor any connection to it misses it. One
    /// connection cannot tell, because it notices no silence while it is idle.
    pub(crate) fn show_live_broker(statuses: &[Self]) -> bool {
        let broker = |status: &Self| status.connection.as_ref()?.leader;
        let faults = [Fault::Silent, Fault::Suspected].map(Fault::name);
        let missing = statuses.iter().filter(|status| faults.contains(&status.health));
        let missing: BTreeSet<_> = missing.map(broker).collect();
        statuses.iter().any(|status| status.is_connected() && !missing.contains(&broker(status)))
    }

    /// Adds the status of another thread's connection to the same leader. `connection` stays.
    pub fn add(&mut self, other: &Self) {
        // Each connection learns its own share of the leader's capacity.
        self.concurrency.limit = self.concurrency.limit.saturating_add(other.concurrency.limit);
        self.concurrency.in_flight += other.concurrency.in_flight;
        self.concurrency.lowered += other.concurrency.lowered;
        self.concurrency.refused += other.concurrency.refused;
        if self.ejected_since.is_none() {
            self.health = other.health;
            self.ejected_since = other.ejected_since;
        }
        self.in_flight += other.in_flight;
        self.waiting_for_connection += other.waiting_for_connection;
        self.abandoned += other.abandoned;
        self.sent += other.sent;
        self.bursts += other.bursts;
        self.received += other.received;
        self.timeouts += other.timeouts;
        self.late_replies += other.late_replies;
        self.unknown_replies += other.unknown_replies;
        self.connects += other.connects;
        self.losses += other.losses;
        // An unused connection reports 0.
        self.latency_ms = self.latency_ms.max(other.latency_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connected((broker, fault): (i32, Option<Fault>)) -> LeaderStatus {
        let connection = ConnectionStatus {
            state: ConnectionState::Connected,
            leader: Some(BrokerId(broker)),
            address: None,
            term: None,
            failures_in_a_row: 0,
            error: None,
            retiring: 0,
            since: Millis(0),
        };
        let health = fault.map_or("healthy", Fault::name);
        LeaderStatus { connection: Some(connection), health, ..LeaderStatus::default() }
    }

    #[test]
    fn an_idle_connection_does_not_vouch_for_a_broker_that_is_missed() {
        for (connections, is_live) in [
            ([(0, None), (0, None)], true),
            ([(0, Some(Fault::Stuck)), (0, Some(Fault::Stuck))], true),
            ([(0, Some(Fault::Silent)), (1, None)], true),
            ([(0, Some(Fault::Silent)), (0, None)], false),
            ([(0, Some(Fault::Suspected)), (1, Some(Fault::Suspected))], false),
        ] {
            let statuses = connections.map(connected);
            assert_eq!(LeaderStatus::show_live_broker(&statuses), is_live, "{connections:?}");
        }
        assert!(!LeaderStatus::show_live_broker(&[LeaderStatus::default()]));
    }

    #[test]
    fn the_statuses_of_threads_add_up_and_one_ejection_shows() {
        let with = |count: u64, status: LeaderStatus| LeaderStatus {
            concurrency: Concurrency {
                limit: count as usize,
                in_flight: count as usize,
                lowered: count,
                refused: count,
            },
            in_flight: count,
            waiting_for_connection: count,
            abandoned: count,
            sent: count,
            bursts: count,
            received: count,
            timeouts: count,
            late_replies: count,
            unknown_replies: count,
            connects: count,
            losses: count,
            ..status
        };
        let ejected = LeaderStatus {
            ejected_since: Some(Millis(7)),
            latency_ms: 2.5,
            ..connected((0, Some(Fault::Silent)))
        };
        let mut sum = with(1, connected((0, None)));
        sum.add(&with(2, ejected.clone()));
        assert_eq!(serde_json::json!(sum), serde_json::json!(with(3, ejected)));
    }
}
