//! The in-memory document store. Documents last until the process exits.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use bytes::Bytes;
use parking_lot::Mutex;

use super::document::{Content, Document, DocumentInfo, DocumentKey, StoreError};
use super::space::Reservation;
use beegate_model::Millis;

/// The documents by key.
#[derive(Debug, Default)]
pub(super) struct Memory(Mutex<HashMap<DocumentKey, Stored>>);

#[derive(Debug)]
struct Stored {
    info: DocumentInfo,
    content: Bytes,
}

/// Content whose space stays reserved until its last download has ended, even after a deletion.
struct Reserved {
    content: Bytes,
    _space: Reservation,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.content
    }
}

impl Stored {
    fn expired(&self, now: Millis) -> bool {
        self.info.metadata.expired(now)
    }
}

impl Memory {
    pub(super) fn insert(
        &self,
        info: DocumentInfo,
        content: Bytes,
        reserved: Reservation,
        now: Millis,
    ) -> Result<(), StoreError> {
        let content = Bytes::from_owner(Reserved { content, _space: reserved });
        match self.0.lock().entry(info.key.clone()) {
            Entry::Occupied(old) if !old.get().expired(now) => return Err(StoreError::Exists),
            entry => drop(entry.insert_entry(Stored { info, content })),
        }
        Ok(())
    }

    pub(super) fn read(&self, key: &DocumentKey, now: Millis) -> Result<Document, StoreError> {
        let documents = self.0.lock();
        let found = documents.get(key).filter(|document| !document.expired(now));
        let found = found.ok_or(StoreError::NotFound)?;
        let content = Content::Memory(found.content.clone());
        Ok(Document { info: found.info.clone(), content })
    }

    pub(super) fn delete(&self, key: &DocumentKey, now: Millis) -> Result<(), StoreError> {
        let removed = self.0.lock().remove(key).filter(|document| !document.expired(now));
        removed.map(drop).ok_or(StoreError::NotFound)
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }

    /// Drops expired documents and returns the next expiry.
    pub(super) fn sweep(&self, now: Millis) -> Option<Millis> {
        let mut documents = self.0.lock();
        documents.retain(|_, document| !document.expired(now));
        documents.values().filter_map(|document| document.info.metadata.expires()).min()
    }
}
