//! What one name uses and may use. Shared by all who act under the name; each field stands for
//! itself, so nothing is locked.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::bucket::Bucket;
use super::{Measure, QuotaLimits, Source};

/// What somebody wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// A call that begins work, or waits for some.
    Call,
    /// A job stream.
    Stream,
}

/// Why it would be too much.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exceeded {
    /// What is exceeded.
    pub measure: Measure,
    /// What it is limited to.
    pub limit: u32,
    /// When there is room again, where that is known.
    pub wait: Option<Duration>,
}

/// See the module.
#[derive(Debug)]
pub struct Account {
    source: Source,
    name: Box<str>,
    rate: AtomicU32,
    burst: AtomicU32,
    concurrency: AtomicU32,
    streams: AtomicU32,
    bucket: Bucket,
    open_calls: AtomicU32,
    open_streams: AtomicU32,
    admitted: AtomicU64,
    exempt: AtomicU64,
    refused: [AtomicU64; Measure::ALL.len()],
}

/// An account in numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccountStats {
    /// What it may use.
    pub terms: QuotaLimits,
    /// Open calls.
    pub open_calls: u32,
    /// Open job streams.
    pub open_streams: u32,
    /// Calls and streams let in.
    pub admitted: u64,
    /// Calls that no quota holds for.
    pub exempt: u64,
    /// What was over a quota, by measure, whether or not it was refused.
    pub over: [u64; Measure::ALL.len()],
}

impl Account {
    pub(super) fn new(source: Source, name: &str, terms: &QuotaLimits) -> Arc<Self> {
        let account = Self {
            source,
            name: name.into(),
            rate: AtomicU32::new(0),
            burst: AtomicU32::new(0),
            concurrency: AtomicU32::new(0),
            streams: AtomicU32::new(0),
            bucket: Bucket::default(),
            open_calls: AtomicU32::new(0),
            open_streams: AtomicU32::new(0),
            admitted: AtomicU64::new(0),
            exempt: AtomicU64::new(0),
            refused: Default::default(),
        };
        account.set_terms(terms);
        Arc::new(account)
    }

    /// Whose it is.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Where the name is from.
    #[must_use]
    pub fn source(&self) -> Source {
        self.source
    }

    /// Whether it is this one's.
    #[must_use]
    pub fn belongs_to(&self, source: Source, name: &str) -> bool {
        self.source == source && &*self.name == name
    }

    pub(super) fn set_terms(&self, terms: &QuotaLimits) {
        let (rate, burst) =
            (self.rate.swap(terms.rate, Relaxed), self.burst.swap(terms.burst, Relaxed));
        if (rate, burst) != (terms.rate, terms.burst) {
            self.bucket.fill();
        }
        self.concurrency.store(terms.concurrency, Relaxed);
        self.streams.store(terms.streams, Relaxed);
    }

    fn terms(&self) -> QuotaLimits {
        QuotaLimits {
            rate: self.rate.load(Relaxed),
            burst: self.burst.load(Relaxed),
            concurrency: self.concurrency.load(Relaxed),
            streams: self.streams.load(Relaxed),
        }
    }

    /// Lets one more in, until what is returned is dropped.
    ///
    /// # Errors
    /// What would be too much; it is counted, and nothing is used up.
    pub fn enter(self: &Arc<Self>, what: Use, now: Duration) -> Result<Entered, Exceeded> {
        let terms = self.terms();
        let (limit, measure) = match what {
            Use::Call => (terms.concurrency, Measure::Concurrency),
            Use::Stream => (terms.streams, Measure::Streams),
        };
        let fits = |open: u32| (limit == 0 || open < limit).then(|| open.saturating_add(1));
        if self.open(what).fetch_update(Relaxed, Relaxed, fits).is_err() {
            return Err(self.over(Exceeded { measure, limit, wait: None }));
        }
        let entered = Entered { account: Arc::clone(self), what };
        if terms.rate > 0
            && let Err(wait) = self.bucket.take(&terms, now)
        {
            let over = Exceeded { measure: Measure::Rate, limit: terms.rate, wait: Some(wait) };
            return Err(self.over(over));
        }
        self.admitted.fetch_add(1, Relaxed);
        Ok(entered)
    }

    /// Lets one more in although it is too much: quotas are only tried out.
    #[must_use]
    pub fn enter_anyway(self: &Arc<Self>, what: Use) -> Entered {
        self.open(what).fetch_add(1, Relaxed);
        self.admitted.fetch_add(1, Relaxed);
        Entered { account: Arc::clone(self), what }
    }

    /// Counts a call that no quota holds for.
    pub fn exempt(&self) {
        self.exempt.fetch_add(1, Relaxed);
    }

    /// The numbers now.
    #[must_use]
    pub fn stats(&self) -> AccountStats {
        AccountStats {
            terms: self.terms(),
            open_calls: self.open_calls.load(Relaxed),
            open_streams: self.open_streams.load(Relaxed),
            admitted: self.admitted.load(Relaxed),
            exempt: self.exempt.load(Relaxed),
            over: std::array::from_fn(|at| {
                self.refused.get(at).map_or(0, |count| count.load(Relaxed))
            }),
        }
    }

    /// Whether forgetting it would let nobody use more.
    pub(super) fn is_idle(self: &Arc<Self>, now: Duration) -> bool {
        let open = self.open_calls.load(Relaxed) > 0 || self.open_streams.load(Relaxed) > 0;
        Arc::strong_count(self) == 1 && !open && self.bucket.is_full(now)
    }

    fn open(&self, what: Use) -> &AtomicU32 {
        match what {
            Use::Call => &self.open_calls,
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

/// A call or stream that was let in, until it ends.
#[derive(Debug)]
pub struct Entered {
    account: Arc<Account>,
    what: Use,
}

impl Entered {
    /// It was in vain: somebody else refused it. It uses nothing up.
    pub fn undo(self) {
        let terms = self.account.terms();
        if terms.rate > 0 {
            self.account.bucket.put_back(&terms);
        }
        self.account.admitted.fetch_sub(1, Relaxed);
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.account.open(self.what).fetch_sub(1, Relaxed);
    }
}
