//! The command that fires one timer before it is due. Only the embedded broker has it.

use bytes::Bytes;

use super::outcome::{Outcome, Processed, reject};
use super::suspension;
use crate::api::{CommandInput, Response};
use crate::execution::transaction::Transaction;
use crate::trigger;
use beegate_model::intent::timer;
use beegate_model::{RejectionType, ValueType};

/// TIMER TRIGGER. The later due dates of a cycle stay as they are.
pub fn fire(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let key = command.key;
    let owner = tx.state.timers.get(key).map(|timer| timer.owner);
    let Some(owner) = owner else {
        let reason =
            format!("Expected to trigger a timer with key '{key}', but no such timer was found");
        return reject(RejectionType::NotFound, reason);
    };
    suspension::check(tx, owner)?;
    trigger::timer(tx, key);
    Ok(Outcome::Done(Response::Event {
        key,
        value_type: ValueType::Timer,
        intent: timer::TRIGGERED,
        value: Bytes::from_static(EMPTY_MAP),
    }))
}

/// A MsgPack record without properties.
const EMPTY_MAP: &[u8] = &[0x80];
