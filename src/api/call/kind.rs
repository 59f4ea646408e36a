//! What a call asks for. gRPC's methods and REST's endpoints each name it in their one table, and
//! everything that treats calls differently asks here.

use beegate_actors::gateway::Purpose;
use beegate_model::CommandKind;
use beegate_request_log::Operation;

/// What a call asks for, whoever carries it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// That the cluster does something.
    Command(CommandKind),
    /// Jobs, once or as they come.
    Jobs,
    /// How the cluster and its gateways are.
    State,
    /// The same, and each change of it.
    StateChanges,
    /// To read a document.
    ReadDocument,
    /// To store or delete documents.
    ChangeDocuments,
    /// Something that the cluster's own REST API answers.
    Forwarded { changes: bool },
}

impl CallKind {
    /// What the memory of its request is for. A gateway that is full must still take the calls of its
    /// workers, and must not look dead.
    pub(crate) fn purpose(self) -> Purpose {
        match self {
            Self::Command(kind) => Purpose::of(kind),
            Self::Jobs | Self::State | Self::StateChanges => Purpose::Priority,
            Self::ReadDocument | Self::ChangeDocuments | Self::Forwarded { .. } => {
                Purpose::Ordinary
            }
        }
    }

    /// As the request log knows it, by the name that its frontend gives it.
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
        Operation { verb, name, waits, changes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_workers_say_finds_room_in_a_full_gateway() {
        for kind in
            [CommandKind::CompleteJob, CommandKind::UpdateJob, CommandKind::UpdateJobTimeout]
        {
            assert_eq!(CallKind::Command(kind).purpose(), Purpose::Priority, "{kind:?}");
        }
        assert_eq!(CallKind::Jobs.purpose(), Purpose::Priority);
        let creation = CallKind::Command(CommandKind::CreateProcessInstance);
        assert_eq!(creation.purpose(), Purpose::Ordinary);
    }
}
