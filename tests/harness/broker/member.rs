//! A broker's part in gossip.

use std::sync::Arc;

use beegate_gossip::SwimConfig;
use beegate_model::{BrokerId, MemberId, PartitionHealth, PartitionId, PartitionRole};
use beegate_net::membership::{self, Candidate, Membership, MembershipOptions};
use beegate_net::sockets::UdpSocket;
use beegate_net::{Handlers, Listener, Messenger};
use beegate_wire::Address;
use beegate_wire::broker_info::{BrokerInfo, COMMAND_API, PROPERTY};
use beegate_wire::swim::Version;
use tokio_util::sync::{CancellationToken, DropGuard};

/// A member of a cluster. When its last clone is dropped, it stops without leaving.
#[derive(Clone)]
pub struct Member {
    /// Its internal address, which is a contact point.
    pub address: Address,
    /// Shows the other members, and changes its properties.
    pub membership: Membership,
    /// Sends requests in its name.
    pub messenger: Messenger,
    _stop: Arc<DropGuard>,
}

/// What a [`Member`] needs to start. Until then, handlers that use the member can be added.
pub struct Joining {
    /// What it serves besides gossip.
    pub handlers: Handlers,
    listener: Listener,
    udp: UdpSocket,
    candidate: Candidate,
    messenger: Messenger,
    stop: CancellationToken,
}

impl Member {
    /// Binds an unused port for a member of the cluster with this name.
    pub async fn bind(cluster: &str) -> (Self, Joining) {
        Self::bind_at(cluster, Address::new("127.0.0.1", crate::ports::next())).await
    }

    /// Like [`Self::bind`], at this address.
    pub async fn bind_at(cluster: &str, address: Address) -> (Self, Joining) {
        let bound = membership::bind("127.0.0.1", address.port).await;
        let (listener, udp) = bound.expect("the port is free");
        let endpoint = super::endpoint_in(cluster, address.clone());
        let messenger = Messenger::new(endpoint, Default::default());
        let candidate = Candidate::new();
        let stop = CancellationToken::new();
        let member = Self {
            address,
            membership: candidate.membership(),
            messenger: messenger.clone(),
            _stop: Arc::new(stop.clone().drop_guard()),
        };
        (member, Joining { handlers: Handlers::new(), listener, udp, candidate, messenger, stop })
    }
}

impl Joining {
    /// Serves the handlers and gossips `info`. The first member has no contact point.
    pub fn join(self, info: &BrokerInfo, config: SwimConfig, contact: Option<Address>) {
        let Self { mut handlers, listener, udp, candidate, messenger, stop } = self;
        candidate.register(&mut handlers);
        let endpoint = messenger.endpoint().clone();
        tokio::spawn(listener.serve(endpoint, handlers.into(), Default::default(), stop.clone()));
        let options = MembershipOptions {
            id: MemberId::new(info.node_id.0.to_string()),
            version: Version::new(8, 6, 0),
            properties: [(PROPERTY.to_owned(), info.to_property().expect("it encodes"))].into(),
            config,
            contact_points: contact.into_iter().collect(),
            seed: 1,
        };
        let (events, mut seen) = tokio::sync::mpsc::channel(64);
        tokio::spawn(async move { while seen.recv().await.is_some() {} });
        tokio::spawn(
            stop.run_until_cancelled_owned(candidate.run(options, messenger, udp, events)),
        );
    }
}

/// The gossip of a broker that leads these partitions, as if its cluster had no others.
pub fn info(node: i32, command_address: &Address, partitions: &[u16]) -> BrokerInfo {
    let all = || partitions.iter().copied().map(PartitionId);
    BrokerInfo {
        node_id: BrokerId(node),
        partitions_count: partitions.len() as i32,
        cluster_size: 1,
        replication_factor: 1,
        addresses: vec![(COMMAND_API.to_owned(), command_address.to_string())],
        roles: all().map(|id| (id, PartitionRole::Leader)).collect(),
        leader_terms: all().map(|id| (id, 1)).collect(),
        version: "8.6.0".to_owned(),
        health: all().map(|id| (id, PartitionHealth::Healthy)).collect(),
    }
}
