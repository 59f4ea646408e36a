//! A counting semaphore that any thread can acquire units from without waiting.
//!
//! While at most half of the units are taken, each thread acquires them in batches and caches the
//! ones it releases, so few calls write shared memory (ADR 0014). The limit is never exceeded, and
//! all caches are reclaimed before a request is rejected. Only units that another thread is moving
//! at that moment still count as used.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed};
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize};

use arc_swap::ArcSwap;
use crossbeam_utils::CachePadded;

use beegate_error::GatewayError;
use beegate_metrics::Local;
use beegate_model::CommandKind;
use beegate_routing::concurrency::Class;

/// What units are acquired for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A call that waits for a process instance to complete, or for the cluster's REST API.
    Waiting,
    /// A call that can be retried when there is capacity again.
    Ordinary,
    /// A call that leads to free capacity or shows that the gateway is alive: polls, health checks.
    Priority,
    /// A job's result. It has priority too, and waits for room, because a refusal repeats the job.
    JobResult,
}

impl Purpose {
    /// The purpose of a command.
    #[must_use]
    pub fn of(kind: CommandKind) -> Self {
        match kind {
            CommandKind::CreateProcessInstanceWithResult => Self::Waiting,
            _ if Class::of(kind) == Class::Completion => Self::JobResult,
            _ => Self::Ordinary,
        }
    }

    /// How many units of `limit` it must leave for other purposes.
    const fn reserved(self, limit: usize) -> usize {
        match self {
            Self::Waiting => limit / 2,
            Self::Ordinary => limit / RESERVE,
            Self::Priority | Self::JobResult => 0,
        }
    }
}

/// One part in this many of a limit is reserved for [`Purpose::Priority`].
const RESERVE: usize = 8;
/// Batches per limit and cache. A cache holds at most two, so all caches together hold a quarter of
/// the limit.
const BATCHES: usize = 8;

/// A limited number of units. Cheap to clone; clones share the count.
#[derive(Clone, Debug)]
pub struct Budget {
    handle: Local<Handle>,
}

#[derive(Debug)]
struct Handle {
    pool: Arc<Pool>,
    cache: Option<Local<AtomicUsize>>,
}

#[derive(Debug)]
struct Pool {
    key: &'static str,
    unit: &'static str,
    /// Shared by all budgets with this key.
    limit: Arc<AtomicUsize>,
    /// Whether a part of the limit is reserved for [`Purpose::Priority`].
    reserves: bool,
    caches: ArcSwap<Vec<Local<AtomicUsize>>>,
    /// The batch size is the limit shifted right by this many bits.
    batch_shift: AtomicU32,
    refused: AtomicU64,
    /// Units in use or in a cache.
    taken: CachePadded<AtomicUsize>,
}

/// The usage of a limit, for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitUsage {
    /// Its configuration key.
    pub key: &'static str,
    /// The total number of units.
    pub limit: usize,
    /// Units in use.
    pub used: usize,
    /// How many requests it has rejected.
    pub refused: u64,
}

impl Budget {
    /// Creates a budget of `limit` units. `key` is the limit's configuration key.
    #[must_use]
    pub fn new(key: &'static str, unit: &'static str, limit: usize) -> Self {
        Self::of(key, unit, Arc::new(limit.into()), false)
    }

    /// Creates a budget with a reserve for [`Purpose::Priority`]. Other budgets may share `limit`.
    #[must_use]
    pub fn with_reserve(key: &'static str, unit: &'static str, limit: Arc<AtomicUsize>) -> Self {
        Self::of(key, unit, limit, true)
    }

    fn of(key: &'static str, unit: &'static str, limit: Arc<AtomicUsize>, reserves: bool) -> Self {
        let (caches, batch_shift, refused, taken) = Default::default();
        let pool =
            Arc::new(Pool { key, unit, limit, reserves, caches, batch_shift, refused, taken });
        Self { handle: Arc::new(Handle { pool, cache: None }.into()) }
    }

    /// Returns a handle to this budget with a new cache, for one thread. The cache is never
    /// removed.
    #[must_use]
    pub fn with_cache(&self) -> Self {
        let (pool, cache) = (Arc::clone(&self.handle.pool), Local::default());
        let others = pool.caches.rcu(|all| [all.as_slice(), std::slice::from_ref(&cache)].concat());
        let batches = BATCHES * (others.len() + 1);
        pool.batch_shift.fetch_max(batches.next_power_of_two().ilog2(), Relaxed);
        Self { handle: Arc::new(Handle { pool, cache: Some(cache) }.into()) }
    }

    /// Acquires units until the permit is dropped.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if too few are left.
    pub fn take(&self, units: usize, purpose: Purpose) -> Result<Permit, GatewayError> {
        self.claim(units, purpose)?;
        Ok(Permit { budget: self.clone(), units })
    }

    /// Like [`Self::take`], even above the limit.
    pub fn take_always(&self, units: usize) -> Permit {
        self.claim_always(units);
        Permit { budget: self.clone(), units }
    }

    /// Acquires units until [`Self::release`] is called.
    pub fn claim(&self, units: usize, purpose: Purpose) -> Result<(), GatewayError> {
        let (pool, limit) = (&self.handle.pool, self.limit());
        let reserve = if pool.reserves { purpose.reserved(limit) } else { 0 };
        let max = limit - reserve;
        if self.take_from_cache(units, max) || pool.take(units, max).is_ok() {
            return Ok(());
        }
        pool.reclaim_caches();
        pool.take(units, max).map_err(|used| pool.refusal(used, units, reserve, purpose))
    }

    /// Acquires units even above the limit, for work that the gateway must do, such as returning
    /// jobs.
    pub fn claim_always(&self, units: usize) {
        if !self.take_from_cache(units, usize::MAX) {
            self.handle.pool.taken.fetch_add(units, AcqRel);
        }
    }

    /// Succeeds only while at most `max` units are taken. Refills a cache that has too few.
    fn take_from_cache(&self, units: usize, max: usize) -> bool {
        let Handle { pool, cache: Some(cache) } = &**self.handle else { return false };
        let less = |have: usize| have.checked_sub(units);
        if pool.taken.load(Acquire) <= max && cache.fetch_update(AcqRel, Acquire, less).is_ok() {
            return true;
        }
        let batch = pool.batch();
        let filled = batch > 0 && pool.take(units.saturating_add(batch), self.limit() / 2).is_ok();
        if filled {
            cache.fetch_add(batch, AcqRel);
        }
        filled
    }

    pub fn release(&self, units: usize) {
        let Handle { pool, cache } = &**self.handle;
        let batch = pool.batch();
        let surplus = match cache {
            Some(cache) if batch > 0 => {
                let retained =
                    |have: usize| if have + units > 2 * batch { batch } else { have + units };
                let (Ok(had) | Err(had)) =
                    cache.fetch_update(AcqRel, Acquire, |have| Some(retained(have)));
                had + units - retained(had)
            }
            _ => units,
        };
        if surplus > 0 {
            pool.taken.fetch_sub(surplus, AcqRel);
        }
    }

    /// Units in use. While other threads acquire and release, it may be too high but never too low.
    #[must_use]
    pub fn used(&self) -> usize {
        self.handle.pool.reclaim_caches();
        self.handle.pool.taken.load(Acquire)
    }

    /// The limit.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.handle.pool.limit.load(Relaxed)
    }

    /// Changes the limit of all budgets that share it. Units in use above it stay acquired.
    pub fn set_limit(&self, limit: usize) {
        self.handle.pool.limit.store(limit, Relaxed);
    }

    pub fn snapshot(&self) -> LimitUsage {
        let Pool { key, ref refused, .. } = *self.handle.pool;
        LimitUsage { key, limit: self.limit(), used: self.used(), refused: refused.load(Relaxed) }
    }
}

impl Pool {
    /// Takes units if the total stays at or below `max`. Otherwise returns the current total.
    fn take(&self, units: usize, max: usize) -> Result<(), usize> {
        let fits = |taken: usize| taken.checked_add(units).filter(|&sum| sum <= max);
        self.taken.fetch_update(AcqRel, Acquire, fits).map(drop)
    }

    /// How many units refill a cache; zero while more than half are taken.
    fn batch(&self) -> usize {
        let limit = self.limit.load(Relaxed);
        if self.taken.load(Acquire) > limit / 2 {
            0
        } else {
            limit >> self.batch_shift.load(Relaxed)
        }
    }

    fn reclaim_caches(&self) {
        // Under overload all caches are empty, so this only reads.
        for cache in self.caches.load().iter().filter(|cache| cache.load(Acquire) > 0) {
            self.taken.fetch_sub(cache.swap(0, AcqRel), AcqRel);
        }
    }

    #[cold]
    fn refusal(&self, used: usize, units: usize, reserve: usize, purpose: Purpose) -> GatewayError {
        self.refused.fetch_add(1, Relaxed);
        let (limit, unit) = (self.limit.load(Relaxed), self.unit);
        let mut detail = format!("{used} of {limit} {unit} in use, {units} more requested");
        if reserve > 0 {
            let others = match purpose {
                Purpose::Waiting => "calls that do not await a result",
                _ => "workers",
            };
            detail += &format!(", {reserve} reserved for {others}");
        }
        GatewayError::Overloaded { limit: self.key, detail }
    }
}

/// Units of a budget, released on drop.
#[derive(Debug)]
pub struct Permit {
    budget: Budget,
    units: usize,
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.budget.release(self.units);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn with_caches(limit: usize, threads: usize) -> Vec<Budget> {
        let budget = Budget::with_reserve("limit", "units", Arc::new(limit.into()));
        (0..threads).map(|_| budget.with_cache()).collect()
    }

    #[test]
    fn cached_units_do_not_touch_the_shared_count() {
        let [budget, _other] = &with_caches(8192, 2)[..] else { panic!("two budgets") };
        let taken = || budget.handle.pool.taken.load(Acquire);
        drop(budget.take(1, Purpose::Ordinary).unwrap());
        let before = taken();
        let burst: Vec<_> = (0..100).map(|_| budget.take(1, Purpose::Ordinary).unwrap()).collect();
        assert_eq!(taken(), before);
        drop(burst);
        assert_eq!((taken(), budget.used()), (before, 0));
    }

    #[test]
    fn threads_never_hold_more_than_the_limit_and_lose_nothing() {
        const LIMIT: usize = 1_000;
        let (budgets, held) = (with_caches(LIMIT, 4), AtomicUsize::new(0));
        std::thread::scope(|scope| {
            for budget in &budgets {
                scope.spawn(|| {
                    for wanted in (0..500).map(|round| round * 37 % 700) {
                        let takes =
                            (0..wanted).map_while(|_| budget.take(2, Purpose::Priority).ok());
                        let counted =
                            takes.inspect(|_| assert!(held.fetch_add(2, AcqRel) + 2 <= LIMIT));
                        let permits: Vec<_> = counted.collect();
                        assert!(budget.used() >= 2 * permits.len());
                        held.fetch_sub(2 * permits.len(), AcqRel);
                    }
                });
            }
        });
        assert_eq!(budgets[0].used(), 0);
    }

    #[derive(Clone, Debug)]
    enum Step {
        Take(usize, usize, Purpose),
        Release(prop::sample::Index),
        SetLimit(usize),
    }

    fn step() -> impl Strategy<Value = Step> {
        let purpose =
            prop::sample::select(&[Purpose::Waiting, Purpose::Ordinary, Purpose::Priority][..]);
        prop_oneof![
            20 => (0..3_usize, 0..60_usize, purpose).prop_map(|(a, b, c)| Step::Take(a, b, c)),
            14 => any::<prop::sample::Index>().prop_map(Step::Release),
            1 => (1..2_000_usize).prop_map(Step::SetLimit),
        ]
    }

    proptest! {
        #[test]
        fn caches_change_no_decision(steps in prop::collection::vec(step(), 0..300)) {
            let (budgets, mut held) = (with_caches(1_000, 3), Vec::<Permit>::new());
            for step in steps {
                let (used, limit) = (held.iter().map(|one| one.units).sum::<usize>(), budgets[0].limit());
                match step {
                    Step::Take(thread, units, purpose) => {
                        let permit = budgets[thread].take(units, purpose);
                        prop_assert_eq!(permit.is_ok(), used + units <= limit - purpose.reserved(limit));
                        held.extend(permit);
                    }
                    Step::Release(_) if held.is_empty() => {}
                    Step::Release(which) => drop(held.swap_remove(which.index(held.len()))),
                    Step::SetLimit(limit) => budgets[0].set_limit(limit),
                }
            }
            prop_assert_eq!(budgets[0].used(), held.iter().map(|one| one.units).sum::<usize>());
        }
    }
}
