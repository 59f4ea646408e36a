//! Applies [`call::repetition`](crate::call::repetition) to Camunda's SDK for Node, which sends a
//! call again after DEADLINE_EXCEEDED and RESOURCE_EXHAUSTED, without a limit.

use tonic::{Code, Status};

use super::head::Head;
use super::library::Library;
use super::response::Stop;
use super::status::{is_too_large, with_code};
use crate::call::repetition::{Repeated, must_not_repeat, note_timeout};
use beegate_actors::gateway::Gateway;

/// The status of a failed command: ABORTED after a timeout, if a repetition would do harm.
#[cold]
pub(super) fn of_command(
    status: Status,
    repeated: Repeated<'_>,
    head: &Head<'_>,
    gateway: &Gateway,
) -> Status {
    let is_invited = status.code() == Code::DeadlineExceeded && is_node(head);
    if is_invited && must_not_repeat(repeated, gateway) {
        note_timeout();
        return with_code(&status, Code::Aborted);
    }
    status
}

/// The end of a call whose request was not read: INVALID_ARGUMENT if that can never fit.
#[cold]
pub(super) fn of_unread(stop: Stop, head: &Head<'_>) -> Stop {
    match stop {
        Stop::Failed(status) if is_node(head) && is_too_large(&status) => {
            with_code(&status, Code::InvalidArgument).into()
        }
        stop => stop,
    }
}

fn is_node(head: &Head<'_>) -> bool {
    Library::of(head.request_log.user_agent) == Library::Node
}
