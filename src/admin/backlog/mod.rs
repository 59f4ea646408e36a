//! The open jobs of each type, counted by the job search of the cluster or the embedded broker.
//!
//! A *survey* counts all types of a physical tenant, the one type that an autoscaler asks for, or
//! all types of the tenant that a client asks for. One starts only when somebody asks and the last
//! one is older than `workers.backlog.interval`. So the load on the search does not depend on how
//! often the ports are asked.
//!
//! While jobs are open, another survey follows every 30 s. A survey takes about one search for each
//! type with open jobs, and up to six more to confirm that the other types have none (`zeros`).
//! Lists and metrics omit a zero until it is confirmed.

mod bypasses;
mod cache;
mod credentials;
mod metrics;
mod request;
mod search;
mod state;
mod survey;
mod zeros;

pub(super) use beegate_rest_model::admin::{Count, State};
pub(super) use bypasses::Bypass;
pub(super) use cache::Backlog;
pub(super) use metrics::expose;
pub(super) use search::Incident;
pub(super) use state::state_of;
pub(super) use survey::TYPES_MAX;
