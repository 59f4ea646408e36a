//! An actor address that tracks the depth of its mailbox.
//!
//! actix does not expose a mailbox's length, and its capacity bounds nothing. Messages are
//! therefore wrapped in [`Mail`], which is counted in the receiver's cell until it is opened or
//! dropped. The depth is bounded earlier, by [permits](beegate_limits::permits).

use std::fmt;
use std::sync::Arc;

use actix::dev::ToEnvelope;
use actix::{Actor, Addr, Context, Handler, Message};

use crate::runtime::cell::ActorCell;

/// A queued message.
#[derive(Debug)]
pub struct Mail<M> {
    message: Option<M>,
    cell: Arc<ActorCell>,
}

impl<M: Send + 'static> Message for Mail<M> {
    type Result = ();
}

impl<M> Mail<M> {
    fn new(message: M, cell: &Arc<ActorCell>) -> Self {
        cell.queued();
        Self { message: Some(message), cell: Arc::clone(cell) }
    }

    /// Takes the message and counts it as received.
    pub fn open(mut self) -> M {
        self.cell.received();
        self.message.take().expect("a mail is opened by value, so only once")
    }
}

impl<M> Drop for Mail<M> {
    fn drop(&mut self) {
        self.cell.unqueued();
    }
}

/// Address of a supervised actor; stays valid across restarts.
pub struct Mailbox<A: Actor> {
    /// Shared, because each clone of an address allocates.
    addr: Arc<Addr<A>>,
    cell: Arc<ActorCell>,
}

impl<A: Actor> Clone for Mailbox<A> {
    fn clone(&self) -> Self {
        Self { addr: Arc::clone(&self.addr), cell: Arc::clone(&self.cell) }
    }
}

impl<A: Actor> fmt::Debug for Mailbox<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Mailbox({})", self.cell.name())
    }
}

impl<A: Actor<Context = Context<A>>> Mailbox<A> {
    pub(crate) fn new(addr: Addr<A>, cell: Arc<ActorCell>) -> Self {
        Self { addr: Arc::new(addr), cell }
    }

    /// Sends a message. If the actor has stopped permanently, the message is dropped; one that must
    /// not be lost responds on drop, as a [`Ticket`](crate::ticket::Ticket) does.
    pub fn send<M>(&self, message: M)
    where
        M: Send + 'static,
        A: Handler<Mail<M>>,
        A::Context: ToEnvelope<A, Mail<M>>,
    {
        self.addr.do_send(Mail::new(message, &self.cell));
    }

    /// The receiver's published state.
    pub fn cell(&self) -> &Arc<ActorCell> {
        &self.cell
    }

    /// Whether the actor still accepts messages.
    pub fn is_open(&self) -> bool {
        self.addr.connected()
    }
}
