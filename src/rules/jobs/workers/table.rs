//! A bounded table of things that clients name.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use beegate_model::Millis;

/// Maximum number of workers, or of job types, with their own series of a metric.
pub const SERIES_MAX: usize = 200;

/// The id of the row with this name.
pub(super) fn id(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

#[derive(Debug)]
pub(super) struct Row<T> {
    first_seen: Millis,
    pub(super) last_seen: Millis,
    pub(super) value: T,
}

/// Rows by the hash of their name.
#[derive(Debug)]
pub(super) struct Table<T>(pub(super) BTreeMap<u64, Row<T>>);

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Table<T> {
    /// Records that `id` was seen, and returns its value.
    pub(super) fn touch(&mut self, id: u64, at: Millis, new: impl FnOnce() -> T) -> &mut T {
        let new = || Row { first_seen: at, last_seen: at, value: new() };
        let row = self.0.entry(id).or_insert_with(new);
        row.last_seen = row.last_seen.max(at);
        &mut row.value
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.values_mut().map(|row| &mut row.value)
    }

    /// Drops the rows last seen before `cutoff`, and then the least recently seen ones above
    /// `limit`. Among equals the older row stays, so that a flood of new names displaces no
    /// connected worker. Returns whether the limit was exceeded.
    pub(super) fn trim(&mut self, cutoff: Millis, limit: usize) -> bool {
        self.0.retain(|_, row| row.last_seen >= cutoff);
        if self.0.len() <= limit {
            return false;
        }
        let rank = |(id, row): (&u64, &Row<T>)| (Reverse(row.last_seen), row.first_seen, *id);
        let mut ranked: Vec<_> = self.0.iter().map(rank).collect();
        ranked.sort_unstable();
        for (.., id) in ranked.iter().skip(limit) {
            self.0.remove(id);
        }
        true
    }
}
