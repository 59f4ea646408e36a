//! A counting semaphore with thresholds, which any thread can use. It enforces a [`Limit`].
//!
//! While at most half of the units are taken, each thread acquires them in batches and caches the
//! ones it releases, so few calls write shared memory (ADR 0014). The limit is never exceeded, and
//! all caches are reclaimed before a request is rejected. Only units that another thread is moving
//! at that moment still count as used.

use std::fmt::Display;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed, SeqCst};
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, fence};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use crossbeam_utils::CachePadded;
use tokio::sync::{Mutex, Notify};

use beegate_error::limit::{Scope, Unit};
use beegate_error::{GatewayError, Limit};
use beegate_metrics::Local;
use beegate_model::{Class, CommandKind};
use beegate_routing::failures::{Cause, Failures};
use beegate_runtime::clock::Clock;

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
    pub fn of(kind: CommandKind) -> Self {
        match kind {
            CommandKind::CreateProcessInstanceWithResult => Self::Waiting,
            // Commands that wait for a listener can fill a partition, and only a poll ends their wait.
            CommandKind::ActivateJobs => Self::Priority,
            _ if Class::of(kind) == Class::Completion => Self::JobResult,
            _ => Self::Ordinary,
        }
    }
}

/// The largest payload that counts as small, unless its budget is tiny.
const SMALL_BYTES: usize = 16 << 10;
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

/// Shared by all budgets of one limit.
#[derive(Debug)]
struct Meter {
    of: Limit,
    limit: AtomicUsize,
    refused: AtomicU64,
    waiting: AtomicUsize,
    failures: OnceLock<(Arc<Failures>, Clock)>,
}

#[derive(Debug)]
struct Pool {
    meter: Arc<Meter>,
    caches: ArcSwap<Vec<Local<AtomicUsize>>>,
    /// The batch size is the limit shifted right by this many bits.
    batch_shift: AtomicU32,
    /// Waiters queue for this lock, so that a release wakes only the oldest.
    turn: Mutex<()>,
    released: Notify,
    /// Units in use or in a cache.
    taken: CachePadded<AtomicUsize>,
}

/// The usage of a limit, for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitUsage {
    /// Its name, which begins with its configuration key.
    pub key: &'static str,
    /// The total number of units.
    pub limit: usize,
    /// Whether all calls share it. Otherwise `used` is unknown.
    pub is_shared: bool,
    /// Units in use.
    pub used: usize,
    /// How many calls wait for room.
    pub waiting: usize,
    /// How many calls it has made fail.
    pub refused: u64,
    /// Whether calls wait, or an ordinary one might find no room.
    pub is_reached: bool,
}

impl Budget {
    /// Creates a budget of `limit` units.
    pub fn new(of: Limit, limit: usize) -> Self {
        let (refused, waiting, failures) = Default::default();
        Self::with(Arc::new(Meter { of, limit: limit.into(), refused, waiting, failures }))
    }

    /// Creates a budget with the same limit and metrics, and a count of its own.
    pub fn another(&self) -> Self {
        Self::with(Arc::clone(self.meter()))
    }

    fn with(meter: Arc<Meter>) -> Self {
        let (caches, batch_shift, turn, released, taken) = Default::default();
        let pool = Arc::new(Pool { meter, caches, batch_shift, turn, released, taken });
        Self { handle: Arc::new(Handle { pool, cache: None }.into()) }
    }

    fn meter(&self) -> &Arc<Meter> {
        &self.handle.pool.meter
    }

    /// Returns a handle to this budget with a new cache, for one thread. The cache is never
    /// removed.
    pub fn with_cache(&self) -> Self {
        let pool = Arc::clone(&self.handle.pool);
        let cache = Local::default();
        let others = pool.caches.rcu(|all| [all.as_slice(), std::slice::from_ref(&cache)].concat());
        let batches = BATCHES * (others.len() + 1);
        pool.batch_shift.fetch_max(batches.next_power_of_two().ilog2(), Relaxed);
        Self { handle: Arc::new(Handle { pool, cache: Some(cache) }.into()) }
    }

    /// Whether a payload of this size may use the reserve.
    pub fn is_small(&self, bytes: usize) -> bool {
        bytes <= SMALL_BYTES.min(self.limit() / 64)
    }

    /// The usage up to which a call of this size is admitted. A full gateway regains capacity only
    /// when work completes, so workers come first, and calls that wait for them last.
    fn threshold(&self, size: usize, purpose: Purpose) -> usize {
        let limit = self.limit();
        let reserve = match (self.meter().of.row().unit, purpose) {
            (Unit::Other, _) => 0,
            (Unit::Bytes, _) if self.is_small(size) => match purpose {
                Purpose::Waiting => limit / 16,
                Purpose::Ordinary => limit / 32,
                Purpose::Priority | Purpose::JobResult => 0,
            },
            (_, Purpose::Waiting) => limit / 2,
            (Unit::Bytes, _) | (_, Purpose::Ordinary) => limit / 8,
            (Unit::Commands, _) => 0,
        };
        limit - reserve
    }

    /// The units that are left for calls of this size.
    pub fn free(&self, size: usize, purpose: Purpose) -> usize {
        self.threshold(size, purpose).saturating_sub(self.used())
    }

    /// Acquires units until the permit is dropped.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if too few are left. It is not counted, because the call may
    /// still wait or go elsewhere.
    pub fn take(&self, units: usize, purpose: Purpose) -> Result<Permit, GatewayError> {
        self.claim(units, units, purpose)?;
        Ok(Permit { budget: self.clone(), units })
    }

    /// Like [`Self::take`], for something that gets no second attempt.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`], which is counted.
    pub fn admit(&self, units: usize) -> Result<Permit, GatewayError> {
        self.take(units, Purpose::Priority).inspect_err(|error| self.count_refusal(error))
    }

    /// Like [`Self::take`], even above the limit.
    #[must_use]
    pub fn take_always(&self, units: usize) -> Permit {
        self.claim_always(units);
        Permit { budget: self.clone(), units }
    }

    /// Acquires units of a call that has `size` in all, until [`Self::release`] is called.
    pub(crate) fn claim(
        &self,
        units: usize,
        size: usize,
        purpose: Purpose,
    ) -> Result<(), GatewayError> {
        // While half of the units are free, no threshold matters.
        if self.take_from_cache(units, self.limit() / 2) {
            return Ok(());
        }
        let pool = &self.handle.pool;
        let max = self.threshold(size, purpose);
        if pool.take(units, max).is_ok() {
            return Ok(());
        }
        pool.reclaim_caches();
        pool.take(units, max).map_err(|used| pool.meter.refusal(used, units, max, purpose))
    }

    /// Acquires units even above the limit, for work that the gateway must do, such as returning
    /// jobs.
    pub(crate) fn claim_always(&self, units: usize) {
        if !self.take_from_cache(units, usize::MAX) {
            self.handle.pool.taken.fetch_add(units, AcqRel);
        }
    }

    /// Succeeds only while at most `max` units are taken. Refills a cache that has too few.
    fn take_from_cache(&self, units: usize, max: usize) -> bool {
        let Handle { pool, cache: Some(cache) } = &**self.handle else { return false };
        let less = |have: usize| have.checked_sub(units);
        if pool.taken.load(Acquire) <= max && cache.try_update(AcqRel, Acquire, less).is_ok() {
            return true;
        }
        let batch = pool.batch();
        let filled = batch > 0 && pool.take(units.saturating_add(batch), self.limit() / 2).is_ok();
        if filled {
            cache.fetch_add(batch, AcqRel);
        }
        filled
    }

    pub(crate) fn release(&self, units: usize) {
        let Handle { pool, cache } = &**self.handle;
        let surplus = match cache.as_ref().map(|cache| (cache, pool.batch())) {
            Some((cache, batch @ 1..)) => {
                let retained =
                    |have: usize| if have + units > 2 * batch { batch } else { have + units };
                let (Ok(had) | Err(had)) =
                    cache.try_update(SeqCst, Acquire, |have| Some(retained(have)));
                had + units - retained(had)
            }
            _ => units,
        };
        if surplus > 0 {
            pool.taken.fetch_sub(surplus, SeqCst);
        }
        if pool.meter.waiting.load(SeqCst) > 0 {
            pool.released.notify_waiters();
        }
    }

    /// Waits behind older callers, and then for the release after which `succeeds` is true.
    pub async fn wait_until(&self, succeeds: impl FnMut() -> bool) {
        let _waiter = self.waiter();
        let _turn = self.handle.pool.turn.lock().await;
        self.follow_releases(succeeds).await;
    }

    /// Calls `succeeds` now and after releases, until it is true.
    pub async fn follow_releases(&self, mut succeeds: impl FnMut() -> bool) {
        loop {
            let released = self.handle.pool.released.notified();
            if succeeds() {
                return;
            }
            released.await;
        }
    }

    /// Counts a call as waiting. Releases wake nobody while none is counted.
    pub fn waiter(&self) -> Waiter {
        self.meter().waiting.fetch_add(1, SeqCst);
        fence(SeqCst);
        Waiter(Arc::clone(self.meter()))
    }

    /// Counts a call that has failed for lack of room.
    pub fn count_refusal(&self, detail: &dyn Display) {
        let meter = self.meter();
        meter.refused.fetch_add(1, Relaxed);
        if let Some((failures, clock)) = meter.failures.get() {
            failures.record(Cause::Limit, meter.of.row().name, detail, clock.now());
        }
    }

    /// Has its refusals recorded for `doctor` too.
    pub fn report_to(&self, failures: &Arc<Failures>, clock: Clock) {
        self.meter().failures.get_or_init(|| (Arc::clone(failures), clock));
    }

    /// Units in use. While other threads acquire and release, it may be too high but never too low.
    pub fn used(&self) -> usize {
        self.handle.pool.reclaim_caches();
        self.handle.pool.taken.load(Acquire)
    }

    /// The limit.
    pub fn limit(&self) -> usize {
        self.meter().limit.load(Relaxed)
    }

    /// Changes the limit of all budgets that share it. Units in use above it stay acquired.
    pub(crate) fn set_limit(&self, limit: usize) {
        self.meter().limit.store(limit, Relaxed);
        self.handle.pool.released.notify_waiters();
    }

    /// Its usage.
    pub fn usage(&self) -> LimitUsage {
        let meter = self.meter();
        let limit = self.limit();
        let row = meter.of.row();
        let waiting = meter.waiting.load(Relaxed);
        let size = if row.unit == Unit::Bytes { limit / 16 } else { 1 };
        LimitUsage {
            key: row.name,
            limit,
            is_shared: row.scope == Scope::Gateway,
            used: self.used(),
            waiting,
            refused: meter.refused.load(Relaxed),
            is_reached: waiting > 0 || (limit > 0 && self.free(size, Purpose::Ordinary) < size),
        }
    }
}

impl Pool {
    /// Takes units if the total stays at or below `max`. Otherwise returns the current total.
    fn take(&self, units: usize, max: usize) -> Result<(), usize> {
        let fits = |taken: usize| taken.checked_add(units).filter(|&sum| sum <= max);
        self.taken.try_update(AcqRel, Acquire, fits).map(drop)
    }

    /// How many units refill a cache; zero while more than half are taken.
    fn batch(&self) -> usize {
        let limit = self.meter.limit.load(Relaxed);
        if self.taken.load(Acquire) > limit / 2 {
            0
        } else {
            limit >> self.batch_shift.load(Relaxed)
        }
    }

    fn reclaim_caches(&self) {
        // Loading the list is costly, and most budgets have no cache.
        if self.batch_shift.load(Relaxed) == 0 {
            return;
        }
        // Under overload all caches are empty, so this only reads.
        for cache in self.caches.load().iter().filter(|cache| cache.load(Acquire) > 0) {
            self.taken.fetch_sub(cache.swap(0, AcqRel), AcqRel);
        }
    }
}

impl Meter {
    #[cold]
    fn refusal(&self, used: usize, units: usize, max: usize, purpose: Purpose) -> GatewayError {
        let limit = self.limit.load(Relaxed);
        let row = self.of.row();
        let mut detail = format!("{used} of {limit} {} in use, {units} more requested", row.what);
        if max < limit {
            let others = match (purpose, row.unit) {
                (Purpose::Waiting, _) => "calls that do not await a result",
                (_, Unit::Bytes) => "workers and small requests",
                _ => "workers",
            };
            detail += &format!(", {} reserved for {others}", limit - max);
        }
        GatewayError::Overloaded { limit: self.of, detail }
    }
}

/// Counts a call as waiting until it is dropped.
#[derive(Debug)]
pub struct Waiter(Arc<Meter>);

impl Drop for Waiter {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Relaxed);
    }
}

/// Units of a budget, released on drop.
#[derive(Debug)]
pub struct Permit {
    pub(crate) budget: Budget,
    pub(crate) units: usize,
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.budget.release(self.units);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;
    use proptest::prelude::*;

    use super::*;

    fn with_caches(limit: usize, threads: usize) -> Vec<Budget> {
        let budget = Budget::new(Limit::InFlight, limit);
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
        let budgets = with_caches(LIMIT, 4);
        let held = AtomicUsize::new(0);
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

    #[test]
    fn a_limit_is_reached_with_its_last_unit_and_reports_refusals() {
        let budget = Budget::new(Limit::Sessions, 1);
        let failures = Arc::default();
        let clock = Clock::system();
        let began = clock.now();
        budget.report_to(&failures, clock);
        assert!(!budget.usage().is_reached);
        let _last = budget.admit(1).unwrap();
        assert!(budget.usage().is_reached);
        let refusal = budget.admit(1).unwrap_err().to_string();
        assert!(refusal.ends_with("1 of 1 sessions in use, 1 more requested"), "{refusal}");
        assert_eq!(failures.recent(began)[0].subject, "limits.sessions");
        assert!(!Budget::new(Limit::Reads, 0).usage().is_reached);
    }

    #[test]
    fn a_higher_limit_wakes_a_waiter() {
        let budget = Budget::new(Limit::InFlight, 1);
        let mut waiting = pin!(budget.wait_until(|| budget.take(2, Purpose::Priority).is_ok()));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        budget.set_limit(2);
        assert_eq!(waiting.now_or_never(), Some(()));
    }

    #[test]
    fn large_payloads_leave_room_for_small_ones_of_any_purpose() {
        let budget = Budget::new(Limit::RequestBytes, 64 << 20);
        let large: Vec<_> = (0..).map_while(|_| budget.admit(1 << 20).ok()).collect();
        assert_eq!(large.len(), 56);
        for purpose in [Purpose::Waiting, Purpose::Ordinary, Purpose::JobResult] {
            assert!(budget.take(16 << 10, purpose).is_ok(), "{purpose:?}");
            assert!(budget.take(17 << 10, purpose).is_err(), "{purpose:?}");
        }
        assert!(budget.usage().is_reached);
    }

    #[tokio::test(start_paused = true)]
    async fn a_release_wakes_the_oldest_waiter_and_waiting_is_no_refusal() {
        let budget = Budget::new(Limit::InFlight, 1);
        let held = budget.take_always(1);
        let served = parking_lot::Mutex::new(Vec::new());
        let wait = async |name| {
            budget.wait_until(|| budget.claim(1, 1, Purpose::Priority).is_ok()).await;
            served.lock().push(name);
            budget.release(1);
        };
        let release = async {
            assert_eq!(budget.usage().waiting, 2);
            drop(held);
        };
        let began = tokio::time::Instant::now();
        tokio::join!(wait("older"), wait("newer"), release);
        assert_eq!(*served.lock(), ["older", "newer"]);
        assert!(began.elapsed().is_zero());
        assert_eq!((budget.usage().waiting, budget.usage().refused), (0, 0));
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
            let budgets = with_caches(1_000, 3);
            let mut held = Vec::<Permit>::new();
            for step in steps {
                let used = held.iter().map(|one| one.units).sum::<usize>();
                match step {
                    Step::Take(thread, units, purpose) => {
                        let permit = budgets[thread].take(units, purpose);
                        prop_assert_eq!(permit.is_ok(), used + units <= budgets[0].threshold(units, purpose));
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
