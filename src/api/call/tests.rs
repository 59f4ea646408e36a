//! Fixtures for the tests of both frontends.

use bytes::Bytes;

use beegate_model::{
    BrokerId, BrokerView, ClusterView, Command, CommandKind, Key, Millis, PartitionId,
    PartitionView, Route,
};

/// A cluster whose partitions are led by brokers of these versions.
pub(crate) fn cluster_of(versions: &[&str]) -> ClusterView {
    let ids = || (0..).zip(versions);
    let partitions = ids().map(|(id, _)| PartitionView {
        id: PartitionId(id as u16 + 1),
        leader: Some(BrokerId(id)),
        term: 1,
        followers: Vec::new(),
        inactive: Vec::new(),
        leader_source: "test",
        leader_seen: Millis(0),
    });
    let brokers = ids().map(|(id, version)| BrokerView {
        id: BrokerId(id),
        command_address: "broker:26501".to_owned(),
        internal_address: "broker:26502".to_owned(),
        version: (*version).to_owned(),
        replicas: Vec::new(),
    });
    ClusterView {
        partitions: partitions.collect(),
        brokers: brokers.collect(),
        ..ClusterView::default()
    }
}

/// A command with an empty record.
pub(crate) fn command() -> Command {
    Command {
        kind: CommandKind::CompleteJob,
        key: Key(1),
        route: Route::Key(Key(1)),
        operation_reference: None,
        value: Bytes::from_static(b"\x80"),
        authorization: Bytes::new().into(),
        transport_retry: false,
        timeout: None,
    }
}
