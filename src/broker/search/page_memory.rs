//! Bounds the memory of all pages together.
//!
//! A query first runs with a small limit. If a page exceeds that, the query gives up its connection,
//! waits for a [`Reservation`], and runs again. So small searches never wait for large ones.
//! Unsent pages that do not fit into memory move to files, so that slow readers delay nobody.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::path::Path;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::stream;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::Frame;
use tokio::io::AsyncReadExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::query::{Failure, QueryResult};
use beegate_model::event;

/// Maximum size of the text in a page, in MiB.
const PAGE_MIB: usize = 128;
/// The same without a reservation.
const SMALL_PAGE_MIB: usize = 16;
/// Maximum size of all unsent pages in files, in MiB.
const FILES_MIB: usize = 16 * PAGE_MIB;
/// How much of such a file is read at once.
const CHUNK_BYTES: usize = 256 << 10;

thread_local! {
    /// Whether the query that this thread runs has no reservation.
    static MUST_BE_SMALL: Cell<bool> = const { Cell::new(false) };
}

/// States whether the next query of this thread has a reservation.
pub fn allow_large_pages(is_reserved: bool) {
    MUST_BE_SMALL.set(!is_reserved);
}

/// Checks the size that a page would have with one more than its `fitting` items.
pub(super) fn check(bytes: usize, fitting: usize) -> QueryResult<()> {
    if bytes > SMALL_PAGE_MIB << 20 && MUST_BE_SMALL.get() {
        return Err(Failure::LargePage);
    }
    if bytes > PAGE_MIB << 20 {
        let advice = format!("set `page.limit` to at most {fitting}");
        return Err(format!("the page exceeds {PAGE_MIB} MiB; {advice}").into());
    }
    Ok(())
}

/// The body of a response.
pub type Body = UnsyncBoxBody<Bytes, io::Error>;

/// A body that is in memory.
pub fn whole(bytes: Bytes) -> Body {
    Full::new(bytes).map_err(|never| match never {}).boxed_unsync()
}

/// The room for large pages. Cheap to clone.
#[derive(Clone, Debug)]
pub struct PageMemory {
    /// One page is made at a time, because meanwhile it exists both as items and as text.
    turn: Arc<Semaphore>,
    /// The MiB that are left for unsent pages.
    in_memory: Arc<Semaphore>,
    in_files: Arc<Semaphore>,
    directory: Arc<Path>,
}

impl PageMemory {
    /// Its temporary files are in `directory`.
    pub fn new(directory: &Path) -> Self {
        Self {
            turn: Arc::new(Semaphore::new(1)),
            in_memory: Arc::new(Semaphore::new(PAGE_MIB)),
            in_files: Arc::new(Semaphore::new(FILES_MIB)),
            directory: directory.into(),
        }
    }

    /// Waits for the turn to make a large page.
    pub async fn reserve(&self) -> Option<Reservation> {
        let turn = Arc::clone(&self.turn).acquire_owned().await.ok()?;
        Some(Reservation { turn, memory: self.clone() })
    }
}

/// The turn to make a large page.
#[derive(Debug)]
pub struct Reservation {
    turn: OwnedSemaphorePermit,
    memory: PageMemory,
}

impl Reservation {
    /// Keeps a response's body until it has been sent, and ends the turn. Only if both limits on
    /// unsent pages are reached, the turn lasts that long too. It blocks while it writes a file.
    pub fn keep(self, body: Bytes) -> Body {
        let Self { turn, memory } = self;
        let mib = body.len().div_ceil(1 << 20);
        // Escapes can make a body larger than any page. Its reader must still not delay the next.
        if let Some(room) = take(&memory.in_memory, mib.min(PAGE_MIB)) {
            return whole(Bytes::from_owner(ReservedBody { body, _room: room }));
        }
        let Some(room) = take(&memory.in_files, mib) else {
            return whole(Bytes::from_owner(ReservedBody { body, _room: turn }));
        };
        match write_file(&memory.directory, &body) {
            Ok(file) => read_file(file, room),
            // With a read-only or full directory, memory takes the place of the file.
            Err(error) => {
                event!(Warn, "search_page_not_written", cause = quoted(error));
                whole(Bytes::from_owner(ReservedBody { body, _room: room }))
            }
        }
    }
}

fn take(room: &Arc<Semaphore>, mib: usize) -> Option<OwnedSemaphorePermit> {
    Arc::clone(room).try_acquire_many_owned(u32::try_from(mib).ok()?).ok()
}

/// The file has no name, so nothing remains of it however the process ends.
fn write_file(directory: &Path, body: &[u8]) -> io::Result<File> {
    let mut file = tempfile::tempfile_in(directory)?;
    file.write_all(body)?;
    file.rewind()?;
    Ok(file)
}

fn read_file(file: File, room: OwnedSemaphorePermit) -> Body {
    let state = (tokio::fs::File::from_std(file), room);
    let chunks = stream::try_unfold(state, |(mut file, room)| async move {
        let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
        if file.read_buf(&mut chunk).await? == 0 {
            return Ok(None);
        }
        Ok(Some((Frame::data(chunk.freeze()), (file, room))))
    });
    StreamBody::new(chunks).boxed_unsync()
}

struct ReservedBody {
    body: Bytes,
    _room: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for ReservedBody {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn reserve(memory: &PageMemory) -> Option<Reservation> {
        memory.reserve().now_or_never().flatten()
    }

    /// An unsent page that leaves no memory for others.
    fn fill(memory: &PageMemory) -> Body {
        reserve(memory).unwrap().keep(Bytes::from(vec![0; 150 << 20]))
    }

    #[tokio::test]
    async fn one_page_is_made_at_a_time_and_unsent_ones_do_not_delay_the_next() {
        let directory = tempfile::tempdir().unwrap();
        let memory = PageMemory::new(directory.path());
        let turn = reserve(&memory).unwrap();
        assert!(reserve(&memory).is_none());
        drop(turn);

        let _in_memory = fill(&memory);
        let page = Bytes::from_iter((0..=250).cycle().take(3 * CHUNK_BYTES + 1));
        let unsent = Vec::from_iter((0..5).map(|_| reserve(&memory).unwrap().keep(page.clone())));
        assert_eq!(memory.in_files.available_permits(), FILES_MIB - 5);
        for body in unsent {
            assert!(body.collect().await.unwrap().to_bytes() == page);
        }
        assert_eq!(memory.in_files.available_permits(), FILES_MIB);
    }

    #[tokio::test]
    async fn a_page_that_cannot_be_written_stays_in_memory_and_does_not_delay_the_next() {
        let directory = tempfile::tempdir().unwrap();
        let memory = PageMemory::new(&directory.path().join("missing"));
        let _in_memory = fill(&memory);
        let unsent = reserve(&memory).unwrap().keep(Bytes::from_static(b"page"));
        assert!(reserve(&memory).is_some());
        assert_eq!(memory.in_files.available_permits(), FILES_MIB - 1);
        assert_eq!(unsent.collect().await.unwrap().to_bytes(), "page");
        assert_eq!(memory.in_files.available_permits(), FILES_MIB);
    }

    #[tokio::test]
    async fn beyond_both_limits_a_page_is_still_sent_and_the_next_waits_for_that() {
        let directory = tempfile::tempdir().unwrap();
        let memory = PageMemory::new(directory.path());
        let _files = take(&memory.in_files, FILES_MIB).unwrap();
        let _in_memory = fill(&memory);
        let unsent = reserve(&memory).unwrap().keep(Bytes::from_static(b"page"));
        assert!(reserve(&memory).is_none());
        assert_eq!(unsent.collect().await.unwrap().to_bytes(), "page");
        assert!(reserve(&memory).is_some());
    }
}
