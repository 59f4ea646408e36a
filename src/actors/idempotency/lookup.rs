//! Finds the earlier attempt for a key, at this gateway or at another one of the fleet.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::peers::{KeyHolder, key_holders};
use crate::fleet::peers::Peers;
use beegate_error::GatewayError;
use beegate_model::{Backoff, Millis};
use beegate_routing::idempotency::{Finding, IdempotencyKey, Outcome, Query};

/// The pauses between the queries for a running attempt. Asking again costs little, and notices a
/// gateway that stops or freezes meanwhile.
const BACKOFF: Backoff =
    Backoff { first: Duration::from_millis(5), max: Duration::from_millis(250) };

/// This gateway's actor for a key, as its lookups and attempts use it.
pub(super) trait OwnKeys {
    /// What it knows of a key.
    async fn find(&self, query: &Query) -> Finding;
    /// Records what a running attempt has learned of its claim.
    fn set_has_claim(&self, key: IdempotencyKey, has_claim: bool);
}

pub(super) struct Lookup<'a, K> {
    pub own: &'a K,
    pub peers: &'a Peers,
}

impl<K: OwnKeys> Lookup<'_, K> {
    /// What the fleet knows of a key. It waits for a running attempt until the given time.
    pub(super) async fn wait_for(&self, query: &Query, until: Millis) -> Finding {
        let mut round = 0;
        loop {
            // A frozen gateway responds when nobody listens any more, so it must not pass a claim on.
            let (mut finding, peer) = self.ask_all(&Query { takes_claim: false, ..*query }).await;
            if query.takes_claim && matches!(finding, Finding::Ended(Outcome::Unused(_))) {
                finding = match peer {
                    Some(peer) => peer.ask(self.peers, query).await,
                    None => self.own.find(query).await,
                };
            }
            round += 1;
            let pause = BACKOFF.delay(round);
            if finding != Finding::Running || self.peers.now() >= until {
                return finding;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// The finding that counts, and the peer that it is from, unless it is this gateway's.
    async fn ask_all(&self, query: &Query) -> (Finding, Option<KeyHolder>) {
        let ask = async |peer: KeyHolder| (peer.ask(self.peers, query).await, Some(peer));
        let mut others: FuturesUnordered<_> =
            key_holders(self.peers).into_iter().map(ask).collect();
        let mut best = (self.own.find(query).await, None);
        while !best.0.is_conclusive()
            && let Some(next) = others.next().await
        {
            best = std::cmp::max_by_key(best, next, |(finding, _)| finding.rank());
        }
        best
    }
}

/// The error of a call that ends before its attempt does.
pub(super) fn still_running() -> GatewayError {
    let cause = "the command has no response yet; a retry with the same idempotency key gets it from \
                 this gateway, or from one of its fleet";
    GatewayError::Timeout { cause: cause.to_owned() }
}
