//! Reads request bodies within size and time limits. Their bytes are reserved from the memory
//! budget before they are buffered: all at once for an announced length, otherwise per chunk.

use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderMap};
use actix_web::web::Payload;
use bytes::{Bytes, BytesMut};
use futures::{FutureExt, StreamExt};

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
    if let Some(length) = announced_length(headers) {
        let length = usize::try_from(length).ok().filter(|&length| length <= limit);
        bytes.reserve(length.ok_or(BodyError::TooLarge)?).await.map_err(BodyError::NoCapacity)?;
    }
    let timeout = if timeout.is_zero() { Duration::MAX } else { timeout };
    // Most bodies arrive in one chunk and need no copy.
    let mut first = Bytes::new();
    let mut joined = BytesMut::new();
    loop {
        // Most chunks are already there, and need no timer.
        let next = match payload.next().now_or_never() {
            Some(next) => next,
            None => tokio::time::timeout(timeout, payload.next()).await.map_err(|_| {
                bytes.record_body_timeout();
                BodyError::TooSlow
            })?,
        };
        let Some(chunk) = next else { break };
        let chunk = chunk.map_err(|_| BodyError::Broken)?;
        let length = first.len() + joined.len() + chunk.len();
        if length > limit {
            return Err(BodyError::TooLarge);
        }
        bytes.reserve(length).await.map_err(BodyError::NoCapacity)?;
        if first.is_empty() && joined.is_empty() {
            first = chunk;
            continue;
        }
        // An announced length is already held, and the buffer then never moves.
        joined.reserve(bytes.held() - joined.len());
        joined.extend_from_slice(&std::mem::take(&mut first));
        joined.extend_from_slice(&chunk);
    }
    Ok(if joined.is_empty() { first } else { joined.freeze() })
}
