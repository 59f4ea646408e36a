//! How much work is let in at once. What is over a limit is refused at once, with nothing sent.
//!
//! Mailboxes bound nothing (ADR 0007), so a command holds [`Permits`] from the frontend until its
//! answer: one of the gateway, one of its session, one of its partition, and its bytes. They are
//! freed by dropping, wherever the command ends. Before there is a command, the bytes of the request
//! are held as [`RequestBytes`], from the moment their number is known.
//!
//! An eighth of each of these limits is for [`Purpose::Priority`] alone: a gateway that is full gets
//! room again only when work is ended. [`Purpose::Waiting`] finds room only in the first half, so that
//! clients who await results never keep out the workers and creations that bring them about.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use crate::admission::budget::{Budget, LimitUsage, Permit, Purpose};
use beegate_config::{Compatibility, Limits};
use beegate_error::GatewayError;
use beegate_metrics::{Local, PerThread};
use beegate_routing::concurrency::Entered;

/// The gateway's budgets, with the stocks of one thread or without any.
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

    fn with_stocks(&self) -> Self {
        let (in_flight, bytes) = (self.in_flight.with_stock(), self.bytes.with_stock());
        Self { in_flight, bytes, state: Arc::clone(&self.state) }
    }

    fn is_stopping(&self) -> bool {
        self.state.stopping.load(Ordering::Acquire)
    }
}

/// What a request holds of the budget in bytes while it is read, translated and answered. It grows
/// with what is known of the request, and is freed by dropping it.
#[derive(Debug)]
pub struct RequestBytes {
    budgets: Local<Budgets>,
    purpose: Purpose,
    held: AtomicUsize,
}

impl RequestBytes {
    /// Of a budget of its own.
    #[must_use]
    pub fn of(limit: usize, purpose: Purpose) -> Self {
        Self {
            budgets: Arc::new(Budgets::new(0, limit).into()),
            purpose,
            held: AtomicUsize::new(0),
        }
    }

    /// The client took too long to send them (`abuse.body_timeout`).
    pub fn record_body_timeout(&self) {
        self.budgets.state.slow_bodies.fetch_add(1, Ordering::Relaxed);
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
            self.budgets.bytes.claim(more, self.purpose)?;
            self.held.fetch_add(more, Ordering::AcqRel);
        }
        Ok(())
    }
}

impl Drop for RequestBytes {
    fn drop(&mut self) {
        self.budgets.bytes.release(*self.held.get_mut());
    }
}

/// What one command holds of the limits.
#[derive(Debug)]
pub struct Permits {
    budgets: Local<Budgets>,
    /// Held of the gateway's bytes, beside one of its commands.
    bytes: usize,
    _session: Option<Permit>,
    partition: Option<(Permit, Option<Entered>)>,
}

impl Permits {
    /// Holds a unit of the partition it is sent to, instead of that of an earlier one.
    pub fn hold_partition(&mut self, held: Option<(Permit, Option<Entered>)>) {
        self.partition = held;
    }

    /// Whether the gateway that gave them stops.
    pub(crate) fn is_stopping(&self) -> bool {
        self.budgets.is_stopping()
    }
}

impl Drop for Permits {
    fn drop(&mut self) {
        self.budgets.bytes.release(self.bytes);
        self.budgets.in_flight.release(1);
    }
}

/// The gateway's limits and what is in use of them.
#[derive(Debug)]
pub struct Admission {
    budgets: Budgets,
    stocked: PerThread<Budgets>,
    sessions: Budget,
    per_session: Arc<AtomicUsize>,
    per_partition: Arc<AtomicUsize>,
    adaptive: bool,
}

impl Admission {
    /// Nothing in use.
    #[must_use]
    pub fn new(limits: &Limits, compatibility: Compatibility) -> Self {
        Self {
            budgets: Budgets::new(limits.in_flight, limits.request_bytes),
            stocked: PerThread::default(),
            sessions: Budget::new("limits.sessions", "sessions", limits.sessions),
            per_session: Arc::new(AtomicUsize::new(limits.in_flight_per_session)),
            per_partition: Arc::new(AtomicUsize::new(limits.in_flight_per_partition)),
            adaptive: limits.adaptive_concurrency && !compatibility.exact,
        }
    }

    fn local(&self) -> Local<Budgets> {
        Arc::clone(self.stocked.local_or(|| self.budgets.with_stocks()))
    }

    /// Takes over other limits, but for that of sessions, which the listeners were made with.
    pub fn set_limits(&self, limits: &Limits) {
        self.budgets.in_flight.set_limit(limits.in_flight);
        self.budgets.bytes.set_limit(limits.request_bytes);
        self.per_session.store(limits.in_flight_per_session, Ordering::Relaxed);
        self.per_partition.store(limits.in_flight_per_partition, Ordering::Relaxed);
    }

    /// Nothing yet of what a request will hold of the bytes.
    #[must_use]
    pub fn request(&self, purpose: Purpose) -> RequestBytes {
        RequestBytes { budgets: self.local(), purpose, held: AtomicUsize::new(0) }
    }

    /// Requests that were given up because their bytes did not come in time.
    pub fn slow_bodies(&self) -> u64 {
        self.budgets.state.slow_bodies.load(Ordering::Relaxed)
    }

    /// Lets a client's command of this size in.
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
        budgets.in_flight.claim(1, purpose)?;
        budgets.bytes.claim(bytes, purpose).inspect_err(|_| budgets.in_flight.release(1))?;
        Ok(Permits { budgets, bytes, _session: Some(session), partition: None })
    }

    /// Lets a command of the gateway itself in, whatever the limits say. Who sends such commands
    /// bounds their number: a poll or a delivery that was admitted before.
    #[must_use]
    pub fn admit_own(&self, bytes: usize) -> Permits {
        let budgets = self.local();
        budgets.in_flight.claim_always(1);
        budgets.bytes.claim_always(bytes);
        Permits { budgets, bytes, _session: None, partition: None }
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
        Budget::with_reserve("limits.in_flight_per_session", "commands", limit)
    }

    /// The budget of a partition.
    #[must_use]
    pub fn partition_budget(&self) -> Budget {
        let limit = Arc::clone(&self.per_partition);
        Budget::with_reserve("limits.in_flight_per_partition", "commands", limit)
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
    pub fn limits(&self) -> [LimitUsage; 3] {
        [self.budgets.in_flight.shown(), self.budgets.bytes.shown(), self.sessions.shown()]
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

    /// Refuses everything from now on.
    pub fn stop(&self) {
        self.budgets.state.stopping.store(true, Ordering::Release);
    }

    /// Whether everything is refused.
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
    fn each_limit_refuses_what_is_over_it_and_frees_what_ends() {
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
        let [in_flight, bytes, sessions] = tight.limits();
        assert_eq!((in_flight.used, in_flight.refused), (1, 0));
        let expected = LimitUsage { key: "limits.request_bytes", limit: 100, used: 60, refused: 1 };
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
        assert!(admit(Purpose::Priority).is_ok());
    }

    #[test]
    fn an_eighth_is_for_who_makes_room() {
        let tight = admission(|l| l.request_bytes = 800);
        let session = tight.session_budget();
        let _most = tight.admit(700, &session, ORDINARY).unwrap();
        assert_eq!(refused(tight.admit(1, &session, ORDINARY)), "limits.request_bytes");
        let relief = tight.admit(100, &session, Purpose::of(CommandKind::CompleteJob)).unwrap();
        assert_eq!(refused(tight.admit(1, &session, Purpose::Priority)), "limits.request_bytes");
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
        assert!(tight.request(Purpose::Priority).hold(10).is_ok());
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
