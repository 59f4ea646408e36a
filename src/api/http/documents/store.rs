//! The document store.
//!
//! Every document belongs to a tenant, within which its id is unique. It starts as a [`Draft`] that
//! is written chunk by chunk and then committed atomically. Both kinds of store account in one
//! [`Space`], so that neither memory nor disk use exceeds `documents.max_total_size`.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::document::{Document, DocumentInfo, DocumentKey, StoreError, hex};
use super::files::{FileDraft, Files};
use super::memory::Memory;
use super::metadata::Metadata;
use super::space::{Reservation, Space};
use beegate_config::{self as config, DocumentStore};
use beegate_runtime::clock::wall;

/// The bytes charged for a document besides its content, id and metadata.
const OVERHEAD: u64 = 512;

/// The store of this gateway.
#[derive(Debug)]
pub struct Store {
    kind: Kind,
    name: Option<&'static str>,
    space: Arc<Space>,
    document_max: u64,
    /// Held during a sweep for expired documents.
    sweeping: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
enum Kind {
    Memory(Memory),
    Files(Files),
    None,
}

impl Store {
    /// Opens the configured store. A file store's directory is created and scanned. `data` is the
    /// data directory of the embedded broker, whose instances outlive the process.
    pub(in crate::http) fn open(
        config: &config::Documents,
        data: Option<&Path>,
    ) -> io::Result<Self> {
        let space = Arc::new(Space::new(config.max_total_size as u64));
        let kind = match (config.store, data) {
            (DocumentStore::Auto, Some(data)) => Kind::Files(Files::lazy(data.join("documents"))),
            (DocumentStore::Auto | DocumentStore::InMemory, _) => Kind::Memory(Memory::default()),
            (DocumentStore::File, _) => {
                let files = Files::open(Path::new(&config.directory))?;
                files.restrict_permissions();
                Kind::Files(files)
            }
            (DocumentStore::None, _) => Kind::None,
        };
        if let Kind::Files(files) = &kind {
            space.swept(files.sweep(wall())?);
        }
        // Clients name the default store in the same way, with or without a data directory.
        let name = match config.store {
            DocumentStore::Auto | DocumentStore::InMemory => Some("in-memory"),
            DocumentStore::File => Some("file"),
            DocumentStore::None => None,
        };
        let document_max = config.max_document_size as u64;
        let sweeping = tokio::sync::Mutex::new(());
        Ok(Self { kind, name, space, document_max, sweeping })
    }

    /// The `storeId` in requests; `None` without a store.
    pub(super) fn name(&self) -> Option<&'static str> {
        self.name
    }

    /// Whether a `storeId` means this store. References to the documents in a data directory may have
    /// either id.
    pub(super) fn has_id(&self, id: &str) -> bool {
        self.name == Some(id) || (id == "file" && matches!(self.kind, Kind::Files(_)))
    }

    /// Largest document, in bytes.
    pub(super) fn document_max(&self) -> u64 {
        self.document_max
    }

    /// The limit for all documents together, in bytes.
    pub(super) fn total_max(&self) -> u64 {
        self.space.limit
    }

    /// Starts a draft.
    pub(super) async fn begin(&self) -> Result<Draft, StoreError> {
        let reserved = self.reserve(OVERHEAD).await?;
        let body = match &self.kind {
            Kind::Memory(_) => DraftBody::Memory(Vec::new()),
            Kind::Files(files) => DraftBody::File(files.begin().await?),
            Kind::None => return Err(StoreError::None),
        };
        Ok(Draft { body, reserved, size: 0, hash: Sha256::new() })
    }

    /// Reserves space, deleting expired documents first if necessary.
    async fn reserve(&self, bytes: u64) -> Result<Reservation, StoreError> {
        let mut reserved = Reservation::new(Arc::clone(&self.space));
        self.grow(&mut reserved, bytes).await?;
        Ok(reserved)
    }

    async fn grow(&self, reserved: &mut Reservation, bytes: u64) -> Result<(), StoreError> {
        if reserved.grow(bytes).is_ok() {
            return Ok(());
        }
        // A sweep is slow in a large store, so it runs only if something has expired. This also
        // waits for a running sweep, which may free the space.
        self.sweep_if(|| self.space.has_expired(wall())).await?;
        reserved.grow(bytes)
    }

    /// Appends a chunk to a draft.
    pub(super) async fn write(&self, draft: &mut Draft, chunk: Bytes) -> Result<(), StoreError> {
        let size = draft.size + chunk.len() as u64;
        if size > self.document_max {
            return Err(StoreError::TooLarge(self.document_max));
        }
        self.grow(&mut draft.reserved, chunk.len() as u64).await?;
        draft.size = size;
        draft.hash.update(&chunk);
        match &mut draft.body {
            DraftBody::Memory(content) => content.extend_from_slice(&chunk),
            DraftBody::File(file) => file.write(&chunk).await?,
        }
        Ok(())
    }

    /// Stores a draft under a key that is not in use.
    pub(super) async fn commit(
        &self,
        draft: Draft,
        key: DocumentKey,
        metadata: Metadata,
    ) -> Result<DocumentInfo, StoreError> {
        let Draft { body, mut reserved, size, hash, .. } = draft;
        reserved.grow((key.id.len() + metadata.length()) as u64)?;
        let info = DocumentInfo { key, size, hash: hex(&hash.finalize()), metadata };
        match (&self.kind, body) {
            (Kind::Memory(memory), DraftBody::Memory(content)) => {
                memory.insert(info.clone(), content.into(), reserved, wall())?;
            }
            (Kind::Files(files), DraftBody::File(draft)) => {
                files.commit(draft, info.clone(), reserved.bytes(), wall()).await?;
                reserved.keep_on_disk();
            }
            _ => return Err(StoreError::None),
        }
        self.space.expires(info.metadata.expires());
        Ok(info)
    }

    /// Opens a document.
    pub(super) async fn read(&self, key: &DocumentKey) -> Result<Document, StoreError> {
        match &self.kind {
            Kind::Memory(memory) => memory.read(key, wall()),
            Kind::Files(files) => files.read(key, wall()).await,
            Kind::None => Err(StoreError::None),
        }
    }

    /// Deletes a document. Downloads in progress still complete.
    pub(super) async fn delete(&self, key: &DocumentKey) -> Result<(), StoreError> {
        match &self.kind {
            Kind::Memory(memory) => memory.delete(key, wall()),
            Kind::Files(files) => {
                let freed = files.delete(key, wall()).await?;
                self.space.free_on_disk(freed);
                Ok(())
            }
            Kind::None => Err(StoreError::None),
        }
    }

    /// Deletes all documents.
    ///
    /// # Errors
    /// The directory cannot be read or changed.
    pub async fn clear(&self) -> io::Result<()> {
        match &self.kind {
            Kind::Memory(memory) => memory.clear(),
            Kind::Files(files) => {
                let files = files.clone();
                tokio::task::spawn_blocking(move || files.clear()).await??;
            }
            Kind::None => {}
        }
        // This recounts the space on disk.
        self.sweep().await
    }

    /// Deletes expired documents.
    pub(in crate::http) async fn sweep(&self) -> io::Result<()> {
        self.sweep_if(|| true).await
    }

    /// Sweeps if that is still needed once the lock is acquired.
    async fn sweep_if(&self, is_needed: impl Fn() -> bool) -> io::Result<()> {
        let _one_at_a_time = self.sweeping.lock().await;
        if !is_needed() {
            return Ok(());
        }
        // Documents that are stored in the meantime record their own expiry.
        self.space.clear_expiry();
        match &self.kind {
            Kind::Memory(memory) => self.space.expires(memory.sweep(wall())),
            Kind::Files(files) => {
                let files = files.clone();
                let now = wall();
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
    reserved: Reservation,
    size: u64,
    hash: Sha256,
}

#[derive(Debug)]
enum DraftBody {
    Memory(Vec<u8>),
    File(FileDraft),
}

impl Draft {
    /// Completes the content.
    pub(super) async fn finish(&mut self) -> Result<(), StoreError> {
        if let DraftBody::File(file) = &mut self.body {
            file.finish().await?;
        }
        Ok(())
    }
}
