//! The short variables of one scope, in one buffer.
//!
//! Most variables are a few bytes long. With their own allocations, they would take several times
//! the memory of their content, for as long as the process instance waits.

use std::cmp::Ordering;

/// The order of variables: shorter names first, as in a JVM broker's documents (recorded:
/// grpc/create-with-result).
pub fn name_order(left: &[u8], right: &[u8]) -> Ordering {
    left.len().cmp(&right.len()).then_with(|| left.cmp(right))
}

/// The place of a variable in the buffer: its name, followed by its value.
#[derive(Clone, Copy, Debug)]
struct Slot {
    start: usize,
    name_len: u32,
    value_len: u32,
}

impl Slot {
    fn len(self) -> usize {
        self.name_len as usize + self.value_len as usize
    }

    fn name(self, buffer: &[u8]) -> &[u8] {
        &buffer[self.start..][..self.name_len as usize]
    }

    fn value(self, buffer: &[u8]) -> &[u8] {
        &buffer[self.start..][self.name_len as usize..self.len()]
    }
}

/// Names and MsgPack values. An update is appended, so its amortized cost does not depend on the
/// size of the other variables.
#[derive(Clone, Debug, Default)]
pub struct Locals {
    buffer: Vec<u8>,
    /// Sorted by [`name_order`].
    slots: Vec<Slot>,
    /// The number of bytes that the slots refer to.
    used: usize,
}

impl Locals {
    /// The number of variables.
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// The size of the variables and their slots.
    pub fn bytes(&self) -> usize {
        self.used + self.slots.len() * size_of::<Slot>()
    }

    /// The value of a variable.
    pub fn get(&self, name: &str) -> Option<&[u8]> {
        Some(self.slots[self.position(name)?].value(&self.buffer))
    }

    /// The names and values, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.slots.iter().map(|slot| {
            let name = str::from_utf8(slot.name(&self.buffer)).expect("copied from a string");
            (name, slot.value(&self.buffer))
        })
    }

    /// Sets variables. For a repeated name, the last value wins.
    pub fn set<'a>(&mut self, entries: impl Iterator<Item = (&'a str, &'a [u8])> + Clone) {
        let size: usize = entries.clone().map(|(name, value)| name.len() + value.len()).sum();
        if size > self.buffer.capacity() - self.buffer.len() {
            self.compact(size + self.used / 8);
        }
        let mut added = Vec::new();
        for (name, value) in entries {
            let slot = self.append(name, value);
            match self.position(name) {
                Some(index) => {
                    self.used = self.used + slot.len() - self.slots[index].len();
                    self.slots[index] = slot;
                }
                None => added.push(slot),
            }
        }
        if !added.is_empty() {
            self.insert(added);
        }
        if self.buffer.len() - self.used > self.used / 4 {
            self.compact(0);
        }
    }

    /// Removes a variable.
    pub fn remove(&mut self, name: &str) {
        if let Some(index) = self.position(name) {
            self.used -= self.slots.remove(index).len();
            self.compact(0);
        }
    }

    fn position(&self, name: &str) -> Option<usize> {
        let order = |slot: &Slot| name_order(slot.name(&self.buffer), name.as_bytes());
        self.slots.binary_search_by(order).ok()
    }

    fn append(&mut self, name: &str, value: &[u8]) -> Slot {
        let len = |bytes: &[u8]| u32::try_from(bytes.len()).expect("documents are far smaller");
        let start = self.buffer.len();
        self.buffer.extend_from_slice(name.as_bytes());
        self.buffer.extend_from_slice(value);
        Slot { start, name_len: len(name.as_bytes()), value_len: len(value) }
    }

    /// Adds the slots of new names.
    fn insert(&mut self, added: Vec<Slot>) {
        let Self { buffer, slots, used } = self;
        slots.reserve_exact(added.len());
        // The sort is stable, so the last value of a repeated name comes first, and stays.
        slots.extend(added.into_iter().rev());
        slots.sort_by(|left, right| name_order(left.name(buffer), right.name(buffer)));
        slots.dedup_by_key(|slot| slot.name(buffer));
        *used = slots.iter().map(|slot| slot.len()).sum();
    }

    /// Drops the replaced values, and leaves room for `spare` more bytes.
    fn compact(&mut self, spare: usize) {
        let old = std::mem::replace(&mut self.buffer, Vec::with_capacity(self.used + spare));
        for slot in &mut self.slots {
            let start = std::mem::replace(&mut slot.start, self.buffer.len());
            self.buffer.extend_from_slice(&old[start..][..slot.len()]);
        }
    }
}

impl PartialEq for Locals {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_has_the_content_of_a_map_and_little_more_memory(
            steps in vec((vec(("[abä]{0,2}", vec(any::<u8>(), 0..60)), 0..6), "[abä]{0,3}"), 1..30),
        ) {
            let mut locals = Locals::default();
            let mut model = BTreeMap::new();
            for (entries, removed) in &steps {
                let entries = entries.iter().map(|(name, value)| (&**name, &**value));
                locals.set(entries.clone());
                model.extend(entries.map(|(name, value)| ((name.len(), name), value)));
                let size: usize = model.iter().map(|((len, _), value)| len + value.len()).sum();
                prop_assert!(locals.buffer.capacity() <= size * 3 / 2);
                prop_assert_eq!(locals.get(removed), model.remove(&(removed.len(), &**removed)));
                locals.remove(removed);
                prop_assert!(locals.iter().eq(model.iter().map(|((_, name), it)| (*name, *it))));
            }
        }
    }

    #[test]
    fn a_counter_does_not_copy_a_large_neighbour_each_time() {
        let mut locals = Locals::default();
        let large = vec![0; 1 << 20];
        locals.set([("large", &large[..])].into_iter());
        let allocated = allocation_counter::measure(|| {
            (0..10_000_u32).for_each(|i| locals.set([("i", &i.to_be_bytes()[..])].into_iter()));
        });
        assert!(allocated.bytes_total < 2 << 20, "{allocated:?}");
    }
}
