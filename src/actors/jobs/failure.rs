//! Gives a worker's failure a message if it has none.
//!
//! Otherwise the job's last retry would look like a first attempt, and get no grace period. The
//! command does not name the job's type, so this also changes the failures of other types.

use beegate_jobs::breaker::{Breakers, NO_MESSAGE};
use beegate_model::{Command, CommandKind};
use beegate_wire::record::{JobRecord, Record as _, property_bytes, with_properties};

/// Brokers give this message to the incident of a failure that has none.
const NO_RETRIES: &str = "No more retries left.";

/// Changes nothing unless some job type has a grace period. A record that cannot be read is left
/// for the broker to reject.
pub(crate) fn ensure_message(command: &mut Command, breakers: &Breakers) {
    if command.kind == CommandKind::FailJob
        && breakers.has_grace_period()
        && let Ok(failure) = JobRecord::from_bytes(&command.value)
        && failure.error_message.is_empty()
    {
        let message = if failure.retries > 0 { NO_MESSAGE } else { NO_RETRIES };
        let property = ("errorMessage", property_bytes(&message.to_owned()));
        if let Ok(record) = with_properties(&command.value, &[property]) {
            command.value = record;
        }
    }
}
