//! What every call of a client meets, whoever carries it. `api/grpc` and `api/http` translate requests
//! and word answers; the rules are here.
//!
//! Once its connection is open, a call can be refused in this order:
//!
//! | question | asked by | decided by |
//! |---|---|---|
//! | Has its connection room for it? | [`check_connection_capacity`] | `limits.calls_per_connection` |
//! | Who makes it? | [`Guard::caller`] | `authentication` |
//! | Is there memory for the request? | [`RequestBytes`] | `limits.request_bytes` |
//! | Does it make sense? | `grpc::convert`, `http::v2` | |
//! | May its caller name that tenant? | [`Caller::tenant`] | `multi_tenancy` |
//! | Do the brokers know what it asks for? | [`Newer::onto`] | the release of the oldest leader |
//! | Has the caller a share left, and the gateway room? | [`SessionHandle`] | `quotas`, `limits.in_flight`, `limits.in_flight_per_session`, `limits.request_bytes` |
//! | Can a partition take it now? | `actors::dispatcher` | its leader, `limits.max_queue_time`, `limits.adaptive_concurrency`, `limits.in_flight_per_partition` |
//!
//! [`RequestBytes`]: beegate_actors::gateway::RequestBytes
//! [`SessionHandle`]: beegate_actors::gateway::SessionHandle

mod caller;
mod execute;
mod guard;
mod kind;
mod newer;
mod user_task;

pub(crate) use caller::{Caller, is_blank};
pub(crate) use execute::{IDEMPOTENCY_HEADERS, created, execute, execute_as};
pub(crate) use guard::Guard;
pub(crate) use kind::CallKind;
pub(crate) use newer::{Newer, TooOld};
pub(crate) use user_task::UserTask;

#[cfg(test)]
pub(crate) use newer::tests;

use beegate_error::GatewayError;

/// Lets a call in whose connection has `others` open.
///
/// # Errors
/// [`GatewayError::Overloaded`] when there are `most` already.
pub(crate) fn check_connection_capacity(others: usize, most: usize) -> Result<(), GatewayError> {
    if others < most {
        return Ok(());
    }
    let detail = format!("{most} calls are open on this connection");
    Err(GatewayError::Overloaded { limit: "limits.calls_per_connection", detail })
}
