//! Brokers of 8.10 and later, whose topics and management responses differ.

use std::assert_matches;

use prost::Message as _;

use super::broker::info;
use super::*;
use beegate_model::management::{
    ConfigurationRequest, ExportingMode, ManagementOperation, ManagementOutcome,
};
use beegate_net::{Message, Responder};
use beegate_routing::management::ManagementError;
use beegate_wire::broker_info::{BrokerInfo, PROPERTY};
use beegate_wire::configuration::{ClusterTopology, GossipState, SYNC_SUBJECT, subject};
use beegate_wire::events::encode_jobs_available;

impl Fixture {
    async fn upgrade(&self, version: &str) {
        let info =
            BrokerInfo { version: version.to_owned(), ..info(0, &self.broker.address, &[1]) };
        self.member.membership.set_property(PROPERTY, Some(info.to_property().unwrap()));
        eventually("the new version", || self.gateway.view().brokers[0].version == version).await;
    }

    async fn query(&self) -> Result<ManagementOutcome, ManagementError> {
        let query = ManagementOperation::Configuration(ConfigurationRequest::Query);
        self.gateway.manage(query, "test".to_owned()).await
    }
}

#[tokio::test]
async fn brokers_after_8_10_announce_jobs_on_the_default_physical_tenants_own_topic() {
    let fixture = Fixture::start(config(), |_| ()).await;
    eventually("the old topic", || fixture.topics() == ["jobsAvailable"]).await;
    fixture.upgrade("8.11.0").await;
    eventually("both topics", || fixture.topics() == ["default-jobsAvailable", "jobsAvailable"])
        .await;
    let address = fixture.gateway_address();
    let messenger = broker::messenger(Address::new("127.0.0.1", 1));
    for topic in fixture.topics() {
        let event = encode_jobs_available("t").into();
        messenger.request(&address, &topic, event, TEST_TIMEOUT).await.unwrap();
    }
    fixture.shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn the_configuration_of_8_10_is_read_from_the_coordinators_gossip() {
    let topology = ClusterTopology { version: 7, ..ClusterTopology::default() };
    for cluster_topology in [Some(topology), None] {
        let is_shared = cluster_topology.is_some();
        let state = GossipState { cluster_topology, ..GossipState::default() }.encode_to_vec();
        let fixture = Fixture::start(config(), |handlers| {
            // The configuration with partition groups is field 4 of the response.
            for subject in [subject::QUERY, subject::CHANGE_CANCEL] {
                handlers.on(subject, |_: Message, responder: Responder| {
                    responder.reply(Bytes::from_static(b"\x22\x00"));
                });
            }
            handlers.on(SYNC_SUBJECT, move |_: Message, responder: Responder| {
                responder.reply(state.clone().into());
            });
        })
        .await;
        assert_matches!(fixture.query().await, Err(ManagementError::Unreadable(_)));
        fixture.upgrade("8.10.0").await;
        let cancel = ManagementOperation::Configuration(ConfigurationRequest::CancelChange(1));
        assert_eq!(fixture.gateway.manage(cancel, "test".to_owned()).await, fixture.query().await);
        match fixture.query().await {
            Ok(ManagementOutcome::Configuration(read)) if is_shared => assert_eq!(read.version, 7),
            Err(ManagementError::Superseded(advice)) if !is_shared => {
                assert!(advice.contains("management port"), "{advice}");
            }
            other => panic!("{other:?}"),
        }
        fixture.shutdown.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn exporting_is_paused_by_the_coordinator_from_8_10_on() {
    let fixture = Fixture::start(config(), |handlers| {
        handlers.on("topology-exporting-state-change", |_: Message, responder: Responder| {
            // A plan without steps.
            responder.reply(Bytes::from_static(b"\x12\x00"));
        });
    })
    .await;
    let pause = ManagementOperation::Exporting(ExportingMode::Paused);
    let pause = async || fixture.gateway.manage(pause.clone(), "test".to_owned()).await;
    fixture.upgrade("8.9.0").await;
    pause().await.expect_err("this broker's replicas accept no admin requests");
    fixture.upgrade("8.10.0").await;
    assert_eq!(pause().await, Ok(ManagementOutcome::Done));
    fixture.shutdown.stop(TEST_TIMEOUT).await;
}
