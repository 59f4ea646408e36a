//! The memory of a request, from the first byte of its body to its response.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use crate::budget::{Budget, Purpose};
use crate::overflow::{Overflow, Sender};
use beegate_error::{GatewayError, Limit};
use beegate_metrics::Local;

/// How long a body may pause while its memory is needed.
const GRACE: Duration = Duration::from_secs(10);

/// The budgets of requests, with the caches of one thread.
#[derive(Debug)]
pub(crate) struct RequestBudgets {
    pub requests: Budget,
    pub results: Budget,
    pub session_bytes: Budget,
    pub overflow: Arc<Overflow>,
    /// The number of requests whose body timed out.
    pub slow_bodies: Arc<AtomicU64>,
}

/// The bytes that a request holds while it is read, translated and executed. It grows as more of
/// the request is known, and is released on drop.
#[derive(Debug)]
pub struct RequestBytes {
    budgets: Local<RequestBudgets>,
    purpose: Purpose,
    held: AtomicUsize,
    sender: Option<Arc<Sender>>,
    /// Set if it may borrow, and wait for this long.
    timeout: Option<Duration>,
    /// What it holds of its sender's share.
    shared: AtomicUsize,
    borrowed: AtomicUsize,
    /// What it has borrowed, until its body is complete.
    unread: AtomicUsize,
}

impl RequestBytes {
    pub(crate) fn new(
        budgets: Local<RequestBudgets>,
        purpose: Purpose,
        sender: Option<Arc<Sender>>,
        timeout: Option<Duration>,
    ) -> Self {
        let (held, shared, borrowed, unread) = Default::default();
        Self { budgets, purpose, held, sender, timeout, shared, borrowed, unread }
    }

    fn budget(&self) -> &Budget {
        if self.purpose == Purpose::JobResult {
            &self.budgets.results
        } else {
            &self.budgets.requests
        }
    }

    /// The part of the budget for its connection, which may announce bodies and then stall.
    fn share(&self) -> Option<&Budget> {
        let share = &self.sender.as_ref()?.shares[usize::from(self.purpose == Purpose::JobResult)];
        Some(share.get_or_init(|| self.budgets.session_bytes.another()))
    }

    fn claim(&self, more: usize, total: usize) -> Result<(), GatewayError> {
        let budget = self.budget();
        // A request that no share could take has only the budget to pass.
        let needs_share = !budget.is_small(total) && total <= self.budgets.session_bytes.limit();
        let Some(share) = needs_share.then(|| self.share()).flatten() else {
            return budget.claim(more, total, self.purpose);
        };
        share.claim(more, total, self.purpose)?;
        budget.claim(more, total, self.purpose).inspect_err(|_| share.release(more))?;
        self.shared.fetch_add(more, Ordering::AcqRel);
        Ok(())
    }

    /// Resolves when the body has paused for `timeout` (zero is for ever), or for `GRACE` while it
    /// blocks others. While other large bodies arrive on its connection, it may only be queued.
    pub async fn paused(&self, timeout: Duration) {
        let chunks = || self.sender.as_ref().map(|sender| sender.chunks.load(Ordering::Relaxed));
        let timeout = if timeout.is_zero() { Duration::MAX } else { timeout };
        let mut paused = Duration::ZERO;
        while paused < timeout && (paused.is_zero() || !self.blocks_others()) {
            let before = chunks();
            let step = GRACE.min(timeout - paused);
            tokio::time::sleep(step).await;
            paused = if chunks() == before { paused + step } else { Duration::ZERO };
        }
        self.budgets.slow_bodies.fetch_add(1, Ordering::Relaxed);
    }

    /// Waiting results fill the window of their connection, so then the pause is not the client's.
    fn blocks_others(&self) -> bool {
        let overflow = &self.budgets.overflow;
        !self.budget().is_small(self.held())
            && self.budget().usage().is_reached
            && !self.sender.as_ref().is_some_and(|sender| overflow.has_waiting(sender.session))
    }

    /// Counts a body of which `arrived` of `total` bytes are there. If it returns false, call
    /// [`Self::reserve`] for all of it.
    ///
    /// Reserving the rest spares it a late refusal. But the rest may never come, so that is done
    /// only in the first half of the budget.
    pub fn receive(&self, arrived: usize, total: usize) -> bool {
        let budget = self.budget();
        if budget.is_small(total) {
            return self.hold(total).is_ok();
        }
        if let Some(sender) = &self.sender {
            sender.chunks.fetch_add(1, Ordering::Relaxed);
        }
        let rest = total.saturating_sub(self.held());
        if rest == 0 || budget.used() + rest <= budget.limit() / 2 {
            return self.hold(total).is_ok();
        }
        rest <= budget.free(total, self.purpose) && self.hold_part(arrived, total).is_ok()
    }

    /// Records that the body is complete. If it has borrowed, it may have to wait for its command.
    pub async fn complete(&self) {
        if let unread @ 1.. = self.unread.load(Ordering::Acquire) {
            Box::pin(self.budgets.overflow.complete(unread, self.budget().limit())).await;
            self.unread.store(0, Ordering::Release);
        }
    }

    /// Bytes held.
    pub fn held(&self) -> usize {
        self.held.load(Ordering::Acquire)
    }

    /// Grows to at least `total` bytes. Only one thread at a time may call this.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if they are not available; the bytes held before stay held.
    pub fn hold(&self, total: usize) -> Result<(), GatewayError> {
        self.hold_part(total, total)
    }

    /// The `total` decides whether it is small, or a large body's first chunk would evade its share.
    fn hold_part(&self, part: usize, total: usize) -> Result<(), GatewayError> {
        let more = part.saturating_sub(self.held());
        if more == 0 {
            return Ok(());
        }
        let budget = self.budget();
        let overflow = &self.budgets.overflow;
        if let Err(refusal) = self.claim(more, total) {
            let borrows = |sender: &&Sender| overflow.borrow(sender.session, more, budget.limit());
            self.timeout.and(self.sender.as_deref()).filter(borrows).ok_or(refusal)?;
            self.borrowed.fetch_add(more, Ordering::AcqRel);
            self.unread.fetch_add(more, Ordering::AcqRel);
        }
        self.held.fetch_add(more, Ordering::AcqRel);
        Ok(())
    }

    /// Like [`Self::hold`], but a job's result waits for room.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if the request may not wait, or has waited in vain.
    pub async fn reserve(&self, total: usize) -> Result<(), GatewayError> {
        if self.hold(total).is_ok() {
            return Ok(());
        }
        // Boxed, so that other requests do not carry its state.
        Box::pin(self.wait_for(total)).await;
        self.hold(total).inspect_err(|refusal| match refusal {
            GatewayError::Overloaded { limit: Limit::SessionBytes, .. } => {
                self.budgets.session_bytes.count_refusal(refusal)
            }
            _ => self.budget().count_refusal(refusal),
        })
    }

    /// Checks an ordinary request again, once its body has shown that it will wait.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if it exceeds the share of [`Purpose::Waiting`].
    pub fn admit_waiting(&self) -> Result<(), GatewayError> {
        if self.purpose != Purpose::Ordinary {
            return Ok(());
        }
        let budget = self.budget();
        budget.claim(0, self.held(), Purpose::Waiting).inspect_err(|it| budget.count_refusal(it))
    }

    async fn wait_for(&self, total: usize) {
        let budget = self.budget();
        let overflow = &self.budgets.overflow;
        let (Some(sender), Some(timeout)) = (&self.sender, self.timeout) else { return };
        let Some(_unread) = overflow.wait(sender.session, total, budget.limit()) else { return };
        let succeeds = || self.hold(total).is_ok();
        let lacks_share = || self.share().is_some_and(|it| it.free(total, self.purpose) < total);
        let in_turn = async {
            while self.held() < total {
                // It leaves the queue while only its own connection can make room.
                budget.wait_until(|| succeeds() || lacks_share()).await;
                let _waiter = budget.waiter();
                budget.follow_releases(|| succeeds() || !lacks_share()).await;
            }
        };
        tokio::select! {
            biased;
            () = in_turn => {}
            // The borrower must not wait behind connections that wait for it.
            () = overflow.wait_until(sender, succeeds) => {}
            () = tokio::time::sleep(timeout) => {}
        }
    }
}

impl Drop for RequestBytes {
    fn drop(&mut self) {
        let borrowed = *self.borrowed.get_mut();
        if borrowed > 0 {
            self.budgets.overflow.repay(borrowed, *self.unread.get_mut());
        }
        if let shared @ 1.. = *self.shared.get_mut()
            && let Some(share) = self.share()
        {
            share.release(shared);
        }
        self.budget().release(self.held() - borrowed);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::pin::pin;

    use futures::FutureExt as _;
    use futures::future::join_all;
    use tokio::sync::Semaphore;
    use tokio::task::yield_now;
    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::permits::tests::admission;

    #[test]
    fn a_request_holds_its_known_size_until_it_is_dropped() {
        let tight = admission(|l| l.request_bytes = 80);
        let request = tight.request(Purpose::Ordinary, None, None);
        assert_eq!(request.hold(30), Ok(()));
        assert_eq!(request.hold(20), Ok(()), "it does not shrink");
        assert_eq!(tight.bytes(), 30);
        assert_eq!(request.hold(70), Ok(()));
        let other = tight.request(Purpose::Ordinary, None, None);
        let refused = other.hold(2).expect_err("over the limit").to_string();
        assert!(refused.ends_with(
            "70 of 80 bytes in use, 2 more requested, 10 reserved for workers and small requests"
        ));
        assert!(other.hold(1).is_ok());
        assert_eq!(request.hold(70), Ok(()), "what it holds is never refused");
        drop((request, other));
        assert_eq!(tight.bytes(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_result_waits_for_room_unless_only_its_own_connection_can_free_it() {
        let tight = admission(|l| l.request_bytes = 100);
        let result = async |session| {
            let timeout = Duration::from_secs(15);
            let bytes =
                tight.request(Purpose::JobResult, Some(tight.sender(session)), Some(timeout));
            let began = Instant::now();
            let is_admitted = bytes.reserve(80).await.is_ok();
            (is_admitted.then_some(bytes), began.elapsed().as_secs())
        };
        let admitted = [result(1).await.0.unwrap(), result(1).await.0.unwrap()];
        let borrowed = result(1).await.0.unwrap();
        let unrelated_request = async {
            sleep(Duration::from_secs(1)).await;
            drop(tight.request(Purpose::Ordinary, None, None));
        };
        assert_matches!(tokio::join!(result(1), unrelated_request).0, (None, 2));
        assert_matches!(result(2).await, (None, 15));
        let repay = async move {
            sleep(Duration::from_secs(3)).await;
            drop((admitted, borrowed));
        };
        assert_matches!(tokio::join!(result(2), repay).0, (Some(_), 3));
        assert_eq!(tight.budget(Limit::ResultBytes).usage().refused, 2);
        let _full_again = [result(1).await, result(1).await, result(1).await];
        assert_matches!(result(1).await, (None, 2), "it waits the second time too");
    }

    #[test]
    fn a_connection_gets_its_share_back_after_each_request() {
        let limits = admission(|_| ());
        let sender = limits.sender(1);
        for _ in 0..1_000 {
            let request = limits.request(Purpose::Ordinary, Some(sender.clone()), None);
            assert_eq!(request.hold(2 << 20), Ok(()));
        }
    }

    /// Sends results of `size` bytes in chunks of 16 KiB, one of each in turn, as gRPC for Go does.
    /// Returns how many pass, and the seconds that it takes.
    async fn interleave(connections: u64, results: usize, size: usize) -> (usize, u64) {
        const CHUNK: usize = 16 << 10;
        let admission = admission(|_| ());
        let began = Instant::now();
        let result = async |sender: Arc<Sender>, window: Arc<Semaphore>| {
            let timeout = Some(Duration::from_secs(15));
            let bytes = admission.request(Purpose::JobResult, Some(sender), timeout);
            let mut arrived = 0;
            while arrived < size {
                let _chunk = window.acquire().await.unwrap();
                yield_now().await;
                arrived = size.min(arrived + CHUNK);
                if !bytes.receive(arrived, size) {
                    // The client goes on sending it, until the window of the connection is full.
                    let mut room = pin!(bytes.reserve(size));
                    let mut unread = Vec::new();
                    let is_admitted = loop {
                        tokio::select! {
                            biased;
                            outcome = &mut room => break outcome.is_ok(),
                            chunk = window.acquire(), if arrived + unread.len() * CHUNK < size => {
                                unread.push(chunk);
                            }
                        }
                    };
                    if !is_admitted {
                        return false;
                    }
                }
            }
            bytes.complete().await;
            sleep(Duration::from_millis(10)).await;
            true
        };
        let calls = (1..=connections).flat_map(|session| {
            let sender = admission.sender(session);
            let window = Arc::new(Semaphore::new(64));
            Vec::from_iter((0..results).map(|_| result(sender.clone(), window.clone())))
        });
        let passed = join_all(calls).await.into_iter().filter(|has_passed| *has_passed).count();
        assert_eq!(admission.budget(Limit::ResultBytes).used(), 0);
        (passed, began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn interleaved_results_pass_without_a_pause() {
        for (connections, results, size) in
            [(1, 128, 1_000_000), (1, 180, 1_000_000), (1, 45, 4_000_000), (4, 128, 1_000_000)]
        {
            let all = connections as usize * results;
            assert_eq!(interleave(connections, results, size).await, (all, 0), "{results}, {size}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn of_too_many_interleaved_results_only_the_excess_is_refused_after_one_pause() {
        for (results, size) in [(200, 1_000_000), (500, 1_000_000), (3_000, 100_000)] {
            let (passed, seconds) = interleave(1, results, size).await;
            assert!(passed * size >= 175 << 20 && seconds == 2, "{passed} passed in {seconds} s");
        }
    }

    #[test]
    fn a_body_is_read_only_if_its_rest_would_fit() {
        let tight = admission(|l| l.request_bytes = 80);
        let is_read = |total| tight.request(Purpose::Ordinary, None, None).receive(5, total);
        assert_eq!([70, 71].map(is_read), [true, false]);
    }

    #[test]
    fn only_an_ordinary_request_that_will_wait_is_limited_to_half() {
        let tight = admission(|l| l.request_bytes = 80);
        for (purpose, bytes, may_wait) in [
            (Purpose::Ordinary, 40, true),
            (Purpose::Ordinary, 41, false),
            (Purpose::Priority, 41, true),
        ] {
            let request = tight.request(purpose, None, None);
            request.hold(bytes).unwrap();
            assert_eq!(request.admit_waiting().is_ok(), may_wait, "{purpose:?}, {bytes}");
        }
    }

    #[test]
    fn bodies_that_are_only_announced_take_at_most_half() {
        let admission = admission(|l| l.request_bytes = 64 << 20);
        let requests = [(); 100].map(|()| admission.request(Purpose::Ordinary, None, None));
        assert!(requests.iter().all(|request| request.receive(500, 1 << 20)));
        assert_eq!(admission.bytes(), (32 << 20) + 68 * 500);
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_does_not_time_out_behind_another_of_its_connection() {
        let admission = admission(|_| ());
        let sender = admission.sender(1);
        let [queued, moving, small] =
            [(); 3].map(|()| admission.request(Purpose::Ordinary, Some(sender.clone()), None));
        let began = Instant::now();
        tokio::join!(queued.paused(Duration::from_secs(60)), async {
            sleep(Duration::from_secs(55)).await;
            assert!(moving.receive(500, 1 << 20));
            sleep(Duration::from_secs(30)).await;
            assert!(small.receive(50, 100), "a small body does not extend the timeout");
        });
        assert_eq!((began.elapsed().as_secs(), admission.slow_bodies()), (120, 1));

        let _others = admission.budget(Limit::RequestBytes).take_always(64 << 20);
        moving.paused(Duration::from_secs(60)).await;
        assert_eq!(began.elapsed().as_secs(), 130, "sooner while its memory is needed");
        queued.paused(Duration::from_secs(60)).await;
        assert_eq!(began.elapsed().as_secs(), 190, "but not if it holds little");
    }

    #[test]
    fn a_full_share_stops_only_large_requests_that_it_could_take() {
        let limits = admission(|_| ());
        let sender = limits.sender(1);
        let share = limits.budget(Limit::SessionBytes).limit();
        let request = |purpose| limits.request(purpose, Some(sender.clone()), None);
        let _full = request(Purpose::Ordinary).share().unwrap().take_always(share);
        let fits = |bytes| request(Purpose::Ordinary).hold(bytes).is_ok();
        assert_eq!([100, share / 2, share, share + 1].map(fits), [true, false, false, true]);
        assert_eq!(request(Purpose::JobResult).hold(share / 2), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_waiting_result_continues_as_soon_as_there_is_room() {
        let limits = admission(|_| ());
        let budget = limits.budget(Limit::ResultBytes);
        let full = budget.take_always(2 * budget.limit());
        let [borrower, next] = [1, 2].map(|session| {
            limits.request(Purpose::JobResult, Some(limits.sender(session)), Some(GRACE))
        });
        borrower.hold(1 << 20).unwrap();
        let mut waiting = Box::pin(next.reserve(1 << 20));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        drop(full);
        assert_eq!(waiting.now_or_never(), Some(Ok(())));

        // The same holds for room in the share of its connection.
        let last = limits.request(Purpose::JobResult, next.sender.clone(), Some(GRACE));
        let mut waiting = pin!(last.reserve(limits.budget(Limit::SessionBytes).limit()));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        drop(next);
        assert_eq!(waiting.now_or_never(), Some(Ok(())));
    }
}
