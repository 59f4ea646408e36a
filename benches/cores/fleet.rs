//! Simulates large clusters of gossip cores to measure traffic and memory per member, and the time
//! an update needs to propagate. Byte counts use the real encoding and exclude TCP and UDP headers.

#[allow(dead_code, reason = "only the tests inject faults")]
#[path = "../../tests/cores/gossip/world.rs"]
mod world;

use beegate_fleet::{Announcement, Load, Pace};
use beegate_gossip::{BrokerDirectory, Event, Swim};
use beegate_model::{BrokerId, MemberId, Millis, PartitionHealth, PartitionId, PartitionRole};
use beegate_wire::broker_info::{self, BrokerInfo, COMMAND_API};
use rand::RngExt as _;

use world::World;

/// Gateways and brokers.
const SIZES: [(u16, u16); 3] = [(10, 3), (100, 10), (1_000, 100)];
const LED_BY_EACH: u16 = 25;
const REPLICAS: u16 = 3;
/// The interval at which gateways sample their load.
const SECOND: Millis = Millis(1_000);
/// Seconds of traffic to count.
const COUNTED: usize = 30;

fn main() {
    println!(
        "| gateways | brokers | partitions | sent by each, KB/s | by all, MB/s | memory of each, KB | full discovery | leader change propagated |"
    );
    println!("|---:|---:|---:|---:|---:|---:|---:|---:|");
    for (gateways, brokers) in SIZES {
        let members = usize::from(gateways + brokers);
        let mut cluster = Cluster::start(gateways, brokers);
        let discovered = cluster.until_all(|swim| swim.members().count() == members - 1);
        // Members synchronize more often just after they start.
        (0..10).for_each(|_| cluster.run_a_second());
        cluster.world.bytes = Some(0);
        (0..COUNTED).for_each(|_| cluster.run_a_second());
        let sent = (cluster.world.bytes.take().expect("counted") / COUNTED) as f64;
        let id = MemberId::new("0");
        let update = leadership(0, brokers, 2);
        cluster.world.set_property(0, broker_info::PROPERTY, update.clone());
        let known = cluster.until_all(|swim| {
            let broker = swim.member(&id).map_or(swim.own(), |known| &known.member);
            broker.properties.get(broker_info::PROPERTY) == Some(&update)
        });
        let partitions = brokers * LED_BY_EACH;
        let gateway = cluster.world.nodes[members - 1].swim.take().expect("it runs");
        let memory = memory(gateway, partitions) / 1_000;
        let each = sent / members as f64 / 1e3;
        let all = sent / 1e6;
        println!(
            "| {gateways} | {brokers} | {partitions} | {each:.1} | {all:.2} | {memory} | {discovered} s | {known} s |"
        );
    }
}

/// Memory in bytes of a gateway's member list, broker directory and cluster view.
fn memory(swim: Swim, partitions: u16) -> i64 {
    let mut directory = BrokerDirectory::new();
    let now = swim.own().timestamp;
    for known in swim.members() {
        directory.apply(now, &Event::MemberAdded(known.member.clone())).expect("readable");
    }
    let view = directory.view(now, Some(swim.own()), swim.members());
    assert!((1..=partitions).all(|partition| view.has_leader(PartitionId(partition))));
    -allocation_counter::measure(|| drop((swim, directory, view))).bytes_current
}

/// The partition leadership that a broker advertises.
fn leadership(broker: u16, brokers: u16, term: i64) -> String {
    let led_by = |leader: u16| {
        (1..=LED_BY_EACH).map(move |n| PartitionId(leader % brokers * LED_BY_EACH + n))
    };
    let followed = (1..REPLICAS).flat_map(|next| led_by(broker + next));
    let roles: Vec<_> = led_by(broker)
        .map(|id| (id, PartitionRole::Leader))
        .chain(followed.map(|id| (id, PartitionRole::Follower)))
        .collect();
    let info = BrokerInfo {
        node_id: BrokerId(broker.into()),
        partitions_count: (brokers * LED_BY_EACH).into(),
        cluster_size: brokers.into(),
        replication_factor: REPLICAS.into(),
        addresses: vec![(COMMAND_API.to_owned(), format!("zeebe-{broker}:26501"))],
        leader_terms: led_by(broker).map(|id| (id, term)).collect(),
        version: "8.6.0".to_owned(),
        health: roles.iter().map(|(id, _)| (*id, PartitionHealth::Healthy)).collect(),
        roles,
    };
    info.to_property().expect("fewer than 255 entries")
}

/// Brokers followed by gateways.
struct Cluster {
    world: World,
    /// Each gateway's index among the members, and its pace.
    paces: Vec<(usize, Pace)>,
}

impl Cluster {
    /// Starts all members at once, with the first three brokers as contact points.
    fn start(gateways: u16, brokers: u16) -> Self {
        let all = usize::from(gateways + brokers);
        let mut world = World::on_host("10.0.100.100", 1, all);
        world.is_checked = false;
        world.config.limits.members_max = all;
        for n in 0..brokers {
            world.set_property(n.into(), broker_info::PROPERTY, leadership(n, brokers, 1));
        }
        (0..all).for_each(|n| world.start(n));
        let paces = (brokers.into()..all).map(|n| (n, Pace::new(Millis(5_000)))).collect();
        Self { world, paces }
    }

    /// Returns the seconds until the condition holds for every member.
    fn until_all(&mut self, condition: impl Fn(&Swim) -> bool) -> u32 {
        let agreed = (1..=300).find(|_| {
            self.run_a_second();
            self.world.nodes.iter().all(|node| node.swim.as_ref().is_some_and(&condition))
        });
        agreed.expect("convergence within five minutes")
    }

    /// The worst case: each gateway's load changes with every sample.
    fn run_a_second(&mut self) {
        let Self { world, paces } = self;
        for (n, pace) in paces {
            pace.members = world.nodes[*n].swim.as_ref().expect("it runs").members().count();
            let current = Announcement {
                cluster_id: format!("fleet-{}", *n % 4),
                member_id: format!("gateway-{n}"),
                grpc: format!("gateway-{n}.example:26500"),
                rest: format!("gateway-{n}.example:8080"),
                version: "1.0.0".to_owned(),
                load: Load { connections: world.rng.random_range(0..1_000), ..Load::default() },
                ..Announcement::default()
            };
            if let Some(announcement) = pace.announce(world.now, &current) {
                let value = announcement.to_property().expect("plain");
                world.set_property(*n, beegate_fleet::PROPERTY, value);
            }
        }
        world.run(SECOND);
    }
}
