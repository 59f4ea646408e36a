//! Message helpers that correlation and element behaviours share.

use crate::execution::transaction::Transaction;
use crate::state::Event;
use beegate_model::{Key, PartitionId};

/// The partition that holds the subscriptions of a correlation key (command-api §3.3).
pub fn partition_of_correlation_key(key: &str, partitions: u16) -> PartitionId {
    let hash = key
        .bytes()
        .fold(0_i32, |hash, byte| hash.wrapping_mul(31).wrapping_add(i32::from(byte as i8)));
    let remainder = hash % i32::from(partitions.max(1));
    PartitionId(remainder.unsigned_abs() as u16 + 1)
}

/// Removes an unbuffered message once all its correlations are settled.
pub fn settle(tx: &mut Transaction<'_>, key: Key) {
    let message = tx.state.messages.get(key);
    if message.is_some_and(|message| message.expires.is_none() && message.pending == 0) {
        tx.emit(Event::MessageExpired { key });
    }
}
