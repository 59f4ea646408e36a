//! The public facade of the actors: everything that a frontend may use.

mod handle;
mod keys;
mod start;

pub use handle::{Gateway, Reloadable};
pub use start::Shutdown;

pub use crate::events::RecentEvents;
pub use crate::fleet::{FleetHandle, Listeners};
pub use crate::jobs::delivery::{
    ActivatedJob, Delivered, JobDelivery, OnDelivered, OnTaken, Returned,
};
pub use crate::jobs::polling::PollStatus;
pub use crate::jobs::queue::EndReason;
pub use crate::jobs::streams::{ListedStream, StreamsStatus};
pub use crate::leader::{CommandPath, Concurrency, LeaderStatus};
pub use crate::runtime::spawner::{Executor, ServingThread};
pub use crate::runtime::supervise::Fatal;
pub use crate::session::activity::{ActiveCall, Activity};
pub use crate::session::closed::ClosedConnections;
pub use crate::session::control::ConnectionControl;
pub use crate::session::handle::{CallScope, OpenCall, PhysicalTenantPath, SessionHandle};
pub use crate::session::jobs::JobDeliveries;
pub use crate::session::lifetime::ConnectionLimits;
pub use crate::session::state::SessionStatus;
pub use crate::topology::{GossipCounts, MemberOptions, StartError, TopologyStatus};
pub use crate::workers::handle::{MemberOutcome, RuleRequest, Workers};
pub use crate::workers::store::UnreadableRules;
pub use beegate_jobs::breaker::Protection;
pub use beegate_jobs::job_rules::{Effect, EffectFields, Rule, RuleKind, Scope};
pub use beegate_jobs::workers::{JobTypeName, JobTypeReport, LIMITS as WORKER_LIMITS, Report};
pub use beegate_limits::budget::{Budget, LimitUsage, Permit, Purpose};
pub use beegate_limits::client::SessionInfo;
pub use beegate_limits::permits::RequestBytes;
pub use beegate_limits::response_bytes::Charge;
pub use beegate_routing::failures::{Cause, Failure, Failures, PERSISTENT};
pub use beegate_routing::idempotency::Fingerprint;
pub use beegate_routing::management::{ManagementError, Refusal};
