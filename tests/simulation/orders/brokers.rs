//! Three brokers with one replicated log, and a partition each. A scene makes them refuse commands,
//! or elects another leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate_gossip::SwimConfig;
use beegate_model::{ErrorCode, PartitionId, PartitionRole, RejectionType};
use beegate_runtime::random;
use beegate_wire::Address;
use beegate_wire::broker_info::{BrokerInfo, PROPERTY};
use harness::broker::{Arrived, CLUSTER, FakeBroker, Member, info};
use rand::RngExt as _;

use crate::hosts::{BROKER, COMMAND_PORT, INTERNAL_PORT};

pub const BROKERS: [&str; 3] = [BROKER, "second-broker", "third-broker"];
const PARTITIONS: [u16; 3] = [1, 2, 3];
/// The partition that a fault of a single one hits. The last broker leads it at first.
pub const FAULTY: u16 = 3;

/// The leadership of the partition [`FAULTY`].
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Term {
    #[default]
    First,
    /// Its leader responds no more, but still commits half of the commands.
    Ending,
    Vacant,
    /// The first broker leads it.
    Second,
}

#[derive(Default)]
pub struct Log {
    pub term: Term,
    /// The share of its commands that each partition refuses for backpressure.
    pub backpressure: [f64; 3],
    /// No claim expires within a run.
    claims: BTreeSet<String>,
    /// How many instances each order has. A creation's operation reference is its order.
    pub instances: BTreeMap<i64, usize>,
}

impl Log {
    fn leads(&self, node: usize, partition: u16) -> bool {
        match (partition, self.term) {
            (FAULTY, Term::Vacant) => false,
            (FAULTY, Term::Second) => node == 0,
            _ => usize::from(partition) == node + 1,
        }
    }

    fn receive(&mut self, node: usize, arrived: Arrived) {
        let mut rng = random::rng();
        if !self.leads(node, arrived.partition) {
            return arrived.fail(ErrorCode::PartitionLeaderMismatch, "deposed");
        }
        if rng.random_bool(self.backpressure[usize::from(arrived.partition) - 1]) {
            return arrived.fail(ErrorCode::ResourceExhausted, "busy");
        }
        let is_ending = arrived.partition == FAULTY && self.term == Term::Ending;
        if is_ending && rng.random_bool(0.5) {
            return;
        }
        let is_accepted = match arrived.claim() {
            Some(claim) => self.claims.insert(claim.message_id),
            None => {
                *self.instances.entry(arrived.request.operation_reference).or_default() += 1;
                true
            }
        };
        match is_accepted {
            _ if is_ending => {}
            true => arrived.complete(),
            false => arrived.reject(RejectionType::AlreadyExists),
        }
    }

    fn gossip(&self, node: usize) -> BrokerInfo {
        let mut info = info(node as i32, &Address::new(BROKERS[node], COMMAND_PORT), &PARTITIONS);
        (info.cluster_size, info.replication_factor) = (3, 3);
        let role = |partition| match self.leads(node, partition) {
            true => PartitionRole::Leader,
            false => PartitionRole::Follower,
        };
        info.roles = PARTITIONS.map(|id| (PartitionId(id), role(id))).into();
        let term = |id| if (id, self.term) == (FAULTY, Term::Second) { 2 } else { 1 };
        let led = PARTITIONS.into_iter().filter(|id| self.leads(node, *id));
        info.leader_terms = led.map(|id| (PartitionId(id), term(id))).collect();
        info
    }
}

/// Runs a broker's host.
pub async fn run(node: usize, log: Arc<Mutex<Log>>) -> turmoil::Result {
    let broker = FakeBroker::start_at(&PARTITIONS, COMMAND_PORT).await;
    let shared = Arc::clone(&log);
    let script = move |arrived| shared.lock().unwrap().receive(node, arrived);
    broker.on_command(script.clone());
    broker.on_claim(script);
    let (member, joining) =
        Member::bind_at(CLUSTER, Address::new(BROKERS[node], INTERNAL_PORT)).await;
    let mut announced = log.lock().unwrap().gossip(node);
    let contact = (node > 0).then(|| Address::new(BROKER, INTERNAL_PORT));
    joining.join(&announced, SwimConfig::default(), contact);
    loop {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let current = log.lock().unwrap().gossip(node);
        if current != announced {
            member.membership.set_property(PROPERTY, Some(current.to_property()?));
            announced = current;
        }
    }
}
