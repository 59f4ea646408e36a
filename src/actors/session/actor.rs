//! The session actor.
//!
//! It is not restarted after a panic. Dropping its state ends its polls and job streams, returns
//! their jobs, and closes its connection; the client's next connection gets a new session.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use actix::{
    Actor, ActorContext as _, ActorFutureExt as _, AsyncContext as _, Context, Handler, Supervised,
    WrapFuture as _,
};
use futures::channel::mpsc;
use futures::future::BoxFuture;

use super::job_call::{JobCall, WorkerSelector};
use super::lifetime::{Action, CallId, ConnectionLimits, Lifetime, Observed};
use super::state::SessionState;
use crate::jobs::polling::Poller;
use crate::jobs::queue::EndReason;
use crate::paths::DataPath;
use crate::runtime::alarm::Alarm;
use crate::runtime::counter::Counted;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::supervise::{self, Policy};
use crate::shared::Shared;
use beegate_metrics::connections::{Connections, Reason};
use beegate_model::{ActivateJobs, Millis, StreamJobs, event};
use beegate_runtime::clock::{wall, whole_millis};

/// The kind of this actor.
pub(super) const KIND: &str = "session";

/// What a client requests jobs with.
pub(crate) enum JobRequest {
    Poll(ActivateJobs),
    Stream {
        stream: StreamJobs,
        library_polls: bool,
        /// Whether it continues a stream that has passed `limits.job_streams`.
        is_admitted: bool,
    },
    /// A poll or stream that stays open, and gets no jobs.
    Withheld {
        job_type: String,
        worker: String,
        is_stream: bool,
        is_admitted: bool,
    },
}

/// A new poll or job stream.
pub(crate) struct OpenJobCall {
    pub(super) id: CallId,
    pub(super) call: Box<JobCall>,
    pub(super) request: JobRequest,
    /// The actors of its physical tenant.
    pub(super) path: Arc<DataPath>,
    /// When the caller's credentials expire, in wall-clock time.
    pub(super) expires: Option<Millis>,
}

/// Asks the frontend to send GOAWAY. Dropping the sender of these closes the connection.
pub(super) struct GoAway;

/// The actor's link to the frontend task that drives the socket.
pub(crate) struct Connection {
    pub(super) frontend: mpsc::UnboundedSender<GoAway>,
    pub(super) metrics: Arc<Connections>,
}

/// The messages of a session.
#[allow(clippy::large_enum_variant, reason = "a box would cost each poll an allocation")]
pub(crate) enum Message {
    /// The frontend has started to serve the connection.
    Connected(Connection, ConnectionLimits),
    /// The connection has closed.
    Disconnected,
    /// The client opens a poll or job stream.
    Open(OpenJobCall),
    /// The call must end when the future resolves.
    EndWhen(CallId, BoxFuture<'static, EndReason>),
    /// The frontend is done with the call.
    Ended(CallId),
    /// The gateway is shutting down, or is cut off.
    Drain,
    /// Other gateways of the fleet have fewer connections.
    Shed,
    /// An operator ends the session.
    Terminate,
    /// An operator ends the sessions in which this worker has a poll or job stream.
    TerminateWorker(Arc<WorkerSelector>),
    /// A test injects a failure.
    #[cfg(any(test, feature = "test-hooks"))]
    Panic,
    /// The last handle was dropped.
    Stop,
}

/// Owns the life of one client connection.
pub(crate) struct Session {
    state: Arc<SessionState>,
    shared: Shared,
    mailbox: Mailbox<Session>,
    lifetime: Lifetime,
    calls: BTreeMap<CallId, Box<JobCall>>,
    /// `None` once it is closed, and for sessions inside the process.
    connection: Option<Connection>,
    /// Excludes a closing connection from this gateway's load in the fleet.
    leaving: Option<Counted>,
    /// Whether it is waiting for the client to begin an incomplete request head.
    watches_headers: bool,
    alarm: Alarm,
}

impl Session {
    /// Starts the actor on the data thread of its connection.
    pub(super) fn start(shared: &Shared, state: Arc<SessionState>) -> Mailbox<Self> {
        let cell = shared.register(KIND, &[("id", state.id.to_string())], state.clone());
        let executor = shared.spawner().nth(state.thread);
        let supervision = shared.supervision(Policy::Never);
        let shared = shared.clone();
        supervise::start(executor, cell, supervision, move |mailbox| Self {
            state,
            shared,
            mailbox,
            lifetime: Lifetime::default(),
            calls: BTreeMap::new(),
            connection: None,
            leaving: None,
            watches_headers: false,
            alarm: Alarm::default(),
        })
    }

    /// Records a poll or job stream and forwards it to the actor of its job type.
    fn open(&mut self, open: OpenJobCall, context: &mut Context<Self>) {
        let OpenJobCall { id, mut call, request, path, expires } = open;
        if !self.lifetime.accepts_job_calls() {
            return call.queue.cancel(Some(closed()));
        }
        let config = self.shared.config();
        let valid_for = expires.filter(|_| config.ends_streams_at_expiry()).map(time_until);
        let published = &self.state.published;
        let usage = self.shared.usage();
        let queue = call.queue.clone();
        let (total, open) = match request {
            JobRequest::Poll(poll) => {
                // A shorter timeout, not an expiry: a token that is only accepted thanks to the
                // allowed clock skew still gets the jobs that are available.
                let max = config.long_polling.max_timeout;
                let max = valid_for.map_or(max, |valid_for| valid_for.min(max));
                let poll = poll
                    .with_max_timeout(whole_millis(max), whole_millis(config.long_polling.timeout));
                let total = &self.shared.admission().responses.total;
                let unread = self.state.unread.get_or_init(|| total.another()).clone();
                let poller = Poller::Client { thread: self.state.thread, unread };
                path.jobs.activate(poll, poller, queue);
                (&published.polls, [&published.open_polls, usage.polls.local()])
            }
            JobRequest::Stream { stream, library_polls, is_admitted } => {
                call.expiry = valid_for.map(|time| self.state.activity.age().saturating_add(time));
                path.jobs.stream(
                    stream,
                    library_polls,
                    is_admitted,
                    config.limits.pushed_jobs,
                    queue,
                );
                (&published.streams, [&published.open_streams, &usage.streams])
            }
            JobRequest::Withheld { is_stream: true, is_admitted, .. } => {
                call.expiry = valid_for.map(|time| self.state.activity.age().saturating_add(time));
                match path.jobs.count_withheld_stream(is_admitted) {
                    Ok(permit) => call.permit = Some(Box::new(permit)),
                    Err(error) => queue.finish(Some(error)),
                }
                (&published.streams, [&published.open_streams, &usage.streams])
            }
            JobRequest::Withheld { is_stream: false, .. } => {
                call.expiry = valid_for.map(|time| self.state.activity.age().saturating_add(time));
                (&published.polls, [&published.open_polls, usage.polls.local()])
            }
        };
        total.fetch_add(1, Relaxed);
        call.counted = Some(open.map(Counted::count));
        self.mailbox.cell().sent();
        let expiry = call.expiry;
        self.calls.insert(id, call);
        if let Some(at) = expiry {
            self.lifetime.add_expiry(id, at);
            self.advance(Vec::new(), context);
        }
    }

    fn end_when(
        &mut self,
        id: CallId,
        revoked: BoxFuture<'static, EndReason>,
        context: &mut Context<Self>,
    ) {
        let end = revoked.into_actor(self).map(move |reason, this, context| {
            this.end_call(id, Some(reason), context);
        });
        if let Some(call) = self.calls.get_mut(&id) {
            call.revocation = Some(context.spawn(end));
        }
    }

    /// Ends a poll or job stream, which returns the jobs that its client has not fetched.
    fn end_call(&mut self, id: CallId, reason: Option<EndReason>, context: &mut Context<Self>) {
        let Some(call) = self.calls.remove(&id) else { return };
        call.queue.cancel(reason);
        if let Some(at) = call.expiry {
            self.lifetime.remove_expiry(id, at);
        }
        if let Some(revocation) = call.revocation {
            context.cancel_future(revocation);
        }
    }

    fn end_all_calls(&mut self, reason: &EndReason, context: &mut Context<Self>) {
        while let Some(&id) = self.calls.keys().next() {
            self.end_call(id, Some(reason.clone()), context);
        }
    }

    fn close(&mut self, context: &mut Context<Self>) {
        self.connection = None;
        self.lifetime.disconnected();
        self.end_all_calls(&closed(), context);
    }

    /// Performs `actions` and whatever else is due, and sets the timer for the next deadline.
    fn advance(&mut self, mut actions: Vec<Action>, context: &mut Context<Self>) {
        let activity = &self.state.activity;
        let now = activity.age();
        let incomplete_since = activity.incomplete_since();
        let observed = Observed { idle_since: activity.idle_since(), incomplete_since };
        if let Some(deadline) = self.lifetime.handle_timeout(now, observed, &mut actions) {
            let clock = self.shared.clock();
            let due = Millis(clock.now().0.saturating_add(whole_millis(deadline - now)));
            self.alarm.set_by(due, clock, context, |this, context| {
                this.alarm.fired();
                this.advance(Vec::new(), context);
            });
        }
        for action in actions {
            self.perform(action, context);
        }
        if incomplete_since.is_none() && self.connection.is_some() {
            self.watch_headers(context);
        }
    }

    fn perform(&mut self, action: Action, context: &mut Context<Self>) {
        match action {
            Action::Report(reason) => {
                if let (Some(connection), Some(peer)) = (&self.connection, self.state.info.peer) {
                    connection.metrics.ended(reason, peer);
                }
            }
            Action::GoAway => {
                self.state.published.closing.store(true, Relaxed);
                let connections = self.shared.usage().connections(self.state.info.frontend);
                self.leaving = Some(Counted::count(&connections.leaving));
                if let Some(connection) = &self.connection {
                    // If the frontend is gone, `Disconnected` is already in the mailbox.
                    connection.frontend.unbounded_send(GoAway).ok();
                }
            }
            Action::Close => self.close(context),
            Action::Expire(id) => {
                event!(Debug, "grpc_stream_ended", cause = quoted("the token has expired"));
                let message = "The token of this stream has expired".to_owned();
                self.end_call(id, Some(EndReason::Unauthenticated(message)), context);
            }
        }
    }

    /// Wakes the actor when a header timeout starts, so that an idle connection needs no timer.
    fn watch_headers(&mut self, context: &mut Context<Self>) {
        if !std::mem::replace(&mut self.watches_headers, true) {
            let incomplete = Arc::clone(&self.state.activity).becomes_incomplete();
            context.spawn(incomplete.into_actor(self).map(|(), this, context| {
                this.watches_headers = false;
                this.advance(Vec::new(), context);
            }));
        }
    }
}

/// The time until the wall clock has passed `at`.
fn time_until(at: Millis) -> Duration {
    u64::try_from((at - wall()).0)
        .map_or(Duration::ZERO, |millis| Duration::from_millis(millis + 1))
}

fn closed() -> EndReason {
    EndReason::Unavailable("The session of this call is closed".to_owned())
}

impl Actor for Session {
    type Context = Context<Self>;
}

impl Supervised for Session {}

impl Handler<Mail<Message>> for Session {
    type Result = ();

    fn handle(&mut self, mail: Mail<Message>, context: &mut Self::Context) {
        let mut actions = Vec::new();
        match mail.open() {
            Message::Open(open) => return self.open(open, context),
            Message::EndWhen(id, revoked) => return self.end_when(id, revoked, context),
            Message::Ended(id) => return self.end_call(id, None, context),
            Message::Disconnected => return self.close(context),
            Message::Stop => return context.stop(),
            #[cfg(any(test, feature = "test-hooks"))]
            Message::Panic => panic!("injected failure"),
            Message::Connected(connection, limits) => {
                // An operator may have been faster than the frontend.
                self.connection = self.lifetime.accepts_job_calls().then_some(connection);
                self.lifetime.set_limits(limits, self.state.id);
            }
            Message::Drain => self.lifetime.drain(&mut actions),
            Message::Shed => {
                let now = self.state.activity.age();
                self.lifetime.go_away(now, Reason::FleetBalance, &mut actions);
            }
            Message::TerminateWorker(worker)
                if !self.calls.values().any(|call| call.is_of(&worker)) =>
            {
                return;
            }
            Message::Terminate | Message::TerminateWorker(_) => {
                self.lifetime.terminate(self.state.activity.age(), &mut actions);
                // GOAWAY first, so that the clients of these calls retry on a new connection.
                actions.drain(..).for_each(|action| self.perform(action, context));
                let message = "An operator ended the session of this call".to_owned();
                self.end_all_calls(&EndReason::Unavailable(message), context);
            }
        }
        self.advance(actions, context);
    }
}
