//! Drives a gateway's broker directory, as its topology actor and leader connections do.

use beegate_gossip::{BrokerDirectory, Event, PhysicalTenants, SyncReply};
use beegate_model::{BrokerId, ClusterView, Millis, PartitionId};
use beegate_routing::partition::by_correlation;
use beegate_wire::broker_info::{PROPERTY, property_of};

use super::cluster::{Cluster, TENANT};
use crate::gossip::world::World;

const SYNC_TIMEOUT: Millis = Millis(2_000);

pub struct Gateway {
    node: usize,
    directory: BrokerDirectory,
    physical_tenants: PhysicalTenants,
    /// The request in flight: when it ends, its broker, and the response if there is one.
    request: Option<(Millis, BrokerId, Option<Vec<u8>>)>,
    pub view: ClusterView,
}

impl Gateway {
    pub fn start(world: &mut World, node: usize) -> Self {
        world.nodes[node].events = Some(Vec::new());
        world.start(node);
        Self {
            node,
            directory: BrokerDirectory::new(),
            physical_tenants: PhysicalTenants::default(),
            request: None,
            view: Default::default(),
        }
    }

    /// `reported` is the state of the cluster that each broker's configuration has.
    pub fn step(&mut self, world: &mut World, reported: &[Cluster]) {
        let now = world.now;
        if let Some((_, broker, payload)) = self.request.take_if(|(end, ..)| *end <= now) {
            let reply = payload.as_deref().map_or(SyncReply::Failed, SyncReply::Payload);
            self.directory.end_sync(now, broker, reply).unwrap();
            if let Some(configuration) = self.directory.configuration() {
                self.physical_tenants.configure(now, configuration);
            }
        }
        for event in world.nodes[self.node].events.replace(Vec::new()).unwrap() {
            self.directory.apply(now, &event).unwrap();
            self.physical_tenants.apply(now, &with_tenant(event));
        }
        self.directory.handle_timeout(now);
        self.physical_tenants.handle_timeout(now);
        self.physical_tenants.prune(now, !self.view.brokers.is_empty());
        for partition in &self.view.partitions {
            if let (Some(leader), None) = (partition.leader, self.connect(world, partition.id)) {
                self.directory.leader_lost(now, partition.id, leader, partition.term);
                self.physical_tenants.get_mut(TENANT).unwrap().leader_lost(
                    now,
                    partition.id,
                    leader,
                    partition.term,
                );
            }
        }
        if let Some((broker, address)) = self.directory.begin_sync(now) {
            self.request = Some(match world.route(self.node, &address) {
                Some(node) => (now, broker, Some(reported[node].payload())),
                None => (now + SYNC_TIMEOUT, broker, None),
            });
        }
        if self.directory.version() != self.view.version {
            self.view = self.directory.view(now, None, []);
            if !self.view.awaits_configuration {
                self.compare_physical_tenants(now);
            }
        }
    }

    fn compare_physical_tenants(&self, now: Millis) {
        let (_, directory) =
            self.physical_tenants.iter().next().expect("the physical tenant exists");
        let routing = |view: ClusterView| {
            let counts = (view.cluster_size, view.partitions_count, view.replication_factor);
            (
                counts,
                view.correlation_partitions,
                view.active_partitions,
                view.brokers,
                view.partitions,
            )
        };
        assert_eq!(
            routing(directory.view(now, None, [])),
            routing(self.view.clone()),
            "at {now:?}"
        );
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
        let mut view =
            ClusterView { version: 0, replaced_at: None, last_version: None, ..self.view.clone() };
        for partition in &mut view.partitions {
            (partition.leader_source, partition.leader_seen) = ("", Millis(0));
        }
        format!("{view:?}")
    }
}

/// Lets a broker announce the same roles in both physical tenants, at the same moment.
fn with_tenant(mut event: Event) -> Event {
    if let Event::MemberAdded(member) | Event::MetadataChanged(member) = &mut event
        && let Some(info) = member.properties.get(PROPERTY).cloned()
    {
        member.properties.insert(property_of(TENANT), info);
    }
    event
}
