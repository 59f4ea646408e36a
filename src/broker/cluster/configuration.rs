//! The cluster configuration, which maps partitions to members, and its requests (cluster-protocol
//! §5).
//!
//! Only a hand-over or a purge changes it. Every change request is refused.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use prost::Message as _;

use super::node::Node;
use crate::partition::{Leader, Leadership, Partition};

use crate::reply::unknown_sender;
use beegate_model::{PartitionId, event};
use beegate_net::{Handlers, Message, Responder};
use beegate_wire::configuration::{
    self, ChangeStatus, ClusterTopology, CompletedChange, Error, ExportersConfig, GOSSIP_SUBJECT,
    MemberState, PartitionConfig, PartitionState, RequestErrorCode, Response, SYNC_SUBJECT, State,
    Timestamp, response, subject,
};

/// The timestamp, in seconds, that means "never".
const NEVER: i64 = -31_557_014_167_219_200;
/// The priority of a partition's only replica.
const PRIORITY: i32 = 1;

/// Requests that would change the configuration.
const CHANGES: [&str; 13] = [
    subject::MEMBER_ADD,
    subject::MEMBER_REMOVE,
    subject::MEMBER_SCALE,
    subject::FORCE_SCALE_DOWN,
    subject::PARTITION_JOIN,
    subject::PARTITION_LEAVE,
    subject::PARTITION_REASSIGN,
    subject::CHANGE_CANCEL,
    subject::CLUSTER_SCALE,
    subject::CLUSTER_PATCH,
    subject::BROKER_FORCE_REMOVE,
    subject::EXPORTER_DISABLE,
    subject::EXPORTER_ENABLE,
];

/// The current configuration of this broker's cluster.
pub fn current(node: &Node) -> ClusterTopology {
    let partitions = node.partitions.iter().map(Partition::id);
    let topology = build(&node.leadership, partitions, node.last_change.load(Ordering::Relaxed));
    ClusterTopology { cluster_id: node.cluster_id.clone(), ..topology }
}

/// The configuration of a cluster with these partitions.
fn build(
    leadership: &Leadership,
    partitions: impl Iterator<Item = PartitionId>,
    last_change: i64,
) -> ClusterTopology {
    let replica = PartitionState {
        state: State::Active.into(),
        priority: PRIORITY,
        config: Some(PartitionConfig { exporting: Some(ExportersConfig::default()) }),
    };
    let member = MemberState {
        version: 0,
        last_updated: Some(Timestamp { seconds: NEVER, nanos: 0 }),
        state: State::Active.into(),
        partitions: BTreeMap::new(),
    };
    let mut topology = ClusterTopology { version: 1, ..ClusterTopology::default() };
    if last_change > 0 {
        let never = Some(Timestamp { seconds: NEVER, nanos: 0 });
        topology.version += last_change;
        topology.incarnation = last_change;
        topology.last_change = Some(CompletedChange {
            id: last_change,
            status: ChangeStatus::ChangeCompleted.into(),
            started_at: never,
            completed_at: never,
        });
    }
    for broker in leadership.brokers() {
        topology.members.insert(broker.to_string(), member.clone());
    }
    for id in partitions {
        let Leader { node: broker, term } = leadership.leader(id).unwrap_or_else(|error| {
            event!(Error, "leader_unknown", partition = id, cause = quoted(error));
            Leader { node: leadership.primary(id), term: 1 }
        });
        // Each hand-over is a new version of the configuration.
        topology.version += term - 1;
        let member = topology.members.entry(broker.to_string()).or_insert_with(|| member.clone());
        member.partitions.insert(i32::from(id.0), replica.clone());
    }
    topology
}

/// Registers the handlers of configuration requests.
pub fn register(handlers: &mut Handlers, node: &Arc<Node>) {
    let shared = Arc::clone(node);
    handlers.on(SYNC_SUBJECT, move |message: Message, responder: Responder| {
        if shared.membership.members().by_address(&message.sender).is_none() {
            return responder.error(unknown_sender(&message));
        }
        responder.reply(configuration::encode(Some(&current(&shared))).into());
    });
    // All brokers read the same data directory, so gossip carries nothing new.
    handlers.on(GOSSIP_SUBJECT, |_: Message, _: Responder| {});
    let shared = Arc::clone(node);
    handlers.on(subject::QUERY, move |_: Message, responder: Responder| {
        let topology = response::Response::ClusterTopology(current(&shared));
        responder.reply(Bytes::from(Response { response: Some(topology) }.encode_to_vec()));
    });
    for change in CHANGES {
        handlers.on(change, refuse);
    }
}

fn refuse(message: Message, responder: Responder) {
    event!(Info, "configuration_change_refused", subject = message.subject);
    let error = Error {
        error_code: RequestErrorCode::OperationNotAllowed.into(),
        error_message: "the embedded broker's cluster has a fixed configuration".to_owned(),
    };
    let response = Response { response: Some(response::Response::Error(error)) };
    responder.reply(Bytes::from(response.encode_to_vec()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_configuration_matches_the_recorded_jvm_broker() {
        let recorded = "0a420801123e0a01301239120b0880a890a381e2f8c7ff011802220c08011208080210011a\
                        020a00220c08021208080210011a020a00220c08031208080210011a020a00";
        let alone = Leadership::new(&beegate_config::Config::defaults().broker);
        let partitions = [1, 2, 3].map(PartitionId).into_iter();
        let encoded = configuration::encode(Some(&build(&alone, partitions, 0)));
        let hex: String = encoded.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, recorded);
    }
}
