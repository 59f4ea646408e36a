//! The recent events of a gateway, for its operators: what has changed, and when.
//!
//! Whoever makes or first sees a change records it, so one that lasts only a moment is listed too.
//! No call records an event.

mod access;
mod leaders;
mod list;

pub(crate) use access::AccessPeriods;
pub(crate) use leaders::Leaders;
pub use list::RecentEvents;
pub(crate) use list::{Events, Kind};
