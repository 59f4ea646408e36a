//! Why calls and connections failed in the last minute.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use parking_lot::Mutex;

use beegate_error::{ErrorClass, GatewayError, Limit};
use beegate_model::Millis;
use beegate_model::last_minute::LastMinute;
use beegate_model::text::shortened;

/// Maximum number of subjects of one cause, and of accepted callers. Clients choose their names.
const SUBJECTS_MAX: usize = 100;
const CALLERS_MAX: usize = 10_000;
/// Failures are persistent once they have recurred for this long. Elections and restarts are shorter.
pub const PERSISTENT: Millis = Millis(30_000);

/// Why something failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// A broker is overloaded.
    Backpressure,
    /// A broker's disk is full.
    DiskFull,
    /// A broker has refused the claim of an idempotency key, although it has no other one.
    ClaimRefused,
    /// A call with an idempotency key was told that its outcome is unknown. These count for their
    /// whole series, because a person must still find them after an alert.
    OutcomeUnknown,
    /// A limit of the gateway is reached. The subject is its key.
    Limit,
    /// A quota is exceeded. The subject is its key.
    Quota,
    /// A caller that was accepted before is refused. The subject is its name.
    Revoked,
    /// Any other refusal of a named caller, including an expired token or a missing permission.
    Refused,
    /// An access rule has refused a call. The subject is its id.
    AccessRefused,
    /// An access rule has reported a call, which went on.
    AccessReported,
    /// The cluster's REST API could not check credentials.
    RestApi,
    /// The identity provider's keys or tenants are unavailable.
    IdentityProvider,
    /// A client spoke HTTP/1.1 on the gRPC port.
    Http1,
    /// A proxy sent a PROXY protocol header that the port does not accept.
    ProxyHeader,
    /// A client's TLS handshake failed.
    Handshake,
    /// A request was too large. The subject of this and the next four is the method and status.
    TooLarge,
    /// A request was at fault in another way.
    Rejected,
    /// A client or proxy stopped waiting for a response that was due.
    Abandoned,
    /// It stopped waiting for jobs, or for the result of a process.
    WaitEnded,
    /// A call failed on the server's side, for none of the causes above.
    Other,
    /// A call was slow. The subject is where it spent its time.
    Slow,
    /// A timer of the gateway fired late.
    Starved,
    /// A failure was logged. The subject is the event.
    LoggedError,
    /// Any other warning was logged.
    LoggedWarning,
    /// A warning was logged that is repeated only about once a minute.
    LoggedReminder,
}

impl Cause {
    /// A longer pause ends a series of failures. Proxies commonly cut idle calls once a minute.
    fn pause_max(self) -> Millis {
        Millis(match self {
            Self::OutcomeUnknown => 900_000,
            Self::WaitEnded | Self::LoggedReminder => 70_000,
            _ => 25_000,
        })
    }
}

/// The failures of the last minute with the same cause and subject.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Why they failed.
    pub cause: Cause,
    /// Empty, unless the cause has subjects.
    pub subject: String,
    /// The error of a recent one.
    pub detail: String,
    /// A further message, which may quote variables.
    pub private: Option<String>,
    /// How many there were.
    pub count: u64,
    /// Whether they keep recurring.
    pub is_persistent: bool,
}

#[derive(Debug, Default)]
struct Tally {
    counts: LastMinute<u64>,
    detail: String,
    private: Option<String>,
    /// The first and last failure of the latest series.
    series: Option<(Millis, Millis)>,
    in_series: u64,
    /// Whether the caller has not succeeded since it sent an expired token.
    awaits_renewal: bool,
    renewed_at: Option<Millis>,
}

/// The attempt that best explains an error.
pub fn root_cause(error: &GatewayError) -> &GatewayError {
    let GatewayError::AllPartitionsFailed { attempts } = error else { return error };
    let overload = attempts.iter().find(|attempt| attempt.exhausted_reason().is_some());
    overload.or(attempts.last()).unwrap_or(error)
}

/// The failures of one gateway.
#[derive(Debug, Default)]
pub struct Failures {
    tallies: Mutex<BTreeMap<Cause, BTreeMap<String, Tally>>>,
    accepted: Mutex<BTreeSet<String>>,
    /// Spares successful calls the lock while no tally awaits a renewal.
    awaits_renewal: AtomicBool,
}

impl Failures {
    /// Records a failure. `detail` is rarely formatted, so that this stays cheap under overload.
    pub fn record(&self, cause: Cause, subject: &str, detail: &dyn Display, now: Millis) {
        self.record_with(cause, subject, detail, None, now);
    }

    /// Like [`Self::record`], with a message that must stay out of logs.
    pub fn record_with(
        &self,
        cause: Cause,
        subject: &str,
        detail: &dyn Display,
        private: Option<&str>,
        now: Millis,
    ) {
        let subject = shortened(subject);
        let mut tallies = self.tallies.lock();
        let subjects = tallies.entry(cause).or_default();
        if subjects.len() < SUBJECTS_MAX || subjects.contains_key(&subject) {
            let tally = subjects.entry(subject).or_default();
            let count = tally.counts.current(now);
            *count += 1;
            if *count == 1 {
                tally.detail = shortened(&detail.to_string());
                tally.private = private.map(shortened);
            }
            let series = tally.series.filter(|(_, last)| now - *last <= cause.pause_max());
            tally.in_series = series.map_or(1, |_| tally.in_series + 1);
            tally.series = Some((series.map_or(now, |(first, _)| first), now));
        }
    }

    /// Records the error of a command or poll if it states its cause, and returns whether it does.
    pub fn record_error(&self, error: &GatewayError, caller: Option<&str>, now: Millis) -> bool {
        let error = root_cause(error);
        let is_denied =
            matches!(error.class(), ErrorClass::Forbidden | ErrorClass::PermissionDenied);
        let (cause, subject) = match (error, error.exhausted_reason()) {
            // This limit follows the leader's capacity.
            (GatewayError::Overloaded { limit: Limit::Adaptive, .. }, _) => {
                (Cause::Backpressure, "")
            }
            (GatewayError::Overloaded { limit, .. }, _) => (Cause::Limit, limit.row().name),
            (GatewayError::QuotaExceeded { quota, .. }, _) => (Cause::Quota, *quota),
            (_, Some("BACKPRESSURE")) => (Cause::Backpressure, ""),
            (_, Some("DISK_FULL")) => (Cause::DiskFull, ""),
            _ if is_denied && let Some(caller) = caller => (Cause::Refused, caller),
            _ => return false,
        };
        self.record(cause, subject, error, now);
        true
    }

    /// Notes that the caller's last [refusal](Cause::Refused) was for an expired token.
    pub fn await_renewal(&self, caller: &str) {
        if let Some(tally) = self.tallies.lock().entry(Cause::Refused).or_default().get_mut(caller)
        {
            tally.awaits_renewal = true;
            self.awaits_renewal.store(true, Relaxed);
        }
    }

    /// Notes a successful call. It does not wait for the lock, because the next call will do too.
    pub fn record_success(&self, caller: &str, now: impl FnOnce() -> Millis) {
        if self.awaits_renewal.load(Relaxed)
            && let Some(mut tallies) = self.tallies.try_lock()
            && let Some(tally) = tallies.entry(Cause::Refused).or_default().get_mut(caller)
            && std::mem::take(&mut tally.awaits_renewal)
        {
            tally.renewed_at = Some(now());
        }
    }

    /// The callers that have just succeeded after their token had expired.
    pub fn renewed(&self, now: Millis) -> Vec<String> {
        let mut tallies = self.tallies.lock();
        let refused = tallies.entry(Cause::Refused).or_default();
        self.awaits_renewal.store(refused.values().any(|tally| tally.awaits_renewal), Relaxed);
        let since = Some(now - Cause::Refused.pause_max());
        let renewed = refused.iter().filter(|(_, tally)| tally.renewed_at >= since);
        renewed.map(|(caller, _)| caller.clone()).collect()
    }

    /// Remembers that a caller's credentials were accepted.
    pub fn accept(&self, caller: &str) {
        let mut accepted = self.accepted.lock();
        if accepted.len() < CALLERS_MAX && !accepted.contains(caller) {
            accepted.insert(shortened(caller));
        }
    }

    /// Whether a caller of this name was accepted since the start.
    pub fn was_accepted(&self, caller: &str) -> bool {
        self.accepted.lock().contains(caller)
    }

    /// The failures of the last minute. Older ones are dropped.
    pub fn recent(&self, now: Millis) -> Vec<Failure> {
        let mut recent = Vec::new();
        for (cause, subjects) in self.tallies.lock().iter_mut() {
            let series =
                |tally: &Tally| tally.series.filter(|(_, last)| now - *last <= cause.pause_max());
            subjects.retain(|_, tally| {
                series(tally).is_some() || tally.counts.values(now).next().is_some()
            });
            recent.extend(subjects.iter().map(|(subject, tally)| Failure {
                cause: *cause,
                subject: subject.clone(),
                detail: tally.detail.clone(),
                private: tally.private.clone(),
                count: match cause {
                    Cause::OutcomeUnknown => tally.in_series,
                    _ => tally.counts.values(now).sum::<u64>().max(1),
                },
                is_persistent:
                    series(tally).is_some_and(|(first, last)| last - first >= PERSISTENT),
            }));
        }
        recent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_incident_has_its_own_messages() {
        let failures = Failures::default();
        for (now, detail, private) in [(0, "first", Some("order 7")), (30_000, "second", None)] {
            failures.record_with(Cause::Refused, "shop", &detail, private, Millis(now));
            let failure = &failures.recent(Millis(now))[0];
            assert_eq!((&*failure.detail, failure.private.as_deref()), (detail, private));
        }
    }

    #[test]
    fn failures_persist_until_they_pause_and_are_then_forgotten() {
        for (cause, is_persistent) in [(Cause::WaitEnded, true), (Cause::Other, false)] {
            let failures = Failures::default();
            for now in [0, 40_000] {
                failures.record(cause, "", &"cut", Millis(now));
            }
            let failure = &failures.recent(Millis(40_000))[0];
            assert_eq!((failure.count, failure.is_persistent), (2, is_persistent));
            assert_eq!([80_000, 120_000].map(|now| failures.recent(Millis(now)).len()), [1, 0]);
        }
    }

    #[test]
    fn unknown_outcomes_add_up_until_none_has_come_for_15_minutes() {
        let failures = Failures::default();
        let count_at = |now| failures.recent(Millis(now)).pop().map(|failure| failure.count);
        for now in [0, 1, 600_000] {
            failures.record(Cause::OutcomeUnknown, "", &"order", Millis(now));
        }
        assert_eq!(count_at(1_500_000), Some(3));
        failures.record(Cause::OutcomeUnknown, "", &"order", Millis(1_500_001));
        assert_eq!([1_500_001, 2_400_002].map(count_at), [Some(1), None]);
    }

    #[test]
    fn an_error_is_recorded_only_if_it_states_its_cause() {
        let overloaded = |limit| GatewayError::Overloaded { limit, detail: String::new() };
        for (error, expected) in [
            (overloaded(Limit::InFlight), Some(Cause::Limit)),
            (overloaded(Limit::Adaptive), Some(Cause::Backpressure)),
            (GatewayError::NoTopology, None),
        ] {
            let failures = Failures::default();
            assert_eq!(failures.record_error(&error, Some("shop"), Millis(0)), expected.is_some());
            assert_eq!(failures.recent(Millis(0)).pop().map(|failure| failure.cause), expected);
        }
    }

    #[test]
    fn only_the_first_success_after_each_expired_token_is_a_renewal() {
        let failures = Failures::default();
        for now in [0, 100_000] {
            failures.record(Cause::Refused, "shop", &"expired", Millis(now));
            failures.await_renewal("shop");
            failures.record_success("shop", || Millis(now));
            failures.record_success("shop", || Millis(now + 10_000));
            assert_eq!(failures.renewed(Millis(now + 25_000)), ["shop"]);
            assert!(failures.renewed(Millis(now + 25_001)).is_empty());
        }
    }

    #[test]
    fn a_flood_of_callers_is_bounded_and_known_ones_still_count() {
        let failures = Failures::default();
        for caller in (0..=CALLERS_MAX).chain([0]) {
            failures.accept(&caller.to_string());
            failures.record(Cause::Refused, &caller.to_string(), &"", Millis(0));
        }
        let recent = failures.recent(Millis(0));
        assert_eq!((recent.len(), recent[0].count), (SUBJECTS_MAX, 2));
        assert!(failures.was_accepted("0") && !failures.was_accepted(&CALLERS_MAX.to_string()));
    }
}
