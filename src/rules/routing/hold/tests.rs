//! The hold queue in simulated time.

use std::assert_matches;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use beegate_model::PartitionId;
use harness::views::led_by;

const ONE: Awaited = Awaited::Partition(PartitionId(1));
const TWO: Awaited = Awaited::Partition(PartitionId(2));

fn hold<T>(queue: &mut HoldQueue<T>, command: T, awaited: Awaited, class: Class) -> Place {
    let place = queue.new_place(class, Millis(0), Millis(5_000));
    queue.hold(command, awaited, place, Millis(0));
    place
}

fn released<T>(events: Vec<HoldEvent<T>>) -> (Vec<T>, Vec<Slot>) {
    let released = |event| match event {
        HoldEvent::Released(command, slot) => (command, slot),
        _ => panic!("not a release"),
    };
    events.into_iter().map(released).unzip()
}

#[test]
fn completions_leave_first_and_the_rest_follows_as_the_leader_responds() {
    let mut queue = HoldQueue::new(Windows::new(2));
    hold(&mut queue, "message", ONE, Class::Creation);
    hold(&mut queue, "cancellation", ONE, Class::Progress);
    let first = hold(&mut queue, "completion 1", ONE, Class::Completion);
    hold(&mut queue, "completion 2", ONE, Class::Completion);
    hold(&mut queue, "elsewhere", TWO, Class::Completion);
    assert!(queue.poll(Millis(10), |_| false).is_empty());
    assert_eq!(queue.next_due(), Some(Millis(5_000)), "no timer runs without a leader");

    let mut poll = |now| released(queue.poll(Millis(now), |awaited| awaited == ONE));
    let (commands, mut slots) = poll(100);
    assert_eq!(commands, ["completion 1", "completion 2"]);
    assert!(poll(110).0.is_empty(), "the window is full");
    slots.pop();
    assert!(poll(119).0.is_empty(), "the step is not over");
    assert_eq!(poll(120).0, ["cancellation"]);

    drop(slots);
    queue.hold("completion 1", ONE, first, Millis(125));
    let mut poll = |now| released(queue.poll(Millis(now), |awaited| awaited == ONE)).0;
    assert_eq!(poll(140), ["completion 1"], "a failed attempt keeps its place");
    assert_eq!(poll(150), ["message"]);
    assert_eq!(queue.len(), 1);
}

/// The times at which 20 commands are sent to a leader that refuses them until `resumed_at`. It
/// responds to the commands that it accepts only if `responds`.
fn attempts(resumed_at: i64, responds: bool) -> Vec<i64> {
    let mut queue = HoldQueue::new(Windows::new(32));
    let mut times = Vec::new();
    let mut running = Vec::new();
    for _ in 0..20 {
        let place = queue.new_place(Class::Completion, Millis(0), Millis(5_000));
        queue.hold(place, ONE, place, Millis(0));
    }
    while let Some(now) = queue.next_due().filter(|_| !queue.is_empty()) {
        let (places, slots) = released(queue.poll(now, |_| true));
        times.extend(places.iter().map(|_| now.0));
        if now.0 < resumed_at {
            places.into_iter().for_each(|place| queue.hold(place, ONE, place, now));
        } else if !responds {
            running.extend(slots);
        }
    }
    times
}

#[test]
fn a_paused_partition_gets_one_command_at_growing_intervals_and_then_all() {
    let paused = [&[10; 20][..], &[30, 70, 150, 310, 560, 810, 1_060]].concat();
    assert_eq!(attempts(1_000, true), [&paused[..], &[1_070; 19]].concat());
    assert_eq!(attempts(1_000, false), [&paused[..], &[1_310; 19]].concat());
    assert_eq!(attempts(0, true), [10; 20]);
}

#[test]
fn a_slow_command_does_not_stop_the_attempts_of_others() {
    let mut queue = HoldQueue::new(Windows::new(8));
    hold(&mut queue, "slow", ONE, Class::Creation);
    let place = hold(&mut queue, "refused", ONE, Class::Creation);
    let (_, mut slots) = released(queue.poll(Millis(10), |_| true));
    slots.pop();
    queue.hold("refused", ONE, place, Millis(11));
    assert_eq!(released(queue.poll(Millis(30), |_| true)).0, ["refused"]);
}

#[test]
fn a_new_leader_gets_a_full_window_at_once() {
    let mut queue = HoldQueue::new(Windows::new(8));
    let places = [(); 2].map(|()| hold(&mut queue, (), ONE, Class::Creation));
    drop(queue.poll(Millis(10), |_| true));
    places.into_iter().for_each(|place| queue.hold((), ONE, place, Millis(11)));
    assert!(queue.poll(Millis(12), |_| false).is_empty());
    assert_eq!(queue.poll(Millis(13), |_| true).len(), 2);
    assert!(queue.poll(Millis(14), |_| false).is_empty());
    assert_eq!(queue.next_due(), None, "released commands have no deadline");
}

#[test]
fn a_leader_that_is_lost_again_leaves_no_timer_and_delays_no_other_partition() {
    let mut queue = HoldQueue::new(Windows::new(8));
    hold(&mut queue, (), ONE, Class::Creation);
    hold(&mut queue, (), TWO, Class::Creation);
    drop(queue.poll(Millis(10), |awaited| awaited == ONE));
    assert_eq!(queue.next_due(), Some(Millis(1_010)));
    drop(queue.poll(Millis(20), |_| false));
    assert_eq!(queue.next_due(), Some(Millis(5_000)));
    queue.discard(|()| true);
    assert_eq!(queue.next_due(), None, "abandoned commands have no deadline");
}

#[test]
fn a_pause_ends_once_although_its_leader_is_announced_too_early() {
    let mut queue = HoldQueue::new(Windows::new(8));
    let place = hold(&mut queue, (), ONE, Class::Completion);
    assert_eq!(released(queue.poll(Millis(250), |_| true)).0.len(), 1);
    queue.hold((), ONE, place, Millis(260));
    assert!(queue.poll(Millis(1_500), |_| false).is_empty());
    assert_eq!(released(queue.poll(Millis(2_000), |_| true)).0.len(), 1);
    assert_eq!(queue.next_due(), Some(Millis(3_000)));
    let events = queue.poll(Millis(3_000), |_| true);
    assert_matches!(events[..], [HoldEvent::Resumed { awaited: ONE, at: Millis(2_000) }]);
    assert_eq!(queue.next_due(), None);
}

#[test]
fn any_partition_means_any_active_one() {
    let mut view = led_by(&[None, Some(0)]);
    assert!(Awaited::Any.has_leader(&view) && TWO.has_leader(&view) && !ONE.has_leader(&view));
    view.active_partitions = Some(vec![PartitionId(1)]);
    assert!(!Awaited::Any.has_leader(&view));
}

/// Clients and leaders that act at random. The queue is polled only when it asks for that, and when
/// a leader changes.
struct World {
    random: StdRng,
    window: usize,
    queue: HoldQueue<(Awaited, Place)>,
    leaders: BTreeSet<Awaited>,
    held: BTreeSet<(Awaited, Place)>,
    outstanding: Vec<((Awaited, Place), Slot)>,
    paused: BTreeSet<Awaited>,
}

impl World {
    fn hold(&mut self, (awaited, place): (Awaited, Place), now: Millis) {
        self.queue.hold((awaited, place), awaited, place, now);
        self.held.insert((awaited, place));
        self.paused.insert(awaited);
    }

    fn act(&mut self, now: Millis) {
        let awaited = [ONE, TWO, Awaited::Any][self.random.random_range(0..3)];
        match self.random.random_range(0..100) {
            0..20 => {
                let classes = [Class::Creation, Class::Progress, Class::Completion];
                let class = classes[self.random.random_range(0..3)];
                let until = now + Millis(self.random.random_range(1..800));
                let place = self.queue.new_place(class, now, until);
                self.hold((awaited, place), now);
            }
            20..45 if !self.outstanding.is_empty() => {
                let index = self.random.random_range(0..self.outstanding.len());
                let (command, _) = self.outstanding.swap_remove(index);
                if self.random.random_bool(0.3) && now < command.1.until {
                    self.hold(command, now);
                }
            }
            45 => {
                if !self.leaders.remove(&awaited) {
                    self.leaders.insert(awaited);
                }
                self.poll(now);
            }
            46 => {
                let is_abandoned = |(_, place): &(Awaited, Place)| place.number.is_multiple_of(7);
                self.queue.discard(is_abandoned);
                self.held.retain(|command| !is_abandoned(command));
            }
            _ => {}
        }
    }

    fn poll(&mut self, now: Millis) {
        for event in self.queue.poll(now, |awaited| self.leaders.contains(&awaited)) {
            match event {
                HoldEvent::Released((awaited, place), slot) => {
                    assert!(now < place.until && self.leaders.contains(&awaited));
                    let first = self.held.iter().find(|(other, _)| *other == awaited);
                    assert_eq!(first, Some(&(awaited, place)), "released out of order");
                    self.held.remove(&(awaited, place));
                    self.outstanding.push(((awaited, place), slot));
                    let sent = self.outstanding.iter().filter(|((to, _), _)| *to == awaited);
                    assert!(sent.count() <= self.window);
                }
                HoldEvent::Expired(command) => {
                    assert_eq!(command.1.until, now, "expired early or late");
                    assert!(self.held.remove(&command), "left twice");
                }
                HoldEvent::Resumed { awaited, .. } => {
                    assert!(self.paused.remove(&awaited), "resumed twice");
                    assert!(self.held.iter().all(|(other, _)| *other != awaited));
                }
            }
        }
        assert!(self.queue.next_due().is_none_or(|due| due > now), "the timer would spin");
        assert_eq!(self.queue.len(), self.held.len());
    }
}

#[test]
fn each_command_leaves_once_in_order_and_in_time() {
    for seed in 0..100 {
        let mut random = StdRng::seed_from_u64(seed);
        let window = random.random_range(1..6);
        let mut world = World {
            random,
            window,
            queue: HoldQueue::new(Windows::new(window)),
            leaders: BTreeSet::new(),
            held: BTreeSet::new(),
            outstanding: Vec::new(),
            paused: BTreeSet::new(),
        };
        println!("seed {seed}");
        for now in (0..2_000).map(Millis) {
            if world.queue.next_due().is_some_and(|due| due <= now) {
                world.poll(now);
            }
            world.act(now);
        }
        world.leaders.extend([ONE, TWO, Awaited::Any]);
        world.poll(Millis(2_000));
        while let Some(due) = world.queue.next_due() {
            world.outstanding.clear();
            world.poll(due);
        }
        assert!(world.held.is_empty() && world.paused.is_empty());
    }
}

#[test]
fn a_pause_without_held_commands_ends_too() {
    let mut queue = HoldQueue::<()>::new(Windows::new(8));
    queue.begin_pause(ONE, Millis(0));
    assert_eq!(queue.next_due(), Some(STEP));
    assert!(queue.poll(STEP, |_| true).is_empty());
    assert_matches!(queue.poll(STEP + SETTLE, |_| true)[..], [HoldEvent::Resumed { .. }]);
}

#[test]
fn the_backoff_starts_anew_after_an_accepted_command() {
    let mut queue = HoldQueue::new(Windows::new(1));
    let places = [(); 2].map(|()| hold(&mut queue, (), ONE, Class::Creation));
    for (place, now) in places.into_iter().zip([10, 40].map(Millis)) {
        assert_eq!(queue.poll(now, |_| true).len(), 1);
        queue.hold((), ONE, place, now);
        assert_eq!(queue.poll(now + Millis(20), |_| true).len(), 1);
    }
}

#[test]
fn threads_share_a_window_and_the_order_of_release() {
    let windows = Windows::new(2);
    let mut queues = [(); 2].map(|()| HoldQueue::new(Arc::clone(&windows)));
    for (thread, command) in [(0, "a"), (0, "b"), (1, "c"), (0, "d"), (1, "e"), (0, "f")] {
        hold(&mut queues[thread], command, ONE, Class::Creation);
    }
    hold(&mut queues[1], "completion", ONE, Class::Completion);
    let mut step = |now| {
        let events = queues.iter_mut().flat_map(|queue| queue.poll(Millis(now), |_| true));
        released(events.collect()).0
    };
    assert_eq!(step(10), ["a", "b"], "one thread can fill the window");
    assert_eq!(step(20), ["completion", "c"], "although the other thread asks first");
    assert_eq!(step(30), ["d", "e"]);
}

#[test]
fn a_thread_that_stops_asking_does_not_block_the_window() {
    let windows = Windows::new(1);
    let [mut stopped, mut running] = [(); 2].map(|()| HoldQueue::new(Arc::clone(&windows)));
    hold(&mut stopped, "a", ONE, Class::Creation);
    hold(&mut stopped, "b", ONE, Class::Creation);
    hold(&mut running, "c", ONE, Class::Creation);
    assert_eq!(released(stopped.poll(Millis(10), |_| true)).0, ["a"]);
    assert!(running.poll(Millis(50), |_| true).is_empty());
    assert_eq!(released(running.poll(Millis(60), |_| true)).0, ["c"]);
}
