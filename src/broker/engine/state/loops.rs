//! The progress and output collections of multi-instance activities and ad-hoc sub-processes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::variables::Name;
use beegate_model::Key;
use beegate_wire::msgpack::{Reader, Writer};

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
    /// The input collection, as MsgPack values.
    pub items: Arc<[Bytes]>,
    /// When it is over.
    kind: LoopKind,
    /// The number of started inner instances.
    pub begun: usize,
    /// The number of completed inner instances.
    pub completed: usize,
    /// Whether the completion condition was met.
    pub cut: bool,
    collected: Option<(Name, Vec<Bytes>)>,
}

impl Loop {
    /// Whether no more inner instances will start.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.cut
            || match self.kind {
                LoopKind::Items => self.begun == self.items.len(),
                LoopKind::Open => false,
                LoopKind::UntilEmpty => self.begun > 0,
            }
    }

    /// The name and current value of the output collection. It is encoded only on demand, so the
    /// cost of an inner instance does not depend on the length of the list.
    #[must_use]
    pub fn output(&self) -> Option<(&Name, Bytes)> {
        let (name, values) = self.collected.as_ref()?;
        let mut out = Writer::with_capacity(self.output_bytes() + 5);
        out.array(values.len());
        values.iter().for_each(|value| out.raw(value));
        Some((name, out.finish()))
    }

    /// The number of items in the output collection.
    #[must_use]
    pub fn output_len(&self) -> usize {
        self.collected.as_ref().map_or(0, |(_, values)| values.len())
    }

    /// The size of the items in the output collection.
    #[must_use]
    pub fn output_bytes(&self) -> usize {
        self.collected.iter().flat_map(|(_, values)| values).map(Bytes::len).sum()
    }

    /// The name of the output collection.
    #[must_use]
    pub fn output_name(&self) -> Option<&Name> {
        self.collected.as_ref().map(|(name, _)| name)
    }
}

/// All multi-instance activities of a partition, by the key of their body.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Loops {
    by_body: BTreeMap<Key, Loop>,
}

impl Loops {
    /// The loop of this body.
    #[must_use]
    pub fn get(&self, body: Key) -> Option<&Loop> {
        self.by_body.get(&body)
    }

    /// Adds a loop over `items` that collects into the variable `output`.
    pub fn insert(&mut self, body: Key, items: Arc<[Bytes]>, output: Option<Name>) {
        const NIL: Bytes = Bytes::from_static(&[0xc0]);
        let collected = output.map(|name| (name, vec![NIL; items.len()]));
        let kind = LoopKind::Items;
        let new = Loop { items, kind, begun: 0, completed: 0, cut: false, collected };
        self.by_body.insert(body, new);
    }

    /// Adds an ad-hoc sub-process that collects into the variable `output`.
    pub fn insert_ad_hoc(&mut self, key: Key, output: Option<Name>, ends_when_empty: bool) {
        let kind = if ends_when_empty { LoopKind::UntilEmpty } else { LoopKind::Open };
        let collected = output.map(|name| (name, Vec::new()));
        let items = Arc::from([]);
        let new = Loop { items, kind, begun: 0, completed: 0, cut: false, collected };
        self.by_body.insert(key, new);
    }

    /// All loops, by the key of their body.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &Loop)> {
        self.by_body.iter().map(|(body, found)| (*body, found))
    }

    /// Restores a loop from a snapshot.
    pub fn restore(&mut self, body: Key, found: Loop) {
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
        let found = self.by_body.get_mut(&body).and_then(|found| found.collected.as_mut());
        let Some((_, values)) = found.filter(|(known, _)| known == name) else { return false };
        let mut input = Reader::new(value);
        let items = input.array().and_then(|len| (0..len).map(|_| input.raw()).collect());
        match items {
            Ok(items) => *values = items,
            Err(_) => return false,
        }
        true
    }

    /// Sets an output element, or appends it if `index` is past the end.
    pub fn collect(&mut self, body: Key, index: usize, value: Bytes) {
        self.update(body, |found| {
            let Some((_, values)) = &mut found.collected else { return };
            match values.get_mut(index) {
                Some(slot) => *slot = value,
                None => values.push(value),
            }
        });
    }

    /// Removes a loop.
    pub fn remove(&mut self, body: Key) {
        self.by_body.remove(&body);
    }
}
