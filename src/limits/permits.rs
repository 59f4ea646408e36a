//! Limits the work in flight. A request over a limit is rejected at once, before anything is sent.
//!
//! Mailboxes are unbounded (ADR 0007), so a command holds [`Permits`] until its response: one each
//! of the gateway, its session and its partition, plus its bytes. Dropping releases them, wherever
//! the command ends. Before it becomes a command, a request holds [`RequestBytes`] as soon as its
//! size is known.
//!
//! An eighth of each limit is reserved for [`Purpose::Priority`], because a full gateway regains
//! capacity only when work completes. [`Purpose::Waiting`] may use only half, so that clients
//! awaiting results never starve the workers and creations that produce them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::budget::{Budget, LimitUsage, Permit, Purpose};
use crate::overflow::{Overflow, Sender};
use crate::response_bytes::ResponseBytes;
use beegate_config::{Compatibility, Limits};
use beegate_error::GatewayError;
use beegate_metrics::{Local, PerThread};
use beegate_routing::concurrency::Entered;

/// How often a job's result looks for room.
const RESULT_RETRY: Duration = Duration::from_millis(50);
/// It is refused if its connection has been stuck for this long, which frees the window.
const STUCK_MAX: Duration = Duration::from_secs(2);

/// The gateway's budgets, optionally with the caches of one thread.
#[derive(Debug)]
struct Budgets {
    in_flight: Budget,
    bytes: Budget,
    state: Arc<State>,
}

#[derive(Debug, Default)]
struct State {
    stopping: AtomicBool,
    slow_bodies: AtomicU64,
    overflow: Overflow,
}

impl Budgets {
    fn new(in_flight: usize, bytes: usize) -> Self {
        Self {
            in_flight: Budget::with_reserve(
                "limits.in_flight",
                "commands",
                Arc::new(in_flight.into()),
            ),
            bytes: Budget::with_reserve("limits.request_bytes", "bytes", Arc::new(bytes.into())),
            state: Arc::default(),
        }
    }

    fn with_caches(&self) -> Self {
        let (in_flight, bytes) = (self.in_flight.with_cache(), self.bytes.with_cache());
        Self { in_flight, bytes, state: Arc::clone(&self.state) }
    }

    fn is_stopping(&self) -> bool {
        self.state.stopping.load(Ordering::Acquire)
    }
}

/// The bytes that a request holds while it is read, translated and executed. It grows as more of
/// the request is known, and is released on drop.
#[derive(Debug)]
pub struct RequestBytes {
    budgets: Local<Budgets>,
    purpose: Purpose,
    held: AtomicUsize,
    /// Set if it may borrow and wait.
    sender: Option<Sender>,
    borrowed: AtomicUsize,
}

impl RequestBytes {
    /// Counts against a separate budget of `limit` bytes.
    #[must_use]
    pub fn of(limit: usize, purpose: Purpose) -> Self {
        Self::new(Arc::new(Budgets::new(0, limit).into()), purpose)
    }

    fn new(budgets: Local<Budgets>, purpose: Purpose) -> Self {
        Self { budgets, purpose, held: 0.into(), sender: None, borrowed: 0.into() }
    }

    pub fn sent_by(mut self, sender: Option<Sender>) -> Self {
        self.sender = sender;
        self
    }

    /// A result also holds the bytes of its command, so that it never waits with half of its memory.
    fn cost(&self, bytes: usize) -> usize {
        if self.purpose == Purpose::JobResult { 2 * bytes } else { bytes }
    }

    /// Records that the body did not arrive within `abuse.body_timeout`.
    pub fn record_body_timeout(&self) {
        self.budgets.state.slow_bodies.fetch_add(1, Ordering::Relaxed);
    }

    /// Bytes held.
    #[must_use]
    pub fn held(&self) -> usize {
        self.held.load(Ordering::Acquire)
    }

    /// Grows to at least `total` bytes. Only one thread at a time may call this.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if they are not available; the bytes held before stay held.
    pub fn hold(&self, total: usize) -> Result<(), GatewayError> {
        let more = total.saturating_sub(self.held());
        if more == 0 {
            return Ok(());
        }
        let Budgets { bytes, state, .. } = &**self.budgets;
        let cost = self.cost(more);
        if let Err(refusal) = bytes.claim(cost, self.purpose) {
            let borrows =
                |sender: &&Sender| state.overflow.borrow(sender.session, cost, bytes.limit());
            self.sender.as_ref().filter(borrows).ok_or(refusal)?;
            self.borrowed.fetch_add(cost, Ordering::AcqRel);
        }
        self.held.fetch_add(more, Ordering::AcqRel);
        Ok(())
    }

    /// Like [`Self::hold`], but a job's result waits for room.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if the request may not wait, or has waited in vain.
    pub async fn reserve(&self, total: usize) -> Result<(), GatewayError> {
        // Boxed, so that other requests do not carry its state.
        let waiting = match self.hold(total) {
            Ok(()) => return Ok(()),
            Err(refusal) => Box::pin(self.wait_for(total, refusal)),
        };
        waiting.await
    }

    /// Repeats a [`Self::hold`] that has failed with `refusal`, if the request is a job's result.
    ///
    /// # Errors
    /// `refusal`, if the request may not wait, or has waited in vain.
    pub async fn wait_for(&self, total: usize, refusal: GatewayError) -> Result<(), GatewayError> {
        let Budgets { bytes, state, .. } = &**self.budgets;
        let Some(sender) = &self.sender else { return Err(refusal) };
        let Some(_waiting) = state.overflow.wait(sender.session, total, bytes.limit()) else {
            return Err(refusal);
        };
        let began = Instant::now();
        let mut stuck_since = began;
        while began.elapsed() < sender.patience && stuck_since.elapsed() < STUCK_MAX {
            sleep(RESULT_RETRY).await;
            if self.hold(total).is_ok() {
                return Ok(());
            }
            if !state.overflow.is_stuck(sender) {
                stuck_since = Instant::now();
            }
        }
        Err(refusal)
    }
}

impl Drop for RequestBytes {
    fn drop(&mut self) {
        let borrowed = *self.borrowed.get_mut();
        self.budgets.state.overflow.repay(borrowed);
        self.budgets.bytes.release(self.cost(self.held()) - borrowed);
    }
}

/// The permits that one command holds.
#[derive(Debug)]
pub struct Permits {
    budgets: Local<Budgets>,
    /// The bytes that it holds, in addition to one unit of `limits.in_flight`.
    bytes: usize,
    session: Option<Permit>,
    partition: Option<(Permit, Option<Entered>)>,
}

impl Permits {
    /// Replaces the permit of the previous attempt's partition.
    pub fn hold_partition(&mut self, held: Option<(Permit, Option<Entered>)>) {
        self.partition = held;
    }

    /// Makes room on the command's connection and at its partition, while it waits for a leader.
    pub fn release_for_hold(&mut self) {
        self.session = None;
        self.partition = None;
    }

    /// Whether the gateway that issued them is stopping.
    pub fn is_stopping(&self) -> bool {
        self.budgets.is_stopping()
    }
}

impl Drop for Permits {
    fn drop(&mut self) {
        self.budgets.bytes.release(self.bytes);
        self.budgets.in_flight.release(1);
    }
}

/// What a command holds in addition to its [`Permits`] while it waits for a leader.
#[derive(Debug)]
pub struct HoldPermits {
    _command: Permit,
    _bytes: Permit,
}

/// How many commands and bytes may wait for a leader: half of the gateway's capacity, so that the
/// other partitions keep working. A command's bytes count twice against `limits.request_bytes`.
fn hold_limits(limits: &Limits) -> (usize, usize) {
    (limits.in_flight.div_ceil(2), limits.request_bytes.div_ceil(4))
}

/// The gateway's limits and their usage.
#[derive(Debug)]
pub struct Admission {
    pub responses: Arc<ResponseBytes>,
    budgets: Budgets,
    cached: PerThread<Budgets>,
    sessions: Budget,
    held_commands: Budget,
    held_bytes: Budget,
    per_session: Arc<AtomicUsize>,
    per_partition: Arc<AtomicUsize>,
    adaptive: bool,
}

impl Admission {
    /// Creates the budgets, with nothing in use.
    #[must_use]
    pub fn new(limits: &Limits, compatibility: Compatibility) -> Self {
        let (commands, bytes) = hold_limits(limits);
        let budget =
            |key, unit, limit: usize| Budget::with_reserve(key, unit, Arc::new(limit.into()));
        Self {
            held_commands: budget("limits.in_flight", "places to wait for a leader", commands),
            held_bytes: budget("limits.request_bytes", "bytes to wait for a leader", bytes),
            budgets: Budgets::new(limits.in_flight, limits.request_bytes),
            responses: ResponseBytes::new(limits.response_bytes),
            cached: PerThread::default(),
            sessions: Budget::new("limits.sessions", "sessions", limits.sessions),
            per_session: Arc::new(AtomicUsize::new(limits.in_flight_per_session)),
            per_partition: Arc::new(AtomicUsize::new(limits.in_flight_per_partition)),
            adaptive: limits.adaptive_concurrency && !compatibility.exact,
        }
    }

    fn local(&self) -> Local<Budgets> {
        Arc::clone(self.cached.local_or(|| self.budgets.with_caches()))
    }

    /// Applies new limits, except `limits.sessions`, which the listeners were created with.
    pub fn set_limits(&self, limits: &Limits) {
        self.budgets.in_flight.set_limit(limits.in_flight);
        self.budgets.bytes.set_limit(limits.request_bytes);
        self.responses.set_limit(limits.response_bytes);
        let (commands, bytes) = hold_limits(limits);
        self.held_commands.set_limit(commands);
        self.held_bytes.set_limit(bytes);
        self.per_session.store(limits.in_flight_per_session, Ordering::Relaxed);
        self.per_partition.store(limits.in_flight_per_partition, Ordering::Relaxed);
    }

    /// Starts counting a request's bytes, at zero.
    #[must_use]
    pub fn request(&self, purpose: Purpose) -> RequestBytes {
        RequestBytes::new(self.local(), purpose)
    }

    /// The number of requests whose body timed out.
    pub fn slow_bodies(&self) -> u64 {
        self.budgets.state.slow_bodies.load(Ordering::Relaxed)
    }

    /// Admits a client's command of this size.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`], [`GatewayError::ShuttingDown`].
    pub fn admit(
        &self,
        bytes: usize,
        session: &Budget,
        purpose: Purpose,
    ) -> Result<Permits, GatewayError> {
        if self.is_stopping() {
            return Err(GatewayError::ShuttingDown);
        }
        let session = session.take(1, purpose)?;
        let budgets = self.local();
        // The request of a result holds them.
        let bytes = if purpose == Purpose::JobResult { 0 } else { bytes };
        budgets.in_flight.claim(1, purpose)?;
        budgets.bytes.claim(bytes, purpose).inspect_err(|_| budgets.in_flight.release(1))?;
        Ok(Permits { budgets, bytes, session: Some(session), partition: None })
    }

    /// Admits one of the gateway's own commands regardless of the limits. Their number is bounded
    /// by the polls and deliveries that were admitted before.
    #[must_use]
    pub fn admit_internal(&self, bytes: usize) -> Permits {
        let budgets = self.local();
        budgets.in_flight.claim_always(1);
        budgets.bytes.claim_always(bytes);
        Permits { budgets, bytes, session: None, partition: None }
    }

    /// Lets an admitted command of this size wait for a leader.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`].
    pub fn admit_hold(&self, bytes: usize, purpose: Purpose) -> Result<HoldPermits, GatewayError> {
        let _command = self.held_commands.take(1, purpose)?;
        Ok(HoldPermits { _command, _bytes: self.held_bytes.take(bytes, purpose)? })
    }

    /// Like [`Self::admit_hold`], regardless of the limits.
    pub fn admit_hold_always(&self, bytes: usize) -> HoldPermits {
        let _command = self.held_commands.take_always(1);
        HoldPermits { _command, _bytes: self.held_bytes.take_always(bytes) }
    }

    /// Admits a session.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`], [`GatewayError::ShuttingDown`].
    pub fn admit_session(&self) -> Result<Permit, GatewayError> {
        if self.is_stopping() {
            return Err(GatewayError::ShuttingDown);
        }
        self.sessions.take(1, Purpose::Ordinary)
    }

    /// The budget of a new session.
    #[must_use]
    pub fn session_budget(&self) -> Budget {
        let limit = Arc::clone(&self.per_session);
        Budget::with_reserve("limits.in_flight_per_session", "commands", limit)
    }

    /// The budget of a partition.
    #[must_use]
    pub fn partition_budget(&self) -> Budget {
        let limit = Arc::clone(&self.per_partition);
        Budget::with_reserve("limits.in_flight_per_partition", "commands", limit)
    }

    /// The maximum number of commands in flight to one partition.
    #[must_use]
    pub fn partition_limit(&self) -> usize {
        self.per_partition.load(Ordering::Relaxed)
    }

    /// The upper bound of a partition's adaptive concurrency limit; `None` if that is disabled.
    #[must_use]
    pub fn adaptive_max(&self) -> Option<usize> {
        self.adaptive.then(|| self.partition_limit())
    }

    /// The gateway-wide limits.
    #[must_use]
    pub fn limits(&self) -> [LimitUsage; 4] {
        let responses = LimitUsage {
            key: "limits.response_bytes",
            limit: self.responses.limit(),
            used: self.responses.used(),
            refused: self.responses.refused(),
        };
        [
            self.budgets.in_flight.snapshot(),
            self.budgets.bytes.snapshot(),
            self.sessions.snapshot(),
            responses,
        ]
    }

    /// Commands in flight.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.budgets.in_flight.used()
    }

    /// Bytes of the commands in flight.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.budgets.bytes.used()
    }

    /// Open sessions.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.sessions.used()
    }

    /// Rejects everything from now on.
    pub fn stop(&self) {
        self.budgets.state.stopping.store(true, Ordering::Release);
    }

    /// Whether everything is rejected.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.budgets.is_stopping()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::Config;
    use beegate_model::CommandKind;

    fn admission(change: impl FnOnce(&mut Limits)) -> Admission {
        let mut limits = Config::defaults().limits;
        change(&mut limits);
        Admission::new(&limits, Compatibility { exact: false })
    }

    const ORDINARY: Purpose = Purpose::Ordinary;

    fn refused(result: Result<Permits, GatewayError>) -> &'static str {
        match result.expect_err("over the limit") {
            GatewayError::Overloaded { limit, .. } => limit,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn each_limit_rejects_excess_and_releases_on_drop() {
        let session = |a: &Admission| a.session_budget();
        let tight = admission(|l| l.in_flight = 1);
        let first = tight.admit(1, &session(&tight), ORDINARY).unwrap();
        assert_eq!(refused(tight.admit(1, &session(&tight), ORDINARY)), "limits.in_flight");
        drop(first);
        assert!(tight.admit(1, &session(&tight), ORDINARY).is_ok());

        let tight = admission(|l| l.in_flight_per_session = 1);
        let mine = session(&tight);
        let _first = tight.admit(1, &mine, ORDINARY).unwrap();
        assert_eq!(refused(tight.admit(1, &mine, ORDINARY)), "limits.in_flight_per_session");
        assert!(
            tight.admit(1, &session(&tight), ORDINARY).is_ok(),
            "another session is not affected"
        );

        let tight = admission(|l| l.request_bytes = 100);
        let _first = tight.admit(60, &session(&tight), ORDINARY).unwrap();
        assert_eq!(refused(tight.admit(60, &session(&tight), ORDINARY)), "limits.request_bytes");
        assert_eq!((tight.in_flight(), tight.bytes()), (1, 60), "a refused command holds nothing");
        let [in_flight, bytes, sessions, _] = tight.limits();
        assert_eq!((in_flight.used, in_flight.refused), (1, 0));
        let expected = LimitUsage { key: "limits.request_bytes", limit: 100, used: 60, refused: 1 };
        assert_eq!(bytes, expected);
        assert_eq!((sessions.key, sessions.used), ("limits.sessions", 0));
    }

    #[test]
    fn awaited_results_leave_half_of_each_limit_to_others() {
        let tight = admission(|l| l.in_flight = 8);
        let awaited = Purpose::of(CommandKind::CreateProcessInstanceWithResult);
        // A new session for each call, because the limit is gateway-wide.
        let admit = |purpose| tight.admit(1, &tight.session_budget(), purpose);
        let _half: Vec<_> = (0..4).map(|_| admit(awaited).unwrap()).collect();
        assert_eq!(refused(admit(awaited)), "limits.in_flight");
        let _others: Vec<_> = (0..3).map(|_| admit(ORDINARY).unwrap()).collect();
        assert!(admit(Purpose::Priority).is_ok());
    }

    #[test]
    fn an_eighth_is_reserved_for_completions() {
        let tight = admission(|l| l.request_bytes = 800);
        let session = tight.session_budget();
        let _most = tight.admit(700, &session, ORDINARY).unwrap();
        assert_eq!(refused(tight.admit(1, &session, ORDINARY)), "limits.request_bytes");
        let completion = tight.request(Purpose::of(CommandKind::CompleteJob));
        completion.hold(50).unwrap();
        assert!(tight.admit(50, &session, Purpose::JobResult).is_ok());
        assert_eq!(refused(tight.admit(1, &session, Purpose::Priority)), "limits.request_bytes");
        drop(completion);
        assert_eq!(tight.bytes(), 700);
    }

    #[test]
    fn a_request_holds_its_known_size_until_it_is_dropped() {
        let tight = admission(|l| l.request_bytes = 80);
        let request = tight.request(ORDINARY);
        assert_eq!(request.hold(30), Ok(()));
        assert_eq!(request.hold(20), Ok(()), "it does not shrink");
        assert_eq!(tight.bytes(), 30);
        assert_eq!(request.hold(70), Ok(()));
        let other = tight.request(ORDINARY);
        let refused = other.hold(1).expect_err("over the limit").to_string();
        assert!(
            refused.ends_with("70 of 80 bytes in use, 1 more requested, 10 reserved for workers")
        );
        assert!(tight.request(Purpose::Priority).hold(10).is_ok());
        drop((request, other));
        assert_eq!(tight.bytes(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_result_waits_for_room_unless_only_its_own_connection_can_free_it() {
        let tight = admission(|l| l.request_bytes = 100);
        let result = async |session| {
            let patience = Duration::from_secs(15);
            let sender = Sender { session, in_flight: tight.session_budget(), patience };
            let bytes = tight.request(Purpose::JobResult).sent_by(Some(sender));
            let began = Instant::now();
            let is_admitted = match bytes.hold(50) {
                Ok(()) => true,
                Err(refusal) => bytes.wait_for(50, refusal).await.is_ok(),
            };
            (is_admitted.then_some(bytes), began.elapsed().as_secs())
        };
        let (_admitted, borrowed) = (result(1).await.0.unwrap(), result(1).await.0.unwrap());
        assert!(matches!(result(1).await, (None, 2)));
        assert!(matches!(result(2).await, (None, 15)));
        let repay = async move {
            sleep(Duration::from_secs(3)).await;
            drop(borrowed);
        };
        assert!(matches!(tokio::join!(result(2), repay).0, (Some(_), 3)));
    }

    #[test]
    fn limits_change_while_commands_run() {
        let admission = admission(|l| l.in_flight = 8);
        let session = admission.session_budget();
        let first: Vec<_> =
            (0..4).map(|_| admission.admit(1, &session, ORDINARY).unwrap()).collect();
        let mut limits = Config::defaults().limits;
        limits.in_flight = 2;
        admission.set_limits(&limits);
        assert_eq!(refused(admission.admit(1, &session, ORDINARY)), "limits.in_flight");
        drop(first);
        assert!(admission.admit(1, &session, ORDINARY).is_ok());
        limits.in_flight = 8;
        limits.in_flight_per_session = 1;
        admission.set_limits(&limits);
        let _one = admission.admit(1, &session, ORDINARY).unwrap();
        let over = admission.admit(1, &session, ORDINARY);
        assert_eq!(
            refused(over),
            "limits.in_flight_per_session",
            "existing sessions are affected too"
        );
    }

    #[test]
    fn internal_commands_are_admitted_and_counted() {
        let tight = admission(|l| l.in_flight = 1);
        let own = [tight.admit_internal(10), tight.admit_internal(10)];
        assert_eq!(refused(tight.admit(1, &tight.session_budget(), ORDINARY)), "limits.in_flight");
        drop(own);
        assert_eq!((tight.in_flight(), tight.bytes()), (0, 0));
    }

    #[test]
    fn a_stopping_gateway_admits_nothing() {
        let admission = admission(|_| ());
        admission.stop();
        let refused = admission.admit(1, &admission.session_budget(), ORDINARY);
        assert_eq!(refused.err(), Some(GatewayError::ShuttingDown));
        assert_eq!(admission.admit_session().err(), Some(GatewayError::ShuttingDown));
    }
}
