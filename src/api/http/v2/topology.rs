//! `/v2/topology` and the other reads that need no command.

use super::super::json::Object;
use crate::call::topology::broker_id;
use beegate_model::{
    BrokerView, ClusterView, PartitionHealth, PartitionRole, ReplicaTransition, ReplicaView,
};
use beegate_wire::DecodeError;

/// Writes the same data as gRPC's Topology (command-api §6.1). 8.6 omits an empty `brokers`, which
/// later clients require.
pub(in crate::http) fn topology(
    view: &ClusterView,
    gateway_version: &str,
    is_exact: bool,
    out: &mut Object<'_>,
) -> Result<(), DecodeError> {
    if !is_exact || !view.brokers.is_empty() {
        out.array("brokers", |brokers| {
            view.brokers.iter().try_for_each(|b| brokers.object(|o| broker(o, view, b)))
        })?;
    }
    out.int("clusterSize", view.cluster_size);
    out.int("partitionsCount", view.partitions_count);
    out.int("replicationFactor", view.replication_factor);
    out.string("gatewayVersion", gateway_version);
    if out.all() {
        out.string_or_null("clusterId", view.cluster_id.as_deref().unwrap_or_default());
        let change = view.configuration.map(|known| known.last_change).filter(|id| *id > 0);
        out.string("lastCompletedChangeId", &change.unwrap_or(-1).to_string());
    }
    Ok(())
}

/// Writes the response of an unlicensed JVM gateway, with the fields that 8.8 added.
pub(in crate::http) fn license(out: &mut Object<'_>) -> Result<(), DecodeError> {
    out.bool("validLicense", false);
    out.string("licenseType", "unknown");
    if !out.is_exact() {
        out.bool("isCommercial", false);
    }
    if out.all() {
        out.raw("expiresAt", "null");
    }
    Ok(())
}

fn broker(o: &mut Object<'_>, view: &ClusterView, broker: &BrokerView) -> Result<(), DecodeError> {
    let address = broker.command_address.rsplit_once(':');
    let (host, port) = address.unwrap_or((broker.command_address.as_str(), "0"));
    o.int("nodeId", broker.id.node());
    if o.all() {
        o.string("brokerId", &broker_id(view, broker));
    }
    o.string("host", host);
    o.int("port", port.parse::<u16>().unwrap_or_default());
    o.array("partitions", |partitions| {
        broker.replicas.iter().try_for_each(|replica| {
            partitions.object(|o| {
                o.int("partitionId", replica.partition.0);
                o.string("role", role(replica.role));
                o.string("health", health(replica.health));
                if o.all() {
                    o.string("state", state(replica));
                }
                Ok(())
            })
        })
    })?;
    o.string("version", &broker.version);
    Ok(())
}

fn role(role: PartitionRole) -> &'static str {
    match role {
        PartitionRole::Leader => "leader",
        PartitionRole::Follower => "follower",
        PartitionRole::Inactive | PartitionRole::Unknown(_) => "inactive",
    }
}

/// The replica's membership state.
fn state(replica: &ReplicaView) -> &'static str {
    match (replica.transition, replica.role) {
        (Some(ReplicaTransition::Joining), _) => "joining",
        (Some(ReplicaTransition::Learner), _) => "learner",
        (Some(ReplicaTransition::Leaving), _) => "leaving",
        (Some(ReplicaTransition::Recovering), _) => "recovering",
        (None, PartitionRole::Leader | PartitionRole::Follower) => "active",
        (None, PartitionRole::Inactive | PartitionRole::Unknown(_)) => "unknown",
    }
}

fn health(health: PartitionHealth) -> &'static str {
    match health {
        PartitionHealth::Healthy => "healthy",
        PartitionHealth::Dead => "dead",
        PartitionHealth::Unhealthy | PartitionHealth::Unknown(_) => "unhealthy",
    }
}
