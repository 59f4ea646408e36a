//! A response body that gives up its memory if its client does not read.
//!
//! The server does not poll the body of a blocked connection, so a task has to take it away.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use bytes::Bytes;
use tokio_util::task::AbortOnDropHandle;

use super::jobs_body::{JobsBody, PIECE};
use crate::call::unread;
use beegate_actors::gateway::Charge;
use beegate_runtime::task;

struct Evictable {
    size: BodySize,
    body: Rc<RefCell<Option<JobsBody>>>,
    _watch: AbortOnDropHandle<()>,
}

/// Lets `body` fail when the memory of `charge` is needed. A single piece leaves at once anyway.
pub(in crate::http) fn evictable(body: JobsBody, charge: Option<Arc<Charge>>) -> BoxBody {
    let size = body.size();
    if matches!(size, BodySize::Sized(bytes) if bytes <= PIECE as u64) {
        return body.boxed();
    }
    let body = Rc::new(RefCell::new(Some(body)));
    let watched = Rc::clone(&body);
    let watch = task::spawn_local(async move {
        unread::eviction(charge).await;
        watched.take();
    });
    Evictable { size, body, _watch: AbortOnDropHandle::new(watch) }.boxed()
}

impl MessageBody for Evictable {
    type Error = io::Error;

    fn size(&self) -> BodySize {
        self.size
    }

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Bytes>>> {
        match &mut *self.body.borrow_mut() {
            Some(body) => Pin::new(body).poll_next(cx),
            None => Poll::Ready(Some(Err(io::Error::other(unread::EVICTED)))),
        }
    }
}
