//! Fixtures for the tests of both frontends.

use bytes::Bytes;

use beegate_model::{ClusterView, Command, CommandKind, Key, Route};

/// A cluster whose partitions are led by brokers of these versions.
pub(crate) fn cluster_of(versions: &[&str]) -> ClusterView {
    let leaders: Vec<_> = (0..).zip(versions).map(|(id, _)| Some(id)).collect();
    let mut view = harness::views::led_by(&leaders);
    for (broker, version) in view.brokers.iter_mut().zip(versions) {
        broker.version = (*version).to_owned();
    }
    view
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
