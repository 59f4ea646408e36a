//! This broker's identity in the cluster and its view of the other members.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicI64;

use super::announcement::broker_info;
use crate::partition::{Leadership, Partitions};
use beegate_model::{BrokerId, MemberId, PartitionId, event};
use beegate_net::{Membership, Messenger};
use beegate_wire::address::Address;
use beegate_wire::broker_info::{BrokerInfo, PROPERTY};

/// This broker as a node of the cluster.
#[derive(Debug)]
pub struct Node {
    /// Determines the leader of each partition.
    pub leadership: Leadership,
    /// The handles of all partitions.
    pub partitions: Partitions,
    /// The address of the command API.
    pub command_address: Address,
    /// The id in the cluster configuration.
    pub cluster_id: String,
    /// The version that this broker announces.
    pub version: String,
    /// The members of the cluster.
    pub membership: Membership,
    /// Sends messages to members.
    pub messenger: Messenger,
    /// The id of the last completed change in the cluster configuration; 0 if there was none.
    pub last_change: AtomicI64,
}

impl Node {
    /// The current value of this broker's gossip property.
    ///
    /// # Errors
    /// There are more partitions than the encoding allows.
    pub fn announcement(&self) -> Result<String, beegate_wire::broker_info::TooMany> {
        self.info().to_property()
    }

    fn info(&self) -> BrokerInfo {
        broker_info(&self.leadership, &self.command_address, &self.partitions, &self.version)
    }

    /// Gossips the current roles and health of the partitions.
    pub fn announce(&self) {
        match self.announcement() {
            Ok(value) => self.membership.set_property(PROPERTY, Some(value)),
            Err(error) => event!(Error, "announcement_failed", error = quoted(error)),
        }
    }

    /// The internal address of the other broker that claims the partition with the highest term.
    pub fn address_of_leader(&self, partition: PartitionId) -> Option<Address> {
        let members = self.membership.members();
        let leading = members.others.iter().filter_map(|known| {
            let info = BrokerInfo::from_property(known.member.properties.get(PROPERTY)?).ok()?;
            let term = info.leader_terms.iter().find(|(id, _)| *id == partition)?.1;
            Some((term, &known.member.address))
        });
        leading.max_by_key(|(term, _)| *term).map(|(_, address)| address.clone())
    }

    /// The leader of each partition: the broker that claims it with the highest term.
    pub fn leaders(&self) -> BTreeMap<PartitionId, BrokerId> {
        let members = self.membership.members();
        let others = members.others.iter().filter_map(|known| {
            BrokerInfo::from_property(known.member.properties.get(PROPERTY)?).ok()
        });
        let mut claims = Vec::new();
        for BrokerInfo { node_id, leader_terms, .. } in others.chain([self.info()]) {
            claims.extend(leader_terms.into_iter().map(|(id, term)| (term, id, node_id)));
        }
        claims.sort_unstable();
        claims.into_iter().map(|(_, partition, leader)| (partition, leader)).collect()
    }

    /// Transfers the leadership of a partition to another broker.
    ///
    /// # Errors
    /// This broker does not lead the partition, or the other broker is not a member.
    pub fn hand_over(&self, id: PartitionId, to: BrokerId) -> Result<(), String> {
        let partition = self.partitions.get(id).filter(|partition| partition.term().is_some());
        let partition =
            partition.ok_or_else(|| format!("this broker does not lead partition {id}"))?;
        if self.membership.members().by_id(&MemberId::new(to.to_string())).is_none() {
            return Err(format!("there is no other broker {to}"));
        }
        partition.hand_over(to);
        Ok(())
    }
}
