//! A gateway's running attempts, and how its earlier ones have ended.
//!
//! This is a sans-IO state machine; the caller supplies the time. Invariants: only one attempt per
//! key runs at a time; every waiter is returned exactly once; an unused claim is given out at most
//! once. Evicting an outcome costs a retry its response, but the brokers still refuse a second
//! claim. Only the keys of a file from 0.2.0 have no claim.

use std::collections::{BTreeMap, BTreeSet};

use hashlink::{LinkedHashMap, LinkedHashSet};

use super::claim::Claim;
use super::fingerprint::Fingerprint;
use super::key::IdempotencyKey;
use beegate_error::GatewayError;
use beegate_model::{EmbeddedError, Millis, Reply, ValueType};
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{Document, from_properties, property_bytes, with_properties};

/// Why a retry is refused, although its attempt has succeeded.
const RESPONSE_DROPPED: &str = "it succeeded, but its response did not fit `idempotency.bytes`";
/// For this long after a claim has been passed on, its new holder may not report it yet.
const IN_TRANSIT: Millis = Millis(5_000);

/// Memory limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// How long a response is stored at least.
    pub ttl: Millis,
    /// Maximum number of stored outcomes.
    pub keys: usize,
    /// Maximum total size of stored responses, in bytes.
    pub bytes: usize,
}

/// How an attempt with a claim has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Its command was executed.
    Replied(Reply),
    /// It may have been executed, and there is no response, for this reason.
    Unknown(String),
    /// It was certainly not executed, so one retry may use this claim.
    Unused(Claim),
}

/// An outcome as it passes from one gateway to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredOutcome {
    /// Its key.
    pub key: IdempotencyKey,
    /// The fingerprint of its command.
    pub fingerprint: Fingerprint,
    /// When it expires.
    pub until: Millis,
    /// The outcome.
    pub outcome: Outcome,
}

/// Asks what a gateway knows of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Query {
    /// The key.
    pub key: IdempotencyKey,
    /// The fingerprint of the new attempt.
    pub fingerprint: Fingerprint,
    /// How long a claim must still live for that attempt.
    pub duration: Millis,
    /// Whether it takes an unused claim over.
    pub takes_claim: bool,
}

/// The response to a [`Query`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The gateway does not have the key.
    Absent,
    /// Its claim is unused, but could expire during the new attempt.
    Expiring,
    /// The gateway has not responded.
    Silent,
    /// The key was used for a different request.
    Reused,
    /// An attempt that may have the claim is running.
    Running,
    /// An attempt has ended.
    Ended(Outcome),
}

impl Finding {
    /// Of the findings of several gateways, the one with the highest rank counts.
    pub fn rank(&self) -> u8 {
        match self {
            Self::Absent => 0,
            Self::Expiring => 1,
            Self::Silent => 2,
            Self::Reused => 3,
            Self::Ended(Outcome::Unknown(_)) => 4,
            Self::Running => 5,
            Self::Ended(Outcome::Unused(_)) => 6,
            Self::Ended(Outcome::Replied(_)) => 7,
        }
    }

    /// Whether no other gateway need be waited for.
    pub fn is_conclusive(&self) -> bool {
        self.rank() > Self::Running.rank()
    }
}

/// The decision for a new attempt.
#[derive(Debug)]
pub enum Decision<W> {
    /// Run it, with this unused claim or else with a new one. Its waiter is held until
    /// [`KeyedAttempts::finish`].
    Run(Option<Claim>),
    /// Another attempt is running. This waiter is held too.
    Wait,
    /// An earlier attempt decides its result.
    Respond(W, Result<Reply, GatewayError>),
}

#[derive(Debug)]
struct Running<W> {
    fingerprint: Fingerprint,
    /// The first has started it.
    waiters: Vec<W>,
    may_have_claim: bool,
}

#[derive(Debug)]
struct Ended {
    fingerprint: Fingerprint,
    until: Millis,
    /// `None` if its unused claim has been passed on.
    outcome: Option<Outcome>,
}

impl Ended {
    fn bytes(&self) -> usize {
        match &self.outcome {
            Some(Outcome::Replied(reply)) => reply.value.len(),
            _ => 0,
        }
    }
}

/// All running attempts and stored outcomes.
#[derive(Debug)]
pub struct KeyedAttempts<W> {
    bounds: Bounds,
    running: BTreeMap<IdempotencyKey, Running<W>>,
    /// Oldest first.
    ended: LinkedHashMap<IdempotencyKey, Ended>,
    /// Those of `ended` whose eviction frees bytes, oldest first.
    responses: LinkedHashSet<IdempotencyKey>,
    expiries: BTreeSet<(Millis, IdempotencyKey)>,
    bytes: usize,
    evicted: u64,
}

impl<W> KeyedAttempts<W> {
    /// Creates an empty table.
    pub fn new(bounds: Bounds) -> Self {
        Self {
            bounds,
            running: BTreeMap::new(),
            ended: LinkedHashMap::new(),
            responses: LinkedHashSet::new(),
            expiries: BTreeSet::new(),
            bytes: 0,
            evicted: 0,
        }
    }

    /// Changes the limits. Stored outcomes keep their expiry times.
    pub fn set_bounds(&mut self, bounds: Bounds) {
        self.bounds = bounds;
        self.evict_to_fit();
    }

    /// The number of running attempts and stored outcomes.
    pub fn keys(&self) -> usize {
        self.running.len() + self.ended.len()
    }

    /// Total size of the stored responses, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Number of outcomes evicted before their expiry, for lack of capacity.
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Registers an attempt, which takes an unused claim over if `query` says so.
    pub fn begin(&mut self, query: &Query, waiter: W, now: Millis) -> Decision<W> {
        let Query { key, fingerprint, .. } = *query;
        if let Some(running) = self.running.get_mut(&key) {
            if running.fingerprint != fingerprint {
                return Decision::Respond(waiter, Err(GatewayError::IdempotencyKeyReused));
            }
            running.waiters.push(waiter);
            return Decision::Wait;
        }
        let claim = match self.find_ended(query, now) {
            Finding::Ended(Outcome::Replied(reply)) => return Decision::Respond(waiter, Ok(reply)),
            Finding::Ended(Outcome::Unknown(cause)) => {
                return Decision::Respond(waiter, Err(GatewayError::OutcomeUnknown { cause }));
            }
            Finding::Reused => {
                return Decision::Respond(waiter, Err(GatewayError::IdempotencyKeyReused));
            }
            Finding::Ended(Outcome::Unused(claim)) => Some(claim),
            Finding::Absent | Finding::Expiring | Finding::Silent | Finding::Running => None,
        };
        let running = Running { fingerprint, waiters: vec![waiter], may_have_claim: true };
        self.running.insert(key, running);
        Decision::Run(claim)
    }

    /// Notes whether a running attempt may have the claim. One that has not is hidden from queries,
    /// or two gateways could wait for each other.
    pub fn set_may_have_claim(&mut self, key: &IdempotencyKey, may_have_claim: bool) {
        if let Some(running) = self.running.get_mut(key) {
            running.may_have_claim = may_have_claim;
        }
    }

    /// Responds to a query.
    pub fn find(&mut self, query: &Query, now: Millis) -> Finding {
        let running = match self.running.get(&query.key).filter(|it| it.may_have_claim) {
            Some(running) if running.fingerprint == query.fingerprint => Finding::Running,
            Some(_) => Finding::Reused,
            None => Finding::Absent,
        };
        std::cmp::max_by_key(running, self.find_ended(query, now), Finding::rank)
    }

    fn find_ended(&mut self, query: &Query, now: Millis) -> Finding {
        self.evict_expired(now);
        let Some(ended) = self.ended.get(&query.key) else { return Finding::Absent };
        match ended.outcome.clone() {
            None => Finding::Running,
            Some(Outcome::Unused(claim)) if claim.expires - now < query.duration => {
                Finding::Expiring
            }
            // A corrected request may use it too.
            Some(unused @ Outcome::Unused(_)) => {
                if query.takes_claim {
                    self.pass_on(query.key, now);
                }
                Finding::Ended(unused)
            }
            Some(_) if ended.fingerprint != query.fingerprint => Finding::Reused,
            Some(outcome) => Finding::Ended(outcome),
        }
    }

    fn pass_on(&mut self, key: IdempotencyKey, now: Millis) {
        if let Some(ended) = self.remove(&key) {
            self.insert(key, Ended { until: now + IN_TRANSIT, outcome: None, ..ended });
        }
    }

    /// Records the result of an attempt, with its claim if it had one, and returns its waiters.
    pub fn finish(
        &mut self,
        query: &Query,
        claim: Option<Claim>,
        result: &Result<Reply, GatewayError>,
        now: Millis,
    ) -> Vec<W> {
        let Query { key, fingerprint, .. } = *query;
        if let Some(claim) = claim {
            let outcome = match result {
                Ok(reply) => Outcome::Replied(to_store(reply)),
                Err(error) if may_have_been_executed(error) => Outcome::Unknown(error.to_string()),
                Err(_) => Outcome::Unused(claim),
            };
            let until = claim.removed_by().max(now + self.bounds.ttl);
            self.store(StoredOutcome { key, fingerprint, until, outcome });
        }
        // An attempt can outlive a restart of its actor, and must not end a different request.
        let ended = self.running.extract_if(key..=key, |_, it| it.fingerprint == fingerprint);
        ended.flat_map(|(_, running)| running.waiters).collect()
    }

    /// The outcomes for another gateway, newest first. Unused claims are passed on with them.
    pub fn export(&mut self, now: Millis) -> Vec<StoredOutcome> {
        self.evict_expired(now);
        let stored = |(key, ended): (&IdempotencyKey, &Ended)| {
            let Ended { fingerprint, until, .. } = *ended;
            Some(StoredOutcome { key: *key, fingerprint, until, outcome: ended.outcome.clone()? })
        };
        let outcomes: Vec<_> = self.ended.iter().rev().filter_map(stored).collect();
        for stored in outcomes.iter().filter(|it| matches!(it.outcome, Outcome::Unused(_))) {
            self.pass_on(stored.key, now);
        }
        outcomes
    }

    /// Stores the outcomes of another gateway, unless this one has a later claim's.
    pub fn adopt(&mut self, outcomes: Vec<StoredOutcome>) {
        for stored in outcomes.into_iter().rev() {
            if self.ended.get(&stored.key).is_none_or(|own| own.until < stored.until) {
                self.store(stored);
            }
        }
    }

    fn store(&mut self, StoredOutcome { key, fingerprint, until, outcome }: StoredOutcome) {
        let mut ended = Ended { fingerprint, until, outcome: Some(outcome) };
        if ended.bytes() > self.bounds.bytes {
            ended.outcome = Some(Outcome::Unknown(RESPONSE_DROPPED.to_owned()));
        }
        self.remove(&key);
        self.insert(key, ended);
        self.evict_to_fit();
    }

    /// When the next outcome expires.
    pub fn next_expiry(&self) -> Option<Millis> {
        self.expiries.first().map(|(until, _)| *until)
    }

    /// Removes expired outcomes.
    pub fn evict_expired(&mut self, now: Millis) {
        while let Some(&(until, key)) = self.expiries.first()
            && until <= now
        {
            self.remove(&key);
        }
    }

    fn evict_to_fit(&mut self) {
        while let Some(excess) = self.next_to_evict() {
            self.remove(&excess);
            self.evicted += 1;
        }
    }

    fn next_to_evict(&self) -> Option<IdempotencyKey> {
        if self.bytes > self.bounds.bytes {
            self.responses.front().copied()
        } else if self.ended.len() > self.bounds.keys {
            self.ended.keys().next().copied()
        } else {
            None
        }
    }

    fn insert(&mut self, key: IdempotencyKey, ended: Ended) {
        if ended.bytes() > 0 {
            self.bytes += ended.bytes();
            self.responses.insert(key);
        }
        self.expiries.insert((ended.until, key));
        self.ended.insert(key, ended);
    }

    fn remove(&mut self, key: &IdempotencyKey) -> Option<Ended> {
        let ended = self.ended.remove(key)?;
        self.bytes -= ended.bytes();
        self.responses.remove(key);
        self.expiries.remove(&(ended.until, *key));
        Some(ended)
    }
}

/// A copy of what a retry needs. The reply itself keeps its entire read buffer alive.
fn to_store(reply: &Reply) -> Reply {
    use ValueType::{AdHocSubProcessInstruction, ProcessInstanceModification};
    // Their replies repeat their instructions, and their responses are empty.
    if matches!(reply.value_type, AdHocSubProcessInstruction | ProcessInstanceModification) {
        return Reply { value: from_properties(&[]), ..*reply };
    }
    // A reply repeats its command's variables, but only an awaited result's response has any.
    if reply.value_type != ValueType::ProcessInstanceResult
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
        | GatewayError::Internal(_) => true,
        GatewayError::Broker { .. } => !error.provably_not_executed(),
        GatewayError::Rejected { reason, .. } => {
            EmbeddedError::of(reason) == Some(EmbeddedError::ResultCancelled)
        }
        _ => false,
    }
}
