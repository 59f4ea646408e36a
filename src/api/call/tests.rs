//! Fixtures for the tests of both frontends.

use std::pin::pin;

use bytes::Bytes;
use futures::FutureExt as _;

use super::Caller;
use beegate_auth::Identity;
use beegate_config::Config;
use beegate_model::{ClusterView, Command, CommandKind, Frontend, Key, Route, Subject};
use beegate_request_log::{Client, Headers, Note, Operation, RequestLog};
use beegate_runtime::clock::Clock;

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
        requirement: None,
        transport_retry: false,
        timeout: None,
    }
}

/// The user `demo` with these tenants.
pub(crate) fn granted(frontend: Frontend, multi_tenancy: bool, tenants: &[&str]) -> Caller {
    let tenants = tenants.iter().map(|&one| one.to_owned()).collect();
    let subject = Subject::user("demo").into();
    let identity = Identity { subject, tenants: Some(tenants), expires: None };
    Caller::new(frontend, multi_tenancy, identity)
}

pub(crate) fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|&name| name.to_owned()).collect()
}

/// Runs `work` as a call, and returns its result and what it has logged.
pub(crate) fn logged<T>(work: impl FnOnce() -> T) -> (T, Note) {
    let log = RequestLog::new(&Config::defaults(), Clock::system());
    let client = Client::new(1, None, None);
    let mut call = log.begin(&client, Frontend::Grpc, Operation::default(), Headers::default());
    let result = call.during(pin!(async { work() })).now_or_never().expect("it does not wait");
    (result, call.note().clone())
}
