//! The progress and output collections of multi-instance activities and ad-hoc sub-processes.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::shared::SharedValues;
use super::variables::{Name, list};
use beegate_model::Key;
use beegate_wire::msgpack::Reader;

/// When a loop is over, unless its completion condition ends it early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum LoopKind {
    /// When every item has had its instance.
    Items,
    /// Never: an ad-hoc sub-process with a completion condition.
    Open,
    /// When the activated elements have ended: an ad-hoc sub-process without a completion
    /// condition.
    UntilEmpty,
}

/// The progress of a multi-instance activity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Loop {
    /// The input collection, as a MsgPack list. It is shared with the loops over an equal one.
    #[serde(with = "super::stored_values::value")]
    items: Bytes,
    /// When it is over.
    kind: LoopKind,
    /// The number of started inner instances.
    pub begun: usize,
    /// The number of completed inner instances.
    pub completed: usize,
    /// Whether the completion condition was met.
    pub cut: bool,
    collected: Option<(Name, Vec<Bytes>)>,
    /// Where each item of the input collection starts.
    #[serde(skip)]
    starts: Vec<usize>,
    /// The size of the items of the output collection.
    #[serde(skip)]
    output_bytes: usize,
}

impl Loop {
    fn new(items: Bytes, kind: LoopKind, output: Option<Name>) -> Self {
        const NIL: Bytes = Bytes::from_static(&[0xc0]);
        let len = Reader::new(&items).array().unwrap_or_default();
        let collected = output.map(|name| (name, vec![NIL; len]));
        Self {
            items,
            kind,
            begun: 0,
            completed: 0,
            cut: false,
            collected,
            starts: Vec::new(),
            output_bytes: 0,
        }
    }

    /// An item of the input collection.
    pub fn item(&self, index: usize) -> Option<Bytes> {
        let end = self.starts.get(index + 1).copied().unwrap_or(self.items.len());
        Some(self.items.slice(*self.starts.get(index)?..end))
    }

    /// Whether no more inner instances will start.
    pub fn is_over(&self) -> bool {
        self.cut
            || match self.kind {
                LoopKind::Items => self.begun == self.starts.len(),
                LoopKind::Open => false,
                LoopKind::UntilEmpty => self.begun > 0,
            }
    }

    /// The name and current value of the output collection. It is encoded only on demand, so the
    /// cost of an inner instance does not depend on the length of the list.
    pub fn output(&self) -> Option<(&Name, Bytes)> {
        let (name, values) = self.collected.as_ref()?;
        Some((name, list(values)))
    }

    /// The items of the output collection.
    pub fn output_items(&self) -> &[Bytes] {
        self.collected.as_ref().map_or(&[], |(_, values)| values)
    }

    /// The number of items in the output collection.
    pub fn output_len(&self) -> usize {
        self.output_items().len()
    }

    /// The size of the items of the output collection.
    pub const fn output_bytes(&self) -> usize {
        self.output_bytes
    }

    /// Its memory without the input collection.
    fn bytes(&self) -> usize {
        let output = self.collected.iter().flat_map(|(_, values)| values);
        size_of_val(&*self.starts) + output.map(size).sum::<usize>()
    }

    /// The name of the output collection.
    pub fn output_name(&self) -> Option<&Name> {
        self.collected.as_ref().map(|(name, _)| name)
    }
}

/// Where the items of a MsgPack list start. The engine has encoded it, so it is readable.
fn starts(list: &Bytes) -> Vec<usize> {
    let mut input = Reader::new(list);
    let mut starts = vec![0; input.array().unwrap_or_default()];
    for start in &mut starts {
        *start = input.position();
        input.skip().expect("a list of the engine");
    }
    starts
}

/// The memory of an item.
fn size(item: &Bytes) -> usize {
    item.len() + size_of::<Bytes>()
}

/// All multi-instance activities of a partition, by the key of their body.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Loops {
    by_body: BTreeMap<Key, Loop>,
    inputs: SharedValues,
    bytes: usize,
}

impl Loops {
    /// The loop of this body.
    pub fn get(&self, body: Key) -> Option<&Loop> {
        self.by_body.get(&body)
    }

    /// The memory of their input and output collections.
    pub fn bytes(&self) -> usize {
        self.bytes + self.inputs.bytes()
    }

    /// The equal input collection of a running loop, if there is one.
    pub fn shared_input(&self, items: &Bytes) -> Option<&Bytes> {
        self.inputs.get(items)
    }

    /// Adds a loop over `items` that collects into the variable `output`.
    pub fn insert(&mut self, body: Key, items: Bytes, output: Option<Name>) {
        self.restore(body, Loop::new(items, LoopKind::Items, output));
    }

    /// Adds an ad-hoc sub-process that collects into the variable `output`.
    pub fn insert_ad_hoc(&mut self, key: Key, output: Option<Name>, ends_when_empty: bool) {
        let kind = if ends_when_empty { LoopKind::UntilEmpty } else { LoopKind::Open };
        self.restore(key, Loop::new(list(&[]), kind, output));
    }

    /// All loops, by the key of their body.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &Loop)> {
        self.by_body.iter().map(|(body, found)| (*body, found))
    }

    /// Adds a loop as it is, such as one of a snapshot.
    pub fn restore(&mut self, body: Key, mut found: Loop) {
        self.remove(body);
        found.items = self.inputs.acquire(&found.items);
        found.starts = starts(&found.items);
        found.output_bytes = found.output_items().iter().map(Bytes::len).sum();
        self.bytes += found.bytes();
        self.by_body.insert(body, found);
    }

    /// Changes a loop. An unknown key is ignored.
    pub fn update(&mut self, body: Key, change: impl FnOnce(&mut Loop)) {
        if let Some(found) = self.by_body.get_mut(&body) {
            change(found);
        }
    }

    /// Replaces the output collection if `name` is its name and `value` is a list, and returns
    /// whether it did. A called process may return its copy of the collection.
    pub fn replace_output(&mut self, body: Key, name: &Name, value: &Bytes) -> bool {
        let Some(found) = self.by_body.get_mut(&body) else { return false };
        let collected = found.collected.as_mut().filter(|(known, _)| known == name);
        let Some((_, values)) = collected else { return false };
        let mut input = Reader::new(value);
        let items = input.array().and_then(|len| (0..len).map(|_| input.raw()).collect());
        let Ok(items) = items else { return false };
        self.bytes -= values.iter().map(size).sum::<usize>();
        *values = items;
        found.output_bytes = values.iter().map(Bytes::len).sum();
        self.bytes += values.iter().map(size).sum::<usize>();
        true
    }

    /// Sets an output element, or appends it if `index` is past the end.
    pub fn collect(&mut self, body: Key, index: usize, value: Bytes) {
        let Some(found) = self.by_body.get_mut(&body) else { return };
        let Some((_, values)) = &mut found.collected else { return };
        found.output_bytes += value.len();
        found.output_bytes -= values.get(index).map_or(0, Bytes::len);
        self.bytes += size(&value);
        match values.get_mut(index) {
            Some(slot) => self.bytes -= size(&std::mem::replace(slot, value)),
            None => values.push(value),
        }
    }

    /// Removes a loop.
    pub fn remove(&mut self, body: Key) {
        let Some(found) = self.by_body.remove(&body) else { return };
        self.bytes -= found.bytes();
        self.inputs.release(found.items);
    }
}
