//! The order in which a command without a fixed partition tries them (command-api §3.4).

use beegate_model::{ClusterView, PartitionId};

/// Iterates once over the active partitions, starting after the one that round robin chose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidates {
    next: u64,
    left: u64,
}

impl Candidates {
    /// The partitions that follow the one at round-robin position `turn`.
    pub fn after(turn: u64, view: &ClusterView) -> Self {
        let turns = view.active_partition_count();
        Self { next: turn.checked_rem(turns).unwrap_or(0) + 1, left: turns.saturating_sub(1) }
    }

    /// The next partition that currently has a leader and `admits` commands. An unresponsive
    /// partition is skipped for good, because returning the earlier failure is better than a
    /// timeout.
    pub fn next(
        &mut self,
        view: &ClusterView,
        admits: impl Fn(PartitionId) -> bool,
    ) -> Option<PartitionId> {
        while self.left > 0 {
            let candidate = view.nth_active_partition(self.next)?;
            (self.next, self.left) = (self.next + 1, self.left - 1);
            if view.has_leader(candidate) && admits(candidate) {
                return Some(candidate);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use harness::views::led_by;

    #[test]
    fn leaders_are_looked_up_when_reached() {
        let before = led_by(&[Some(0), Some(0), None]);
        let after = led_by(&[None, None, Some(1)]);
        let mut candidates = Candidates::after(1, &before);
        assert_eq!(candidates.next(&after, |_| true), Some(PartitionId(3)));
        assert_eq!(candidates.next(&after, |_| true), None);
        assert_eq!(candidates.next(&before, |_| true), None);
        let mut candidates = Candidates::after(1, &before);
        assert_eq!(candidates.next(&before, |p| p.0 != 1), None);
    }

    #[test]
    fn inactive_partitions_are_not_tried() {
        let mut view = led_by(&[Some(0), Some(0), Some(0), Some(0)]);
        view.active_partitions = Some([1, 2, 4].map(PartitionId).into());
        let mut candidates = Candidates::after(1, &view);
        let tried = std::iter::from_fn(|| candidates.next(&view, |_| true)).map(|p| p.0);
        assert_eq!(tried.collect::<Vec<_>>(), [4, 1]);
    }

    proptest! {
        #[test]
        fn every_other_partition_with_a_leader_is_tried_once(
            leaders in proptest::collection::vec(any::<bool>(), 1..20),
            start in 0usize..20,
        ) {
            let ids: Vec<_> = leaders.iter().map(|has_leader| has_leader.then_some(0)).collect();
            let view = led_by(&ids);
            let start = (start % leaders.len()) as u16 + 1;
            let mut candidates = Candidates::after(u64::from(start - 1), &view);
            let tried: Vec<u16> =
                std::iter::from_fn(|| candidates.next(&view, |_| true)).map(|p| p.0).collect();
            let expected: Vec<u16> = (start + 1..=leaders.len() as u16)
                .chain(1..start)
                .filter(|&p| leaders[usize::from(p) - 1])
                .collect();
            prop_assert_eq!(tried, expected);
        }
    }
}
