//! Runs the scheduler against a model of the brokers, with random schedules of polls, jobs,
//! notifications, responses, failures, elections and disconnects. No schedule may lose a wake-up or
//! a job, break the order of arrival, or let a single call come short.

mod large;
mod load;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use proptest::prelude::*;
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use world::World;

/// A defect injected into the scheduler, to show that the simulation detects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flaw {
    None,
    /// An empty response counts for the epoch in which it arrives, so a notification that overtakes
    /// it is lost.
    NoEpoch,
    /// A partition that is overloaded counts as one without jobs.
    OverloadIsEmpty,
    /// A partition that gains a leader is not queried.
    ElectionsAreMissed,
    /// A lone poll ends with its first jobs.
    PassesEndEarly,
}

/// Runs one schedule. Panics if the scheduler breaks a guarantee.
fn simulate(seed: u64, flaw: Flaw) -> World {
    let mut rng = StdRng::seed_from_u64(seed);
    // Races are most likely on few partitions, but some rules apply only to many.
    let most_partitions = if rng.random_ratio(1, 10) { 30 } else { 3 };
    let mut world = World::new(flaw, rng.random_range(1..=most_partitions), &mut rng);
    for _ in 0..rng.random_range(5..60) {
        world.random_step(&mut rng);
    }
    world.settle();
    world.single_calls(&mut rng);
    world
}

/// How many schedules are tried; `TEST_SCHEDULES` sets another number.
fn schedules() -> u64 {
    std::env::var("TEST_SCHEDULES").ok().and_then(|n| n.parse().ok()).unwrap_or(3_000)
}

#[test]
fn no_schedule_breaks_a_guarantee() {
    for seed in 0..schedules() {
        if let Err(cause) = catch_unwind(|| simulate(seed, Flaw::None)) {
            eprintln!("seed {seed}");
            std::panic::resume_unwind(cause);
        }
    }
}

/// The first seed that exposes the flaw.
fn found(flaw: Flaw) -> Option<u64> {
    (0..5_000).find(|seed| catch_unwind(AssertUnwindSafe(|| simulate(*seed, flaw))).is_err())
}

#[test]
fn defects_are_found() {
    for flaw in
        [Flaw::NoEpoch, Flaw::OverloadIsEmpty, Flaw::ElectionsAreMissed, Flaw::PassesEndEarly]
    {
        let seed = found(flaw);
        assert!(seed.is_some(), "{flaw:?} was not detected");
    }
}

proptest! {
    #[test]
    fn the_same_inputs_give_the_same_outputs(seed in any::<u64>()) {
        prop_assert_eq!(simulate(seed, Flaw::None).summary(), simulate(seed, Flaw::None).summary());
    }
}
