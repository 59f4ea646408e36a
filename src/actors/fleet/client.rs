//! Requests and responses between the gateways of a fleet, with a MAC keyed by `fleet.secret`
//! ([`Secret`]). The MAC of a response covers that of its request.

use std::time::Duration;

use bytes::Bytes;

use beegate_fleet::{SEAL, SealError, Secret};
use beegate_net::{Message, Messenger, RequestError, Responder};
use beegate_runtime::clock::wall;
use beegate_wire::Address;

/// Sends signed requests to other gateways, and verifies theirs. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct PeerClient {
    secret: Secret,
    messenger: Messenger,
}

/// Why a request has no authentic and readable response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error(transparent)]
    Request(#[from] RequestError),
    /// It has the response, for a fleet that admits unauthenticated members.
    #[error("the sender of the response {0}")]
    Unauthenticated(SealError, Bytes),
    #[error("{0}")]
    Unreadable(String),
}

/// The trailer of a request, which binds the response to it.
fn tag(request: &[u8]) -> Bytes {
    Bytes::copy_from_slice(&request[request.len().saturating_sub(SEAL)..])
}

fn about(subject: &str, to: &Address) -> Vec<u8> {
    format!("{subject} to {to}").into_bytes()
}

fn sealed(secret: &Secret, about: &[u8], bytes: Bytes) -> Bytes {
    let mut bytes = Vec::from(bytes);
    secret.seal(about, &mut bytes, wall());
    bytes.into()
}

impl PeerClient {
    pub fn new(secret: Secret, messenger: Messenger) -> Self {
        Self { secret, messenger }
    }

    /// The address at which other gateways reach this one.
    pub fn own_address(&self) -> &Address {
        self.messenger.endpoint().advertised()
    }

    /// The authenticated response of the gateway at `to`.
    pub async fn call(
        &self,
        to: &Address,
        subject: &str,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        let request = sealed(&self.secret, &about(subject, to), request);
        let tag = tag(&request);
        let response = self.messenger.request(to, subject, request, timeout).await?;
        match self.secret.verify(&tag, &response, wall()) {
            Ok(()) => Ok(response),
            Err(why) => Err(CallError::Unauthenticated(why, response)),
        }
    }

    /// Verifies that a request comes from the fleet and is addressed to us.
    pub fn check(&self, message: &Message) -> Result<(), SealError> {
        let about = about(message.subject.as_str(), self.own_address());
        self.secret.verify(&about, &message.payload, wall())
    }

    /// The sender of `message`.
    pub fn caller(&self, message: &Message, responder: Responder) -> RemoteCaller {
        RemoteCaller { secret: self.secret.clone(), tag: tag(&message.payload), responder }
    }
}

/// The reply handle for another gateway's request.
#[derive(Debug)]
pub(super) struct RemoteCaller {
    secret: Secret,
    tag: Bytes,
    pub responder: Responder,
}

impl RemoteCaller {
    pub fn reply(self, response: Bytes) {
        self.responder.reply(sealed(&self.secret, &self.tag, response));
    }
}
