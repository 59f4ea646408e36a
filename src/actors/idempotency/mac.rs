//! What gateways of a fleet ask each other on the cluster's port, with the proof that they know
//! `fleet.secret` ([`Secret`]). An answer is about the question that it answers.

use bytes::Bytes;

use crate::shared::Shared;
use beegate_fleet::{SEAL, SealError, Secret};
use beegate_net::Message;
use beegate_wire::Address;

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Proof {
    secret: Secret,
    shared: Shared,
    own: Address,
}

/// The end of a question, by which its answer is known.
#[derive(Clone, Debug)]
pub struct Question(Bytes);

impl Question {
    /// Of these bytes.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        let end = bytes.len().saturating_sub(SEAL);
        Self(Bytes::copy_from_slice(bytes.get(end..).unwrap_or_default()))
    }
}

fn about(subject: &str, to: &Address) -> Vec<u8> {
    format!("{subject} to {to}").into_bytes()
}

impl Proof {
    /// Of the gateway that others reach at `own`.
    #[must_use]
    pub fn new(shared: Shared, own: Address) -> Self {
        let secret = {
            let config = shared.config();
            Secret::new(&config.fleet.secret, config.fleet.admit_unproven)
        };
        Self { secret, shared, own }
    }

    fn sealed(&self, about: &[u8], bytes: Bytes) -> Bytes {
        let mut bytes = Vec::from(bytes);
        self.secret.seal(about, &mut bytes, self.shared.clock().now());
        bytes.into()
    }

    /// A question to the gateway at `to`.
    #[must_use]
    pub fn question(&self, subject: &str, to: &Address, bytes: Bytes) -> Bytes {
        self.sealed(&about(subject, to), bytes)
    }

    /// Whether a gateway of the fleet asks this of us.
    ///
    /// # Errors
    /// [`SealError`].
    pub fn check(&self, message: &Message) -> Result<(), SealError> {
        let (about, now) = (about(message.subject.as_str(), &self.own), self.shared.clock().now());
        self.secret.verify(&about, &message.payload, now)
    }

    /// The answer to a question.
    #[must_use]
    pub fn answer(&self, question: &Question, bytes: Bytes) -> Bytes {
        self.sealed(&question.0, bytes)
    }

    /// Whether a gateway of the fleet answers this question.
    ///
    /// # Errors
    /// [`SealError`].
    pub fn check_answer(&self, question: &Question, bytes: &[u8]) -> Result<(), SealError> {
        self.secret.verify(&question.0, bytes, self.shared.clock().now())
    }
}
