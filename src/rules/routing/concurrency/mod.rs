//! An adaptive limit on the commands in flight to a partition (ADR 0009).
//!
//! An overloaded broker rejects incoming commands, except those that complete work.
//! [`Concurrency`], one per connection, learns the leader's capacity from that: the limit shrinks
//! after a window with rejections, grows after any other, and is lifted once the leader has
//! rejected nothing for a while. Latency is ignored, because healthy brokers are sometimes slow.
//! The dispatcher reads the limit from [`Throttle`] and rejects the excess by [`Class`]: polls
//! first, completions never. A leader that does not respond at all is handled by
//! [`health`](super::health).
//!
//! Invariants: nothing is rejected here unless the leader rejects commands; the limit never falls
//! below [`MIN_LIMIT`]; a class is never rejected while a lower one is admitted; only the leader
//! rejects completions; commands that wait for a process to end are not counted, because they cost
//! the leader nothing while they wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use super::health::is_prompt;

pub use beegate_model::Class;
use beegate_model::{CommandKind, Millis};

/// The lowest limit. Some commands must pass to detect that the leader has recovered.
pub const MIN_LIMIT: usize = 8;
/// The period over which feedback is aggregated.
pub const WINDOW: Millis = Millis(100);
/// A limit expires this long after the leader's last rejection.
pub const LIMIT_TTL: Millis = Millis(2_000);
/// One rejection in this many responses does not count as overload.
const TOLERATED: u32 = 20;

/// Whether only the leader may reject a command. Even when overloaded, it accepts job completions,
/// cancellations and deployments (observed on 8.6.0), and job failures (per Camunda's documentation
/// of backpressure). It does reject the rest of [`Class::Completion`], but rejecting those wrongly
/// here would cause work to be done twice.
fn is_exempt(kind: CommandKind) -> bool {
    use CommandKind as Kind;
    Class::of(kind) == Class::Completion
        || matches!(kind, Kind::CancelProcessInstance | Kind::Deploy)
}

/// The leader's reaction to a prompt command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feedback {
    /// The leader accepted it.
    Accepted,
    /// The leader rejected it because it is overloaded.
    Refused,
}

#[derive(Clone, Copy, Debug, Default)]
struct Window {
    started_at: Option<Millis>,
    /// The highest number of commands in flight when one of them ended.
    peak: usize,
    ended: u32,
    refused: u32,
}

/// The estimated capacity of the leader on one connection.
#[derive(Clone, Debug)]
pub struct Concurrency {
    max: usize,
    limit: usize,
    window: Window,
    last_refusal: Millis,
}

impl Concurrency {
    /// Starts without a limit other than `max`.
    pub fn new(max: usize) -> Self {
        Self { max, limit: max, window: Window::default(), last_refusal: Millis(0) }
    }

    /// Records the outcome of a command. `in_flight` includes that command. Returns the new limit
    /// if it changed.
    pub fn record(&mut self, feedback: Feedback, in_flight: usize, now: Millis) -> Option<usize> {
        let window = &mut self.window;
        let began = *window.started_at.get_or_insert(now);
        window.peak = window.peak.max(in_flight);
        window.ended = window.ended.saturating_add(1);
        if feedback == Feedback::Refused {
            window.refused = window.refused.saturating_add(1);
            self.last_refusal = now;
        }
        if now - began < WINDOW {
            return None;
        }
        let over = std::mem::take(window);
        let before = self.limit;
        self.limit = if over.refused > over.ended / TOLERATED {
            (over.peak.min(self.limit) * 3 / 4).max(MIN_LIMIT).min(self.max)
        } else {
            self.limit.saturating_add((self.limit / 32).max(1)).min(self.max)
        };
        (self.limit != before).then_some(self.limit)
    }

    /// Whether the limit is below the maximum.
    pub fn is_limited(&self) -> bool {
        self.limit < self.max
    }

    /// Lifts the limit if the leader has rejected nothing for a while. Returns the new limit if it
    /// changed.
    pub fn expire_limit(&mut self, now: Millis) -> Option<usize> {
        if !self.is_limited() || now < self.last_refusal + LIMIT_TTL {
            return None;
        }
        self.limit = self.max;
        Some(self.limit)
    }
}

/// A partition's limit and current usage. The leader connection writes it, and dispatchers on any
/// thread read it. The fields are independent, so no lock is needed.
#[derive(Debug, Default)]
pub struct Throttle {
    max: usize,
    limit: AtomicUsize,
    in_flight: AtomicUsize,
    lowered: AtomicU64,
    refused: AtomicU64,
}

impl Throttle {
    /// Admits everything while the limit is `max`, which is enforced elsewhere.
    pub fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { max, limit: AtomicUsize::new(max), ..Self::default() })
    }

    /// Sets the limit.
    pub fn set(&self, limit: usize) {
        if self.limit.swap(limit, Relaxed) > limit {
            self.lowered.fetch_add(1, Relaxed);
        }
    }

    /// Admits a command, which counts as in flight until the guard is dropped. Concurrent callers
    /// may exceed the limit by one each.
    ///
    /// # Errors
    /// The limit for this class and lower ones. The rejection is counted.
    pub fn enter(self: &Arc<Self>, kind: CommandKind) -> Result<Option<Entered>, usize> {
        let limit = self.limit();
        let share = Class::of(kind).share(limit);
        if limit < self.max && self.in_flight() >= share && !is_exempt(kind) {
            self.refused.fetch_add(1, Relaxed);
            return Err(share);
        }
        if !is_prompt(kind) {
            return Ok(None);
        }
        self.in_flight.fetch_add(1, Relaxed);
        Ok(Some(Entered(Arc::clone(self))))
    }

    /// Commands in flight.
    pub fn in_flight(&self) -> usize {
        self.in_flight.load(Relaxed)
    }

    /// The limit.
    pub fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    /// How often the limit was lowered, and how many commands were rejected.
    pub fn counts(&self) -> (u64, u64) {
        (self.lowered.load(Relaxed), self.refused.load(Relaxed))
    }
}

/// Counts an admitted command as in flight until dropped.
#[derive(Debug)]
pub struct Entered(Arc<Throttle>);

impl Drop for Entered {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests;
