//! Requests for the cluster configuration: when, to whom, and whether the responses agree with ours.
//!
//! A broker that reports an older configuration may lag, or the cluster may have been restored. One
//! broker that still has ours settles that. Ours is given up only if all have another.

use std::collections::BTreeMap;
use std::time::Duration;

use beegate_model::{Backoff, BrokerId, Millis};

/// Interval between requests while all brokers are confirmed. Brokers publish a change to only two
/// members, so the others have to poll.
const INTERVAL: Millis = Millis(10_000);
/// Bounds of the delay between attempts otherwise. A broker rejects requests from a member that it
/// has not met yet, so the first attempt often fails.
const RETRY: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(1) };

/// The outcome of a request for the configuration.
#[derive(Clone, Copy, Debug)]
pub enum SyncReply<'a> {
    /// The broker's response.
    Payload(&'a [u8]),
    /// The broker has no handler for the request.
    Unsupported,
    /// There was no response, or an error.
    Failed,
}

/// Whether our configuration is that of a broker's cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Standing {
    #[default]
    Confirmed,
    Unconfirmed,
    /// It did not have ours when it was asked for a confirmation.
    Dissenting,
}

#[derive(Debug, Default)]
struct Peer {
    standing: Standing,
    /// When it was last asked; `None` gives it the next turn.
    asked: Option<Millis>,
}

/// The state of the requests. One is in flight at a time.
#[derive(Debug, Default)]
pub(super) struct SyncSchedule {
    peers: BTreeMap<BrokerId, Peer>,
    in_flight: bool,
    /// When the last request ended.
    ended: Millis,
    /// Requests since the last new doubt.
    attempts: u32,
}

impl SyncSchedule {
    /// Records that a broker may be a new process or have new data.
    pub(super) fn doubt(&mut self, broker: BrokerId) {
        let peer = self.peers.entry(broker).or_default();
        if peer.standing == Standing::Confirmed {
            *peer = Peer { standing: Standing::Unconfirmed, asked: None };
        }
        self.attempts = 0;
    }

    pub(super) fn remove(&mut self, broker: BrokerId) {
        self.peers.remove(&broker);
    }

    /// Records that a running member has our configuration.
    pub(super) fn confirm(&mut self) {
        self.peers.values_mut().for_each(|peer| peer.standing = Standing::Confirmed);
    }

    /// Records that a broker lacks our configuration, and returns whether all do. A confirmed broker
    /// is asked again first, because a change may have overtaken its response.
    pub(super) fn dissent(&mut self, broker: BrokerId) -> bool {
        let Some(peer) = self.peers.get_mut(&broker) else { return false };
        if peer.standing != Standing::Dissenting {
            self.attempts = 0;
        }
        peer.standing = match peer.standing {
            Standing::Confirmed => Standing::Unconfirmed,
            Standing::Unconfirmed | Standing::Dissenting => Standing::Dissenting,
        };
        self.peers.values().all(|peer| peer.standing == Standing::Dissenting)
    }

    pub(super) fn unconfirmed(&self) -> Vec<BrokerId> {
        let peers = self.peers.iter().filter(|(_, peer)| peer.standing != Standing::Confirmed);
        peers.map(|(id, _)| *id).collect()
    }

    /// When the next request is due, unless one is in flight or there is no broker.
    pub(super) fn due(&self) -> Option<Millis> {
        let delay = match self.attempts {
            _ if self.unconfirmed().is_empty() => INTERVAL,
            0 => Millis(0),
            attempts => RETRY.delay(attempts).into(),
        };
        (!self.in_flight && !self.peers.is_empty()).then_some(self.ended + delay)
    }

    /// The broker to send a request to now, if one is due.
    pub(super) fn begin(&mut self, now: Millis) -> Option<BrokerId> {
        self.due().filter(|due| *due <= now)?;
        let (id, peer) = self.peers.iter_mut().min_by_key(|(_, peer)| peer.asked)?;
        peer.asked = Some(now);
        self.in_flight = true;
        Some(*id)
    }

    /// Records the end of a request.
    pub(super) fn end(&mut self, now: Millis) {
        (self.in_flight, self.ended) = (false, now);
        self.attempts = self.attempts.saturating_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_are_tried_in_turn_with_backoff_until_there_is_a_result() {
        let mut schedule = SyncSchedule::default();
        assert_eq!(schedule.due(), None);
        schedule.doubt(BrokerId(0));
        schedule.doubt(BrokerId(1));
        let mut attempts = Vec::new();
        for configured in [false, false, false, false, false, false, true, true] {
            let now = schedule.due().unwrap();
            assert!(schedule.begin(now - Millis(1)).is_none());
            attempts.push((now.0, schedule.begin(now).unwrap().0));
            assert!(schedule.begin(now).is_none(), "one request at a time");
            schedule.end(now);
            if configured {
                schedule.confirm();
            }
        }
        let (times, brokers): (Vec<_>, Vec<_>) = attempts.into_iter().unzip();
        assert_eq!(times, [0, 50, 150, 350, 750, 1_550, 2_550, 12_550]);
        assert_eq!(brokers, [0, 1, 0, 1, 0, 1, 0, 1]);
    }
}
