//! Submits the gateway's own commands: job activations, job returns, and attempts with a key.

use std::sync::Arc;

use tokio::sync::oneshot;

use crate::dispatcher::{Dispatch, Dispatcher};
use crate::runtime::mailbox::Mailbox;
use crate::shared::Shared;
use crate::ticket::{CommandResult, Owner, ReplyTo, Ticket};
use beegate_limits::permits::Permits;
use beegate_model::{Command, Millis, PartitionId};
use beegate_runtime::clock::instant;

/// A handle to the dispatchers. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Submitter {
    shared: Shared,
    /// One for each data thread.
    dispatchers: Arc<[Mailbox<Dispatcher>]>,
}

impl Submitter {
    /// Submits to these dispatchers.
    pub fn new(shared: Shared, dispatchers: Vec<Mailbox<Dispatcher>>) -> Self {
        Self { shared, dispatchers: dispatchers.into() }
    }

    /// The state of its physical tenant.
    pub(crate) fn shared(&self) -> &Shared {
        &self.shared
    }

    /// The dispatcher of a data thread.
    pub(super) fn dispatcher(&self, thread: usize) -> &Mailbox<Dispatcher> {
        self.dispatchers.get(thread).unwrap_or_else(|| self.first())
    }

    fn first(&self) -> &Mailbox<Dispatcher> {
        self.dispatchers.first().expect("there is at least one data thread")
    }

    /// Sends a command regardless of the limits. The caller must bound how many it sends.
    pub fn submit(&self, command: Command, reply: ReplyTo) {
        self.submit_on(0, command, reply);
    }

    /// Like [`Self::submit`], through the dispatcher of this data thread.
    pub(super) fn submit_on(&self, thread: usize, command: Command, reply: ReplyTo) {
        let permits = self.shared.admission().admit_internal(Ticket::bytes_of(&command));
        self.dispatch(thread, self.ticket(command, permits, reply));
    }

    /// Executes a command through this data thread, unless it cannot be sent by the given time. The
    /// permits come back with the result.
    pub(super) async fn execute_by(
        &self,
        send_by: Millis,
        first: Option<PartitionId>,
        thread: usize,
        command: Command,
        permits: Permits,
    ) -> (CommandResult, Permits) {
        let (task, response) = oneshot::channel();
        let reply = ReplyTo::KeyedAttempt { send_by, first, task };
        self.dispatch(thread, self.ticket(command, permits, reply));
        response.await.expect("a ticket responds even when it is dropped")
    }

    /// Hands a ticket to the dispatcher of a data thread.
    pub(super) fn dispatch(&self, thread: usize, mut ticket: Ticket) {
        ticket.set_owner(Owner::Dispatcher);
        self.dispatcher(thread).send(Dispatch(ticket));
    }

    pub(super) fn ticket(&self, command: Command, permits: Permits, reply: ReplyTo) -> Ticket {
        let timeout = self.shared.config().cluster.request_timeout;
        let now = instant();
        let mut ticket = Ticket::new(command, permits, timeout, reply, now);
        ticket.start_clock(self.shared.clock().at(now));
        ticket
    }
}
