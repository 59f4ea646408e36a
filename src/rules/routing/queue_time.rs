//! Load shedding by queueing delay, for when the gateway itself is overloaded.
//!
//! A command that is sent late is work for a client that may have given up, and it delays the next
//! ones further. [`QueueTime`], one per queue, therefore tracks how long dequeued commands have
//! waited. A burst fills the queue only briefly and is sent in full. If *no* command is dequeued
//! within a class's allowance for an entire [`interval`], the queue is no longer draining, and
//! commands that waited too long are rejected: polls first, then creations, then progress, and
//! never completions. Shedding stops once a command has waited at most half the allowance. This is
//! the controlled delay (CoDel) algorithm.
//!
//! Invariants: a command that waited no longer than its allowance is never rejected, and none is at
//! a low rate or after a pause; if a class is rejected for some delay, so are all lower classes.

use std::time::Duration;

use beegate_model::{Class, Millis};

/// Fewer commands than this in an interval are not overload, however long they waited.
const MIN_SAMPLES: u32 = 16;
/// Classes that may be rejected.
const SHEDDABLE: [Class; 3] = [Class::Poll, Class::Creation, Class::Progress];

/// The length of the observation interval, if polls may wait for `target`.
pub fn interval(target: Duration) -> Millis {
    Millis(i64::try_from(target.as_millis().saturating_mul(10)).unwrap_or(i64::MAX).max(1))
}

/// How long a command of this class may wait. `None` means indefinitely.
pub fn allowance(class: Class, target: Duration) -> Option<Duration> {
    match class {
        Class::Poll => Some(target),
        Class::Creation => Some(target.saturating_mul(2)),
        Class::Progress => Some(target.saturating_mul(4)),
        Class::Completion => None,
    }
}

/// The CoDel state of one queue.
#[derive(Clone, Debug, Default)]
pub struct QueueTime {
    started_at: Option<Millis>,
    /// The shortest wait in the current interval.
    min_wait: Duration,
    count: u32,
    /// Whether each class is being shed, indexed by class.
    shedding: [bool; SHEDDABLE.len()],
}

impl QueueTime {
    /// Records a command that is dequeued `now`, and admits it. Polls may wait for `target`; zero
    /// disables shedding.
    ///
    /// # Errors
    /// The allowance that the command exceeded. It must be rejected.
    pub fn pass(
        &mut self,
        class: Class,
        waited: Duration,
        target: Duration,
        now: Millis,
    ) -> Result<(), Duration> {
        if target.is_zero() {
            *self = Self::default();
            return Ok(());
        }
        self.close_interval(waited, target, now);
        self.min_wait = if self.count == 0 { waited } else { self.min_wait.min(waited) };
        self.count = self.count.saturating_add(1);
        let Some(allowed) = allowance(class, target) else { return Ok(()) };
        let shedding = self.shedding.get(class as usize).copied().unwrap_or(false);
        if shedding && waited > allowed { Err(allowed) } else { Ok(()) }
    }

    /// If the interval is over, decides which classes to shed, by whether the queue was ever short.
    fn close_interval(&mut self, waited: Duration, target: Duration, now: Millis) {
        let length = interval(target);
        let elapsed = self.started_at.map(|began| now - began);
        if elapsed.is_some_and(|elapsed| elapsed < length) {
            return;
        }
        // After an idle period, the last interval is stale.
        let late = Millis::from(waited);
        let known =
            elapsed.is_some_and(|elapsed| elapsed - late < Millis(length.0.saturating_mul(2)));
        for (class, shedding) in SHEDDABLE.into_iter().zip(&mut self.shedding) {
            let allowed = allowance(class, target).unwrap_or(Duration::MAX);
            let bound = if *shedding { allowed / 2 } else { allowed };
            *shedding = known && self.count >= MIN_SAMPLES && self.min_wait > bound;
        }
        (self.started_at, self.count) = (Some(now), 0);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::*;

    const TARGET: Duration = Duration::from_millis(100);

    /// A queue with given arrival and service rates per millisecond. Rejections cost nothing.
    #[derive(Default)]
    struct World {
        queue: VecDeque<(i64, Class)>,
        rule: QueueTime,
        now: i64,
        refused: [u32; 4],
        sent: [u32; 4],
        /// The longest wait of a sent command since the last reset.
        longest: i64,
        due: f64,
    }

    impl World {
        fn run(&mut self, millis: i64, served: usize, arrivals: &[(f64, Class)]) {
            for _ in 0..millis {
                self.now += 1;
                for (rate, class) in arrivals {
                    self.due += rate;
                    while self.due >= 1.0 {
                        self.due -= 1.0;
                        self.queue.push_back((self.now, *class));
                    }
                }
                let mut left = served;
                while left > 0
                    && let Some((arrived, class)) = self.queue.pop_front()
                {
                    let waited = Duration::from_millis(self.now.abs_diff(arrived));
                    match self.rule.pass(class, waited, TARGET, Millis(self.now)) {
                        Ok(()) => {
                            left -= 1;
                            self.sent[class as usize] += 1;
                            self.longest = self.longest.max(self.now - arrived);
                        }
                        Err(_) => self.refused[class as usize] += 1,
                    }
                }
            }
        }
    }

    #[test]
    fn bursts_pass_however_often_they_come() {
        let mut world = World::default();
        for _ in 0..20 {
            world.run(1, 4, &[(3_000.0, Class::Creation), (200.0, Class::Poll)]);
            world.run(1_000, 4, &[(0.5, Class::Creation)]);
        }
        assert!(world.longest > 500, "they did wait: {} ms", world.longest);
        assert_eq!(world.refused, [0; 4]);
    }

    #[test]
    fn a_standing_queue_is_kept_short_by_shedding_polls_and_creations() {
        let mut world = World::default();
        let load = [(1.5, Class::Creation), (0.2, Class::Poll), (0.4, Class::Completion)];
        world.run(4_000, 1, &load);
        world.longest = 0;
        let sent = world.sent;
        let refused = world.refused;
        world.run(20_000, 1, &load);
        assert!(world.longest <= 300, "{} ms", world.longest);
        let polls = world.sent[Class::Poll as usize] - sent[Class::Poll as usize];
        assert!(polls < 40, "{polls} polls of 4000 were sent");
        let creations = world.sent[Class::Creation as usize] - sent[Class::Creation as usize];
        assert!(creations > 9_000, "the capacity is used: {creations}");
        assert_eq!(world.refused[Class::Completion as usize], 0);
        assert!(world.refused[Class::Creation as usize] > refused[Class::Creation as usize]);
        // The load drops. After two intervals nothing is rejected.
        world.run(2_100, 1, &[(0.5, Class::Creation), (0.1, Class::Poll)]);
        let refused = world.refused;
        world.run(5_000, 1, &[(0.5, Class::Creation), (0.1, Class::Poll)]);
        assert_eq!(world.refused, refused);
    }

    #[test]
    fn nothing_is_shed_at_a_low_rate_after_a_pause_or_when_disabled() {
        let late = Duration::from_secs(9);
        let mut rule = QueueTime::default();
        for at in 0..100 {
            let few = rule.pass(Class::Poll, late, TARGET, Millis(at * 100));
            assert_eq!(few, Ok(()), "ten per interval");
        }
        let fill = |rule: &mut QueueTime, from: i64| {
            (0..200).map(|at| rule.pass(Class::Poll, late, TARGET, Millis(from + at * 10))).last()
        };
        let mut rule = QueueTime::default();
        assert_eq!(fill(&mut rule, 0), Some(Err(TARGET)));
        assert_eq!(rule.pass(Class::Poll, TARGET, TARGET, Millis(1_995)), Ok(()), "not too long");
        let slow = Duration::from_secs(1);
        assert_eq!(rule.pass(Class::Poll, slow, TARGET, Millis(9_000)), Ok(()), "after a pause");
        assert_eq!(fill(&mut rule, 9_000), Some(Err(TARGET)));
        assert_eq!(rule.pass(Class::Poll, late, Duration::ZERO, Millis(11_000)), Ok(()));
        assert_eq!(
            rule.pass(Class::Poll, late, TARGET, Millis(11_001)),
            Ok(()),
            "the state was reset"
        );
    }

    #[test]
    fn one_short_wait_in_an_interval_shows_that_the_queue_drains() {
        let late = 3 * TARGET;
        for (shortest, expected) in [(TARGET, Ok(())), (2 * TARGET, Err(TARGET))] {
            let mut rule = QueueTime::default();
            for sample in 0..MIN_SAMPLES {
                let waited = if sample == 5 { shortest } else { late };
                assert_eq!(rule.pass(Class::Poll, waited, TARGET, Millis(0)), Ok(()));
            }
            assert_eq!(rule.pass(Class::Poll, late, TARGET, interval(TARGET)), expected);
        }
    }

    #[test]
    fn a_thread_that_seldom_gets_a_turn_is_overloaded_too() {
        let mut rule = QueueTime::default();
        let mut last = Ok(());
        for turn in 0..5 {
            let now = turn * 4_000;
            for command in 0..200 {
                let waited = Duration::from_millis(3_900);
                last = rule.pass(Class::Creation, waited, TARGET, Millis(now + command));
            }
        }
        assert_eq!(last, Err(2 * TARGET), "these commands have waited since the last turn");
    }

    proptest! {
        #[test]
        fn only_late_commands_are_shed_and_lower_classes_first(
            arrivals in prop::collection::vec((0usize..4, 0u64..1_000, 0i64..50), 1..500),
        ) {
            let classes = [Class::Poll, Class::Creation, Class::Progress, Class::Completion];
            let mut rule = QueueTime::default();
            let mut now = Millis(0);
            for (class, waited, pause) in arrivals {
                now = now + Millis(pause);
                let waited = Duration::from_millis(waited);
                let before = rule.clone();
                let passed = rule.pass(classes[class], waited, TARGET, now);
                if let Err(allowed) = passed {
                    prop_assert!(waited > allowed && class < 3);
                    for lower in &classes[..class] {
                        let lower = before.clone().pass(*lower, waited, TARGET, now);
                        prop_assert!(lower.is_err(), "a lower class passes");
                    }
                }
            }
        }
    }
}
