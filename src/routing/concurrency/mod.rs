//! How many commands a partition is given at once, learnt from how its leader takes them, and who
//! gives way first when that is not enough.
//!
//! A broker that has too much to do refuses commands as they come, all but those that end work.
//! [`Concurrency`], one per connection, therefore learns what the leader takes: less after a stretch in
//! which it refused, more after any other, and everything once it has refused nothing for a while. How
//! long answers take says nothing: brokers that are fine are slow at times. The dispatcher reads the result in [`Throttle`] and refuses by [`Class`] what is over it:
//! polls first, and never what ends work. A leader that does not answer at all is the business of
//! [`health`](super::health).
//! Why so: ADR 0009.
//!
//! Invariants: unless the leader refuses, nothing is refused here; the limit never falls below [`LEAST`]; a
//! class is never refused while a lower one is admitted; what ends work is left to the leader; commands
//! that take long by nature are not counted, for they cost the leader nothing while they wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use super::health::is_prompt;

pub use beegate_model::Class;
use beegate_model::{CommandKind, Millis};

/// A limit never falls below this: somebody has to find out that the leader recovered.
pub const LEAST: usize = 8;
/// Signs are weighed together over this long.
pub const STRETCH: Millis = Millis(100);
/// A limit is forgotten so long after the leader's last refusal.
pub const FORGOTTEN: Millis = Millis(2_000);
/// One refusal among so many is no overload.
const TOLERATED: u32 = 20;

/// Whether only the leader may refuse a command: however much it has to do, it takes completions of jobs,
/// cancellations and deployments (seen of 8.6.0), and failures of
/// jobs (Camunda's documentation of back-pressure).
/// The rest of [`Class::Completion`] it does refuse, but a wrong guess of ours would have work done twice.
fn is_left_to_the_leader(kind: CommandKind) -> bool {
    use CommandKind as Kind;
    Class::of(kind) == Class::Completion
        || matches!(kind, Kind::CancelProcessInstance | Kind::Deploy)
}

/// What the leader made of a prompt command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feedback {
    /// It took it.
    Accepted,
    /// It refused it because it has too much to do.
    Refused,
}

#[derive(Clone, Copy, Debug, Default)]
struct Stretch {
    began: Option<Millis>,
    /// Most commands that were in flight at the end of one.
    peak: usize,
    ended: u32,
    refused: u32,
}

/// What is known of the leader at the other end of one connection.
#[derive(Clone, Debug)]
pub struct Concurrency {
    most: usize,
    limit: usize,
    stretch: Stretch,
    last_refusal: Millis,
}

impl Concurrency {
    /// Nothing is known: up to `most` commands at once.
    #[must_use]
    pub fn new(most: usize) -> Self {
        Self { most, limit: most, stretch: Stretch::default(), last_refusal: Millis(0) }
    }

    /// Takes note of a command that ended while `in_flight` were, itself included. The new limit, if
    /// there is one.
    pub fn record(&mut self, sign: Feedback, in_flight: usize, now: Millis) -> Option<usize> {
        let stretch = &mut self.stretch;
        let began = *stretch.began.get_or_insert(now);
        stretch.peak = stretch.peak.max(in_flight);
        stretch.ended = stretch.ended.saturating_add(1);
        if sign == Feedback::Refused {
            stretch.refused = stretch.refused.saturating_add(1);
            self.last_refusal = now;
        }
        if now - began < STRETCH {
            return None;
        }
        let over = std::mem::take(stretch);
        let before = self.limit;
        self.limit = if over.refused > over.ended / TOLERATED {
            (over.peak.min(self.limit) * 3 / 4).max(LEAST).min(self.most)
        } else {
            self.limit.saturating_add((self.limit / 32).max(1)).min(self.most)
        };
        (self.limit != before).then_some(self.limit)
    }

    /// Whether the leader takes less than it may be given.
    #[must_use]
    pub fn limits(&self) -> bool {
        self.limit < self.most
    }

    /// Forgets the limit when the leader has refused nothing for a while. The new one, if there was.
    pub fn expire_limit(&mut self, now: Millis) -> Option<usize> {
        if !self.limits() || now < self.last_refusal + FORGOTTEN {
            return None;
        }
        self.limit = self.most;
        Some(self.limit)
    }
}

/// A partition's limit and what is in use of it. Set by the leader connection, read by dispatchers, perhaps
/// on other threads; each field stands for itself, so nothing is locked.
#[derive(Debug)]
pub struct Throttle {
    most: usize,
    limit: AtomicUsize,
    in_flight: AtomicUsize,
    lowered: AtomicU64,
    refused: AtomicU64,
}

impl Throttle {
    /// Lets everything through while the limit is `most`: that is for others to refuse.
    #[must_use]
    pub fn new(most: usize) -> Arc<Self> {
        Arc::new(Self { most, limit: AtomicUsize::new(most), ..Self::default() })
    }

    /// Sets the limit.
    pub fn set(&self, limit: usize) {
        if self.limit.swap(limit, Relaxed) > limit {
            self.lowered.fetch_add(1, Relaxed);
        }
    }

    /// Lets one more command through. It counts as in flight until what is returned is dropped. Threads
    /// that do this at the same time may go over the limit by one each.
    ///
    /// # Errors
    /// How many of this class and lower ones are let through at once; the refusal is counted.
    pub fn enter(self: &Arc<Self>, kind: CommandKind) -> Result<Option<Entered>, usize> {
        let limit = self.limit();
        let share = Class::of(kind).share(limit);
        if limit < self.most && self.in_flight() >= share && !is_left_to_the_leader(kind) {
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
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.in_flight.load(Relaxed)
    }

    /// The limit.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    /// How often it was lowered, and how often a command was refused.
    #[must_use]
    pub fn counts(&self) -> (u64, u64) {
        (self.lowered.load(Relaxed), self.refused.load(Relaxed))
    }
}

impl Default for Throttle {
    /// Lets everything through, whatever is learnt.
    fn default() -> Self {
        let zero = || AtomicU64::new(0);
        let (limit, in_flight) = (AtomicUsize::new(usize::MAX), AtomicUsize::new(0));
        Self { most: usize::MAX, limit, in_flight, lowered: zero(), refused: zero() }
    }
}

/// A command that was let through, until it ends.
#[derive(Debug)]
pub struct Entered(Arc<Throttle>);

impl Drop for Entered {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests;
