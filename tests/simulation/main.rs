//! Runs complete gateways and the embedded broker on a simulated network with fault injection.
//!
//! The actors, transport, membership and broker are the production code. Only sockets, time and
//! randomness come from [turmoil](https://docs.rs/turmoil) (feature `simulation`). A run has one
//! broker with three partitions and two gateways under load. It injects faults, repairs the
//! network, and then applies the checks in `scenario.rs`. A second simulation, in `jobs`, follows
//! jobs through a fleet, `stalls` delays and stalls partitions, `keys` retries creations in a
//! fleet, `comparison` runs workloads against a plain gateway too, and `orders` places the same
//! orders with and without keys.
//!
//! `SIM_SEED=n` runs one seed, `SIM_SEEDS=n` runs n in addition to the pinned ones, and
//! `SIM_STEPS=n` sets the number of faults per run. A failure prints its seed; add it to
//! `seeds.txt` with the fix.

use std::sync::Mutex;

mod backlog;
mod commands;
mod comparison;
mod hosts;
mod jobs;
mod keys;
mod ledger;
mod orders;
mod quiet;
mod scenario;
mod slots;
mod stage;
mod stalls;

/// Default number of seeds in addition to the pinned ones (`SIM_SEEDS`).
const SEEDS: u64 = 1;
/// Default number of faults per run (`SIM_STEPS`).
const FAULTS: u64 = 6;

/// The same two numbers for the simulation of jobs.
const JOB_SEEDS: u64 = 2;
const JOB_EVENTS: u64 = 14;
/// Three consecutive seeds give each workload to each library.
const COMPARISON_SEEDS: u64 = 3;
/// Four consecutive seeds give each number of data threads a run with stalls.
const STALL_SEEDS: u64 = 4;
const STALL_EVENTS: u64 = 6;
/// Two consecutive seeds give a run with one idempotency actor, and one with several.
const KEY_SEEDS: u64 = 2;
const KEY_EVENTS: u64 = 6;
/// The first two seeds give runs with two data threads and with one.
const ORDER_SEEDS: u64 = 2;

/// Reads a number from the environment.
fn setting(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}

/// The pinned seeds, which once failed or cover an interesting scenario, plus additional ones.
fn seeds(pinned: &str, more: u64) -> Vec<u64> {
    if let Some(seed) = setting("SIM_SEED") {
        return vec![seed];
    }
    let pinned = pinned
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default().trim())
        .filter(|line| !line.is_empty())
        .map(|line| line.parse().expect("a seed per line"));
    pinned.chain(1_000..1_000 + setting("SIM_SEEDS").unwrap_or(more)).collect()
}

/// Runs each seed, and prints its outcome.
fn run_all(seeds: Vec<u64>, run: impl Fn(u64) -> String + Sync) {
    let _installed_by_another_test = env_logger::builder().is_test(true).try_init();
    let seeds = Mutex::new(seeds.into_iter());
    let next = || seeds.lock().ok().and_then(|mut seeds| seeds.next());
    // A simulation is bound to its thread, so run one per thread.
    let work = || {
        while let Some(seed) = next() {
            println!("seed {seed}: {}", run(seed));
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().min(4));
    std::thread::scope(|scope| {
        (0..threads).for_each(|_| drop(scope.spawn(work)));
    });
}

#[test]
fn gateways_and_broker_survive_partitions_holds_and_crashes() {
    let faults = setting("SIM_STEPS").unwrap_or(FAULTS);
    run_all(seeds(include_str!("seeds.txt"), SEEDS), |seed| {
        scenario::run(seed, faults).to_string()
    });
}

#[test]
fn jobs_run_once_and_none_starves() {
    let events = setting("SIM_STEPS").unwrap_or(JOB_EVENTS);
    let seeds = seeds(include_str!("jobs/seeds.txt"), JOB_SEEDS);
    run_all(seeds, |seed| format!("{:?}", jobs::run(seed, events)));
}

#[test]
fn no_workload_is_worse_than_with_a_plain_gateway() {
    run_all(seeds("", COMPARISON_SEEDS), comparison::run);
}

#[test]
fn only_stalls_eject_a_partition_and_each_ejection_ends() {
    let events = setting("SIM_STEPS").unwrap_or(STALL_EVENTS);
    run_all(seeds("", STALL_SEEDS), |seed| stalls::run(seed, events));
}

#[test]
fn an_order_with_a_key_never_runs_twice() {
    let events = setting("SIM_STEPS").unwrap_or(KEY_EVENTS);
    run_all(seeds("", KEY_SEEDS), |seed| keys::run(seed, events));
}

#[test]
fn orders_with_keys_start_as_reliably_as_those_without() {
    orders::compare(&seeds("", ORDER_SEEDS));
}

#[test]
fn the_same_seed_gives_the_same_outcome() {
    let seed = setting("SIM_SEED").unwrap_or(4);
    assert_eq!(scenario::run(seed, 2), scenario::run(seed, 2));
}
