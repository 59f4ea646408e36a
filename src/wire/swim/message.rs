//! Membership requests, responses and gossip payloads.

use super::member::Member;
use super::{decode, encode};
use crate::error::DecodeError;

/// Subject of probes.
pub const PROBE_SUBJECT: &str = "atomix-membership-probe";
/// Subject of synchronisations.
pub const SYNC_SUBJECT: &str = "atomix-membership-sync";
/// Subject of indirect probes.
pub const PROBE_REQUEST_SUBJECT: &str = "atomix-membership-probe-request";
/// Subject of gossip datagrams.
pub const GOSSIP_SUBJECT: &str = "atomix-membership-gossip";

/// A membership request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A liveness probe. The response is [`Response::Member`].
    Probe {
        /// The sender.
        prober: Box<Member>,
        /// The sender's view of the receiver.
        target: Box<Member>,
    },
    /// A request for all members, which carries the sender. The response is [`Response::Members`].
    Sync(Box<Member>),
    /// A request to probe this member on the sender's behalf. The response is
    /// [`Response::Reachable`].
    ProbeFor(Box<Member>),
}

/// The kind of a membership request, which determines how its response is decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RequestKind {
    /// [`Request::Probe`].
    Probe,
    /// [`Request::Sync`].
    Sync,
    /// [`Request::ProbeFor`].
    ProbeFor,
}

/// A membership response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The responder.
    Member(Box<Member>),
    /// All members that the responder knows, including itself.
    Members(Vec<Member>),
    /// Whether the probed member responded.
    Reachable(bool),
}

impl RequestKind {
    /// The kind for a subject; `None` if it is not a membership subject.
    pub fn from_subject(subject: &str) -> Option<Self> {
        match subject {
            PROBE_SUBJECT => Some(Self::Probe),
            SYNC_SUBJECT => Some(Self::Sync),
            PROBE_REQUEST_SUBJECT => Some(Self::ProbeFor),
            _ => None,
        }
    }

    /// The subject requests of this kind are sent to.
    pub const fn subject(self) -> &'static str {
        match self {
            Self::Probe => PROBE_SUBJECT,
            Self::Sync => SYNC_SUBJECT,
            Self::ProbeFor => PROBE_REQUEST_SUBJECT,
        }
    }

    /// Reads a request payload of this kind.
    pub fn decode_request(self, payload: &[u8]) -> Result<Request, DecodeError> {
        Ok(match self {
            Self::Probe => {
                let (prober, target) = decode::pair(payload)?;
                Request::Probe { prober: Box::new(prober), target: Box::new(target) }
            }
            Self::Sync => Request::Sync(Box::new(decode::member(payload)?)),
            Self::ProbeFor => Request::ProbeFor(Box::new(decode::member(payload)?)),
        })
    }

    /// Decodes the response to a request of this kind.
    pub fn decode_response(self, payload: &[u8]) -> Result<Response, DecodeError> {
        Ok(match self {
            Self::Probe => Response::Member(Box::new(decode::member(payload)?)),
            Self::Sync => Response::Members(decode::members(payload)?),
            Self::ProbeFor => Response::Reachable(decode::boolean(payload)?),
        })
    }
}

impl Request {
    /// Its kind.
    pub const fn kind(&self) -> RequestKind {
        match self {
            Self::Probe { .. } => RequestKind::Probe,
            Self::Sync(_) => RequestKind::Sync,
            Self::ProbeFor(_) => RequestKind::ProbeFor,
        }
    }

    /// Encodes the payload.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Self::Probe { prober, target } => encode::pair(prober, target),
            Self::Sync(member) | Self::ProbeFor(member) => encode::member(member),
        }
    }
}

impl Response {
    /// Encodes the payload.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Self::Member(member) => encode::member(member),
            Self::Members(members) => encode::members(members),
            Self::Reachable(reachable) => encode::boolean(*reachable),
        }
    }
}

/// Encodes the payload of a gossip datagram. All members must have the same layout
/// ([`Member::has_layout_of`]).
pub fn encode_gossip(updates: &[Member]) -> Vec<u8> {
    encode::members(updates)
}

/// Reads the payload of a gossip datagram.
pub fn decode_gossip(payload: &[u8]) -> Result<Vec<Member>, DecodeError> {
    decode::members(payload)
}
