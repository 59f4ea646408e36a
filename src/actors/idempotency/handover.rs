//! Passes the outcomes of a stopping gateway to the gateways that stay.
//!
//! Any of them will do, because the gateway of a retry asks them all. They get the batches in turn,
//! so that none has to store all outcomes twice over.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use futures::future::join_all;

use crate::fleet::peers::Peers;
use crate::fleet::subjects::ADOPT_OUTCOMES;
use beegate_routing::idempotency::{Outcome, StoredOutcome};
use beegate_runtime::clock::instant;
use beegate_wire::Address;

/// How long a stop may take for this.
const TIMEOUT: Duration = Duration::from_secs(2);
/// A batch ends with the outcome that reaches this size.
const BATCH_BYTES: usize = 256 << 10;
/// About the size of an outcome without its response.
const OUTCOME_BYTES: usize = 80;

/// Sends outcomes to the successors, and returns how many none has taken.
pub(super) async fn send(
    peers: &Peers,
    successors: &[Address],
    outcomes: &[StoredOutcome],
) -> usize {
    let mut batches = Vec::new();
    let mut rest = outcomes;
    while !rest.is_empty() {
        let (batch, later) = rest.split_at(batch_length(rest));
        batches.push(Batch { outcomes: batch, was_offered: AtomicBool::new(false) });
        rest = later;
    }
    let offer = |successor: usize, batch: usize, timeout: Duration| {
        let batch = Vec::from_iter(batches[batch].offer().cloned());
        let to = &successors[successor];
        async move { peers.request_keys(to, ADOPT_OUTCOMES, &batch, timeout).await.is_ok() }
    };
    let left = deliver(successors.len(), batches.len(), offer).await;
    left.into_iter().map(|batch| batches[batch].outcomes.len()).sum()
}

struct Batch<'a> {
    outcomes: &'a [StoredOutcome],
    was_offered: AtomicBool,
}

impl Batch<'_> {
    /// The outcomes for the next successor. Only the first gets the unused claims, because it may
    /// have stored them without a confirmation, and two holders could both use one.
    fn offer(&self) -> impl Iterator<Item = &StoredOutcome> {
        let is_first = !self.was_offered.swap(true, Relaxed);
        self.outcomes.iter().filter(move |it| is_first || !matches!(it.outcome, Outcome::Unused(_)))
    }
}

/// Offers batches to successors, both by their index, and returns those that none has taken.
///
/// Each round offers one batch to each successor at once. Waiting for one slow successor after
/// another would use up the time.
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
            Outcome::Unused(_) => 0,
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
    use beegate_model::Millis;
    use beegate_routing::idempotency::{Claim, Fingerprint, IdempotencyKey};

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

    #[test]
    fn an_unused_claim_is_offered_to_only_one_successor() {
        let outcomes =
            [Outcome::Unused(Claim { expires: Millis(1) }), Outcome::Unknown("?".into())];
        let outcomes = outcomes.map(|outcome| StoredOutcome {
            key: IdempotencyKey::from_bytes([1; 32]),
            fingerprint: Fingerprint::from_bytes([2; 32]),
            until: Millis(2),
            outcome,
        });
        let batch = Batch { outcomes: &outcomes, was_offered: AtomicBool::new(false) };
        assert!(batch.offer().eq(&outcomes));
        assert!(batch.offer().eq(&outcomes[1..]));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_successors_take_every_batch() {
        let mut waits = [Duration::from_millis(800); 11];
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
