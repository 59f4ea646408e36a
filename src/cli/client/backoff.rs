//! Repeats calls that a quota or backpressure has refused, and that were therefore not executed,
//! and reads that have met an outage.

use std::cell::Cell;
use std::time::{Duration, Instant};

use crate::error::CallError;
use crate::output::warn;

/// How long one call is repeated.
const WAIT_MAX: Duration = Duration::from_secs(30);
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// How long a client's calls are repeated. By default, they are not.
#[derive(Default)]
pub(crate) struct Backoff {
    limit: Cell<Duration>,
    has_warned: Cell<bool>,
}

impl Backoff {
    /// For a command that makes many calls, and should not stop halfway.
    pub(crate) fn enable(&self) {
        self.limit.set(WAIT_MAX);
    }

    /// Also ends the repetitions that have begun.
    pub(crate) fn disable(&self) {
        self.limit.set(Duration::ZERO);
    }

    /// Makes a call until it is not refused, or until the limit has passed.
    pub(super) async fn repeat<T>(
        &self,
        call: impl AsyncFn() -> Result<T, CallError>,
        is_refused: impl Fn(&Result<T, CallError>) -> bool,
    ) -> Result<T, CallError> {
        let began = Instant::now();
        let mut pause = PAUSE_MIN;
        loop {
            let result = Box::pin(call()).await;
            if !is_refused(&result) {
                return result;
            }
            if began.elapsed() >= self.limit.get() {
                // Otherwise each of thousands of calls could wait as long.
                self.disable();
                return result;
            }
            if !self.has_warned.replace(true) {
                let cause = result.err().map(|error| format!("\n{error}")).unwrap_or_default();
                warn(format!(
                    "calls meet a quota, overload or an outage; continuing more slowly{cause}"
                ));
            }
            tokio::time::sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How often a call is made that would be refused so many times.
    async fn attempts(backoff: &Backoff, refusals: usize) -> usize {
        let made = Cell::new(0);
        let call = async || Ok(made.replace(made.get() + 1) < refusals);
        assert!(backoff.repeat(call, |is_refused| matches!(is_refused, Ok(true))).await.is_ok());
        made.get()
    }

    #[tokio::test]
    async fn calls_are_repeated_until_one_has_been_refused_for_too_long() {
        let backoff = Backoff::default();
        assert_eq!(attempts(&backoff, 2).await, 1);
        backoff.enable();
        assert_eq!(attempts(&backoff, 2).await, 3);
        backoff.limit.set(PAUSE_MIN);
        assert!(attempts(&backoff, 9).await <= 2);
        assert_eq!(attempts(&backoff, 9).await, 1);
    }
}
