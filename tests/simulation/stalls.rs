//! A broker delays responses, stalls a partition or freezes, while a second broker stays healthy.
//!
//! A delay must never eject the partition. A stall must, and no creation may be sent to it from then
//! on. Every ejection must end soon after the partition works again, with or without calls.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate_actors::Gateway;
use beegate_actors::gateway::{Fatal, LeaderStatus, MemberOptions, SessionHandle, SessionInfo};
use beegate_gossip::SwimConfig;
use beegate_metrics as metrics;
use beegate_model::{Command, CommandKind, Frontend, Key, PartitionId, ValueType};
use beegate_wire::Address;
use harness::broker::{Arrived, CLUSTER, FakeBroker, Member, info};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use crate::commands;
use crate::hosts::{self, WORK};
use crate::scenario::simulation;
use crate::stage::{FIRST_PORT, HOST};

/// The hosts of the leaders of partitions 1 and 2. Only the first has faults.
const BROKERS: [&str; 2] = ["broker-0", "broker-1"];
const COMMAND_PORT: u16 = 26_501;
const CONNECTIONS: usize = 16;
/// The probe follows a command after 2 s, and fails after 3 s more.
const DETECTION: Duration = Duration::from_millis(5_500);
const RECOVERY: Duration = Duration::from_secs(15);
const TICK: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// The partition responds to probes only.
    Delay,
    /// It responds to nothing, but its broker replies to pings.
    Stall,
    /// Nothing reaches its broker.
    Freeze,
}

/// The state of partition 1.
#[derive(Default)]
struct Leader {
    fault: Option<Fault>,
    withheld: Vec<Arrived>,
    creations: usize,
}

impl Leader {
    fn receive(&mut self, arrived: Arrived) {
        if arrived.value_type() == ValueType::ProcessInstanceCreation {
            self.creations += 1;
        }
        match self.fault {
            Some(Fault::Delay) if !arrived.is_probe() => self.withheld.push(arrived),
            Some(Fault::Stall) => self.withheld.push(arrived),
            _ => arrived.complete(),
        }
    }
}

async fn broker(partition: u16, leader: Arc<Mutex<Leader>>) -> turmoil::Result {
    let broker = FakeBroker::start_at(&[partition], COMMAND_PORT).await;
    let script = move |arrived| leader.lock().unwrap().receive(arrived);
    broker.on_command(script.clone());
    broker.on_probe(script);
    std::future::pending().await
}

/// Gossips for both brokers from the gateway's host, so that no fault affects the gossip.
async fn announce() -> Vec<Member> {
    let mut members: Vec<Member> = Vec::new();
    for (node, host) in (0..).zip(BROKERS) {
        let (member, joining) = Member::bind(CLUSTER).await;
        let mut info = info(node.into(), &Address::new(host, COMMAND_PORT), &[node + 1]);
        (info.partitions_count, info.cluster_size) = (2, 2);
        let contact = members.first().map(|first| first.address.clone());
        joining.join(&info, SwimConfig::default(), contact);
        members.push(member);
    }
    members
}

struct World {
    seed: u64,
    rng: StdRng,
    gateway: Gateway,
    sessions: Vec<SessionHandle>,
    leader: Arc<Mutex<Leader>>,
    /// Whether clients keep creating instances.
    has_calls: bool,
}

impl World {
    fn leaders(&self) -> Vec<LeaderStatus> {
        let all = self.gateway.statuses::<LeaderStatus>().into_iter();
        all.filter(|actor| actor.labels["partition"] == "1").map(|actor| actor.observed).collect()
    }

    fn is_ejected(&self) -> bool {
        self.leaders().iter().any(|leader| leader.ejected_since.is_some())
    }

    fn send(&mut self, command: Command) {
        let session = self.sessions.choose(&mut self.rng).unwrap().clone();
        // A call may time out during a fault.
        spawn_local(async move { session.execute(command).await.is_ok() });
    }

    async fn pass(&mut self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end {
            if self.has_calls {
                self.send(commands::create(WORK, 0));
            }
            sleep(TICK).await;
        }
    }

    /// Sends a command of any kind that brokers of 8.6 have, with any timeout.
    fn send_any_command(&mut self) {
        let mut kinds = CommandKind::ALL.to_vec();
        kinds.retain(|kind| kind.since().is_none());
        let kind = *kinds.choose(&mut self.rng).unwrap();
        let timeout = Some(Duration::from_millis(self.rng.random_range(500..20_000)));
        self.send(Command { kind, timeout, ..commands::complete(Key::new(PartitionId(1), 1)) });
    }

    /// Runs one fault, and returns how long the partition stayed ejected after it.
    async fn suffer(&mut self, fault: Fault) -> Duration {
        self.has_calls = self.rng.random_bool(0.5);
        let what = format!("SIM_SEED={}: {fault:?}, with calls: {}", self.seed, self.has_calls);
        let ejections = self.leaders()[0].ejections;
        self.leader.lock().unwrap().fault = Some(fault);
        if fault == Fault::Freeze {
            turmoil::hold(HOST, BROKERS[0]);
        }
        self.send_any_command();
        self.pass(DETECTION).await;
        let creations = self.leader.lock().unwrap().creations;
        let rest = Duration::from_secs(self.rng.random_range(0..30));
        self.pass(rest).await;
        match fault {
            Fault::Delay => assert_eq!(self.leaders()[0].ejections, ejections, "{what}"),
            Fault::Stall => {
                assert!(self.is_ejected(), "{what}");
                assert_eq!(self.leader.lock().unwrap().creations, creations, "{what}");
            }
            Fault::Freeze => assert!(self.is_ejected(), "{what}"),
        }

        turmoil::release(HOST, BROKERS[0]);
        let withheld = std::mem::take(&mut *self.leader.lock().unwrap()).withheld;
        if self.rng.random_bool(0.5) {
            withheld.into_iter().for_each(Arrived::complete);
        }
        let recovered = Instant::now();
        while self.is_ejected() {
            assert!(recovered.elapsed() < RECOVERY, "{what}: {:#?}", self.leaders());
            self.pass(TICK).await;
        }
        let took = recovered.elapsed();
        self.check_that_probes_end(&what).await;
        took
    }

    async fn check_that_probes_end(&mut self, what: &str) {
        self.has_calls = false;
        // The longest timeout of a command, and then that of its last probe.
        self.pass(Duration::from_secs(25)).await;
        let probes = self.leaders()[0].probes;
        self.pass(Duration::from_secs(11)).await;
        assert_eq!(self.leaders()[0].probes, probes, "{what}");
        assert!(!self.is_ejected(), "{what}");
    }
}

async fn scenario(seed: u64, events: u64, leader: Arc<Mutex<Leader>>) -> turmoil::Result<Duration> {
    let members = announce().await;
    let member = MemberOptions {
        host: HOST.to_owned(),
        port: FIRST_PORT,
        advertised_host: "127.0.0.1".to_owned(),
        advertised_port: 0,
        contact_points: vec![members[0].address.clone()],
    };
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let (gateway, _shutdown) =
        Gateway::start_here(hosts::config(), member, metrics::Registry::default(), fatal).await?;
    sleep(Duration::from_secs(8)).await;
    let mut sessions = Vec::new();
    for _ in 0..CONNECTIONS {
        let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
        let session = gateway.open_session(info)?;
        // Each thread connects with its first command.
        session.execute(commands::complete(Key::new(PartitionId(1), 1))).await?;
        sessions.push(session);
    }
    let rng = StdRng::seed_from_u64(seed);
    let mut world = World { seed, rng, gateway, sessions, leader, has_calls: false };
    let mut longest = Duration::ZERO;
    for fault in
        [Fault::Delay, Fault::Stall, Fault::Freeze].into_iter().cycle().take(events as usize)
    {
        longest = longest.max(world.suffer(fault).await);
    }
    Ok(longest)
}

/// Runs a simulation with this many faults.
pub fn run(seed: u64, events: u64) -> String {
    let mut sim = simulation(seed);
    let leader: Arc<Mutex<Leader>> = Arc::default();
    let first = Arc::clone(&leader);
    sim.host(BROKERS[0], move || broker(1, Arc::clone(&first)));
    sim.host(BROKERS[1], || broker(2, Arc::default()));
    let longest = Rc::new(Cell::new(Duration::ZERO));
    let result = Rc::clone(&longest);
    sim.client(HOST, async move {
        result.set(scenario(seed, events, leader).await?);
        Ok(())
    });
    sim.run().expect("no host fails");
    format!("each ejection ended within {:?}", longest.get())
}
