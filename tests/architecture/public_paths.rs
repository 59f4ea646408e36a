//! The paths below `beegate::api` that programs use. They come from two crates, and this file stops
//! compiling if one of them is lost.

#![expect(unused_imports, reason = "resolving the names is the check")]

use beegate::api::admin::{
    AuthMetrics, BrokerProblem, Components, Diagnosis, EVENTS, FIELD_ALIASES, Observation, Pending,
    TestBroker, Time, serve_admin, serve_admin_with, serve_monitoring, serve_monitoring_reloadable,
    serve_monitoring_with,
};
use beegate::api::command_path::CommandPath;
use beegate::api::descriptors::sessions_max;
use beegate::api::fleet::Fleet;
use beegate::api::grpc::{GrpcServer, proto};
use beegate::api::http::{DocumentStore, Listening};
use beegate::api::limits::{flood, frame_guard, frames, goaway};
use beegate::api::server::{Server, ServerHandle};
use beegate::api::{admin, lifecycle};

// A program's own observer takes log records.
const _: fn() = || beegate::logging::observe(|_: &log::Record<'_>| {});

// A program may name all fields.
const _: fn() -> Components =
    || Components { config: None, authenticator: None, broker: None, is_dev: false };

#[test]
fn the_admin_module_has_the_lifecycle_of_the_frontends() {
    let lifecycle: admin::Lifecycle = lifecycle::Lifecycle::default();
    assert_eq!(lifecycle.phase(), admin::Phase::Starting);
}
