//! Corrects how actix-http delimits the bodies of three kinds of HTTP/1 exchange.
//!
//! It takes everything after a WebSocket offer without a body for one, although the gateway
//! declines the offer. It waits without a timeout for the rest of a chunked body that its handler
//! has dropped. And it announces chunks to clients that cannot read or will not get them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use actix_web::body::{BodySize, MessageBody as _};
use actix_web::dev::{Payload, ServiceRequest};
use actix_web::http::header::{TRANSFER_ENCODING, UPGRADE};
use actix_web::http::{ConnectionType, Version};
use actix_web::{HttpMessage as _, HttpRequest, HttpResponse};
use futures::{StreamExt as _, stream};

use super::super::request::body::announced_length;
use super::pipeline::Pipeline;

/// Keeps a connection's latest chunked body from being dropped. If that is incomplete at the time
/// of the response, actix-http then closes the connection, as it does for a body with a length.
#[derive(Default)]
pub(crate) struct LastBody(Cell<Option<Rc<RefCell<Payload>>>>);

/// Makes the request's body end where its headers say, and at the latest with the response. It also
/// makes room for the next request.
pub(crate) fn delimit_request(mut request: ServiceRequest) -> ServiceRequest {
    if let Some(pipeline) = request.conn_data::<Rc<Pipeline>>() {
        pipeline.advance();
    }
    if request.headers().contains_key(TRANSFER_ENCODING) {
        let body = Rc::new(RefCell::new(request.take_payload()));
        if let Some(LastBody(last)) = request.conn_data() {
            last.set(Some(Rc::clone(&body)));
        }
        let chunks = stream::poll_fn(move |cx| body.borrow_mut().poll_next_unpin(cx));
        request.set_payload(Payload::Stream { payload: Box::pin(chunks) });
    } else if offers_websocket(request.request())
        && announced_length(request.headers()).unwrap_or(0) == 0
    {
        request.set_payload(Payload::None);
    }
    request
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
