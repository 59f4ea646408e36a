//! Bounds the memory of all pages together.
//!
//! A query first runs with a small limit. If a page exceeds that, the query gives up its connection,
//! waits for a [`Reservation`], and runs again. So small searches never wait for large ones.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::query::{Failure, QueryResult};

/// Maximum size of the text in a page, in MiB.
const PAGE_MIB: usize = 128;
/// The same without a reservation.
const SMALL_PAGE_MIB: usize = 16;
/// While a response is made, its page exists both as items and as text.
const RESERVED_MIB: usize = 2 * PAGE_MIB;
/// One page can be made while a slow client reads another.
const TOTAL_MIB: usize = RESERVED_MIB + PAGE_MIB;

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

/// The memory for large pages.
#[derive(Debug)]
pub struct PageMemory(Arc<Semaphore>);

impl Default for PageMemory {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(TOTAL_MIB)))
    }
}

impl PageMemory {
    /// Waits until there is room for the largest page.
    pub async fn reserve(&self) -> Option<Reservation> {
        Arc::clone(&self.0).acquire_many_owned(RESERVED_MIB as u32).await.ok().map(Reservation)
    }
}

/// The memory of one large page.
#[derive(Debug)]
pub struct Reservation(OwnedSemaphorePermit);

impl Reservation {
    /// Shrinks to the size of a response's body, and ends when that has been sent.
    pub fn attach_to(mut self, body: Bytes) -> Bytes {
        // Escapes can make a body larger than any page. Its reader must still not delay the next.
        let unused = RESERVED_MIB - PAGE_MIB.min(body.len() >> 20);
        drop(self.0.split(unused));
        Bytes::from_owner(ReservedBody { body, _reservation: self })
    }
}

struct ReservedBody {
    body: Bytes,
    _reservation: Reservation,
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

    #[tokio::test]
    async fn one_page_is_made_at_a_time_and_only_several_unsent_ones_delay_the_next() {
        let memory = PageMemory::default();
        let reserve = || memory.reserve().now_or_never().flatten();
        let body = Bytes::from(vec![0; 100 << 20]);
        let first = reserve().unwrap();
        assert!(reserve().is_none());
        let first = first.attach_to(body.clone());
        let _second = reserve().unwrap().attach_to(body);
        assert!(reserve().is_none());
        drop(first);
        assert!(reserve().is_some());
    }

    #[tokio::test]
    async fn one_unsent_page_of_any_size_does_not_delay_the_next() {
        let memory = PageMemory::default();
        let reserve = || memory.reserve().now_or_never().flatten();
        let _unsent = reserve().unwrap().attach_to(Bytes::from(vec![0; 150 << 20]));
        assert!(reserve().is_some());
    }
}
