//! The broker information that this broker gossips to other members.

use crate::partition::{Leadership, Partitions};
use beegate_model::PartitionRole;
use beegate_wire::address::Address;
use beegate_wire::broker_info::{BrokerInfo, COMMAND_API};

/// Builds the announcement. This broker is the only replica of the partitions that it leads.
pub fn broker_info(
    leadership: &Leadership,
    command_address: &Address,
    partitions: &Partitions,
    version: &str,
) -> BrokerInfo {
    let led = partitions.iter().filter_map(|led| Some((led.id(), led.term()?, led.health())));
    let led: Vec<_> = led.collect();
    BrokerInfo {
        node_id: leadership.node(),
        partitions_count: i32::try_from(partitions.iter().len()).unwrap_or(i32::MAX),
        cluster_size: i32::from(leadership.cluster_size()),
        replication_factor: 1,
        addresses: vec![(COMMAND_API.to_owned(), command_address.to_string())],
        roles: led.iter().map(|(id, ..)| (*id, PartitionRole::Leader)).collect(),
        leader_terms: led.iter().map(|(id, term, _)| (*id, *term)).collect(),
        version: version.to_owned(),
        health: led.iter().map(|(id, _, health)| (*id, *health)).collect(),
    }
}
