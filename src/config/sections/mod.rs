//! The configuration types, one file per section. `defaults.toml` documents every key.

pub(crate) mod abuse;
pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod authentication;
pub(crate) mod broker;
pub(crate) mod cluster;
pub(crate) mod compatibility;
pub(crate) mod documents;
pub(crate) mod drain;
pub(crate) mod extensions;
pub(crate) mod fleet;
pub(crate) mod grpc;
pub(crate) mod idempotency;
pub(crate) mod limits;
pub(crate) mod logs;
pub(crate) mod long_polling;
pub(crate) mod monitoring;
pub(crate) mod multi_tenancy;
pub(crate) mod proxies;
pub(crate) mod quotas;
pub(crate) mod reload;
pub(crate) mod rest;
pub(crate) mod threads;
pub(crate) mod tls;
pub(crate) mod tracing;
pub(crate) mod workers;
