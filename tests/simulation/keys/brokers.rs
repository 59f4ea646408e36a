//! Two brokers with one replicated log, whose leaders change. The embedded broker has no replicas.
//!
//! The log refuses a message id that it has, as Camunda's `MessagePublishProcessor` does. No claim
//! expires within a run.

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

pub const BROKERS: [&str; 2] = [BROKER, "other-broker"];
const PARTITIONS: [u16; 2] = [1, 2];

#[derive(Default)]
pub struct Log {
    /// Each election swaps the leaders of the two partitions.
    pub elections: usize,
    /// Whether the leaders are about to be deposed. They respond no more, but may still commit.
    pub is_electing: bool,
    claims: BTreeSet<String>,
    /// The keys of each order's instances. A creation's operation reference is its order.
    pub instances: BTreeMap<i64, Vec<i64>>,
    last_key: i64,
}

impl Log {
    fn leads(&self, node: usize, partition: u16) -> bool {
        (self.elections + usize::from(partition)) % BROKERS.len() == node
    }

    fn receive(&mut self, node: usize, mut arrived: Arrived) {
        let mut rng = random::rng();
        if !self.leads(node, arrived.partition) {
            return arrived.fail(ErrorCode::PartitionLeaderMismatch, "deposed");
        }
        if self.is_electing && rng.random_bool(0.5) {
            return;
        }
        if rng.random_bool(0.02) {
            return arrived.fail(ErrorCode::ResourceExhausted, "busy");
        }
        let rejection = match arrived.claim() {
            Some(claim) => {
                (!self.claims.insert(claim.message_id)).then_some(RejectionType::AlreadyExists)
            }
            // This leaves an unused claim.
            None if rng.random_bool(0.1) => Some(RejectionType::NotFound),
            None => {
                self.last_key += 1;
                arrived.request.key = self.last_key;
                let order = arrived.request.operation_reference;
                self.instances.entry(order).or_default().push(self.last_key);
                None
            }
        };
        match rejection {
            _ if self.is_electing => {}
            Some(rejection) => arrived.reject(rejection),
            None => arrived.complete(),
        }
    }

    fn gossip(&self, node: usize) -> BrokerInfo {
        let mut info = info(node as i32, &Address::new(BROKERS[node], COMMAND_PORT), &PARTITIONS);
        (info.cluster_size, info.replication_factor) = (2, 2);
        let role = |partition| match self.leads(node, partition) {
            true => PartitionRole::Leader,
            false => PartitionRole::Follower,
        };
        info.roles = PARTITIONS.map(|id| (PartitionId(id), role(id))).into();
        let led = PARTITIONS.into_iter().filter(|id| self.leads(node, *id));
        info.leader_terms = led.map(|id| (PartitionId(id), self.elections as i64 + 1)).collect();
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
