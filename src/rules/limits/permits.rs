//! Limits the work in flight. A request over a limit is rejected at once, before anything is sent.
//!
//! Mailboxes are unbounded (ADR 0007), so a command holds [`Permits`] until its response: one each
//! of the gateway, its session and its partition, plus its bytes. Dropping releases them, wherever
//! the command ends. Before it becomes a command, a request holds [`RequestBytes`] as soon as its
//! size is known.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::budget::{Budget, LimitUsage, Permit, Purpose};
use crate::overflow::{Overflow, Sender};
use crate::request_bytes::RequestBudgets;
pub use crate::request_bytes::RequestBytes;
use crate::response_bytes::ResponseBytes;
use beegate_config::{Compatibility, Limits};
use beegate_error::limit::{LIMITS, Scope};
use beegate_error::{GatewayError, Limit};
use beegate_metrics::{Local, PerThread};
use beegate_model::BrokerId;
use beegate_routing::concurrency::Entered;

/// The budgets that every command needs, with the caches of one thread.
#[derive(Debug)]
struct Budgets {
    in_flight: Budget,
    bytes: Budget,
    stopping: Arc<AtomicBool>,
}

/// The permits that one command holds.
#[derive(Debug)]
pub struct Permits {
    budgets: Local<Budgets>,
    /// The bytes that it holds, in addition to one unit of `limits.in_flight`.
    bytes: usize,
    session: Option<Permit>,
    /// Takes the place of `session` after [`Self::share_session`].
    shared_session: Option<SharedPermit>,
    partition: Option<(Permit, Option<Entered>)>,
    broker: Option<Permit>,
    /// Set by [`Self::count_as_held`].
    pub stalled: Option<Box<HoldPermits>>,
}

/// A permit with two holders, which is released as soon as either drops it.
#[derive(Debug)]
pub struct SharedPermit(Arc<Mutex<Option<Permit>>>);

impl Drop for SharedPermit {
    fn drop(&mut self) {
        self.0.lock().take();
    }
}

impl Permits {
    /// Lets the caller of a command that may outlast it free the command's place on its connection.
    pub fn share_session(&mut self) -> SharedPermit {
        let permit = Arc::new(Mutex::new(self.session.take()));
        self.shared_session = Some(SharedPermit(Arc::clone(&permit)));
        SharedPermit(permit)
    }

    /// The bytes that it counts.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Replaces the permit of the previous attempt's partition.
    pub fn hold_partition(&mut self, held: Option<(Permit, Option<Entered>)>) {
        self.partition = held;
        self.broker = None;
        self.stalled = None;
    }

    /// Counts the command as held until its next attempt, because its leader is silent or busy.
    pub fn count_as_held(&mut self, permits: HoldPermits) {
        (self.session, self.shared_session) = (None, None);
        self.stalled = Some(Box::new(permits));
    }

    /// Makes room on the command's connection and at its partition, while it waits for a leader.
    pub fn release_for_hold(&mut self) {
        (self.session, self.shared_session) = (None, None);
        self.hold_partition(None);
    }

    /// Whether the gateway that issued them is stopping.
    pub fn is_stopping(&self) -> bool {
        self.budgets.stopping.load(Ordering::Acquire)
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

/// The size of a limit's budget. What waits for a leader gets only a part of the gateway's capacity,
/// so that the other partitions keep working.
fn size(limit: Limit, limits: &Limits) -> usize {
    match limit {
        Limit::InFlight => limits.in_flight,
        Limit::RequestBytes | Limit::CommandBytes | Limit::ResultBytes => limits.request_bytes,
        Limit::Sessions => limits.sessions,
        Limit::ResponseBytes => limits.response_bytes,
        Limit::HeldCommands => limits.in_flight.div_ceil(2),
        Limit::HeldBytes => limits.request_bytes.div_ceil(4),
        // Three quarters of what results may hold, which is their budget and as much in loans.
        Limit::HeldResults => limits.request_bytes.div_ceil(2).saturating_mul(3),
        Limit::QueuedJobs => limits.response_bytes.div_ceil(4),
        Limit::Reads => limits.reads,
        Limit::PerSession => limits.in_flight_per_session,
        Limit::PerPartition => limits.in_flight_per_partition,
        // Seven eighths of what large payloads may use, which is seven eighths of the budget.
        Limit::SessionBytes => limits.request_bytes.div_ceil(64) * 49,
        Limit::BrokerBytes => limits.request_bytes.div_ceil(2),
        Limit::Connections => limits.connections,
        Limit::JobStreams => limits.job_streams,
        Limit::Polls => limits.polls_per_job_type,
        Limit::Calls => limits.calls_per_connection,
        _ => usize::MAX,
    }
}

/// The gateway's limits and their usage.
#[derive(Debug)]
pub struct Admission {
    /// The memory of jobs and large responses.
    pub responses: ResponseBytes,
    /// By limit.
    budgets: Vec<Budget>,
    brokers: Mutex<BTreeMap<BrokerId, Budget>>,
    for_commands: PerThread<Budgets>,
    for_requests: PerThread<RequestBudgets>,
    overflow: Arc<Overflow>,
    slow_bodies: Arc<AtomicU64>,
    stopping: Arc<AtomicBool>,
    adaptive: bool,
}

impl Admission {
    /// Creates the budgets, with nothing in use.
    pub fn new(limits: &Limits, compatibility: Compatibility) -> Self {
        let budgets: Vec<_> =
            LIMITS.iter().map(|row| Budget::new(row.limit, size(row.limit, limits))).collect();
        Self {
            responses: ResponseBytes::of(budgets[Limit::ResponseBytes as usize].clone()),
            budgets,
            brokers: Mutex::default(),
            for_commands: PerThread::default(),
            for_requests: PerThread::default(),
            overflow: Arc::default(),
            slow_bodies: Arc::default(),
            stopping: Arc::default(),
            adaptive: limits.adaptive_concurrency && !compatibility.exact,
        }
    }

    /// The budget of a limit. If its scope is [`Scope::Each`], use [`Budget::another`].
    pub fn budget(&self, limit: Limit) -> &Budget {
        &self.budgets[limit as usize]
    }

    fn local(&self) -> Local<Budgets> {
        Arc::clone(self.for_commands.local_or(|| Budgets {
            in_flight: self.budget(Limit::InFlight).with_cache(),
            bytes: self.budget(Limit::CommandBytes).with_cache(),
            stopping: Arc::clone(&self.stopping),
        }))
    }

    /// Applies new limits, except `limits.sessions`, which the listeners were created with.
    pub fn set_limits(&self, limits: &Limits) {
        for row in LIMITS.iter().filter(|row| row.limit != Limit::Sessions) {
            self.budget(row.limit).set_limit(size(row.limit, limits));
        }
    }

    /// Allows this many sessions in place of `limits.sessions`.
    pub fn limit_sessions(&self, sessions: usize) {
        self.budget(Limit::Sessions).set_limit(sessions);
    }

    /// The budgets of a new session.
    pub fn sender(&self, session: u64) -> Arc<Sender> {
        let in_flight = self.budget(Limit::PerSession).another();
        Arc::new(Sender { session, chunks: 0.into(), in_flight, shares: Default::default() })
    }

    /// Starts counting a request's bytes, at zero. With a `timeout`, it may borrow and wait.
    pub fn request(
        &self,
        purpose: Purpose,
        sender: Option<Arc<Sender>>,
        timeout: Option<Duration>,
    ) -> RequestBytes {
        let budgets = self.for_requests.local_or(|| RequestBudgets {
            requests: self.budget(Limit::RequestBytes).with_cache(),
            results: self.budget(Limit::ResultBytes).with_cache(),
            session_bytes: self.budget(Limit::SessionBytes).clone(),
            overflow: Arc::clone(&self.overflow),
            slow_bodies: Arc::clone(&self.slow_bodies),
        });
        RequestBytes::new(Arc::clone(budgets), purpose, sender, timeout)
    }

    /// The number of requests whose body timed out.
    pub fn slow_bodies(&self) -> u64 {
        self.slow_bodies.load(Ordering::Relaxed)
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
        budgets.in_flight.claim(1, 1, purpose)?;
        let mut permits = Permits {
            budgets,
            bytes: 0,
            session: Some(session),
            shared_session: None,
            partition: None,
            broker: None,
            stalled: None,
        };
        // A result counts only as a request, so that it never waits with half of its memory.
        if purpose != Purpose::JobResult {
            permits.budgets.bytes.claim(bytes, bytes, purpose)?;
            permits.bytes = bytes;
        }
        Ok(permits)
    }

    /// Admits one of the gateway's own commands regardless of the limits. Their number is bounded
    /// by the polls and deliveries that were admitted before.
    pub fn admit_internal(&self, bytes: usize) -> Permits {
        let budgets = self.local();
        budgets.in_flight.claim_always(1);
        budgets.bytes.claim_always(bytes);
        Permits {
            budgets,
            bytes,
            session: None,
            shared_session: None,
            partition: None,
            broker: None,
            stalled: None,
        }
    }

    /// Counts a large command for its `broker`, unless that has no others to leave room for.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`].
    pub fn admit_to_broker(
        &self,
        permits: &mut Permits,
        broker: impl FnOnce() -> Option<BrokerId>,
    ) -> Result<(), GatewayError> {
        if !permits.budgets.bytes.is_small(permits.bytes)
            && let Some(broker) = broker()
        {
            let mut brokers = self.brokers.lock();
            let new = || self.budget(Limit::BrokerBytes).another();
            let share = brokers.entry(broker).or_insert_with(new);
            permits.broker = Some(share.take(permits.bytes.min(share.limit()), Purpose::Ordinary)?);
        }
        Ok(())
    }

    /// Lets an admitted command of this size wait for a leader.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`].
    pub fn admit_hold(&self, bytes: usize, purpose: Purpose) -> Result<HoldPermits, GatewayError> {
        let _bytes = self.held_bytes(purpose).take(bytes, purpose)?;
        Ok(HoldPermits { _bytes, _command: self.budget(Limit::HeldCommands).take(1, purpose)? })
    }

    /// Like [`Self::admit_hold`], regardless of the limits.
    pub fn admit_hold_always(&self, bytes: usize, purpose: Purpose) -> HoldPermits {
        let _command = self.budget(Limit::HeldCommands).take_always(1);
        HoldPermits { _command, _bytes: self.held_bytes(purpose).take_always(bytes) }
    }

    fn held_bytes(&self, purpose: Purpose) -> &Budget {
        let is_result = purpose == Purpose::JobResult;
        self.budget(if is_result { Limit::HeldResults } else { Limit::HeldBytes })
    }

    /// Admits a session.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`], [`GatewayError::ShuttingDown`].
    pub fn admit_session(&self) -> Result<Permit, GatewayError> {
        if self.is_stopping() {
            return Err(GatewayError::ShuttingDown);
        }
        self.budget(Limit::Sessions).admit(1)
    }

    /// The upper bound of a partition's adaptive concurrency limit; `None` if that is disabled.
    pub fn adaptive_max(&self) -> Option<usize> {
        self.adaptive.then(|| self.budget(Limit::PerPartition).limit())
    }

    /// The usage of all budgets.
    pub fn limits(&self) -> Vec<LimitUsage> {
        let budgets = LIMITS.iter().filter(|row| row.scope != Scope::Apart);
        budgets.map(|row| self.budget(row.limit).usage()).collect()
    }

    /// Commands in flight.
    pub fn in_flight(&self) -> usize {
        self.budget(Limit::InFlight).used()
    }

    /// Bytes of the requests and commands in flight.
    pub fn bytes(&self) -> usize {
        self.budget(Limit::RequestBytes).used() + self.budget(Limit::CommandBytes).used()
    }

    /// Open sessions.
    pub fn sessions(&self) -> usize {
        self.budget(Limit::Sessions).used()
    }

    /// Rejects everything from now on.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Whether everything is rejected.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use beegate_config::Config;
    use beegate_model::CommandKind;
    use futures::FutureExt as _;

    pub fn admission(change: impl FnOnce(&mut Limits)) -> Admission {
        let mut limits = Config::defaults().limits;
        change(&mut limits);
        Admission::new(&limits, Compatibility { exact: false })
    }

    const ORDINARY: Purpose = Purpose::Ordinary;

    fn refused(result: Result<Permits, GatewayError>) -> &'static str {
        match result.expect_err("over the limit") {
            GatewayError::Overloaded { limit, .. } => limit.key(),
            other => panic!("{other}"),
        }
    }

    #[test]
    fn each_limit_rejects_excess_and_releases_on_drop() {
        let session = |a: &Admission| a.budget(Limit::PerSession).another();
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
    }

    #[test]
    fn awaited_results_leave_half_of_each_limit_to_others() {
        let tight = admission(|l| l.in_flight = 8);
        let awaited = Purpose::of(CommandKind::CreateProcessInstanceWithResult);
        // A new session for each call, because the limit is gateway-wide.
        let admit = |purpose| tight.admit(1, &tight.budget(Limit::PerSession).another(), purpose);
        let _half: Vec<_> = (0..4).map(|_| admit(awaited).unwrap()).collect();
        assert_eq!(refused(admit(awaited)), "limits.in_flight");
        let _others: Vec<_> = (0..3).map(|_| admit(ORDINARY).unwrap()).collect();
        assert!(admit(Purpose::Priority).is_ok());
    }

    #[test]
    fn results_have_their_own_budget_and_count_once() {
        let tight = admission(|l| l.request_bytes = 800);
        let session = tight.budget(Limit::PerSession).another();
        let result = tight.request(Purpose::of(CommandKind::CompleteJob), None, None);
        result.hold(700).unwrap();
        let _command = tight.admit(700, &session, Purpose::JobResult).unwrap();
        let _other = tight.admit(700, &session, ORDINARY).unwrap();
        let fits = |bytes| tight.request(Purpose::JobResult, None, None).hold(bytes).is_ok();
        assert_eq!((fits(50), fits(10)), (false, true));
    }

    #[test]
    fn one_connection_and_one_broker_leave_room_for_the_large_payloads_of_others() {
        let admission = admission(|l| l.request_bytes = 64 << 20);
        let senders = [1, 2].map(|session| admission.sender(session));
        for purpose in [ORDINARY, Purpose::JobResult] {
            let announce = |sender: &Arc<Sender>| {
                let request = admission.request(purpose, Some(Arc::clone(sender)), None);
                request.hold(1 << 20).is_ok().then_some(request)
            };
            let held =
                senders.each_ref().map(|it| Vec::from_iter((0..).map_while(|_| announce(it))));
            assert_eq!(held.map(|requests| requests.len()), [49, 7]);
        }
        let send = |broker| {
            let mut permits = admission.admit(1 << 20, &senders[0].in_flight, ORDINARY)?;
            admission.admit_to_broker(&mut permits, || Some(BrokerId(broker))).map(|()| permits)
        };
        let unanswered = Vec::from_iter((0..).map_while(|_| send(0).ok()));
        assert_eq!((unanswered.len(), send(1).is_ok()), (32, true));
    }

    #[test]
    fn a_full_budget_of_results_can_wait_for_a_leader_and_others_still_pass() {
        let admission = admission(|_| ());
        let result = |session| {
            let sender = Some(admission.sender(session));
            let bytes = admission.request(Purpose::JobResult, sender, Some(Duration::MAX));
            bytes.hold(1 << 20).ok()?;
            bytes.complete().now_or_never().map(|()| bytes)
        };
        let hold = |_| Some((admission.admit_hold(1 << 20, Purpose::JobResult).ok()?, result(1)?));
        let held = Vec::from_iter((0..).map_while(hold));
        let others = Vec::from_iter((2..).map_while(result));
        assert_eq!((held.len(), others.len()), (84, 36));
    }

    #[test]
    fn limits_change_while_commands_run() {
        let admission = admission(|l| l.in_flight = 8);
        let session = admission.budget(Limit::PerSession).another();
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
        assert_eq!(
            refused(tight.admit(1, &tight.budget(Limit::PerSession).another(), ORDINARY)),
            "limits.in_flight"
        );
        drop(own);
        assert_eq!((tight.in_flight(), tight.bytes()), (0, 0));
    }

    #[test]
    fn only_budgets_are_listed_and_each_says_whether_it_is_shared() {
        let listed = admission(|_| ()).limits();
        let is_shared = |key| listed.iter().find(|it| it.key == key).map(|it| it.is_shared);
        assert_eq!(is_shared("limits.in_flight"), Some(true));
        assert_eq!(is_shared("limits.in_flight_per_session"), Some(false));
        assert_eq!(is_shared("limits.max_queue_time"), None);
    }

    #[test]
    fn the_adaptive_limit_needs_its_setting_and_no_exact_compatibility() {
        for (adaptive_concurrency, exact, is_on) in
            [(true, false, true), (false, false, false), (true, true, false)]
        {
            let limits = Limits { adaptive_concurrency, ..Config::defaults().limits };
            let admission = Admission::new(&limits, Compatibility { exact });
            assert_eq!(admission.adaptive_max().is_some(), is_on);
        }
    }

    #[test]
    fn a_stopping_gateway_admits_nothing() {
        let admission = admission(|_| ());
        admission.stop();
        let refused = admission.admit(1, &admission.budget(Limit::PerSession).another(), ORDINARY);
        assert_eq!(refused.err(), Some(GatewayError::ShuttingDown));
        assert_eq!(admission.admit_session().err(), Some(GatewayError::ShuttingDown));
    }

    #[test]
    fn a_held_command_leaves_room_on_its_connection_and_at_its_broker() {
        let tight = admission(|l| l.in_flight_per_session = 1);
        let session = tight.budget(Limit::PerSession).another();
        let bytes = tight.budget(Limit::BrokerBytes).limit();
        let send = |permits: &mut Permits| tight.admit_to_broker(permits, || Some(BrokerId(0)));
        let mut first = tight.admit(bytes, &session, ORDINARY).unwrap();
        send(&mut first).unwrap();
        first.release_for_hold();
        let mut second = tight.admit(1 << 20, &session, ORDINARY).unwrap();
        assert_eq!(send(&mut second), Ok(()));
        second.count_as_held(tight.admit_hold_always(1, ORDINARY));
        assert!(tight.admit(1, &session, ORDINARY).is_ok());

        let held = tight.budget(Limit::HeldCommands);
        let partition = tight.budget(Limit::PerPartition);
        assert_eq!(held.used(), 1);
        second.hold_partition(Some((partition.take_always(1), None)));
        assert_eq!((held.used(), partition.used()), (0, 1), "it is sent to the next leader");
        second.release_for_hold();
        assert_eq!(partition.used(), 0);
    }
}
