//! The queues whose polls a data thread serves itself (ADR 0014).
//!
//! Polls meet in one actor, their *home*, to wait there and to take turns. While every partition has more jobs than it
//! is asked for, none has to wait. The home then tells the threads of its clients, whose own actors take the next
//! polls as *guests*. A guest makes one pass. Without a job it goes home, and so do the next polls.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crossbeam_utils::CachePadded;

use beegate_model::ActivateJobs;

/// Most guests of one queue in one actor; further polls go home, where one question asks for many.
pub(super) const GUESTS_MAX: usize = 64;

/// Stands for a job type and its tenants.
#[derive(Clone, Copy, Debug)]
pub(super) struct QueueHash(u64);

impl QueueHash {
    pub(super) fn of(poll: &ActivateJobs) -> Self {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        Self(hasher.hash_one((&poll.job_type, &poll.tenant_ids)))
    }
}

/// Of one thread. It is only a hint, so one queue may take the place of another.
#[derive(Debug, Default)]
pub(super) struct Backlogs(CachePadded<[AtomicU64; 32]>);

impl Backlogs {
    pub(super) fn contains(&self, queue: QueueHash) -> bool {
        self.place(queue).load(Relaxed) == queue.0
    }

    pub(super) fn insert(&self, queue: QueueHash) {
        if !self.contains(queue) {
            self.place(queue).store(queue.0, Relaxed);
        }
    }

    pub(super) fn remove(&self, queue: QueueHash) {
        if self.contains(queue) {
            self.place(queue).store(0, Relaxed);
        }
    }

    fn place(&self, queue: QueueHash) -> &AtomicU64 {
        &self.0[queue.0 as usize % self.0.len()]
    }
}
