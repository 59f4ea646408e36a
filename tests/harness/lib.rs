//! Test helpers shared by all crates.
//!
//! Modules with heavy dependencies are behind cargo features.

#[cfg(feature = "broker")]
pub mod broker;
#[cfg(feature = "certificates")]
pub mod certificates;
pub mod events;
mod hex;
#[cfg(feature = "process")]
pub mod metrics;
#[cfg(feature = "mock")]
pub mod mock;
pub mod models;
#[cfg(feature = "openapi")]
pub mod openapi;
pub mod page;
pub mod panics;
pub mod ports;
#[cfg(feature = "process")]
pub mod process;
pub mod raw;
#[cfg(feature = "tokens")]
pub mod tokens;
#[cfg(feature = "views")]
pub mod views;
#[cfg(feature = "process")]
pub mod web;

use std::time::{Duration, Instant};

pub use hex::{hex, unhex};

/// An upper bound for any expected event, even on a busy machine.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Raises the soft limit on open files, which is too low for the servers of concurrent tests.
pub fn raise_file_limit() {
    rlimit::increase_nofile_limit(u64::MAX).expect("the limit on open files is raised");
}

/// Waits until a condition holds.
pub async fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let mut retry = Retry::default();
    while !condition() {
        retry.pause(what).await;
    }
}

/// Awaits a future with a timeout, so that a test fails instead of hanging.
pub async fn soon<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(TEST_TIMEOUT, future).await.expect("timed out")
}

/// Backoff for a loop that polls until it gets the expected result.
#[derive(Debug, Default)]
pub struct Retry {
    since: Option<Instant>,
}

impl Retry {
    /// Waits before the next attempt, with increasing delays. Fails the test after [`TEST_TIMEOUT`].
    pub async fn pause(&mut self, what: &str) {
        let waited = self.since.get_or_insert_with(Instant::now).elapsed();
        assert!(waited < TEST_TIMEOUT, "after {waited:?}: {what}");
        let pause = (waited / 8).clamp(Duration::from_millis(2), Duration::from_millis(100));
        tokio::time::sleep(pause).await;
    }
}
