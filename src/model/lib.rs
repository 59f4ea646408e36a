//! Values that every module speaks: identifiers, protocol enums, commands, the cluster view.
//!
//! Plain data. Nothing here does IO, reads a clock or knows a byte layout.

pub mod actor;
pub mod authorization;
pub mod class;
pub mod cluster;
pub mod command;
pub mod ids;
pub mod intent;
pub mod jobs;
pub mod management;
pub mod principal;
pub mod protocol;
pub mod release;
pub mod time;

pub use actor::{ActorSnapshot, ActorState, PHYSICAL_TENANT, RestartCounts};
pub use authorization::{Authorization, Subject};
pub use class::Class;
pub use cluster::{
    BrokerView, ChangeStatus, ClusterView, ConfigurationView, MemberState, MemberView,
    PartitionView, ReplicaView, ViewIndex,
};
pub use command::{Command, CommandKind, DispatchInfo, Reply, Route};
pub use ids::{BrokerId, Key, MemberId, PartitionId};
pub use jobs::{ActivateJobs, Frontend, StreamJobs};
pub use principal::{Principal, PrincipalSource};
pub use protocol::{
    AdminRequestType, BackupRequestType, BackupStatusCode, ErrorCode, PartitionHealth,
    PartitionRole, RecordType, RejectionType, StreamErrorCode, ValueType,
};
pub use release::Release;
pub use time::Millis;

/// Name of the tenant that exists without multi-tenancy (command-api §2.6).
pub const DEFAULT_TENANT: &str = "<default>";

/// Stands for all tenants in what the gateway tells the embedded broker of a caller.
pub const ANY_TENANT: &str = "*";

/// By this header the embedded broker learns which tenants may be read: names, joined by commas.
pub const TENANTS_HEADER: &str = "beegate-tenants";

/// Partition group of all brokers before 8.10, and of calls that name no physical tenant.
pub const DEFAULT_GROUP: &str = "default";
