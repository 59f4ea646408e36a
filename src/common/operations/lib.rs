//! The operations that take several calls of the REST API, or a model.
//!
//! They reach the API through [`Rest`]. The commands implement it with an HTTP client. The gateway
//! implements it for its web page and its MCP server, with calls on behalf of their caller.

pub mod attempts;
mod connector;
pub mod incidents;
pub mod job_wait;
pub mod outline;
pub mod plans;
mod rest;
pub mod spellings;
pub mod stand_in;
pub mod tree;
pub mod waits;

pub use rest::{
    ACCEPTED, Failure, INSTANCES_MAX, ITEMS_MAX, OWN_TOOLS, Rest, TOOL_HEADER, if_served, is_outage,
};
