//! The usage and limits of one client or tenant.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::limits::{Measure, QuotaLimits, Source};
use beegate_model::token_bucket::TokenBucket;

/// The kind of usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// A call that starts work.
    Call,
    /// A poll. Only other polls count against it, because open calls may be waiting for its jobs.
    Poll,
    /// A job stream.
    Stream,
}

/// An exceeded limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exceeded {
    /// The quantity that is limited.
    pub measure: Measure,
    /// The limit.
    pub limit: u32,
    /// The time until capacity is available again, if known.
    pub wait: Option<Duration>,
}

/// The quota state shared by all calls under one name. The fields are independent, so no lock is
/// needed.
#[derive(Debug)]
pub struct Account {
    source: Source,
    name: Box<str>,
    rate: AtomicU32,
    burst: AtomicU32,
    concurrency: AtomicU32,
    streams: AtomicU32,
    bucket: TokenBucket,
    open_calls: AtomicU32,
    open_polls: AtomicU32,
    open_streams: AtomicU32,
    admitted: AtomicU64,
    exempt: AtomicU64,
    refused: [AtomicU64; Measure::ALL.len()],
}

/// A snapshot of an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccountStats {
    /// The limits.
    pub limits: QuotaLimits,
    /// Open calls, including polls.
    pub open_calls: u32,
    /// Open job streams.
    pub open_streams: u32,
    /// Calls and streams admitted.
    pub admitted: u64,
    /// Calls that were exempt from quotas.
    pub exempt: u64,
    /// Calls and streams over a quota, by measure, whether or not they were rejected.
    pub exceeded: [u64; Measure::ALL.len()],
}

impl Account {
    pub(super) fn new(source: Source, name: &str, limits: &QuotaLimits) -> Arc<Self> {
        let account = Self {
            source,
            name: name.into(),
            rate: AtomicU32::new(0),
            burst: AtomicU32::new(0),
            concurrency: AtomicU32::new(0),
            streams: AtomicU32::new(0),
            bucket: TokenBucket::default(),
            open_calls: AtomicU32::new(0),
            open_polls: AtomicU32::new(0),
            open_streams: AtomicU32::new(0),
            admitted: AtomicU64::new(0),
            exempt: AtomicU64::new(0),
            refused: Default::default(),
        };
        account.set_limits(limits);
        Arc::new(account)
    }

    /// The client's or tenant's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The origin of the name.
    pub fn source(&self) -> Source {
        self.source
    }

    /// Whether this is the account for that source and name.
    pub fn belongs_to(&self, source: Source, name: &str) -> bool {
        self.source == source && &*self.name == name
    }

    pub(super) fn set_limits(&self, limits: &QuotaLimits) {
        let rate = self.rate.swap(limits.rate, Relaxed);
        let burst = self.burst.swap(limits.burst, Relaxed);
        if (rate, burst) != (limits.rate, limits.burst) {
            self.bucket.fill();
        }
        self.concurrency.store(limits.concurrency, Relaxed);
        self.streams.store(limits.streams, Relaxed);
    }

    fn limits(&self) -> QuotaLimits {
        QuotaLimits {
            rate: self.rate.load(Relaxed),
            burst: self.burst.load(Relaxed),
            concurrency: self.concurrency.load(Relaxed),
            streams: self.streams.load(Relaxed),
        }
    }

    /// Admits a call or stream, which counts as open until the guard is dropped.
    ///
    /// # Errors
    /// The limit that it would exceed. The rejection is counted, and uses no quota.
    pub fn enter(self: &Arc<Self>, usage: Use, now: Duration) -> Result<Entered, Exceeded> {
        let limits = self.limits();
        let (limit, measure) = match usage {
            Use::Call | Use::Poll => (limits.concurrency, Measure::Concurrency),
            Use::Stream => (limits.streams, Measure::Streams),
        };
        let mut room = limit;
        if usage == Use::Call {
            room = limit.saturating_sub(self.open_polls.load(Relaxed));
        }
        let fits = |open: u32| (limit == 0 || open < room).then(|| open.saturating_add(1));
        if self.open(usage).try_update(Relaxed, Relaxed, fits).is_err() {
            return Err(self.over(Exceeded { measure, limit, wait: None }));
        }
        let entered = Entered { account: Arc::clone(self), usage };
        if limits.rate > 0
            && let Err(wait) = self.bucket.take(limits.call_rate(), now)
        {
            let over = Exceeded { measure: Measure::Rate, limit: limits.rate, wait: Some(wait) };
            return Err(self.over(over));
        }
        self.admitted.fetch_add(1, Relaxed);
        Ok(entered)
    }

    /// Admits a call or stream regardless of the limits, for when quotas are not enforced.
    pub fn enter_anyway(self: &Arc<Self>, usage: Use) -> Entered {
        self.open(usage).fetch_add(1, Relaxed);
        self.admitted.fetch_add(1, Relaxed);
        Entered { account: Arc::clone(self), usage }
    }

    /// Counts a call that is exempt from quotas.
    pub fn exempt(&self) {
        self.exempt.fetch_add(1, Relaxed);
    }

    /// Returns a snapshot.
    pub fn stats(&self) -> AccountStats {
        AccountStats {
            limits: self.limits(),
            open_calls: self.open_calls.load(Relaxed) + self.open_polls.load(Relaxed),
            open_streams: self.open_streams.load(Relaxed),
            admitted: self.admitted.load(Relaxed),
            exempt: self.exempt.load(Relaxed),
            exceeded: std::array::from_fn(|at| {
                self.refused.get(at).map_or(0, |count| count.load(Relaxed))
            }),
        }
    }

    /// Whether the account can be evicted without granting anyone extra quota.
    pub(super) fn is_idle(self: &Arc<Self>, now: Duration) -> bool {
        // Each open call and stream holds a reference.
        Arc::strong_count(self) == 1 && self.bucket.is_full(now)
    }

    fn open(&self, usage: Use) -> &AtomicU32 {
        match usage {
            Use::Call => &self.open_calls,
            Use::Poll => &self.open_polls,
            Use::Stream => &self.open_streams,
        }
    }

    fn over(&self, over: Exceeded) -> Exceeded {
        if let Some(count) = self.refused.get(over.measure as usize) {
            count.fetch_add(1, Relaxed);
        }
        over
    }
}

/// Counts an admitted call or stream as open until dropped.
#[derive(Debug)]
pub struct Entered {
    account: Arc<Account>,
    usage: Use,
}

impl Entered {
    /// Refunds the quota of a call that another limit rejected.
    pub fn undo(self) {
        let limits = self.account.limits();
        if limits.rate > 0 {
            self.account.bucket.put_back(limits.call_rate());
        }
        self.account.admitted.fetch_sub(1, Relaxed);
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.account.open(self.usage).fetch_sub(1, Relaxed);
    }
}
