//! Deduplication of creations with an idempotency key: an attempt runs, waits for a running one, or
//! gets the stored response.
//!
//! This is a sans-IO state machine; the caller supplies the time. Invariants: only one attempt per
//! key runs at a time; every waiter is returned exactly once; an attempt with an unknown outcome is
//! never repeated while its key is stored.

mod fingerprint;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::ops::Bound;

use beegate_error::GatewayError;
use beegate_model::{EmbeddedError, Millis, Reply, ValueType};
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{Document, property_bytes, with_properties};
pub use fingerprint::Fingerprint;
use fingerprint::digest;

/// Maximum length of a client's key, in bytes.
const KEY_MAX: usize = 255;
/// Why a retry is refused, although its attempt has succeeded.
const RESPONSE_DROPPED: &str = "it succeeded, but its response did not fit `idempotency.bytes`";
/// Why a retry is refused whose attempt was running when its gateway stopped.
const OWNER_STOPPED: &str = "the key's owner stopped before it had the response";

/// Identifies a creation across retries: a digest of the client's key and its principal, so that
/// clients do not share keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IdempotencyKey([u8; 32]);

impl IdempotencyKey {
    /// Derives the key for a principal.
    ///
    /// # Errors
    /// [`GatewayError::InvalidArgument`] for a key that is empty, too long or not visible ASCII.
    pub fn new(principal: Option<&str>, text: &[u8]) -> Result<Self, GatewayError> {
        if text.is_empty() || text.len() > KEY_MAX || !text.iter().all(u8::is_ascii_graphic) {
            return Err(GatewayError::InvalidArgument(format!(
                "Expected an idempotency key of 1 to {KEY_MAX} visible ASCII characters, but got \
                 {} bytes: '{}'",
                text.len(),
                text.get(..KEY_MAX).unwrap_or(text).escape_ascii()
            )));
        }
        let principal = principal.unwrap_or_default();
        Ok(Self(digest([principal.as_bytes(), text])))
    }

    /// A key received from another gateway.
    #[must_use]
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Its bytes, for another gateway.
    #[must_use]
    pub fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// The start of the digest, which is enough to distinguish keys in a log.
impl fmt::Display for IdempotencyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0[..8].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// The decision for a new attempt.
#[derive(Debug)]
pub enum Decision<W> {
    /// It is the first attempt, so run it. Its waiter is held until [`Attempts::finish`].
    Run,
    /// Another attempt is running. This waiter is held too.
    Wait,
    /// The response of an earlier attempt.
    Completed(W, Reply),
    /// The attempt is rejected.
    Refused(W, GatewayError),
}

/// Memory limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// How long an outcome is stored.
    pub ttl: Millis,
    /// Maximum number of stored outcomes.
    pub keys: usize,
    /// Maximum total size of stored responses, in bytes.
    pub bytes: usize,
}

/// How an attempt has ended that must not be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was executed.
    Replied(Reply),
    /// It may have been executed, and there is no response, for this reason.
    Unknown(Cow<'static, str>),
}

/// An outcome as it passes from one gateway to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredOutcome {
    /// Its key.
    pub key: IdempotencyKey,
    /// The fingerprint of its creation.
    pub fingerprint: Fingerprint,
    /// The time until it expires.
    pub ttl: Millis,
    /// The outcome.
    pub outcome: Outcome,
}

#[derive(Debug)]
enum State<W> {
    Running(Vec<W>),
    Ended(Outcome),
}

#[derive(Debug)]
struct Attempt<W> {
    fingerprint: Fingerprint,
    state: State<W>,
}

/// All running attempts and stored outcomes.
#[derive(Debug)]
pub struct Attempts<W> {
    bounds: Bounds,
    attempts: BTreeMap<IdempotencyKey, Attempt<W>>,
    /// Finished attempts with their expiry times, oldest first.
    ended: VecDeque<(Millis, IdempotencyKey)>,
    /// How many of the oldest of those are known to have no response.
    without_response: usize,
    bytes: usize,
    evicted: u64,
}

impl<W> Attempts<W> {
    /// Creates an empty table.
    #[must_use]
    pub fn new(bounds: Bounds) -> Self {
        Self {
            bounds,
            attempts: BTreeMap::new(),
            ended: VecDeque::new(),
            without_response: 0,
            bytes: 0,
            evicted: 0,
        }
    }

    /// Changes the limits. Stored outcomes keep their expiry times.
    pub fn set_bounds(&mut self, bounds: Bounds) {
        self.bounds = bounds;
        self.evict_to_fit();
    }

    /// Number of keys, including those of running attempts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.attempts.len()
    }

    /// Whether there are no keys.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.attempts.is_empty()
    }

    /// Total size of the stored responses, in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Number of keys evicted before their expiry, for lack of capacity.
    #[must_use]
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Registers an attempt with this key.
    pub fn begin(
        &mut self,
        key: IdempotencyKey,
        fingerprint: Fingerprint,
        waiter: W,
        now: Millis,
    ) -> Decision<W> {
        self.evict_expired(now);
        let Some(attempt) = self.attempts.get_mut(&key) else {
            let state = State::Running(vec![waiter]);
            self.attempts.insert(key, Attempt { fingerprint, state });
            return Decision::Run;
        };
        if attempt.fingerprint != fingerprint {
            return Decision::Refused(waiter, GatewayError::IdempotencyKeyReused);
        }
        match &mut attempt.state {
            State::Running(waiters) => {
                waiters.push(waiter);
                Decision::Wait
            }
            State::Ended(Outcome::Replied(reply)) => Decision::Completed(waiter, reply.clone()),
            State::Ended(Outcome::Unknown(cause)) => {
                Decision::Refused(waiter, GatewayError::OutcomeUnknown { cause: cause.to_string() })
            }
        }
    }

    /// Whether an attempt with this key is running, or its outcome is stored.
    #[must_use]
    pub fn contains(&self, key: &IdempotencyKey) -> bool {
        self.attempts.contains_key(key)
    }

    /// The keys in their order, from the one behind `after`.
    pub fn keys_after(
        &self,
        after: Option<IdempotencyKey>,
    ) -> impl Iterator<Item = IdempotencyKey> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.attempts.range((start, Bound::Unbounded)).map(|(key, _)| *key)
    }

    /// Records the result of the running attempt, and returns its waiters.
    pub fn finish(
        &mut self,
        key: IdempotencyKey,
        result: &Result<Reply, GatewayError>,
        now: Millis,
    ) -> Vec<W> {
        let Some(attempt) = self.attempts.get_mut(&key) else { return Vec::new() };
        let State::Running(waiters) = &mut attempt.state else { return Vec::new() };
        let waiters = std::mem::take(waiters);
        let fingerprint = attempt.fingerprint;
        let outcome = match result {
            Ok(reply) => Outcome::Replied(to_store(reply)),
            Err(error) if may_have_been_executed(error) => {
                Outcome::Unknown(error.to_string().into())
            }
            Err(_) => {
                self.attempts.remove(&key);
                return waiters;
            }
        };
        self.store(StoredOutcome { key, fingerprint, ttl: self.bounds.ttl, outcome }, now);
        self.evict_to_fit();
        waiters
    }

    /// Everything that another gateway needs to take over. A running attempt counts as unknown.
    #[must_use]
    pub fn outcomes(&self, now: Millis) -> Vec<StoredOutcome> {
        let mut outcomes = Vec::with_capacity(self.attempts.len());
        for (until, key) in self.ended.iter().filter(|(until, _)| *until > now) {
            if let Some(Attempt { fingerprint, state: State::Ended(outcome) }) =
                self.attempts.get(key)
            {
                outcomes.push(StoredOutcome {
                    key: *key,
                    fingerprint: *fingerprint,
                    ttl: *until - now,
                    outcome: outcome.clone(),
                });
            }
        }
        for (key, attempt) in &self.attempts {
            if let State::Running(_) = attempt.state {
                outcomes.push(StoredOutcome {
                    key: *key,
                    fingerprint: attempt.fingerprint,
                    ttl: self.bounds.ttl,
                    outcome: Outcome::Unknown(OWNER_STOPPED.into()),
                });
            }
        }
        outcomes
    }

    /// Stores the outcomes of another gateway, except for keys that are known here.
    pub fn adopt(&mut self, outcomes: Vec<StoredOutcome>, now: Millis) {
        self.evict_expired(now);
        for outcome in outcomes {
            if !self.contains(&outcome.key) {
                // A longer time would keep the outcomes behind it from expiring.
                self.store(StoredOutcome { ttl: outcome.ttl.min(self.bounds.ttl), ..outcome }, now);
            }
        }
        self.ended.make_contiguous().sort_by_key(|(until, _)| *until);
        self.without_response = 0;
        self.evict_to_fit();
    }

    fn store(&mut self, stored: StoredOutcome, now: Millis) {
        let StoredOutcome { key, fingerprint, ttl, mut outcome } = stored;
        if let Outcome::Replied(reply) = &outcome {
            if reply.value.len() <= self.bounds.bytes {
                self.bytes += reply.value.len();
            } else {
                outcome = Outcome::Unknown(RESPONSE_DROPPED.into());
            }
        }
        self.attempts.insert(key, Attempt { fingerprint, state: State::Ended(outcome) });
        self.ended.push_back((now + ttl, key));
    }

    /// The expiry time of the oldest outcome.
    #[must_use]
    pub fn next_expiry(&self) -> Option<Millis> {
        self.ended.front().map(|(until, _)| *until)
    }

    /// Removes expired outcomes.
    pub fn evict_expired(&mut self, now: Millis) {
        while self.ended.front().is_some_and(|(until, _)| *until <= now) {
            self.drop_oldest();
        }
    }

    fn evict_to_fit(&mut self) {
        while self.ended.len() > self.bounds.keys {
            self.drop_oldest();
            self.evicted += 1;
        }
        // The key stays, so that a retry is refused instead of executed.
        while self.bytes > self.bounds.bytes
            && let Some((_, key)) = self.ended.get(self.without_response)
        {
            if let Some(attempt) = self.attempts.get_mut(key)
                && let State::Ended(Outcome::Replied(reply)) = &attempt.state
            {
                self.bytes -= reply.value.len();
                attempt.state = State::Ended(Outcome::Unknown(RESPONSE_DROPPED.into()));
            }
            self.without_response += 1;
        }
    }

    fn drop_oldest(&mut self) {
        let Some((_, key)) = self.ended.pop_front() else { return };
        self.without_response = self.without_response.saturating_sub(1);
        if let Some(attempt) = self.attempts.remove(&key)
            && let State::Ended(Outcome::Replied(reply)) = attempt.state
        {
            self.bytes -= reply.value.len();
        }
    }
}

/// A copy of what a retry needs. The reply itself keeps its entire read buffer alive.
fn to_store(reply: &Reply) -> Reply {
    // A plain creation's reply repeats its variables, which no response has.
    if reply.value_type == ValueType::ProcessInstanceCreation
        && let Ok(Some(_)) = Reader::new(&reply.value).property("variables")
        && let Ok(value) =
            with_properties(&reply.value, &[("variables", property_bytes(&Document::empty()))])
    {
        return Reply { value, ..*reply };
    }
    Reply { value: reply.value.to_vec().into(), ..*reply }
}

/// Whether a failed command may still have been executed.
fn may_have_been_executed(error: &GatewayError) -> bool {
    match error {
        GatewayError::Timeout { .. }
        | GatewayError::ConnectionClosed { .. }
        | GatewayError::LeaderChanged { .. }
        | GatewayError::ActorRestarted { partition: Some(_), .. }
        | GatewayError::ShuttingDown
        | GatewayError::Internal(_)
        | GatewayError::OutcomeUnknown { .. } => true,
        GatewayError::Broker { .. } => !error.provably_not_executed(),
        GatewayError::Rejected { reason, .. } => {
            EmbeddedError::of(reason) == Some(EmbeddedError::ResultCancelled)
        }
        _ => false,
    }
}
