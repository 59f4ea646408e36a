//! The rules that apply to every call, over gRPC and REST alike. `api/grpc` and `api/http` parse
//! requests and write responses. `api/http` also has what only REST offers: forwarding to the
//! cluster's API, documents, MCP and the processes page.
//!
//! Once its connection is open, a call passes these checks, in this order:
//!
//! | check | made by | depends on |
//! |---|---|---|
//! | The connection has capacity for it | [`check_connection_capacity`] | `limits.calls_per_connection` |
//! | The caller is authenticated | [`Guard::caller`] | `authentication` |
//! | There is memory for the request | [`RequestBytes`] | `limits.request_bytes` |
//! | It has not too many items | `grpc::items`, `http::json::items` | [`ITEMS_MAX`] |
//! | The request is valid | `grpc::convert`, `http::v2` | |
//! | The caller may use the tenant | [`Caller::tenant`] | `multi_tenancy` |
//! | The brokers support its fields | [`VersionedFields::apply`] | the cluster's release |
//! | Its idempotency key is clear, and it is no claim | [`idempotency`] | `idempotency.enabled` |
//! | Its names are not too long | [`NameLimit::check`] | `limits.name_length` |
//! | No access rule refuses it | [`access::Requester`], [`lookups`], [`JobAccess`] | `access.rules` |
//! | If it awaits a result, it leaves memory for other calls | [`execute()`] | `limits.request_bytes` |
//! | The caller has quota left, and the gateway has capacity | [`SessionHandle`] | `quotas`, `limits.in_flight`, `limits.in_flight_per_session`, `limits.request_bytes` |
//! | With an idempotency key, it has that key's claim | `actors::idempotency` | `idempotency.ttl` |
//! | A partition can accept it now | `actors::dispatcher` | its leader, `limits.max_queue_time`, `limits.adaptive_concurrency`, `limits.in_flight_per_partition` |
//! | The brokers still support its fields, and check a tenant that was left to them | `routing::versions` | the cluster's release after any wait |
//! | With an idempotency key, the caller may still start the process | [`execute()`] | `broker.authorizations` |
//!
//! If a command's outcome is unknown afterwards, [`repetition`] decides on its status.
//!
//! [`RequestBytes`]: beegate_actors::gateway::RequestBytes
//! [`SessionHandle`]: beegate_actors::gateway::SessionHandle

pub(crate) mod access;
pub(crate) mod account;
pub(crate) mod business_id;
mod caller;
pub(crate) mod cause;
mod execute;
pub(crate) mod fields;
mod guard;
pub(crate) mod idempotency;
pub(crate) mod job;
mod job_access;
mod kind;
mod large;
pub(crate) mod lookups;
mod name_limit;
mod refused;
pub(crate) mod repetition;
pub(crate) mod topology;
pub(crate) mod unread;
pub(crate) mod user_task;
mod versioned;

pub(crate) use caller::{Caller, is_blank};
pub(crate) use execute::{Context, execute, missing_broker_hint, poll, stream};
pub(crate) use guard::Guard;
pub(crate) use job_access::JobAccess;
pub(crate) use kind::CallKind;
pub(crate) use large::{
    allow_translations, is_large, job_bytes, offload, offload_if_large, reply_bytes,
};
pub(crate) use name_limit::NameLimit;
pub(crate) use user_task::UserTask;
pub(crate) use versioned::{FieldError, VersionedFields, is_at_least};

#[cfg(test)]
pub(crate) mod tests;

use beegate_actors::gateway::Gateway;
use beegate_error::{GatewayError, Limit};

/// Maximum number of list items in a request, at any depth; in JSON, members count too. An item of
/// two bytes can take hundreds once it is parsed, and the memory budgets count only bytes.
pub(crate) const ITEMS_MAX: usize = 50_000;

/// Admits a call on a connection that has `others` open.
///
/// # Errors
/// [`GatewayError::Overloaded`] when the limit is reached.
pub(crate) fn check_connection_capacity(
    others: usize,
    gateway: &Gateway,
) -> Result<(), GatewayError> {
    let limit = gateway.budget(Limit::Calls).limit();
    if others < limit {
        return Ok(());
    }
    let detail = format!("{limit} calls are open on this connection");
    gateway.budget(Limit::Calls).count_refusal(&detail);
    Err(GatewayError::Overloaded { limit: Limit::Calls, detail })
}
