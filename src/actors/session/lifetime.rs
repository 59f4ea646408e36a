//! The sans-IO core of a session: decides when its connection and its job streams end.
//!
//! A connection that is too old or idle, that is shed, or that an operator terminates is first
//! asked to go away: open calls finish, and the client sends new ones over a new connection. It is
//! closed when its grace period has passed. A client that does not complete its preface or a
//! request head in time is disconnected at once. All points in time are ages of the connection.
//!
//! A connection whose commands are interrupted stays open for 400 ms to send their responses. A
//! command that arrives in that time gets UNAVAILABLE or 503, and is safe to repeat. Commands that
//! complete, fail or extend a job are served until the connection closes. They get no ABORTED,
//! because the job would run again unless the worker repeats them.

use std::collections::BTreeSet;
use std::time::Duration;

use beegate_config::{Abuse, Grpc, Rest};
use beegate_metrics::connections::Reason;

/// The fraction by which maximum ages vary in either direction, so that connections that were
/// opened together, for example after another gateway restarted, do not all close together.
const JITTER: f64 = 0.1;
/// How long commands in flight may take after an operator has terminated their session.
const TERMINATION_GRACE: Duration = Duration::from_secs(1);

/// Identifies a poll or job stream within its session.
pub(crate) type CallId = u64;

/// The time limits of a connection. Zero disables a limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConnectionLimits {
    age: Duration,
    grace: Duration,
    idle: Duration,
    header: Duration,
}

impl ConnectionLimits {
    /// The limits of a gRPC connection.
    pub fn grpc(grpc: &Grpc, abuse: &Abuse) -> Self {
        Self {
            age: grpc.max_connection_age,
            grace: grpc.max_connection_age_grace,
            idle: grpc.max_connection_idle,
            header: abuse.header_timeout,
        }
    }

    /// The limits of a REST connection.
    pub fn rest(rest: &Rest, abuse: &Abuse) -> Self {
        Self {
            age: rest.max_connection_age,
            grace: rest.max_connection_age_grace,
            idle: rest.max_connection_idle,
            header: abuse.header_timeout,
        }
    }

    /// Disables the idle limit, for protocols whose library enforces it.
    pub fn without_idle(self) -> Self {
        Self { idle: Duration::ZERO, ..self }
    }

    fn with_jitter(self, session: u64) -> Self {
        // Multiples of the golden ratio spread any run of ids evenly over the range.
        let position = (session as f64 * 0.618_033_988_749_894_9).fract();
        Self { age: self.age.mul_f64(1.0 + JITTER * (2.0 * position - 1.0)), ..self }
    }
}

/// A reading of the connection's activity counters.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Observed {
    /// When its last call ended; `None` while a call is open.
    pub idle_since: Option<Duration>,
    /// When it began a preface or request head that is still incomplete.
    pub incomplete_since: Option<Duration>,
}

/// What the actor has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Count and log why the connection ends. At most once per reason.
    Report(Reason),
    /// Ask the client to go away. At most once.
    GoAway,
    /// Close the connection. At most once.
    Close,
    /// End this job stream, because its credentials have expired.
    Expire(CallId),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Open,
    /// The client was asked to go away. The connection closes at the deadline, if there is one.
    Closing {
        deadline: Option<Duration>,
    },
    Closed,
}

/// The deadlines of one session.
#[derive(Debug, Default)]
pub(super) struct Lifetime {
    limits: ConnectionLimits,
    phase: Phase,
    terminated: bool,
    expiries: BTreeSet<(Duration, CallId)>,
}

fn after(since: Duration, limit: Duration) -> Option<Duration> {
    (!limit.is_zero()).then(|| since.saturating_add(limit))
}

impl Lifetime {
    /// Applies the limits of the session's connection. Until then there are none.
    pub fn set_limits(&mut self, limits: ConnectionLimits, session: u64) {
        self.limits = limits.with_jitter(session);
    }

    /// Schedules the end of a job stream.
    pub fn add_expiry(&mut self, call: CallId, at: Duration) {
        self.expiries.insert((at, call));
    }

    /// Removes the expiry of a job stream that has ended.
    pub fn remove_expiry(&mut self, call: CallId, at: Duration) {
        self.expiries.remove(&(at, call));
    }

    /// Whether new polls and job streams may be opened.
    pub fn accepts_job_calls(&self) -> bool {
        !self.terminated && self.phase != Phase::Closed
    }

    /// The gateway is shutting down. `drain.timeout` bounds all of its connections together.
    pub fn drain(&mut self, out: &mut Vec<Action>) {
        if self.phase == Phase::Open {
            self.phase = Phase::Closing { deadline: None };
            out.push(Action::GoAway);
        }
    }

    /// Asks the client to go away, unless it has been asked already.
    pub fn go_away(&mut self, now: Duration, reason: Reason, out: &mut Vec<Action>) {
        if self.phase == Phase::Open {
            self.phase = Phase::Closing { deadline: after(now, self.limits.grace) };
            out.extend([Action::Report(reason), Action::GoAway]);
        }
    }

    /// An operator ends the session. This shortens a grace period that is already running.
    pub fn terminate(&mut self, now: Duration, out: &mut Vec<Action>) {
        if !self.accepts_job_calls() {
            return;
        }
        self.terminated = true;
        out.push(Action::Report(Reason::Operator));
        self.drain(out);
        if let Phase::Closing { deadline } = &mut self.phase {
            let latest = now + TERMINATION_GRACE;
            *deadline = Some(deadline.map_or(latest, |deadline| deadline.min(latest)));
        }
    }

    /// The connection has closed.
    pub fn disconnected(&mut self) {
        self.phase = Phase::Closed;
    }

    /// Emits the actions that are due, and returns when to call it again.
    pub fn handle_timeout(
        &mut self,
        now: Duration,
        observed: Observed,
        out: &mut Vec<Action>,
    ) -> Option<Duration> {
        if self.phase == Phase::Closed {
            return None;
        }
        let is_due = |deadline: Option<Duration>| deadline.is_some_and(|at| at <= now);
        while let Some(&(_, call)) = self.expiries.first().filter(|(at, _)| *at <= now) {
            self.expiries.pop_first();
            out.push(Action::Expire(call));
        }
        let header = observed.incomplete_since.and_then(|since| after(since, self.limits.header));
        let age = after(Duration::ZERO, self.limits.age);
        // A busy connection cannot reach its idle limit sooner than one full limit from now.
        let idle = after(observed.idle_since.unwrap_or(now), self.limits.idle);
        if is_due(header) {
            out.push(Action::Report(Reason::SlowHeaders));
            return self.close(out);
        } else if is_due(age) {
            self.go_away(now, Reason::Age, out);
        } else if is_due(idle) {
            self.go_away(now, Reason::Idle, out);
        }
        let connection = match self.phase {
            Phase::Closing { deadline } if is_due(deadline) => return self.close(out),
            Phase::Closing { deadline } => [deadline, None],
            Phase::Open | Phase::Closed => [age, idle],
        };
        let expiry = self.expiries.first().map(|(at, _)| *at);
        connection.into_iter().chain([header, expiry]).flatten().min()
    }

    fn close(&mut self, out: &mut Vec<Action>) -> Option<Duration> {
        self.phase = Phase::Closed;
        out.push(Action::Close);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::Action::{Close, Expire, GoAway, Report};
    use super::*;
    use beegate_config::Config;

    const BUSY: Observed = Observed { idle_since: None, incomplete_since: None };
    const DAY: u64 = 24 * 60 * 60;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    /// A lifetime without jitter, and with a header timeout of 10 s.
    fn lifetime(age: u64, grace: u64, idle: u64) -> Lifetime {
        let [age, grace, idle, header] = [age, grace, idle, 10].map(secs);
        Lifetime { limits: ConnectionLimits { age, grace, idle, header }, ..Lifetime::default() }
    }

    /// Simulates a day from `start`, waking only when the core asks for it. Returns each action
    /// with the second in which it happened.
    fn run(
        lifetime: &mut Lifetime,
        start: u64,
        observed: impl Fn(u64) -> Observed,
    ) -> Vec<(u64, Action)> {
        let mut actions = Vec::new();
        let mut next = Some(secs(start));
        while let Some(now) = next.filter(|now| now.as_secs() < DAY) {
            let mut out = Vec::new();
            next = lifetime.handle_timeout(now, observed(now.as_secs()), &mut out);
            assert!(next.is_none_or(|next| next > now), "it would spin at {now:?}");
            actions.extend(out.into_iter().map(|action| (now.as_secs(), action)));
        }
        actions
    }

    #[test]
    fn by_default_only_an_incomplete_head_has_a_deadline() {
        let config = Config::defaults();
        let mut lifetime = Lifetime::default();
        lifetime.set_limits(ConnectionLimits::grpc(&config.grpc, &config.abuse), 7);
        let idle = Observed { idle_since: Some(secs(0)), ..BUSY };
        assert_eq!(lifetime.handle_timeout(secs(50), idle, &mut Vec::new()), None);
        let incomplete = Observed { incomplete_since: Some(secs(60)), ..idle };
        let actions = run(&mut lifetime, 60, |_| incomplete);
        assert_eq!(actions, [(70, Report(Reason::SlowHeaders)), (70, Close)]);
        assert_eq!(run(&mut Lifetime::default(), 60, |_| incomplete), [], "zero disables it");
    }

    #[test]
    fn an_old_connection_gets_one_goaway_and_closes_after_the_grace_period() {
        let go_away = [(100, Report(Reason::Age)), (100, GoAway)];
        assert_eq!(run(&mut lifetime(100, 0, 0), 0, |_| BUSY), go_away);
        let actions = run(&mut lifetime(100, 30, 0), 0, |_| BUSY);
        assert_eq!(actions, [&go_away[..], &[(130, Close)]].concat());
    }

    #[test]
    fn the_idle_limit_counts_from_the_end_of_the_last_call() {
        let observed = |now| Observed { idle_since: (now >= 450).then_some(secs(450)), ..BUSY };
        let actions = run(&mut lifetime(1000, 0, 60), 0, observed);
        assert_eq!(actions, [(510, Report(Reason::Idle)), (510, GoAway)]);
    }

    #[test]
    fn streams_expire_in_order_even_while_the_connection_drains() {
        let mut lifetime = lifetime(100, 30, 0);
        let mut out = Vec::new();
        for (call, at) in [(1, 300), (2, 20), (3, 200), (4, 20)] {
            lifetime.add_expiry(call, secs(at));
        }
        lifetime.remove_expiry(3, secs(200));
        lifetime.drain(&mut out);
        lifetime.drain(&mut out);
        lifetime.go_away(secs(1), Reason::FleetBalance, &mut out);
        assert_eq!(out, [GoAway]);
        let actions = run(&mut lifetime, 1, |_| BUSY);
        assert_eq!(actions, [(20, Expire(2)), (20, Expire(4)), (300, Expire(1))]);
    }

    #[test]
    fn termination_shortens_a_running_grace_period_and_is_reported_once() {
        let mut lifetime = lifetime(0, 600, 0);
        let mut out = Vec::new();
        lifetime.go_away(secs(5), Reason::FleetBalance, &mut out);
        assert!(lifetime.accepts_job_calls());
        lifetime.terminate(secs(8), &mut out);
        lifetime.terminate(secs(8), &mut out);
        assert_eq!(out, [Report(Reason::FleetBalance), GoAway, Report(Reason::Operator)]);
        assert!(!lifetime.accepts_job_calls());
        assert_eq!(run(&mut lifetime, 8, |_| BUSY), [(9, Close)]);
    }

    #[test]
    fn a_closed_connection_has_no_deadlines() {
        let mut lifetime = lifetime(100, 30, 60);
        lifetime.disconnected();
        assert_eq!(run(&mut lifetime, 0, |_| BUSY), []);
    }

    #[test]
    fn maximum_ages_are_spread_evenly_within_ten_percent() {
        let limits = lifetime(1000, 0, 0).limits;
        let ages: Vec<u64> = (1..=1000).map(|id| limits.with_jitter(id).age.as_secs()).collect();
        assert!(ages.iter().all(|age| (900..=1100).contains(age)), "{ages:?}");
        for low in (900..1100).step_by(20) {
            let count = ages.iter().filter(|age| (low..low + 20).contains(*age)).count();
            assert!((97..=103).contains(&count), "{count} from {low}");
        }
    }
}
