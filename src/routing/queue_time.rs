//! Who is refused when commands wait long before they are sent: the gateway itself has too much to do.
//!
//! A command that is sent late is work for a client that may have given up, and makes the next ones
//! later still. [`QueueTime`], one per queue, therefore looks at how long what comes out of it has
//! waited. A burst fills a queue for a moment, and all of it is sent. Only when for a whole
//! [`stretch`] *nothing* came out sooner than its class may wait, the queue does not empty any more,
//! and from then on what waited too long is refused: polls first, then what begins work, then what
//! moves it on; what ends work never. It is over when the queue was half as long for a moment.
//! The rule is that of controlled delay (CoDel).
//!
//! Invariants: what waited no longer than its class may is never refused; nor is anything while few
//! come, or after a pause; a class is never refused for a wait for which a higher one is.

use std::time::Duration;

use super::Class;
use beegate_model::Millis;

/// So few commands in a stretch are no overload, however long they waited.
const ENOUGH: u32 = 16;
/// Classes that may be refused.
const REFUSED: [Class; 3] = [Class::Poll, Class::Creation, Class::Progress];

/// How long is looked at before it is judged, if polls may wait for `most`.
#[must_use]
pub fn stretch(most: Duration) -> Millis {
    Millis(i64::try_from(most.as_millis().saturating_mul(10)).unwrap_or(i64::MAX).max(1))
}

/// How long a command of this class may wait; `None` for as long as it takes.
#[must_use]
pub fn allowance(class: Class, most: Duration) -> Option<Duration> {
    match class {
        Class::Poll => Some(most),
        Class::Creation => Some(most.saturating_mul(2)),
        Class::Progress => Some(most.saturating_mul(4)),
        Class::Completion => None,
    }
}

/// See the module.
#[derive(Clone, Debug, Default)]
pub struct QueueTime {
    began: Option<Millis>,
    /// The shortest wait since then.
    least: Duration,
    count: u32,
    /// Whether a class is refused, by the class's number.
    refusing: [bool; REFUSED.len()],
}

impl QueueTime {
    /// Takes note of a command that comes out of the queue `now`, and lets it pass. Polls may wait for
    /// `most`; 0 switches it off.
    ///
    /// # Errors
    /// How long such a command may wait; it is to be refused.
    pub fn pass(
        &mut self,
        class: Class,
        waited: Duration,
        most: Duration,
        now: Millis,
    ) -> Result<(), Duration> {
        if most.is_zero() {
            *self = Self::default();
            return Ok(());
        }
        self.close_interval(waited, most, now);
        self.least = if self.count == 0 { waited } else { self.least.min(waited) };
        self.count = self.count.saturating_add(1);
        let Some(allowed) = allowance(class, most) else { return Ok(()) };
        let refusing = self.refusing.get(class as usize).copied().unwrap_or(false);
        if refusing && waited > allowed { Err(allowed) } else { Ok(()) }
    }

    /// At the end of a stretch, when somebody comes who `waited`: whether the queue ever was short in it.
    fn close_interval(&mut self, waited: Duration, most: Duration, now: Millis) {
        let length = stretch(most);
        let elapsed = self.began.map(|began| now - began);
        if elapsed.is_some_and(|elapsed| elapsed < length) {
            return;
        }
        // After a pause in which nobody waited nothing is known.
        let late = Millis::from(waited);
        let known =
            elapsed.is_some_and(|elapsed| elapsed - late < Millis(length.0.saturating_mul(2)));
        for (class, refusing) in REFUSED.into_iter().zip(&mut self.refusing) {
            let allowed = allowance(class, most).unwrap_or(Duration::MAX);
            let bound = if *refusing { allowed / 2 } else { allowed };
            *refusing = known && self.count >= ENOUGH && self.least > bound;
        }
        (self.began, self.count) = (Some(now), 0);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::*;

    const MOST: Duration = Duration::from_millis(100);

    /// A queue that gets `arrivals` per millisecond and from which `served` per millisecond are sent;
    /// what is refused costs nothing.
    #[derive(Default)]
    struct World {
        queue: VecDeque<(i64, Class)>,
        rule: QueueTime,
        now: i64,
        refused: [u32; 4],
        sent: [u32; 4],
        /// The longest wait of what was sent since this was last reset.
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
                    && let Some((came, class)) = self.queue.pop_front()
                {
                    let waited = Duration::from_millis(self.now.abs_diff(came));
                    match self.rule.pass(class, waited, MOST, Millis(self.now)) {
                        Ok(()) => {
                            left -= 1;
                            self.sent[class as usize] += 1;
                            self.longest = self.longest.max(self.now - came);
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
    fn a_queue_that_does_not_empty_is_kept_short_at_the_cost_of_what_begins_work() {
        let mut world = World::default();
        let load = [(1.5, Class::Creation), (0.2, Class::Poll), (0.4, Class::Completion)];
        world.run(4_000, 1, &load);
        world.longest = 0;
        let (sent, refused) = (world.sent, world.refused);
        world.run(20_000, 1, &load);
        assert!(world.longest <= 300, "{} ms", world.longest);
        let polls = world.sent[Class::Poll as usize] - sent[Class::Poll as usize];
        assert!(polls < 40, "{polls} polls of 4000 were sent");
        let creations = world.sent[Class::Creation as usize] - sent[Class::Creation as usize];
        assert!(creations > 9_000, "what there is room for is sent: {creations}");
        assert_eq!(world.refused[Class::Completion as usize], 0);
        assert!(world.refused[Class::Creation as usize] > refused[Class::Creation as usize]);
        // The load goes away: after two stretches nothing is refused.
        world.run(2_100, 1, &[(0.5, Class::Creation), (0.1, Class::Poll)]);
        let refused = world.refused;
        world.run(5_000, 1, &[(0.5, Class::Creation), (0.1, Class::Poll)]);
        assert_eq!(world.refused, refused);
    }

    #[test]
    fn few_commands_a_pause_and_the_switch_refuse_nothing() {
        let late = Duration::from_secs(9);
        let mut rule = QueueTime::default();
        for at in 0..100 {
            let few = rule.pass(Class::Poll, late, MOST, Millis(at * 100));
            assert_eq!(few, Ok(()), "ten in a stretch");
        }
        let fill = |rule: &mut QueueTime, from: i64| {
            (0..200).map(|at| rule.pass(Class::Poll, late, MOST, Millis(from + at * 10))).last()
        };
        let mut rule = QueueTime::default();
        assert_eq!(fill(&mut rule, 0), Some(Err(MOST)));
        assert_eq!(rule.pass(Class::Poll, MOST, MOST, Millis(1_995)), Ok(()), "not too long");
        let slow = Duration::from_secs(1);
        assert_eq!(rule.pass(Class::Poll, slow, MOST, Millis(9_000)), Ok(()), "after a pause");
        assert_eq!(fill(&mut rule, 9_000), Some(Err(MOST)));
        assert_eq!(rule.pass(Class::Poll, late, Duration::ZERO, Millis(11_000)), Ok(()));
        assert_eq!(rule.pass(Class::Poll, late, MOST, Millis(11_001)), Ok(()), "it begins anew");
    }

    #[test]
    fn a_thread_that_seldom_gets_a_turn_is_overloaded_too() {
        let mut rule = QueueTime::default();
        let mut last = Ok(());
        for turn in 0..5 {
            let now = turn * 4_000;
            for command in 0..200 {
                let waited = Duration::from_millis(3_900);
                last = rule.pass(Class::Creation, waited, MOST, Millis(now + command));
            }
        }
        assert_eq!(last, Err(2 * MOST), "what comes now has waited since the last turn");
    }

    proptest! {
        #[test]
        fn only_what_waited_too_long_is_refused_and_higher_classes_later(
            comes in prop::collection::vec((0usize..4, 0u64..1_000, 0i64..50), 1..500),
        ) {
            let classes = [Class::Poll, Class::Creation, Class::Progress, Class::Completion];
            let (mut rule, mut now) = (QueueTime::default(), Millis(0));
            for (class, waited, pause) in comes {
                now = now + Millis(pause);
                let waited = Duration::from_millis(waited);
                let before = rule.clone();
                let passed = rule.pass(classes[class], waited, MOST, now);
                if let Err(allowed) = passed {
                    prop_assert!(waited > allowed && class < 3);
                    for lower in &classes[..class] {
                        let lower = before.clone().pass(*lower, waited, MOST, now);
                        prop_assert!(lower.is_err(), "a lower class passes");
                    }
                }
            }
        }
    }
}
