//! Heartbeat messages and timers, for brokers from 8.6.7 on (cluster-protocol §9).
//!
//! | peer | initiator (we dialled) | acceptor (it dialled us) |
//! |---|---|---|
//! | up to 8.6.6 | replies to ours with status 1; sends none | sends none; ours would break it |
//! | 8.6.7 to 8.7 | sends its own as *request* frames; does not reply to ours | sends its own; expects ours |
//! | from 8.8 | accepts or rejects ours | sends a setup request first; expects replies to its own |
//!
//! An initiator therefore always sends heartbeats, and every peer sends something back. If nothing
//! arrives, the initiator closes the connection, even while it is writing other frames: a
//! connection to a vanished peer accepts writes for as long as the kernel retransmits, about 15
//! minutes. An acceptor sends and expects heartbeats only after the peer's first one.
//!
//! A peer that rejects heartbeats does not depend on them, so it gets fewer while the connection is
//! idle.

use bytes::BufMut;

use super::DecodeError;
use super::frame::Subject;
use super::little_endian::LittleEndian;
use beegate_model::Millis;

/// Subject of [`Message::SetupRequest`].
pub const SETUP_SUBJECT: &str = "internal-heartbeat-setup";
/// Subject of heartbeats. They get a reply only after a setup request.
pub const HEARTBEAT_SUBJECT: &str = "internal-heartbeat";
/// Send a heartbeat after this long without writing anything.
pub const INTERVAL: Millis = Millis(5_000);
/// The interval on an idle connection; see [`Heartbeat::mark_idle`].
const INTERVAL_AT_REST: Millis = Millis(30_000);
/// Close after this long without reading anything.
pub const TIMEOUT: Millis = Millis(15_000);

/// Our role on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// We opened the connection.
    Initiator,
    /// The peer opened the connection.
    Acceptor,
}

/// The next action on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// Nothing to do before this time; `None` if no timer is running.
    At(Option<Millis>),
    /// Send a heartbeat now, and report it with [`Heartbeat::sent`].
    Send,
    /// The peer timed out: close the connection.
    Close,
}

/// Timers of one connection.
#[derive(Clone, Debug)]
pub struct Heartbeat {
    role: Role,
    last_write: Millis,
    last_read: Millis,
    last_heartbeat: Millis,
    /// The first heartbeat sent since the last read.
    first_unacked: Option<Millis>,
    peer_supports_heartbeats: bool,
    peer_rejects_heartbeats: bool,
    /// Whether the peer sent something after our last write.
    read_since_write: bool,
    idle: bool,
    /// The read timeout from the peer's setup request.
    negotiated_timeout: Option<Millis>,
}

impl Heartbeat {
    /// Starts the timers of a new connection.
    pub fn new(role: Role, now: Millis) -> Self {
        Self {
            role,
            last_write: now,
            last_read: now,
            last_heartbeat: now,
            first_unacked: None,
            peer_supports_heartbeats: false,
            peer_rejects_heartbeats: false,
            read_since_write: false,
            idle: false,
            negotiated_timeout: None,
        }
    }

    /// Records that bytes were written.
    pub fn wrote(&mut self, now: Millis) {
        self.last_write = self.last_write.max(now);
        if std::mem::take(&mut self.idle) {
            // The peer was not expected to send anything until now.
            self.read(now);
        }
        self.read_since_write = false;
    }

    /// Records that a heartbeat was written.
    pub fn sent(&mut self, now: Millis) {
        self.wrote(now);
        self.last_heartbeat = self.last_heartbeat.max(now);
        self.first_unacked.get_or_insert(now);
    }

    /// Records that bytes were read.
    pub fn read(&mut self, now: Millis) {
        self.last_read = self.last_read.max(now);
        self.first_unacked = None;
        self.read_since_write = true;
    }

    /// Records a heartbeat from the peer, or its reply to one of ours.
    pub fn peer_supports_heartbeats(&mut self) {
        self.peer_supports_heartbeats = true;
    }

    /// Records that the peer rejected a heartbeat as unsupported.
    pub fn peer_rejects_heartbeats(&mut self) {
        self.peer_rejects_heartbeats = true;
    }

    /// The reply to a request, if that is a setup request or a heartbeat after one. An unreadable
    /// setup request is left unhandled, and its peer then runs without heartbeats.
    pub fn reply_to(&mut self, subject: &Subject, payload: &[u8]) -> Option<Vec<u8>> {
        if *subject == *HEARTBEAT_SUBJECT {
            self.negotiated_timeout.map(|_| Vec::new())
        } else if *subject == *SETUP_SUBJECT
            && let Ok(Message::SetupRequest { timeout_ms, .. }) = Message::decode(payload)
        {
            let enabled = timeout_ms > 0;
            self.negotiated_timeout = enabled.then_some(Millis(timeout_ms.into()));
            Some(Message::SetupResponse { enabled, send_payload: false }.encode())
        } else {
            None
        }
    }

    /// Marks the connection as idle, with no pending request, until the next write.
    pub fn mark_idle(&mut self) {
        self.idle = self.peer_rejects_heartbeats && self.read_since_write;
    }

    /// The action that is due now, or the time of the next check.
    pub fn due(&self, now: Millis) -> Due {
        if let Some(give_up) = self.negotiated_timeout.map(|timeout| self.last_read + timeout) {
            return if now >= give_up { Due::Close } else { Due::At(Some(give_up)) };
        }
        if self.role == Role::Acceptor && !self.peer_supports_heartbeats {
            return Due::At(None);
        }
        let silent_since =
            if self.peer_supports_heartbeats { Some(self.last_read) } else { self.first_unacked };
        let give_up = silent_since.filter(|_| !self.idle).map(|since| since + TIMEOUT);
        if give_up.is_some_and(|at| now >= at) {
            return Due::Close;
        }
        let send = self.next_send();
        if now >= send {
            return Due::Send;
        }
        Due::At(Some(give_up.map_or(send, |at| at.min(send))))
    }

    /// A heartbeat is due after a pause in writing, and also when the peer is silent despite our
    /// writes.
    fn next_send(&self) -> Millis {
        let idle = self.last_write + INTERVAL;
        let send = match self.role {
            _ if self.idle => self.last_read + INTERVAL_AT_REST,
            Role::Initiator => idle.min(self.last_read.max(self.last_heartbeat) + INTERVAL),
            Role::Acceptor => idle,
        };
        // Round to whole seconds, so that connections with the same clock share a wake-up.
        Millis(send.0 - send.0 % 1_000)
    }
}

const SCHEMA: u16 = 10;
const SCHEMA_VERSION: u16 = 2;

/// Payloads of 8.8's heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    /// Announces heartbeats; first request of an 8.8 initiator on each connection.
    SetupRequest {
        /// The read timeout that the initiator requests, in milliseconds.
        timeout_ms: u32,
        /// Whether heartbeats carry a payload.
        send_payload: bool,
    },
    /// The response to a setup request.
    SetupResponse {
        /// Whether heartbeats will get responses.
        enabled: bool,
        /// Whether heartbeats carry a payload.
        send_payload: bool,
    },
    /// Payload of a heartbeat.
    Request {
        /// When it was sent.
        sent_at: Millis,
    },
    /// Payload of a heartbeat response.
    Response {
        /// When the heartbeat was received.
        received_at: Millis,
    },
}

impl Message {
    /// Encodes the payload.
    pub fn encode(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(16);
        let mut header = |block: u16, template: u16| {
            for field in [block, template, SCHEMA, SCHEMA_VERSION] {
                out.put_u16_le(field);
            }
        };
        match self {
            Self::SetupRequest { timeout_ms, send_payload } => {
                header(5, 1);
                out.put_u32_le(timeout_ms);
                out.put_u8(send_payload.into());
            }
            Self::SetupResponse { enabled, send_payload } => {
                header(2, 2);
                out.put_u8(enabled.into());
                out.put_u8(send_payload.into());
            }
            Self::Request { sent_at } => {
                header(8, 3);
                out.put_i64_le(sent_at.0);
            }
            Self::Response { received_at } => {
                header(8, 4);
                out.put_i64_le(received_at.0);
            }
        }
        out
    }

    /// Decodes a payload.
    pub fn decode(payload: &[u8]) -> Result<Self, DecodeError> {
        const WHAT: &str = "a heartbeat message";
        let mut reader = LittleEndian::new(payload);
        let block = reader.u16(WHAT)?;
        let template = reader.u16(WHAT)?;
        let schema = reader.u16(WHAT)?;
        reader.u16(WHAT)?;
        if schema != SCHEMA {
            return Err(DecodeError::Invalid { offset: 4, what: "a message of another schema" });
        }
        let mut body = LittleEndian::new(reader.take(block.into(), WHAT)?);
        Ok(match template {
            1 => Self::SetupRequest {
                timeout_ms: body.u32(WHAT)?,
                // Version 1 of the schema lacks this field.
                send_payload: body.u8(WHAT) == Ok(1),
            },
            2 => Self::SetupResponse {
                enabled: body.u8(WHAT)? == 1,
                send_payload: body.u8(WHAT)? == 1,
            },
            3 => Self::Request { sent_at: Millis(body.i64(WHAT)?) },
            4 => Self::Response { received_at: Millis(body.i64(WHAT)?) },
            _ => return Err(DecodeError::Invalid { offset: 2, what: "an unknown template" }),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn only_a_peer_that_rejects_heartbeats_gets_fewer_when_idle() {
        let mut timers = Heartbeat::new(Role::Initiator, Millis(0));
        timers.sent(Millis(5_003));
        timers.read(Millis(5_004));
        timers.peer_supports_heartbeats();
        timers.mark_idle();
        assert_eq!(timers.due(Millis(6_000)), Due::At(Some(Millis(10_000))));
        timers.peer_rejects_heartbeats();
        timers.mark_idle();
        assert_eq!(timers.due(Millis(10_000)), Due::At(Some(Millis(35_000))));

        let mut busy = timers.clone();
        busy.wrote(Millis(19_000));
        busy.mark_idle();
        assert_eq!(
            busy.due(Millis(21_000)),
            Due::At(Some(Millis(24_000))),
            "the normal interval applies"
        );

        assert_eq!(timers.due(Millis(35_010)), Due::Send);
        timers.sent(Millis(35_010));
        timers.mark_idle();
        assert_eq!(timers.due(Millis(50_010)), Due::Close, "not idle without a reply");
    }

    const fn at(seconds: i64) -> Millis {
        Millis(seconds * 1000)
    }

    #[test]
    fn initiator_probes_a_silent_peer_and_times_out() {
        let mut heartbeat = Heartbeat::new(Role::Initiator, at(0));
        assert_eq!(heartbeat.due(at(4)), Due::At(Some(at(5))));
        assert_eq!(heartbeat.due(at(5)), Due::Send);
        heartbeat.sent(at(5));
        assert_eq!(heartbeat.due(at(5)), Due::At(Some(at(10))));
        assert_eq!(heartbeat.due(at(10)), Due::Send);
        heartbeat.sent(at(10));
        heartbeat.read(at(11));
        assert_eq!(heartbeat.due(at(15)), Due::Send);
        heartbeat.sent(at(15));
        heartbeat.sent(at(20));
        heartbeat.sent(at(25));
        assert_eq!(heartbeat.due(at(29)), Due::At(Some(at(30))));
        assert_eq!(heartbeat.due(at(30)), Due::Close);
    }

    #[test]
    fn continuous_writes_do_not_keep_a_dead_connection_open() {
        let mut heartbeat = Heartbeat::new(Role::Initiator, at(0));
        for second in 1..20 {
            heartbeat.wrote(at(second));
            match heartbeat.due(at(second)) {
                Due::Send => heartbeat.sent(at(second)),
                due => assert_matches!(due, Due::At(Some(_)), "{due:?} after {second} s"),
            }
        }
        heartbeat.wrote(at(20));
        assert_eq!(heartbeat.due(at(20)), Due::Close);
    }

    #[test]
    fn replies_to_other_requests_keep_the_connection_open() {
        let mut heartbeat = Heartbeat::new(Role::Initiator, at(0));
        for second in 1..100 {
            heartbeat.wrote(at(second));
            heartbeat.read(at(second));
            assert_eq!(heartbeat.due(at(second)), Due::At(Some(at(second + 5))));
        }
    }

    #[test]
    fn silent_peer_with_heartbeats_times_out() {
        let mut heartbeat = Heartbeat::new(Role::Initiator, at(0));
        heartbeat.read(at(2));
        heartbeat.peer_supports_heartbeats();
        heartbeat.sent(at(14));
        assert_eq!(heartbeat.due(at(16)), Due::At(Some(at(17))));
        assert_eq!(heartbeat.due(at(17)), Due::Close);
        heartbeat.read(at(17));
        assert_eq!(heartbeat.due(at(18)), Due::At(Some(at(19))));
    }

    #[test]
    fn acceptor_waits_for_the_first_heartbeat() {
        let mut heartbeat = Heartbeat::new(Role::Acceptor, at(0));
        assert_eq!(heartbeat.due(at(100)), Due::At(None));
        heartbeat.read(at(100));
        heartbeat.peer_supports_heartbeats();
        assert_eq!(heartbeat.due(at(100)), Due::Send);
        heartbeat.sent(at(100));
        assert_eq!(heartbeat.due(at(104)), Due::At(Some(at(105))));
    }
}
