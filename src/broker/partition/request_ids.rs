//! The ids of a partition's requests.
//!
//! The log keeps the id of a request that awaits its result, and the result may occur under another
//! leader or after a restart. So each leadership has ids of its own.

use beegate_engine::RequestId;
use beegate_model::Millis;

/// The ids that one leadership has given to requests.
#[derive(Debug)]
pub(super) struct RequestIds {
    first: u64,
    next: u64,
}

impl RequestIds {
    /// An id has 11 bits of the term, 32 of the time, and 20 to count in. The time tells the runs
    /// of a broker apart, because a restart keeps the term.
    pub(super) fn new(term: i64, now: Millis) -> Self {
        let term = term.cast_unsigned() & 0x7ff;
        let time = now.0.cast_unsigned() & 0xffff_ffff;
        let first = term << 52 | time << 20;
        Self { first, next: first }
    }

    pub(super) fn issue(&mut self) -> RequestId {
        self.next += 1;
        RequestId(self.next - 1)
    }

    pub(super) fn has_issued(&self, id: RequestId) -> bool {
        (self.first..self.next).contains(&id.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_takes_no_id_of_another_term_or_run_for_its_own() {
        const NOW: i64 = 1_800_000_000_000;
        // Brokers may start in the same millisecond, and their clock can be pinned or set back.
        let starts = [(1, NOW), (1, NOW + 1), (2, NOW), (3, NOW - 60_000)];
        let mut leaders = starts.map(|(term, now)| RequestIds::new(term, Millis(now)));
        let ids = leaders.each_mut().map(RequestIds::issue);
        for (index, leader) in leaders.iter().enumerate() {
            let own = [0, 1, 2, 3].map(|other| other == index);
            assert_eq!(ids.map(|id| leader.has_issued(id)), own);
        }
    }
}
