//! How commands find and call a gateway, either beegate or the JVM gateway.
//!
//! `options` has the flags and `environment` the variables of Camunda's clients. `target` combines
//! them with the configuration into addresses. [`Client`] calls gRPC and REST, [`AdminClient`] the
//! admin port.

mod admin;
mod backoff;
mod credentials;
mod environment;
mod gateway;
mod grpc;
mod http;
mod lookups;
mod options;
mod probe;
mod target;
mod team;

pub(crate) use admin::AdminClient;
#[cfg(feature = "broker")]
pub(crate) use credentials::bearer;
pub(crate) use credentials::caller_in;
#[cfg(feature = "broker")]
pub(crate) use environment::connection_variables;
pub(crate) use gateway::Client;
pub(crate) use grpc::{Metadata, Transport};
pub(crate) use http::HttpClient;
pub(crate) use lookups::{EXPORT_DELAY, Export, NoSearches, RETRY_DELAY, not_ended, open_tasks};
pub(crate) use options::{AdminOptions, GatewayOptions, TenantOption};
pub(crate) use team::TeamOptions;
