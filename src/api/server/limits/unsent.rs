//! Bounds the responses that wait in the HTTP/2 libraries, for all connections together.
//!
//! A stream outlives its call until the response is sent, so no limit on calls covers it. A limit
//! per connection would have to be too high, because a healthy burst has thousands of such streams.
//! So connections share a budget, and the one with the largest share is closed when it is exceeded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Waker;

use actix_web::body::{BodySize, BoxBody, MessageBody as _};
use bytes::Bytes;
use parking_lot::Mutex;

use super::frames::{FrameHead, kind};
use beegate_actors::gateway::Activity;

/// How many unsent responses a connection may always have. Up to here it takes no lock.
const FLOOR: usize = 256;
/// How many more all connections may have together.
const BUDGET: usize = 50_000;
/// About what each takes, in bytes. So much of a [`Weight`] counts as a further response.
const RESPONSE_BYTES: usize = 5 << 10;

/// Memory of a response that counts for its connection until this is dropped.
#[must_use]
pub(crate) struct Weight {
    bytes: usize,
    activity: Arc<Activity>,
}

impl Weight {
    pub(crate) fn new(bytes: usize, activity: &Arc<Activity>) -> Self {
        activity.unsent_bytes.fetch_add(bytes, Relaxed);
        Self { bytes, activity: Arc::clone(activity) }
    }
}

impl Drop for Weight {
    fn drop(&mut self) {
        self.activity.unsent_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

/// Copies a chunk of a forwarded body, and counts it for its connection until it is sent or dropped.
/// The original would keep the whole buffer into which it was read.
pub(crate) fn counted(chunk: &[u8], activity: &Arc<Activity>) -> Bytes {
    with_weight(Bytes::copy_from_slice(chunk), activity)
}

/// Counts a body that was made for this response. Streams are left alone, and so is what all
/// responses share, such as a page's file.
pub(crate) fn counted_body(body: BoxBody, activity: &Arc<Activity>) -> BoxBody {
    if !matches!(body.size(), BodySize::Sized(bytes) if bytes > RESPONSE_BYTES as u64) {
        return body;
    }
    match body.try_into_bytes() {
        Ok(own) if own.is_unique() => with_weight(own, activity).boxed(),
        Ok(shared) => shared.boxed(),
        Err(stream) => stream,
    }
}

fn with_weight(bytes: Bytes, activity: &Arc<Activity>) -> Bytes {
    Bytes::from_owner(Counted { _weight: Weight::new(bytes.len(), activity), bytes })
}

struct Counted {
    bytes: Bytes,
    _weight: Weight,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The shares of this process's connections.
pub(super) static SHARES: Mutex<Shares> = Mutex::new(Shares::new());

/// The connections that are above [`FLOOR`]. Their total never exceeds [`BUDGET`].
#[derive(Debug)]
pub(super) struct Shares {
    holders: BTreeMap<u64, Holder>,
    last_id: u64,
    total: usize,
}

#[derive(Debug)]
struct Holder {
    share: usize,
    /// The task of its connection.
    task: Waker,
}

impl Shares {
    const fn new() -> Self {
        Self { holders: BTreeMap::new(), last_id: 0, total: 0 }
    }

    fn add(&mut self, task: &Waker) -> u64 {
        self.last_id += 1;
        self.holders.insert(self.last_id, Holder { share: 0, task: task.clone() });
        self.last_id
    }

    fn remove(&mut self, id: u64) -> Option<Holder> {
        let holder = self.holders.remove(&id)?;
        self.total -= holder.share;
        Some(holder)
    }

    /// Changes a holder's share. Returns `false` if it has been evicted, now or earlier.
    fn set(&mut self, id: u64, share: usize) -> bool {
        let Some(holder) = self.holders.get_mut(&id) else { return false };
        if share > holder.share {
            // New streams count until their calls begin, and a poll that begins wakes nobody.
            holder.task.wake_by_ref();
        }
        self.total = self.total - holder.share + share;
        holder.share = share;
        if self.total > BUDGET {
            self.evict_largest();
        }
        self.holders.contains_key(&id)
    }

    /// One is enough, because the largest share is at least as large as the last increase.
    fn evict_largest(&mut self) {
        let largest = self.holders.iter().max_by_key(|(_, holder)| holder.share).map(|(id, _)| *id);
        if let Some(holder) = largest.and_then(|id| self.remove(id)) {
            holder.task.wake();
        }
    }
}

/// Counts a connection's streams that are open without a running call.
#[derive(Debug)]
pub(super) struct Unsent {
    shares: &'static Mutex<Shares>,
    /// Its id there, while it is above [`FLOOR`].
    holder: Option<u64>,
    /// Ids and no counter, because both sides may end a stream, even repeatedly.
    open: BTreeSet<u32>,
    newest: u32,
    /// The client's resets since the last flush. The library keeps their streams until then.
    cancelled: usize,
    /// The sum of its [`Weight`]s, in responses.
    weight: usize,
}

impl Unsent {
    pub fn new(shares: &'static Mutex<Shares>) -> Self {
        Self { shares, holder: None, open: BTreeSet::new(), newest: 0, cancelled: 0, weight: 0 }
    }

    /// Records a frame from the client.
    pub fn received(&mut self, frame: FrameHead) {
        // An even id opens nothing, and the library may still accept lower ids after it.
        if frame.kind == kind::HEADERS && frame.stream > self.newest && frame.stream % 2 == 1 {
            self.newest = frame.stream;
            self.open.insert(frame.stream);
        } else if frame.kind == kind::RST_STREAM && self.open.remove(&frame.stream) {
            self.cancelled += 1;
        }
    }

    /// Records a frame from the server.
    pub fn sent(&mut self, frame: FrameHead) {
        if frame.ends_stream() {
            self.open.remove(&frame.stream);
        }
    }

    /// Records that the library has written its buffer.
    pub fn flushed(&mut self) {
        self.cancelled = 0;
    }

    /// Records the weight of its responses.
    pub fn weigh(&mut self, activity: &Activity) {
        self.weight = activity.unsent_bytes.load(Relaxed) / RESPONSE_BYTES;
    }

    /// Updates its share, with `calls` running. Returns `false` if the connection must close. Its
    /// `task` is woken when it should call this again.
    pub fn update(&mut self, calls: usize, task: &Waker) -> bool {
        let unsent = self.open.len() + self.cancelled + self.weight;
        let share = unsent.saturating_sub(calls + FLOOR);
        if share == 0 && self.holder.is_none() {
            return true;
        }
        self.set_share(share, task)
    }

    #[cold]
    fn set_share(&mut self, share: usize, task: &Waker) -> bool {
        if share == 0 {
            // Even if it has been evicted: it has caught up, so a close would free nothing.
            self.release();
            return true;
        }
        let mut shares = self.shares.lock();
        let id = *self.holder.get_or_insert_with(|| shares.add(task));
        shares.set(id, share)
    }

    fn release(&mut self) {
        if let Some(id) = self.holder.take() {
            self.shares.lock().remove(id);
        }
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// HEADERS and DATA end their stream.
    fn frame(kind: u8, stream: u32) -> FrameHead {
        FrameHead { length: 0, kind, flags: 0x5, stream }
    }

    /// Opens that many streams, and says whether the connection may stay.
    fn open(unsent: &mut Unsent, streams: usize, calls: usize) -> bool {
        for _ in 0..streams {
            unsent.received(frame(kind::HEADERS, (unsent.newest + 1) | 1));
        }
        unsent.update(calls, Waker::noop())
    }

    fn total_after_update(unsent: &mut Unsent, calls: usize) -> usize {
        assert!(unsent.update(calls, Waker::noop()));
        unsent.shares.lock().total
    }

    #[test]
    fn beyond_the_budget_only_the_largest_holder_is_closed() {
        static OWN: Mutex<Shares> = Mutex::new(Shares::new());
        let [mut full, mut burst, mut ordinary, mut polling] = [&OWN; 4].map(Unsent::new);
        assert!(open(&mut full, 256 + 50_000, 0));
        assert!(open(&mut ordinary, 256, 0));
        assert!(open(&mut polling, 256 + 20_000, 20_000));
        assert!(open(&mut full, 0, 0), "those two have no share");

        assert!(open(&mut burst, 256 + 20_000, 0));
        assert!(!open(&mut full, 0, 0));
        assert_eq!(OWN.lock().total, 20_000);
        assert!(!open(&mut burst, 30_001, 0), "now it is the largest itself");
        drop((full, burst));
        assert_eq!(OWN.lock().total, 0);
    }

    #[test]
    fn calls_that_end_count_without_another_request_until_their_connection_closes() {
        static OWN: Mutex<Shares> = Mutex::new(Shares::new());
        let mut unsent = Unsent::new(&OWN);
        assert!(open(&mut unsent, FLOOR + 1000, 1000));
        assert_eq!(total_after_update(&mut unsent, 400), 600);
        drop(unsent);
        assert_eq!(OWN.lock().total, 0);
        assert!(OWN.lock().holders.is_empty());
    }

    #[test]
    fn a_stream_is_given_back_once_and_a_cancelled_one_only_after_a_flush() {
        static OWN: Mutex<Shares> = Mutex::new(Shares::new());
        let mut unsent = Unsent::new(&OWN);
        assert!(open(&mut unsent, FLOOR + 10, 0));
        unsent.sent(frame(kind::DATA, 1));
        unsent.sent(frame(kind::RST_STREAM, 1));
        // Trailers open nothing.
        unsent.received(frame(kind::HEADERS, 1));
        for stream in [1, 3, 3] {
            unsent.received(frame(kind::RST_STREAM, stream));
        }
        assert_eq!(total_after_update(&mut unsent, 0), 9);
        unsent.flushed();
        assert_eq!(total_after_update(&mut unsent, 0), 8);
        assert_eq!(total_after_update(&mut unsent, 100), 0);
        assert!(OWN.lock().holders.is_empty());
    }

    #[test]
    fn a_high_even_id_hides_no_later_stream() {
        static OWN: Mutex<Shares> = Mutex::new(Shares::new());
        let mut unsent = Unsent::new(&OWN);
        unsent.received(frame(kind::HEADERS, 1 << 30));
        for stream in (1..).step_by(2).take(FLOOR + 10) {
            unsent.received(frame(kind::HEADERS, stream));
        }
        assert_eq!(total_after_update(&mut unsent, 0), 10);
    }

    #[test]
    fn forwarded_bodies_count_by_their_size_until_their_last_byte_is_gone() {
        static OWN: Mutex<Shares> = Mutex::new(Shares::new());
        let mut unsent = Unsent::new(&OWN);
        let activity = Activity::new();
        assert!(open(&mut unsent, FLOOR, 0));
        let rest = counted(&[7; 30 << 10], &activity).split_off(29 << 10);
        assert_eq!(*rest, [7; 1 << 10]);
        unsent.weigh(&activity);
        assert_eq!(total_after_update(&mut unsent, 0), 6);
        drop(rest);
        unsent.weigh(&activity);
        assert_eq!(total_after_update(&mut unsent, 0), 0);
    }

    #[test]
    fn only_a_body_that_no_other_response_shares_counts() {
        let activity = Activity::new();
        let stored = Bytes::from(vec![7; 9_000]);
        let own = vec![7; 8_000].boxed();
        let bodies = [own, stored.clone().boxed(), [7; 7_000].as_slice().boxed()];
        let bodies = bodies.map(|body| counted_body(body, &activity));
        assert_eq!(activity.unsent_bytes.load(Relaxed), 8_000);
        assert_eq!(bodies.map(|body| body.size()), [8_000, 9_000, 7_000].map(BodySize::Sized));
        assert_eq!(activity.unsent_bytes.load(Relaxed), 0);
        assert_eq!(
            counted_body(actix_web::body::None::new().boxed(), &activity).size(),
            BodySize::None
        );
    }
}
