//! Documents in memory, until the process ends.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use super::document::{Content, Document, Identity, Place, StoreError};
use super::space::Room;
use beegate_model::Millis;

/// The documents.
#[derive(Debug, Default)]
pub(super) struct Memory(Mutex<HashMap<Place, Held>>);

#[derive(Debug)]
struct Held {
    identity: Identity,
    content: Bytes,
    /// Free again when the document is dropped.
    _room: Room,
}

impl Held {
    fn expired(&self, now: Millis) -> bool {
        self.identity.metadata.expired(now)
    }
}

impl Memory {
    fn held(&self) -> MutexGuard<'_, HashMap<Place, Held>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn insert(
        &self,
        identity: Identity,
        content: Bytes,
        room: Room,
        now: Millis,
    ) -> Result<(), StoreError> {
        match self.held().entry(identity.place.clone()) {
            Entry::Occupied(old) if !old.get().expired(now) => return Err(StoreError::Exists),
            entry => drop(entry.insert_entry(Held { identity, content, _room: room })),
        }
        Ok(())
    }

    pub(super) fn read(&self, place: &Place, now: Millis) -> Result<Document, StoreError> {
        let held = self.held();
        let found = held.get(place).filter(|document| !document.expired(now));
        let found = found.ok_or(StoreError::NotFound)?;
        let content = Content::Memory(found.content.clone());
        Ok(Document { identity: found.identity.clone(), content })
    }

    pub(super) fn delete(&self, place: &Place, now: Millis) -> Result<(), StoreError> {
        let removed = self.held().remove(place).filter(|document| !document.expired(now));
        removed.map(drop).ok_or(StoreError::NotFound)
    }

    /// Drops what expired, and says when the next one will.
    pub(super) fn sweep(&self, now: Millis) -> Option<Millis> {
        let mut held = self.held();
        held.retain(|_, document| !document.expired(now));
        held.values().filter_map(|document| document.identity.metadata.expires()).min()
    }
}
