//! Request handlers by subject, and the [`Responder`] that sends their replies.
//!
//! A handler is called on the connection's task and must not block. It responds immediately or
//! later, from any thread. Handlers that need to wait are async functions.

use std::collections::HashMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use beegate_model::event;
use beegate_runtime::task;
use beegate_wire::address::Address;
use beegate_wire::frame::{Status, Subject};

/// A request from a peer.
#[derive(Clone, Debug)]
pub struct Message {
    /// The subject, which selects the handler.
    pub subject: Subject,
    /// Its content.
    pub payload: Bytes,
    /// The advertised address that the sender claims.
    pub sender: Address,
}

/// The result of an async handler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HandlerReply {
    /// Status 0 and these bytes.
    Reply(Bytes),
    /// Status 2 and this message.
    Error(String),
    /// No reply, for subjects with one-way messages.
    Nothing,
}

/// Handles the requests of a subject.
pub trait Handler: Send + Sync + 'static {
    /// Handles one request without blocking. If the responder is dropped, no reply is sent.
    fn handle(&self, message: Message, responder: Responder);
}

impl<F> Handler for F
where
    F: Fn(Message, Responder) + Send + Sync + 'static,
{
    fn handle(&self, message: Message, responder: Responder) {
        self(message, responder);
    }
}

/// The handlers of a server by exact subject. Complete before serving begins.
#[derive(Default)]
pub struct Handlers {
    by_subject: HashMap<Box<str>, Arc<dyn Handler>>,
    /// The fallback for all other subjects.
    others: Option<Arc<dyn Handler>>,
}

impl Handlers {
    /// Creates an empty set, which replies to every request with status 1.
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers the handler for `subject`, replacing any earlier one.
    pub fn on(&mut self, subject: &str, handler: impl Handler) {
        self.by_subject.insert(subject.into(), Arc::new(handler));
    }

    /// Registers an async handler for `subject`. Each call runs as a separate task.
    pub fn on_async<F, A>(&mut self, subject: &str, handler: F)
    where
        F: Fn(Message) -> A + Send + Sync + 'static,
        A: Future<Output = HandlerReply> + Send + 'static,
    {
        self.on(subject, move |message: Message, responder: Responder| {
            let result = handler(message);
            task::spawn(async move { responder.respond(result.await) });
        });
    }

    /// Registers the fallback for subjects without a handler.
    pub fn fallback(&mut self, handler: impl Handler) {
        self.others = Some(Arc::new(handler));
    }

    /// The handler of a subject.
    pub fn get(&self, subject: &str) -> Option<&Arc<dyn Handler>> {
        self.by_subject.get(subject).or(self.others.as_ref())
    }
}

impl fmt::Debug for Handlers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.by_subject.keys()).finish()
    }
}

/// A reply queued for the connection's writer. Dropping it releases the permit, so a peer that does
/// not read its replies cannot send more requests.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub id: i64,
    pub status: Status,
    pub payload: Bytes,
    pub permit: Option<OwnedSemaphorePermit>,
}

/// Sends the reply to a request. It does nothing if the peer has disconnected.
#[derive(Debug)]
pub struct Responder {
    id: i64,
    replies: mpsc::UnboundedSender<Outgoing>,
    permit: Option<OwnedSemaphorePermit>,
}

impl Responder {
    pub(super) fn new(
        id: i64,
        replies: mpsc::UnboundedSender<Outgoing>,
        permit: OwnedSemaphorePermit,
    ) -> Self {
        Self { id, replies, permit: Some(permit) }
    }

    /// Status 0 with a result.
    pub fn reply(self, payload: Bytes) {
        self.send(Status::Ok, payload);
    }

    /// Status 2 with a message.
    pub fn error(self, text: impl Into<String>) {
        self.send(Status::HandlerException, Bytes::from(text.into()));
    }

    /// Status 1, as if the subject had no handler.
    pub fn no_handler(self, subject: &Subject) {
        self.send(Status::NoHandler, subject.to_bytes());
    }

    /// Sends the result of an async handler.
    pub fn respond(self, result: HandlerReply) {
        match result {
            HandlerReply::Reply(payload) => self.reply(payload),
            HandlerReply::Error(text) => self.error(text),
            HandlerReply::Nothing => {}
        }
    }

    /// Releases the request's share of the connection's budget, for replies that may take a long
    /// time. The caller must then limit how many requests it holds.
    pub fn hold(&mut self) {
        self.permit = None;
    }

    /// Whether the connection is closed, so that a reply would be dropped.
    pub fn is_closed(&self) -> bool {
        self.replies.is_closed()
    }

    fn send(self, status: Status, payload: Bytes) {
        let Self { id, replies, permit } = self;
        if replies.send(Outgoing { id, status, payload, permit }).is_err() {
            event!(Debug, "reply_without_connection", id);
        }
    }
}
