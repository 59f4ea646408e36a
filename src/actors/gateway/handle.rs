//! The door into the actors: what a frontend may ask for, and nothing else.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use arc_swap::Guard;
use tokio::sync::oneshot;

use crate::admission::permits::Permits;
use crate::admission::quotas::{Held, Wanted};
use crate::dispatcher::Dispatch;
use crate::jobs::Jobs;
use crate::jobs::caller::DeliverySender;
use crate::jobs::deliveries::Server;
use crate::management::{Manage, Management};
use crate::paths::{DataPath, Paths};
use crate::runtime::counter::Counted;
use crate::runtime::mailbox::Mailbox;
use crate::session::{self, Close, Session, SessionState};
use crate::ticket::{Answered, Holder, ReplyTo, Ticket};
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_metrics as metrics;
use beegate_model::management::{ManagementOperation, ManagementOutcome};
use beegate_model::{ActivateJobs, ActorSnapshot, ClusterView, Command, DispatchInfo, Reply};
use beegate_model::{Millis, PartitionId, StreamJobs};
use beegate_net::{Handlers, Membership};
use beegate_request_log::{Client, RequestLog};
use beegate_routing::quota::Use;
use beegate_runtime::clock::whole_millis;

use crate::admission::budget::{LimitUsage, Purpose};
use crate::admission::permits::RequestBytes;
use crate::client::SessionInfo;
use crate::fleet::FleetHandle;
use crate::jobs::deliveries::JobDeliveries;
use crate::runtime::spawner::{Executor, ServingThread};
use beegate_routing::IdempotencyKey;
use beegate_routing::management::ManagementError;

/// Deliveries of a poll that wait for its client; what a full queue means is for job activation to say.
const DELIVERIES_MAX: usize = 16;

/// A running gateway, as the frontends see it: the way to one partition group. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Gateway {
    whole: Arc<Whole>,
    path: Arc<DataPath>,
}

/// What all groups have in common.
struct Whole {
    management: Mailbox<Management>,
    fleet: FleetHandle,
    /// The other partition groups than the default one.
    paths: Paths,
    /// None where the view is fixed.
    membership: OnceLock<Membership>,
    next_session: AtomicU64,
}

impl fmt::Debug for Whole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Whole").field("paths", &self.paths).finish_non_exhaustive()
    }
}

impl Gateway {
    pub(crate) fn new(
        path: DataPath,
        management: Mailbox<Management>,
        fleet: FleetHandle,
        paths: Paths,
    ) -> Self {
        let (membership, next_session) = (OnceLock::new(), AtomicU64::new(1));
        let whole = Whole { management, fleet, paths, membership, next_session };
        Self { whole: Arc::new(whole), path: Arc::new(path) }
    }

    /// The way to the partition group of this name, which is not the default one, if there is one.
    #[must_use]
    pub fn for_group(&self, group: &str) -> Option<Self> {
        let path = self.whole.paths.find(group)?;
        Some(Self { whole: Arc::clone(&self.whole), path })
    }

    /// The partition group that it leads to.
    #[must_use]
    pub fn group(&self) -> &Arc<str> {
        self.path.shared.group()
    }

    /// Sets the membership by which the view is found. Only the first call has an effect.
    pub(crate) fn joined(&self, membership: Membership) {
        self.whole.membership.get_or_init(|| membership);
    }

    /// Contact points that do not answer, each with the reason.
    #[must_use]
    pub fn unreachable_contact_points(&self) -> Vec<String> {
        let members = self.whole.membership.get().map(Membership::members).unwrap_or_default();
        crate::topology::failures(&members.contacts)
    }

    /// Takes what other members send to the default partition group.
    pub(crate) fn register(&self, handlers: &mut Handlers) {
        self.path.register(handlers);
    }

    #[cfg(test)]
    pub(crate) fn shared(&self) -> &crate::shared::Shared {
        &self.path.shared
    }

    #[cfg(test)]
    pub(crate) fn dispatcher(&self) -> &Mailbox<crate::dispatcher::Dispatcher> {
        self.path.submitter.dispatcher(0)
    }

    /// A thread for a client's connection, one of the first `most`; 0 for any.
    #[must_use]
    pub fn thread_for_client(&self, most: usize) -> ServingThread {
        let most = if most == 0 { usize::MAX } else { most };
        self.path.shared.spawner().for_client(most)
    }

    /// The thread for a connection on which operators ask.
    #[must_use]
    pub fn thread_for_operator(&self) -> ServingThread {
        self.path.shared.spawner().for_operator()
    }

    /// Where a frontend does what is to be done once.
    #[must_use]
    pub fn first_thread(&self) -> &Executor {
        self.path.shared.spawner().first()
    }

    /// Opens a session for a client's connection that may be served on any thread. The session ends when the
    /// last handle is dropped.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] over `limits.sessions`, [`GatewayError::ShuttingDown`].
    pub fn open_session(&self, info: SessionInfo) -> Result<SessionHandle, GatewayError> {
        self.open_session_on(self.path.shared.spawner().next(), info)
    }

    /// The same for a connection that is served on this data thread.
    ///
    /// # Errors
    /// As [`Gateway::open_session`].
    pub fn open_session_on(
        &self,
        thread: usize,
        info: SessionInfo,
    ) -> Result<SessionHandle, GatewayError> {
        let id = self.whole.next_session.fetch_add(1, Relaxed);
        let (mailbox, state) = session::open(&self.path.shared, id, info, thread)?;
        self.whole.fleet.client_came();
        let gateway = self.clone();
        let inner = Arc::new(OpenSession { gateway, mailbox, state });
        Ok(SessionHandle { inner, elsewhere: None, caller: None, good_until: None })
    }

    /// Carries out a management operation for `asked_by`, whom the log names. It ends by a deadline
    /// of its own; dropping the future does not end it.
    ///
    /// # Errors
    /// Any [`ManagementError`].
    pub async fn manage(
        &self,
        operation: ManagementOperation,
        asked_by: String,
    ) -> Result<ManagementOutcome, ManagementError> {
        if self.is_stopping() {
            return Err(ManagementError::Interrupted);
        }
        let (reply, result) = oneshot::channel();
        self.whole.management.send(Manage { operation, asked_by, reply });
        // Without a result the operation panicked or its thread ended.
        result.await.unwrap_or(Err(ManagementError::Interrupted))
    }

    /// The cluster as of now. A short look writes nothing that threads share.
    #[must_use]
    pub fn view(&self) -> Guard<Arc<ClusterView>> {
        self.path.shared.view()
    }

    /// Calls `listener` after each change of the cluster. It must only pass the news on.
    pub fn on_view(&self, listener: impl Fn() + Send + Sync + 'static) {
        self.path.shared.on_view(move |_| listener());
    }

    /// The gateways beside this one.
    #[must_use]
    pub fn fleet(&self) -> &FleetHandle {
        &self.whole.fleet
    }

    /// All actors as of now. Never waits for an actor.
    #[must_use]
    pub fn actors(&self) -> Vec<ActorSnapshot> {
        self.path.shared.registry().snapshots()
    }

    /// The actors of some kinds as of now. Never waits for an actor.
    #[must_use]
    pub fn actors_of(&self, wanted: impl Fn(&str) -> bool) -> Vec<ActorSnapshot> {
        self.path.shared.registry().snapshots_of(wanted)
    }

    /// Requests to partitions so far, by partition and type.
    #[must_use]
    pub fn request_counts(&self) -> Vec<(PartitionId, Vec<metrics::requests::RequestCounts>)> {
        self.path.shared.requests().counts()
    }

    /// The wall clock all actors use.
    #[must_use]
    pub fn now(&self) -> Millis {
        self.path.shared.clock().now()
    }

    /// Where sources of metrics are added.
    #[must_use]
    pub fn metrics(&self) -> &metrics::Registry {
        self.path.shared.metrics()
    }

    /// The request log of calls, in which the frontends write.
    #[must_use]
    pub fn request_log(&self) -> &Arc<RequestLog> {
        self.path.shared.request_log()
    }

    /// Requests that were given up because their bodies did not come in time.
    #[must_use]
    pub fn slow_bodies(&self) -> u64 {
        self.path.shared.admission().slow_bodies()
    }

    /// Whether new calls are refused because the gateway stops.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.path.shared.admission().is_stopping()
    }

    /// Puts another configuration in force: limits, timeouts, long polling. What was settled at the
    /// start stays as it is.
    pub fn reconfigure(&self, config: Config) {
        self.path.shared.reconfigure(config);
    }

    /// The limits of the gateway as a whole, and what is in use of them.
    #[must_use]
    pub fn limits(&self) -> [LimitUsage; 3] {
        self.path.shared.admission().limits()
    }

    /// Who used most of their quotas, for the admin port.
    #[must_use]
    pub fn quotas(&self) -> serde_json::Value {
        self.path.shared.quotas().shown()
    }

    /// Most commands in flight to one partition.
    #[must_use]
    pub fn partition_limit(&self) -> usize {
        self.path.shared.admission().partition_limit()
    }

    /// What a request will hold of `limits.request_bytes`, before there is a command. The command has
    /// bytes of its own: a request is in memory as it came, and again as it is sent.
    #[must_use]
    pub fn request_bytes(&self, purpose: Purpose) -> RequestBytes {
        self.path.shared.admission().request(purpose)
    }

    /// Publishes a view to the actors of a gateway without gossip.
    pub fn publish(&self, view: ClusterView) {
        self.path.shared.publish(Arc::new(view));
    }

    /// The same of another partition group than the default one.
    pub fn publish_group(&self, group: &str, view: ClusterView) {
        self.whole.paths.publish(&group.into(), Arc::new(view));
    }
}

/// A client's session. Cheap to clone; usable from any thread.
#[derive(Clone, Debug)]
pub struct SessionHandle {
    inner: Arc<OpenSession>,
    /// The way to the partition group that its calls are for, if that is not the default one.
    elsewhere: Option<Arc<DataPath>>,
    /// Whom a token names; nobody where none is asked for.
    caller: Option<Arc<str>>,
    /// When the proof of who calls ends, on the wall clock.
    good_until: Option<Millis>,
}

#[derive(Debug)]
struct OpenSession {
    gateway: Gateway,
    mailbox: Mailbox<Session>,
    state: Arc<SessionState>,
}

impl Drop for OpenSession {
    fn drop(&mut self) {
        self.mailbox.send(Close);
        self.gateway.path.shared.registry().remove(self.mailbox.cell());
    }
}

impl SessionHandle {
    /// The same session, for calls of whom a token names: quotas are theirs.
    #[must_use]
    pub fn with_caller(&self, caller: Option<Arc<str>>) -> Self {
        let elsewhere = self.elsewhere.clone();
        Self { inner: Arc::clone(&self.inner), elsewhere, caller, good_until: None }
    }

    /// The same session, for calls that go this way.
    #[must_use]
    pub fn via(&self, gateway: &Gateway) -> Self {
        Self { elsewhere: Some(Arc::clone(&gateway.path)), ..self.clone() }
    }

    /// The actors that serve its calls.
    fn path(&self) -> &Arc<DataPath> {
        self.elsewhere.as_ref().unwrap_or(&self.inner.gateway.path)
    }

    /// The same, for calls whose caller is known as such until then: its polls end then, too.
    #[must_use]
    pub fn with_expiry(self, good_until: Option<Millis>) -> Self {
        Self { good_until, ..self }
    }

    /// A poll as long as it may be.
    fn limited(&self, poll: ActivateJobs) -> ActivateJobs {
        let shared = &self.inner.gateway.path.shared;
        let config = shared.config();
        let ends = config.authentication.end_streams_at_expiry && !config.compatibility.exact;
        let good_for =
            self.good_until.filter(|_| ends).map(|until| (until - shared.clock().now()).0);
        let longest =
            whole_millis(config.long_polling.max_timeout).min(good_for.unwrap_or(i64::MAX));
        poll.within(longest, whole_millis(config.long_polling.timeout))
    }

    /// Sends a command and waits for its one answer. Dropping the future gives the command up: it
    /// may still be executed.
    ///
    /// # Errors
    /// Any [`GatewayError`].
    pub async fn execute(&self, command: Command) -> Result<Reply, GatewayError> {
        self.execute_traced(command, None).await.0
    }

    /// The same, for a tenant, if the call names one; with how the command came to its answer.
    pub async fn execute_traced(
        &self,
        command: Command,
        tenant: Option<&str>,
    ) -> (Result<Reply, GatewayError>, DispatchInfo) {
        let (_held, permits) = match self.admit(&command, tenant) {
            Ok(admitted) => admitted,
            Err(error) => return (Err(error), DispatchInfo::default()),
        };
        let (caller, answer) = oneshot::channel();
        self.submit(command, permits, caller);
        // A ticket answers even when it is dropped, so a closed channel means a defect.
        let defect = GatewayError::ActorRestarted { actor: "gateway", partition: None };
        answer.await.unwrap_or((Err(defect), DispatchInfo::default()))
    }

    /// The same for a creation that names an idempotency key: it runs once, however often it comes.
    /// Without `idempotency.enabled` keys mean nothing.
    pub async fn execute_once(
        &self,
        key: &[u8],
        principal: Option<&str>,
        command: Command,
        tenant: Option<&str>,
    ) -> (Result<Reply, GatewayError>, DispatchInfo) {
        let creations = &self.path().creations;
        if !creations.is_enabled() {
            return self.execute_traced(command, tenant).await;
        }
        let admitted = IdempotencyKey::new(principal, key)
            .and_then(|key| Ok((key, self.admit(&command, tenant)?)));
        let answer = match admitted {
            Ok((key, (_held, permits))) => creations.create(key, command, permits).await,
            Err(error) => Err(error),
        };
        let partition = answer.as_ref().ok().map(|reply| reply.partition);
        (answer, DispatchInfo { partition, ..DispatchInfo::default() })
    }

    /// The session's number, as in the actor's name.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.inner.state.id
    }

    /// The client, as the request log knows it.
    #[must_use]
    pub fn client(&self) -> &Arc<Client> {
        &self.inner.state.client
    }

    /// Whether the session takes commands. When it does not, close the connection.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.inner.mailbox.is_open()
    }

    #[cfg(test)]
    pub(crate) fn mailbox(&self) -> &Mailbox<Session> {
        &self.inner.mailbox
    }

    /// Polls for jobs. The stream ends when the poll is complete.
    #[must_use]
    pub fn activate_jobs(&self, poll: ActivateJobs) -> JobDeliveries {
        let SessionState { polls, open_polls, thread, .. } = &*self.inner.state;
        polls.fetch_add(1, Relaxed);
        let poll = self.limited(poll);
        let tenants = poll.tenant_ids.iter().map(String::as_str);
        let held = self.quota(Wanted::Work(Use::Call), tenants);
        let counts = [open_polls, self.inner.gateway.path.shared.usage().polls.local()];
        self.deliveries(DELIVERIES_MAX, counts, held, |jobs, to| jobs.activate(poll, *thread, to))
    }

    /// Registers a stream of pushed jobs. It ends when it is dropped.
    #[must_use]
    pub fn stream_jobs(&self, stream: StreamJobs) -> JobDeliveries {
        let SessionState { streams, open_streams, .. } = &*self.inner.state;
        streams.fetch_add(1, Relaxed);
        let tenants = stream.tenant_ids.iter().map(String::as_str);
        let held = self.quota(Wanted::Work(Use::Stream), tenants);
        let counts = [open_streams, &self.inner.gateway.path.shared.usage().streams];
        let window = self.inner.gateway.path.shared.config().limits.pushed_jobs;
        self.deliveries(window, counts, held, |jobs, to| jobs.stream(stream, to))
    }

    /// Lets a call in that no broker gets. It counts among its caller's until what this gives is dropped.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub fn enter(&self) -> Result<OpenCall, GatewayError> {
        let held = self.quota(Wanted::Work(Use::Call), std::iter::empty())?;
        Ok(OpenCall { _held: held })
    }

    /// What a call needs of the quotas of its caller and its tenants.
    fn quota<'t>(
        &self,
        wanted: Wanted,
        tenants: impl Iterator<Item = &'t str>,
    ) -> Result<Held, GatewayError> {
        let OpenSession { gateway, state, .. } = &*self.inner;
        let quotas = gateway.path.shared.quotas();
        let caller = self.caller.as_deref();
        let held = match &self.elsewhere {
            None => quotas.admit(&state.seat, &state.info, caller, tenants, wanted),
            // Tenants of different groups may have the same name.
            Some(other) => {
                let tenants: Vec<_> =
                    tenants.map(|one| format!("{}/{one}", other.shared.group())).collect();
                let tenants = tenants.iter().map(String::as_str);
                quotas.admit(&state.seat, &state.info, caller, tenants, wanted)
            }
        };
        held.inspect_err(|_| {
            state.refused.fetch_add(1, Relaxed);
        })
    }

    fn deliveries(
        &self,
        room: usize,
        counts: [&Arc<AtomicU64>; 2],
        held: Result<Held, GatewayError>,
        open: impl FnOnce(&Jobs, DeliverySender) -> Server,
    ) -> JobDeliveries {
        let (sender, receiver) = DeliverySender::channel(room.max(1));
        let gateway = &self.inner.gateway;
        let held = match held {
            Ok(_) if gateway.is_stopping() => Err(GatewayError::ShuttingDown),
            held => held,
        };
        let (server, _held) = match held {
            Ok(held) => (Some(open(&self.path().jobs, sender)), held),
            Err(error) => {
                sender.fail(error);
                (None, Held::default())
            }
        };
        JobDeliveries { receiver, server, _open: counts.map(Counted::count), _held }
    }

    /// Lets a command in, with what it holds of quotas and limits until it is answered.
    fn admit(
        &self,
        command: &Command,
        tenant: Option<&str>,
    ) -> Result<(Held, Permits), GatewayError> {
        let OpenSession { gateway, mailbox, state } = &*self.inner;
        if !mailbox.is_open() {
            return Err(GatewayError::ActorRestarted { actor: session::KIND, partition: None });
        }
        let held = self.quota(Wanted::of(command.kind), tenant.into_iter())?;
        let (bytes, purpose) = (Ticket::bytes_of(command), Purpose::of(command.kind));
        let admission = gateway.path.shared.admission();
        let permits = admission.admit(bytes, &state.in_flight, purpose).inspect_err(|_| {
            state.refused.fetch_add(1, Relaxed);
        })?;
        Ok((held, permits))
    }

    fn submit(&self, command: Command, permits: Permits, caller: oneshot::Sender<Answered>) {
        let submitter = &self.path().submitter;
        let mut ticket = submitter.ticket(command, permits, ReplyTo::Caller(caller));
        let OpenSession { mailbox, state, .. } = &*self.inner;
        state.commands.fetch_add(1, Relaxed);
        mailbox.cell().passed_on();
        ticket.held_by(Holder::Dispatcher);
        submitter.dispatcher(state.thread).send(Dispatch(ticket));
    }
}

/// A call that is let in.
#[derive(Debug)]
pub struct OpenCall {
    _held: Held,
}
