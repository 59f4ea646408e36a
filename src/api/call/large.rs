//! Translates large requests and responses on tokio's blocking threads.
//!
//! A megabyte of JSON takes milliseconds to convert. On a data thread, the calls of all its other
//! connections would wait that long.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use tokio::sync::Semaphore;
use tokio::task::{JoinError, spawn_blocking};

use beegate_actors::gateway::{ActivatedJob, Gateway};
use beegate_error::GatewayError;
use beegate_model::{Reply, ValueType, event};
use beegate_request_log::{Detached, note};

/// The size in bytes above which a request or a response is large.
const LARGE: usize = 128 * 1024;

/// The translations that may run at once. Others wait in turn, requests while their bytes still
/// count against `limits.request_bytes`.
static SLOTS: Semaphore = Semaphore::const_new(1);
static SLOT_COUNT: AtomicUsize = AtomicUsize::new(1);

/// Allows one translation for each of the gateway's data threads. The cores are no measure, because
/// a container without a CPU limit sees all of its node's. Gateways in one process share the slots.
pub(crate) fn allow_translations(gateway: &Gateway) {
    let threads = gateway.data_threads();
    let before = SLOT_COUNT.fetch_max(threads, Relaxed);
    SLOTS.add_permits(threads.saturating_sub(before));
}

/// Whether a request of this many bytes belongs in [`offload`].
pub(crate) fn is_large(bytes: usize) -> bool {
    bytes > LARGE
}

/// The bytes of a reply that its response has as JSON. Most replies only echo their command's
/// variables, and must not wait behind other translations for that.
pub(crate) fn reply_bytes(reply: &Reply) -> usize {
    use ValueType::{DecisionEvaluation, Expression, ProcessInstanceResult};
    match reply.value_type {
        ProcessInstanceResult | DecisionEvaluation | Expression => reply.value.len(),
        _ => 0,
    }
}

/// The bytes of these jobs that their response has as JSON.
pub(crate) fn job_bytes(jobs: &[ActivatedJob]) -> usize {
    let records = jobs.iter().map(|job| &job.record);
    records.map(|job| job.variables.as_msgpack().len() + job.custom_headers.0.len()).sum()
}

/// Runs `write`, which converts this many bytes: at once, or on another thread if they are many.
///
/// # Errors
/// Those of `write` and of [`offload`].
pub(crate) async fn offload_if_large<T, E>(
    bytes: usize,
    write: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, E>
where
    T: Send + 'static,
    E: From<GatewayError> + Send + 'static,
{
    // Boxed, so that small responses do not carry its state.
    if is_large(bytes) { Box::pin(offload(write)).await? } else { write() }
}

/// Runs `translate` on another thread, as part of the current call: its annotations reach the
/// call's log entry, and its panic is raised here.
///
/// # Errors
/// [`GatewayError::ShuttingDown`] if the runtime stops first.
pub(crate) async fn offload<T: Send + 'static>(
    translate: impl FnOnce() -> T + Send + 'static,
) -> Result<T, GatewayError> {
    let slot = SLOTS.acquire().await.map_err(|_| GatewayError::ShuttingDown)?;
    event!(Debug, "translation_offloaded", free_slots = SLOTS.available_permits());
    let call = Detached::current();
    let task = spawn_blocking(move || {
        let _slot = slot;
        call.run(translate)
    });
    match task.await.map_err(JoinError::try_into_panic) {
        Ok((translated, annotations)) => {
            note(|note| *note = annotations);
            Ok(translated)
        }
        Err(Ok(panic)) => resume_unwind(panic),
        Err(Err(_cancelled)) => Err(GatewayError::ShuttingDown),
    }
}

#[cfg(test)]
mod tests {
    use std::panic::AssertUnwindSafe;
    use std::sync::mpsc;
    use std::time::Duration;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn the_thread_serves_other_calls_meanwhile() {
        let (other_call, served) = mpsc::channel();
        let large = offload(move || served.recv_timeout(Duration::from_secs(30)));
        let (translated, sent) = futures::join!(large, async { other_call.send(7) });
        assert_eq!((translated.unwrap(), sent), (Ok(7), Ok(())));
    }

    #[tokio::test]
    async fn only_a_large_response_leaves_the_thread() {
        let thread = || Ok::<_, GatewayError>(std::thread::current().id());
        assert_eq!(offload_if_large(128 * 1024, thread).now_or_never(), Some(thread()));
        assert_ne!(offload_if_large(128 * 1024 + 1, thread).await.unwrap(), thread().unwrap());
    }

    #[tokio::test]
    async fn a_panic_reaches_the_call_and_frees_its_slot() {
        for _ in 0..=SLOT_COUNT.load(Relaxed) {
            let call = AssertUnwindSafe(offload::<()>(|| panic!("in a translation")));
            let panic = call.catch_unwind().await.unwrap_err();
            assert_eq!(panic.downcast_ref(), Some(&"in a translation"));
        }
    }
}
