//! What the tests of all crates share: how they wait, and where they listen.

pub mod ports;

use std::time::{Duration, Instant};

/// Longer than anything takes that is expected to happen, on a machine that is busy.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// Waits until something is so.
pub async fn eventually(what: &str, mut is_so: impl FnMut() -> bool) {
    let mut retry = Retry::default();
    while !is_so() {
        retry.pause(what).await;
    }
}

/// Fails the test instead of hanging it.
pub async fn soon<F: Future>(coming: F) -> F::Output {
    tokio::time::timeout(PATIENCE, coming).await.expect("it comes in time")
}

/// For a loop that asks until it gets the right answer.
#[derive(Debug, Default)]
pub struct Retry {
    since: Option<Instant>,
}

impl Retry {
    /// Waits before the next attempt, the longer the more have failed. After [`PATIENCE`] it fails the test.
    pub async fn pause(&mut self, what: &str) {
        let waited = self.since.get_or_insert_with(Instant::now).elapsed();
        assert!(waited < PATIENCE, "after {PATIENCE:?}: {what}");
        let pause = (waited / 20).clamp(Duration::from_millis(2), Duration::from_millis(50));
        tokio::time::sleep(pause).await;
    }
}
