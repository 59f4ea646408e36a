//! Simulates clusters of gossip cores. They must converge after any network fault and never lose a
//! live member permanently.

mod two_clusters;
pub mod world;

use beegate_gossip::Event;
use beegate_model::{MemberId, Millis};
use rand::{RngExt as _, SeedableRng as _};

use crate::{pinned_seeds, setting};
use world::{Network, World};

const SEEDS: u64 = 2;
const FAULTS: u64 = 6;
/// Time for all members to discover each other and resolve all suspicions and deaths. A suspicion
/// lasts 10 s. A full sync round over 30 members takes 300 s, but every sync spreads all updates.
const HEALING: Millis = Millis(90_000);
const QUIET: Millis = Millis(30_000);

fn seconds(from: i64, to: i64, world: &mut World) -> Millis {
    Millis(world.rng.random_range(from * 1000..to * 1000))
}

/// Starts all members within two seconds on a healthy network.
fn grow(world: &mut World) {
    for n in 0..world.nodes.len() {
        world.start(n);
        let longest = 2_000 / world.nodes.len() as i64;
        let pause = Millis(world.rng.random_range(0..=longest));
        world.run(pause);
    }
}

fn restart(world: &mut World, n: usize) {
    world.stop(n);
    let down = seconds(0, 20, world);
    world.run(down);
    if !world.is_contact_point(n) && world.rng.random_bool(0.5) {
        world.relocate(n);
    }
    // A restarted process never has the same start time as its predecessor.
    world.run(Millis(1));
    world.start(n);
}

fn inject_fault(world: &mut World, step: u64) {
    let n = world.rng.random_range(0..world.nodes.len());
    match world.rng.random_range(0..5) {
        0 => {
            let worst = world.rng.random_range(0.0..0.4);
            let delay_max = Millis(world.rng.random_range(10..120));
            world.network = Network { loss: worst, duplicate: 0.2, delay_max, ..Network::HEALTHY };
        }
        1 => {
            for n in 0..world.nodes.len() {
                world.nodes[n].side = world.rng.random_range(0..2);
            }
        }
        2 => restart(world, n),
        3 => world.nodes.iter_mut().for_each(|node| node.side = 0),
        _ => world.set_property(n, "p", format!("day {step}")),
    }
    let span = seconds(1, 30, world);
    world.run(span);
}

fn heal(world: &mut World) {
    world.network = Network::HEALTHY;
    world.nodes.iter_mut().for_each(|node| node.side = 0);
    world.run(HEALING);
}

fn expect_agreement(world: &mut World) {
    let disagreements = world.disagreements();
    if !disagreements.is_empty() {
        world.fail(&format!("no agreement:\n{}", disagreements.join("\n")));
    }
    (world.removals, world.suspicions) = (0, 0);
    world.run(QUIET);
    if (world.removals, world.suspicions) != (0, 0) {
        world.fail("members were suspected or removed on a healthy network");
    }
    let disagreements = world.disagreements();
    if !disagreements.is_empty() {
        world.fail(&format!("agreement was lost:\n{}", disagreements.join("\n")));
    }
}

/// Runs one simulation and returns the hash of its trace.
fn simulate(seed: u64, deaf: bool) -> u64 {
    let mut sizes = rand::rngs::StdRng::seed_from_u64(seed ^ 0x5eed);
    let size = sizes.random_range(3..=30);
    let mut world = World::new(seed, size);
    if deaf {
        let n = world.rng.random_range(0..size);
        world.nodes[n].deaf = true;
    }
    grow(&mut world);
    for step in 0..setting("SIM_STEPS").unwrap_or(FAULTS) {
        inject_fault(&mut world, step);
    }
    heal(&mut world);
    expect_agreement(&mut world);
    world.trace()
}

fn seeds() -> Vec<u64> {
    if let Some(seed) = setting("SIM_SEED") {
        return vec![seed];
    }
    let mut seeds = pinned_seeds();
    seeds.extend(100..100 + setting("SIM_SEEDS").unwrap_or(SEEDS));
    seeds
}

#[test]
fn clusters_agree_after_loss_delay_partitions_and_restarts() {
    for seed in seeds() {
        simulate(seed, false);
    }
}

#[test]
fn clusters_converge_when_a_member_receives_no_datagrams() {
    for seed in seeds() {
        simulate(seed, true);
    }
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let seed = setting("SIM_SEED").unwrap_or(2);
    let trace = simulate(seed, true);
    assert_eq!(trace, simulate(seed, true));
    assert_ne!(trace, simulate(seed, false), "a different run has a different trace");
}

#[test]
fn clusters_form_within_seconds() {
    for size in [3, 10, 30] {
        let mut world = World::new(size as u64, size);
        grow(&mut world);
        world.run(Millis(3_000));
        let disagreements: Vec<_> = world.disagreements();
        assert!(disagreements.is_empty(), "{size} members: {disagreements:?}");
    }
}

#[test]
fn no_member_is_suspected_while_latency_is_below_the_timeout() {
    let mut world = World::new(3, 12);
    world.network = Network { delay_max: Millis(49), ..Network::HEALTHY };
    grow(&mut world);
    world.run(Millis(300_000));
    assert_eq!((world.removals, world.suspicions), (0, 0));
    assert_eq!(world.disagreements(), Vec::<String>::new());
}

/// With the timers of Camunda's installations for two regions. At a round trip of 100 ms, a probe
/// takes four of them: TCP, TLS, the handshake and the request.
#[test]
fn no_member_is_suspected_across_regions() {
    let mut world = World::new(5, 11);
    (world.config.probe_timeout, world.config.probe_interval) = (Millis(1_000), Millis(2_000));
    world.network = Network { delay_min: Millis(200), delay_max: Millis(250), ..Network::HEALTHY };
    grow(&mut world);
    world.run(Millis(600_000));
    assert_eq!((world.removals, world.suspicions), (0, 0));
    assert_eq!(world.disagreements(), Vec::<String>::new());
}

#[test]
fn dead_members_are_removed_everywhere() {
    let mut world = World::new(4, 10);
    grow(&mut world);
    world.run(Millis(10_000));
    world.stop(5);
    world.run(Millis(30_000));
    expect_agreement(&mut world);
}

/// Gateways lose any of their links and datagrams, and restart with any settings. In the end one dies.
#[test]
fn brokers_that_reach_each_other_never_suspect_each_other_whatever_gateways_suffer() {
    const BROKERS: usize = 3;
    let all = 0..setting("SIM_SEEDS").unwrap_or(12);
    for seed in setting("SIM_SEED").map_or(all, |seed| seed..seed + 1) {
        let size = BROKERS + 1 + seed as usize % 3;
        let mut world = World::new(seed, size);
        for (n, node) in world.nodes.iter_mut().enumerate() {
            match n < BROKERS {
                true => node.events = Some(Vec::new()),
                false => node.id = MemberId::new(format!("gateway-{n}")),
            }
        }
        grow(&mut world);
        for _ in 0..setting("SIM_STEPS").unwrap_or(20) {
            let n = world.rng.random_range(BROKERS..size);
            let share = [0.0, 0.7, 1.0][world.rng.random_range(0..3)];
            world.nodes[n].cut_from = (0..size).filter(|_| world.rng.random_bool(share)).collect();
            world.nodes[n].deaf = world.rng.random_bool(0.2);
            if world.rng.random_bool(0.2) {
                world.config.broadcast_updates = world.rng.random();
                world.config.suspect_probes = world.rng.random_range(1..=3);
                world.config.failure_timeout = seconds(0, 10, &mut world);
                restart(&mut world, n);
            }
            let span = seconds(1, 30, &mut world);
            world.run(span);
        }
        world.nodes.iter_mut().for_each(|node| node.cut_from.clear());
        heal(&mut world);
        expect_agreement(&mut world);
        world.stop(BROKERS);
        world.run(QUIET);
        expect_agreement(&mut world);
        for event in world.nodes.iter().filter_map(|node| node.events.as_ref()).flatten() {
            if let Event::MemberRemoved(member) | Event::ReachabilityChanged(member) = event
                && !member.id.as_str().starts_with("gateway")
            {
                world.fail(&format!("a broker saw {event:?}"));
            }
        }
    }
}
