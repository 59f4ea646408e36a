//! Translates large requests on tokio's blocking threads.
//!
//! A megabyte of JSON takes milliseconds to convert. On a data thread, the calls of all its other
//! connections would wait that long.

use std::num::NonZero;
use std::panic::resume_unwind;
use std::sync::LazyLock;
use std::thread::available_parallelism;

use tokio::sync::Semaphore;
use tokio::task::{JoinError, spawn_blocking};

use beegate_error::GatewayError;
use beegate_request_log::{Detached, note};

/// The size in bytes above which a request is large.
const LARGE: usize = 128 * 1024;

/// One translation per core. Other requests wait while their bytes still count against
/// `limits.request_bytes`, and stop waiting if they are cancelled.
static SLOTS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(available_parallelism().map_or(1, NonZero::get)));

/// Whether a request of this many bytes belongs in [`offload`].
pub(crate) fn is_large(bytes: usize) -> bool {
    bytes > LARGE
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
    async fn a_panic_reaches_the_call_and_frees_its_slot() {
        for _ in 0..=available_parallelism().unwrap().get() {
            let call = AssertUnwindSafe(offload::<()>(|| panic!("in a translation")));
            let panic = call.catch_unwind().await.unwrap_err();
            assert_eq!(panic.downcast_ref(), Some(&"in a translation"));
        }
    }
}
