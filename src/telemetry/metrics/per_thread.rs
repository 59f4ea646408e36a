//! Per-thread values, so that no two cores write to the same cache line (ADR 0014).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crossbeam_utils::CachePadded;
use thread_local::ThreadLocal;

/// One thread's value. Its reference count is not shared with other threads either.
pub type Local<T> = Arc<CachePadded<T>>;

/// A value for each thread. A value outlives its thread, and a later thread reuses it.
#[derive(Debug)]
pub struct PerThread<T: Send + Sync>(ThreadLocal<Local<T>>);

impl<T: Send + Sync> Default for PerThread<T> {
    fn default() -> Self {
        Self(ThreadLocal::new())
    }
}

impl<T: Send + Sync> PerThread<T> {
    /// This thread's value.
    pub fn local(&self) -> &Local<T>
    where
        T: Default,
    {
        self.0.get_or_default()
    }

    /// This thread's value, created by `make` on first use.
    pub fn local_or(&self, make: impl FnOnce() -> T) -> &Local<T> {
        self.0.get_or(|| Arc::new(make().into()))
    }

    /// The values of all threads.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|local| &***local)
    }

    /// Whether a clone of any thread's value exists.
    pub(crate) fn is_in_use(&self) -> bool {
        self.0.iter().any(|local| Arc::strong_count(local) > 1)
    }

    /// The sum of one counter over all threads.
    pub fn sum(&self, counter: impl Fn(&T) -> &AtomicU64) -> u64 {
        self.iter().map(|local| counter(local).load(Relaxed)).sum()
    }
}

/// Runs `work` on two threads that are alive at the same time, so that each gets its own values.
#[cfg(test)]
pub(crate) fn on_two_threads(work: impl Fn() + Sync) {
    work();
    std::thread::scope(|scope| drop(scope.spawn(&work)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_thread_has_its_own_value_which_outlives_it() {
        let counts = PerThread::<AtomicU64>::default();
        on_two_threads(|| assert_eq!(counts.local().fetch_add(3, Relaxed), 0));
        assert_eq!((counts.iter().count(), counts.sum(|count| count)), (2, 6));
    }
}
