//! Serialization of variables: a long value is written once, and by number after that.
//!
//! A value is stored as its bytes, as `[number, bytes]`, or as the number alone. A number may be
//! assigned again, so a writer can discard its values at any time without notifying the reader.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

use bytes::Bytes;
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::shared::{ByContent, is_long};
use super::variables::{Entries, Name, list};
use beegate_wire::record::Document;

/// The long values that were written, with their numbers.
#[derive(Debug, Default)]
pub struct WrittenValues {
    numbers: BTreeMap<ByContent, u64>,
    bytes: usize,
}

/// The long values that were read, by number.
#[derive(Debug, Default)]
pub struct ReadValues(BTreeMap<u64, Bytes>);

thread_local! {
    // serde cannot pass a context down.
    static WRITTEN: RefCell<Option<WrittenValues>> = const { RefCell::new(None) };
    static READ: RefCell<ReadValues> = const { RefCell::new(ReadValues(BTreeMap::new())) };
}

impl WrittenValues {
    /// The size of the values.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Runs `encode`, which refers to these values and adds those that it writes.
    pub fn with<T>(&mut self, encode: impl FnOnce() -> T) -> T {
        WRITTEN.set(Some(std::mem::take(self)));
        let encoded = encode();
        *self = WRITTEN.take().unwrap_or_default();
        encoded
    }

    /// The number of a value, and whether it is new.
    fn number(&mut self, value: &Bytes) -> (u64, bool) {
        let next = self.numbers.len() as u64;
        match self.numbers.entry(ByContent(value.clone())) {
            Entry::Occupied(known) => (*known.get(), false),
            Entry::Vacant(place) => {
                self.bytes += value.len();
                (*place.insert(next), true)
            }
        }
    }
}

impl ReadValues {
    /// Runs `decode`, which refers to these values and adds those that it reads.
    pub fn with<T>(&mut self, decode: impl FnOnce() -> T) -> T {
        READ.with_borrow_mut(|read| std::mem::swap(read, self));
        let decoded = decode();
        READ.with_borrow_mut(|read| std::mem::swap(read, self));
        decoded
    }
}

/// Writes variables.
pub fn serialize<S: Serializer>(entries: &Entries, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(entries.iter().map(|(name, value)| (name, Stored(value))))
}

/// Reads variables.
///
/// # Errors
/// A number has no value.
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Entries, D::Error> {
    let stored = Vec::<(Name, Stored<Bytes>)>::deserialize(from)?;
    Ok(stored.into_iter().map(|(name, Stored(value))| (name, value)).collect())
}

/// Serializes a single value.
pub mod value {
    use crate::state::stored_values::*;

    /// Writes the value.
    pub fn serialize<S: Serializer>(value: &Bytes, to: S) -> Result<S::Ok, S::Error> {
        Stored(value).serialize(to)
    }

    /// Reads the value.
    ///
    /// # Errors
    /// Its number has no value.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
        from.deserialize_any(AnyForm)
    }
}

/// Serializes the variables of a message or a signal as a single value.
pub mod document {
    use crate::state::stored_values::*;

    /// Writes the document.
    pub fn serialize<S: Serializer>(document: &Document, to: S) -> Result<S::Ok, S::Error> {
        value::serialize(document.as_msgpack(), to)
    }

    /// Reads the document.
    ///
    /// # Errors
    /// Its number has no value, or that is not a map.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Document, D::Error> {
        Document::from_msgpack(value::deserialize(from)?).map_err(de::Error::custom)
    }
}

/// A value in one of its three forms.
struct Stored<T>(T);

impl Serialize for Stored<&Bytes> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Self(value) = self;
        let number = || WRITTEN.with_borrow_mut(|written| Some(written.as_mut()?.number(value)));
        match is_long(value).then(number).flatten() {
            None => value.serialize(to),
            Some((number, true)) => (number, value).serialize(to),
            Some((number, false)) => number.serialize(to),
        }
    }
}

impl<'de> Deserialize<'de> for Stored<Bytes> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        value::deserialize(from).map(Self)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Sequence {
    Numbered(u64, Bytes),
    /// Earlier releases stored an input collection item by item.
    Items(Vec<Bytes>),
}

struct AnyForm;

impl<'de> Visitor<'de> for AnyForm {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value, its number, or both")
    }

    fn visit_bytes<E: de::Error>(self, value: &[u8]) -> Result<Bytes, E> {
        Ok(Bytes::copy_from_slice(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, parts: A) -> Result<Bytes, A::Error> {
        Ok(match Sequence::deserialize(de::value::SeqAccessDeserializer::new(parts))? {
            Sequence::Numbered(number, value) => {
                READ.with_borrow_mut(|read| read.0.insert(number, value.clone()));
                value
            }
            Sequence::Items(items) => list(&items),
        })
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Bytes, E> {
        let known = READ.with_borrow(|read| read.0.get(&number).cloned());
        known.ok_or_else(|| E::custom(format!("no value has the number {number}")))
    }
}
