//! Round-robin selection among the partitions that have a leader (command-api §3.5).

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use beegate_model::{ClusterView, PartitionId};

/// A counter shared between threads. Creations have their own, and all other commands without a
/// fixed partition share one.
#[derive(Debug, Default)]
pub struct RoundRobin {
    begin: u64,
    next: AtomicU64,
}

impl RoundRobin {
    /// A counter that starts at `next`. Gateways start at different values, so that they do not all
    /// send to the same partition at the same time.
    pub fn starting_at(next: u64) -> Self {
        Self { begin: next, next: AtomicU64::new(next) }
    }

    /// Returns the next partition that has a leader and `admits` commands, with its position. Falls
    /// back to the next one with a leader, and returns `None` if there is none. `admits` is called
    /// at most once per partition, and the first partition that it accepts is picked.
    pub fn pick(
        &self,
        view: &ClusterView,
        admits: impl Fn(PartitionId) -> bool,
    ) -> Option<(PartitionId, u64)> {
        let turns = view.active_partition_count();
        if turns == 0 {
            return None;
        }
        // Other threads take turns meanwhile, so asking the counter again could miss a partition.
        let first = self.next.fetch_add(1, Relaxed);
        let mut fallback = None;
        for skipped in 0..turns {
            if skipped > 0 {
                self.next.fetch_add(1, Relaxed);
            }
            let turn = first.wrapping_add(skipped);
            let candidate = view.nth_active_partition(turn)?;
            if view.has_leader(candidate) {
                if admits(candidate) {
                    return Some((candidate, turn));
                }
                fallback.get_or_insert((candidate, turn));
            }
        }
        fallback
    }

    /// Picks made so far.
    pub fn picks(&self) -> u64 {
        self.next.load(Relaxed).wrapping_sub(self.begin)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::views::led_by;

    fn picks(ring: &RoundRobin, view: &ClusterView, count: usize) -> Vec<Option<u16>> {
        (0..count).map(|_| ring.pick(view, |_| true).map(|(p, _)| p.0)).collect()
    }

    #[test]
    fn starts_at_partition_one_and_goes_round() {
        let view = led_by(&[Some(0), Some(0), Some(0)]);
        let picked = picks(&RoundRobin::default(), &view, 4);
        assert_eq!(picked, [Some(1), Some(2), Some(3), Some(1)]);
    }

    #[test]
    fn picks_of_other_threads_hide_no_partition() {
        let view = led_by(&[Some(0), Some(0)]);
        let ring = RoundRobin::default();
        let picked = ring.pick(&view, |partition| {
            picks(&ring, &view, 1);
            partition.0 == 2
        });
        assert_eq!(picked, Some((PartitionId(2), 1)));
    }

    #[test]
    fn starts_at_the_given_position() {
        let view = led_by(&[Some(0), Some(0), Some(0)]);
        let ring = RoundRobin::starting_at(u64::MAX - 3);
        // 2^64 - 4 is a multiple of three.
        let picked = picks(&ring, &view, 4);
        assert_eq!(picked, [Some(1), Some(2), Some(3), Some(1)]);
        assert_eq!(ring.picks(), 4);
    }

    #[test]
    fn skips_partitions_without_a_leader() {
        let view = led_by(&[None, Some(0), None]);
        assert_eq!(picks(&RoundRobin::default(), &view, 3), [Some(2); 3]);
        let leaderless = led_by(&[None, None]);
        assert_eq!(RoundRobin::default().pick(&leaderless, |_| true), None);
        assert_eq!(RoundRobin::default().pick(&ClusterView::default(), |_| true), None);
    }

    #[test]
    fn skips_partitions_that_admit_nothing_unless_none_does() {
        let view = led_by(&[Some(0), Some(0), Some(0)]);
        let ring = RoundRobin::default();
        let picked: Vec<_> =
            (0..4).filter_map(|_| ring.pick(&view, |p| p.0 != 1)).map(|(p, _)| p.0).collect();
        assert_eq!(picked, [2, 3, 2, 3], "evenly over the others");
        let picked = (0..3).filter_map(|_| ring.pick(&view, |_| false)).map(|(p, _)| p.0);
        assert_eq!(picked.collect::<Vec<_>>(), [1; 3], "the first in turn");
    }

    #[test]
    fn takes_only_active_partitions_when_the_configuration_names_them() {
        let mut view = led_by(&[Some(0), Some(0), Some(0), Some(0)]);
        view.active_partitions = Some(vec![PartitionId(2), PartitionId(4)]);
        let picked = picks(&RoundRobin::default(), &view, 3);
        assert_eq!(picked, [Some(2), Some(4), Some(2)]);
        view.active_partitions = Some(Vec::new());
        assert_eq!(RoundRobin::default().pick(&view, |_| true), None);
    }
}
