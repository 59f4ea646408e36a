//! Accounts for the space that documents use. Memory and disk together stay within
//! `documents.max_total_size`.

use std::sync::Arc;

use parking_lot::Mutex;

use super::document::StoreError;
use beegate_model::Millis;

/// The store's capacity and its use.
#[derive(Debug)]
pub(super) struct Space {
    pub(super) limit: u64,
    used: Mutex<Used>,
}

#[derive(Debug, Default)]
struct Used {
    /// Bytes reserved by drafts and by documents in memory.
    taken: u64,
    /// Bytes used on disk, as last seen: another gateway may share the directory.
    on_disk: u64,
    /// When the next document expires.
    expiry: Option<Millis>,
}

/// The result of a directory scan.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Swept {
    /// Bytes that the documents use.
    pub(super) reserved: u64,
    /// When the next document expires.
    pub(super) expiry: Option<Millis>,
}

impl Space {
    pub(super) fn new(limit: u64) -> Self {
        Self { limit, used: Mutex::default() }
    }

    pub(super) fn swept(&self, found: Swept) {
        self.used.lock().on_disk = found.reserved;
        self.expires(found.expiry);
    }

    /// Records a document's expiry.
    pub(super) fn expires(&self, at: Option<Millis>) {
        let mut used = self.used.lock();
        used.expiry = [used.expiry, at].into_iter().flatten().min();
    }

    pub(super) fn clear_expiry(&self) {
        self.used.lock().expiry = None;
    }

    pub(super) fn has_expired(&self, now: Millis) -> bool {
        self.used.lock().expiry.is_some_and(|at| at <= now)
    }

    pub(super) fn free_on_disk(&self, bytes: u64) {
        let mut used = self.used.lock();
        used.on_disk = used.on_disk.saturating_sub(bytes);
    }
}

/// Reserved space, released on drop.
#[derive(Debug)]
pub(super) struct Reservation {
    space: Arc<Space>,
    bytes: u64,
}

impl Reservation {
    /// An empty reservation.
    pub(super) fn new(space: Arc<Space>) -> Self {
        Self { space, bytes: 0 }
    }

    pub(super) fn grow(&mut self, bytes: u64) -> Result<(), StoreError> {
        let mut used = self.space.used.lock();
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

    /// Moves the bytes to the disk's account, where they stay until the document is deleted.
    pub(super) fn keep_on_disk(mut self) {
        let bytes = std::mem::take(&mut self.bytes);
        let mut used = self.space.used.lock();
        used.taken -= bytes;
        used.on_disk += bytes;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.space.used.lock().taken -= self.bytes;
    }
}
