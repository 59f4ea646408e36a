//! Creations that name an idempotency key: which of them runs, which wait for it, and which get the
//! answer that was given before.
//!
//! A state machine without clock or threads: whoever holds it tells the time. Invariants: of
//! attempts with the same key one runs at a time; every waiter is given back exactly once; an
//! attempt whose outcome nobody knows is never repeated while its key is remembered.

use std::collections::{BTreeMap, VecDeque};

use sha2::{Digest, Sha256};

use beegate_error::GatewayError;
use beegate_model::{Command, Millis, Release, Reply};

/// Longest key a client may name, in bytes.
const KEY_MAX: usize = 255;

/// What a client names so that a creation that it repeats happens once: a digest of its text and
/// of who named it, for clients do not share keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IdempotencyKey([u8; 32]);

impl IdempotencyKey {
    /// The key that this caller named.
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

    /// A key that another gateway made.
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

/// Two commands with the same fingerprint ask for the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint([u8; 32]);

impl Fingerprint {
    /// Of all that decides what the command does.
    #[must_use]
    pub fn of(command: &Command) -> Self {
        let kind = command.kind.intent_name();
        // Not who calls: that a token was renewed makes no other command.
        let tenants = command.authorization.for_release(Release::V8_6);
        Self(digest([kind.as_bytes(), &command.value, tenants]))
    }

    /// A fingerprint that another gateway took.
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

/// The parts are told apart by their lengths.
fn digest<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> [u8; 32] {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}

/// What becomes of an attempt.
#[derive(Debug)]
pub enum Begun<W> {
    /// It is the first: run it. Its waiter is kept until [`Attempts::finish`].
    Run,
    /// Another one runs. Its waiter is kept, too.
    Wait,
    /// It was answered before.
    Completed(W, Reply),
    /// It cannot be done.
    Refused(W, GatewayError),
}

/// What is kept in memory at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// How long an outcome is remembered.
    pub ttl: Millis,
    /// Outcomes that are remembered.
    pub keys: usize,
    /// Bytes of remembered answers.
    pub bytes: usize,
}

#[derive(Debug)]
enum State<W> {
    Running(Vec<W>),
    /// Executed; without an answer if it was too large to keep.
    Done(Option<Reply>),
    /// Perhaps executed; the text says how its attempt ended.
    Unknown(String),
}

#[derive(Debug)]
struct Attempt<W> {
    fingerprint: Fingerprint,
    state: State<W>,
}

/// All keys that are remembered.
#[derive(Debug)]
pub struct Attempts<W> {
    bounds: Bounds,
    attempts: BTreeMap<IdempotencyKey, Attempt<W>>,
    /// Those that ended, by the time at which they are forgotten: oldest first, as all stay equally
    /// long.
    ended: VecDeque<(Millis, IdempotencyKey)>,
    bytes: usize,
    evicted: u64,
}

impl<W> Attempts<W> {
    /// None yet.
    #[must_use]
    pub fn new(bounds: Bounds) -> Self {
        let (attempts, ended) = (BTreeMap::new(), VecDeque::new());
        Self { bounds, attempts, ended, bytes: 0, evicted: 0 }
    }

    /// Other bounds from now on. Outcomes that are remembered keep their time.
    pub fn set_bounds(&mut self, bounds: Bounds) {
        self.bounds = bounds;
        self.make_room();
    }

    /// Keys that are remembered, those of running attempts included.
    #[must_use]
    pub fn len(&self) -> usize {
        self.attempts.len()
    }

    /// Whether no key is remembered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.attempts.is_empty()
    }

    /// Bytes of remembered answers.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Outcomes that were forgotten before their time, because there was no room.
    #[must_use]
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    /// An attempt with this key comes.
    pub fn begin(
        &mut self,
        key: IdempotencyKey,
        fingerprint: Fingerprint,
        waiter: W,
        now: Millis,
    ) -> Begun<W> {
        self.evict_expired(now);
        let Some(attempt) = self.attempts.get_mut(&key) else {
            let state = State::Running(vec![waiter]);
            self.attempts.insert(key, Attempt { fingerprint, state });
            return Begun::Run;
        };
        if attempt.fingerprint != fingerprint {
            return Begun::Refused(waiter, GatewayError::IdempotencyKeyReused);
        }
        match &mut attempt.state {
            State::Running(waiters) => {
                waiters.push(waiter);
                Begun::Wait
            }
            State::Done(Some(reply)) => Begun::Completed(waiter, reply.clone()),
            State::Done(None) => Begun::Refused(waiter, unknown("its answer is too large to keep")),
            State::Unknown(cause) => Begun::Refused(waiter, unknown(cause)),
        }
    }

    /// Whether an attempt with this key runs, or its outcome is remembered.
    #[must_use]
    pub fn contains(&self, key: &IdempotencyKey) -> bool {
        self.attempts.contains_key(key)
    }

    /// The attempt that runs with this key ended. Gives back who waits for it.
    pub fn finish(
        &mut self,
        key: IdempotencyKey,
        answer: &Result<Reply, GatewayError>,
        now: Millis,
    ) -> Vec<W> {
        let Some(attempt) = self.attempts.get_mut(&key) else { return Vec::new() };
        let State::Running(waiters) = &mut attempt.state else { return Vec::new() };
        let waiters = std::mem::take(waiters);
        attempt.state = match answer {
            Ok(reply) if reply.value.len() <= self.bounds.bytes => {
                self.bytes += reply.value.len();
                // A copy, because a reply holds on to the whole buffer that it was read into.
                State::Done(Some(Reply { value: reply.value.to_vec().into(), ..*reply }))
            }
            Ok(_) => State::Done(None),
            Err(error) if may_have_been_executed(error) => State::Unknown(error.to_string()),
            Err(_) => {
                self.attempts.remove(&key);
                return waiters;
            }
        };
        self.ended.push_back((now + self.bounds.ttl, key));
        self.make_room();
        waiters
    }

    /// When the time of the oldest outcome is over.
    #[must_use]
    pub fn next_expiry(&self) -> Option<Millis> {
        self.ended.front().map(|(until, _)| *until)
    }

    /// Forgets outcomes whose time is over.
    pub fn evict_expired(&mut self, now: Millis) {
        while self.ended.front().is_some_and(|(until, _)| *until <= now) {
            self.drop_oldest();
        }
    }

    fn make_room(&mut self) {
        while self.ended.len() > self.bounds.keys || self.bytes > self.bounds.bytes {
            if !self.drop_oldest() {
                return;
            }
            self.evicted += 1;
        }
    }

    fn drop_oldest(&mut self) -> bool {
        let Some((_, key)) = self.ended.pop_front() else { return false };
        if let Some(Attempt { state: State::Done(Some(reply)), .. }) = self.attempts.remove(&key) {
            self.bytes -= reply.value.len();
        }
        true
    }
}

fn unknown(cause: &str) -> GatewayError {
    GatewayError::OutcomeUnknown { cause: cause.to_owned() }
}

/// Whether a failed command may have been executed all the same.
fn may_have_been_executed(error: &GatewayError) -> bool {
    match error {
        GatewayError::Timeout { .. }
        | GatewayError::ConnectionClosed { .. }
        | GatewayError::LeaderChanged { .. }
        | GatewayError::ActorRestarted { .. }
        | GatewayError::ShuttingDown
        | GatewayError::Internal(_)
        | GatewayError::OutcomeUnknown { .. } => true,
        GatewayError::Broker { .. } => !error.provably_not_executed(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use beegate_model::{Key, PartitionId, ValueType};

    const BOUNDS: Bounds = Bounds { ttl: Millis(1000), keys: 4, bytes: 100 };

    fn key(text: &str) -> IdempotencyKey {
        IdempotencyKey::new(None, text.as_bytes()).expect("legal")
    }

    fn print(of: u8) -> Fingerprint {
        Fingerprint([of; 32])
    }

    fn reply(bytes: usize) -> Reply {
        Reply {
            partition: PartitionId(1),
            key: Key(1),
            value_type: ValueType::ProcessInstanceCreation,
            intent: 1,
            value: Bytes::from(vec![0; bytes]),
        }
    }

    fn timeout() -> GatewayError {
        GatewayError::Timeout { cause: "slow".to_owned() }
    }

    #[test]
    fn keys_are_told_apart_by_who_names_them() {
        assert_eq!(key("a"), key("a"));
        let of = |principal, text: &str| IdempotencyKey::new(principal, text.as_bytes());
        assert_ne!(of(Some("x"), "ya"), of(Some("xy"), "a"));
        assert_ne!(of(None, "a"), of(Some("x"), "a"));
        for wrong in ["", "a b", "ä", &"x".repeat(256), "a\n"] {
            let error = of(None, wrong).expect_err("must be refused");
            assert!(matches!(error, GatewayError::InvalidArgument(_)), "{error}");
        }
        assert!(of(None, &"x".repeat(255)).is_ok());
    }

    #[test]
    fn a_remembered_answer_lets_go_of_the_buffer_that_it_came_in() {
        let (mut attempts, buffer) = (Attempts::new(BOUNDS), Bytes::from(vec![7; 16 << 10]));
        assert!(matches!(attempts.begin(key("a"), print(1), (), Millis(0)), Begun::Run));
        attempts.finish(key("a"), &Ok(Reply { value: buffer.slice(..10), ..reply(0) }), Millis(0));
        assert!(buffer.is_unique());
        let again = attempts.begin(key("a"), print(1), (), Millis(0));
        assert!(matches!(again, Begun::Completed((), reply) if reply.value == buffer[..10]));
    }

    #[test]
    fn one_runs_and_the_others_get_its_answer() {
        let mut attempts = Attempts::new(BOUNDS);
        assert!(matches!(attempts.begin(key("a"), print(1), 'a', Millis(0)), Begun::Run));
        assert!(matches!(attempts.begin(key("a"), print(1), 'b', Millis(1)), Begun::Wait));
        assert!(matches!(
            attempts.begin(key("a"), print(2), 'c', Millis(2)),
            Begun::Refused('c', GatewayError::IdempotencyKeyReused)
        ));
        assert_eq!(attempts.finish(key("a"), &Ok(reply(10)), Millis(3)), ['a', 'b']);
        assert!(matches!(
            attempts.begin(key("a"), print(1), 'd', Millis(1002)),
            Begun::Completed('d', _)
        ));
        assert!(matches!(attempts.begin(key("a"), print(2), 'e', Millis(1003)), Begun::Run));
        assert_eq!((attempts.len(), attempts.bytes()), (1, 0));
    }

    #[test]
    fn what_was_not_executed_may_be_tried_again() {
        let mut attempts = Attempts::new(BOUNDS);
        let refused = GatewayError::NoTopology;
        assert!(matches!(attempts.begin(key("a"), print(1), 'a', Millis(0)), Begun::Run));
        assert_eq!(attempts.finish(key("a"), &Err(refused), Millis(1)), ['a']);
        assert!(matches!(attempts.begin(key("a"), print(2), 'b', Millis(2)), Begun::Run));
    }

    #[test]
    fn what_may_have_been_executed_is_not_repeated() {
        let mut attempts = Attempts::new(BOUNDS);
        assert!(matches!(attempts.begin(key("a"), print(1), 'a', Millis(0)), Begun::Run));
        assert_eq!(attempts.finish(key("a"), &Err(timeout()), Millis(1)), ['a']);
        let Begun::Refused('b', error) = attempts.begin(key("a"), print(1), 'b', Millis(2)) else {
            panic!("must be refused");
        };
        assert!(error.to_string().contains("slow"), "{error}");
        assert!(matches!(attempts.begin(key("a"), print(1), 'c', Millis(1001)), Begun::Run));
    }

    #[test]
    fn the_oldest_outcomes_make_room() {
        let mut attempts = Attempts::new(BOUNDS);
        for (n, name) in ["a", "b", "c", "d", "e"].into_iter().enumerate() {
            let now = Millis(n as i64);
            assert!(matches!(attempts.begin(key(name), print(1), name, now), Begun::Run));
            attempts.finish(key(name), &Ok(reply(30)), now);
        }
        // Three of 30 bytes fit.
        assert_eq!((attempts.len(), attempts.bytes(), attempts.evicted()), (3, 90, 2));
        assert!(matches!(attempts.begin(key("f"), print(1), "f", Millis(9)), Begun::Run));
        attempts.finish(key("f"), &Ok(reply(101)), Millis(9));
        assert!(matches!(
            attempts.begin(key("f"), print(1), "g", Millis(10)),
            Begun::Refused("g", GatewayError::OutcomeUnknown { .. })
        ));
    }

    proptest! {
        /// Whatever comes, of attempts with a key one runs at a time, every waiter is given back
        /// once, and the bounds hold.
        #[test]
        fn every_waiter_comes_back_once(
            steps in proptest::collection::vec((0u8..4, 0u8..6, 0u8..5, 0i64..400), 1..200),
        ) {
            let mut attempts = Attempts::new(BOUNDS);
            let mut running = std::collections::BTreeSet::new();
            let (mut now, mut given, mut back) = (Millis(0), 0, Vec::new());
            for (what, name, fingerprint, pause) in steps {
                now = now + Millis(pause);
                let key = key(&name.to_string());
                if what > 0 {
                    given += 1;
                    match attempts.begin(key, print(fingerprint / 3), given, now) {
                        Begun::Run => prop_assert!(running.insert(key), "two run at a time"),
                        Begun::Wait => prop_assert!(running.contains(&key)),
                        Begun::Completed(waiter, _) | Begun::Refused(waiter, _) => back.push(waiter),
                    }
                } else {
                    let answer = match fingerprint {
                        0 => Err(timeout()),
                        1 => Err(GatewayError::NoTopology),
                        bytes => Ok(reply(usize::from(bytes) * 15)),
                    };
                    let waiters = attempts.finish(key, &answer, now);
                    prop_assert_eq!(running.remove(&key), !waiters.is_empty());
                    back.extend(waiters);
                }
                prop_assert!(attempts.bytes() <= BOUNDS.bytes);
                prop_assert!(attempts.len() <= BOUNDS.keys + running.len());
            }
            for key in running {
                back.extend(attempts.finish(key, &Ok(reply(1)), now));
            }
            back.sort_unstable();
            prop_assert_eq!(back, (1..=given).collect::<Vec<_>>());
        }
    }
}
