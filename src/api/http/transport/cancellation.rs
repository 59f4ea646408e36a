//! Notices that the client of a request has left.
//!
//! With HTTP/2, actix-http runs each handler as a task of its own, which outlives a reset of its stream and even
//! its connection. The only sign of a reset is that the request's body fails if it is read again.
//! That wakes nobody, so each request checks its body when its connection has received a reset.

use std::time::Duration;

use actix_web::http::Version;
use actix_web::{HttpRequest, HttpResponse};
use futures::{FutureExt as _, StreamExt as _};
use tokio::sync::watch;

use super::connection::Connection;
use super::upload::Upload;

/// Limits the work on a connection with many open requests and many resets.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Waits for a response; `None` if its HTTP/2 client has left. With HTTP/1.1, it probes a client
/// that has half-closed, and actix-http drops the request once that probe has failed.
pub(in crate::http) async fn unless_cancelled(
    responding: impl Future<Output = HttpResponse>,
    request: &HttpRequest,
    connection: Option<&Connection>,
    upload: &mut Upload,
) -> Option<HttpResponse> {
    match connection {
        Some(Connection { resets: Some(resets), .. }) => tokio::select! {
            biased;
            response = responding => Some(response),
            () = cancelled(upload, resets.clone()) => None,
        },
        Some(connection) if request.version() == Version::HTTP_11 => {
            Some(connection.half_close.watch(responding).await)
        }
        _ => Some(responding.await),
    }
}

/// Resolves when the request's stream is reset, or its connection has ended.
async fn cancelled(upload: &mut Upload, mut resets: watch::Receiver<()>) {
    while resets.changed().await.is_ok() && !is_reset(upload) {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // Only the start of the frame may have arrived before.
        if is_reset(upload) {
            return;
        }
    }
}

fn is_reset(upload: &mut Upload) -> bool {
    // A handler that still reads the body gets the error itself.
    let Some(body) = upload.unread() else { return false };
    while let Some(Some(unread)) = body.next().now_or_never() {
        if unread.is_err() {
            return true;
        }
    }
    false
}
