//! The kinds of calls. Each gRPC method and REST endpoint names its kind in its table, and all code
//! that treats calls differently depends only on that.

use beegate_actors::gateway::Purpose;
use beegate_model::{AccessOperation, CommandKind, ValueType};
use beegate_request_log::Operation;

/// The kind of a call, independent of its frontend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// A command for the cluster.
    Command(CommandKind),
    /// A poll for jobs, or a job stream.
    Jobs,
    /// A query for the state of the cluster or its gateways.
    State,
    /// A subscription to that state.
    StateChanges,
    /// Reading a document.
    ReadDocument,
    /// Storing or deleting documents.
    ChangeDocuments,
    /// A request that is forwarded to the cluster's REST API.
    Forwarded { changes: bool },
}

impl CallKind {
    /// The priority of its request's memory. A gateway at capacity must still accept its workers'
    /// calls, and must not appear dead.
    pub(crate) fn purpose(self) -> Purpose {
        match self {
            Self::Command(kind) => Purpose::of(kind),
            Self::Jobs | Self::State | Self::StateChanges => Purpose::Priority,
            Self::ReadDocument | Self::ChangeDocuments | Self::Forwarded { .. } => {
                Purpose::Ordinary
            }
        }
    }

    /// Whether it takes, changes or ends a job. The job rules and the list of workers would miss such
    /// a call if it were forwarded.
    pub(crate) fn concerns_job(self) -> bool {
        match self {
            Self::Command(kind) => {
                matches!(kind.value_type(), ValueType::Job | ValueType::JobBatch)
            }
            other => other == Self::Jobs,
        }
    }

    /// The operation in the request log, under the name that its frontend gives it.
    pub(crate) const fn operation(self, verb: &'static str, name: &'static str) -> Operation {
        let waits = matches!(
            self,
            Self::Jobs
                | Self::StateChanges
                | Self::Command(CommandKind::CreateProcessInstanceWithResult)
        );
        let changes = matches!(
            self,
            Self::Command(_) | Self::ChangeDocuments | Self::Forwarded { changes: true }
        );
        Operation {
            verb,
            name,
            waits,
            changes,
            access: Some(self.access()),
            is_exempt: self.is_exempt(),
        }
    }

    /// What it does, in the terms of access rules.
    const fn access(self) -> AccessOperation {
        match self {
            Self::Command(kind) => AccessOperation::of(kind),
            Self::Jobs => AccessOperation::Work,
            Self::ChangeDocuments | Self::Forwarded { changes: true } => AccessOperation::Operate,
            Self::State
            | Self::StateChanges
            | Self::ReadDocument
            | Self::Forwarded { changes: false } => AccessOperation::Read,
        }
    }

    /// Whether no access rule applies. A job whose result is refused would run again, and clients
    /// and balancers need the state to find a gateway.
    pub(crate) const fn is_exempt(self) -> bool {
        use CommandKind::{CompleteJob, FailJob, ThrowError, UpdateJobTimeout};
        matches!(
            self,
            Self::Command(CompleteJob | FailJob | ThrowError | UpdateJobTimeout)
                | Self::State
                | Self::StateChanges
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_of_workers_have_priority_in_a_full_gateway() {
        for kind in
            [CommandKind::CompleteJob, CommandKind::UpdateJob, CommandKind::UpdateJobTimeout]
        {
            assert_eq!(CallKind::Command(kind).purpose(), Purpose::JobResult, "{kind:?}");
        }
        assert_eq!(CallKind::Jobs.purpose(), Purpose::Priority);
        let creation = CallKind::Command(CommandKind::CreateProcessInstance);
        assert_eq!(creation.purpose(), Purpose::Ordinary);
    }
}
