//! The broker's time, which whoever tests processes may move.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use beegate_model::Millis;
use beegate_runtime::clock::Clock;

/// Milliseconds since the beginning of 2024: where numbers begin that have to be greater after each start.
#[must_use]
pub fn since_2024(now: Millis) -> u64 {
    const YEAR_2024: i64 = 1_704_067_200_000;
    u64::try_from(now.0 - YEAR_2024).unwrap_or_default()
}

/// No time that anybody stops the clock at.
const RUNS: i64 = i64::MIN;
/// While the clock stands, what is not due yet is looked at again after this.
const STANDING: Duration = Duration::from_secs(3600);

/// A clock that can be moved. Copies tell the same time.
#[derive(Clone, Debug)]
pub struct Time {
    clock: Clock,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    ahead: AtomicI64,
    stands_at: AtomicI64,
}

impl Time {
    /// The system's.
    #[must_use]
    pub fn system() -> Self {
        let shared = Shared { ahead: AtomicI64::new(0), stands_at: AtomicI64::new(RUNS) };
        Self { clock: Clock::system(), shared: Arc::new(shared) }
    }

    /// Milliseconds since the Unix epoch.
    #[must_use]
    pub fn now(&self) -> Millis {
        match self.shared.stands_at.load(Ordering::Relaxed) {
            RUNS => self.clock.now() + Millis(self.shared.ahead.load(Ordering::Relaxed)),
            at => Millis(at),
        }
    }

    /// How long it is until `at`; zero when it has passed.
    #[must_use]
    pub fn until(&self, at: Millis) -> Duration {
        match self.shared.stands_at.load(Ordering::Relaxed) {
            RUNS => self
                .clock
                .until(Millis(at.0.saturating_sub(self.shared.ahead.load(Ordering::Relaxed)))),
            now if at.0 <= now => Duration::ZERO,
            _ => STANDING,
        }
    }

    /// Moves it on, whether it runs or stands.
    pub fn add(&self, millis: i64) {
        let shared = &self.shared;
        match shared.stands_at.load(Ordering::Relaxed) {
            RUNS => drop(shared.ahead.fetch_add(millis, Ordering::Relaxed)),
            at => shared.stands_at.store(at.saturating_add(millis), Ordering::Relaxed),
        }
    }

    /// Stops it.
    pub fn pin(&self, at: Millis) {
        self.shared.stands_at.store(at.0, Ordering::Relaxed);
    }

    /// Lets it be the system's again.
    pub fn reset(&self) {
        self.shared.stands_at.store(RUNS, Ordering::Relaxed);
        self.shared.ahead.store(0, Ordering::Relaxed);
    }
}
