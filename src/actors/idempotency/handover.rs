//! Passes the outcomes of a stopping gateway to the gateways that stay.
//!
//! Any of them will do, because the next owner of a key asks all gateways before it takes the key
//! for new. They get the batches in turn, so that none has to store all keys twice over.

use std::collections::VecDeque;
use std::time::Duration;

use actix::Handler;
use tokio::sync::oneshot;

use super::relay::{decode_outcomes, encode_outcomes};
use super::{Creations, Idempotency, RemoteCaller, is_shared};
use crate::runtime::mailbox::Mail;
use beegate_model::event;
use beegate_net::Message;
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

/// Asks an actor for all its outcomes.
#[derive(Debug)]
struct Export(oneshot::Sender<Vec<StoredOutcome>>);

/// Outcomes from a gateway that stops.
#[derive(Debug)]
struct Adopt(Vec<StoredOutcome>);

impl Idempotency {
    /// Sends all outcomes to other gateways. Call it once this gateway takes no new keys.
    pub async fn hand_over(&self) {
        if !is_shared(&self.shared.config()) {
            return;
        }
        let mut successors = VecDeque::from(self.peers.successors());
        let deadline = instant() + TIMEOUT;
        let outcomes = self.outcomes().await;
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
            if self.peers.confirms(&there, ADOPT, encode_outcomes(batch), timeout).await {
                rest = later;
                successors.push_back(there);
            }
        }
    }

    /// The outcomes of all actors. The newest come first, because their retries are the likeliest.
    async fn outcomes(&self) -> Vec<StoredOutcome> {
        let mut outcomes = Vec::new();
        for shard in self.shards.iter() {
            let (sender, receiver) = oneshot::channel();
            shard.mailbox.send(Export(sender));
            // An actor that fails has lost its keys.
            outcomes.extend(receiver.await.unwrap_or_default());
        }
        outcomes.sort_by_key(|outcome| std::cmp::Reverse(outcome.ttl));
        outcomes
    }

    /// Stores a batch from another gateway.
    pub(super) fn adopt(&self, message: &Message, caller: RemoteCaller) {
        let outcomes = match decode_outcomes(&message.payload) {
            Ok(outcomes) => outcomes,
            Err(error) => return caller.responder.error(format!("the outcomes {error}")),
        };
        let mut by_shard = vec![Vec::new(); self.shards.len()];
        for outcome in outcomes {
            by_shard[self.shard_index(&outcome.key)].push(outcome);
        }
        for (shard, outcomes) in self.shards.iter().zip(by_shard) {
            shard.mailbox.send(Adopt(outcomes));
        }
        // Checked last: if this gateway stops later, it passes the batch on with its own outcomes.
        caller.confirm_if(!self.shared.admission().is_stopping());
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

impl Handler<Mail<Export>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Export>, _: &mut Self::Context) {
        let Export(receiver) = mail.open();
        self.follow_cluster();
        // Fails only if the stop was abandoned.
        receiver.send(self.attempts.outcomes(self.now())).ok();
    }
}

impl Handler<Mail<Adopt>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Adopt>, context: &mut Self::Context) {
        let Adopt(outcomes) = mail.open();
        self.follow_cluster();
        self.attempts.adopt(outcomes, self.now());
        self.publish();
        self.set_timer(context);
    }
}
