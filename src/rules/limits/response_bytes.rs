//! The budget for responses that clients have not read yet: `limits.response_bytes`.
//!
//! A broker limits a batch only to 4 MiB, and reserving that much for every request would allow too
//! few of them. So a request reserves the size that its job type had last, and its response is then
//! counted as it is. Nothing is reserved for a type that has had no job.
//!
//! What a connection or a queue already holds counts against it once more. Slow readers therefore
//! stop before the budget is full, and leave the rest to others.

use crate::budget::{Budget, Permit, Purpose};
use beegate_error::Limit;

/// Where brokers cut a batch off by default.
pub const BATCH_BYTES: usize = 4 << 20;
/// The number of jobs that the official clients ask for.
const USUAL_BATCH: usize = 32;

/// The budget. Threads check and charge it in two steps, so each may exceed a threshold once.
#[derive(Clone, Debug)]
pub struct ResponseBytes {
    /// All bytes that are held or reserved. Use [`Budget::another`] to count a part of them.
    pub total: Budget,
    /// Jobs of unknown size that are requested.
    unsized_jobs: Budget,
}

/// The unread bytes of those whom a poll is for.
#[derive(Clone, Debug)]
pub struct Readers {
    /// Of all polls with its job type, tenants and caller.
    pub queue: Budget,
    /// Of its connection; `None` if the gateway polls for a stream.
    pub connection: Option<Budget>,
}

impl ResponseBytes {
    /// A budget of `limit` bytes.
    pub fn new(limit: usize) -> Self {
        Self::of(Budget::new(Limit::ResponseBytes, limit))
    }

    pub(crate) fn of(total: Budget) -> Self {
        Self { unsized_jobs: total.another(), total }
    }

    /// How many more jobs of this size a poll may request, which has received or requested `jobs`.
    pub fn room(&self, job_bytes: Option<usize>, jobs: usize, readers: &Readers) -> usize {
        let size = job_bytes.unwrap_or(0).max(1);
        let limit = self.total.limit();
        let is_small = self.total.is_small(size);
        let connection = readers.connection.as_ref().filter(|_| !is_small);
        let held = connection.map_or(0, Budget::used).max(readers.queue.used() / 4);
        let free = self.total.free(size, Purpose::Priority).saturating_sub(held);
        if free == 0 || (held > 0 && free < size) {
            return 0;
        }
        // The last quarter goes to single jobs, so that it serves many polls.
        let batch = free.saturating_sub(limit / 4) / 4;
        match job_bytes {
            _ if batch >= BATCH_BYTES.min(limit / 16) => usize::MAX,
            None => 1,
            Some(_) if is_small => (batch / size).max(USUAL_BATCH).saturating_sub(jobs),
            // A poll cannot give up a second message without losing the first.
            Some(_) if jobs > 0 => 0,
            Some(_) => (batch / size).max(1),
        }
    }

    /// What the requests to one broker may reserve.
    pub fn share(&self) -> usize {
        self.total.limit() / 4
    }

    /// Whether so many jobs of unknown size are requested that they might take more than a share.
    pub fn awaits_sizes(&self) -> bool {
        self.unsized_jobs.used() / USUAL_BATCH >= self.share().div_ceil(BATCH_BYTES)
    }

    /// Reserves memory for these jobs, and counts it for their partition.
    pub fn reserve(
        &self,
        job_bytes: Option<usize>,
        jobs: usize,
        partition: Option<&Budget>,
        readers: Readers,
    ) -> Reservation {
        let bytes = job_bytes.unwrap_or(0).saturating_mul(jobs).min(BATCH_BYTES);
        let _part = match job_bytes {
            Some(_) => partition.map(|reserved| reserved.take_always(bytes)),
            None => Some(self.unsized_jobs.take_always(jobs.min(USUAL_BATCH))),
        };
        Reservation { _part, total: self.total.take_always(bytes), readers }
    }

    /// Counts a pushed job, if there is room.
    #[must_use]
    pub fn admit_push(&self, bytes: usize) -> Option<Charge> {
        Charge::new(&self.total, bytes, self.total.free(bytes, Purpose::Priority) > 0)
    }

    /// Counts the reply to a command, unless the budget is far exceeded.
    #[must_use]
    pub fn admit_reply(&self, bytes: usize) -> Option<Charge> {
        Charge::new(&self.total, bytes, takes_unreserved(&self.total))
    }
}

/// Responses that are already in memory may take twice the budget, because dropping them is costly.
fn takes_unreserved(total: &Budget) -> bool {
    total.used() / 2 < total.limit()
}

/// The memory for the response to an activation request.
#[derive(Debug)]
pub struct Reservation {
    /// Dropped before `total`, whose release wakes the waiting polls.
    _part: Option<Permit>,
    total: Permit,
    readers: Readers,
}

impl Reservation {
    /// Counts the response in its place; `None` if that is larger and finds no room.
    #[must_use]
    pub fn settle(self, bytes: usize) -> Option<Charge> {
        let Permit { budget, units } = &self.total;
        let mut charge = Charge::new(budget, bytes, bytes <= *units || takes_unreserved(budget))?;
        let readers = [Some(&self.readers.queue), self.readers.connection.as_ref()];
        charge._parts = readers.map(|reader| Some(reader?.take_always(bytes)));
        Some(charge)
    }
}

/// The bytes of a response, released on drop.
#[derive(Debug)]
pub struct Charge {
    _parts: [Option<Permit>; 2],
    total: Permit,
}

impl Charge {
    fn new(total: &Budget, bytes: usize, fits: bool) -> Option<Self> {
        if !fits {
            total.count_refusal(&format_args!("no room for jobs or a response of {bytes} bytes"));
        }
        fits.then(|| Self { _parts: [None, None], total: total.take_always(bytes) })
    }

    /// Whether other calls lack memory. Below a third, polls wait only for a broker's share.
    pub fn is_contended(&self) -> bool {
        let usage = self.total.budget.usage();
        usage.is_reached && usage.used > usage.limit / 3
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn readers(memory: &ResponseBytes) -> Readers {
        Readers { queue: memory.total.another(), connection: Some(memory.total.another()) }
    }

    /// Takes single jobs of 1 MiB until there is no room.
    fn fill(memory: &ResponseBytes, next: impl Fn() -> Readers) -> Vec<Charge> {
        let admitted =
            std::iter::repeat_with(next).take_while(|it| memory.room(Some(MIB), 0, it) > 0);
        admitted.map(|it| memory.reserve(Some(MIB), 1, None, it).settle(MIB).unwrap()).collect()
    }

    #[test]
    fn a_batch_shrinks_with_what_is_free() {
        let memory = ResponseBytes::new(64 * MIB);
        let any = usize::MAX;
        for (used, expected) in
            [(24, [any; 3]), (32, [2, any, any]), (55, [1, 32, 1]), (56, [0, 32, 1]), (64, [0; 3])]
        {
            let _held = memory.total.take_always(used * MIB);
            let room = |job_bytes| memory.room(job_bytes, 0, &readers(&memory));
            assert_eq!([Some(MIB), Some(1_000), None].map(room), expected, "{used} MiB");
        }
        assert_eq!(memory.room(Some(99 * MIB), 0, &readers(&memory)), usize::MAX, "no job starves");
        let small = ResponseBytes::new(8 * MIB);
        assert_eq!(small.room(None, 0, &readers(&small)), any, "an unused budget limits no batch");
    }

    #[test]
    fn neither_one_connection_nor_one_queue_fills_the_budget() {
        let memory = ResponseBytes::new(64 * MIB);
        let slow = readers(&memory);
        let connection = || Readers { connection: slow.connection.clone(), ..readers(&memory) };
        assert_eq!(fill(&memory, connection).len(), 28);
        let queue = || Readers { queue: slow.queue.clone(), ..readers(&memory) };
        assert_eq!(fill(&memory, queue).len(), 45);
        assert_eq!(fill(&memory, || readers(&memory)).len(), 56);
    }

    #[test]
    fn nothing_is_reserved_for_jobs_of_unknown_size() {
        let memory = ResponseBytes::new(64 * MIB);
        let _large = memory.reserve(None, 1_000, None, readers(&memory));
        assert!(!memory.awaits_sizes(), "a response holds one batch at most");
        let _requests = [(); 3].map(|()| memory.reserve(None, 32, None, readers(&memory)));
        assert_eq!((memory.total.used(), memory.awaits_sizes()), (0, true));
    }

    #[test]
    fn pushed_jobs_are_admitted_until_nothing_is_free() {
        let memory = ResponseBytes::new(64 * MIB);
        let admitted = Vec::from_iter((0..60).filter_map(|_| memory.admit_push(MIB)));
        assert_eq!((admitted.len(), memory.total.usage().refused), (56, 4));
    }

    #[test]
    fn unread_responses_keep_their_memory_until_others_need_it() {
        let memory = ResponseBytes::new(64 * MIB);
        let unread = memory.admit_reply(48 * MIB).unwrap();
        assert!(!unread.is_contended());
        let _poll = memory.total.waiter();
        assert!(unread.is_contended());
    }

    #[test]
    fn far_beyond_the_budget_only_a_response_within_its_reservation_is_kept() {
        for (used, bytes, is_kept) in
            [(126, MIB + 1, true), (128, MIB, true), (127, MIB + 1, false)]
        {
            let memory = ResponseBytes::new(64 * MIB);
            let _held = memory.total.take_always(used * MIB);
            let charge = memory.reserve(Some(MIB), 1, None, readers(&memory)).settle(bytes);
            assert_eq!(charge.is_some(), is_kept);
            assert_eq!(memory.total.usage().refused, u64::from(!is_kept));
        }
    }
}
