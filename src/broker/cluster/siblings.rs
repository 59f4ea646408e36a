//! Communication with the other embedded brokers of a cluster: partition messages and hand-overs.

use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};

use super::node::Node;
use crate::error::BrokerError;
use crate::jobs::Jobs;
use crate::reply::unknown_sender;
use beegate_config as config;
use beegate_engine::PartitionMessage;
use beegate_model::{BrokerId, MemberId, PartitionId, event};
use beegate_net::{Handlers, Message, Responder};
use beegate_wire::address::{Address, InvalidAddress};

/// Subject of a one-way message from one partition to another.
const MESSAGE: &str = "beegate-partition-message";
/// Subject that notifies a broker that it now leads a partition.
const LEAD: &str = "beegate-lead-partition";

const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(200);

/// The contact points, without this broker's own address.
///
/// # Errors
/// A contact point is not an address.
pub fn addresses(config: &config::Broker, local: &Address) -> Result<Vec<Address>, BrokerError> {
    let points = config.contact_points.iter().map(config::ContactPoint::address);
    let all: Result<Vec<_>, _> = points.collect();
    let all = all.map_err(|InvalidAddress(text)| BrokerError::ContactPoint(text))?;
    Ok(all.into_iter().filter(|address| address != local).collect())
}

/// Delivers a message to a partition's leader. A message to another broker may be lost; engines
/// resend.
pub fn deliver(node: &Node, from: PartitionId, to: PartitionId, message: PartitionMessage) {
    match node.partitions.get(to) {
        Some(partition) if partition.term().is_some() => partition.deliver(from, message),
        Some(_) => send(node, from, to, message),
        None => event!(Error, "message_to_unknown_partition", from, to),
    }
}

fn send(node: &Node, from: PartitionId, to: PartitionId, message: PartitionMessage) {
    let Some(address) = node.address_of_leader(to) else {
        event!(Debug, "partition_message_without_leader", from, to);
        return;
    };
    let message = match message.to_bytes() {
        Ok(message) => message,
        Err(error) => return event!(Error, "partition_message_not_written", error = quoted(error)),
    };
    let mut payload = BytesMut::with_capacity(4 + message.len());
    payload.put_u16(to.0);
    payload.put_u16(from.0);
    payload.extend_from_slice(&message);
    if let Err(error) = node.messenger.send(&address, MESSAGE, payload.freeze()) {
        event!(Debug, "partition_message_not_sent", from, to, error = quoted(error));
    }
}

/// Notifies a broker that it now leads a partition, retrying until it responds. A broker that is
/// down reads the leader file when it restarts.
pub async fn notify_leader(node: Arc<Node>, partition: PartitionId, leader: BrokerId) {
    let id = MemberId::new(leader.to_string());
    while node.leadership.leader(partition).is_ok_and(|known| known.node == leader) {
        let address = node.membership.members().by_id(&id).map(|m| m.member.address.clone());
        if let Some(address) = address {
            let payload = Bytes::from(partition.to_string());
            match node.messenger.request(&address, LEAD, payload, TIMEOUT).await {
                Ok(_) => return,
                Err(error) => event!(
                    Debug,
                    "leader_not_told",
                    partition,
                    broker = leader,
                    error = quoted(error)
                ),
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Registers the handlers for other brokers.
pub fn register(handlers: &mut Handlers, node: &Arc<Node>, jobs: Arc<Jobs>) {
    let shared = Arc::clone(node);
    handlers.on(MESSAGE, move |message: Message, _: Responder| {
        if let Err(reason) = receive(&shared, &message) {
            event!(
                Warn,
                "partition_message_refused",
                sender = message.sender,
                cause = quoted(reason)
            );
        }
    });
    let shared = Arc::clone(node);
    handlers.on(LEAD, move |message: Message, responder: Responder| {
        let id = std::str::from_utf8(&message.payload).ok().and_then(|id| id.parse().ok());
        match id.and_then(|id| shared.partitions.get(PartitionId(id))) {
            Some(partition) => {
                partition.lead(jobs.list_streams());
                responder.reply(Bytes::new());
            }
            None => responder.error("no such partition"),
        }
    });
}

fn receive(node: &Node, message: &Message) -> Result<(), String> {
    if node.membership.members().by_address(&message.sender).is_none() {
        return Err(unknown_sender(message));
    }
    let Some((&[to, to_low, from, from_low], bytes)) = message.payload.split_first_chunk() else {
        return Err("no partitions are named".to_owned());
    };
    let partition = node.partitions.get(PartitionId(u16::from_be_bytes([to, to_low])));
    let partition = partition.ok_or("no such partition")?;
    let message = PartitionMessage::from_bytes(bytes).map_err(|error| error.to_string())?;
    partition.deliver(PartitionId(u16::from_be_bytes([from, from_low])), message);
    Ok(())
}
