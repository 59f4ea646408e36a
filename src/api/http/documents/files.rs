//! The file document store.
//!
//! A document is a directory with two files, `content` and `metadata.json`. Its name is the SHA-256
//! of the id, so that no id can point outside the store; for tenants other than the default one,
//! the tenant's hash follows. Only the gateway's user can read it. A document is written to a
//! temporary directory and renamed when complete. The rename fails if the document exists, even if
//! another gateway stored it.

use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::document::{Content, Document, DocumentInfo, DocumentKey, StoreError, hex};
use super::metadata::Metadata;
use super::space::Swept;
use beegate_model::{DEFAULT_TENANT, Millis, event};
use beegate_runtime::os;

const CONTENT: &str = "content";
const METADATA: &str = "metadata.json";
/// The prefix of directories that are being written or deleted.
const TEMPORARY: &str = ".tmp-";
/// A temporary directory of this age is abandoned. No upload takes half as long.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);
/// Larger than any metadata that is written.
const METADATA_MAX: u64 = 1 << 20;
/// How long an operation waits for one of the [`SLOTS`].
const SLOT_TIMEOUT: Duration = Duration::from_secs(10);

/// Limits the blocking threads that a hanging file system can hold. Large commands need them too.
static SLOTS: Semaphore = Semaphore::const_new(64);

/// A directory of documents.
#[derive(Clone, Debug)]
pub(super) struct Files {
    directory: PathBuf,
}

/// The content of `metadata.json`.
#[derive(Debug, Serialize, Deserialize)]
struct Descriptor {
    id: String,
    /// Missing in documents that were stored before tenants existed.
    #[serde(default = "default_tenant")]
    tenant: String,
    size: u64,
    hash: String,
    /// The total space that the document is charged for.
    #[serde(rename = "room")]
    reserved: u64,
    metadata: Metadata,
}

fn default_tenant() -> String {
    DEFAULT_TENANT.to_owned()
}

/// A document that is being written. Dropping it removes its directory.
#[derive(Debug)]
pub(super) struct FileDraft {
    folder: Temporary,
    /// Open until everything is written.
    content: Option<File>,
}

impl FileDraft {
    pub(super) async fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        match &mut self.content {
            Some(content) => content.write_all(chunk).await,
            None => Err(io::Error::other("the document is complete")),
        }
    }

    /// Syncs the content to disk and closes the file.
    pub(super) async fn finish(&mut self) -> io::Result<()> {
        match self.content.take() {
            Some(mut content) => {
                content.flush().await?;
                content.sync_all().await
            }
            None => Ok(()),
        }
    }
}

/// A directory that is removed on drop, if it still exists.
#[derive(Debug)]
struct Temporary(PathBuf);

impl Temporary {
    /// Removes it now, blocking. Dropping defers that to a blocking thread, which an exiting
    /// process does not wait for.
    fn remove(mut self) {
        remove(&std::mem::take(&mut self.0));
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let folder = std::mem::take(&mut self.0);
        if folder.is_empty() {
            return;
        }
        // Do not block an arbiter.
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(move || remove(&folder))),
            Err(_) => remove(&folder),
        }
    }
}

fn remove(folder: &Path) {
    match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            event!(Warn, "document_folder_left", folder = escaped(folder.display()), error);
        }
        _ => {}
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    let slot = tokio::time::timeout(SLOT_TIMEOUT, SLOTS.acquire()).await;
    let slot = slot.map_err(|_| io::Error::other("its directory does not respond"))?;
    let task = spawn_blocking(move || {
        let _slot = slot;
        work()
    });
    task.await.map_err(io::Error::other)?
}

impl Files {
    pub(super) fn open(directory: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        Ok(Self::lazy(directory.to_owned()))
    }

    /// A store whose directory is created for the first document.
    pub(super) const fn lazy(directory: PathBuf) -> Self {
        Self { directory }
    }

    /// Restricts the directories of documents that were stored with wider permissions.
    pub(super) fn restrict_permissions(&self) {
        let entries = std::fs::read_dir(&self.directory).into_iter().flatten().flatten();
        for folder in entries.map(|entry| entry.path()).filter(|path| path.join(METADATA).exists())
        {
            if let Err(error) = os::make_private(&folder) {
                event!(
                    Warn,
                    "document_open_to_others",
                    folder = escaped(folder.display()),
                    cause = quoted(error)
                );
            }
        }
    }

    fn folder(&self, key: &DocumentKey) -> PathBuf {
        let hashed = |text: &str| hex(&Sha256::digest(text.as_bytes()));
        let id = hashed(&key.id);
        self.directory.join(match key.tenant.as_str() {
            DEFAULT_TENANT => id,
            tenant => format!("{id}.{}", hashed(tenant)),
        })
    }

    fn temporary(&self) -> PathBuf {
        self.directory.join(format!("{TEMPORARY}{}", uuid::Uuid::new_v4()))
    }

    pub(super) async fn begin(&self) -> Result<FileDraft, StoreError> {
        let path = self.temporary();
        blocking(move || {
            let folder = Temporary(path);
            os::create_private_folder(&folder.0)?;
            let content = os::create_private_file(&folder.0.join(CONTENT))?;
            Ok(FileDraft { folder, content: Some(content.into()) })
        })
        .await
    }

    pub(super) async fn commit(
        &self,
        mut draft: FileDraft,
        info: DocumentInfo,
        reserved: u64,
        now: Millis,
    ) -> Result<(), StoreError> {
        draft.finish().await?;
        let files = self.clone();
        blocking(move || {
            let committed = files.commit_now(&draft.folder.0, info, reserved, now);
            draft.folder.remove();
            committed?;
            Ok(os::sync(&files.directory)?)
        })
        .await
    }

    fn commit_now(
        &self,
        written: &Path,
        info: DocumentInfo,
        reserved: u64,
        now: Millis,
    ) -> Result<(), StoreError> {
        let DocumentInfo { key, size, hash, metadata } = info;
        let folder = self.folder(&key);
        let DocumentKey { tenant, id } = key.clone();
        let descriptor = Descriptor { id, tenant, size, hash, reserved, metadata };
        let text = serde_json::to_vec(&descriptor).map_err(io::Error::other)?;
        let mut file = os::create_private_file(&written.join(METADATA))?;
        file.write_all(&text)?;
        file.sync_all()?;
        // Windows renames no directory with an open file.
        drop(file);
        if std::fs::rename(written, &folder).is_ok() {
            return Ok(());
        }
        // The document exists; an expired one is replaced.
        match self.lookup(&key, now) {
            Ok(_) => return Err(StoreError::Exists),
            // If another gateway removed it first, the rename below detects a new one.
            Err(StoreError::NotFound) => {
                if let Ok(gone) = self.unlink(&folder) {
                    gone.remove();
                }
            }
            Err(error) => return Err(error),
        }
        match std::fs::rename(written, &folder) {
            Err(_) if folder.exists() => Err(StoreError::Exists),
            renamed => Ok(renamed?),
        }
    }

    /// The directory and descriptor of a document that has not expired.
    fn lookup(&self, key: &DocumentKey, now: Millis) -> Result<(PathBuf, Descriptor), StoreError> {
        let folder = self.folder(key);
        let descriptor = descriptor(&folder)?;
        let same = descriptor.id == key.id && descriptor.tenant == key.tenant;
        if !same || descriptor.metadata.expired(now) {
            return Err(StoreError::NotFound);
        }
        Ok((folder, descriptor))
    }

    pub(super) async fn read(
        &self,
        key: &DocumentKey,
        now: Millis,
    ) -> Result<Document, StoreError> {
        let files = self.clone();
        let key = key.clone();
        blocking(move || {
            let (folder, descriptor) = files.lookup(&key, now)?;
            let content = std::fs::File::open(folder.join(CONTENT)).map_err(absent)?;
            let Descriptor { size, hash, metadata, .. } = descriptor;
            let info = DocumentInfo { key, size, hash, metadata };
            Ok(Document { info, content: Content::File(File::from_std(content)) })
        })
        .await
    }

    /// Deletes a document and returns the space that it used.
    pub(super) async fn delete(&self, key: &DocumentKey, now: Millis) -> Result<u64, StoreError> {
        let files = self.clone();
        let key = key.clone();
        blocking(move || {
            let (folder, descriptor) = files.lookup(&key, now)?;
            files.unlink(&folder).map_err(absent)?.remove();
            Ok(descriptor.reserved)
        })
        .await
    }

    /// Atomically moves a document to a temporary directory, which is returned.
    fn unlink(&self, folder: &Path) -> io::Result<Temporary> {
        let gone = self.temporary();
        std::fs::rename(folder, &gone)?;
        Ok(Temporary(gone))
    }

    /// Deletes all documents. Uploads in progress and foreign files stay.
    pub(super) fn clear(&self) -> io::Result<()> {
        if !self.directory.try_exists()? {
            return Ok(());
        }
        for entry in std::fs::read_dir(&self.directory)? {
            let folder = entry?.path();
            let Ok(Descriptor { tenant, id, .. }) = descriptor(&folder) else { continue };
            match self.unlink(&self.folder(&DocumentKey { tenant, id })) {
                Ok(gone) => gone.remove(),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Deletes expired documents and abandoned directories, and sums up the rest.
    pub(super) fn sweep(&self, now: Millis) -> io::Result<Swept> {
        let mut rest = Swept::default();
        if !self.directory.try_exists()? {
            return Ok(rest);
        }
        for entry in std::fs::read_dir(&self.directory)? {
            let entry = entry?;
            let folder = entry.path();
            let name = entry.file_name();
            if name.to_str().is_some_and(|name| name.starts_with(TEMPORARY)) {
                if is_abandoned(&entry) {
                    Temporary(folder).remove();
                }
                continue;
            }
            match descriptor(&folder) {
                Ok(descriptor) if descriptor.metadata.expired(now) => {
                    // Another gateway may have removed it at the same time.
                    if let Ok(gone) = self.unlink(&folder) {
                        gone.remove();
                    }
                }
                Ok(descriptor) => {
                    rest.reserved += descriptor.reserved;
                    rest.expiry =
                        [rest.expiry, descriptor.metadata.expires()].into_iter().flatten().min();
                }
                Err(StoreError::NotFound) => {}
                Err(error) => {
                    event!(Warn, "document_unreadable", folder = escaped(folder.display()), error);
                }
            }
        }
        Ok(rest)
    }
}

fn is_abandoned(entry: &std::fs::DirEntry) -> bool {
    let changed = entry.metadata().and_then(|metadata| metadata.modified());
    let age = changed.ok().and_then(|at| SystemTime::now().duration_since(at).ok());
    age.is_some_and(|age| age > ABANDONED_AFTER)
}

fn absent(error: io::Error) -> StoreError {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => StoreError::NotFound,
        _ => error.into(),
    }
}

fn descriptor(folder: &Path) -> Result<Descriptor, StoreError> {
    let file = std::fs::File::open(folder.join(METADATA)).map_err(absent)?;
    let mut text = Vec::new();
    file.take(METADATA_MAX).read_to_end(&mut text)?;
    Ok(serde_json::from_slice(&text).map_err(io::Error::other)?)
}
