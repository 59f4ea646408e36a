//! Tests of the mapping's invariants and of its stability when the fleet changes.

use std::collections::BTreeMap;

use harness::views::led_by;
use proptest::prelude::*;

use super::super::announcement::Announcement;
use super::*;
use beegate_model::{MemberId, Millis};

#[derive(Clone, Debug)]
struct Gateway {
    rack: String,
    draining: bool,
    suspect: bool,
}

fn view(gateways: &BTreeMap<String, Gateway>) -> FleetView {
    let member = |(id, gateway): (&String, &Gateway)| FleetMember {
        announcement: Announcement {
            member_id: id.clone(),
            rack: gateway.rack.clone(),
            grpc: format!("{id}:26500"),
            draining: gateway.draining,
            ..Announcement::default()
        },
        gossip_id: MemberId::new(id.as_str()),
        address: None,
        own: false,
        suspect: gateway.suspect,
        authenticated: true,
        updated_at: Millis(0),
    };
    FleetView { members: gateways.iter().map(member).collect(), ..FleetView::default() }
}

/// One gateway per entry; "" means no rack.
fn fleet(racks: &[&str]) -> BTreeMap<String, Gateway> {
    let gateway = |(number, rack): (usize, &&str)| {
        let rack = (*rack).to_owned();
        (format!("g{number}"), Gateway { rack, draining: false, suspect: false })
    };
    racks.iter().enumerate().map(gateway).collect()
}

/// Broker n runs in the rack racks[n].
fn mapped(
    gateways: &BTreeMap<String, Gateway>,
    leaders: &[Option<i32>],
    racks: &[&str],
    client: &str,
    rack: Option<&str>,
) -> Vec<PartitionMapping> {
    let of = |broker: &BrokerView| {
        racks.get(broker.id.0 as usize).copied().filter(|rack| !rack.is_empty())
    };
    partitions(&view(gateways), &led_by(leaders), &of, client, rack)
}

fn counts(mapping: &[PartitionMapping]) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    mapping.iter().for_each(|one| *counts.entry(one.gateway.as_str()).or_default() += 1);
    counts
}

const RACKS: [&str; 4] = ["", "a", "b", "c"];

fn gateways() -> impl Strategy<Value = BTreeMap<String, Gateway>> {
    let gateway = (0..RACKS.len(), any::<bool>(), proptest::bool::weighted(0.2));
    proptest::collection::vec(gateway, 1..9).prop_map(|all| {
        let gateway = |(number, (rack, draining, suspect)): (usize, (usize, bool, bool))| {
            let draining = draining && suspect;
            (format!("g{number}"), Gateway { rack: RACKS[rack].to_owned(), draining, suspect })
        };
        all.into_iter().enumerate().map(gateway).collect()
    })
}

fn leaders() -> impl Strategy<Value = Vec<Option<i32>>> {
    proptest::collection::vec(proptest::option::weighted(0.9, 0..6_i32), 1..60)
}

fn broker_racks() -> impl Strategy<Value = Vec<&'static str>> {
    proptest::collection::vec((0..RACKS.len()).prop_map(|at| RACKS[at]), 6)
}

proptest! {
    #[test]
    fn every_partition_has_a_usable_gateway_by_the_rack_rule_and_evenly(
        gateways in gateways(),
        leaders in leaders(),
        racks in broker_racks(),
        client in "[a-z]{0,8}",
        rack in proptest::option::of((1..RACKS.len()).prop_map(|at| RACKS[at])),
    ) {
        let mapping = mapped(&gateways, &leaders, &racks, &client, rack);
        let numbers: Vec<usize> = mapping.iter().map(|one| usize::from(one.partition.0)).collect();
        prop_assert_eq!(numbers, (1..=leaders.len()).collect::<Vec<_>>());
        let fleet = view(&gateways);
        let targets = targets(&fleet, rack);
        let usable = fleet.members.iter().filter(|one| one.is_usable()).count();
        let counts = counts(&mapping);
        let count = |id: &str| counts.get(id).copied().unwrap_or(0);
        for one in &mapping {
            prop_assert_eq!(one.broker, leaders[usize::from(one.partition.0) - 1].map(BrokerId));
            let gateway = &gateways[&one.gateway];
            prop_assert!(usable == 0 || (!gateway.draining && !gateway.suspect));
            let home = one.broker.map_or("", |broker| racks[broker.0 as usize]);
            let at_home: Vec<_> =
                targets.iter().filter(|p| !home.is_empty() && p.rack == home).collect();
            let allowed: Vec<_> =
                if at_home.is_empty() { targets.iter().collect() } else { at_home };
            prop_assert!(allowed.iter().any(|target| target.id == one.gateway), "{one:?}");
            // No eligible gateway has two partitions fewer.
            let min = allowed.iter().map(|target| count(target.id)).min().unwrap_or(0);
            prop_assert!(count(&one.gateway) <= min + 1, "{one:?} {counts:?}");
        }
    }

    #[test]
    fn the_mapping_does_not_depend_on_input_order(
        gateways in gateways(),
        leaders in leaders(),
        racks in broker_racks(),
        client in "[a-z]{0,8}",
    ) {
        let once = mapped(&gateways, &leaders, &racks, &client, None);
        let of = |broker: &BrokerView| Some(racks[broker.id.0 as usize]).filter(|r| !r.is_empty());
        let mut shuffled = led_by(&leaders);
        shuffled.partitions.reverse();
        shuffled.brokers.reverse();
        prop_assert_eq!(once, partitions(&view(&gateways), &shuffled, &of, &client, None));
    }

    #[test]
    fn a_gateway_of_another_rack_changes_nothing_where_the_rack_rule_holds(
        leaders in proptest::collection::vec((0..3_i32).prop_map(Some), 1..40),
        client in "[a-z]{0,8}",
    ) {
        let racks = ["a", "b", "b", "", "", ""];
        let before = mapped(&fleet(&["a", "b", "b"]), &leaders, &racks, &client, None);
        let after = mapped(&fleet(&["a", "b", "b", "c"]), &leaders, &racks, &client, None);
        prop_assert_eq!(before, after);
    }
}

#[test]
fn the_mapping_is_empty_without_gateways_or_partitions() {
    assert_eq!(mapped(&BTreeMap::new(), &[Some(0)], &[], "c", None), []);
    assert_eq!(mapped(&fleet(&["a"]), &[], &[], "c", None), []);
}

#[test]
fn draining_and_suspect_gateways_are_a_last_resort() {
    let mut gateways = fleet(&["", "", ""]);
    let set = |gateways: &mut BTreeMap<String, Gateway>, id: &str, draining, suspect| {
        let rack = String::new();
        gateways.insert(id.to_owned(), Gateway { rack, draining, suspect });
    };
    let used = |gateways: &BTreeMap<String, Gateway>| -> Vec<String> {
        let mapping = mapped(gateways, &[Some(0); 6], &[], "c", None);
        counts(&mapping).into_keys().map(str::to_owned).collect()
    };
    set(&mut gateways, "g0", true, false);
    assert_eq!(used(&gateways), ["g1", "g2"]);
    set(&mut gateways, "g1", false, true);
    assert_eq!(used(&gateways), ["g2"]);
    set(&mut gateways, "g2", true, false);
    assert_eq!(used(&gateways), ["g0", "g2"], "draining is preferred to suspect");
    set(&mut gateways, "g0", false, true);
    set(&mut gateways, "g2", false, true);
    assert_eq!(used(&gateways).len(), 3, "suspect is preferred to none");
}

#[test]
fn a_client_stays_in_its_rack_while_it_has_a_usable_gateway() {
    let mut gateways = fleet(&["a", "a", "b"]);
    let leaders = [Some(0), Some(1), None];
    let used = |gateways: &BTreeMap<String, Gateway>| {
        let mapping = mapped(gateways, &leaders, &["a", "b"], "c", Some("b"));
        counts(&mapping).into_keys().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(used(&gateways), ["g2"]);
    if let Some(gateway) = gateways.get_mut("g2") {
        gateway.draining = true;
    }
    assert_eq!(used(&gateways), ["g0", "g1"]);
    let all = view(&gateways);
    assert_eq!(candidates(&all, Some("a")).len(), 2);
    assert_eq!(candidates(&all, Some("elsewhere")).len(), 3);
    assert_eq!(candidates(&all, None).len(), 3);
}

/// Ten thousand clients of one partition: each gateway gets its share of them.
#[test]
fn clients_are_spread_evenly() {
    let gateways = fleet(&["", "", "", ""]);
    let mut clients = BTreeMap::new();
    for number in 0..10_000 {
        let mapping = mapped(&gateways, &[Some(0)], &[], &format!("10.0.{number}"), None);
        *clients.entry(mapping[0].gateway.clone()).or_insert(0_i32) += 1;
    }
    assert_eq!(clients.len(), 4);
    assert!(clients.values().all(|count| (2_300..2_700).contains(count)), "{clients:?}");
}

/// The bound of ADR 0010: when one of `k` gateways leaves or joins, its share of the `n` partitions
/// must move, and exact quotas move at most as many again on average.
#[test]
fn few_partitions_move_when_a_gateway_joins_or_leaves() {
    for (n, k) in [(3, 3), (12, 3), (12, 4), (30, 5), (48, 8)] {
        let leaders = vec![Some(0); n];
        let before = fleet(&vec![""; k]);
        let mut moved = 0;
        let clients = 300;
        for client in 0..clients {
            let client = format!("client-{client}");
            let of = |gateways| mapped(gateways, &leaders, &[], &client, None);
            let mut after = before.clone();
            after.remove(&format!("g{}", client.len() % k));
            let one = of(&before);
            let two = of(&after);
            moved += one.iter().zip(&two).filter(|(one, two)| one.gateway != two.gateway).count();
        }
        let moved = moved as f64 / f64::from(clients);
        let share = n as f64 / k as f64;
        println!("n={n} k={k}: {moved:.2} move, the share is {share:.2}");
        assert!(moved <= 2.0 * share, "n={n} k={k}: {moved} of {share}");
    }
}

#[test]
fn brokers_have_one_gateway_each() {
    let gateways = fleet(&["a", "b", "b"]);
    let racks = ["a", "b", "b"];
    let of = |broker: &BrokerView| racks.get(broker.id.0 as usize).copied();
    let cluster = led_by(&[Some(0), Some(1), Some(2), Some(1)]);
    let mapping = brokers(&view(&gateways), &cluster, &of, "client");
    let ids: Vec<i32> = mapping.iter().map(|(id, _)| id.0).collect();
    assert_eq!(ids, [0, 1, 2]);
    assert_eq!(mapping[0].1, "g0");
    assert_ne!(mapping[1].1, mapping[2].1, "two gateways share two brokers");
    assert_eq!(mapping, brokers(&view(&gateways), &cluster, &of, "client"));
}

#[test]
fn the_hash_is_stable_and_separates_its_inputs() {
    assert_eq!(score("client", 7, "gateway-1"), 2_523_569_851_636_269_246);
    assert_ne!(score("client", 7, ""), score("clien", 7, "t"));
}
