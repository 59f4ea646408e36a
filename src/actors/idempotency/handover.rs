//! Passes the outcomes of a stopping gateway to the gateways that stay.
//!
//! Any of them will do, because the next owner of a key asks each gateway that may have it. They
//! get the batches in turn, so that none has to store all keys twice over.

use std::collections::VecDeque;
use std::time::Duration;

use super::peers::Peers;
use super::relay::encode_outcomes;
use beegate_model::event;
use beegate_routing::idempotency::{Outcome, StoredOutcome};
use beegate_runtime::clock::instant;

/// The subject of a batch of outcomes.
pub(super) const ADOPT: &str = "beegate-adopt-keys";
/// How long a stop may take for this.
const TIMEOUT: Duration = Duration::from_secs(2);
/// A batch ends with the outcome that reaches this size.
const BATCH_BYTES: usize = 256 << 10;
/// About the size of an outcome without its response.
const OUTCOME_BYTES: usize = 80;

/// Sends outcomes to the other gateways, and logs how many none has taken.
pub(super) async fn send(peers: &Peers, mut outcomes: Vec<StoredOutcome>) {
    let mut successors = VecDeque::from(peers.successors());
    let deadline = instant() + TIMEOUT;
    // The newest come first, because their retries are the likeliest.
    outcomes.sort_by_key(|outcome| std::cmp::Reverse(outcome.ttl));
    let mut rest = outcomes.as_slice();
    while !rest.is_empty() {
        // A frozen gateway must leave time for the others.
        let left = deadline.saturating_duration_since(instant());
        let timeout = left.div_f64(successors.len().max(1) as f64);
        let Some(there) = successors.pop_front().filter(|_| !timeout.is_zero()) else {
            event!(Warn, "idempotency_keys_lost", count = rest.len());
            return;
        };
        let (batch, later) = rest.split_at(batch_length(rest));
        if peers.confirms(&there, ADOPT, encode_outcomes(batch), timeout).await {
            rest = later;
            successors.push_back(there);
        }
    }
}

/// How many of these outcomes make the next batch.
fn batch_length(outcomes: &[StoredOutcome]) -> usize {
    let mut bytes = 0;
    for (index, stored) in outcomes.iter().enumerate() {
        bytes += OUTCOME_BYTES;
        bytes += match &stored.outcome {
            Outcome::Replied(reply) => reply.value.len(),
            Outcome::Unknown(cause) => cause.len(),
        };
        if bytes >= BATCH_BYTES {
            return index + 1;
        }
    }
    outcomes.len()
}
