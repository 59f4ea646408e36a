//! Tests of the public APIs, with real servers and sockets.

mod access;
mod admin;
mod bad_input;
mod base_path;
mod behaviours;
mod closing;
mod deliveries;
mod embedded_api;
mod error_texts;
mod explanations;
mod fields;
mod fixture;
mod fleet;
mod forwarding;
mod grpc;
mod grpc_rest_parity;
mod health;
mod http;
mod idempotency;
mod identity;
mod limits;
mod management;
mod monitoring;
mod openapi;
#[cfg(feature = "otlp")]
mod otlp;
mod physical_tenants;
mod processes_page;
mod releases;
mod repetition;
mod replay;
mod request_forms;
mod request_log;
mod rest;
mod rest_broker;
mod rest_documents;
mod rest_jobs;
mod rest_panic;
mod setup;
mod telemetry;
mod tls;
mod vectors;
mod verify;
mod xds;

/// The binary's allocator, which is faster than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
