//! How commands find and call a gateway, either beegate or the JVM gateway.
//!
//! `options` has the flags and `environment` the variables of Camunda's clients. `target` combines
//! them with the configuration into addresses. [`Client`] calls gRPC and REST, [`AdminClient`] the
//! admin port.

mod admin;
mod client;
mod credentials;
mod environment;
mod grpc;
mod http;
mod options;
mod probe;
mod target;

pub(crate) use admin::AdminClient;
pub(crate) use client::Client;
#[cfg(feature = "broker")]
pub(crate) use environment::connection_variables;
pub(crate) use grpc::{Metadata, Transport};
pub(crate) use http::HttpClient;
pub(crate) use options::{AdminOptions, GatewayOptions, TenantOption};
