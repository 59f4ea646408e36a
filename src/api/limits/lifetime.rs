//! How long a connection may stay.
//!
//! Too old or too long idle, it is told to go (GOAWAY): calls that run end, new ones go over a new
//! connection. `max_connection_age_grace` later those that still run are cut. A client that does
//! not finish its greeting or the head of a request in time is cut at once.

use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;

use super::activity::Activity;
use beegate_config::{Abuse, Grpc, Rest};
use beegate_metrics::connections::Reason;

/// Part of the age by which connections differ, up and down: those that came together, after a restart
/// of another gateway, must not all leave together.
const JITTER: f64 = 0.1;

/// How long connections of a frontend may stay; of zero: for good.
#[derive(Clone, Copy, Debug)]
pub struct Stay {
    age: Duration,
    grace: Duration,
    idle: Duration,
}

impl From<&Grpc> for Stay {
    fn from(grpc: &Grpc) -> Self {
        Self {
            age: grpc.max_connection_age,
            grace: grpc.max_connection_age_grace,
            idle: grpc.max_connection_idle,
        }
    }
}

impl From<&Rest> for Stay {
    fn from(rest: &Rest) -> Self {
        Self {
            age: rest.max_connection_age,
            grace: rest.max_connection_age_grace,
            idle: rest.max_connection_idle,
        }
    }
}

/// How long one connection may stay. Spans of zero have no end.
#[derive(Clone, Copy, Debug)]
pub struct Terms {
    age: Duration,
    grace: Duration,
    idle: Duration,
    head: Duration,
}

impl Terms {
    /// For the connection with this number. Consecutive numbers have ages far from each other.
    #[must_use]
    pub fn new(stay: impl Into<Stay>, abuse: &Abuse, number: u64) -> Self {
        let Stay { age, grace, idle } = stay.into();
        // The golden ratio spreads any run of numbers evenly over the whole.
        let place = (number as f64 * 0.618_033_988_749_894_9).fract();
        Self {
            age: age.mul_f64(1.0 + JITTER * (2.0 * place - 1.0)),
            grace,
            idle,
            head: abuse.header_timeout,
        }
    }
}

/// What is known of the connection; times are ages.
#[derive(Clone, Copy, Debug, Default)]
struct Facts {
    /// Since when it has no call.
    idle_since: Option<Duration>,
    /// Since when it owes the rest of something.
    incomplete_since: Option<Duration>,
}

/// What is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The client must be told to go.
    Leave(Reason),
    /// The connection must be closed.
    Cut(Reason),
}

/// See the module.
#[derive(Clone, Copy, Debug)]
pub struct Lifetime {
    terms: Terms,
    told_at: Option<(Duration, Reason)>,
}

/// A point in time that is never reached.
const NEVER: Duration = Duration::from_secs(u64::MAX / 4);
/// The longest sleep: timers do not reach to [`NEVER`].
const FAR: Duration = Duration::from_secs(24 * 60 * 60);

fn after(since: Duration, span: Duration) -> Duration {
    if span.is_zero() { NEVER } else { since.saturating_add(span) }
}

impl Lifetime {
    /// A new connection.
    #[must_use]
    pub fn new(terms: Terms) -> Self {
        Self { terms, told_at: None }
    }

    /// The client is told to go at this age, whatever the terms say; false when it was told before.
    pub fn send_away(&mut self, now: Duration, reason: Reason) -> bool {
        let first = self.told_at.is_none();
        self.told_at.get_or_insert((now, reason));
        first
    }

    /// Waits until something is to be done; it may be cancelled. `watch_idle` is false where the HTTP library ends
    /// idle connections.
    pub async fn verdict(&mut self, activity: &Activity, watch_idle: bool) -> Verdict {
        loop {
            let idle_since = activity.idle_since().filter(|_| watch_idle);
            let (now, incomplete_since) = (activity.age(), activity.incomplete_since());
            match self.look(now, Facts { idle_since, incomplete_since }) {
                Break(verdict) => return verdict,
                Continue(until) => tokio::select! {
                    () = tokio::time::sleep((until - now).min(FAR)) => {}
                    () = activity.becomes_incomplete(), if incomplete_since.is_none() => {}
                },
            }
        }
    }

    /// What is to be done at this age, or until which age nothing is. `Leave` is said once.
    fn look(&mut self, now: Duration, facts: Facts) -> ControlFlow<Verdict, Duration> {
        let Terms { age, grace, idle, head } = self.terms;
        let head = facts.incomplete_since.map_or(NEVER, |since| after(since, head));
        if now >= head {
            return Break(Verdict::Cut(Reason::SlowHeaders));
        }
        if let Some((told, reason)) = self.told_at {
            let cut = after(told, grace);
            return if now >= cut { Break(Verdict::Cut(reason)) } else { Continue(cut.min(head)) };
        }
        let (old, bored) =
            (after(Duration::ZERO, age), facts.idle_since.map(|since| after(since, idle)));
        let reason = match bored {
            _ if now >= old => Reason::Age,
            Some(at) if now >= at => Reason::Idle,
            _ => {
                let bored = bored.unwrap_or_else(|| after(now, idle));
                return Continue(old.min(bored).min(head));
            }
        };
        self.told_at = Some((now, reason));
        Break(Verdict::Leave(reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::Config;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    fn lifetime(age: u64, grace: u64, idle: u64) -> Lifetime {
        let mut config = Config::defaults();
        config.grpc.max_connection_age = secs(age);
        config.grpc.max_connection_age_grace = secs(grace);
        config.grpc.max_connection_idle = secs(idle);
        Lifetime::new(Terms::new(&config.grpc, &config.abuse, 0))
    }

    const BUSY: Facts = Facts { idle_since: None, incomplete_since: None };

    #[test]
    fn by_default_only_the_head_of_a_request_is_waited_for_not_longer_than_ten_seconds() {
        let config = Config::defaults();
        let mut one = Lifetime::new(Terms::new(&config.grpc, &config.abuse, 7));
        let idle = Facts { idle_since: Some(secs(0)), ..BUSY };
        assert_eq!(one.look(secs(1_000_000), idle), Continue(NEVER));
        let greeting = Facts { incomplete_since: Some(secs(0)), ..idle };
        assert_eq!(one.look(secs(4), greeting), Continue(secs(10)));
        assert_eq!(one.look(secs(10), greeting), Break(Verdict::Cut(Reason::SlowHeaders)));
        let mut config = config;
        config.abuse.header_timeout = secs(0);
        let mut patient = Lifetime::new(Terms::new(&config.grpc, &config.abuse, 7));
        assert!(matches!(patient.look(secs(1_000_000), greeting), Continue(_)));
    }

    #[tokio::test]
    async fn a_head_that_is_begun_after_a_rest_is_timed() {
        let mut config = Config::defaults();
        config.abuse.header_timeout = Duration::from_millis(20);
        let mut lifetime = Lifetime::new(Terms::new(&config.grpc, &config.abuse, 7));
        let activity = Activity::new();
        activity.set_incomplete(false);
        let mut verdict = std::pin::pin!(lifetime.verdict(&activity, true));
        assert!(tokio::time::timeout(Duration::from_millis(60), &mut verdict).await.is_err());
        activity.set_incomplete(true);
        assert_eq!(
            tokio::time::timeout(secs(30), verdict).await,
            Ok(Verdict::Cut(Reason::SlowHeaders))
        );
    }

    #[test]
    fn old_connections_are_told_once_and_cut_after_the_grace() {
        let mut old = lifetime(100, 30, 0);
        assert!(matches!(old.look(secs(80), BUSY), Continue(at) if at <= secs(90)));
        assert_eq!(old.look(secs(110), BUSY), Break(Verdict::Leave(Reason::Age)));
        assert_eq!(old.look(secs(135), BUSY), Continue(secs(140)));
        assert_eq!(old.look(secs(140), BUSY), Break(Verdict::Cut(Reason::Age)));
        let mut patient = lifetime(100, 0, 0);
        assert_eq!(patient.look(secs(110), BUSY), Break(Verdict::Leave(Reason::Age)));
        assert!(matches!(patient.look(secs(9_999), BUSY), Continue(_)), "no grace, no cut");
    }

    #[test]
    fn idle_means_without_calls() {
        let mut idle = lifetime(0, 0, 60);
        assert!(matches!(idle.look(secs(500), BUSY), Continue(_)));
        let since = |n| Facts { idle_since: Some(secs(n)), ..BUSY };
        assert_eq!(idle.look(secs(505), since(450)), Continue(secs(510)));
        assert_eq!(idle.look(secs(510), since(450)), Break(Verdict::Leave(Reason::Idle)));
    }

    #[test]
    fn ages_differ_by_a_tenth_up_and_down() {
        let mut config = Config::defaults();
        config.grpc.max_connection_age = secs(1000);
        let age = |number| Terms::new(&config.grpc, &config.abuse, number).age.as_secs();
        let mut ages: Vec<u64> = (1..=1000).map(age).collect();
        ages.sort_unstable();
        assert!(ages.first() >= Some(&900) && ages.last() <= Some(&1100), "{ages:?}");
        // Ten of a thousand in every hundredth of the range, give or take one.
        for low in (900..1100).step_by(20) {
            let there = ages.iter().filter(|age| (low..low + 20).contains(*age)).count();
            assert!((97..=103).contains(&there), "{there} from {low}");
        }
    }
}
