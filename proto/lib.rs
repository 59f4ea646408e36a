//! The messages and services of the `.proto` files here. `tests/protos.rs` generates their code.

/// Zeebe's API, from `gateway.proto`.
#[allow(missing_docs, clippy::all, clippy::pedantic, reason = "generated code")]
#[allow(rustdoc::invalid_html_tags, reason = "the comments of the definition are not Markdown")]
pub mod gateway {
    include!("generated/gateway_protocol.rs");

    /// The descriptors of the service and its messages.
    pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("generated/gateway_descriptor.bin");
}

/// The fleet service, from `fleet.proto`.
#[allow(missing_docs, clippy::all, clippy::pedantic, reason = "generated code")]
pub mod fleet {
    include!("generated/beegate.fleet.v1.rs");

    /// The descriptors of the service and its messages.
    pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("generated/fleet_descriptor.bin");
}

/// The xDS API that gRPC clients use, from `envoy/`.
#[allow(missing_docs, clippy::all, clippy::pedantic, reason = "generated code")]
pub mod xds {
    include!("generated/xds.rs");
}
