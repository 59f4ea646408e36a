//! Authenticates requests and responses between the gateways of a fleet with a MAC keyed by
//! `fleet.secret` ([`Secret`]). The MAC of a response covers that of its request.

use bytes::Bytes;

use crate::shared::Shared;
use beegate_fleet::{SEAL, SealError, Secret};
use beegate_net::{Message, Responder};
use beegate_runtime::clock::wall;
use beegate_wire::Address;

/// Signs and verifies messages. Cheap to clone.
#[derive(Clone, Debug)]
pub struct MessageAuth {
    secret: Secret,
    own: Address,
}

/// The trailer of a request, which binds the response to it.
#[derive(Clone, Debug)]
pub struct RequestTag(Bytes);

impl RequestTag {
    /// Extracts it from an encoded request.
    pub fn of(bytes: &[u8]) -> Self {
        let end = bytes.len().saturating_sub(SEAL);
        Self(Bytes::copy_from_slice(bytes.get(end..).unwrap_or_default()))
    }
}

fn about(subject: &str, to: &Address) -> Vec<u8> {
    format!("{subject} to {to}").into_bytes()
}

impl MessageAuth {
    /// `own` is the address at which other gateways reach this one.
    pub fn new(shared: &Shared, own: Address) -> Self {
        Self { secret: crate::fleet::secret(&shared.config().fleet), own }
    }

    fn sealed(&self, about: &[u8], bytes: Bytes) -> Bytes {
        let mut bytes = Vec::from(bytes);
        self.secret.seal(about, &mut bytes, wall());
        bytes.into()
    }

    /// Signs a request to the gateway at `to`.
    pub fn sign_request(&self, subject: &str, to: &Address, bytes: Bytes) -> Bytes {
        self.sealed(&about(subject, to), bytes)
    }

    /// Verifies that a request comes from the fleet and is addressed to us.
    pub fn check(&self, message: &Message) -> Result<(), SealError> {
        self.secret.verify(&about(message.subject.as_str(), &self.own), &message.payload, wall())
    }

    /// Signs the response to a request.
    pub fn sign_response(&self, tag: &RequestTag, bytes: Bytes) -> Bytes {
        self.sealed(&tag.0, bytes)
    }

    /// Verifies that a response comes from the fleet and belongs to this request.
    pub fn check_response(&self, tag: &RequestTag, bytes: &[u8]) -> Result<(), SealError> {
        self.secret.verify(&tag.0, bytes, wall())
    }
}

/// The reply handle for another gateway's request.
#[derive(Debug)]
pub(super) struct RemoteCaller {
    auth: MessageAuth,
    tag: RequestTag,
    pub responder: Responder,
}

impl RemoteCaller {
    /// The sender of `message`.
    pub fn new(auth: MessageAuth, message: &Message, responder: Responder) -> Self {
        Self { auth, tag: RequestTag::of(&message.payload), responder }
    }

    pub fn reply(self, response: Bytes) {
        self.responder.reply(self.auth.sign_response(&self.tag, response));
    }

    /// Confirms a request, or denies it. A denial needs no MAC, because silence means the same.
    pub fn confirm_if(self, is_true: bool) {
        if is_true {
            self.reply(Bytes::from_static(b"\x01"));
        } else {
            self.responder.reply(Bytes::new());
        }
    }
}
