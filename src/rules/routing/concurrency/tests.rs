//! Tests of the individual rules, and against a simulated overloaded leader.

use std::assert_matches;
use std::collections::VecDeque;

use super::*;

const TICK: Millis = Millis(1);

/// A leader with a fixed capacity and latency that rejects the excess, behind a gateway that is
/// offered more load than that.
struct World {
    capacity: usize,
    latency: Millis,
    working: VecDeque<(Millis, Entered)>,
    core: Concurrency,
    throttle: Arc<Throttle>,
    now: Millis,
    sent: usize,
    refused_by_leader: usize,
    refused_here: [usize; 4],
}

impl World {
    fn new(capacity: usize, max: usize) -> Self {
        Self {
            capacity,
            latency: Millis(20),
            working: VecDeque::new(),
            core: Concurrency::new(max),
            throttle: Throttle::new(max),
            now: Millis(0),
            sent: 0,
            refused_by_leader: 0,
            refused_here: [0; 4],
        }
    }

    fn record(&mut self, feedback: Feedback) {
        if let Some(limit) = self.core.record(feedback, self.throttle.in_flight(), self.now) {
            self.throttle.set(limit);
        }
    }

    fn offer(&mut self, kind: CommandKind) {
        let Ok(entered) = self.throttle.enter(kind) else {
            self.refused_here[Class::of(kind) as usize] += 1;
            return;
        };
        self.sent += 1;
        if self.working.len() >= self.capacity {
            self.refused_by_leader += 1;
            self.record(Feedback::Refused);
        } else {
            self.working.push_back((self.now + self.latency, entered.expect("a prompt command")));
        }
    }

    fn run(&mut self, millis: i64, mut offered: impl FnMut(&mut Self)) {
        let end = self.now + Millis(millis);
        while self.now < end {
            self.now = self.now + TICK;
            while self.working.front().is_some_and(|(due, _)| *due <= self.now) {
                self.record(Feedback::Accepted);
                self.working.pop_front();
            }
            offered(self);
            if self.now.0 % 1_000 == 0
                && let Some(limit) = self.core.expire_limit(self.now)
            {
                self.throttle.set(limit);
            }
        }
    }

    fn reset_counts(&mut self) {
        (self.sent, self.refused_by_leader, self.refused_here) = (0, 0, [0; 4]);
    }
}

#[test]
fn the_limit_follows_the_capacity_of_the_leader() {
    let mut world = World::new(100, 4096);
    let flood =
        |world: &mut World| (0..30).for_each(|_| world.offer(CommandKind::CreateProcessInstance));
    world.run(2_000, flood);
    world.reset_counts();
    world.run(10_000, flood);
    let limit = world.throttle.limit();
    assert!((60..=180).contains(&limit), "{limit} for a leader with capacity 100");
    let share = world.refused_by_leader as f64 / world.sent as f64;
    assert!(share < 0.25, "the leader still refuses {share:.2} of what it is sent");
    world.capacity = 1_000;
    world.run(15_000, flood);
    assert!(world.throttle.limit() > 700, "{} of 1000", world.throttle.limit());
}

#[test]
fn completions_pass_while_creations_flood() {
    let mut world = World::new(80, 4096);
    let mixed = |world: &mut World| {
        (0..20).for_each(|_| world.offer(CommandKind::CreateProcessInstance));
        (0..10).for_each(|_| world.offer(CommandKind::ActivateJobs));
        world.offer(CommandKind::CompleteJob);
    };
    world.run(2_000, mixed);
    world.reset_counts();
    world.run(10_000, mixed);
    let [polls, creations, _, completions] = world.refused_here;
    assert_eq!(completions, 0, "none of 10,000 completions is refused here");
    assert!(creations > 100_000 && polls > 90_000, "{creations} creations, {polls} polls");
}

#[test]
fn commands_that_leaders_always_accept_are_not_throttled() {
    let throttle = Throttle::new(4096);
    throttle.set(MIN_LIMIT);
    let kinds = [
        CommandKind::CompleteJob,
        CommandKind::FailJob,
        CommandKind::CancelProcessInstance,
        CommandKind::Deploy,
    ];
    let entered: Vec<_> = (0..100).flat_map(|_| kinds.map(|kind| throttle.enter(kind))).collect();
    assert!(entered.iter().all(Result::is_ok), "far more than {MIN_LIMIT} at once");
    assert!(throttle.enter(CommandKind::SetVariables).is_err());
}

#[test]
fn nothing_is_limited_without_rejections() {
    let throttle = Throttle::new(2);
    let three: Vec<_> = (0..3).map(|_| throttle.enter(CommandKind::ActivateJobs)).collect();
    assert!(three.iter().all(Result::is_ok));
    let mut core = Concurrency::new(4096);
    for now in 0..100_000 {
        assert_eq!(core.record(Feedback::Accepted, 4_000, Millis(now)), None);
    }
}

#[test]
fn occasional_rejections_are_not_overload() {
    let window = |refused: u32| {
        let mut core = Concurrency::new(100);
        let mut found = None;
        for i in 0..=100 {
            let feedback = if i < refused { Feedback::Refused } else { Feedback::Accepted };
            found = core.record(feedback, 64, Millis(i64::from(i))).or(found);
        }
        found
    };
    assert_eq!(window(5), None);
    assert_eq!(window(6), Some(48), "three quarters of what was in flight");
}

/// Only the leader's recent rejections matter, not its past or current latency.
#[test]
fn a_burst_passes_unless_the_leader_refused_just_now() {
    let mut world = World::new(10, 4096);
    world.run(1_000, |world| (0..30).for_each(|_| world.offer(CommandKind::CreateProcessInstance)));
    assert!(world.throttle.limit() < 50, "{}", world.throttle.limit());
    let burst = |world: &mut World| {
        world.reset_counts();
        (0..500).for_each(|_| world.offer(CommandKind::CreateProcessInstance));
        world.refused_here[Class::Creation as usize]
    };
    assert!(burst(&mut world) > 400);
    world.capacity = 1_000;
    world.latency = Millis(10_000);
    world.run(3_000, |_| {});
    assert_eq!(burst(&mut world), 0, "with slow responses");
}

#[test]
fn the_limit_has_a_minimum_and_can_grow_again() {
    let mut core = Concurrency::new(4096);
    let mut limits = (0..).filter_map(|now| core.record(Feedback::Refused, 10, Millis(now)));
    assert_eq!(limits.next(), Some(MIN_LIMIT));
    let mut limits = (200..).filter_map(|now| core.record(Feedback::Accepted, 1, Millis(now)));
    assert_eq!(limits.next(), Some(MIN_LIMIT + 1));
}

#[test]
fn commands_that_await_a_result_are_not_counted() {
    let throttle = Throttle::new(9);
    throttle.set(8);
    let waiting = CommandKind::CreateProcessInstanceWithResult;
    for _ in 0..100 {
        assert_matches!(throttle.enter(waiting), Ok(None));
    }
    let six: Vec<_> = (0..6).map(|_| throttle.enter(CommandKind::PublishMessage)).collect();
    assert_matches!(throttle.enter(waiting), Err(6), "but it is a creation");
    assert!(throttle.enter(CommandKind::CompleteJob).is_ok());
    drop(six);
    assert_eq!((throttle.in_flight(), throttle.counts()), (0, (1, 1)));
    throttle.set(8);
    assert_eq!(throttle.counts(), (1, 1), "the same limit is not a lower one");
}

#[test]
fn shares_grow_with_importance_and_never_vanish() {
    let classes = [Class::Poll, Class::Creation, Class::Progress, Class::Completion];
    assert_eq!(classes.map(|class| class.share(4096)), [2560, 3072, 3584, 4096]);
    assert_eq!(classes.map(|class| class.share(MIN_LIMIT)), [5, 6, 7, 8]);
    assert_eq!(classes.map(|class| class.share(1)), [1, 1, 1, 1]);
    for limit in 0..5_000 {
        assert!(classes.map(|class| class.share(limit)).is_sorted());
    }
}

#[test]
fn each_kind_has_its_class() {
    assert_eq!(Class::of(CommandKind::ActivateJobs), Class::Poll);
    assert_eq!(Class::of(CommandKind::CreateProcessInstance), Class::Creation);
    assert_eq!(Class::of(CommandKind::ResolveIncident), Class::Progress);
    assert_eq!(Class::of(CommandKind::CompleteJob), Class::Completion);
}

#[test]
fn a_limit_lasts_from_the_latest_refusal() {
    let mut concurrency = Concurrency::new(100);
    for now in [Millis(0), WINDOW] {
        concurrency.record(Feedback::Refused, 40, now);
    }
    assert_eq!(concurrency.expire_limit(LIMIT_TTL), None);
    assert_eq!(concurrency.expire_limit(LIMIT_TTL + WINDOW), Some(100));
    assert!(!concurrency.is_limited());
}
