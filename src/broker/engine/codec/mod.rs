//! The encoding of logs, snapshots and partition messages, and recovery from them.
//!
//! Everything is MsgPack through serde: variants by name, structs as arrays of their fields. A
//! later release may add variants, and trailing fields with a default. It must not remove or
//! reorder fields, and a renamed variant needs `#[serde(rename)]`. A definition is written in full
//! where it is added, and by key elsewhere. A long variable is written once, and by number later.

use serde::de::DeserializeOwned;

use crate::engine::Engine;
use crate::state::{
    Entity, EventBatch, KnownDefinitions, PartitionMessage, ReadValues, WrittenValues,
    with_definitions,
};

/// The size of the values that the log remembers for later events to refer to. They stay in memory.
const REMEMBERED_BYTES: usize = 8 << 20;

/// An encoding or decoding error.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// Encoding failed.
    #[error("cannot encode events: {0}")]
    Write(#[from] rmp_serde::encode::Error),
    /// Decoding failed.
    #[error("cannot decode events: {0}")]
    Read(#[from] rmp_serde::decode::Error),
    /// Bytes follow the last value.
    #[error("cannot decode events: {0} bytes too many")]
    Trailing(usize),
}

/// Decodes the first value, and advances `bytes` past it.
fn read_next<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, CodecError> {
    Ok(rmp_serde::from_read(bytes)?)
}

/// Decodes a value that spans all of `bytes`.
fn read_all<T: DeserializeOwned>(mut bytes: &[u8]) -> Result<T, CodecError> {
    let value = read_next(&mut bytes)?;
    if bytes.is_empty() { Ok(value) } else { Err(CodecError::Trailing(bytes.len())) }
}

/// Encodes events that refer to no value of earlier ones.
///
/// # Errors
/// A value has no MsgPack representation.
pub fn write(history: &[EventBatch]) -> Result<Vec<u8>, CodecError> {
    Ok(WrittenValues::default().with(|| rmp_serde::to_vec(history))?)
}

impl Engine {
    /// Takes the events since the last call and encodes them; empty if there are none. They can be
    /// read only after all others since the last snapshot.
    ///
    /// # Errors
    /// A value has no MsgPack representation.
    pub fn encode_history(&mut self) -> Result<Vec<u8>, CodecError> {
        let history = self.take_history();
        if history.is_empty() {
            return Ok(Vec::new());
        }
        let bytes = self.logged.with(|| rmp_serde::to_vec(&history));
        if self.logged.bytes() > REMEMBERED_BYTES {
            self.logged = WrittenValues::default();
        }
        Ok(bytes?)
    }

    /// Encodes the whole state, for [`Restoration::snapshot`].
    ///
    /// # Errors
    /// A value has no MsgPack representation.
    pub fn snapshot(&mut self) -> Result<Vec<u8>, CodecError> {
        // Later events follow either this snapshot or, if it is abandoned, the earlier events. So
        // they must refer to the values of neither.
        self.logged = WrittenValues::default();
        let mut bytes = Vec::new();
        let write = |entity| rmp_serde::encode::write(&mut bytes, &entity);
        WrittenValues::default().with(|| self.state.entities().try_for_each(write))?;
        Ok(bytes)
    }
}

/// Restores an engine from an optional snapshot and the events after it.
#[derive(Debug)]
pub struct Restoration {
    engine: Engine,
    definitions: KnownDefinitions,
    values: ReadValues,
}

impl Restoration {
    /// Starts with an engine that has an empty state.
    pub fn new(engine: Engine) -> Self {
        Self { engine, definitions: KnownDefinitions::new(), values: ReadValues::default() }
    }

    /// Loads the output of [`Engine::snapshot`].
    ///
    /// # Errors
    /// The bytes are not a snapshot.
    pub fn snapshot(&mut self, bytes: &[u8]) -> Result<(), CodecError> {
        let Self { engine, definitions, .. } = self;
        let restore = || {
            let mut rest = bytes;
            while !rest.is_empty() {
                engine.state.restore(read_next::<Entity>(&mut rest)?);
            }
            Ok(())
        };
        ReadValues::default().with(|| with_definitions(definitions, restore))
    }

    /// Replays the output of [`Engine::encode_history`] or [`write()`].
    ///
    /// # Errors
    /// The bytes are malformed, or refer to a definition that was never added.
    pub fn history(&mut self, bytes: &[u8]) -> Result<(), CodecError> {
        let Self { engine, definitions, values } = self;
        let history: Vec<EventBatch> =
            values.with(|| with_definitions(definitions, || read_all(bytes)))?;
        history.into_iter().for_each(|batch| engine.replay(batch));
        Ok(())
    }

    /// Returns the restored engine.
    pub fn finish(self) -> Engine {
        self.engine
    }
}

impl PartitionMessage {
    /// Encodes the message for a partition in another process of the same release.
    ///
    /// # Errors
    /// A value has no MsgPack representation.
    pub fn to_bytes(&self) -> Result<Vec<u8>, CodecError> {
        Ok(rmp_serde::to_vec(self)?)
    }

    /// Decodes a message.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, CodecError> {
        with_definitions(&mut KnownDefinitions::new(), || read_all(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_trailing_field_gets_its_default() {
        #[derive(Debug, PartialEq, serde::Deserialize)]
        struct Newer(u8, #[serde(default)] u8);
        assert_eq!(read_all::<Newer>(&[0x91, 1]).expect("decodes"), Newer(1, 0));
    }

    #[test]
    fn nothing_stored_is_ignored() {
        #[derive(Debug, serde::Deserialize)]
        struct Older {
            _first: u8,
        }
        assert!(read_all::<Older>(&[0x91, 1]).is_ok());
        for damaged in [&[0x92, 1, 2][..], &[0x91, 1, 2], &[0x91]] {
            assert!(read_all::<Older>(damaged).is_err(), "{damaged:?}");
        }
    }
}
