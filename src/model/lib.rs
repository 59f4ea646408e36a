//! Types that all crates share: identifiers, protocol enums, commands and the cluster view.
//!
//! They are plain data. Nothing here does IO, reads a clock or depends on a byte layout.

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

/// Stands for all tenants in the claims that the gateway sends to the embedded broker.
pub const ANY_TENANT: &str = "*";

/// The header that lists, separated by commas, the tenants that a search of the embedded broker may
/// read.
pub const TENANTS_HEADER: &str = "beegate-tenants";

/// Partition group of all brokers before 8.10, and of calls that name no physical tenant.
pub const DEFAULT_GROUP: &str = "default";
