//! What the fleet's workers do, and the operators' rules for them. The admin port shows the former,
//! and limits and the polls for streams depend on it.
//!
//! ```text
//! sessions, job actors ─▶ Recorder ◀─┐               ┌─▶ other gateways
//!                                    ├─ the actor ───┤
//! job actors ◀─ gates ─── Rules ◀────┘               └── admin port (Workers)
//! ```
//!
//! The logic is in [`beegate_jobs::workers`] and [`beegate_jobs::job_rules`]. The state lives
//! outside the actor, which only runs the timers. So it survives a restart of the actor, and the
//! admin port never waits for one.

pub(crate) mod actor;
mod attempts;
pub(crate) mod handle;
mod handover;
mod metrics;
mod peers;
mod recent;
pub(crate) mod recorder;
pub(crate) mod rules;
pub(crate) mod store;
pub(crate) mod trace;
