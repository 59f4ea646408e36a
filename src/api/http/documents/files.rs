//! Documents as files.
//!
//! A document is a folder with two files, `content` and `metadata.json`. The folder's name is the
//! SHA-256 of the id, so that no id can name anything outside the directory; for tenants other than the
//! default one that of the tenant follows. Only the gateway's user may read any of it. A document is written
//! into a folder of another name first, and renamed when it is complete: renaming fails where
//! there is a document already, also one that another gateway put there.

use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_blocking;

use super::document::{Content, Document, Identity, Place, StoreError, hex};
use super::metadata::Metadata;
use super::space::Swept;
use beegate_model::{DEFAULT_TENANT, Millis};

const CONTENT: &str = "content";
const METADATA: &str = "metadata.json";
/// Folders that are not documents: being written, or being deleted.
const TEMPORARY: &str = ".tmp-";
/// A folder that has been temporary for so long was left behind. No upload takes half of that.
const LEFT_BEHIND: Duration = Duration::from_secs(3600);
/// Larger than any metadata that is written.
const METADATA_MAX: u64 = 1 << 20;
/// Who may do what with files and folders: their owner everything, others nothing.
const FILE_MODE: u32 = 0o600;
const FOLDER_MODE: u32 = 0o700;

/// A directory of documents.
#[derive(Clone, Debug)]
pub(super) struct Files {
    directory: PathBuf,
}

/// What stands beside a document's content.
#[derive(Debug, Serialize, Deserialize)]
struct Beside {
    id: String,
    /// Documents of before there were tenants have none.
    #[serde(default = "default_tenant")]
    tenant: String,
    size: u64,
    hash: String,
    /// Room that the document takes in all.
    room: u64,
    metadata: Metadata,
}

fn default_tenant() -> String {
    DEFAULT_TENANT.to_owned()
}

/// A document that is being written; its folder goes away with it.
#[derive(Debug)]
pub(super) struct FileDraft {
    folder: Temporary,
    /// Open until all is written.
    content: Option<File>,
}

impl FileDraft {
    pub(super) async fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        match &mut self.content {
            Some(content) => content.write_all(piece).await,
            None => Err(io::Error::other("the document is complete")),
        }
    }

    /// All is written: brings it to the disk and closes the file.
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

/// A folder that is removed when this is dropped, if it is still there.
#[derive(Debug)]
struct Temporary(PathBuf);

impl Temporary {
    /// Removes it now; for threads that may block. Dropping leaves it to such a thread, which a
    /// process that ends does not wait for.
    fn remove(mut self) {
        remove(&std::mem::take(&mut self.0));
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let folder = std::mem::take(&mut self.0);
        if folder.as_os_str().is_empty() {
            return;
        }
        // Off the arbiter where there is one.
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(move || remove(&folder))),
            Err(_) => remove(&folder),
        }
    }
}

fn remove(folder: &Path) {
    match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            log::warn!("event=document_folder_left folder={folder:?} error={error}");
        }
        _ => {}
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    spawn_blocking(work).await.map_err(io::Error::other)?
}

impl Files {
    pub(super) fn open(directory: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        Ok(Self { directory: directory.to_owned() })
    }

    /// Shuts the folders of documents that were stored when others could read them.
    pub(super) fn close(&self) {
        let shut = |folder: &Path| {
            let mut permissions = folder.metadata()?.permissions();
            if permissions.mode() & 0o077 == 0 {
                return Ok(());
            }
            permissions.set_mode(FOLDER_MODE);
            std::fs::set_permissions(folder, permissions)
        };
        let entries = std::fs::read_dir(&self.directory).into_iter().flatten().flatten();
        for folder in entries.map(|entry| entry.path()).filter(|path| path.join(METADATA).exists())
        {
            if let Err(error) = shut(&folder) {
                log::warn!("event=document_open_to_others folder={folder:?} cause=\"{error}\"");
            }
        }
    }

    fn folder(&self, place: &Place) -> PathBuf {
        let hashed = |text: &str| hex(&Sha256::digest(text.as_bytes()));
        let id = hashed(&place.id);
        self.directory.join(match place.tenant.as_str() {
            DEFAULT_TENANT => id,
            tenant => format!("{id}.{}", hashed(tenant)),
        })
    }

    fn temporary(&self) -> PathBuf {
        self.directory.join(format!("{TEMPORARY}{}", uuid::Uuid::new_v4()))
    }

    pub(super) async fn begin(&self) -> io::Result<FileDraft> {
        let folder = Temporary(self.temporary());
        tokio::fs::DirBuilder::new().mode(FOLDER_MODE).create(&folder.0).await?;
        let mut options = tokio::fs::OpenOptions::new();
        let options = options.write(true).create_new(true).mode(FILE_MODE);
        let content = options.open(folder.0.join(CONTENT)).await?;
        Ok(FileDraft { folder, content: Some(content) })
    }

    pub(super) async fn commit(
        &self,
        mut draft: FileDraft,
        identity: Identity,
        room: u64,
        now: Millis,
    ) -> Result<(), StoreError> {
        draft.finish().await?;
        let files = self.clone();
        blocking(move || {
            let committed = files.commit_now(&draft.folder.0, identity, room, now);
            draft.folder.remove();
            committed
        })
        .await
    }

    fn commit_now(
        &self,
        written: &Path,
        identity: Identity,
        room: u64,
        now: Millis,
    ) -> Result<(), StoreError> {
        let Identity { place, size, hash, metadata } = identity;
        let folder = self.folder(&place);
        let Place { tenant, id } = place.clone();
        let beside = Beside { id, tenant, size, hash, room, metadata };
        let text = serde_json::to_vec(&beside).map_err(io::Error::other)?;
        let mut options = std::fs::OpenOptions::new();
        let options = options.write(true).create_new(true).mode(FILE_MODE);
        options.open(written.join(METADATA))?.write_all(&text)?;
        if std::fs::rename(written, &folder).is_ok() {
            return Ok(());
        }
        // Somebody is there; an expired one gives way.
        match self.look(&place, now) {
            Ok(_) => return Err(StoreError::Exists),
            // If another took it away, renaming tells who is there now.
            Err(StoreError::NotFound) => {
                if let Ok(gone) = self.take_away(&folder) {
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

    /// What stands beside the content of a document that has not expired.
    fn look(&self, place: &Place, now: Millis) -> Result<(PathBuf, Beside), StoreError> {
        let folder = self.folder(place);
        let beside = beside(&folder)?;
        let same = beside.id == place.id && beside.tenant == place.tenant;
        if !same || beside.metadata.expired(now) {
            return Err(StoreError::NotFound);
        }
        Ok((folder, beside))
    }

    pub(super) async fn read(&self, place: &Place, now: Millis) -> Result<Document, StoreError> {
        let (files, place) = (self.clone(), place.clone());
        blocking(move || {
            let (folder, beside) = files.look(&place, now)?;
            let content = std::fs::File::open(folder.join(CONTENT)).map_err(absent)?;
            let Beside { size, hash, metadata, .. } = beside;
            let identity = Identity { place, size, hash, metadata };
            Ok(Document { identity, content: Content::File(File::from_std(content)) })
        })
        .await
    }

    /// Deletes a document and says how much room it took.
    pub(super) async fn delete(&self, place: &Place, now: Millis) -> Result<u64, StoreError> {
        let (files, place) = (self.clone(), place.clone());
        blocking(move || {
            let (folder, beside) = files.look(&place, now)?;
            files.take_away(&folder).map_err(absent)?.remove();
            Ok(beside.room)
        })
        .await
    }

    /// Takes a document away in one step; what is returned holds its files.
    fn take_away(&self, folder: &Path) -> io::Result<Temporary> {
        let gone = self.temporary();
        std::fs::rename(folder, &gone)?;
        Ok(Temporary(gone))
    }

    /// Deletes what expired and what was left behind, and says what the rest is.
    pub(super) fn sweep(&self, now: Millis) -> io::Result<Swept> {
        let mut rest = Swept::default();
        for entry in std::fs::read_dir(&self.directory)? {
            let entry = entry?;
            let folder = entry.path();
            let name = entry.file_name();
            if name.to_str().is_some_and(|name| name.starts_with(TEMPORARY)) {
                if left_behind(&entry) {
                    Temporary(folder).remove();
                }
                continue;
            }
            match beside(&folder) {
                Ok(beside) if beside.metadata.expired(now) => {
                    // Another gateway may have taken it away at the same time.
                    if let Ok(gone) = self.take_away(&folder) {
                        gone.remove();
                    }
                }
                Ok(beside) => {
                    rest.room += beside.room;
                    rest.expiry =
                        [rest.expiry, beside.metadata.expires()].into_iter().flatten().min();
                }
                Err(StoreError::NotFound) => {}
                Err(error) => {
                    log::warn!("event=document_unreadable folder={folder:?} error={error}");
                }
            }
        }
        Ok(rest)
    }
}

fn left_behind(entry: &std::fs::DirEntry) -> bool {
    let changed = entry.metadata().and_then(|metadata| metadata.modified());
    let age = changed.ok().and_then(|at| SystemTime::now().duration_since(at).ok());
    age.is_some_and(|age| age > LEFT_BEHIND)
}

fn absent(error: io::Error) -> StoreError {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => StoreError::NotFound,
        _ => error.into(),
    }
}

fn beside(folder: &Path) -> Result<Beside, StoreError> {
    let file = std::fs::File::open(folder.join(METADATA)).map_err(absent)?;
    let mut text = Vec::new();
    file.take(METADATA_MAX).read_to_end(&mut text)?;
    Ok(serde_json::from_slice(&text).map_err(io::Error::other)?)
}
