//! Applies random sequences of operators' procedures to a cluster. Once it has settled, a gateway
//! that saw them all has the topology and routes of a new one. At no time does a leader get a
//! message that its cluster hashes to another partition, or a second physical tenant differ from
//! the default one.

mod cluster;
mod gateway;

use std::ops::Range;

use beegate_model::{Millis, PartitionId};
use beegate_wire::broker_info::PROPERTY;
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};

use crate::gossip::world::World;
use crate::{pinned_seeds, setting};
use cluster::Cluster;
use gateway::Gateway;

const SEEDS: u64 = 20;
const STEPS: u64 = 8;
/// The nodes below this are brokers. The two gateways follow.
const BROKERS: usize = 6;
const TICK: Millis = Millis(100);
/// Correlation keys of one byte, which is also their hash.
const KEYS: Range<u8> = 0..16;

type Procedure = (&'static str, fn(&mut Run));

const PROCEDURES: [Procedure; 11] = [
    ("restore", Run::restore),
    ("restore in place", Run::restore_in_place),
    ("purge", Run::purge),
    ("new installation", Run::install),
    ("scale up", Run::scale_up),
    ("scale down", Run::scale_down),
    ("forced removal", Run::remove_by_force),
    ("loss of a region", Run::lose_region),
    ("new addresses", |run| run.roll(true)),
    ("rolling upgrade", |run| run.roll(false)),
    ("pause", Run::pause),
];

struct Run {
    world: World,
    cluster: Cluster,
    /// What each broker's configuration says. It lags behind the cluster.
    reported: Vec<Cluster>,
    gateways: Vec<Gateway>,
}

impl Run {
    fn wait(&mut self, seconds: Range<i64>) {
        let ticks = self.world.rng.random_range(seconds.start * 1000..seconds.end * 1000) / TICK.0;
        for _ in 0..ticks {
            self.world.run(TICK);
            let node = self.world.rng.random_range(0..BROKERS);
            if self.is_reachable(node) {
                self.reported[node] = self.cluster.clone();
            }
            for gateway in &mut self.gateways {
                gateway.step(&mut self.world, &self.reported);
            }
            let key = self.world.rng.random_range(KEYS);
            if let Some((partition, node)) = self.gateways[0].publish(&self.world, key)
                && self.cluster.leaders.get(&partition) == Some(&node)
                && partition != self.partition_of(key)
            {
                self.world.fail(&format!("key {key} went to {partition} of {:?}", self.cluster));
            }
        }
    }

    fn partition_of(&self, key: u8) -> PartitionId {
        PartitionId(u16::from(key) % self.cluster.hashed + 1)
    }

    fn is_reachable(&self, node: usize) -> bool {
        self.world.nodes[node].swim.is_some() && self.world.nodes[node].side == 0
    }

    fn announce(&mut self, node: usize) {
        let announcement = self.cluster.announcement(node, &self.world.nodes[node].address);
        self.world.set_property(node, PROPERTY, announcement);
    }

    /// Starts a new term. Brokers that are cut off keep claiming their partitions.
    fn elect(&mut self) {
        let members = self.cluster.members.iter().copied();
        let voters: Vec<_> = members.filter(|node| self.is_reachable(*node)).collect();
        let elect = |id| Some((id, *voters.choose(&mut self.world.rng)?));
        self.cluster.leaders = self.cluster.partition_ids().filter_map(elect).collect();
        self.cluster.term += 1;
        voters.into_iter().for_each(|node| self.announce(node));
    }

    fn start(&mut self, node: usize) {
        self.announce(node);
        self.world.start(node);
    }

    /// Replaces all processes, often before gossip has noticed that they are gone.
    fn start_over(&mut self, id: String, term: i64) {
        (0..BROKERS).for_each(|node| self.world.stop(node));
        let longest = if self.world.rng.random() { 4 } else { 40 };
        self.wait(3..longest);
        let members = (0..self.world.rng.random_range(1..=BROKERS)).collect();
        let partitions = self.world.rng.random_range(1..=8);
        let hashed = self.world.rng.random_range(1..=partitions);
        self.cluster =
            Cluster { id, term, members, partitions, hashed, version: 1, ..Cluster::default() };
        self.reported = vec![self.cluster.clone(); BROKERS];
        self.cluster.members.clone().into_iter().for_each(|node| self.start(node));
        self.elect();
    }

    fn install(&mut self) {
        let id = self.world.rng.random_bool(0.7).then(|| self.world.now.0.to_string());
        self.start_over(id.unwrap_or_default(), 0);
    }

    fn restore(&mut self) {
        self.start_over(self.cluster.id.clone(), self.cluster.term / 2);
    }

    fn restore_in_place(&mut self) {
        self.reconfigure(|cluster| cluster.is_recovering = true);
        self.reconfigure(|cluster| {
            (cluster.is_recovering, cluster.term) = (false, cluster.term / 2)
        });
        self.reconfigure(|cluster| cluster.incarnation += 1);
    }

    fn purge(&mut self) {
        let partitions = self.cluster.partitions;
        self.reconfigure(|cluster| cluster.partitions = 0);
        self.reconfigure(|cluster| (cluster.partitions, cluster.term) = (partitions, 0));
    }

    fn reconfigure(&mut self, change: impl FnOnce(&mut Cluster)) {
        change(&mut self.cluster);
        self.cluster.version += 1;
        self.elect();
        self.wait(0..12);
    }

    fn scale_up(&mut self) {
        if let Some(node) = (0..BROKERS).find(|node| !self.cluster.members.contains(node)) {
            self.start(node);
            self.wait(0..5);
            self.cluster.members.insert(node);
        }
        self.reconfigure(|cluster| cluster.partitions += 1);
    }

    /// Broker 0 stays, as a contact point.
    fn removable(&mut self) -> Option<usize> {
        self.cluster.members.range(1..).copied().choose(&mut self.world.rng)
    }

    fn scale_down(&mut self) {
        let Some(node) = self.removable() else { return };
        self.reconfigure(|cluster| _ = cluster.members.remove(&node));
        self.announce(node);
        self.wait(0..5);
        self.world.stop(node);
        self.wait(1..2);
    }

    fn remove_by_force(&mut self) {
        let Some(node) = self.removable() else { return };
        self.world.stop(node);
        self.wait(1..20);
        self.reconfigure(|cluster| _ = cluster.members.remove(&node));
    }

    /// The odd brokers are cut off and removed. They return with their old terms and configuration.
    fn lose_region(&mut self) {
        let members = self.cluster.members.clone();
        (0..BROKERS).for_each(|node| self.world.nodes[node].side = node as u8 % 2);
        self.wait(0..40);
        self.reconfigure(|cluster| cluster.members.retain(|node| node % 2 == 0));
        (0..BROKERS).for_each(|node| self.world.nodes[node].side = 0);
        self.wait(0..30);
        self.reconfigure(|cluster| cluster.members = members);
    }

    fn roll(&mut self, relocate: bool) {
        self.cluster.patch += u32::from(!relocate);
        for node in self.cluster.members.clone() {
            self.world.stop(node);
            self.elect();
            self.wait(1..15);
            if relocate && node > 0 {
                self.world.relocate(node);
            }
            self.start(node);
            self.elect();
            self.wait(0..3);
        }
    }

    /// Leaders refuse commands without announcing it, and then move.
    fn pause(&mut self) {
        self.cluster.leaders.clear();
        self.wait(0..5);
        self.elect();
    }

    fn expect_the_view_of_a_new_gateway(&mut self) {
        self.wait(60..61);
        self.gateways.push(Gateway::start(&mut self.world, BROKERS + 1));
        self.wait(10..11);
        let [old, new] = [0, 1].map(|gateway| self.gateways[gateway].topology());
        if old != new {
            self.world.fail(&format!("the old gateway has\n{old}\nand the new one\n{new}"));
        }
        for key in KEYS {
            let partition = self.partition_of(key);
            let route = Some((partition, self.cluster.leaders[&partition]));
            if self.gateways.iter().any(|gateway| gateway.publish(&self.world, key) != route) {
                self.world.fail(&format!("key {key} does not reach {route:?}: {old}"));
            }
        }
    }
}

#[test]
fn an_old_gateway_equals_a_new_one_after_any_procedures() {
    let all = pinned_seeds().into_iter().chain(100..100 + setting("SIM_SEEDS").unwrap_or(SEEDS));
    for seed in setting("SIM_SEED").map_or_else(|| all.collect(), |seed| vec![seed]) {
        let mut world = World::new(seed, BROKERS + 2);
        let gateways = vec![Gateway::start(&mut world, BROKERS)];
        let mut run = Run { world, cluster: Cluster::default(), reported: Vec::new(), gateways };
        run.install();
        for _ in 0..setting("SIM_STEPS").unwrap_or(STEPS) {
            run.wait(0..15);
            let (name, procedure) = PROCEDURES.choose(&mut run.world.rng).unwrap();
            println!("seed {seed} at {}: {name}", run.world.now.0);
            procedure(&mut run);
        }
        run.expect_the_view_of_a_new_gateway();
    }
}
