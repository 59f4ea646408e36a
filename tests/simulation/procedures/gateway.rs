//! Drives a gateway's broker directory, as its topology actor and leader connections do.

use beegate::gossip::{BrokerDirectory, SyncReply};
use beegate::model::{BrokerId, ClusterView, Millis, PartitionId};
use beegate::routing::partition::by_correlation;
use beegate::wire::configuration::encode;

use super::cluster::Cluster;
use crate::gossip::world::World;

const SYNC_TIMEOUT: Millis = Millis(2_000);

pub struct Gateway {
    node: usize,
    directory: BrokerDirectory,
    /// The request in flight: when it ends, its broker, and the response if there is one.
    request: Option<(Millis, BrokerId, Option<Vec<u8>>)>,
    pub view: ClusterView,
}

impl Gateway {
    pub fn start(world: &mut World, node: usize) -> Self {
        world.nodes[node].events = Some(Vec::new());
        world.start(node);
        Self { node, directory: BrokerDirectory::new(), request: None, view: Default::default() }
    }

    /// `reported` is the state of the cluster that each broker's configuration has.
    pub fn step(&mut self, world: &mut World, reported: &[Cluster]) {
        let now = world.now;
        if let Some((_, broker, payload)) = self.request.take_if(|(end, ..)| *end <= now) {
            let reply = payload.as_deref().map_or(SyncReply::Failed, SyncReply::Payload);
            self.directory.end_sync(now, broker, reply).unwrap();
        }
        for event in world.nodes[self.node].events.replace(Vec::new()).unwrap() {
            self.directory.apply(now, &event).unwrap();
        }
        self.directory.handle_timeout(now);
        for partition in &self.view.partitions {
            if let (Some(leader), None) = (partition.leader, self.connect(world, partition.id)) {
                self.directory.leader_lost(now, partition.id, leader, partition.term);
            }
        }
        if let Some((broker, address)) = self.directory.begin_sync(now) {
            self.request = Some(match world.route(self.node, &address) {
                Some(node) => (now, broker, Some(encode(Some(&reported[node].configuration())))),
                None => (now + SYNC_TIMEOUT, broker, None),
            });
        }
        if self.directory.version() != self.view.version {
            self.view = self.directory.view(now, None, []);
        }
    }

    /// The process at the address of the partition's leader.
    fn connect(&self, world: &World, partition: PartitionId) -> Option<usize> {
        let leader = self.view.broker(self.view.partition(partition.0.into())?.leader?)?;
        world.route(self.node, &leader.command_address.parse().unwrap())
    }

    /// The partition and process that a message reaches, unless it is held.
    pub fn publish(&self, world: &World, key: u8) -> Option<(PartitionId, usize)> {
        let partition = by_correlation(&self.view, &[key]).ok()?;
        let node = self.connect(world, partition)?;
        (!self.view.has_unconfirmed_leader(partition)).then_some((partition, node))
    }

    /// The view without its history.
    pub fn topology(&self) -> String {
        let mut view = ClusterView { version: 0, replaced_at: None, ..self.view.clone() };
        for partition in &mut view.partitions {
            (partition.leader_source, partition.leader_seen) = ("", Millis(0));
        }
        format!("{view:?}")
    }
}
