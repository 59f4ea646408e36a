//! The document store: where documents are, and how much room they take.
//!
//! Every document has a tenant, and its id counts within that. It is first a [`Draft`], written piece by
//! piece; storing it under its id is one step that either happens or does not. Both kinds of store count into one [`Space`], so that neither
//! memory nor disk grows past `documents.max_total_size`.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::document::{Document, Identity, Place, StoreError, hex};
use super::files::{FileDraft, Files};
use super::memory::Memory;
use super::metadata::Metadata;
use super::space::{Room, Space};
use beegate_config::{self as config, DocumentStore};
use beegate_model::Millis;
use beegate_runtime::clock::Clock;

/// What a document takes besides its content, id and metadata.
const OVERHEAD: u64 = 512;

/// The store of this gateway.
#[derive(Debug)]
pub(in crate::http) struct Store {
    kind: Kind,
    space: Arc<Space>,
    document_max: u64,
    /// Held while expired documents are looked for.
    sweeping: tokio::sync::Mutex<()>,
    clock: Clock,
}

#[derive(Debug)]
enum Kind {
    Memory(Memory),
    Files(Files),
    None,
}

impl Store {
    /// Opens the configured store; the directory of a file store is created and looked through.
    pub(in crate::http) fn open(config: &config::Documents) -> io::Result<Self> {
        let clock = Clock::system();
        let space = Arc::new(Space::new(config.max_total_size as u64));
        let kind = match config.store {
            DocumentStore::Auto | DocumentStore::InMemory => Kind::Memory(Memory::default()),
            DocumentStore::File => {
                let files = Files::open(Path::new(&config.directory))?;
                files.close();
                space.swept(files.sweep(clock.now())?);
                Kind::Files(files)
            }
            DocumentStore::None => Kind::None,
        };
        let document_max = config.max_document_size as u64;
        Ok(Self { kind, space, document_max, sweeping: tokio::sync::Mutex::new(()), clock })
    }

    /// What requests call it; `None` without a store.
    pub(super) fn name(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Memory(_) => Some("in-memory"),
            Kind::Files(_) => Some("file"),
            Kind::None => None,
        }
    }

    /// Largest document, in bytes.
    pub(super) fn document_max(&self) -> u64 {
        self.document_max
    }

    /// Bytes of all documents together.
    pub(super) fn total_max(&self) -> u64 {
        self.space.limit
    }

    fn now(&self) -> Millis {
        self.clock.now()
    }

    /// Begins a document.
    pub(super) async fn begin(&self) -> Result<Draft, StoreError> {
        let room = self.room(OVERHEAD).await?;
        let body = match &self.kind {
            Kind::Memory(_) => DraftBody::Memory(Vec::new()),
            Kind::Files(files) => DraftBody::File(files.begin().await?),
            Kind::None => return Err(StoreError::None),
        };
        Ok(Draft { body, room, size: 0, hash: Sha256::new() })
    }

    /// Room for this many bytes; what expired makes room first.
    async fn room(&self, bytes: u64) -> Result<Room, StoreError> {
        let mut room = Room::new(Arc::clone(&self.space));
        self.grow(&mut room, bytes).await?;
        Ok(room)
    }

    async fn grow(&self, room: &mut Room, bytes: u64) -> Result<(), StoreError> {
        let grown = room.grow(bytes);
        // Looking for what expired takes long where there are many: only if there is some.
        if grown.is_ok() || !self.space.has_expired(self.now()) {
            return grown;
        }
        self.sweep_if(|| self.space.has_expired(self.now())).await?;
        room.grow(bytes)
    }

    /// Appends a piece to a draft.
    pub(super) async fn write(&self, draft: &mut Draft, piece: Bytes) -> Result<(), StoreError> {
        let size = draft.size + piece.len() as u64;
        if size > self.document_max {
            return Err(StoreError::TooLarge(self.document_max));
        }
        self.grow(&mut draft.room, piece.len() as u64).await?;
        draft.size = size;
        draft.hash.update(&piece);
        match &mut draft.body {
            DraftBody::Memory(content) => content.extend_from_slice(&piece),
            DraftBody::File(file) => file.write(&piece).await?,
        }
        Ok(())
    }

    /// Stores a draft where no other document is.
    pub(super) async fn commit(
        &self,
        draft: Draft,
        place: Place,
        metadata: Metadata,
    ) -> Result<Identity, StoreError> {
        let Draft { body, mut room, size, hash, .. } = draft;
        room.grow((place.id.len() + metadata.length()) as u64)?;
        let identity = Identity { place, size, hash: hex(&hash.finalize()), metadata };
        match (&self.kind, body) {
            (Kind::Memory(memory), DraftBody::Memory(content)) => {
                memory.insert(identity.clone(), content.into(), room, self.now())?;
            }
            (Kind::Files(files), DraftBody::File(draft)) => {
                files.commit(draft, identity.clone(), room.bytes(), self.now()).await?;
                room.keep_on_disk();
            }
            _ => return Err(StoreError::None),
        }
        self.space.expires(identity.metadata.expires());
        Ok(identity)
    }

    /// The document there.
    pub(super) async fn read(&self, place: &Place) -> Result<Document, StoreError> {
        match &self.kind {
            Kind::Memory(memory) => memory.read(place, self.now()),
            Kind::Files(files) => files.read(place, self.now()).await,
            Kind::None => Err(StoreError::None),
        }
    }

    /// Deletes the document there. Who reads it at this moment can read it to its end.
    pub(super) async fn delete(&self, place: &Place) -> Result<(), StoreError> {
        match &self.kind {
            Kind::Memory(memory) => memory.delete(place, self.now()),
            Kind::Files(files) => {
                let freed = files.delete(place, self.now()).await?;
                self.space.free_on_disk(freed);
                Ok(())
            }
            Kind::None => Err(StoreError::None),
        }
    }

    /// Deletes what expired.
    pub(in crate::http) async fn sweep(&self) -> io::Result<()> {
        self.sweep_if(|| true).await
    }

    /// The same if, when it is our turn, there is still something to do.
    async fn sweep_if(&self, is_needed: impl Fn() -> bool) -> io::Result<()> {
        let _one_at_a_time = self.sweeping.lock().await;
        if !is_needed() {
            return Ok(());
        }
        // What is stored meanwhile tells of itself.
        self.space.forget_expiry();
        match &self.kind {
            Kind::Memory(memory) => self.space.expires(memory.sweep(self.now())),
            Kind::Files(files) => {
                let (files, now) = (files.clone(), self.now());
                let blocking = tokio::task::spawn_blocking(move || files.sweep(now));
                self.space.swept(blocking.await.map_err(io::Error::other)??);
            }
            Kind::None => {}
        }
        Ok(())
    }
}

/// A document that is being written.
#[derive(Debug)]
pub(super) struct Draft {
    body: DraftBody,
    room: Room,
    size: u64,
    hash: Sha256,
}

#[derive(Debug)]
enum DraftBody {
    Memory(Vec<u8>),
    File(FileDraft),
}

impl Draft {
    /// Nothing more will be written.
    pub(super) async fn finish(&mut self) -> Result<(), StoreError> {
        if let DraftBody::File(file) = &mut self.body {
            file.finish().await?;
        }
        Ok(())
    }
}
