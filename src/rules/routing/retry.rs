//! The retry policy: what follows a failed attempt.
//!
//! A command is retried after a failure that proves it was not executed. Only a job's completion is
//! repeated without that proof (ADR 0002). [`hold`](super::hold) has the queue in which they wait.
//! Sources: command-api §3.4 (creation) and §3.6 (transport retry).

use beegate_error::GatewayError;
use beegate_model::{ClusterView, Command, CommandKind, ErrorCode, RejectionType, Route};

/// The action after a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Return the failure to the caller.
    Fail,
    /// Hold the command until its partition has a leader.
    Hold,
    /// Send to the next partition at once.
    NextPartition,
    /// Like `Hold`, but only once, because the command may have been executed.
    Repeat,
}

/// Which failures are followed by another attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryPolicy {
    /// The same for both frontends: a command that finds no leader tries the other partitions if it
    /// can, and is held otherwise.
    Uniform,
    /// That of the JVM gateway 8.6, which retries only over gRPC.
    Jvm,
}

impl RetryPolicy {
    /// The policy for this view. A gateway that has never seen a partition is more likely
    /// misconfigured than waiting for an election, so it holds no more than the JVM gateway does.
    pub fn new(is_exact: bool, view: &ClusterView) -> Self {
        if is_exact || view.partitions.is_empty() { Self::Jvm } else { Self::Uniform }
    }

    /// Decides what to do after an attempt failed with `error`.
    pub fn after_failure(self, command: &Command, error: &GatewayError) -> Next {
        let no_leader = self.lacks_leader(error);
        if self.is_movable_creation(command) {
            // This includes our own limit for that partition.
            let unsent = matches!(error, GatewayError::Overloaded { .. });
            let moves = no_leader || unsent || error.provably_not_executed();
            return if moves { Next::NextPartition } else { Next::Fail };
        }
        let is_lost = matches!(
            error,
            GatewayError::LeaderChanged { .. } | GatewayError::ConnectionClosed { .. }
        );
        match self {
            // A completion deletes its job, so it cannot take effect twice.
            Self::Uniform if is_lost && command.kind == CommandKind::CompleteJob => Next::Repeat,
            _ if !no_leader => Next::Fail,
            Self::Jvm if command.transport_retry => Next::Hold,
            Self::Jvm => Next::Fail,
            // Its poll continues with the other partitions, and has its own deadline.
            Self::Uniform if command.kind == CommandKind::ActivateJobs => Next::Fail,
            Self::Uniform if command.route == Route::RoundRobin => Next::NextPartition,
            Self::Uniform => Next::Hold,
        }
    }

    /// Whether a command that has no partition left to try is held until any has a leader. If one
    /// of its `attempts` met overload, it is not.
    pub fn holds_for_any_partition(self, attempts: &[GatewayError]) -> bool {
        self == Self::Uniform && attempts.iter().all(|error| self.lacks_leader(error))
    }

    /// Whether it creates an instance on whichever partition accepts it.
    fn is_movable_creation(self, command: &Command) -> bool {
        use CommandKind::{CreateProcessInstance, CreateProcessInstanceWithResult};
        let creates =
            matches!(command.kind, CreateProcessInstance | CreateProcessInstanceWithResult);
        match command.route {
            Route::Creation => true,
            Route::RoundRobin => creates && self == Self::Uniform,
            _ => false,
        }
    }

    /// Whether the command reached no leader, or one that has paused its partition.
    fn lacks_leader(self, error: &GatewayError) -> bool {
        match error {
            GatewayError::Connect { .. }
            | GatewayError::ConnectTimeout { .. }
            | GatewayError::NoRemoteHandler { .. } => true,
            GatewayError::Broker { code, message } => match code {
                ErrorCode::PartitionLeaderMismatch => true,
                _ if self == Self::Jvm => false,
                ErrorCode::PartitionUnavailable => true,
                // Older brokers have no code for a pause.
                ErrorCode::InternalError => message.starts_with("Processing paused for partition"),
                _ => false,
            },
            // A replica is also inactive while its broker stops or starts.
            GatewayError::PartitionInactive(_) => self == Self::Uniform,
            _ => false,
        }
    }
}

/// The error for the caller of a repeated completion. Unless the job still exists, the `lost` attempt
/// may have completed it.
pub fn error_of_repetition(lost: GatewayError, last: GatewayError) -> GatewayError {
    match last {
        GatewayError::Rejected { rejection: RejectionType::InvalidState, .. } => last,
        _ => lost,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::Next::{Fail, Hold, NextPartition};
    use super::RetryPolicy::{Jvm, Uniform};
    use super::*;
    use beegate_model::{Key, PartitionId};
    use harness::views::led_by;

    fn command(kind: CommandKind, route: Route, transport_retry: bool) -> Command {
        Command {
            kind,
            key: Key::NONE,
            route,
            operation_reference: None,
            value: Bytes::new(),
            authorization: Bytes::new().into(),
            requirement: None,
            transport_retry,
            timeout: None,
        }
    }

    fn broker(code: ErrorCode) -> GatewayError {
        GatewayError::Broker { code, message: String::new() }
    }

    fn no_leader() -> [GatewayError; 4] {
        let text = String::new;
        let partition = PartitionId(1);
        [
            GatewayError::Connect { cause: beegate_error::ConnectCause::NoLeaders },
            GatewayError::ConnectTimeout { detail: text() },
            GatewayError::NoRemoteHandler { partition, subject: text(), address: text() },
            broker(ErrorCode::PartitionLeaderMismatch),
        ]
    }

    fn overload() -> [GatewayError; 2] {
        let own_limit = GatewayError::Overloaded {
            limit: beegate_error::Limit::PerPartition,
            detail: String::new(),
        };
        [broker(ErrorCode::ResourceExhausted), own_limit]
    }

    /// Commands as the frontends build them: a completion, a signal and a creation, each over gRPC
    /// and over REST; a creation with a business id; a job activation.
    fn commands() -> [Command; 8] {
        use CommandKind::{ActivateJobs, BroadcastSignal, CompleteJob, CreateProcessInstance};
        [
            command(CompleteJob, Route::Key(Key(1)), true),
            command(CompleteJob, Route::Key(Key(1)), false),
            command(BroadcastSignal, Route::RoundRobin, true),
            command(BroadcastSignal, Route::RoundRobin, false),
            command(CreateProcessInstance, Route::Creation, false),
            command(CreateProcessInstance, Route::RoundRobin, false),
            command(CreateProcessInstance, Route::CorrelationKey(Bytes::new()), false),
            command(ActivateJobs, Route::Partition(PartitionId(1)), false),
        ]
    }

    fn decisions(policy: RetryPolicy, error: &GatewayError) -> [Next; 8] {
        commands().map(|command| policy.after_failure(&command, error))
    }

    #[test]
    fn without_a_leader_both_frontends_wait_or_move_on() {
        let moves = NextPartition;
        let paused = broker(ErrorCode::PartitionUnavailable);
        for error in no_leader().into_iter().chain([GatewayError::PartitionInactive(1), paused]) {
            let expected = [Hold, Hold, moves, moves, moves, moves, Hold, Fail];
            assert_eq!(decisions(Uniform, &error), expected, "{error:?}");
        }
    }

    #[test]
    fn under_overload_only_creations_move_on() {
        for error in overload() {
            let expected = [Fail, Fail, Fail, Fail, NextPartition, NextPartition, Fail, Fail];
            assert_eq!(decisions(Uniform, &error), expected, "{error:?}");
        }
    }

    #[test]
    fn the_jvm_gateway_retries_only_over_grpc() {
        for error in no_leader() {
            let expected = [Hold, Fail, Hold, Fail, NextPartition, Fail, Fail, Fail];
            assert_eq!(decisions(Jvm, &error), expected, "{error:?}");
        }
        for error in overload() {
            let expected = [Fail, Fail, Fail, Fail, NextPartition, Fail, Fail, Fail];
            assert_eq!(decisions(Jvm, &error), expected, "{error:?}");
        }
        assert_eq!(decisions(Jvm, &GatewayError::PartitionInactive(1)), [Fail; 8]);
    }

    #[test]
    fn other_failures_are_final() {
        let text = String::new;
        let rejection = RejectionType::NotFound;
        for error in [
            broker(ErrorCode::InternalError),
            GatewayError::Rejected { intent: "COMPLETE", rejection, reason: text() },
            GatewayError::Timeout { cause: text() },
            GatewayError::ActorRestarted { actor: "x", partition: None },
            GatewayError::Internal(text()),
        ] {
            assert_eq!(decisions(Uniform, &error), [Fail; 8], "{error:?}");
            assert_eq!(decisions(Jvm, &error), [Fail; 8], "{error:?}");
        }
    }

    #[test]
    fn only_a_completion_is_repeated_when_its_leader_is_lost() {
        for error in [
            GatewayError::ConnectionClosed { detail: String::new() },
            GatewayError::LeaderChanged { detail: String::new() },
        ] {
            let expected = [Next::Repeat, Next::Repeat, Fail, Fail, Fail, Fail, Fail, Fail];
            assert_eq!(decisions(Uniform, &error), expected);
            assert_eq!(decisions(Jvm, &error), [Fail; 8]);
        }
    }

    #[test]
    fn a_creation_is_held_only_if_no_partition_was_overloaded() {
        assert!(Uniform.holds_for_any_partition(&[]));
        assert!(Uniform.holds_for_any_partition(&no_leader()));
        for error in overload() {
            let attempts = [broker(ErrorCode::PartitionLeaderMismatch), error];
            assert!(!Uniform.holds_for_any_partition(&attempts));
        }
        assert!(!Jvm.holds_for_any_partition(&[]));
    }

    #[test]
    fn a_gateway_that_never_saw_a_partition_retries_like_the_jvm_gateway() {
        let leaderless = led_by(&[None]);
        assert_eq!(RetryPolicy::new(false, &leaderless), Uniform);
        assert_eq!(RetryPolicy::new(true, &leaderless), Jvm);
        assert_eq!(RetryPolicy::new(false, &ClusterView::default()), Jvm);
    }
}
