//! Pinning and resetting the partition's clock.

use super::outcome::{Processed, event, reject};
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::state::Event;
use beegate_model::intent::clock;
use beegate_model::{Millis, RejectionType, UtcTime, ValueType};
use beegate_wire::record::{ClockRecord, Record};

/// CLOCK PIN.
pub fn pin(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = ClockRecord::from_bytes(&command.value)?;
    if record.time < 0 {
        let reason = format!("Expected pin time to be not negative but it was {}", record.time);
        return reject(RejectionType::InvalidArgument, reason);
    }
    if UtcTime::from_millis(Millis(record.time)).is_none() {
        let reason =
            format!("Expected pin time to be at most 9999-12-31 but it was {}", record.time);
        return reject(RejectionType::InvalidArgument, reason);
    }
    let key = tx.new_key();
    tx.emit(Event::ClockSet { key, pinned: Some(Millis(record.time)) });
    event(key, ValueType::Clock, clock::PINNED, &record)
}

/// CLOCK RESET.
pub fn reset(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = ClockRecord::from_bytes(&command.value)?;
    let key = tx.new_key();
    tx.emit(Event::ClockSet { key, pinned: None });
    event(key, ValueType::Clock, clock::RESETTED, &record)
}
