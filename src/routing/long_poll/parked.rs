//! The waiting polls of one queue, and their combined demand.
//!
//! Polls with the same parameters can take each other's jobs, so one request can cover all of them.
//! The demand that requests in flight cover is *reserved*, so that no two requests activate jobs
//! for the same poll.

use std::collections::{BTreeMap, BTreeSet};

use super::ids::PollId;

/// Maximum number of jobs that a request activates for other polls.
const MAX_FOR_OTHERS: i64 = 1_000;

#[derive(Debug, Default)]
struct Group {
    polls: BTreeSet<PollId>,
    /// Their combined demand.
    wanted: i64,
    /// The part of the demand that requests in flight cover.
    reserved: i64,
}

/// The waiting polls, oldest first.
#[derive(Debug, Default)]
pub(super) struct Parked {
    all: BTreeSet<PollId>,
    /// The polls, grouped by their parameters.
    groups: BTreeMap<u64, Group>,
}

impl Parked {
    pub(super) fn insert(&mut self, id: PollId, params: u64, jobs: i32) {
        if self.all.insert(id) {
            let group = self.groups.entry(params).or_default();
            group.polls.insert(id);
            group.wanted += i64::from(jobs);
        }
    }

    /// Removes a poll, given the values that it was inserted with. Returns `false` if it was not
    /// waiting.
    pub(super) fn remove(&mut self, id: PollId, params: u64, jobs: i32) -> bool {
        let waited = self.all.remove(&id);
        if waited && let Some(group) = self.groups.get_mut(&params) {
            group.polls.remove(&id);
            group.wanted -= i64::from(jobs);
            self.drop_if_unused(params);
        }
        waited
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The oldest poll.
    pub(super) fn first(&self) -> Option<PollId> {
        self.all.first().copied()
    }

    /// The oldest poll with these parameters.
    pub(super) fn first_in(&self, params: u64) -> Option<PollId> {
        self.groups.get(&params)?.polls.first().copied()
    }

    /// Reserves one of `parts` equal shares of the unreserved demand for these parameters.
    pub(super) fn reserve(&mut self, params: u64, parts: usize) -> i32 {
        let Some(group) = self.groups.get_mut(&params) else { return 0 };
        let open = (group.wanted - group.reserved).max(0);
        let parts = i64::try_from(parts.max(1)).unwrap_or(i64::MAX);
        let part = (open / parts + i64::from(open % parts != 0)).min(MAX_FOR_OTHERS);
        group.reserved += part;
        i32::try_from(part).unwrap_or(0)
    }

    /// Releases the reservation of a request that has completed.
    pub(super) fn release(&mut self, params: u64, reserved: i32) {
        if let Some(group) = self.groups.get_mut(&params).filter(|_| reserved > 0) {
            group.reserved -= i64::from(reserved);
            self.drop_if_unused(params);
        }
    }

    fn drop_if_unused(&mut self, params: u64) {
        let unused = |group: &Group| group.polls.is_empty() && group.reserved == 0;
        if self.groups.get(&params).is_some_and(unused) {
            self.groups.remove(&params);
        }
    }

    #[cfg(test)]
    pub(super) fn iter(&self) -> impl Iterator<Item = &PollId> {
        self.all.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_demand_is_not_requested_twice() {
        let mut parked = Parked::default();
        for id in 0..10 {
            parked.insert(PollId(id), 1, 1);
        }
        parked.insert(PollId(10), 2, 7);
        assert_eq!([parked.reserve(1, 3), parked.reserve(1, 2), parked.reserve(1, 1)], [4, 3, 3]);
        assert_eq!((parked.reserve(1, 1), parked.reserve(2, 1), parked.reserve(3, 1)), (0, 7, 0));
        parked.release(1, 4);
        parked.remove(PollId(0), 1, 1);
        assert_eq!(parked.reserve(1, 1), 3);
        assert_eq!((parked.first(), parked.first_in(2)), (Some(PollId(1)), Some(PollId(10))));
        parked.insert(PollId(11), 4, i32::MAX);
        assert_eq!(parked.reserve(4, 1), 1_000);
    }

    #[test]
    fn unused_groups_are_removed() {
        let mut parked = Parked::default();
        parked.insert(PollId(1), 1, 5);
        assert_eq!(parked.reserve(1, 1), 5);
        parked.remove(PollId(1), 1, 5);
        assert_eq!(parked.groups.len(), 1, "a request is in flight");
        parked.release(1, 5);
        assert!(parked.groups.is_empty() && parked.is_empty());
    }
}
