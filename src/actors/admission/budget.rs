//! A limited number of units, of which any thread takes some for a while.
//!
//! While at most half are taken, a thread takes them in batches and keeps what it gets back as its stock, so few calls
//! write what all threads share (ADR 0014). The limit is never exceeded, and all stocks are called in before anything
//! is refused. Only units that another thread moves at that very moment still count as used.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed};
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize};

use arc_swap::ArcSwap;
use crossbeam_utils::CachePadded;

use beegate_error::GatewayError;
use beegate_metrics::Local;
use beegate_model::CommandKind;
use beegate_routing::concurrency::Class;

/// What units are taken for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Waits for a process to end, however long that takes.
    Waiting,
    /// Anything that may wait until there is room.
    Ordinary,
    /// What makes room, or shows that the gateway lives: the calls of workers, health.
    Priority,
}

impl Purpose {
    /// What a command is for.
    #[must_use]
    pub fn of(kind: CommandKind) -> Self {
        match kind {
            CommandKind::CreateProcessInstanceWithResult => Self::Waiting,
            _ if Class::of(kind) == Class::Completion => Self::Priority,
            _ => Self::Ordinary,
        }
    }

    /// Units of a limit that it must leave to others.
    const fn leaves(self, limit: usize) -> usize {
        match self {
            Self::Waiting => limit / 2,
            Self::Ordinary => limit / RESERVE,
            Self::Priority => 0,
        }
    }
}

/// One part in so many of a limit is for [`Purpose::Priority`] alone.
const RESERVE: usize = 8;
/// A limit has so many batches for each stock. A stock holds two at most, so all hold a quarter of the limit.
const BATCHES: usize = 8;

/// See the module. Cheap to clone; clones share the count.
#[derive(Clone, Debug)]
pub struct Budget {
    handle: Local<Handle>,
}

#[derive(Debug)]
struct Handle {
    pool: Arc<Pool>,
    stock: Option<Local<AtomicUsize>>,
}

#[derive(Debug)]
struct Pool {
    key: &'static str,
    unit: &'static str,
    /// Shared by all budgets of this name.
    limit: Arc<AtomicUsize>,
    /// Whether a part of them is for [`Purpose::Priority`] alone.
    reserves: bool,
    stocks: ArcSwap<Vec<Local<AtomicUsize>>>,
    /// A batch is the limit shifted by so many bits.
    batch_shift: AtomicU32,
    refused: AtomicU64,
    /// In use, or in a stock.
    taken: CachePadded<AtomicUsize>,
}

/// A limit, as operators see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitUsage {
    /// Its name in the configuration.
    pub key: &'static str,
    /// Units there are.
    pub limit: usize,
    /// Units in use.
    pub used: usize,
    /// How often it refused something.
    pub refused: u64,
}

impl Budget {
    /// A budget of `limit` units; `key` is the limit's name in the configuration.
    #[must_use]
    pub fn new(key: &'static str, unit: &'static str, limit: usize) -> Self {
        Self::of(key, unit, Arc::new(limit.into()), false)
    }

    /// The same with a part that is kept for [`Purpose::Priority`]. Other budgets may have the same `limit`.
    #[must_use]
    pub fn with_reserve(key: &'static str, unit: &'static str, limit: Arc<AtomicUsize>) -> Self {
        Self::of(key, unit, limit, true)
    }

    fn of(key: &'static str, unit: &'static str, limit: Arc<AtomicUsize>, reserves: bool) -> Self {
        let (stocks, batch_shift, refused, taken) = Default::default();
        let pool =
            Arc::new(Pool { key, unit, limit, reserves, stocks, batch_shift, refused, taken });
        Self { handle: Arc::new(Handle { pool, stock: None }.into()) }
    }

    /// The same budget with a new stock, for one thread. The stock is kept for good.
    #[must_use]
    pub fn with_stock(&self) -> Self {
        let (pool, stock) = (Arc::clone(&self.handle.pool), Local::default());
        let others = pool.stocks.rcu(|all| [all.as_slice(), std::slice::from_ref(&stock)].concat());
        let batches = BATCHES * (others.len() + 1);
        pool.batch_shift.fetch_max(batches.next_power_of_two().ilog2(), Relaxed);
        Self { handle: Arc::new(Handle { pool, stock: Some(stock) }.into()) }
    }

    /// Takes units, until the permit is dropped.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] when fewer are left.
    pub fn take(&self, units: usize, purpose: Purpose) -> Result<Permit, GatewayError> {
        self.claim(units, purpose)?;
        Ok(Permit { budget: self.clone(), units })
    }

    /// The same until they are released.
    pub(crate) fn claim(&self, units: usize, purpose: Purpose) -> Result<(), GatewayError> {
        let (pool, limit) = (&self.handle.pool, self.limit());
        let reserve = if pool.reserves { purpose.leaves(limit) } else { 0 };
        let most = limit - reserve;
        if self.take_from_stock(units, most) || pool.take(units, most).is_ok() {
            return Ok(());
        }
        pool.call_in_stocks();
        pool.take(units, most).map_err(|used| pool.refusal(used, units, reserve, purpose))
    }

    /// Takes units even over the limit: for what the gateway owes, such as giving jobs back.
    pub(crate) fn claim_always(&self, units: usize) {
        if !self.take_from_stock(units, usize::MAX) {
            self.handle.pool.taken.fetch_add(units, AcqRel);
        }
    }

    /// Only while no more than `most` are taken. A stock that has too few is filled up.
    fn take_from_stock(&self, units: usize, most: usize) -> bool {
        let Handle { pool, stock: Some(stock) } = &**self.handle else { return false };
        let less = |have: usize| have.checked_sub(units);
        if pool.taken.load(Acquire) <= most && stock.fetch_update(AcqRel, Acquire, less).is_ok() {
            return true;
        }
        let batch = pool.batch();
        let filled = batch > 0 && pool.take(units.saturating_add(batch), self.limit() / 2).is_ok();
        if filled {
            stock.fetch_add(batch, AcqRel);
        }
        filled
    }

    pub(crate) fn release(&self, units: usize) {
        let Handle { pool, stock } = &**self.handle;
        let batch = pool.batch();
        let surplus = match stock {
            Some(stock) if batch > 0 => {
                let kept =
                    |have: usize| if have + units > 2 * batch { batch } else { have + units };
                let (Ok(had) | Err(had)) =
                    stock.fetch_update(AcqRel, Acquire, |have| Some(kept(have)));
                had + units - kept(had)
            }
            _ => units,
        };
        if surplus > 0 {
            pool.taken.fetch_sub(surplus, AcqRel);
        }
    }

    /// Units in use. While threads take and release some it may say more, but never fewer.
    #[must_use]
    pub fn used(&self) -> usize {
        self.handle.pool.call_in_stocks();
        self.handle.pool.taken.load(Acquire)
    }

    /// The limit.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.handle.pool.limit.load(Relaxed)
    }

    /// Changes the limit of this and all budgets that share it. What is in use over it stays until
    /// it ends.
    pub(crate) fn set_limit(&self, limit: usize) {
        self.handle.pool.limit.store(limit, Relaxed);
    }

    pub(crate) fn shown(&self) -> LimitUsage {
        let Pool { key, ref refused, .. } = *self.handle.pool;
        LimitUsage { key, limit: self.limit(), used: self.used(), refused: refused.load(Relaxed) }
    }
}

impl Pool {
    /// Takes units if no more than `most` are taken then. Fails with the number of those that are.
    fn take(&self, units: usize, most: usize) -> Result<(), usize> {
        let fits = |taken: usize| taken.checked_add(units).filter(|&sum| sum <= most);
        self.taken.fetch_update(AcqRel, Acquire, fits).map(drop)
    }

    /// How many units a stock is filled with; none while more than half are taken.
    fn batch(&self) -> usize {
        let limit = self.limit.load(Relaxed);
        if self.taken.load(Acquire) > limit / 2 {
            0
        } else {
            limit >> self.batch_shift.load(Relaxed)
        }
    }

    fn call_in_stocks(&self) {
        // Under overload all are empty, and are only read.
        for stock in self.stocks.load().iter().filter(|stock| stock.load(Acquire) > 0) {
            self.taken.fetch_sub(stock.swap(0, AcqRel), AcqRel);
        }
    }

    #[cold]
    fn refusal(&self, used: usize, units: usize, reserve: usize, purpose: Purpose) -> GatewayError {
        self.refused.fetch_add(1, Relaxed);
        let (limit, unit) = (self.limit.load(Relaxed), self.unit);
        let mut detail = format!("{used} of {limit} {unit} in use, {units} more wanted");
        if reserve > 0 {
            let others = match purpose {
                Purpose::Waiting => "what does not wait for a process to end",
                _ => "workers",
            };
            detail += &format!(", {reserve} kept for {others}");
        }
        GatewayError::Overloaded { limit: self.key, detail }
    }
}

/// Units of a budget in use until this is dropped.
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

    fn with_stocks(limit: usize, threads: usize) -> Vec<Budget> {
        let budget = Budget::with_reserve("limit", "units", Arc::new(limit.into()));
        (0..threads).map(|_| budget.with_stock()).collect()
    }

    #[test]
    fn calls_that_come_and_go_leave_the_shared_count_alone() {
        let [budget, _other] = &with_stocks(8192, 2)[..] else { panic!("two were asked for") };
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
        let (budgets, held) = (with_stocks(LIMIT, 4), AtomicUsize::new(0));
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
        fn stocks_change_no_answer(steps in prop::collection::vec(step(), 0..300)) {
            let (budgets, mut held) = (with_stocks(1_000, 3), Vec::<Permit>::new());
            for step in steps {
                let (used, limit) = (held.iter().map(|one| one.units).sum::<usize>(), budgets[0].limit());
                match step {
                    Step::Take(thread, units, purpose) => {
                        let permit = budgets[thread].take(units, purpose);
                        prop_assert_eq!(permit.is_ok(), used + units <= limit - purpose.leaves(limit));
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
