//! How long a pushed job was under way.
//!
//! A broker waits 5 s for the response to a push, and then gives the job to another worker. So a
//! push that was held up in the network, or while this process was frozen, must not be delivered.
//! The job says when it was activated, but by the broker's clock. The smallest recent difference
//! to our clock is taken for the offset between the two, and anything above it for delay.

use std::collections::BTreeMap;

use crate::job_timing::PUSH_DELAY_MAX;
use beegate_model::{Key, Millis};

/// A longer delay can only be a wrong clock.
const IMPLAUSIBLE: Millis = Millis(86_400_000);
/// Delayed pushes arrive in a burst. A difference that stays within [`STEADY`] for this long is a
/// change of a clock, and an activation time that stays the same is a pinned clock.
const LASTING: Millis = Millis(1_000);
const STEADY: i64 = 500;
/// Clocks drift apart by less than one part in this many.
const DRIFT: i64 = 1_000;

#[derive(Clone, Copy, Debug)]
struct Sample {
    /// Our clock less the broker's.
    difference: Millis,
    at: Millis,
}

impl Sample {
    fn activated(self) -> Millis {
        self.at - self.difference
    }
}

#[derive(Debug)]
struct Leader {
    offset: Sample,
    /// The time at which its clock stands still, as in process tests.
    pinned_at: Option<Millis>,
    /// The first of the pushes that are being rejected.
    late: Option<Sample>,
}

/// Estimates the delay of pushes from each partition.
#[derive(Debug, Default)]
pub struct PushDelays {
    /// By partition number.
    leaders: BTreeMap<i64, Leader>,
    /// The smallest offset of any partition, and at most zero.
    smallest: Millis,
}

impl PushDelays {
    fn leader(&mut self, job: Key, now: Millis) -> &mut Leader {
        // At first its clock is assumed to agree with ours, or with any that is further ahead.
        let difference = self.smallest;
        let offset = Sample { difference, at: now };
        self.leaders.entry(job.partition_number()).or_insert(Leader {
            offset,
            pinned_at: None,
            late: None,
        })
    }

    /// Learns the offset from a polled job, whose request was sent at `sent`.
    pub fn calibrate(&mut self, job: Key, activated: Millis, sent: Millis, now: Millis) {
        if (now - sent).0 <= STEADY {
            self.leader(job, now).offset = Sample { difference: now - activated, at: now };
            self.smallest = self.smallest.min(now - activated);
        }
    }

    /// The delay of a pushed `job` that was `activated` at that time of the broker's clock; `None` if
    /// the broker may have given up on it.
    pub fn observe(&mut self, job: Key, activated: Millis, now: Millis) -> Option<Millis> {
        let sample = Sample { difference: now - activated, at: now };
        let leader = self.leader(job, now);
        let delay = sample.difference - leader.offset.difference;
        if delay.0 <= 0 || delay > IMPLAUSIBLE || leader.pinned_at == Some(activated) {
            leader.offset = sample;
        } else if delay <= PUSH_DELAY_MAX {
            let drift = Millis((now - leader.offset.at).0 / DRIFT).min(delay);
            if drift.0 > 0 {
                leader.offset = Sample { difference: leader.offset.difference + drift, at: now };
            }
        } else {
            let is_like = |late: &Sample| {
                late.activated() == activated
                    || (late.difference - sample.difference).0.abs() <= STEADY
            };
            let late = *leader.late.insert(leader.late.filter(is_like).unwrap_or(sample));
            if now - late.at < LASTING {
                return None;
            }
            leader.pinned_at = (late.activated() == activated).then_some(activated);
            leader.offset = sample;
        }
        leader.late = None;
        let offset = leader.offset.difference;
        self.smallest = self.smallest.min(offset);
        Some(sample.difference - offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The delays of pushes, each given by the broker's time of activation and our time of arrival.
    fn delays(pushes: &[(i64, i64)]) -> Vec<Option<i64>> {
        let mut delays = PushDelays::default();
        let delay = |&(activated, now)| {
            delays.observe(Key(1), Millis(activated), Millis(now)).map(|delay| delay.0)
        };
        pushes.iter().map(delay).collect()
    }

    #[test]
    fn pushes_from_before_a_freeze_are_rejected() {
        let pushes = [(100, 100), (200, 8_000), (4_000, 8_001), (7_000, 8_002), (8_100, 8_100)];
        assert_eq!(delays(&pushes), [Some(0), None, None, Some(995), Some(0)]);
        assert_eq!(delays(&[(0, 8_000), (10, 8_001)]), [None, None], "also the very first");
        let twice = [(0, 8_000), (8_100, 8_100), (20_000, 28_000)];
        assert_eq!(delays(&twice), [None, Some(0), None], "also after a freeze of the same length");
    }

    #[test]
    fn a_broker_whose_clock_is_ahead_hides_no_delay() {
        assert_eq!(delays(&[(60_000, 0), (60_100, 6_000)]), [Some(0), None]);
        let mut delays = PushDelays::default();
        delays.observe(Key(1), Millis(60_000), Millis(0));
        let of_other_partition = Key::new(beegate_model::PartitionId(2), 1);
        assert_eq!(delays.observe(of_other_partition, Millis(60_100), Millis(6_000)), None);
    }

    #[test]
    fn a_clock_may_drift_by_a_thousandth_since_the_last_punctual_push() {
        let drifting = [(0, 0), (499, 500), (999, 1_000)];
        assert_eq!(delays(&drifting), [Some(0), Some(1), Some(0)]);
        let delayed = [(0, 0), (900_000, 900_000), (900_001, 900_901)];
        assert_eq!(delays(&delayed), [Some(0), Some(0), Some(900)]);
    }

    #[test]
    fn a_clock_that_is_behind_costs_one_second_of_pushes() {
        let pushes =
            [(0, 60_000), (500, 60_500), (1_000, 61_000), (1_100, 61_100), (1_200, 67_000)];
        assert_eq!(delays(&pushes), [None, None, Some(0), Some(0), None]);
    }

    #[test]
    fn a_quick_poll_shows_the_offset_before_the_first_push() {
        let mut delays = PushDelays::default();
        let [behind, ahead, other] = [1, 2, 3].map(|n| Key::new(beegate_model::PartitionId(n), 1));
        delays.calibrate(behind, Millis(0), Millis(59_990), Millis(60_000));
        assert_eq!(delays.observe(behind, Millis(100), Millis(60_100)), Some(Millis(0)));
        delays.calibrate(ahead, Millis(120_000), Millis(59_990), Millis(60_000));
        assert_eq!(delays.observe(ahead, Millis(120_100), Millis(66_000)), None);
        assert_eq!(delays.observe(other, Millis(120_100), Millis(66_000)), None);
    }

    #[test]
    fn jobs_of_one_millisecond_do_not_hide_a_freeze() {
        let pushes = [(100, 100), (100, 101), (100, 8_000), (100, 8_001), (200, 8_002)];
        assert_eq!(delays(&pushes), [Some(0), Some(1), None, None, None]);
    }

    #[test]
    fn a_pinned_clock_costs_one_second_of_pushes_and_an_absurd_one_none() {
        let pushes = [(5, 5), (5, 60_000), (5, 61_000), (5, 900_000)];
        assert_eq!(delays(&pushes), [Some(0), None, Some(0), Some(0)]);
        assert_eq!(delays(&[(0, 1_800_000_000_000)]), [Some(0)]);
    }
}
