//! Types that all crates share: identifiers, protocol enums, commands and the cluster view,
//! and small rules such as backoff.
//!
//! Nothing here does IO, reads a clock or depends on a byte layout.

mod access;
pub mod actor;
pub mod address;
pub mod authorization;
pub mod backoff;
mod behaviour;
pub mod class;
pub mod cluster;
pub mod command;
mod error_cause;
pub mod ids;
pub mod intent;
mod java_time;
pub mod jobs;
pub mod last_minute;
mod log_event;
pub mod management;
pub mod principal;
pub mod protocol;
pub mod release;
mod significance;
pub mod text;
pub mod time;
pub mod token_bucket;

pub use access::{AccessOperation, NamePattern, RuleIndex};
pub use actor::{ActorSnapshot, ActorState, PHYSICAL_TENANT, RestartCounts};
pub use address::Address;
pub use authorization::{Authorization, BrokerCaller, DEFAULT_TENANT, Subject, Tenants};
pub use backoff::Backoff;
pub use behaviour::Behaviour;
pub use class::Class;
pub use cluster::{
    BrokerView, ChangeStatus, ClusterView, ConfigurationView, MemberState, MemberView,
    PartitionView, ReplicaTransition, ReplicaView, ViewIndex,
};
pub use command::{Command, CommandKind, DispatchInfo, Reply, Route};
pub use error_cause::{EmbeddedError, ErrorCause};
pub use ids::{BrokerId, Key, MemberId, PartitionId};
pub use java_time::JavaTime;
pub use jobs::{ActivateJobs, Frontend, StreamJobs};
pub use principal::{Principal, PrincipalSource};
pub use protocol::{
    AdminRequestType, BackupRequestType, BackupStatusCode, ErrorCode, PartitionHealth,
    PartitionRole, RecordType, RejectionType, StreamErrorCode, ValueType,
};
pub use release::{CamundaVersion, Release, Requirement, Version};
pub use significance::Significance;
pub use time::{Millis, UtcTime};

/// The physical tenant of all brokers before 8.10, and of calls that name none.
pub const DEFAULT_PHYSICAL_TENANT: &str = "default";
/// The reserved name of the message by which a gateway claims an idempotency key.
pub const IDEMPOTENCY_CLAIM: &str = "beegate-idempotency-claim";
/// The variable in which a client may send an idempotency key.
pub const IDEMPOTENCY_VARIABLE: &str = "beegateIdempotencyKey";
