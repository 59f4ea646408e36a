//! Responses that their client does not read, while others wait for `limits.response_bytes`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::large::is_large;
use beegate_actors::gateway::{Charge, Gateway};

/// How long a response may stay unread while its memory is needed.
const GRACE: Duration = Duration::from_secs(5);

/// The error of such a response.
pub(crate) const EVICTED: &str = "the response was not read, and limits.response_bytes is reached";

/// Counts the reply to a command, if it is large. It cannot wait for room, because it is already in
/// memory. The error needs a status after which clients do not repeat the command.
pub(crate) fn charge(gateway: &Gateway, bytes: usize) -> Result<Option<Arc<Charge>>, &'static str> {
    let dropped = "the command was executed, but its response exceeds limits.response_bytes";
    is_large(bytes).then(|| gateway.response_bytes(bytes).map(Arc::new).ok_or(dropped)).transpose()
}

/// Resolves when a response that is still unsent must give up its memory.
pub(crate) async fn eviction(charge: Option<Arc<Charge>>) {
    let Some(charge) = charge else { return std::future::pending().await };
    loop {
        tokio::time::sleep(GRACE).await;
        if charge.is_contended() {
            return;
        }
    }
}

/// Takes the next piece of a response of `total` bytes. That of a large one is a copy, because a
/// slice in a blocked connection would keep all of it in memory.
pub(crate) fn next_piece(rest: &mut Bytes, most: usize, total: usize) -> Bytes {
    let piece = rest.split_to(most.min(rest.len()));
    if is_large(total) { Bytes::copy_from_slice(&piece) } else { piece }
}
