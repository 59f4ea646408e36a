//! Counts a response of unknown length for its caller, while it is sent.

use std::pin::Pin;
use std::task::{Context, Poll};

use actix_web::HttpResponse;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use bytes::Bytes;

use beegate_request_log::Meter;

pub(in crate::http) fn metered(response: HttpResponse, meter: Meter) -> HttpResponse {
    response.map_body(|_, body| Metered { body, meter }).map_into_boxed_body()
}

struct Metered {
    body: BoxBody,
    meter: Meter,
}

impl MessageBody for Metered {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let next = Pin::new(&mut self.body).poll_next(cx);
        if let Poll::Ready(Some(Ok(chunk))) = &next {
            self.meter.add_response_bytes(chunk.len());
        }
        next
    }
}
