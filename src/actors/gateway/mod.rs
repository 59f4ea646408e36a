//! The public facade of the actors: everything that a frontend may use.

mod handle;
mod start;

pub use handle::{Gateway, OpenCall, SessionHandle};
pub use start::Shutdown;

pub use crate::admission::budget::{LimitUsage, Purpose};
pub use crate::admission::permits::RequestBytes;
pub use crate::client::SessionInfo;
pub use crate::fleet::{FleetHandle, Leaving, Listeners};
pub use crate::jobs::deliveries::JobDeliveries;
pub use crate::jobs::delivery::{
    ActivatedJob, Delivered, JobDelivery, OnDelivered, OnTaken, OnUnconfirmed, Recall, Returned,
    Unconfirmed,
};
pub use crate::runtime::spawner::{Executor, ServingThread};
pub use crate::runtime::supervise::Fatal;
pub use crate::topology::{MemberOptions, StartError};
pub use beegate_routing::management::{ManagementError, Refusal};
