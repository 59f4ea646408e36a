//! The log line and the metrics of pauses: the times in which commands wait for a leader.
//!
//! The dispatchers of all threads share one [`Pause`] per partition, so it is logged once.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use beegate_metrics::{Exposition, Kind, Source};
use beegate_model::{DEFAULT_PHYSICAL_TENANT, Millis, PHYSICAL_TENANT};
use beegate_routing::Awaited;

/// The pauses of one physical tenant.
#[derive(Debug)]
pub(super) struct Pauses {
    physical_tenant: Arc<str>,
    partitions: Mutex<BTreeMap<Awaited, Partition>>,
}

#[derive(Debug, Default)]
struct Partition {
    current: Weak<Pause>,
    totals: Arc<Totals>,
}

#[derive(Debug, Default)]
struct Totals {
    waiting: AtomicU64,
    held: AtomicU64,
    expired: AtomicU64,
    rejected: AtomicU64,
    pauses: AtomicU64,
    paused_millis: AtomicU64,
}

/// A pause of one partition. It is logged when the last dispatcher drops it.
#[derive(Debug)]
pub(super) struct Pause {
    physical_tenant: Arc<str>,
    awaited: Awaited,
    pub began: Millis,
    /// Negative until a dispatcher has seen it end.
    length_millis: AtomicI64,
    held: AtomicU64,
    expired: AtomicU64,
    rejected: AtomicU64,
    totals: Arc<Totals>,
}

/// Counts a command as waiting until it is dropped.
#[derive(Debug)]
pub(super) struct Waiting(Arc<Pause>);

impl Pauses {
    pub fn new(physical_tenant: Arc<str>) -> Self {
        Self { physical_tenant, partitions: Mutex::default() }
    }

    /// The partition's current pause, which begins now if there is none.
    pub fn join(&self, awaited: Awaited, now: Millis) -> Arc<Pause> {
        let mut partitions = self.partitions.lock();
        let partition = partitions.entry(awaited).or_default();
        partition.current.upgrade().unwrap_or_else(|| {
            let pause = Arc::new(Pause {
                physical_tenant: Arc::clone(&self.physical_tenant),
                awaited,
                began: now,
                length_millis: AtomicI64::new(-1),
                held: AtomicU64::new(0),
                expired: AtomicU64::new(0),
                rejected: AtomicU64::new(0),
                totals: Arc::clone(&partition.totals),
            });
            partition.current = Arc::downgrade(&pause);
            pause
        })
    }
}

impl Pause {
    /// Counts a command that is held, for the first time or after a failed attempt.
    pub fn hold(self: &Arc<Self>, is_new: bool) -> Waiting {
        self.held.fetch_add(is_new.into(), Relaxed);
        self.totals.held.fetch_add(is_new.into(), Relaxed);
        self.totals.waiting.fetch_add(1, Relaxed);
        Waiting(Arc::clone(self))
    }

    /// Counts a command for which no leader came in time.
    pub fn expire(&self) {
        self.expired.fetch_add(1, Relaxed);
        self.totals.expired.fetch_add(1, Relaxed);
    }

    /// Counts a command that was not held because too many are.
    pub fn reject(&self) {
        self.rejected.fetch_add(1, Relaxed);
        self.totals.rejected.fetch_add(1, Relaxed);
    }

    /// Records when it ended for one dispatcher.
    pub fn end(&self, at: Millis) {
        self.length_millis.fetch_max((at - self.began).0.max(0), Relaxed);
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        // It has no length if the gateway stops first.
        let Ok(length) = u64::try_from(self.length_millis.load(Relaxed)) else { return };
        self.totals.pauses.fetch_add(1, Relaxed);
        self.totals.paused_millis.fetch_add(length, Relaxed);
        let [held, expired, rejected] =
            [&self.held, &self.expired, &self.rejected].map(|count| count.load(Relaxed));
        let level = if expired + rejected == 0 { log::Level::Info } else { log::Level::Warn };
        let field = match &*self.physical_tenant {
            DEFAULT_PHYSICAL_TENANT => String::new(),
            other => format!(" {PHYSICAL_TENANT}={other:?}"),
        };
        log::log!(
            level,
            partition:% = self.awaited, physical_tenant:% = self.physical_tenant, paused_ms = length, held,
            expired, rejected;
            "event=partition_resumed partition={}{field} paused_ms={length} held={held} \
             expired={expired} rejected={rejected}",
            self.awaited
        );
    }
}

impl Waiting {
    /// Counts the command as expired.
    pub fn expire(self) {
        self.0.expire();
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.totals.waiting.fetch_sub(1, Relaxed);
    }
}

impl Source for Pauses {
    fn expose(&self, out: &mut Exposition) {
        let partitions = self.partitions.lock();
        let mut family = |name, kind, help, value: fn(&Totals) -> f64| {
            out.family(name, kind, help);
            for (awaited, partition) in &*partitions {
                out.sample(&[("partition", &awaited.to_string())], value(&partition.totals));
            }
        };
        let help = "Commands that are waiting for a leader.";
        family("beegate_held_commands", Kind::Gauge, help, |totals| read(&totals.waiting));
        let help = "Commands that had to wait for a leader.";
        family("beegate_holds_total", Kind::Counter, help, |totals| read(&totals.held));
        let help = "Held commands that failed because no leader came in time.";
        family("beegate_holds_expired_total", Kind::Counter, help, |totals| read(&totals.expired));
        let help = "Commands that failed because too many were held already.";
        family("beegate_holds_rejected_total", Kind::Counter, help, |totals| {
            read(&totals.rejected)
        });
        let help = "Finished pauses, in which commands waited for a leader.";
        family("beegate_partition_pauses_total", Kind::Counter, help, |totals| {
            read(&totals.pauses)
        });
        let help = "The total length of finished pauses.";
        family("beegate_partition_paused_seconds_total", Kind::Counter, help, |totals| {
            read(&totals.paused_millis) / 1000.0
        });
    }
}

fn read(counter: &AtomicU64) -> f64 {
    counter.load(Relaxed) as f64
}
