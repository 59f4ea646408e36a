//! Starts gateways, with a fixed view or in a cluster that gossips.

use super::broker::{CLUSTER, FakeBroker, Joining, Member, info};
use super::*;
use crate::gateway::{MemberOptions, Shutdown};
use beegate_gossip::SwimConfig;
use beegate_model::Millis;
use beegate_net::{Endpoint, Handlers};
use beegate_wire::events::{TOPICS_PROPERTY, topics_from_property};
use harness::panics::PanicCheck;

/// Stops a gateway when its test ends. Otherwise it would call its brokers' ports until the process
/// exits. The test then fails if something has panicked.
pub(super) struct StopOnDrop {
    shutdown: Option<Shutdown>,
    _panics: PanicCheck,
}

impl StopOnDrop {
    fn new(shutdown: Shutdown) -> Self {
        Self { shutdown: Some(shutdown), _panics: PanicCheck::start() }
    }

    pub async fn stop(mut self, grace: Duration) -> usize {
        self.shutdown.take().expect("it runs").stop(grace).await
    }
}

impl std::ops::Deref for StopOnDrop {
    type Target = Shutdown;

    fn deref(&self) -> &Shutdown {
        self.shutdown.as_ref().expect("it runs")
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        if let Some(shutdown) = self.shutdown.take() {
            // The test's runtime is about to end.
            let stop = shutdown.stop(Duration::ZERO);
            std::thread::spawn(move || actix_rt::System::new().block_on(stop));
        }
    }
}

pub(super) fn fatal() -> Fatal {
    Fatal::new(|cause| panic!("escalated: {cause}"))
}

/// A gateway with this view and without gossip.
pub(super) fn gateway(config: Config, view: ClusterView) -> (Gateway, StopOnDrop) {
    gateway_as(endpoint(Address::new("127.0.0.1", 1)), config, view)
}

/// The same with this endpoint.
pub(super) fn gateway_as(
    own: Endpoint,
    config: Config,
    view: ClusterView,
) -> (Gateway, StopOnDrop) {
    let (gateway, shutdown) = Gateway::detached(config, own, view, fatal()).unwrap();
    (gateway, StopOnDrop::new(shutdown))
}

/// A gateway that gossips.
pub(super) async fn start(config: Config, options: MemberOptions) -> (Gateway, StopOnDrop) {
    let started = Gateway::start(config, options, Default::default(), fatal());
    let (gateway, shutdown) = started.await.unwrap();
    (gateway, StopOnDrop::new(shutdown))
}

/// A gateway that has found the leader of partition 1 through this member.
pub(super) async fn join(config: Config, contact: &Member) -> (Gateway, StopOnDrop) {
    let options = MemberOptions::for_embedded_broker(&contact.address);
    let (gateway, shutdown) = start(config, options).await;
    eventually("a leader", || gateway.view().has_leader(PartitionId(1))).await;
    (gateway, shutdown)
}

/// Gossips that broker `node` leads partition 1, and takes commands at this address.
pub(super) fn gossip(joining: Joining, node: i32, command: &Address, contact: Option<Address>) {
    // A busy machine must not make a member suspect.
    let gossip_interval = Millis(20);
    let probe_timeout = Millis(90_000);
    let config = SwimConfig { gossip_interval, probe_timeout, ..SwimConfig::default() };
    joining.join(&info(node, command, &[1]), config, contact);
}

/// Starts the first member of a cluster, as the leader of partition 1.
pub(super) async fn announce(command: &Address) -> Member {
    let (member, joining) = Member::bind(CLUSTER).await;
    gossip(joining, 0, command, None);
    member
}

/// A gateway that has found the leader of partition 1 by gossip.
pub(super) struct Fixture {
    pub gateway: Gateway,
    pub shutdown: StopOnDrop,
    /// The broker's command port.
    pub broker: FakeBroker,
    /// Its internal port.
    pub member: Member,
}

impl Fixture {
    /// `register` adds handlers to the broker's internal port.
    pub async fn start(config: Config, register: impl FnOnce(&mut Handlers)) -> Self {
        let broker = FakeBroker::start(&[1]).await;
        let (member, mut joining) = Member::bind(CLUSTER).await;
        register(&mut joining.handlers);
        gossip(joining, 0, &broker.address, None);
        let (gateway, shutdown) = join(config, &member).await;
        Self { gateway, shutdown, broker, member }
    }

    pub fn gateway_address(&self) -> Address {
        let view = self.gateway.view();
        let own = view.members.iter().find(|member| !member.is_broker).unwrap();
        own.address.parse().unwrap()
    }

    /// The topics that the broker sees the gateway subscribe to.
    pub fn topics(&self) -> Vec<String> {
        let members = self.member.membership.members();
        let property =
            members.others.iter().find_map(|other| other.member.properties.get(TOPICS_PROPERTY));
        property.into_iter().flat_map(|topics| topics_from_property(topics).unwrap()).collect()
    }
}
