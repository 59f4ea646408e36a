//! How much work is let in at once. What is over a limit is refused at once, with nothing sent.
//!
//! Mailboxes bound nothing (ADR 0007), so a command holds [`Permits`] from the frontend until its
//! answer: one of the gateway, one of its session, one of its partition, and its bytes. They are
//! freed by dropping, wherever the command ends. Before there is a command, the bytes of the request
//! are held as [`RequestBytes`], from the moment their number is known.
//!
//! An eighth of each of these limits is for [`Purpose::Relief`] alone: a gateway that is full gets
//! room again only when work is ended. [`Purpose::Waiting`] finds room only in the first half, so that
//! clients who await results never keep out the workers and creations that bring them about.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use crossbeam_utils::CachePadded;

use beegate_config::{Compatibility, Limits};
use beegate_error::GatewayError;
use beegate_model::CommandKind;
use beegate_routing::concurrency::{Class, Entered};

/// What units are taken for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Waits for a process to end, however long that takes.
    Waiting,
    /// Anything that may wait until there is room.
    Ordinary,
    /// What makes room, or shows that the gateway lives: the calls of workers, health.
    Relief,
}

impl Purpose {
    /// What a command is for.
    #[must_use]
    pub fn of(kind: CommandKind) -> Self {
        match kind {
            CommandKind::CreateProcessInstanceWithResult => Self::Waiting,
            _ if Class::of(kind) == Class::Relief => Self::Relief,
            _ => Self::Ordinary,
        }
    }

    /// Units of a limit that it must leave to others.
    const fn leaves(self, limit: usize) -> usize {
        match self {
            Self::Waiting => limit / 2,
            Self::Ordinary => limit / RESERVE,
            Self::Relief => 0,
        }
    }
}

/// One part in so many of a limit is for [`Purpose::Relief`] alone.
const RESERVE: usize = 8;

/// A number of units of which a limited count is in use. Cheap to clone; clones share the count.
#[derive(Clone, Debug)]
pub struct Budget {
    inner: Arc<BudgetInner>,
}

#[derive(Debug)]
struct BudgetInner {
    key: &'static str,
    unit: &'static str,
    /// Shared by all budgets of this name.
    limit: Arc<AtomicUsize>,
    /// Whether a part of them is for [`Purpose::Relief`] alone.
    reserves: bool,
    /// All threads write it, so nothing else shall be in its cache line.
    used: CachePadded<AtomicUsize>,
    refused: AtomicU64,
}

/// A limit, as operators see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitUse {
    /// Its name in the configuration.
    pub key: &'static str,
    /// Units there are.
    pub limit: usize,
    /// Units in use.
    pub used: usize,
    /// How often it refused something.
    pub refused: u64,
}

impl Budget {
    /// A budget of `limit` units; `key` is the limit's name in the configuration.
    #[must_use]
    pub fn new(key: &'static str, unit: &'static str, limit: usize) -> Self {
        Self::sharing(key, unit, Arc::new(AtomicUsize::new(limit)), false)
    }

    /// The same with a part that is kept for [`Purpose::Relief`].
    #[must_use]
    pub fn with_reserve(key: &'static str, unit: &'static str, limit: usize) -> Self {
        Self::sharing(key, unit, Arc::new(AtomicUsize::new(limit)), true)
    }

    fn sharing(
        key: &'static str,
        unit: &'static str,
        limit: Arc<AtomicUsize>,
        reserves: bool,
    ) -> Self {
        let (used, refused) = (CachePadded::default(), AtomicU64::new(0));
        Self { inner: Arc::new(BudgetInner { key, unit, limit, reserves, used, refused }) }
    }

    /// Takes units, until the permit is dropped.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] when fewer are left.
    pub fn take(&self, units: usize, purpose: Purpose) -> Result<Permit, GatewayError> {
        self.claim(units, purpose)?;
        Ok(Permit { budget: self.clone(), units })
    }

    fn claim(&self, units: usize, purpose: Purpose) -> Result<(), GatewayError> {
        let BudgetInner { key, unit, ref used, ref refused, .. } = *self.inner;
        let limit = self.limit();
        let reserve = if self.inner.reserves { purpose.leaves(limit) } else { 0 };
        let fits = |used: usize| used.checked_add(units).filter(|&sum| sum <= limit - reserve);
        match used.fetch_update(Ordering::AcqRel, Ordering::Acquire, fits) {
            Ok(_) => Ok(()),
            Err(used) => {
                refused.fetch_add(1, Ordering::Relaxed);
                let mut detail = format!("{used} of {limit} {unit} in use, {units} more wanted");
                if reserve > 0 {
                    let others = match purpose {
                        Purpose::Waiting => "what does not wait for a process to end",
                        _ => "workers",
                    };
                    detail += &format!(", {reserve} kept for {others}");
                }
                Err(GatewayError::Overloaded { limit: key, detail })
            }
        }
    }

    /// Takes units even over the limit: for what the gateway owes, such as giving jobs back.
    fn claim_always(&self, units: usize) {
        self.inner.used.fetch_add(units, Ordering::AcqRel);
    }

    fn release(&self, units: usize) {
        self.inner.used.fetch_sub(units, Ordering::AcqRel);
    }

    /// Units in use.
    #[must_use]
    pub fn used(&self) -> usize {
        self.inner.used.load(Ordering::Acquire)
    }

    /// The limit.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.inner.limit.load(Ordering::Relaxed)
    }

    /// Changes the limit of this and all budgets that share it. What is in use over it stays until
    /// it ends.
    fn set_limit(&self, limit: usize) {
        self.inner.limit.store(limit, Ordering::Relaxed);
    }

    fn shown(&self) -> LimitUse {
        let BudgetInner { key, ref refused, .. } = *self.inner;
        let limit = self.limit();
        LimitUse { key, limit, used: self.used(), refused: refused.load(Ordering::Relaxed) }
    }
}

/// Units of a budget in use until this is dropped.
#[derive(Debug)]
pub struct Permit {
    budget: Budget,
    units: usize,
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.budget.release(self.units);
    }
}

/// What a request holds of the budget in bytes while it is read, translated and answered. It grows
/// with what is known of the request, and is freed by dropping it.
#[derive(Debug)]
pub struct RequestBytes {
    budget: Budget,
    purpose: Purpose,
    held: AtomicUsize,
    too_slow: Arc<AtomicU64>,
}

impl RequestBytes {
    /// Of a budget of its own.
    #[must_use]
    pub fn of(limit: usize, purpose: Purpose) -> Self {
        let budget = Budget::with_reserve("limits.request_bytes", "bytes", limit);
        Self { budget, purpose, held: AtomicUsize::new(0), too_slow: Arc::default() }
    }

    /// The client took too long to send them (`abuse.body_timeout`).
    pub fn was_too_slow(&self) {
        self.too_slow.fetch_add(1, Ordering::Relaxed);
    }

    /// Bytes held.
    #[must_use]
    pub fn held(&self) -> usize {
        self.held.load(Ordering::Acquire)
    }

    /// Holds at least `total` bytes from now on. Only one thread at a time may let it grow.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] when they are not there; what was held before still is.
    pub fn hold(&self, total: usize) -> Result<(), GatewayError> {
        let more = total.saturating_sub(self.held());
        if more > 0 {
            self.budget.claim(more, self.purpose)?;
            self.held.fetch_add(more, Ordering::AcqRel);
        }
        Ok(())
    }
}

impl Drop for RequestBytes {
    fn drop(&mut self) {
        self.budget.release(*self.held.get_mut());
    }
}

/// What one command holds of the limits.
#[derive(Debug)]
pub struct Permits {
    pub(super) admission: Arc<Admission>,
    /// Held of the admission's bytes, beside one of its commands.
    bytes: usize,
    _session: Option<Permit>,
    partition: Option<(Permit, Option<Entered>)>,
}

impl Permits {
    /// Holds a unit of the partition it is sent to, instead of that of an earlier one.
    pub fn hold_partition(&mut self, held: Option<(Permit, Option<Entered>)>) {
        self.partition = held;
    }
}

impl Drop for Permits {
    fn drop(&mut self) {
        self.admission.bytes.release(self.bytes);
        self.admission.in_flight.release(1);
    }
}

/// The gateway's limits and what is in use of them.
#[derive(Debug)]
pub struct Admission {
    in_flight: Budget,
    bytes: Budget,
    sessions: Budget,
    per_session: Arc<AtomicUsize>,
    per_partition: Arc<AtomicUsize>,
    adaptive: bool,
    stopping: AtomicBool,
    slow_bodies: Arc<AtomicU64>,
}

impl Admission {
    /// Nothing in use.
    #[must_use]
    pub fn new(limits: &Limits, compatibility: Compatibility) -> Self {
        Self {
            in_flight: Budget::with_reserve("limits.in_flight", "commands", limits.in_flight),
            bytes: Budget::with_reserve("limits.request_bytes", "bytes", limits.request_bytes),
            sessions: Budget::new("limits.sessions", "sessions", limits.sessions),
            per_session: Arc::new(AtomicUsize::new(limits.in_flight_per_session)),
            per_partition: Arc::new(AtomicUsize::new(limits.in_flight_per_partition)),
            adaptive: limits.adaptive_concurrency && !compatibility.exact,
            stopping: AtomicBool::new(false),
            slow_bodies: Arc::default(),
        }
    }

    /// Takes over other limits, but for that of sessions, which the listeners were made with.
    pub fn set_limits(&self, limits: &Limits) {
        self.in_flight.set_limit(limits.in_flight);
        self.bytes.set_limit(limits.request_bytes);
        self.per_session.store(limits.in_flight_per_session, Ordering::Relaxed);
        self.per_partition.store(limits.in_flight_per_partition, Ordering::Relaxed);
    }

    /// Nothing yet of what a request will hold of the bytes.
    #[must_use]
    pub fn request(&self, purpose: Purpose) -> RequestBytes {
        let too_slow = Arc::clone(&self.slow_bodies);
        RequestBytes { budget: self.bytes.clone(), purpose, held: AtomicUsize::new(0), too_slow }
    }

    /// Requests that were given up because their bytes did not come in time.
    pub fn slow_bodies(&self) -> u64 {
        self.slow_bodies.load(Ordering::Relaxed)
    }

    /// Lets a client's command of this size in.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`], [`GatewayError::ShuttingDown`].
    pub fn admit(
        self: &Arc<Self>,
        bytes: usize,
        session: &Budget,
        purpose: Purpose,
    ) -> Result<Permits, GatewayError> {
        if self.is_stopping() {
            return Err(GatewayError::ShuttingDown);
        }
        let session = session.take(1, purpose)?;
        self.in_flight.claim(1, purpose)?;
        self.bytes.claim(bytes, purpose).inspect_err(|_| self.in_flight.release(1))?;
        Ok(Permits { admission: Arc::clone(self), bytes, _session: Some(session), partition: None })
    }

    /// Lets a command of the gateway itself in, whatever the limits say. Who sends such commands
    /// bounds their number: a poll or a delivery that was admitted before.
    #[must_use]
    pub fn admit_own(self: &Arc<Self>, bytes: usize) -> Permits {
        self.in_flight.claim_always(1);
        self.bytes.claim_always(bytes);
        Permits { admission: Arc::clone(self), bytes, _session: None, partition: None }
    }

    /// Lets a session in.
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
        Budget::sharing("limits.in_flight_per_session", "commands", limit, true)
    }

    /// The budget of a partition.
    #[must_use]
    pub fn partition_budget(&self) -> Budget {
        let limit = Arc::clone(&self.per_partition);
        Budget::sharing("limits.in_flight_per_partition", "commands", limit, true)
    }

    /// Most commands in flight to one partition.
    #[must_use]
    pub fn partition_limit(&self) -> usize {
        self.per_partition.load(Ordering::Relaxed)
    }

    /// The most commands that a partition is given at once by what its leader takes, if it is to be
    /// learnt.
    #[must_use]
    pub fn adaptive_most(&self) -> Option<usize> {
        self.adaptive.then(|| self.partition_limit())
    }

    /// The limits of the gateway as a whole.
    #[must_use]
    pub fn limits(&self) -> [LimitUse; 3] {
        [self.in_flight.shown(), self.bytes.shown(), self.sessions.shown()]
    }

    /// Commands in flight.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.in_flight.used()
    }

    /// Bytes of the commands in flight.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes.used()
    }

    /// Open sessions.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.sessions.used()
    }

    /// Refuses everything from now on.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Whether everything is refused.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::Config;

    fn admission(change: impl FnOnce(&mut Limits)) -> Arc<Admission> {
        let mut limits = Config::defaults().limits;
        change(&mut limits);
        Arc::new(Admission::new(&limits, Compatibility { exact: false }))
    }

    const ORDINARY: Purpose = Purpose::Ordinary;

    fn refused(result: Result<Permits, GatewayError>) -> &'static str {
        match result.expect_err("over the limit") {
            GatewayError::Overloaded { limit, .. } => limit,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn each_limit_refuses_what_is_over_it_and_frees_what_ends() {
        let session = |a: &Arc<Admission>| a.session_budget();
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
        let [in_flight, bytes, sessions] = tight.limits();
        assert_eq!((in_flight.used, in_flight.refused), (1, 0));
        let expected = LimitUse { key: "limits.request_bytes", limit: 100, used: 60, refused: 1 };
        assert_eq!(bytes, expected);
        assert_eq!((sessions.key, sessions.used), ("limits.sessions", 0));
    }

    #[test]
    fn awaited_results_leave_half_of_each_limit_to_others() {
        let tight = admission(|l| l.in_flight = 8);
        let awaited = Purpose::of(CommandKind::CreateProcessInstanceWithResult);
        // As many clients as you like: it is the gateway's limit.
        let admit = |purpose| tight.admit(1, &tight.session_budget(), purpose);
        let _half: Vec<_> = (0..4).map(|_| admit(awaited).unwrap()).collect();
        assert_eq!(refused(admit(awaited)), "limits.in_flight");
        let _others: Vec<_> = (0..3).map(|_| admit(ORDINARY).unwrap()).collect();
        assert!(admit(Purpose::Relief).is_ok());
    }

    #[test]
    fn an_eighth_is_for_who_makes_room() {
        let tight = admission(|l| l.request_bytes = 800);
        let session = tight.session_budget();
        let _most = tight.admit(700, &session, ORDINARY).unwrap();
        assert_eq!(refused(tight.admit(1, &session, ORDINARY)), "limits.request_bytes");
        let relief = tight.admit(100, &session, Purpose::of(CommandKind::CompleteJob)).unwrap();
        assert_eq!(refused(tight.admit(1, &session, Purpose::Relief)), "limits.request_bytes");
        drop(relief);
        assert_eq!(tight.bytes(), 700);
    }

    #[test]
    fn a_request_holds_what_is_known_of_it_until_it_ends() {
        let tight = admission(|l| l.request_bytes = 80);
        let request = tight.request(ORDINARY);
        assert_eq!(request.hold(30), Ok(()));
        assert_eq!(request.hold(20), Ok(()), "it does not shrink");
        assert_eq!(tight.bytes(), 30);
        assert_eq!(request.hold(70), Ok(()));
        let other = tight.request(ORDINARY);
        let refused = other.hold(1).expect_err("over the limit").to_string();
        assert!(refused.ends_with("70 of 80 bytes in use, 1 more wanted, 10 kept for workers"));
        assert!(tight.request(Purpose::Relief).hold(10).is_ok());
        drop((request, other));
        assert_eq!(tight.bytes(), 0);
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
        assert_eq!(refused(over), "limits.in_flight_per_session", "of sessions that exist, too");
    }

    #[test]
    fn own_commands_pass_but_count() {
        let tight = admission(|l| l.in_flight = 1);
        let own = [tight.admit_own(10), tight.admit_own(10)];
        assert_eq!(refused(tight.admit(1, &tight.session_budget(), ORDINARY)), "limits.in_flight");
        drop(own);
        assert_eq!((tight.in_flight(), tight.bytes()), (0, 0));
    }

    #[test]
    fn a_stopping_gateway_lets_nothing_in() {
        let admission = admission(|_| ());
        admission.stop();
        let refused = admission.admit(1, &admission.session_budget(), ORDINARY);
        assert_eq!(refused.err(), Some(GatewayError::ShuttingDown));
        assert_eq!(admission.admit_session().err(), Some(GatewayError::ShuttingDown));
    }
}
