//! Broadcasting signals.

use super::outcome::{Processed, check_size, event};
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::state::entries;
use crate::trigger::signal;
use beegate_model::ValueType;
use beegate_model::intent::signal as intents;
use beegate_wire::record::{Record, SignalRecord};

/// SIGNAL BROADCAST.
pub fn broadcast(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = SignalRecord::from_bytes(&command.value)?;
    entries(&record.variables)?;
    check_size(tx, &record.variables)?;
    let key = signal::broadcast(
        tx,
        &record.tenant_id,
        &record.signal_name,
        &record.variables,
        &command.access,
    );
    event(key, ValueType::Signal, intents::BROADCASTED, &record)
}
