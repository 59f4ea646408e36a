//! A gateway stays in one cluster, and finds all of that cluster in the situations that look alike.

use beegate_model::{MemberId, Millis};

use super::world::World;

const SEEDS: u64 = 8;
const SETTLED: Millis = Millis(40_000);

/// Members with these ids, each with the positions of its contact points. None has started.
fn world(seed: u64, members: &[(&str, &[usize])]) -> World {
    let mut world = World::new(seed, members.len());
    // Its checks take a member's id for its position.
    world.is_checked = false;
    for (n, (id, contact_points)) in members.iter().enumerate() {
        world.nodes[n].id = MemberId::new(*id);
        set_contact_points(&mut world, n, contact_points);
    }
    world
}

fn set_contact_points(world: &mut World, n: usize, positions: &[usize]) {
    let addresses = positions.iter().map(|at| world.nodes[*at].address.clone());
    world.nodes[n].contact_points = addresses.collect();
}

fn start(world: &mut World, members: impl IntoIterator<Item = usize>, then: Millis) {
    for n in members {
        world.start(n);
        world.run(Millis(7));
    }
    world.run(then);
}

/// The positions of the members that this one knows, and its own.
fn known(world: &World, n: usize) -> Vec<usize> {
    let swim = world.nodes[n].swim.as_ref().expect("it runs");
    let is_known = |at: &usize| {
        *at == n || swim.members().any(|known| known.member.address == world.nodes[*at].address)
    };
    (0..world.nodes.len()).filter(is_known).collect()
}

fn has_rivals(world: &World, n: usize) -> bool {
    world.nodes[n].swim.as_ref().expect("it runs").rivals(world.now).next().is_some()
}

#[track_caller]
fn assert_cluster(world: &World, members: &[usize]) {
    for n in members {
        if known(world, *n) != members {
            world.fail(&format!("{n} knows {:?} instead of {members:?}", known(world, *n)));
        }
    }
}

/// Two brokers and a gateway in each cluster, and a seventh member with these contact points.
fn two_clusters(seed: u64, contact_points: &[usize]) -> World {
    let mut world = world(
        seed,
        &[
            ("0", &[1]),
            ("1", &[0]),
            ("gateway-2", &[0, 1]),
            ("0", &[4]),
            ("1", &[3]),
            ("gateway-5", &[3, 4]),
            ("gateway-6", contact_points),
        ],
    );
    start(&mut world, 0..6, Millis(3_000));
    world
}

#[test]
fn contact_points_in_two_clusters_merge_nothing_even_while_one_of_them_is_down() {
    for seed in 0..SEEDS {
        let mut world = two_clusters(seed, &[0, 3 + seed as usize % 3]);
        start(&mut world, [6], Millis(0));
        for _ in 0..200 {
            world.run(Millis(100));
            assert_cluster(&world, &[3, 4, 5]);
        }
        assert_cluster(&world, &[0, 1, 2, 6]);
        assert!(has_rivals(&world, 6) && !has_rivals(&world, 2));

        for (brokers, others) in [([0, 1], &[3, 4, 5][..]), ([3, 4], &[0, 1, 2, 6][..])] {
            brokers.iter().for_each(|n| world.stop(*n));
            world.run(SETTLED);
            assert_cluster(&world, others);
            start(&mut world, brokers, SETTLED);
            assert_cluster(&world, &[0, 1, 2, 6]);
            assert_cluster(&world, &[3, 4, 5]);
        }
    }
}

#[test]
fn a_gateway_as_the_first_contact_point_shows_its_brokers_at_once() {
    for seed in 0..SEEDS {
        let mut world = two_clusters(seed, &[2, 3]);
        start(&mut world, [6], Millis(100));
        assert_eq!(known(&world, 6), [0, 1, 2, 6], "seed {seed}");
        world.run(SETTLED);
        assert_cluster(&world, &[0, 1, 2, 6]);
        assert_cluster(&world, &[3, 4, 5]);
        assert!(has_rivals(&world, 6));
    }
}

#[test]
fn a_cluster_that_comes_up_later_stays_apart() {
    for seed in 0..SEEDS {
        let mut world = two_clusters(seed, &[3, 0]);
        (3..6).for_each(|n| world.stop(n));
        start(&mut world, [6], Millis(5_000));
        start(&mut world, 3..6, SETTLED);
        assert_cluster(&world, &[0, 1, 2, 6]);
        assert_cluster(&world, &[3, 4, 5]);
    }
}

#[test]
fn a_gateway_that_is_killed_and_started_for_another_cluster_takes_nothing_along() {
    for seed in 0..SEEDS {
        let mut world = two_clusters(seed, &[0]);
        start(&mut world, [6], Millis(5_000));
        world.stop(6);
        set_contact_points(&mut world, 6, &[3]);
        start(&mut world, [6], SETTLED + SETTLED);
        assert_cluster(&world, &[0, 1, 2]);
        assert_cluster(&world, &[3, 4, 5, 6]);
        assert!(!has_rivals(&world, 6), "nobody of the old cluster calls any more");
    }
}

#[test]
fn a_gateway_reports_clusters_that_another_member_has_merged() {
    for seed in 0..SEEDS {
        let mut world = two_clusters(seed, &[0, 3]);
        // A broker believes everybody, like Camunda's gateway.
        world.nodes[6].id = MemberId::new("6");
        start(&mut world, [6], SETTLED);
        assert!(has_rivals(&world, 2), "seed {seed}");
    }
}

#[test]
fn a_contact_point_that_is_down_delays_nothing() {
    for seed in 0..SEEDS {
        let mut world = world(seed, &[("0", &[1]), ("1", &[0]), ("gateway-2", &[0, 1])]);
        start(&mut world, [1, 2], Millis(300));
        assert_cluster(&world, &[1, 2]);
        start(&mut world, [0], Millis(3_000));
        assert_cluster(&world, &[0, 1, 2]);
        assert!(!has_rivals(&world, 2));
    }
}

#[test]
fn the_only_broker_is_found_at_its_new_address_before_the_old_one_is_given_up() {
    for seed in 0..SEEDS {
        let mut world = world(seed, &[("0", &[]), ("0", &[]), ("gateway-2", &[0, 1])]);
        start(&mut world, [0, 2], Millis(20_000));
        world.stop(0);
        start(&mut world, [1], Millis(5_000));
        assert_cluster(&world, &[1, 2]);
        assert!(!has_rivals(&world, 2));
    }
}

/// By the start times alone, this is what a gateway whose clock is ahead sees of a successor.
#[test]
fn an_earlier_rival_does_not_replace_a_broker_that_is_silent_for_a_moment() {
    for seed in 0..SEEDS {
        let mut world = world(seed, &[("0", &[]), ("0", &[]), ("gateway-2", &[0, 1])]);
        world.nodes[2].cut_from = vec![1];
        start(&mut world, [0], Millis(120_000));
        start(&mut world, [2], Millis(10_000));
        start(&mut world, [1], Millis(10_000));
        world.nodes[2].cut_from = vec![0];
        world.run(Millis(6_000));
        assert_eq!(known(&world, 2), [0, 2], "seed {seed}");
    }
}

#[test]
fn a_broker_moves_while_its_old_process_still_responds() {
    for seed in 0..SEEDS {
        let members: [(&str, &[usize]); 4] =
            [("0", &[]), ("1", &[0]), ("1", &[0]), ("gateway-3", &[1, 2])];
        let mut world = world(seed, &members);
        start(&mut world, [0, 1, 3], Millis(5_000));
        start(&mut world, [2], Millis(15_000));
        assert_eq!(known(&world, 3), [0, 2, 3], "seed {seed}");
        world.stop(1);
        world.run(SETTLED + SETTLED);
        assert_cluster(&world, &[0, 2, 3]);
        assert!(!has_rivals(&world, 3));
    }
}

#[test]
fn a_gateway_finds_both_regions_while_their_link_is_cut_and_after_it_has_healed() {
    for seed in 0..SEEDS {
        let brokers: &[usize] = &[0, 1, 2, 3];
        let ids = ["0", "1", "2", "3", "gateway-4"];
        let mut world = world(seed, &ids.map(|id| (id, brokers)));
        start(&mut world, 0..4, Millis(5_000));
        for n in [0, 2] {
            world.nodes[n].cut_from = vec![1, 3];
        }
        world.run(SETTLED);
        assert_cluster(&world, &[0, 2]);
        start(&mut world, [4], Millis(4_000));
        assert_eq!(known(&world, 4), [0, 1, 2, 3, 4], "seed {seed}");

        world.nodes[4].cut_from = vec![1, 3];
        world.run(SETTLED);
        world.nodes.iter_mut().for_each(|node| node.cut_from.clear());
        world.run(SETTLED);
        assert_cluster(&world, &[0, 1, 2, 3, 4]);
        assert!(!has_rivals(&world, 4));
    }
}

#[test]
fn brokers_that_have_not_met_yet_are_one_cluster() {
    for seed in 0..SEEDS {
        let members: [(&str, &[usize]); 4] =
            [("0", &[]), ("1", &[]), ("2", &[]), ("gateway-3", &[0, 1, 2])];
        let mut world = world(seed, &members);
        start(&mut world, [3, 2, 0, 1], Millis(20_000));
        assert_cluster(&world, &[0, 1, 2, 3]);
        assert!(!has_rivals(&world, 3));
    }
}

#[test]
fn a_cluster_that_is_reinstalled_under_its_name_is_joined() {
    for seed in 0..SEEDS {
        let mut world = two_clusters(seed, &[0, 3]);
        (2..6).for_each(|n| world.stop(n));
        start(&mut world, [6], SETTLED);
        (0..2).for_each(|n| world.stop(n));
        world.run(Millis(seed as i64 * 5_000 + 1));
        start(&mut world, [3, 4], SETTLED);
        assert_cluster(&world, &[3, 4, 6]);
        assert!(!has_rivals(&world, 6));
    }
}
