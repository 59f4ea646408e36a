//! A monotonic clock in milliseconds since the Unix epoch.
//!
//! Sans-IO cores take [`Millis`] as input; actors and IO code read the time here. The clock is
//! anchored at the wall clock once and is monotonic from then on, so a step of the system clock
//! cannot expire waiting commands. It uses tokio's time, and therefore follows paused or simulated
//! time in tests.

use std::time::{Duration, Instant};

use beegate_model::Millis;

/// A smaller difference to the wall clock is rounding or drift, and would make shown dates flicker.
const SLEEP_MIN: Millis = Millis(1_000);

/// A monotonic clock. Copies report the same time.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    origin: Instant,
    origin_ms: i64,
}

impl Clock {
    /// A clock anchored at the system's wall clock.
    pub fn system() -> Self {
        Self { origin: instant(), origin_ms: whole_millis(since_epoch()) }
    }

    /// Milliseconds since the Unix epoch.
    pub fn now(&self) -> Millis {
        self.at(instant())
    }

    /// The clock's time at `instant`, or its start time for an earlier instant.
    pub fn at(&self, instant: Instant) -> Millis {
        let since = whole_millis(instant.saturating_duration_since(self.origin));
        Millis(self.origin_ms.saturating_add(since))
    }

    /// How far this clock is behind the wall clock, because it stops while a laptop sleeps. Add this
    /// to one of its times to show that as a date. A time from before the sleep then comes out late.
    pub fn slept(&self) -> Millis {
        let wall = wall();
        // Not the timers' time, which a test may have paused.
        let awake = Millis(self.origin_ms) + self.origin.elapsed().into();
        if wall - awake < SLEEP_MIN { Millis(0) } else { wall - awake }
    }

    /// The start of the current second, counted from this clock's start.
    pub fn start_of_second(&self) -> Instant {
        self.origin
            + Duration::from_secs(instant().saturating_duration_since(self.origin).as_secs())
    }

    /// The time remaining until `at`, or zero if it has passed.
    pub fn until(&self, at: Millis) -> Duration {
        // Add one, because `now` is truncated to milliseconds and a timer must not fire early.
        let millis = (at - self.now()).0;
        if millis < 0 { Duration::ZERO } else { Duration::from_millis(millis as u64 + 1) }
    }
}

/// The current instant on the timers' clock.
pub fn instant() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// The system's wall clock, which can jump. Use it to compare with external timestamps.
pub fn wall() -> Millis {
    Millis(whole_millis(since_epoch()))
}

#[cfg(feature = "simulation")]
thread_local! {
    /// How far the wall clock of each simulated host is ahead. Each host has its own runtime.
    static SKEWS: std::cell::RefCell<std::collections::HashMap<tokio::runtime::Id, Millis>> =
        std::cell::RefCell::default();
}

/// Sets the wall clock of the current simulated host `ahead` of the simulation's.
#[cfg(feature = "simulation")]
pub fn skew(ahead: Millis) {
    SKEWS.with_borrow_mut(|skews| skews.insert(tokio::runtime::Handle::current().id(), ahead));
}

/// The wall clock.
fn since_epoch() -> Duration {
    #[cfg(feature = "simulation")]
    if let Some(simulated) = turmoil::since_epoch() {
        let host = tokio::runtime::Handle::try_current().map(|runtime| runtime.id());
        let skew = host.ok().and_then(|host| SKEWS.with_borrow(|skews| skews.get(&host).copied()));
        let millis = whole_millis(simulated) + skew.map_or(0, |skew| skew.0);
        return Duration::from_millis(millis.unsigned_abs());
    }
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
}

/// A duration in whole milliseconds, saturating at `i64::MAX`.
pub fn whole_millis(duration: Duration) -> i64 {
    Millis::from(duration).0
}

/// Formats a duration as Java does (`PT15S`, `PT0.3S`, `PT1M30S`), for error messages that clients
/// parse (gateway-behaviour §2.1).
pub fn iso_duration(duration: Duration) -> String {
    jiff::fmt::temporal::SpanPrinter::new().unsigned_duration_to_string(&duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_read_as_in_java() {
        for (millis, text) in [
            (0, "PT0S"),
            (300, "PT0.3S"),
            (1_200, "PT1.2S"),
            (15_000, "PT15S"),
            (60_000, "PT1M"),
            (90_001, "PT1M30.001S"),
            (3_600_000, "PT1H"),
            (3_661_500, "PT1H1M1.5S"),
            (172_800_000, "PT48H"),
        ] {
            assert_eq!(iso_duration(Duration::from_millis(millis)), text);
        }
    }

    #[test]
    fn time_until_the_past_is_zero() {
        let clock = Clock::system();
        assert_eq!(clock.until(clock.now() - Millis(5)), Duration::ZERO);
        assert!(clock.until(clock.now() + Millis(60_000)) > Duration::from_secs(59));
    }
}
