//! A fleet of three gateways under one limit on jobs in progress.

use std::assert_matches;
use std::sync::{Arc, OnceLock};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::workers::{Observer, Watch};

const NAMES: [&str; 3] = ["a", "b", "c"];
const JOB_TIMEOUT: i64 = 10_000;

struct Message {
    from: usize,
    to: usize,
    is_response: bool,
    body: Exchange,
}

struct Fleet {
    gateways: [JobRules; 3],
    jobs: [Vec<Slots>; 3],
    /// How many jobs the workers of each gateway can handle at once.
    workers: [usize; 3],
    under_way: Vec<Message>,
    now: i64,
}

fn gateway(own: &str, limit: u32, now: i64) -> JobRules {
    let mut rules = JobRules::new(false, Millis(now));
    rules.set_name(own.to_owned());
    rules.configure(vec![concurrency(limit)]);
    let peers = NAMES.into_iter().filter(|name| *name != own).map(|name| (name, false));
    rules.set_peers(&Vec::from_iter(peers), true, Millis(now));
    rules.refresh(Millis(now));
    rules
}

impl Fleet {
    fn new(limit: u32, workers: [usize; 3]) -> Self {
        let gateways = NAMES.map(|name| gateway(name, limit, 0));
        Self { gateways, jobs: Default::default(), workers, under_way: Vec::new(), now: 0 }
    }

    /// Lets all idle workers poll, and returns the jobs in progress at each gateway.
    fn poll(&mut self) -> [usize; 3] {
        for (at, jobs) in self.jobs.iter_mut().enumerate() {
            while jobs.len() < self.workers[at]
                && let Admission::Permit(mut permit) = admit(&self.gateways[at], &[], self.now)
            {
                permit.note_timeout(Millis(JOB_TIMEOUT));
                jobs.push(permit.count_job(DEFAULT_TENANT, Millis(self.now)));
            }
        }
        self.jobs.each_ref().map(Vec::len)
    }

    fn send_requests(&mut self, from: usize) {
        for (peer, body) in self.gateways[from].requests(Millis(self.now)) {
            let to = NAMES.iter().position(|name| *name == peer).unwrap();
            self.under_way.push(Message { from, to, is_response: false, body });
        }
    }

    fn deliver(&mut self, index: usize) {
        let Message { from, to, is_response, body } = self.under_way.remove(index);
        if is_response {
            self.gateways[to].responded(NAMES[from], body, Millis(self.now));
        } else {
            let body = self.gateways[to].respond(NAMES[from], body, Millis(self.now));
            self.under_way.push(Message { from: to, to: from, is_response: true, body });
        }
    }

    fn deliver_all(&mut self) {
        while !self.under_way.is_empty() {
            self.deliver(0);
        }
    }

    /// Runs on a perfect network, with jobs that last for one round.
    fn run(&mut self, millis: i64) -> [usize; 3] {
        for _ in 0..millis / 250 {
            self.now += 250;
            (0..3).for_each(|from| self.send_requests(from));
            self.deliver_all();
            self.jobs = Default::default();
            self.poll();
        }
        self.poll()
    }
}

#[test]
fn the_limit_holds_however_late_messages_arrive_and_no_slot_is_lost() {
    for seed in 0..20 {
        let mut fleet = Fleet::new(6, [0; 3]);
        let mut rng = StdRng::seed_from_u64(seed);
        for _ in 0..1_000 {
            let at = rng.random_range(0..3);
            let messages = fleet.under_way.len();
            match rng.random_range(0..16) {
                0 => fleet.now += rng.random_range(0..3_000),
                1 => fleet.workers[at] = rng.random_range(0..3) * 3,
                2 | 3 => fleet.jobs[at].truncate(rng.random_range(0..3)),
                4..10 if messages > 0 => fleet.deliver(rng.random_range(0..messages)),
                10 => drop(fleet.gateways[at].refresh(Millis(fleet.now))),
                _ => fleet.send_requests(at),
            }
            let jobs = fleet.poll();
            assert!(jobs.iter().sum::<usize>() <= 6, "seed {seed}: {jobs:?}");
        }
        fleet.workers = [9; 3];
        assert_eq!(fleet.run(2_000), [2; 3], "seed {seed}");
    }
}

#[test]
fn slots_follow_the_workers_and_a_gateway_with_few_keeps_one_spare() {
    let mut fleet = Fleet::new(12, [0; 3]);
    for (workers, jobs) in [
        ([20, 0, 0], [12, 0, 0]),
        ([20, 20, 20], [4, 4, 4]),
        ([20, 1, 20], [5, 1, 5]),
        ([0, 20, 0], [0, 12, 0]),
    ] {
        fleet.workers = workers;
        assert_eq!(fleet.run(20_000), jobs);
    }
}

#[test]
fn an_uneven_division_leaves_only_the_spare_slots_unused() {
    for (limit, workers, jobs) in [(8, [1, 1, 9], [1, 1, 4]), (7, [1, 9, 9], [1, 3, 2])] {
        let mut fleet = Fleet::new(limit, workers.map(|count| count.min(1)));
        fleet.run(2_000);
        fleet.workers = workers;
        assert_eq!(fleet.run(1_500), jobs);
    }
}

#[test]
fn a_burst_at_the_only_gateway_with_workers_needs_no_round() {
    let mut fleet = Fleet::new(9, [1, 0, 0]);
    fleet.run(2_000);
    fleet.workers[0] = 20;
    assert_eq!(fleet.poll(), [9, 0, 0]);
}

#[test]
fn a_rare_poll_gets_a_slot_at_any_gateway_within_three_rounds() {
    // After the shorter pause, the gateway of the last poll still wants the slot.
    for (pause, rounds) in [(20_000, 1), (3_000, 3)] {
        let mut fleet = Fleet::new(1, [0; 3]);
        fleet.run(3_000);
        for at in [0, 2, 1, 0, 1, 2] {
            fleet.workers[at] = 1;
            fleet.poll();
            assert_eq!(fleet.run(250 * rounds)[at], 1, "{pause} {at}");
            fleet.workers = [0; 3];
            fleet.run(pause);
        }
    }
}

#[test]
fn the_crash_of_an_idle_gateway_costs_no_slot() {
    let mut fleet = Fleet::new(1, [1, 0, 0]);
    fleet.run(1_000);
    fleet.workers = [0; 3];
    fleet.run(20_000);
    fleet.gateways[0] = gateway("a", 1, fleet.now);
    fleet.workers = [0, 1, 0];
    assert_eq!(fleet.run(500), [0, 1, 0]);
}

#[test]
fn a_new_limit_admits_nothing_until_each_peer_has_counted_its_running_jobs() {
    let mut fleet = Fleet::new(3, [9, 0, 0]);
    for rules in &mut fleet.gateways[1..] {
        rules.configure(Vec::new());
        rules.refresh(Millis(0));
    }
    assert_eq!(fleet.run(500), [0; 3]);
    for rules in &mut fleet.gateways[1..] {
        rules.refresh(Millis(500));
    }
    let _running = fleet.gateways[1].adopt(&[concurrency(3).scope], Millis(9_000), Millis(500));
    assert_eq!(fleet.run(1_000), [2, 0, 0]);
}

#[test]
fn a_single_slot_goes_round_more_than_once() {
    let mut fleet = Fleet::new(1, [9; 3]);
    let holder = |_| fleet.run(250).iter().position(|jobs| *jobs > 0);
    let mut turns = Vec::from_iter((0..64).filter_map(holder));
    turns.dedup();
    assert_eq!(turns, [0, 1, 2, 0, 1, 2, 0]);
}

#[test]
fn after_each_crash_the_slots_of_the_lost_jobs_stay_unused_until_those_time_out() {
    let mut fleet = Fleet::new(9, [9; 3]);
    for crashed in [0, 0, 1] {
        assert_eq!(fleet.run(3_000), [3; 3]);
        fleet.gateways[crashed] = gateway(NAMES[crashed], 9, fleet.now);
        assert_eq!(fleet.run(JOB_TIMEOUT), [2; 3]);
    }
}

#[test]
fn after_each_freeze_a_gateway_asks_its_peers_before_it_uses_a_slot() {
    let mut fleet = Fleet::new(3, [9, 0, 0]);
    for _ in 0..2 {
        assert_eq!(fleet.run(1_000), [3, 0, 0]);
        fleet.jobs[0].clear();
        fleet.now += 2_000;
        assert_eq!(fleet.poll(), [0; 3]);
        fleet.send_requests(0);
        assert_eq!(fleet.poll(), [0; 3]);
    }
}

#[test]
fn a_gateway_that_gossip_loses_and_finds_again_is_counted_once() {
    let mut fleet = Fleet::new(9, [9; 3]);
    for _ in 0..2 {
        assert_eq!(fleet.run(1_000), [3; 3]);
        fleet.gateways[0].set_peers(&[("b", false)], true, Millis(fleet.now));
    }
}

#[test]
fn the_slots_of_a_gateway_that_has_left_return_early_only_if_it_handed_its_jobs_over() {
    for (hands_over, soon) in [(false, [2, 2, 0]), (true, [3, 3, 0])] {
        let mut fleet = Fleet::new(6, [9; 3]);
        if hands_over {
            fleet.gateways[2].handed_over();
        }
        fleet.run(1_000);
        fleet.workers[2] = 0;
        for (rules, peers) in
            fleet.gateways.iter_mut().zip([&[("b", false)][..], &[("a", false)], &[]])
        {
            rules.set_peers(peers, true, Millis(fleet.now));
        }
        assert_eq!([fleet.run(4_000), fleet.run(JOB_TIMEOUT)], [soon, [3, 3, 0]]);
    }
}

#[test]
fn a_lower_limit_and_an_adopted_job_count_before_the_next_round() {
    let mut fleet = Fleet::new(9, [9, 0, 0]);
    fleet.run(1_000);
    let rules = &mut fleet.gateways[0];
    let now = Millis(fleet.now);
    fleet.jobs[0].clear();
    let adopted = rules.adopt(&[concurrency(3).scope], Millis(JOB_TIMEOUT), now);
    rules.configure(vec![concurrency(3)]);
    rules.refresh(now);
    assert_eq!(fleet.poll(), [2, 0, 0]);
    drop(adopted);
    assert_eq!(fleet.poll(), [3, 0, 0]);
}

#[test]
fn peers_count_an_adopted_job_at_once_and_after_a_crash_whichever_side_has_asked() {
    for is_request_lost in [false, true] {
        let mut fleet = Fleet::new(3, [0, 9, 0]);
        fleet.run(1_000);
        fleet.jobs[1].clear();
        let scopes = [concurrency(3).scope];
        let now = Millis(fleet.now);
        let _adopted = fleet.gateways[0].adopt(&scopes, Millis(JOB_TIMEOUT), now);
        fleet.now += 250;
        fleet.send_requests(1);
        fleet.deliver_all();
        assert_eq!(fleet.poll(), [0, 2, 0]);

        fleet.now += 250;
        fleet.send_requests(0);
        if is_request_lost {
            fleet.under_way.clear();
            fleet.send_requests(1);
        }
        fleet.deliver_all();
        fleet.gateways[0] = gateway("a", 3, fleet.now);
        assert_eq!(fleet.run(2_000), [0, 2, 0], "{is_request_lost}");
    }
}

#[test]
fn a_round_waits_for_responses_that_take_longer_than_its_interval() {
    let mut fleet = Fleet::new(3, [9, 0, 0]);
    for now in [0, 250] {
        fleet.now = now;
        assert_eq!(fleet.poll(), [0; 3]);
        fleet.send_requests(0);
        (0..fleet.under_way.len()).for_each(|_| fleet.deliver(0));
    }
    assert_eq!(fleet.poll(), [3, 0, 0]);
}

#[test]
fn a_round_does_not_wait_for_peers_that_have_left() {
    let mut fleet = Fleet::new(3, [9, 0, 0]);
    fleet.send_requests(0);
    assert_eq!(fleet.poll(), [0; 3]);
    fleet.gateways[0].set_peers(&[], true, Millis(0));
    fleet.now = 250;
    fleet.send_requests(0);
    assert_eq!(fleet.poll(), [3, 0, 0]);
}

#[test]
fn a_changed_limit_gets_its_round_at_once_and_a_request_no_more_slots_than_it_asks_for() {
    let mut rules = alone(&[concurrency(1)]);
    assert_matches!(admit(&rules, &[], 0), Admission::Wait(_));
    for (limit, jobs) in [(2, 2), (500, 100)] {
        rules.set(concurrency(limit), Millis(0)).unwrap();
        rules.refresh(Millis(0));
        rules.requests(Millis(0));
        assert_eq!(permit(admit(&rules, &[], 0)).jobs, jobs);
    }
    assert_matches!(
        rules.gate(DEFAULT_PHYSICAL_TENANT).admit("t", &[], 0, Millis(0)),
        Admission::Wait(_)
    );
}

#[test]
fn a_poll_asks_soon_for_the_slot_of_a_new_job_and_its_stream_finds_it_free_when_it_ends() {
    #[derive(Debug)]
    struct Stream {
        rules: JobRules,
        free_slots: OnceLock<i32>,
    }
    impl Observer for Stream {
        fn ended(&self, _: bool) {
            self.free_slots.set(permit(admit(&self.rules, &[], 1_000)).jobs).unwrap();
        }
    }
    let mut fleet = Fleet::new(1, [1, 0, 0]);
    fleet.run(1_000);
    let [rules, ..] = fleet.gateways;
    assert_matches!(admit(&rules, &[], 1_000), Admission::Wait(Millis(1_005)));
    let stream = Arc::new(Stream { rules, free_slots: OnceLock::new() });
    drop(Watch::new(Some(stream.clone()), fleet.jobs[0].remove(0)));
    assert_eq!(stream.free_slots.get(), Some(&1));
}
