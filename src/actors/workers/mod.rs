//! The operators' view of workers, and their control over job types.
//!
//! ```text
//! sessions, job actors ─▶ Recorder ◀─┐               ┌─▶ other gateways
//!                                    ├─ the actor ───┤
//! job actors ◀─ gates ─── Rules ◀────┘               └── admin port (Workers)
//! ```
//!
//! The logic is in [`beegate_routing::workers`] and [`beegate_routing::job_rules`]. The state lives
//! outside the actor, which only runs the timers. So it survives a restart of the actor, and the
//! admin port never waits for one.

pub(crate) mod actor;
pub(crate) mod handle;
mod metrics;
mod peers;
mod recent;
pub(crate) mod recorder;
pub(crate) mod rules;
pub(crate) mod trace;
