//! What the frontend does only for the embedded broker: its MCP server, and the refusals that make
//! it as strict as the chosen release of Camunda. `mcp::calls` also reads calls to a cluster.

pub(super) mod mcp;
pub(super) mod release_searches;
pub(super) mod value_types;
