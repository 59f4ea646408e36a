//! Reads request bodies within size and time limits. Their bytes are reserved from the memory
//! budget before they are buffered.

use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderMap};
use actix_web::web::Payload;
use bytes::{Bytes, BytesMut};
use futures::StreamExt;

use beegate_actors::gateway::RequestBytes;
use beegate_error::GatewayError;

/// Why a body could not be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::http) enum BodyError {
    /// It is larger than the limit.
    TooLarge,
    /// It paused for too long.
    TooSlow,
    /// The client disconnected, or the body's framing is invalid.
    Broken,
    /// The memory budget is exhausted.
    NoCapacity(GatewayError),
}

impl BodyError {
    /// The HTTP status.
    pub(in crate::http) fn status(&self) -> StatusCode {
        match self {
            Self::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::TooSlow => StatusCode::REQUEST_TIMEOUT,
            Self::Broken => StatusCode::BAD_REQUEST,
            Self::NoCapacity(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// The body's length according to `Content-Length`, which `Transfer-Encoding` overrides.
pub(in crate::http) fn announced_length(headers: &HeaderMap) -> Option<u64> {
    let length = headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok();
    length.filter(|_| !headers.contains_key(header::TRANSFER_ENCODING))
}

/// Reads the whole body, up to `limit` bytes, which are reserved in `bytes`. It may pause for
/// `timeout`, or for ever if that is zero.
pub(in crate::http) async fn read(
    headers: &HeaderMap,
    mut payload: Payload,
    limit: usize,
    timeout: Duration,
    bytes: &RequestBytes,
) -> Result<Bytes, BodyError> {
    let announced = announced_length(headers).unwrap_or(0).try_into().unwrap_or(usize::MAX);
    let count = async |arrived: usize| match arrived.max(announced) {
        total if total > limit => Err(BodyError::TooLarge),
        total if bytes.receive(arrived, total) => Ok(()),
        total => bytes.reserve(total).await.map_err(BodyError::NoCapacity),
    };
    count(0).await?;
    // Most bodies arrive in one chunk and need no copy.
    let mut first = Bytes::new();
    let mut joined = BytesMut::new();
    while let Some(chunk) = tokio::select! {
        biased;
        chunk = payload.next() => chunk,
        () = bytes.paused(timeout) => return Err(BodyError::TooSlow),
    } {
        let chunk = chunk.map_err(|_| BodyError::Broken)?;
        count(first.len() + joined.len() + chunk.len()).await?;
        if first.is_empty() && joined.is_empty() {
            first = chunk;
            continue;
        }
        // An announced length is usually held, and the buffer then never moves.
        joined.reserve(bytes.held() - joined.len());
        joined.extend_from_slice(&std::mem::take(&mut first));
        joined.extend_from_slice(&chunk);
    }
    bytes.complete().await;
    Ok(if joined.is_empty() { first } else { joined.freeze() })
}
