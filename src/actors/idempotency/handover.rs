//! Passes the outcomes of a stopping gateway to the gateways that stay.
//!
//! Any of them will do, because the next owner of a key asks each gateway that may have it. They
//! get the batches in turn, so that none has to store all keys twice over.

use std::collections::VecDeque;
use std::time::Duration;

use futures::future::join_all;

use super::peers::Peers;
use super::relay::encode_outcomes;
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

/// Sends outcomes to the other gateways, and returns those that none has taken.
pub(super) async fn send(peers: &Peers, mut outcomes: Vec<StoredOutcome>) -> Vec<StoredOutcome> {
    // The newest come first, because their retries are the likeliest.
    outcomes.sort_by_key(|outcome| std::cmp::Reverse(outcome.ttl));
    let mut batches = Vec::new();
    let mut rest = outcomes.as_slice();
    while !rest.is_empty() {
        let (batch, later) = rest.split_at(batch_length(rest));
        batches.push(batch);
        rest = later;
    }
    let successors = peers.successors();
    let offer = |successor: usize, batch: usize, timeout: Duration| {
        peers.confirms(&successors[successor], ADOPT, encode_outcomes(batches[batch]), timeout)
    };
    let left = deliver(successors.len(), batches.len(), offer).await;
    left.into_iter().flat_map(|batch| batches[batch]).cloned().collect()
}

/// Offers batches to successors, both by their index, and returns those that none has taken.
///
/// Each round offers one batch to each successor at once. A successor may confirm its first batch
/// only after the term of a promise, and one such wait after another would use up the time.
async fn deliver<F: Future<Output = bool>>(
    successors: usize,
    batches: usize,
    offer: impl Fn(usize, usize, Duration) -> F,
) -> VecDeque<usize> {
    let deadline = instant() + TIMEOUT;
    let mut willing: VecDeque<usize> = (0..successors).collect();
    let mut rest: VecDeque<usize> = (0..batches).collect();
    loop {
        let left = deadline.saturating_duration_since(instant());
        let count = willing.len().min(rest.len());
        if count == 0 || left.is_zero() {
            return rest;
        }
        // A frozen gateway must leave time for the others.
        let timeout = if willing.len() > 1 { left / 2 } else { left };
        let mut round = Vec::new();
        let mut offers = Vec::new();
        for (successor, batch) in willing.drain(..count).zip(rest.drain(..count)) {
            round.push((successor, batch));
            offers.push(offer(successor, batch, timeout));
        }
        let confirmations = join_all(offers).await;
        for ((successor, batch), is_taken) in round.into_iter().zip(confirmations).rev() {
            if is_taken {
                willing.push_front(successor);
            } else {
                rest.push_front(batch);
            }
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

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    use tokio::time::{Instant, sleep_until};

    use super::*;
    use beegate_fleet::promises::TERM;

    const FROZEN: Duration = Duration::from_secs(60);

    /// The number of batches that are lost, if each successor confirms none until this long after
    /// its first one.
    async fn lost(waits: &[Duration], batches: usize) -> usize {
        let began = Instant::now();
        let ready_at: RefCell<BTreeMap<usize, Instant>> = RefCell::default();
        let offer = |successor: usize, _: usize, timeout: Duration| {
            let after_wait = Instant::now() + waits[successor];
            let at = *ready_at.borrow_mut().entry(successor).or_insert(after_wait);
            async move { tokio::time::timeout(timeout, sleep_until(at)).await.is_ok() }
        };
        let rest = deliver(waits.len(), batches, offer).await;
        assert!(began.elapsed() < TIMEOUT + Duration::from_millis(10));
        rest.len()
    }

    #[tokio::test(start_paused = true)]
    async fn successors_that_cannot_reach_the_holder_of_their_promises_take_every_batch() {
        let mut waits = [Duration::from_millis(TERM.0.unsigned_abs()); 11];
        waits[0] = FROZEN;
        assert_eq!(lost(&waits, 5).await, 0);
        assert_eq!(lost(&waits, 100).await, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn frozen_successors_leave_time_for_the_others() {
        assert_eq!(lost(&[FROZEN, FROZEN, Duration::ZERO], 1).await, 0);
        assert_eq!(lost(&[FROZEN, Duration::ZERO, FROZEN], 100).await, 0);
        assert_eq!(lost(&[FROZEN, FROZEN], 3).await, 3);
    }
}
