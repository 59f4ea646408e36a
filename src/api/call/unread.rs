//! Responses that their client does not read, while others wait for `limits.response_bytes`.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;

use super::large::is_large;
use beegate_actors::gateway::{Activity, Charge, Gateway};

/// For how many seconds a response may make no progress while its memory is needed. Clients open
/// their window in steps of up to a megabyte, so a slow one is silent in between.
const GRACE: u32 = 10;
/// The same while its connection takes other responses, behind which it may only be queued.
const SHARED_GRACE: u32 = 60;

/// The error of such a response.
pub(crate) const EVICTED: &str = "the response was not read, and limits.response_bytes is reached";

/// Counts the reply to a command, if it is large. It cannot wait for room, because it is already in
/// memory. The error needs a status after which clients do not repeat the command.
pub(crate) fn charge(gateway: &Gateway, bytes: usize) -> Result<Option<Arc<Charge>>, &'static str> {
    let dropped = "the command was executed, but its response exceeds limits.response_bytes";
    is_large(bytes).then(|| gateway.response_bytes(bytes).map(Arc::new).ok_or(dropped)).transpose()
}

/// Resolves when a response must give up its memory. Restart it whenever a piece has left.
pub(crate) async fn stalled(charge: &Charge, connection: &Activity) {
    let mut seconds = 0;
    let mut last_progress = 0;
    while seconds < SHARED_GRACE.min(last_progress + GRACE) || !charge.is_contended() {
        let before = connection.pieces.load(Relaxed);
        tokio::time::sleep(Duration::from_secs(1)).await;
        seconds += 1;
        if connection.pieces.load(Relaxed) != before {
            last_progress = seconds;
        }
    }
}

/// Takes the next piece of a response of `total` bytes. That of a large one is a copy, because a
/// slice in a blocked connection would keep all of it in memory.
pub(crate) fn next_piece(rest: &mut Bytes, most: usize, total: usize) -> Bytes {
    let piece = rest.split_to(most.min(rest.len()));
    if is_large(total) { Bytes::copy_from_slice(&piece) } else { piece }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep, timeout};

    use super::*;
    use beegate_actors::admission::response_bytes::ResponseBytes;

    #[tokio::test(start_paused = true)]
    async fn a_response_is_stalled_only_while_its_memory_is_needed() {
        let memory = ResponseBytes::new(1_000);
        let connection = Activity::new();
        let charge = memory.admit_reply(500).unwrap();
        assert!(timeout(Duration::from_secs(600), stalled(&charge, &connection)).await.is_err());
        let _poll = memory.total.waiter();
        for (pieces_of_others, expected) in [(0, 10), (3, 23), (100, 60)] {
            let others = async {
                for _ in 0..pieces_of_others {
                    sleep(Duration::from_millis(4_100)).await;
                    connection.pieces.fetch_add(1, Relaxed);
                }
            };
            let began = Instant::now();
            let own = async {
                stalled(&charge, &connection).await;
                began.elapsed().as_secs()
            };
            assert_eq!(tokio::join!(own, others).0, expected);
        }
    }
}
