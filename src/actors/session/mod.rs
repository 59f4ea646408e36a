//! Client sessions: one supervised actor per client connection (ADR 0015).
//!
//! ```text
//! calls ── SessionHandle ── commands ───────────────────▶ dispatcher
//!               └────────── polls, streams ─▶ Session ──▶ job actors
//! socket ◀─ ConnectionControl ◀─ GOAWAY, close ─┘ ▲
//!                          operator, fleet balancing
//! ```
//!
//! The actor owns the connection's life: its open polls and job streams, their credential expiry,
//! the idle, age and header limits, and draining. The rules are in the sans-IO core `lifetime`.

pub(crate) mod activity;
pub(crate) mod actor;
pub(crate) mod closed;
pub(crate) mod control;
pub(crate) mod handle;
pub(crate) mod job_call;
mod job_result;
pub(crate) mod jobs;
pub(crate) mod lifetime;
pub(crate) mod registry;
pub(crate) mod shedding;
pub(crate) mod state;
