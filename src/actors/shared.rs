//! The state shared by all actors of a gateway, and by those of one partition group.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use crate::runtime::cell::{ActorCell, AnyObserve, Registry};
use crate::runtime::spawner::Spawner;
use crate::runtime::supervise::{Fatal, Policy, Supervision};
use crate::workers::recorder::Recorder;
use crate::workers::rules::Rules;
use beegate_config::Config;
use beegate_error::limit::LIMITS;
use beegate_error::{GatewayError, Limit};
use beegate_gossip::Change;
use beegate_limits::budget::Budget;
use beegate_limits::permits::Admission;
use beegate_limits::queue_time::QueueRefusals;
use beegate_limits::quotas::Quotas;
use beegate_limits::usage::Usage;
use beegate_metrics::{self as metrics, RequestMetrics};
use beegate_model::{
    BrokerId, ClusterView, CommandKind, DEFAULT_GROUP, Millis, PHYSICAL_TENANT, PartitionId, Reply,
    event,
};
use beegate_request_log::RequestLog;
use beegate_routing::failures::Failures;
use beegate_routing::{PartitionHealth, QueueTime, RetryPolicy};
use beegate_runtime::clock::Clock;

/// Receives the jobs of an activation whose poll was abandoned, so that they are returned to their
/// broker instead of staying locked until their timeout. The time is when it was sent.
pub type LateJobs = Box<dyn Fn(PartitionId, Reply, Millis) + Send + Sync>;

/// A new cluster view was published.
#[derive(Clone, Copy, Debug)]
pub struct ViewChanged;

/// A broker joined or left, for actors that register something at each broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerEvent {
    /// It joined, or restarted. The view already contains it.
    Added(BrokerId),
    /// It left, and its registrations are lost.
    Removed(BrokerId),
}

impl BrokerEvent {
    /// Converts a change of the broker directory.
    #[must_use]
    pub(super) fn of(change: Change) -> Option<Self> {
        match change {
            Change::BrokerAdded(id) => Some(Self::Added(id)),
            Change::BrokerRemoved(id) => Some(Self::Removed(id)),
            Change::BrokerChanged(_) => None,
        }
    }
}

/// Ends polls and job streams without an error.
#[derive(Clone, Copy, Debug)]
pub struct Retire {
    /// The gateway is stopping: later calls end too, and streams end in batches.
    pub permanently: bool,
}

/// An event callback. It must not block.
type Listener<T> = Box<dyn Fn(&T) + Send + Sync>;

/// The shared state as one partition group sees it. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shared {
    inner: Arc<Inner>,
}

/// The state of one partition group.
struct Inner {
    common: Arc<Common>,
    group: Arc<str>,
    requests: Arc<RequestMetrics>,
    /// The limit of commands in flight to each partition, over all connections.
    budgets: Mutex<BTreeMap<PartitionId, Budget>>,
    health: Mutex<BTreeMap<PartitionId, Arc<PartitionHealth>>>,
    view: ArcSwap<ClusterView>,
    late_jobs: OnceLock<LateJobs>,
    view_listeners: RwLock<Vec<Listener<Arc<ClusterView>>>>,
    broker_listeners: RwLock<Vec<Listener<BrokerEvent>>>,
}

/// The state of all groups.
struct Common {
    config: ArcSwap<Config>,
    clock: Clock,
    metrics: metrics::Registry,
    request_log: Arc<RequestLog>,
    failures: Arc<Failures>,
    spawner: Spawner,
    registry: Registry,
    admission: Admission,
    usage: Usage,
    quotas: Arc<Quotas>,
    queue_refusals: Arc<QueueRefusals>,
    workers: Arc<Recorder>,
    job_rules: Arc<Rules>,
    fatal: Fatal,
    cut_off: watch::Sender<bool>,
    config_listeners: RwLock<Vec<Listener<Config>>>,
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Shared {
    /// Creates the shared state of a new gateway.
    #[must_use]
    pub fn new(config: Config, metrics: metrics::Registry, spawner: Spawner, fatal: Fatal) -> Self {
        let requests = Arc::new(RequestMetrics::default());
        metrics.add(Arc::<RequestMetrics>::clone(&requests));
        let clock = Clock::system();
        let request_log = RequestLog::new(&config, clock);
        metrics.add(Arc::<RequestLog>::clone(&request_log));
        let admission = Admission::new(&config.limits, config.compatibility);
        let failures = Arc::default();
        LIMITS.iter().for_each(|row| admission.budget(row.limit).report_to(&failures, clock));
        let quotas = Arc::new(Quotas::new(&config));
        metrics.add(Arc::<Quotas>::clone(&quotas));
        let queue_refusals = Arc::new(QueueRefusals::default());
        metrics.add(Arc::<QueueRefusals>::clone(&queue_refusals));
        let workers = Arc::new(Recorder::new(&config, Arc::clone(&request_log), clock));
        let job_rules = Arc::new(Rules::new(&config, Arc::clone(&request_log), clock));
        let common = Common {
            config: ArcSwap::from_pointee(config),
            clock,
            metrics,
            request_log,
            failures,
            spawner,
            registry: Registry::new(clock),
            admission,
            usage: Usage::default(),
            quotas,
            queue_refusals,
            workers,
            job_rules,
            fatal,
            cut_off: watch::Sender::new(false),
            config_listeners: RwLock::default(),
        };
        Self::of(Arc::new(common), DEFAULT_GROUP.into(), requests)
    }

    fn of(common: Arc<Common>, group: Arc<str>, requests: Arc<RequestMetrics>) -> Self {
        let inner = Inner {
            common,
            group,
            requests,
            budgets: Mutex::default(),
            health: Mutex::default(),
            view: ArcSwap::default(),
            late_jobs: OnceLock::new(),
            view_listeners: RwLock::default(),
            broker_listeners: RwLock::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Creates the state of another partition group, which has its own cluster view.
    #[must_use]
    pub(super) fn for_group(&self, group: &Arc<str>) -> Self {
        let requests = Arc::new(RequestMetrics::default());
        let common = Arc::clone(&self.inner.common);
        let shared = Self::of(common, Arc::clone(group), Arc::clone(&requests));
        shared.measure(requests);
        shared
    }

    /// The partition group.
    #[must_use]
    pub fn group(&self) -> &Arc<str> {
        &self.inner.group
    }

    /// Whether this is the default group, which every cluster has.
    #[must_use]
    pub(super) fn is_default_group(&self) -> bool {
        &*self.inner.group == DEFAULT_GROUP
    }

    /// Adds a metrics source, labelled with the partition group unless that is the default one.
    pub(super) fn measure(&self, source: Arc<dyn metrics::Source>) {
        match self.is_default_group() {
            true => self.metrics().add(source),
            false => self.metrics().add_labelled(PHYSICAL_TENANT, Arc::clone(self.group()), source),
        }
    }

    /// The current configuration. Hold the guard only briefly.
    #[must_use]
    pub fn config(&self) -> Guard<Arc<Config>> {
        self.inner.common.config.load()
    }

    /// Applies the reloadable parts of a new configuration and notifies the listeners.
    pub fn reconfigure(&self, config: Config) {
        self.inner.common.admission.set_limits(&config.limits);
        self.inner.common.quotas.reconfigure(&config.quotas);
        self.workers().reconfigure(&config);
        self.job_rules().reconfigure(&config);
        let config = Arc::new(config);
        self.inner.common.config.store(Arc::clone(&config));
        let listeners = self.inner.common.config_listeners.read();
        listeners.iter().for_each(|listener| listener(&config));
    }

    /// Calls `listener` with each new configuration. It must not block, and is never removed.
    pub fn on_config(&self, listener: impl Fn(&Config) + Send + Sync + 'static) {
        self.inner.common.config_listeners.write().push(Box::new(listener));
    }

    /// The clock.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.inner.common.clock
    }

    /// The metrics registry.
    #[must_use]
    pub fn metrics(&self) -> &metrics::Registry {
        &self.inner.common.metrics
    }

    /// The request log.
    #[must_use]
    pub fn request_log(&self) -> &Arc<RequestLog> {
        &self.inner.common.request_log
    }

    pub(crate) fn failures(&self) -> &Arc<Failures> {
        &self.inner.common.failures
    }

    /// Metrics of commands to partitions.
    #[must_use]
    pub fn requests(&self) -> &RequestMetrics {
        &self.inner.requests
    }

    /// The threads.
    #[must_use]
    pub fn spawner(&self) -> &Spawner {
        &self.inner.common.spawner
    }

    /// All actors.
    #[must_use]
    pub fn registry(&self) -> &Registry {
        &self.inner.common.registry
    }

    /// Admission control.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.inner.common.admission
    }

    /// The budget of commands in flight to a partition.
    #[must_use]
    pub(super) fn partition_budget(&self, id: PartitionId) -> Budget {
        let mut budgets = self.inner.budgets.lock();
        let new = || self.admission().budget(Limit::PerPartition).another();
        budgets.entry(id).or_insert_with(new).clone()
    }

    /// What all threads know about a partition's leader.
    pub(super) fn partition_health(&self, id: PartitionId) -> Arc<PartitionHealth> {
        Arc::clone(self.inner.health.lock().entry(id).or_default())
    }

    /// The totals of what clients have open.
    #[must_use]
    pub(super) fn usage(&self) -> &Usage {
        &self.inner.common.usage
    }

    /// Checks a command that leaves a queue at `now`.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if it waited too long.
    pub(super) fn leave_queue(
        &self,
        queue: &mut QueueTime,
        kind: CommandKind,
        waited: Duration,
        now: Millis,
    ) -> Result<(), GatewayError> {
        self.inner.common.queue_refusals.pass(queue, kind, waited, self.max_queue_time(), now)
    }

    /// How long polls may be queued; zero means no limit, as in the JVM gateway.
    fn max_queue_time(&self) -> Duration {
        let config = self.config();
        if config.compatibility.exact { Duration::ZERO } else { config.limits.max_queue_time }
    }

    /// Which failures are followed by another attempt.
    pub(super) fn retry_policy(&self) -> RetryPolicy {
        RetryPolicy::new(self.config().compatibility.exact, &self.view())
    }

    /// Client and tenant quotas.
    pub(super) fn quotas(&self) -> &Quotas {
        &self.inner.common.quotas
    }

    /// Records what workers do.
    pub(crate) fn workers(&self) -> &Arc<Recorder> {
        &self.inner.common.workers
    }

    /// The rules that pause and throttle job types.
    pub(crate) fn job_rules(&self) -> &Arc<Rules> {
        &self.inner.common.job_rules
    }

    /// Whether this gateway cannot reach a cluster that others probably can.
    pub(crate) fn cut_off(&self) -> &watch::Sender<bool> {
        &self.inner.common.cut_off
    }

    /// The current cluster view. Hold the guard only briefly.
    #[must_use]
    pub fn view(&self) -> Guard<Arc<ClusterView>> {
        self.inner.view.load()
    }

    /// The current cluster view, for holding longer.
    #[must_use]
    pub fn view_owned(&self) -> Arc<ClusterView> {
        self.inner.view.load_full()
    }

    /// Publishes a cluster view and notifies the listeners. Only the topology calls this.
    pub(super) fn publish(&self, view: Arc<ClusterView>) {
        self.inner.view.store(Arc::clone(&view));
        let listeners = self.inner.view_listeners.read();
        listeners.iter().for_each(|listener| listener(&view));
    }

    /// Publishes a view that differs only in when members were last seen.
    pub(super) fn refresh(&self, view: Arc<ClusterView>) {
        self.inner.view.store(view);
    }

    /// Calls `listener` with each new view, on the topology's thread. It must not block, and is
    /// never removed.
    pub fn on_view(&self, listener: impl Fn(&Arc<ClusterView>) + Send + Sync + 'static) {
        self.inner.view_listeners.write().push(Box::new(listener));
    }

    /// Calls `listener` for each broker that joins or leaves, after the corresponding view was
    /// published. The rules of [`Shared::on_view`] apply.
    pub fn on_broker(&self, listener: impl Fn(&BrokerEvent) + Send + Sync + 'static) {
        self.inner.broker_listeners.write().push(Box::new(listener));
    }

    pub(super) fn publish_broker_event(&self, event: &BrokerEvent) {
        let listeners = self.inner.broker_listeners.read();
        listeners.iter().for_each(|listener| listener(event));
    }

    /// Registers an actor that is about to start.
    #[must_use]
    pub fn register(
        &self,
        kind: &'static str,
        labels: &[(&str, String)],
        observed: Arc<dyn AnyObserve>,
    ) -> Arc<ActorCell> {
        let registry = self.registry();
        if self.is_default_group() {
            return registry.register(kind, labels, observed);
        }
        let group = (PHYSICAL_TENANT, self.group().to_string());
        registry.register(kind, &[labels, &[group]].concat(), observed)
    }

    /// The supervision settings for an actor with this policy.
    #[must_use]
    pub fn supervision(&self, policy: Policy) -> Supervision {
        let fatal = self.inner.common.fatal.clone();
        Supervision { registry: self.inner.common.registry.clone(), policy, fatal }
    }

    /// Sets the receiver of jobs that arrive late. Only the first call has an effect.
    pub fn on_late_jobs(&self, hook: LateJobs) {
        if self.inner.late_jobs.set(hook).is_err() {
            event!(Error, "late_jobs_hook_set_twice");
        }
    }

    pub(super) fn late_jobs(&self, partition: PartitionId, reply: Reply, sent: Millis) {
        match self.inner.late_jobs.get() {
            Some(hook) => hook(partition, reply, sent),
            None => event!(Warn, "late_jobs_dropped", partition),
        }
    }
}
