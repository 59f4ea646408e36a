//! How long a pushed job was under way.
//!
//! A broker waits 5 s for the response to a push, and then gives the job to another worker. So a
//! push that was held up in the network, or while this process was frozen, must not be delivered.
//! The job says when it was activated, but by the broker's clock. The smallest recent difference
//! to our clock is taken for the offset between the two, and anything above it for delay.
//!
//! A push is also late if the broker has first tried gateways that are frozen. Such delays are
//! steady, so they can look like a change of its clock. If they can explain a change, the offset
//! from before it still decides for a while whether a job's lock has ended.

use std::collections::BTreeMap;

use crate::job_timing::{BROKER_PUSH_TIMEOUT, PUSH_DELAY_MAX};
use beegate_model::{Key, Millis};

/// A longer delay can only be a wrong clock.
const IMPLAUSIBLE: Millis = Millis(86_400_000);
/// Delayed pushes arrive in a burst. A difference that stays within [`STEADY`] for this long is a
/// change of a clock, and an activation time that stays the same is a pinned clock.
const LASTING: Millis = Millis(1_000);
const STEADY: i64 = 500;
/// The longest that a broker's attempts at frozen gateways delay a push, and for how long they go
/// on. By then gossip has removed those gateways.
const DETOUR_MAX: Millis = Millis(30_000);
/// What a busy broker and the network may add to those attempts.
const DETOUR_SLACK: i64 = 1_500;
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

/// Whether attempts at frozen gateways explain this delay. Each takes the broker's whole timeout,
/// until gossip removes the gateway.
fn may_be_detour(delay: Millis) -> bool {
    // An offset from a poll can make the delay too short by `STEADY`.
    (delay.0 + STEADY) % BROKER_PUSH_TIMEOUT.0 <= STEADY + DETOUR_SLACK
}

#[derive(Debug)]
struct Leader {
    offset: Sample,
    /// The offset before a recent change of its clock, with the time of that change.
    former: Option<Sample>,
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
            former: None,
            pinned_at: None,
            late: None,
        })
    }

    /// Learns the offset from a polled job, whose request was sent at `sent`.
    pub fn calibrate(&mut self, job: Key, activated: Millis, sent: Millis, now: Millis) {
        if (now - sent).0 <= STEADY {
            let leader = self.leader(job, now);
            leader.offset = Sample { difference: now - activated, at: now };
            leader.former = None;
            self.smallest = self.smallest.min(now - activated);
        }
    }

    /// The delay of a pushed `job` that was `activated` at that time of the broker's clock; `None` if
    /// the broker may have given up on it, or its `timeout` may have passed.
    pub fn observe(
        &mut self,
        job: Key,
        activated: Millis,
        timeout: Millis,
        now: Millis,
    ) -> Option<Millis> {
        let delay = self.estimate(job, activated, now)?;
        let leader = self.leader(job, now);
        if let Some(former) = leader.former {
            let age = now - activated - former.difference;
            if age <= PUSH_DELAY_MAX {
                // A punctual push shows that the clock has not changed.
                leader.former = None;
            } else if age >= timeout && age <= DETOUR_MAX {
                return None;
            }
        }
        Some(delay)
    }

    /// The delay of a push by the latest offset, which it updates; `None` if it is too long.
    fn estimate(&mut self, job: Key, activated: Millis, now: Millis) -> Option<Millis> {
        let sample = Sample { difference: now - activated, at: now };
        let leader = self.leader(job, now);
        leader.former.take_if(|former| now - former.at > DETOUR_MAX);
        leader.pinned_at.take_if(|pinned_at| *pinned_at != activated);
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
            if may_be_detour(late.difference - leader.offset.difference) {
                leader.former.get_or_insert(Sample { at: now, ..leader.offset });
            }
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

    /// The default job timeout of Java's client.
    const TIMEOUT: Millis = Millis(300_000);

    fn delays(pushes: &[(i64, i64)]) -> Vec<Option<i64>> {
        delays_with(TIMEOUT, pushes)
    }

    /// The delays of pushes, each given by the broker's time of activation and our time of arrival.
    fn delays_with(timeout: Millis, pushes: &[(i64, i64)]) -> Vec<Option<i64>> {
        let mut delays = PushDelays::default();
        let delay = |&(activated, now)| {
            delays.observe(Key(1), Millis(activated), timeout, Millis(now)).map(|delay| delay.0)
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
        delays.observe(Key(1), Millis(60_000), TIMEOUT, Millis(0));
        let of_other_partition = Key::new(beegate_model::PartitionId(2), 1);
        assert_eq!(
            delays.observe(of_other_partition, Millis(60_100), TIMEOUT, Millis(6_000)),
            None
        );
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
        assert_eq!(delays.observe(behind, Millis(100), TIMEOUT, Millis(60_100)), Some(Millis(0)));
        delays.calibrate(ahead, Millis(120_000), Millis(59_990), Millis(60_000));
        assert_eq!(delays.observe(ahead, Millis(120_100), TIMEOUT, Millis(66_000)), None);
        assert_eq!(delays.observe(other, Millis(120_100), TIMEOUT, Millis(66_000)), None);
    }

    #[test]
    fn jobs_of_one_millisecond_do_not_hide_a_freeze() {
        let pushes = [(100, 100), (100, 101), (100, 8_000), (100, 8_001), (200, 8_002)];
        assert_eq!(delays(&pushes), [Some(0), Some(1), None, None, None]);
    }

    /// Whether each of these pushes is delivered, if jobs are locked for 8 s.
    fn delivered(pushes: &[(i64, i64)]) -> Vec<bool> {
        delays_with(Millis(8_000), pushes).iter().map(Option::is_some).collect()
    }

    #[test]
    fn a_job_whose_lock_has_ended_on_the_way_is_rejected() {
        // Each frozen gateway that the broker tries first delays a job by 5 s.
        let steady = [(0, 0), (100, 10_100), (1_500, 11_500), (3_000, 13_000), (14_000, 14_000)];
        assert_eq!(delivered(&steady), [true, false, false, false, true]);
        let rising = [(1_000, 6_000), (2_000, 7_000), (100, 10_100), (1_500, 11_500)];
        assert_eq!(delivered(&rising), [false, true, false, false]);
        let of_one_millisecond = [(0, 0), (0, 5_000), (0, 10_000), (10_001, 10_001), (0, 10_002)];
        assert_eq!(delivered(&of_one_millisecond), [true, false, false, true, false]);
        let twice = [(0, 10_000), (1_000, 11_000), (12_000, 12_000)];
        let again = [(29_000, 39_000), (30_000, 40_000), (35_000, 45_000)];
        assert_eq!(delivered(&[twice, again].concat()), [false, false, true, false, false, false]);
    }

    #[test]
    fn a_clock_that_is_behind_by_more_than_the_job_timeout_costs_at_most_half_a_minute() {
        let slightly = [(0, 10_000), (1_000, 11_000), (31_000, 41_000), (31_001, 41_001)];
        assert_eq!(delivered(&slightly), [false, false, false, true]);
        assert_eq!(delivered(&[(0, 60_000), (1_000, 61_000)]), [false, true]);
        let pinned = [(5, 5), (5, 10_005), (5, 11_005), (5, 30_006)];
        assert_eq!(delivered(&pinned), [true, false, false, true]);
    }

    #[test]
    fn a_change_that_frozen_gateways_cannot_explain_costs_one_second_of_pushes() {
        let pinned = [(5, 5), (5, 3_000), (5, 4_000), (5, 10_005), (5, 15_005)];
        assert_eq!(delivered(&pinned), [true, false, true, true, true]);
        assert_eq!(delivered(&[(0, 12_000), (1_000, 13_000)]), [false, true]);
        for delay in [9_500, 11_500] {
            assert_eq!(delivered(&[(0, delay), (1_000, 1_000 + delay)]), [false, false], "{delay}");
        }
    }

    #[test]
    fn a_detour_that_gossip_cuts_short_can_still_outlast_a_lock() {
        assert_eq!(delivered(&[(0, 10_000), (1_000, 11_000), (2_500, 11_500)]), [false; 3]);
        assert_eq!(delivered(&[(0, 0), (0, 5_000), (0, 8_500)]), [true, false, false]);
    }

    #[test]
    fn a_quick_poll_confirms_a_change_of_the_clock() {
        let (mut delays, timeout) = (PushDelays::default(), Millis(8_000));
        for activated in [0, 1_000] {
            let now = Millis(activated + 10_000);
            assert_eq!(delays.observe(Key(1), Millis(activated), timeout, now), None);
        }
        delays.calibrate(Key(1), Millis(2_000), Millis(11_990), Millis(12_000));
        assert_eq!(delays.observe(Key(1), Millis(3_000), timeout, Millis(13_000)), Some(Millis(0)));
    }

    #[test]
    fn a_pinned_clock_costs_one_second_of_pushes_and_an_absurd_one_none() {
        let pushes = [(5, 5), (5, 60_000), (5, 61_000), (5, 900_000)];
        assert_eq!(delays(&pushes), [Some(0), None, Some(0), Some(0)]);
        assert_eq!(delays(&[(0, 1_800_000_000_000)]), [Some(0)]);
    }
}
