//! Corrects how actix-http delimits the bodies of two kinds of HTTP/1 exchange.
//!
//! It takes everything after a WebSocket offer for the request's body, although the gateway
//! declines the offer. And it announces chunks to clients that cannot read or will not get them.

use actix_web::body::{BodySize, MessageBody as _};
use actix_web::dev;
use actix_web::http::header::{TRANSFER_ENCODING, UPGRADE};
use actix_web::http::{ConnectionType, Version};
use actix_web::web::Payload;
use actix_web::{FromRequest as _, HttpRequest, HttpResponse};
use futures::{StreamExt as _, stream};

use super::super::request::body::announced_length;

/// The request's body, which ends where its headers say.
pub(in crate::http) fn request_body(request: &HttpRequest, payload: Payload) -> Payload {
    if !offers_websocket(request) || request.headers().contains_key(TRANSFER_ENCODING) {
        return payload;
    }
    let length = announced_length(request.headers()).unwrap_or(0);
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    let body = stream::try_unfold((payload, length), async |(mut payload, remaining)| {
        if remaining == 0 {
            return Ok(None);
        }
        let incomplete = actix_web::error::PayloadError::Incomplete(None);
        let mut chunk = payload.next().await.unwrap_or(Err(incomplete))?;
        chunk.truncate(remaining);
        let remaining = remaining - chunk.len();
        Ok(Some((chunk, (payload, remaining))))
    });
    let mut body: dev::Payload = dev::Payload::Stream { payload: Box::pin(body) };
    Payload::from_request(request, &mut body).into_inner().expect("this extractor cannot fail")
}

/// Ends a response of unknown length by closing the connection, where chunks are not possible. A
/// connection with a WebSocket offer cannot be used again in any case.
pub(in crate::http) fn delimit_response(request: &HttpRequest, response: &mut HttpResponse) {
    let streamed = response.body().size() == BodySize::Stream;
    if offers_websocket(request) || (streamed && request.version() < Version::HTTP_11) {
        let head = response.head_mut();
        head.no_chunking(true);
        head.set_connection_type(ConnectionType::Close);
    }
}

fn offers_websocket(request: &HttpRequest) -> bool {
    let mut offers = request.headers().get_all(UPGRADE);
    request.version() < Version::HTTP_2
        && offers.any(|offer| offer.as_bytes().trim_ascii().eq_ignore_ascii_case(b"websocket"))
}
