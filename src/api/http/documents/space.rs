//! The room that documents take: of memory and disk together no more than `documents.max_total_size`.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::document::StoreError;
use beegate_model::Millis;

/// The room that documents may take.
#[derive(Debug)]
pub(super) struct Space {
    pub(super) limit: u64,
    used: Mutex<Used>,
}

#[derive(Debug, Default)]
struct Used {
    /// By drafts and by documents in memory.
    taken: u64,
    /// By documents on disk, as last seen: another gateway may share the directory.
    on_disk: u64,
    /// When the next document expires.
    expiry: Option<Millis>,
}

/// What a look through a directory found.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Swept {
    /// Room that the documents take.
    pub(super) room: u64,
    /// When the next of them expires.
    pub(super) expiry: Option<Millis>,
}

impl Space {
    pub(super) fn new(limit: u64) -> Self {
        Self { limit, used: Mutex::default() }
    }

    fn used(&self) -> MutexGuard<'_, Used> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn swept(&self, found: Swept) {
        self.used().on_disk = found.room;
        self.expires(found.expiry);
    }

    /// A document will expire then.
    pub(super) fn expires(&self, at: Option<Millis>) {
        let mut used = self.used();
        used.expiry = [used.expiry, at].into_iter().flatten().min();
    }

    pub(super) fn forget_expiry(&self) {
        self.used().expiry = None;
    }

    pub(super) fn has_expired(&self, now: Millis) -> bool {
        self.used().expiry.is_some_and(|at| at <= now)
    }

    pub(super) fn free_on_disk(&self, bytes: u64) {
        let mut used = self.used();
        used.on_disk = used.on_disk.saturating_sub(bytes);
    }
}

/// Taken room; it is free again when this is dropped.
#[derive(Debug)]
pub(super) struct Room {
    space: Arc<Space>,
    bytes: u64,
}

impl Room {
    /// None yet.
    pub(super) fn new(space: Arc<Space>) -> Self {
        Self { space, bytes: 0 }
    }

    pub(super) fn grow(&mut self, bytes: u64) -> Result<(), StoreError> {
        let mut used = self.space.used();
        if used.taken.saturating_add(used.on_disk).saturating_add(bytes) > self.space.limit {
            return Err(StoreError::Full(self.space.limit));
        }
        used.taken += bytes;
        self.bytes += bytes;
        Ok(())
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The bytes are on disk now, until they are deleted there.
    pub(super) fn keep_on_disk(mut self) {
        let bytes = std::mem::take(&mut self.bytes);
        let mut used = self.space.used();
        used.taken -= bytes;
        used.on_disk += bytes;
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        self.space.used().taken -= self.bytes;
    }
}
