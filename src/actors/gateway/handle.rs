//! The door into the actors: what a frontend may ask for, and nothing else.

use std::fmt;
use std::sync::{Arc, OnceLock};

use arc_swap::Guard;
use tokio::sync::oneshot;

use crate::admission::budget::{LimitUsage, Purpose};
use crate::admission::permits::RequestBytes;
use crate::client::SessionInfo;
use crate::fleet::FleetHandle;
use crate::management::{Manage, Management};
use crate::paths::{DataPath, Paths};
use crate::runtime::mailbox::Mailbox;
use crate::runtime::spawner::{Executor, ServingThread};
use crate::session::actor::Message;
use crate::session::handle::SessionHandle;
use crate::session::registry::Sessions;
use crate::session::shedding;
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_metrics as metrics;
use beegate_model::management::{ManagementOperation, ManagementOutcome};
use beegate_model::{ActorSnapshot, ClusterView, Millis, PartitionId};
use beegate_net::{Handlers, Membership};
use beegate_request_log::RequestLog;
use beegate_routing::management::ManagementError;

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
    sessions: Arc<Sessions>,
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
        let (membership, sessions) = (OnceLock::new(), Arc::default());
        let whole = Whole { management, fleet, paths, membership, sessions };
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
        let (path, sessions) = (Arc::clone(&self.path), Arc::clone(&self.whole.sessions));
        let session = SessionHandle::open(path, sessions, info, thread)?;
        self.whole.fleet.client_came();
        Ok(session)
    }

    /// Ends a session for an operator, without waiting for it. Returns `false` if there is no
    /// session with this id.
    #[must_use]
    pub fn terminate_session(&self, id: u64) -> bool {
        self.whole.sessions.send(id, Message::Terminate)
    }

    /// Makes a session's actor panic, for tests with real connections. No port exposes this.
    #[doc(hidden)]
    #[must_use]
    pub fn inject_session_panic(&self, id: u64) -> bool {
        self.whole.sessions.send(id, Message::Panic)
    }

    /// Sheds gRPC connections whenever this gateway has more than its share of the fleet's.
    pub async fn balance_connections(self, config: Config) {
        shedding::balance(&self.whole.sessions, &self.whole.fleet, &config).await;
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

impl SessionHandle {
    /// Returns a handle whose calls go to the partition group of `gateway`.
    #[must_use]
    pub fn via(&self, gateway: &Gateway) -> Self {
        self.with_path(Arc::clone(&gateway.path))
    }
}
