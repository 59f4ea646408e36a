//! Simulates large clusters of gossip cores to measure traffic and memory per member, and the time
//! an update needs to propagate. Byte counts use the real encoding and exclude TCP and UDP headers.

use std::collections::{BTreeMap, BTreeSet};

use beegate_fleet::{Announcement, Load, Pace};
use beegate_gossip::{
    BrokerDirectory, Event, Input, Limits, Output, ReplyToken, RequestToken, Swim, SwimConfig,
    SwimIdentity,
};
use beegate_model::{BrokerId, MemberId, Millis, PartitionHealth, PartitionId, PartitionRole};
use beegate_wire::broker_info::{self, BrokerInfo, COMMAND_API};
use beegate_wire::swim::{Address, Properties, Version, encode_gossip};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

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
        cluster.bytes = 0;
        (0..COUNTED).for_each(|_| cluster.run_a_second());
        let sent = (cluster.bytes / COUNTED) as f64;
        let (id, update) = (MemberId::new("0"), leadership(0, brokers, 2));
        cluster.set_property(0, broker_info::PROPERTY, update.clone());
        let known = cluster.until_all(|swim| {
            let broker = swim.member(&id).map_or(swim.own(), |known| &known.member);
            broker.properties.get(broker_info::PROPERTY) == Some(&update)
        });
        let partitions = brokers * LED_BY_EACH;
        let memory = memory(cluster.members.pop().expect("a gateway"), partitions) / 1_000;
        let (each, all) = (sent / members as f64 / 1e3, sent / 1e6);
        println!(
            "| {gateways} | {brokers} | {partitions} | {each:.1} | {all:.2} | {memory} | {discovered} s | {known} s |"
        );
    }
}

/// Memory in bytes of a gateway's member list, broker directory and cluster view.
fn memory(swim: Swim, partitions: u16) -> i64 {
    let (mut directory, now) = (BrokerDirectory::new(), swim.own().timestamp);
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

/// Brokers followed by gateways. A member's port is its index.
struct Cluster {
    members: Vec<Swim>,
    paces: BTreeMap<u16, Pace>,
    now: Millis,
    rng: StdRng,
    /// Pending inputs with their recipients, by arrival time.
    inputs: BTreeMap<(Millis, u64), (u16, Input)>,
    posted: u64,
    timers: BTreeSet<(Millis, u16)>,
    requesters: BTreeMap<ReplyToken, (u16, RequestToken)>,
    bytes: usize,
}

impl Cluster {
    /// Starts all members at once, with the first three brokers as contact points.
    fn start(gateways: u16, brokers: u16) -> Self {
        let (all, now) = (gateways + brokers, Millis(1_800_000_000_000));
        let address = |n| Address::new("10.0.100.100", n);
        let limits = Limits { members_max: all.into(), ..Limits::default() };
        let config = SwimConfig { limits, ..SwimConfig::default() };
        let member = |n: u16| {
            let (id, version) = (MemberId::new(n.to_string()), Some(Version::new(8, 6, 0)));
            let info = (n < brokers)
                .then(|| (broker_info::PROPERTY.to_owned(), leadership(n, brokers, 1)));
            let identity = SwimIdentity {
                id,
                address: address(n),
                version,
                properties: Properties::from_iter(info),
            };
            Swim::new(config.clone(), identity, (0..3).map(address).collect(), n.into(), now)
        };
        let mut cluster = Self {
            members: (0..all).map(member).collect(),
            paces: (brokers..all).map(|n| (n, Pace::new(Millis(5_000)))).collect(),
            now,
            rng: StdRng::seed_from_u64(1),
            inputs: BTreeMap::new(),
            posted: 0,
            timers: BTreeSet::new(),
            requesters: BTreeMap::new(),
            bytes: 0,
        };
        (0..all).for_each(|n| cluster.send(n, 0, Input::Tick));
        cluster
    }

    /// Returns the seconds until the condition holds for every member.
    fn until_all(&mut self, condition: impl Fn(&Swim) -> bool) -> u32 {
        let agreed = (1..=300).find(|_| {
            self.run_a_second();
            self.members.iter().all(&condition)
        });
        agreed.expect("convergence within five minutes")
    }

    fn run_a_second(&mut self) {
        self.announce_loads();
        let end = self.now + SECOND;
        while let Some(next) = self.inputs.first_entry().filter(|next| next.key().0 <= end) {
            let ((at, _), (member, input)) = next.remove_entry();
            self.now = at;
            self.timers.remove(&(at, member));
            self.handle(member, input);
        }
        self.now = end;
    }

    /// The worst case: each gateway's load changes with every sample.
    fn announce_loads(&mut self) {
        let mut paces = std::mem::take(&mut self.paces);
        for (&n, pace) in &mut paces {
            pace.members = self.members[usize::from(n)].members().count();
            let current = Announcement {
                cluster_id: format!("fleet-{}", n % 4),
                member_id: format!("gateway-{n}"),
                grpc: format!("gateway-{n}.example:26500"),
                rest: format!("gateway-{n}.example:8080"),
                version: "1.0.0".to_owned(),
                load: Load { connections: self.rng.random_range(0..1_000), ..Load::default() },
                ..Announcement::default()
            };
            if let Some(announcement) = pace.announce(self.now, &current) {
                self.set_property(
                    n,
                    beegate_fleet::PROPERTY,
                    announcement.to_property().expect("plain"),
                );
            }
        }
        self.paces = paces;
    }

    fn set_property(&mut self, member: u16, name: &str, value: String) {
        self.handle(member, Input::SetProperty { name: name.to_owned(), value: Some(value) });
    }

    fn handle(&mut self, member: u16, input: Input) {
        let at = usize::from(member);
        self.members[at].handle(self.now, input);
        while let Some(output) = self.members[at].poll_output() {
            match output {
                Output::Send { to, token, request, .. } => {
                    let reply = ReplyToken(self.posted);
                    self.requesters.insert(reply, (member, token));
                    self.send(
                        to.port,
                        request.encode().len(),
                        Input::Request { token: reply, request },
                    );
                }
                Output::Reply { token, response } => {
                    let (to, token) = self.requesters.remove(&token).expect("a pending request");
                    self.send(to, response.encode().len(), Input::Response { token, response });
                }
                Output::Datagram { to, updates } => {
                    self.send(to.port, encode_gossip(&updates).len(), Input::Gossip(updates));
                }
                Output::Event(_) => {}
            }
        }
        let due = self.members[at].poll_timeout();
        if self.timers.insert((due, member)) {
            self.post(due, member, Input::Tick);
        }
    }

    fn send(&mut self, to: u16, bytes: usize, input: Input) {
        self.bytes += bytes;
        let delay = Millis(self.rng.random_range(1..=10));
        self.post(self.now + delay, to, input);
    }

    fn post(&mut self, at: Millis, to: u16, input: Input) {
        self.posted += 1;
        self.inputs.insert((at, self.posted), (to, input));
    }
}
