//! Variables: names and MsgPack values, by scope.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::locals::{Locals, name_order};
use beegate_model::Key;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::Document;

/// A variable's name. Shorter names sort first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name(pub Box<str>);

impl Ord for Name {
    fn cmp(&self, other: &Self) -> Ordering {
        name_order(self.0.as_bytes(), other.0.as_bytes())
    }
}

impl PartialOrd for Name {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl AsRef<str> for Name {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

/// Names and values of a document.
pub type Entries = Vec<(Name, Bytes)>;

/// Splits a document into its entries. For a repeated name, the last value wins.
///
/// # Errors
/// It is not a MsgPack map with string keys.
pub fn entries(document: &Document) -> Result<Entries, DecodeError> {
    if document.is_empty() {
        return Ok(Vec::new());
    }
    // One copy for all values: a view would keep the network buffer of the command alive.
    let bytes = Bytes::copy_from_slice(document.as_msgpack());
    let mut input = Reader::new(&bytes);
    let mut entries = Vec::new();
    for _ in 0..input.map()? {
        let name = Name(input.str()?.into());
        entries.push((name, input.raw()?));
    }
    Ok(entries)
}

/// Builds a document with the header width that a JVM broker's engine uses (command-api §2.1).
#[must_use]
pub fn document(
    entries: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<[u8]>)>,
) -> Document {
    let mut body = beegate_wire::msgpack::Writer::with_capacity(128);
    body.raw(&[0xdf, 0, 0, 0, 0]);
    let mut count: u32 = 0;
    for (name, value) in entries {
        body.str(name.as_ref());
        body.raw(value.as_ref());
        count += 1;
    }
    let mut bytes = Vec::from(body.finish());
    bytes[1..5].copy_from_slice(&count.to_be_bytes());
    Document::from_msgpack(bytes.into()).expect("begins with a map header")
}

/// The variables of all scopes of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Variables {
    by_scope: BTreeMap<Key, Locals>,
    count: usize,
}

impl Variables {
    /// The local variables of a scope.
    pub fn local(&self, scope: Key) -> impl Iterator<Item = (&str, &[u8])> {
        self.by_scope.get(&scope).into_iter().flat_map(Locals::iter)
    }

    /// A copy of the local variables of a scope.
    #[must_use]
    pub fn local_entries(&self, scope: Key) -> Entries {
        let copy = |(name, value): (&str, _)| (Name(name.into()), Bytes::copy_from_slice(value));
        self.local(scope).map(copy).collect()
    }

    /// A local variable of a scope.
    #[must_use]
    pub fn get(&self, scope: Key, name: &Name) -> Option<&[u8]> {
        self.by_scope.get(&scope)?.get(&name.0)
    }

    /// The scopes that have variables.
    pub fn scopes(&self) -> impl Iterator<Item = Key> {
        self.by_scope.keys().copied()
    }

    /// The number of variables.
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// Sets variables of a scope.
    pub fn set(&mut self, scope: Key, entries: &Entries) {
        if !entries.is_empty() {
            let variables = self.by_scope.entry(scope).or_default();
            let before = variables.len();
            variables.set(entries.iter().map(|(name, value)| (&*name.0, &**value)));
            self.count += variables.len() - before;
        }
    }

    /// Removes a local variable of a scope.
    pub fn remove(&mut self, scope: Key, name: &Name) {
        let Some(variables) = self.by_scope.get_mut(&scope) else { return };
        let before = variables.len();
        variables.remove(&name.0);
        self.count -= before - variables.len();
        if variables.len() == 0 {
            self.by_scope.remove(&scope);
        }
    }

    /// Removes the variables of a scope.
    pub fn remove_scope(&mut self, scope: Key) {
        self.count -= self.by_scope.remove(&scope).map_or(0, |variables| variables.len());
    }
}
