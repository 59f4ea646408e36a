//! Simulates gateway fleets on gossip cores, with three brokers that relay the announcements
//! without understanding them. Checks every gateway's partition map at each step, and how long a
//! change takes to propagate.

use std::collections::BTreeSet;

use beegate_fleet::{self as fleet, Announcement, Fleet, FleetMember, Load, PROPERTY, Pace, Peer};
use beegate_model::{BrokerView, ClusterView, MemberId, Millis};
use rand::RngExt as _;

use crate::gossip::world::{Network, World};
use crate::setting;

const BROKERS: usize = 3;
const PARTITIONS: u16 = 12;
/// The interval at which gateways refresh their announcement and fleet view.
const STEP: Millis = Millis(250);
/// Maximum propagation time on a healthy network.
const PROPAGATION_MAX: Millis = Millis(120_000);

struct Gateway {
    node: usize,
    fleet: Fleet,
    pace: Pace,
    announced: Option<Announcement>,
    draining: bool,
    connections: u32,
    started: i64,
}

impl Gateway {
    fn new(node: usize) -> Self {
        let fleet = Fleet::new("blue", beegate_fleet::Secret::none());
        let pace = Pace::new(Millis(5_000));
        Self { node, fleet, pace, announced: None, draining: false, connections: 0, started: 0 }
    }

    fn name(&self) -> String {
        format!("gateway-{}", self.node)
    }
}

struct Simulation {
    world: World,
    gateways: Vec<Gateway>,
    cluster: ClusterView,
}

fn cluster() -> ClusterView {
    let leader = |partition| Some(i32::from(partition) % BROKERS as i32);
    harness::views::led_by(&Vec::from_iter((1..=PARTITIONS).map(leader)))
}

/// Brokers 0 and 1 are in racks "0" and "1". Gateways are assigned to these racks by number.
fn rack_of(broker: &BrokerView) -> Option<&'static str> {
    ["0", "1"].get(usize::try_from(broker.id.0).ok()?).copied()
}

impl Simulation {
    fn new(seed: u64, gateways: usize) -> Self {
        let mut world = World::new(seed, BROKERS + gateways);
        (0..BROKERS).for_each(|n| world.start(n));
        let gateways = (BROKERS..BROKERS + gateways).map(Gateway::new).collect();
        Self { world, gateways, cluster: cluster() }
    }

    fn start(&mut self, at: usize) {
        let gateway = &mut self.gateways[at];
        *gateway = Gateway { started: self.world.now.0, ..Gateway::new(gateway.node) };
        self.world.start(gateway.node);
    }

    fn stop(&mut self, at: usize) {
        self.world.stop(self.gateways[at].node);
    }

    fn runs(&self, at: usize) -> bool {
        self.world.nodes[self.gateways[at].node].swim.is_some()
    }

    /// Advances the simulation by one step and refreshes every gateway.
    fn step(&mut self) {
        self.world.run(STEP);
        for at in 0..self.gateways.len() {
            if self.runs(at) {
                self.refresh(at);
                self.check(at);
            }
        }
    }

    fn refresh(&mut self, at: usize) {
        let now = self.world.now;
        if self.world.rng.random_bool(0.1) {
            self.gateways[at].connections = self.world.rng.random_range(0..1_000);
        }
        let gateway = &mut self.gateways[at];
        let current = Announcement {
            cluster_id: "blue".to_owned(),
            member_id: gateway.name(),
            rack: (at % 2).to_string(),
            grpc: format!("{}:26500", gateway.name()),
            version: "1".to_owned(),
            started: gateway.started,
            draining: gateway.draining,
            load: Load { connections: gateway.connections, ..Load::default() },
            ..Announcement::default()
        };
        if let Some(announced) = gateway.pace.announce(now, &current) {
            let text = announced.to_property().expect("plain");
            gateway.announced = Some(announced);
            self.world.set_property(gateway.node, PROPERTY, text);
        }
        let gateway = &mut self.gateways[at];
        let Some(swim) = &self.world.nodes[gateway.node].swim else { return };
        let id = MemberId::new(gateway.node.to_string());
        let peers = swim.members().map(|known| &known.member);
        let peers = peers.map(|one| Peer::new(&one.id, one.state, &one.properties));
        gateway.fleet.update(
            now,
            gateway.announced.as_ref().map(|announced| (&id, announced)),
            peers,
        );
    }

    fn mapping(&self, at: usize, client: &str) -> Vec<fleet::PartitionMapping> {
        let view = self.gateways[at].fleet.view();
        fleet::partitions(view, &self.cluster, &|broker| rack_of(broker), client, None)
    }

    /// Checks the invariants that hold regardless of what a gateway knows about the others.
    fn check(&self, at: usize) {
        let view = self.gateways[at].fleet.view();
        let mapping = self.mapping(at, "client");
        assert_eq!(mapping.len(), usize::from(PARTITIONS), "every partition has a gateway");
        assert!(view.own().is_some(), "the view contains this gateway");
        let usable: Vec<&FleetMember> = view.members.iter().filter(|m| m.is_usable()).collect();
        for one in &mapping {
            let member = view.member(&one.gateway).expect("a fleet member");
            assert!(usable.is_empty() || member.is_usable(), "{one:?}");
            let broker = one.broker.and_then(|id| self.cluster.broker(id)).expect("led");
            let near = |m: &&&FleetMember| rack_of(broker) == Some(m.announcement.rack.as_str());
            if usable.iter().any(|m| near(&m)) {
                assert!(near(&&member), "the broker's rack comes first: {one:?}");
            }
        }
    }

    /// Whether all running gateways see exactly the serving ones and report the same map to
    /// clients.
    fn agree(&self) -> bool {
        let running: Vec<usize> = (0..self.gateways.len()).filter(|at| self.runs(*at)).collect();
        let serving: BTreeSet<String> = running
            .iter()
            .filter(|at| !self.gateways[**at].draining)
            .map(|at| self.gateways[*at].name())
            .collect();
        let known = |at: &usize| -> BTreeSet<String> {
            let members = self.gateways[*at].fleet.view().members.iter();
            members.filter(|m| m.is_usable()).map(|m| m.announcement.member_id.clone()).collect()
        };
        let first = running.first().map(|at| self.mapping(*at, "client"));
        running.iter().all(|at| known(at) == serving && Some(self.mapping(*at, "client")) == first)
    }

    /// Returns the time until the gateways agree.
    fn settle(&mut self, what: &str) -> Millis {
        let began = self.world.now;
        while !self.agree() {
            self.step();
            if self.world.now - began > PROPAGATION_MAX {
                self.world.fail(&format!("the fleet does not agree after: {what}"));
            }
        }
        self.world.now - began
    }

    fn run(&mut self, span: Millis) {
        let end = self.world.now + span;
        while self.world.now < end {
            self.step();
        }
    }
}

/// The longest propagation time for each kind of change.
#[derive(Debug, Default)]
struct Times {
    join: i64,
    crash: i64,
    drain: i64,
    heal: i64,
}

fn simulate(seed: u64, gateways: usize, times: &mut Times) {
    let mut simulation = Simulation::new(seed, gateways);
    for at in 0..gateways {
        simulation.start(at);
        simulation.run(Millis(500));
    }
    simulation.settle("the start");
    for round in 0..2 {
        let at = (seed as usize + round) % gateways;
        simulation.run(Millis(12_000));
        simulation.gateways[at].draining = true;
        times.drain = times.drain.max(simulation.settle("draining").0);
        simulation.stop(at);
        simulation.run(Millis(2_000));
        simulation.start(at);
        times.join = times.join.max(simulation.settle("a restart").0);
        simulation.run(Millis(12_000));
        simulation.stop(at);
        times.crash = times.crash.max(simulation.settle("a crash").0);
        simulation.start(at);
        simulation.settle("a return");
        // On a lossy, partitioned network every gateway still maps every partition.
        simulation.world.network =
            Network { loss: 0.2, duplicate: 0.2, delay_max: Millis(60), ..Network::HEALTHY };
        for node in &mut simulation.world.nodes {
            node.side = u8::from(node.id.as_str().parse::<usize>().expect("a number") % 2 == 0);
        }
        simulation.run(Millis(20_000));
        simulation.world.network = Network::HEALTHY;
        simulation.world.nodes.iter_mut().for_each(|node| node.side = 0);
        times.heal = times.heal.max(simulation.settle("a network partition").0);
    }
}

#[test]
fn a_fleet_converges_after_every_change_and_always_maps_every_partition() {
    let mut times = Times::default();
    let seeds = match setting("SIM_SEED") {
        Some(seed) => seed..seed + 1,
        None => 1..1 + setting("SIM_SEEDS").unwrap_or(2),
    };
    for seed in seeds {
        for gateways in [3, 8] {
            simulate(seed, gateways, &mut times);
        }
    }
    println!("longest until all agree, in ms: {times:?}");
    assert!(times.drain <= 10_000, "{times:?}");
    assert!(times.join <= 15_000, "{times:?}");
    assert!(times.crash <= 20_000, "{times:?}");
    assert!(times.heal <= 60_000, "{times:?}");
}
