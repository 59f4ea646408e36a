//! beegate: a gateway for Zeebe, with an embedded broker.
//!
//! # The journey of a command
//!
//! A client's request arrives in [`api`] (gRPC or REST), is checked and translated into a
//! [`model::Command`], and enters the actors through their only entry point, [`actors::gateway`]. The
//! client's session admits it, the dispatcher chooses a partition by the rules of
//! [`routing`] and the cluster view, and the partition's leader connection sends it with the codecs
//! of [`wire`] over the sockets of [`net`]. The reply goes straight back to the waiting frontend.
//!
//! The cluster view comes from [`gossip`]. [`broker`] is an embedded broker for development, reached
//! over loopback like any other. [`bootstrap`] starts everything as [`config`] specifies, and
//! [`tools`] implements the binary's other commands.
//!
//! `docs/development/architecture.md` lists the invariants and the permitted dependencies.

pub mod bootstrap;

pub use beegate_actors as actors;
pub use beegate_auth as auth;
#[cfg(feature = "broker")]
pub use beegate_broker as broker;
pub use beegate_config as config;
pub use beegate_error as error;
pub use beegate_fleet as fleet;
pub use beegate_gossip as gossip;
pub use beegate_jobs as jobs;
pub use beegate_limits as limits;
pub use beegate_logging as logging;
pub use beegate_metrics as metrics;
pub use beegate_model as model;
pub use beegate_net as net;
#[cfg(feature = "otlp")]
pub use beegate_otlp as otlp;
pub use beegate_request_log as request_log;
pub use beegate_runtime::{clock, random};
pub use beegate_tls as tls;
pub use beegate_tools as tools;
pub use beegate_wire as wire;

/// The gateway's ports: gRPC and REST for clients, admin and monitoring for operators.
pub mod api {
    pub use beegate_admin as admin;
    pub use beegate_api::{
        command_path, descriptors, fleet, grpc, http, lifecycle, limits, server,
    };
}

/// Partition selection, retries and leader health. It also has aliases for modules of other crates.
pub mod routing {
    pub use beegate_jobs::{job_rules, job_streams, job_timing, long_poll, workers};
    pub use beegate_limits::{quota, response_bytes};
    pub use beegate_routing::*;
}
