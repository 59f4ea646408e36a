//! The error type of the data path, and its mapping to gRPC statuses and HTTP problems.
//!
//! Messages and codes follow the JVM gateway, because clients parse them (command-api §5,
//! gateway-behaviour §2.1, rest-v2 §3.1).

mod connect;
pub mod limit;

use std::time::Duration;

use tonic::Code;

use beegate_model::{EmbeddedError, ErrorCode, PartitionId, RejectionType, Release};
pub use connect::ConnectCause;
pub use limit::Limit;

/// The reason a command failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GatewayError {
    /// The broker processed the command and rejected it.
    #[error("Command '{intent}' rejected with code '{rejection}': {reason}")]
    Rejected {
        /// Name of the command's intent.
        intent: &'static str,
        /// The rejection type.
        rejection: RejectionType,
        /// The broker's reason.
        reason: String,
    },
    /// The broker could not process the command.
    #[error("{message}")]
    Broker {
        /// The broker's error code.
        code: ErrorCode,
        /// The broker's message.
        message: String,
    },
    /// No reply in time; the command may have been executed.
    #[error("Time out between gateway and broker: {cause}")]
    Timeout {
        /// Describes the timeout that expired.
        cause: String,
    },
    /// The client's input cannot be translated.
    #[error("{0}")]
    InvalidArgument(String),
    /// The caller is not authorized for this tenant.
    #[error("{0}")]
    TenantNotAuthorized(String),
    /// An access rule refuses the call; nothing was sent.
    #[error("{0}")]
    AccessDenied(String),
    /// The gateway replaces one from before 8.8 and checks no callers, but the broker is newer.
    #[error(
        "Expected to send a request without credentials, but brokers from 8.8 on have users. Set \
         the gateway's own key `authentication.mode` to `cluster`, with `rest.reads_from`, or to \
         `none` to accept everybody. Camunda's older setting for the mode does not count"
    )]
    NoAuthenticationMode,
    /// The key or partition id refers to an unknown partition.
    #[error(
        "Expected to execute command on partition {0}, but either it does not exist, or the \
         gateway is not yet aware of it"
    )]
    PartitionNotFound(i64),
    /// No broker is known yet.
    #[error(
        "Expected to send the request to a partition in the topology, but gateway does not know \
         broker topology. Please try again later. If the error persists contact your zeebe operator."
    )]
    NoTopology,
    /// No partition is known yet, so a correlation key cannot be hashed.
    #[error(
        "Expected to pick partition for message with correlation key '{correlation_key}', but \
         topology contains no partitions"
    )]
    NoPartitionForMessage {
        /// The key.
        correlation_key: String,
    },
    /// The leader's version is too old for the command; nothing was sent.
    #[error(
        "Expected to send command '{intent}' of {value_type} to partition {partition}, but its \
         leader has version {version}, and only brokers from {since} support it"
    )]
    Unsupported {
        /// Name of the command's intent.
        intent: &'static str,
        /// Name of the command's value type.
        value_type: &'static str,
        /// The partition.
        partition: u16,
        /// The leader's version.
        version: String,
        /// The first release that supports the command.
        since: Release,
    },
    /// The partition has inactive replicas and no leader.
    #[error("The partition {0} is currently INACTIVE with no leader.")]
    PartitionInactive(i64),
    /// The command failed on every eligible partition, and none executed it.
    #[error(
        "Expected to execute the command on one of the partitions, but all failed; there are no \
         more partitions available to retry. Please try again. If the error persists contact your \
         zeebe operator{}",
        embedded_limit(attempts)
    )]
    AllPartitionsFailed {
        /// The failures, in the order of the attempts.
        attempts: Vec<GatewayError>,
    },
    /// A poll found no job and a partition was overloaded.
    #[error(
        "Expected to activate jobs of type '{job_type}', but no jobs available and at least one \
         broker returned 'RESOURCE_EXHAUSTED'. Please try again later."
    )]
    JobsExhausted {
        /// The polled type.
        job_type: String,
        /// Whether a partition has given its disk as the reason.
        is_disk_full: bool,
    },
    /// Activated jobs could not be sent to the client and were yielded.
    #[error("{reason}")]
    JobsNotSent {
        /// The cause.
        reason: String,
    },
    /// The connection to the leader was refused, or no leader is known. Not executed.
    #[error("{cause}")]
    Connect {
        /// Why.
        cause: ConnectCause,
    },
    /// Connecting timed out. Not executed.
    #[error("{detail}")]
    ConnectTimeout {
        /// The address and the partition.
        detail: String,
    },
    /// The broker has no handler for the partition: it does not lead it. Not executed.
    #[error("no remote handler for {subject} at {address} (partition {partition})")]
    NoRemoteHandler {
        /// The partition.
        partition: PartitionId,
        /// The messaging subject.
        subject: String,
        /// The broker's address.
        address: String,
    },
    /// The connection closed before the reply; the command may have been executed.
    #[error("{detail}")]
    ConnectionClosed {
        /// The connection and the partition.
        detail: String,
    },
    /// The broker that the command was sent to stopped leading its partition before the reply; the
    /// command may have been executed.
    #[error("{detail}")]
    LeaderChanged {
        /// The broker, the cause and the partition.
        detail: String,
    },
    /// One of the gateway's own limits is reached; nothing was sent.
    #[error("gateway limit `{limit}` reached: {detail}")]
    Overloaded {
        /// The limit.
        limit: Limit,
        /// What would have exceeded the limit.
        detail: String,
    },
    /// The quota of the caller or tenant is exhausted; nothing was sent.
    #[error("quota `{quota}` reached: {detail}")]
    QuotaExceeded {
        /// The configuration key of the quota.
        quota: &'static str,
        /// The quota's owner and size.
        detail: String,
        /// When to try again.
        retry_after: Duration,
    },
    /// An actor was restarted while it held the command.
    #[error(
        "{actor} {}was restarted while it handled the command; {}",
        of_partition(*.partition),
        advice(*.partition)
    )]
    ActorRestarted {
        /// The actor's kind.
        actor: &'static str,
        /// The actor's partition, if it serves only one. In that case the command may have been
        /// sent.
        partition: Option<PartitionId>,
    },
    /// The gateway is shutting down.
    #[error("gateway is shutting down")]
    ShuttingDown,
    /// The gateway is about to close the caller's connection; nothing was sent.
    #[error("The gateway is closing this connection; the command was not executed")]
    SessionClosing,
    /// The gateway is about to close the caller's connection, and cannot wait for the reply.
    #[error("The gateway is closing this connection; the command may have been executed")]
    Interrupted,
    /// The idempotency key was used for another request.
    #[error(
        "Expected every request with the same idempotency key to be the same, but the key was used \
         for a different request; if this is a retry, the first request may have been executed, so \
         a new key could execute it twice"
    )]
    IdempotencyKeyReused,
    /// The idempotency key cannot be used at present; the command was not sent.
    #[error("This attempt was not executed, because {cause}; retry with the same idempotency key")]
    KeyUnavailable {
        /// Why.
        cause: String,
    },
    /// A command with the same idempotency key may have been executed, but its result is unknown.
    #[error(
        "A request with this idempotency key was tried, and its outcome is not known: {cause}. It \
         may or may not have been executed. Searches can lag for minutes, so use a new key only after \
         a person has checked that every partition's exporter has caught up, and has found no effect"
    )]
    OutcomeUnknown {
        /// How the attempt ended.
        cause: String,
    },
    /// Any other error; the message names the cause.
    #[error("Unexpected error occurred during the request processing: {0}")]
    Internal(String),
}

/// Occurs in a broker's message when a command is too large (command-api §5.1). There is no error
/// code for this case.
const OVER_THE_LIMIT: &str = "maxMessageSize";

/// The default retry delay.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The first failure at the embedded broker's limit on variables, since retrying alone does not help.
fn embedded_limit(attempts: &[GatewayError]) -> String {
    let cause = attempts.iter().find_map(|attempt| match attempt {
        GatewayError::Broker { message, .. }
            if EmbeddedError::of(message) == Some(EmbeddedError::VariablesFull) =>
        {
            Some(message)
        }
        _ => None,
    });
    cause.map_or_default(|cause| format!(": {cause}"))
}

fn advice(partition: Option<PartitionId>) -> &'static str {
    if partition.is_some() { "it may have been executed" } else { "please try again" }
}

fn of_partition(partition: Option<PartitionId>) -> String {
    partition.map_or_default(|partition| format!("of partition {partition} "))
}

/// The category of an error as a client sees it. Exhaustive on purpose: every new error must be
/// assigned a class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ErrorClass {
    /// The request is invalid.
    InvalidArgument,
    /// The entity does not exist.
    NotFound,
    /// The entity exists already.
    AlreadyExists,
    /// The entity is in the wrong state.
    FailedPrecondition,
    /// The tenant is not granted, or the caller is anonymous.
    PermissionDenied,
    /// The caller lacks the permission.
    Forbidden,
    /// A broker or all partitions are overloaded.
    ResourceExhausted,
    /// A limit of this gateway is reached.
    Overloaded,
    /// The caller exceeded its quota.
    QuotaExceeded,
    /// No leader or no connection; nothing was executed.
    Unavailable,
    /// The request was interrupted and the command may have been executed, so client libraries must
    /// not retry it automatically.
    Aborted,
    /// Nobody knows whether an idempotency key's command was executed. Over REST it must not get 409,
    /// which tells the caller of a creation that its instance exists.
    OutcomeUnknown,
    /// No reply in time.
    DeadlineExceeded,
    /// Jobs could not be delivered.
    Cancelled,
    /// The command would write more than a broker's maximum batch size.
    TooLarge,
    /// The brokers are too old.
    Unimplemented,
    /// A rejection that has no specific class.
    Unknown,
    /// Everything else.
    Internal,
}

impl ErrorClass {
    /// All classes with their gRPC code and HTTP status.
    pub const TABLE: &'static [(ErrorClass, Code, u16)] = &[
        (ErrorClass::InvalidArgument, Code::InvalidArgument, 400),
        (ErrorClass::NotFound, Code::NotFound, 404),
        (ErrorClass::AlreadyExists, Code::AlreadyExists, 409),
        (ErrorClass::FailedPrecondition, Code::FailedPrecondition, 409),
        (ErrorClass::PermissionDenied, Code::PermissionDenied, 401),
        (ErrorClass::Forbidden, Code::PermissionDenied, 403),
        (ErrorClass::ResourceExhausted, Code::ResourceExhausted, 429),
        (ErrorClass::Overloaded, Code::ResourceExhausted, 503),
        (ErrorClass::QuotaExceeded, Code::ResourceExhausted, 429),
        (ErrorClass::Unavailable, Code::Unavailable, 503),
        (ErrorClass::Aborted, Code::Aborted, 502),
        (ErrorClass::OutcomeUnknown, Code::FailedPrecondition, 500),
        (ErrorClass::DeadlineExceeded, Code::DeadlineExceeded, 504),
        (ErrorClass::Cancelled, Code::Cancelled, 500),
        (ErrorClass::TooLarge, Code::InvalidArgument, 413),
        (ErrorClass::Unimplemented, Code::Unimplemented, 501),
        (ErrorClass::Unknown, Code::Unknown, 500),
        (ErrorClass::Internal, Code::Internal, 500),
    ];

    fn row(self) -> (Code, u16) {
        Self::TABLE
            .iter()
            .find(|(class, ..)| *class == self)
            .map_or((Code::Internal, 500), |(_, code, status)| (*code, *status))
    }

    /// The gRPC code.
    pub fn grpc_code(self) -> Code {
        self.row().0
    }
}

impl GatewayError {
    /// The error's class.
    pub fn class(&self) -> ErrorClass {
        match self {
            Self::Rejected { rejection, .. } => match rejection {
                RejectionType::InvalidArgument => ErrorClass::InvalidArgument,
                RejectionType::NotFound => ErrorClass::NotFound,
                RejectionType::AlreadyExists => ErrorClass::AlreadyExists,
                RejectionType::InvalidState => ErrorClass::FailedPrecondition,
                RejectionType::ProcessingError => ErrorClass::Internal,
                RejectionType::ExceededBatchRecordSize => ErrorClass::TooLarge,
                RejectionType::Unauthorized => ErrorClass::PermissionDenied,
                RejectionType::Forbidden => ErrorClass::Forbidden,
                _ => ErrorClass::Unknown,
            },
            Self::Broker { code, message } => match code {
                ErrorCode::MalformedRequest if message.contains(OVER_THE_LIMIT) => {
                    ErrorClass::TooLarge
                }
                ErrorCode::ProcessNotFound => ErrorClass::NotFound,
                ErrorCode::ResourceExhausted => ErrorClass::ResourceExhausted,
                ErrorCode::PartitionLeaderMismatch | ErrorCode::PartitionUnavailable => {
                    ErrorClass::Unavailable
                }
                ErrorCode::MalformedRequest => ErrorClass::InvalidArgument,
                _ => ErrorClass::Internal,
            },
            Self::Timeout { .. } => ErrorClass::DeadlineExceeded,
            Self::InvalidArgument(_) | Self::IdempotencyKeyReused => ErrorClass::InvalidArgument,
            Self::OutcomeUnknown { .. } => ErrorClass::OutcomeUnknown,
            Self::TenantNotAuthorized(_) | Self::AccessDenied(_) | Self::NoAuthenticationMode => {
                ErrorClass::Forbidden
            }
            Self::AllPartitionsFailed { .. } | Self::JobsExhausted { .. } => {
                ErrorClass::ResourceExhausted
            }
            Self::JobsNotSent { .. } => ErrorClass::Cancelled,
            Self::PartitionNotFound(_)
            | Self::NoTopology
            | Self::NoPartitionForMessage { .. }
            | Self::Connect { .. }
            | Self::ConnectTimeout { .. }
            | Self::ActorRestarted { partition: None, .. }
            | Self::KeyUnavailable { .. }
            | Self::SessionClosing
            | Self::ShuttingDown => ErrorClass::Unavailable,
            Self::Unsupported { .. } => ErrorClass::Unimplemented,
            Self::ConnectionClosed { .. }
            | Self::LeaderChanged { .. }
            | Self::Interrupted
            | Self::ActorRestarted { partition: Some(_), .. } => ErrorClass::Aborted,
            Self::Overloaded { .. } => ErrorClass::Overloaded,
            Self::QuotaExceeded { .. } => ErrorClass::QuotaExceeded,
            Self::PartitionInactive(_) | Self::NoRemoteHandler { .. } | Self::Internal(_) => {
                ErrorClass::Internal
            }
        }
    }

    /// The gRPC code.
    pub fn grpc_code(&self) -> Code {
        self.class().grpc_code()
    }

    /// The message of the gRPC status.
    pub fn grpc_message(&self) -> String {
        match self {
            Self::Broker { code, message } if self.class() == ErrorClass::Internal => format!(
                "Unexpected error occurred between gateway and broker (code: {code}) (message: \
                 {message})"
            ),
            Self::PartitionInactive(_) | Self::NoRemoteHandler { .. } => self.unexpected(),
            _ => self.to_string(),
        }
    }

    /// The HTTP status.
    pub fn http_status(&self) -> u16 {
        self.class().row().1
    }

    /// The title of the HTTP problem document (rest-v2 §3.1). Some are Java class names, because
    /// clients compare them.
    pub fn http_title(&self) -> &'static str {
        match self {
            _ if self.class() == ErrorClass::TooLarge => "MESSAGE_TOO_LARGE",
            Self::Rejected { rejection, .. } => rejection.name(),
            Self::Broker { code: ErrorCode::PartitionUnavailable, .. } => "UNAVAILABLE",
            Self::Broker { code: ErrorCode::MalformedRequest, .. } => "INVALID_ARGUMENT",
            Self::Broker { code, .. } => code.name(),
            Self::Timeout { .. } => "java.util.concurrent.TimeoutException",
            Self::InvalidArgument(_) | Self::IdempotencyKeyReused => "INVALID_ARGUMENT",
            Self::OutcomeUnknown { .. } => "OUTCOME_UNKNOWN",
            Self::TenantNotAuthorized(_) | Self::AccessDenied(_) | Self::NoAuthenticationMode => {
                "FORBIDDEN"
            }
            Self::PartitionNotFound(_) => {
                "io.camunda.zeebe.broker.client.api.PartitionNotFoundException"
            }
            Self::NoTopology | Self::NoPartitionForMessage { .. } => {
                "io.camunda.zeebe.broker.client.api.NoTopologyAvailableException"
            }
            // The code that such a broker would respond with.
            Self::Unsupported { .. } => ErrorCode::UnsupportedMessage.name(),
            Self::PartitionInactive(_) => {
                "io.camunda.zeebe.broker.client.api.PartitionInactiveException"
            }
            Self::AllPartitionsFailed { .. } => {
                "io.camunda.zeebe.gateway.cmd.RequestRetriesExhaustedException"
            }
            Self::JobsExhausted { .. } | Self::JobsNotSent { .. } => "java.lang.RuntimeException",
            Self::Connect { .. } => "java.net.ConnectException",
            Self::ConnectTimeout { .. } => "io.netty.channel.ConnectTimeoutException",
            Self::ConnectionClosed { .. } => {
                "io.atomix.cluster.messaging.MessagingException$ConnectionClosed"
            }
            Self::NoRemoteHandler { .. } => {
                "io.atomix.cluster.messaging.MessagingException$NoRemoteHandler"
            }
            Self::Overloaded { .. } | Self::QuotaExceeded { .. } => "RESOURCE_EXHAUSTED",
            Self::LeaderChanged { .. }
            | Self::Interrupted
            | Self::ActorRestarted { partition: Some(_), .. } => "ABORTED",
            Self::ActorRestarted { partition: None, .. }
            | Self::KeyUnavailable { .. }
            | Self::SessionClosing
            | Self::ShuttingDown => "UNAVAILABLE",
            Self::Internal(_) => "INTERNAL",
        }
    }

    /// The detail of the HTTP problem document. It starts with the JVM gateway's message, which
    /// names neither the partition nor the cause.
    pub fn http_detail(&self) -> String {
        match self {
            Self::Broker { .. } if self.http_status() == 500 => self.unexpected(),
            Self::Timeout { cause } => format!(
                "Expected to handle REST API request, but request timed out between gateway and \
                 broker: {cause}"
            ),
            Self::Connect { cause } => {
                let recorded = "Expected to handle REST API request, but there was a connection \
                                error with one of the brokers";
                match cause {
                    // Their text would add nothing.
                    ConnectCause::NoBroker | ConnectCause::UnknownPartition => recorded.to_owned(),
                    ConnectCause::Recovering(_) => cause.to_string(),
                    _ => format!("{recorded}: {cause}"),
                }
            }
            Self::ConnectTimeout { detail } => format!(
                "Expected to handle REST API request, but a connection timeout exception occurred: \
                 {detail}"
            ),
            Self::ConnectionClosed { detail } => format!(
                "Expected to handle REST API request, but the connection was cut prematurely with \
                 the broker; the request may or may not have been accepted, and may not be safe to \
                 retry: {detail}"
            ),
            Self::PartitionNotFound(_) => "Expected to handle REST API request, but request could \
                                           not be delivered"
                .to_owned(),
            Self::PartitionInactive(_)
            | Self::NoRemoteHandler { .. }
            | Self::JobsExhausted { .. }
            | Self::JobsNotSent { .. } => self.unexpected(),
            other => other.to_string(),
        }
    }

    /// The message of 8.6 for an error that has no status of its own there.
    pub fn unexpected(&self) -> String {
        let Self::Broker { code, .. } = self else {
            return format!("Unexpected error occurred during the request processing: {self}");
        };
        let name = code.name();
        format!("Received an unexpected error from the broker, code: {name}, message: {self}")
    }

    /// The machine-readable reason for RESOURCE_EXHAUSTED: `BACKPRESSURE`, `DISK_FULL`,
    /// `GATEWAY_LIMIT`, `QUOTA_EXCEEDED` or `NO_PARTITION`. `None` for every other status.
    pub fn exhausted_reason(&self) -> Option<&'static str> {
        match self {
            Self::Broker { code: ErrorCode::ResourceExhausted, message } => {
                Some(if message.contains("disk space") { "DISK_FULL" } else { "BACKPRESSURE" })
            }
            Self::JobsExhausted { is_disk_full: true, .. } => Some("DISK_FULL"),
            Self::JobsExhausted { .. } => Some("BACKPRESSURE"),
            Self::AllPartitionsFailed { attempts } => {
                let reasons = || attempts.iter().filter_map(Self::exhausted_reason);
                // Waiting helps against back-pressure, but not against a full disk.
                reasons()
                    .find(|one| *one == "BACKPRESSURE")
                    .or_else(|| reasons().next())
                    .or(Some("NO_PARTITION"))
            }
            Self::Overloaded { .. } => Some("GATEWAY_LIMIT"),
            Self::QuotaExceeded { .. } => Some("QUOTA_EXCEEDED"),
            _ => None,
        }
    }

    /// The retry delay, if the status is RESOURCE_EXHAUSTED.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::QuotaExceeded { retry_after, .. } => Some(*retry_after),
            other => other.exhausted_reason().map(|_| RETRY_AFTER),
        }
    }

    /// Whether the command provably was not executed, so that it may be sent again elsewhere.
    pub fn provably_not_executed(&self) -> bool {
        match self {
            Self::Connect { .. } | Self::ConnectTimeout { .. } | Self::NoRemoteHandler { .. } => {
                true
            }
            Self::Broker { code, .. } => {
                matches!(
                    code,
                    ErrorCode::PartitionLeaderMismatch
                        | ErrorCode::PartitionUnavailable
                        | ErrorCode::ResourceExhausted
                )
            }
            _ => false,
        }
    }
}
