//! The heartbeat timers of one connection, in terms of frames and instants.
//!
//! [`beegate_wire::heartbeat`] decides when each side sends and when a peer has timed out.

use std::time::{Duration, Instant};

use beegate_model::Millis;
use beegate_wire::frame::{Frame, Status};
use beegate_wire::heartbeat::{self, Heartbeat, Role};

pub use beegate_wire::heartbeat::HEARTBEAT_SUBJECT;

/// Read timeout for a peer that supports heartbeats.
pub const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(heartbeat::TIMEOUT.0 as u64);

/// The next action on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// Nothing to do before this time; `None` if no timer is running.
    At(Option<Instant>),
    /// Send a heartbeat and call [`KeepAlive::sent`].
    Send,
    /// The peer timed out: close the connection.
    Close,
}

/// The heartbeats of one connection.
#[derive(Clone, Debug)]
pub struct KeepAlive {
    timers: Heartbeat,
    start: Instant,
    last_sent: Option<i64>,
}

impl KeepAlive {
    /// Starts the timers of a new connection.
    pub fn new(role: Role, now: Instant) -> Self {
        Self { timers: Heartbeat::new(role, Millis(0)), start: now, last_sent: None }
    }

    /// Records that bytes were received.
    pub fn read(&mut self, now: Instant) {
        self.timers.read(self.millis(now));
    }

    /// Records that bytes were written.
    pub fn wrote(&mut self, now: Instant) {
        self.timers.wrote(self.millis(now));
    }

    /// Records that a heartbeat with this message id was sent.
    pub fn sent(&mut self, id: i64, now: Instant) {
        self.last_sent = Some(id);
        self.timers.sent(self.millis(now));
    }

    /// Records a request that every peer replies to at once. As after a heartbeat, the connection
    /// times out unless something arrives, but the reply says nothing about the peer's heartbeats.
    pub fn pinged(&mut self, now: Instant) {
        self.timers.sent(self.millis(now));
    }

    /// Inspects a received frame. Returns true if it belongs to the heartbeat protocol and needs no
    /// further handling.
    pub fn intercept(&mut self, frame: &Frame) -> bool {
        let mine = match frame {
            Frame::Request { subject, .. } => *subject == *HEARTBEAT_SUBJECT,
            Frame::Reply { id, .. } => self.last_sent == Some(*id),
        };
        if mine {
            self.timers.peer_supports_heartbeats();
            if let Frame::Reply { status: Status::NoHandler, .. } = frame {
                self.timers.peer_rejects_heartbeats();
            }
        }
        mine
    }

    /// The reply that the heartbeat protocol requires for a received frame, if any.
    pub fn reply_to(&mut self, frame: &Frame) -> Option<Vec<u8>> {
        let Frame::Request { subject, payload, .. } = frame else { return None };
        self.timers.reply_to(subject, payload)
    }

    /// Records that no request is waiting for a reply.
    pub fn idle(&mut self) {
        self.timers.mark_idle();
    }

    /// What to do at time `now`.
    pub fn due(&self, now: Instant) -> Due {
        match self.timers.due(self.millis(now)) {
            heartbeat::Due::At(None) => Due::At(None),
            heartbeat::Due::At(Some(at)) => {
                let after = Duration::from_millis(u64::try_from(at.0).unwrap_or(0));
                Due::At(Some(self.start + after))
            }
            heartbeat::Due::Send => Due::Send,
            heartbeat::Due::Close => Due::Close,
        }
    }

    fn millis(&self, now: Instant) -> Millis {
        let elapsed = now.saturating_duration_since(self.start).as_millis();
        Millis(i64::try_from(elapsed).unwrap_or(i64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn heartbeat_frames_are_intercepted_and_start_the_timeout() {
        let start = Instant::now();
        let second = Duration::from_secs(1);
        let mut alive = KeepAlive::new(Role::Initiator, start);
        assert_eq!(alive.due(start), Due::At(Some(start + 5 * second)));
        assert_eq!(alive.due(start + 5 * second), Due::Send);
        alive.sent(7, start + 5 * second);
        assert_eq!(alive.due(start + 9 * second), Due::At(Some(start + 10 * second)));
        assert_eq!(alive.due(start + 19 * second), Due::Send);
        assert_eq!(alive.due(start + 20 * second), Due::Close, "nothing came back");
        let reply = |id| Frame::Reply { id, status: Status::NoHandler, payload: Bytes::new() };
        assert!(!alive.intercept(&reply(6)));
        assert!(alive.intercept(&reply(7)));
        assert_eq!(alive.due(start + 15 * second), Due::Close);
        alive.read(start + 6 * second);
        alive.idle();
        assert_eq!(alive.due(start + 15 * second), Due::At(Some(start + 36 * second)));
    }

    #[test]
    fn acceptor_sends_no_heartbeat_until_it_receives_one() {
        let start = Instant::now();
        let mut alive = KeepAlive::new(Role::Acceptor, start);
        let later = start + Duration::from_secs(60);
        assert_eq!(alive.due(later), Due::At(None));
        alive.read(later);
        let frame =
            Frame::Request { id: 1, subject: HEARTBEAT_SUBJECT.into(), payload: Bytes::new() };
        assert!(alive.intercept(&frame));
        assert_eq!(alive.due(later), Due::Send);
    }

    #[test]
    fn after_a_setup_an_acceptor_sends_nothing_and_uses_the_timeout_of_its_peer() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let set_up = |payload: &'static [u8]| {
            let mut alive = KeepAlive::new(Role::Acceptor, start);
            let subject = heartbeat::SETUP_SUBJECT.into();
            let payload = payload.into();
            assert!(alive.reply_to(&Frame::Request { id: 1, subject, payload }).is_some());
            alive
        };
        // 60 s, in both versions of the schema.
        for mut alive in [
            set_up(b"\x04\0\x01\0\x0a\0\x01\0\x60\xea\0\0"),
            set_up(b"\x05\0\x01\0\x0a\0\x02\0\x60\xea\0\0\x01"),
        ] {
            alive.read(at(10));
            assert_eq!(alive.due(at(69)), Due::At(Some(at(70))));
            assert_eq!(alive.due(at(70)), Due::Close);
        }
        let without_timeout = set_up(b"\x05\0\x01\0\x0a\0\x02\0\0\0\0\0\x01");
        assert_eq!(without_timeout.due(at(70)), Due::At(None));
    }
}
