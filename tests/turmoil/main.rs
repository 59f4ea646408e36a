//! Runs complete gateways and the embedded broker on a simulated network with fault injection.
//!
//! The actors, transport, membership and broker are the production code. Only sockets, time and
//! randomness come from [turmoil](https://docs.rs/turmoil) (feature `simulation`). A run has one
//! broker with three partitions and two gateways under load. It injects faults, repairs the
//! network, and then applies the checks in `scenario.rs`.
//!
//! `SIM_SEED=n` runs one seed, `SIM_SEEDS=n` runs n in addition to the pinned ones, and
//! `SIM_STEPS=n` sets the number of faults per run. A failure prints its seed; add it to
//! `seeds.txt` with the fix.

use std::sync::Mutex;
use std::time::Duration;

mod commands;
mod hosts;
mod ledger;
mod scenario;

/// Default number of seeds in addition to the pinned ones (`SIM_SEEDS`).
const SEEDS: u64 = 1;
/// Default number of faults per run (`SIM_STEPS`).
const FAULTS: u64 = 6;

/// Reads a number from the environment.
fn setting(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}

/// The pinned seeds, which once failed or cover an interesting scenario, plus additional ones.
fn seeds() -> Vec<u64> {
    if let Some(seed) = setting("SIM_SEED") {
        return vec![seed];
    }
    let pinned = include_str!("seeds.txt")
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default().trim())
        .filter(|line| !line.is_empty())
        .map(|line| line.parse().expect("a seed per line"));
    pinned.chain(1_000..1_000 + setting("SIM_SEEDS").unwrap_or(SEEDS)).collect()
}

#[test]
fn gateways_and_broker_survive_partitions_holds_and_crashes() {
    let _logger = env_logger::builder().is_test(true).try_init();
    let faults = setting("SIM_STEPS").unwrap_or(FAULTS);
    let seeds = Mutex::new(seeds().into_iter());
    let simulated = Mutex::new(Duration::ZERO);
    let next = || seeds.lock().ok().and_then(|mut seeds| seeds.next());
    // A simulation is bound to its thread, so run one per thread.
    let work = || {
        while let Some(seed) = next() {
            let outcome = scenario::run(seed, faults);
            println!("seed {seed}: {outcome}");
            *simulated.lock().expect("no other run failed") += outcome.simulated;
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().min(4));
    std::thread::scope(|scope| {
        (0..threads).for_each(|_| drop(scope.spawn(work)));
    });
    println!("simulated {:?}", simulated.lock().expect("no run failed"));
}

#[test]
fn the_same_seed_gives_the_same_outcome() {
    let seed = setting("SIM_SEED").unwrap_or(4);
    assert_eq!(scenario::run(seed, 2), scenario::run(seed, 2));
}
