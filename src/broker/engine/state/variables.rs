//! Variables: names and MsgPack values, by scope.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use beegate_model::Key;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::Document;

/// A variable's name. Shorter names sort first, as in a JVM broker's documents (recorded:
/// grpc/create-with-result).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name(pub Box<str>);

impl Ord for Name {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.len().cmp(&other.0.len()).then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for Name {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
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
pub fn document<'a>(entries: impl IntoIterator<Item = (&'a Name, &'a Bytes)>) -> Document {
    let mut body = beegate_wire::msgpack::Writer::with_capacity(128);
    body.raw(&[0xdf, 0, 0, 0, 0]);
    let mut count: u32 = 0;
    for (name, value) in entries {
        body.str(&name.0);
        body.raw(value);
        count += 1;
    }
    let mut bytes = Vec::from(body.finish());
    bytes[1..5].copy_from_slice(&count.to_be_bytes());
    Document::from_msgpack(bytes.into()).expect("begins with a map header")
}

/// The variables of all scopes of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Variables {
    by_scope: BTreeMap<Key, BTreeMap<Name, Bytes>>,
    count: usize,
}

impl Variables {
    /// The local variables of a scope.
    pub fn local(&self, scope: Key) -> impl Iterator<Item = (&Name, &Bytes)> {
        self.by_scope.get(&scope).into_iter().flatten()
    }

    /// A local variable of a scope.
    #[must_use]
    pub fn get(&self, scope: Key, name: &Name) -> Option<&Bytes> {
        self.by_scope.get(&scope)?.get(name)
    }

    /// The variables of every scope.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &BTreeMap<Name, Bytes>)> {
        self.by_scope.iter().map(|(scope, variables)| (*scope, variables))
    }

    /// The number of variables.
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// Sets variables of a scope.
    pub fn set(&mut self, scope: Key, entries: Entries) {
        if !entries.is_empty() {
            let variables = self.by_scope.entry(scope).or_default();
            let before = variables.len();
            variables.extend(entries);
            self.count += variables.len() - before;
        }
    }

    /// Removes a local variable of a scope.
    pub fn remove(&mut self, scope: Key, name: &Name) {
        let Some(variables) = self.by_scope.get_mut(&scope) else { return };
        self.count -= usize::from(variables.remove(name).is_some());
        if variables.is_empty() {
            self.by_scope.remove(&scope);
        }
    }

    /// Removes the variables of a scope.
    pub fn remove_scope(&mut self, scope: Key) {
        self.count -= self.by_scope.remove(&scope).map_or(0, |variables| variables.len());
    }
}
