//! The gateway's actors. Frontends use them through the [`gateway`] facade.
//!
//! ```text
//! frontend ─▶ SessionHandle ── commands ─────────────▶ Dispatcher ─▶ LeaderConnection ─▶ broker
//!                  └─ polls ─▶ Session ─▶ JobActivation ──┘  ▲
//!                                                            └── ClusterView ── Topology ◀─ gossip
//! ```
//!
//! A response goes straight from the leader connection to its caller.
//! `docs/development/architecture.md` lists the actors, their threads and their restart policies.
//!
//! # Messages
//!
//! | sender | message | receiver |
//! |---|---|---|
//! | session handle; job actors and idempotency, through the `Submitter` | `Dispatch`: a command | dispatcher |
//! | dispatcher | `Transmit`: a command for this partition | leader connection |
//! | leader connection | `Bounced`: a command that may be tried again | dispatcher |
//! | leader connection | `LeaderHint`: its broker does not seem to lead | topology |
//! | a leader connection's socket | `ConnectionLost` | that leader connection |
//! | membership | `Gossip`, `Refresh`: members have changed, or were heard | topology |
//! | cluster members | `Configuration`, `SyncResponse`: the partitions' distribution | topology |
//! | topology, through [`Shared::on_view`](shared::Shared::on_view) | `ViewChanged`: a new leader, broker or partition | dispatchers, job activation; the fleet gets `Refresh` |
//! | dispatcher | `ViewChanged` | its leader connections |
//! | topology, through [`Shared::on_broker`](shared::Shared::on_broker) | `BrokerEvent`: a broker has joined or left | the first job-streams actor, which sends `Readiness` to the others |
//! | session handle, its connection, operators, the fleet's shedding | `Message`: open or end a poll or stream; drain or close | session |
//! | session; job streams that poll | `Activate`: a poll | job activation |
//! | leader connection, through the ticket's callback | `Responded` | job activation |
//! | a frontend, through its `JobDelivery` | `Progress`; `Reported`: jobs were taken, or the client has gone | job activation; job streams |
//! | session | `Open`: a job stream | job streams |
//! | job activation | `Polled`: jobs for a stream | job streams |
//! | brokers | `JobsAvailable`; `Admitted` or `Recreate`, once a broker knows this gateway | both job actors |
//! | brokers | `Pushed`: a job | job streams |
//! | job rules | `GateChanged`: a job type was paused, throttled or released | both job actors |
//! | session handle, its own attempts, other gateways | `Begin`, `Claimed`, `Ended`, `Find`, `Adopt`: a call with a key, its progress, a query, or outcomes | idempotency |
//! | the workers' recorder, job rules, other gateways | `Changed` | workers |
//! | topology, through [`Shared::on_view`](shared::Shared::on_view); a health check | `Recheck`: the command path may have changed | isolation |
//! | admin port | `Manage`: a cluster operation | management |
//! | a reload, through [`Shared::on_config`](shared::Shared::on_config) | `Reconfigured` | both job actors, idempotency; workers gets `Changed` |
//! | shutdown | `Retire`: end all polls and streams | both job actors |
//!
//! `gateway/start.rs` connects the topology with the dispatchers and leader connections. What the
//! actors read without a message is in [`shared`].
//!
//! # Physical tenants and bounds
//!
//! Each physical tenant other than the default one has its own dispatchers, leader connections, job
//! actors and idempotency keys (`paths`). Their names end with the physical tenant.
//!
//! Work in flight is bounded by permits ([`admission`]), not by mailboxes. Handlers take
//! microseconds and never block, and no actor holds a future or a timer per command.

pub mod dispatcher;
mod events;
pub mod fleet;
pub mod gateway;
pub mod idempotency;
mod isolation;
pub mod jobs;
pub mod leader;
pub mod management;
mod paths;
pub mod request_table;
pub mod runtime;
mod session;
pub mod shared;
mod state_file;
pub mod submitter;
#[cfg(test)]
mod test_panic;
#[cfg(test)]
mod tests;
pub mod ticket;
pub mod topology;
mod workers;

pub use beegate_limits as admission;
pub use gateway::{Gateway, SessionHandle};
