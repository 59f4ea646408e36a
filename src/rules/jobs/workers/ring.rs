//! A bounded queue of ended attempts, with an index by process instance.
//!
//! Each entry links to the previous one in its bucket of the index, by its number. A link to a
//! discarded entry ends the chain, so discarding needs no change to the index.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use smol_str::SmolStr;

use super::observations::Worker;
use super::record::Marks;
use beegate_model::{Key, Millis};
use beegate_rest_model::attempts::AttemptOutcome;

/// Maximum memory of the names. Clients choose them, so each entry may have its own.
const NAME_BYTES_MAX: usize = 7 << 20;
/// The memory of [`Names`] besides its text: its allocations, and its place in a half-empty tree.
const NAME_OVERHEAD: usize = 480;
const BUCKETS_MAX: usize = 1 << 20;

/// What all attempts of one worker at one element share.
#[derive(Debug)]
pub(super) struct Names {
    pub(super) worker: Arc<Worker>,
    pub(super) element: SmolStr,
}

impl Names {
    fn bytes(&self) -> usize {
        let Worker { job_type, name, .. } = &*self.worker;
        let text = [&job_type.job_type, &job_type.physical_tenant, name].map(String::capacity);
        NAME_OVERHEAD + text.iter().sum::<usize>() + self.element.len()
    }
}

/// An attempt without its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) instance: Key,
    pub(super) element_instance: Key,
    pub(super) job: Key,
    pub(super) start: Millis,
    pub(super) end: Millis,
    pub(super) outcome: AttemptOutcome,
    pub(super) marks: Marks,
}

#[derive(Debug)]
struct Entry {
    span: Span,
    names: Arc<Names>,
    previous: u64,
}

#[derive(Debug)]
pub(super) struct Ring {
    capacity: usize,
    entries: VecDeque<Entry>,
    /// The number of the oldest entry. No entry has the number 0.
    first: u64,
    /// The number of the newest entry in each bucket.
    buckets: Vec<u64>,
    /// By the worker's id and the element.
    names: BTreeMap<(u64, SmolStr), Arc<Names>>,
    name_bytes: usize,
    /// No discarded attempt began at this time or later.
    complete_since: Millis,
}

impl Ring {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            capacity,
            entries: VecDeque::new(),
            first: 1,
            buckets: vec![0; capacity.clamp(1, BUCKETS_MAX)],
            names: BTreeMap::new(),
            name_bytes: 0,
            complete_since: Millis(0),
        }
    }

    pub(super) fn complete_since(&self) -> Millis {
        self.complete_since
    }

    /// Brokers choose the keys, so multiplicative hashing is safe.
    fn bucket(&self, instance: Key) -> usize {
        let hash = instance.0.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        hash as usize % self.buckets.len()
    }

    fn index(&self, number: u64) -> Option<usize> {
        number.checked_sub(self.first)?.try_into().ok()
    }

    /// Adds an attempt, discards the oldest ones beyond the limits, and returns its number.
    pub(super) fn push(&mut self, span: Span, worker: &Arc<Worker>, element: SmolStr) -> u64 {
        let names = self.names.entry((worker.id, element)).or_insert_with_key(|(_, element)| {
            let names = Names { worker: Arc::clone(worker), element: element.clone() };
            self.name_bytes += names.bytes();
            Arc::new(names)
        });
        let names = Arc::clone(names);
        let length = self.entries.len();
        if length == self.entries.capacity() {
            // Doubling alone could reserve nearly twice the limit.
            self.entries.reserve_exact(length.min(self.capacity - length) + 1);
        }
        let number = self.first + length as u64;
        let bucket = self.bucket(span.instance);
        let previous = std::mem::replace(&mut self.buckets[bucket], number);
        self.entries.push_back(Entry { span, names, previous });
        while self.entries.len() > self.capacity || self.name_bytes > NAME_BYTES_MAX {
            self.discard_oldest();
        }
        number
    }

    fn discard_oldest(&mut self) {
        let Entry { span, names, .. } = self.entries.pop_front().expect("names have entries");
        self.first += 1;
        self.complete_since = self.complete_since.max(span.start + Millis(1));
        // Only this entry and the table have them.
        if Arc::strong_count(&names) == 2 {
            self.name_bytes -= names.bytes();
            self.names.remove(&(names.worker.id, names.element.clone()));
        }
    }

    /// The attempt with this number, unless it has been discarded.
    pub(super) fn get_mut(&mut self, number: u64) -> Option<(&mut Span, &Names)> {
        let index = self.index(number)?;
        self.entries.get_mut(index).map(|entry| (&mut entry.span, &*entry.names))
    }

    /// The attempts of an instance, the last to be added first.
    pub(super) fn of(&self, instance: Key) -> impl Iterator<Item = (&Span, &Names)> {
        let entry = |number| self.entries.get(self.index(number)?);
        let newest = entry(self.buckets[self.bucket(instance)]);
        std::iter::successors(newest, move |later| entry(later.previous))
            .filter(move |entry| entry.span.instance == instance)
            .map(|entry| (&entry.span, &*entry.names))
    }
}
