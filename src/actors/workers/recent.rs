//! A value that is expensive to fetch, shared by all who ask for it at about the same time.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::task::JoinError;
use tokio::time::Instant;

use beegate_runtime::task;

/// How long a value is used after it has arrived.
const LIFETIME: Duration = Duration::from_secs(1);

/// The last value, and when it arrived. At most one fetch runs at a time. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Recent<T>(Arc<Mutex<Option<(T, Instant)>>>);

impl<T: Clone + Send + 'static> Recent<T> {
    /// The last value if it is recent, and otherwise the result of `fetch`.
    pub(super) async fn get(
        &self,
        fetch: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, JoinError> {
        let mut last = Arc::clone(&self.0).lock_owned().await;
        if let Some((value, _)) = last.as_ref().filter(|(_, at)| at.elapsed() < LIFETIME) {
            return Ok(value.clone());
        }
        // A task of its own, or each caller that disconnects could start another fetch.
        let fetch = async move {
            let value = fetch.await;
            *last = Some((value.clone(), Instant::now()));
            value
        };
        task::spawn(fetch).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

    use futures::future::try_join_all;
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn callers_share_a_slow_fetch_even_if_the_first_gives_up() {
        static FETCHES: AtomicU32 = AtomicU32::new(0);
        let recent = Recent::default();
        let get = || {
            recent.get(async {
                let number = FETCHES.fetch_add(1, Relaxed) + 1;
                sleep(2 * LIFETIME).await;
                number
            })
        };
        timeout(LIFETIME, get()).await.unwrap_err();
        assert_eq!(try_join_all((0..100).map(|_| get())).await.unwrap(), [1; 100]);
        sleep(LIFETIME / 2).await;
        assert_eq!(get().await.unwrap(), 1);
        sleep(LIFETIME).await;
        assert_eq!(get().await.unwrap(), 2);
    }
}
