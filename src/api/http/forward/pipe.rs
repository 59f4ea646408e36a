//! A small buffer between the task that reads a body and the connection that writes it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::Stream;
use parking_lot::Mutex;
use tokio::sync::mpsc;

/// Sends the chunks and then `None`. Dropping it earlier aborts the body, so that the peer cannot
/// take a truncated body for a complete one.
pub(super) type Sender = mpsc::Sender<Option<Bytes>>;

/// The receiving end. Clones share it, so a body that nobody has read survives a failed connect.
#[derive(Clone, Debug)]
pub(super) struct Chunks(Arc<Mutex<mpsc::Receiver<Option<Bytes>>>>);

pub(super) fn pipe() -> (Sender, Chunks) {
    // Room for one chunk and the end.
    let (sender, receiver) = mpsc::channel(2);
    (sender, Chunks(Arc::new(Mutex::new(receiver))))
}

impl Stream for Chunks {
    type Item = io::Result<Bytes>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut receiver = self.0.lock();
        receiver.poll_recv(cx).map(|received| match received {
            Some(chunk) => chunk.map(Ok),
            None => Some(Err(io::ErrorKind::UnexpectedEof.into())),
        })
    }
}
