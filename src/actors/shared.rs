//! What all actors of a gateway have in common, and what those of one partition group have.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};

use crate::admission::budget::Budget;
use crate::admission::permits::Admission;
use crate::admission::queue_time::QueueRefusals;
use crate::admission::quotas::Quotas;
use crate::admission::usage::Usage;
use crate::runtime::cell::{ActorCell, Observe, Registry};
use crate::runtime::spawner::Spawner;
use crate::runtime::supervise::{Fatal, Policy, Supervision};
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_gossip::Change;
use beegate_metrics::{self as metrics, RequestMetrics};
use beegate_model::{
    BrokerId, ClusterView, CommandKind, DEFAULT_GROUP, Millis, PHYSICAL_TENANT, PartitionId, Reply,
};
use beegate_request_log::RequestLog;
use beegate_routing::QueueTime;
use beegate_runtime::clock::Clock;

/// Gets the jobs of an activation that arrived after its poll was given up, so that they can be
/// given back to their broker instead of being locked until their timeout.
pub type LateJobs = Box<dyn Fn(PartitionId, Reply) + Send + Sync>;

/// A new cluster view was published.
#[derive(Clone, Copy, Debug)]
pub struct ViewChanged;

/// What happened to a broker, for those who keep something at each of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerEvent {
    /// It joined, or came back as a new process; the view has it.
    Added(BrokerId),
    /// It is gone, and what was registered there with it.
    Removed(BrokerId),
}

impl BrokerEvent {
    /// What a change of the directory is to those.
    #[must_use]
    pub(super) fn of(change: Change) -> Option<Self> {
        match change {
            Change::BrokerAdded(id) => Some(Self::Added(id)),
            Change::BrokerRemoved(id) => Some(Self::Removed(id)),
            Change::BrokerChanged(_) => None,
        }
    }
}

/// Polls and job streams end, without an error.
#[derive(Clone, Copy, Debug)]
pub struct Retire {
    /// The gateway stops: those that come later end, too, and streams a few at a time.
    pub for_good: bool,
}

/// Told of events; must only pass them on.
type Listener<T> = Box<dyn Fn(&T) + Send + Sync>;

/// Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shared {
    inner: Arc<Inner>,
}

/// Of one partition group.
struct Inner {
    common: Arc<Common>,
    group: Arc<str>,
    requests: Arc<RequestMetrics>,
    /// What may be in flight to each partition, over all connections together.
    budgets: Mutex<BTreeMap<PartitionId, Budget>>,
    view: ArcSwap<ClusterView>,
    late_jobs: OnceLock<LateJobs>,
    view_listeners: RwLock<Vec<Listener<Arc<ClusterView>>>>,
    broker_listeners: RwLock<Vec<Listener<BrokerEvent>>>,
}

/// Of all groups.
struct Common {
    config: ArcSwap<Config>,
    clock: Clock,
    metrics: metrics::Registry,
    request_log: Arc<RequestLog>,
    spawner: Spawner,
    registry: Registry,
    admission: Admission,
    usage: Usage,
    quotas: Arc<Quotas>,
    queue_refusals: Arc<QueueRefusals>,
    fatal: Fatal,
    config_listeners: RwLock<Vec<Listener<Config>>>,
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Shared {
    /// The common parts of a new gateway.
    #[must_use]
    pub fn new(config: Config, metrics: metrics::Registry, spawner: Spawner, fatal: Fatal) -> Self {
        let requests = Arc::new(RequestMetrics::default());
        metrics.add(Arc::<RequestMetrics>::clone(&requests));
        let clock = Clock::system();
        let request_log = RequestLog::new(&config, clock);
        metrics.add(Arc::<RequestLog>::clone(&request_log));
        let admission = Admission::new(&config.limits, config.compatibility);
        let quotas = Arc::new(Quotas::new(&config));
        metrics.add(Arc::<Quotas>::clone(&quotas));
        let queue_refusals = Arc::new(QueueRefusals::default());
        metrics.add(Arc::<QueueRefusals>::clone(&queue_refusals));
        let common = Common {
            config: ArcSwap::from_pointee(config),
            clock,
            metrics,
            request_log,
            spawner,
            registry: Registry::new(clock),
            admission,
            usage: Usage::default(),
            quotas,
            queue_refusals,
            fatal,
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
            view: ArcSwap::default(),
            late_jobs: OnceLock::new(),
            view_listeners: RwLock::default(),
            broker_listeners: RwLock::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// The same for the actors of another partition group, which see a cluster of their own.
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

    /// Whether that is the one which all clusters have.
    #[must_use]
    pub(super) fn is_default_group(&self) -> bool {
        &*self.inner.group == DEFAULT_GROUP
    }

    /// Adds a source of metrics that each partition group has.
    pub(super) fn measure(&self, source: Arc<dyn metrics::Source>) {
        match self.is_default_group() {
            true => self.metrics().add(source),
            false => self.metrics().add_labelled(PHYSICAL_TENANT, Arc::clone(self.group()), source),
        }
    }

    /// The configuration now, for a short look.
    #[must_use]
    pub fn config(&self) -> Guard<Arc<Config>> {
        self.inner.common.config.load()
    }

    /// Puts another configuration in force, as far as the gateway looks at it again, and tells who
    /// follows it.
    pub fn reconfigure(&self, config: Config) {
        self.inner.common.admission.set_limits(&config.limits);
        self.inner.common.quotas.reconfigure(&config.quotas);
        let config = Arc::new(config);
        self.inner.common.config.store(Arc::clone(&config));
        let listeners =
            self.inner.common.config_listeners.read().unwrap_or_else(PoisonError::into_inner);
        listeners.iter().for_each(|listener| listener(&config));
    }

    /// Calls `listener` with each configuration put in force from now on. It must only pass the news
    /// on; it stays for the life of the gateway.
    pub fn on_config(&self, listener: impl Fn(&Config) + Send + Sync + 'static) {
        let listeners = self.inner.common.config_listeners.write();
        listeners.unwrap_or_else(PoisonError::into_inner).push(Box::new(listener));
    }

    /// The clock.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.inner.common.clock
    }

    /// Where sources of metrics are added.
    #[must_use]
    pub fn metrics(&self) -> &metrics::Registry {
        &self.inner.common.metrics
    }

    /// The request log of calls.
    #[must_use]
    pub fn request_log(&self) -> &Arc<RequestLog> {
        &self.inner.common.request_log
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

    /// The limits.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.inner.common.admission
    }

    /// What may be in flight to a partition, with a stock for one thread.
    #[must_use]
    pub(super) fn partition_budget(&self, id: PartitionId) -> Budget {
        let mut budgets = self.inner.budgets.lock().unwrap_or_else(PoisonError::into_inner);
        budgets.entry(id).or_insert_with(|| self.admission().partition_budget()).with_stock()
    }

    /// What clients hold open.
    #[must_use]
    pub(super) fn usage(&self) -> &Usage {
        &self.inner.common.usage
    }

    /// Lets a command of this kind out of a queue in which it `waited` until `now`.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] when it waited too long.
    pub(super) fn leave_queue(
        &self,
        queue: &mut QueueTime,
        kind: CommandKind,
        waited: Duration,
        now: Millis,
    ) -> Result<(), GatewayError> {
        self.inner.common.queue_refusals.pass(queue, kind, waited, self.max_queue_time(), now)
    }

    /// How long polls may wait to be sent; 0 for as long as it takes, as with the JVM gateway.
    fn max_queue_time(&self) -> Duration {
        let config = self.config();
        if config.compatibility.exact { Duration::ZERO } else { config.limits.max_queue_time }
    }

    /// What clients and tenants may use.
    pub(super) fn quotas(&self) -> &Quotas {
        &self.inner.common.quotas
    }

    /// The cluster now, for a short look.
    #[must_use]
    pub fn view(&self) -> Guard<Arc<ClusterView>> {
        self.inner.view.load()
    }

    /// The cluster now, to keep.
    #[must_use]
    pub fn view_owned(&self) -> Arc<ClusterView> {
        self.inner.view.load_full()
    }

    /// Publishes the cluster and tells who follows it. Only the topology does.
    pub(super) fn publish(&self, view: Arc<ClusterView>) {
        self.inner.view.store(Arc::clone(&view));
        let listeners = self.inner.view_listeners.read().unwrap_or_else(PoisonError::into_inner);
        listeners.iter().for_each(|listener| listener(&view));
    }

    /// Publishes a view that differs only in when members were last heard of.
    pub(super) fn refresh(&self, view: Arc<ClusterView>) {
        self.inner.view.store(view);
    }

    /// Calls `listener` with each view published from now on. It runs on the topology's thread and
    /// must only pass the news on; it stays for the life of the gateway.
    pub fn on_view(&self, listener: impl Fn(&Arc<ClusterView>) + Send + Sync + 'static) {
        let listeners = self.inner.view_listeners.write();
        listeners.unwrap_or_else(PoisonError::into_inner).push(Box::new(listener));
    }

    /// Calls `listener` with each broker that comes or goes from now on, after the view that shows
    /// it was published. Rules as for [`Shared::on_view`].
    pub fn on_broker(&self, listener: impl Fn(&BrokerEvent) + Send + Sync + 'static) {
        let listeners = self.inner.broker_listeners.write();
        listeners.unwrap_or_else(PoisonError::into_inner).push(Box::new(listener));
    }

    pub(super) fn publish_broker_event(&self, event: &BrokerEvent) {
        let listeners = self.inner.broker_listeners.read().unwrap_or_else(PoisonError::into_inner);
        listeners.iter().for_each(|listener| listener(event));
    }

    /// Registers an actor that is about to start.
    #[must_use]
    pub fn register(
        &self,
        kind: &'static str,
        labels: &[(&str, String)],
        observed: Arc<dyn Observe>,
    ) -> Arc<ActorCell> {
        let registry = self.registry();
        if self.is_default_group() {
            return registry.register(kind, labels, observed);
        }
        let group = (PHYSICAL_TENANT, self.group().to_string());
        registry.register(kind, &[labels, &[group]].concat(), observed)
    }

    /// How an actor with this policy is supervised.
    #[must_use]
    pub fn supervision(&self, policy: Policy) -> Supervision {
        let fatal = self.inner.common.fatal.clone();
        Supervision { registry: self.inner.common.registry.clone(), policy, fatal }
    }

    /// Sets who gets jobs that arrive late. Only the first call has an effect.
    pub fn on_late_jobs(&self, hook: LateJobs) {
        if self.inner.late_jobs.set(hook).is_err() {
            log::error!("event=late_jobs_hook_set_twice");
        }
    }

    pub(super) fn late_jobs(&self, partition: PartitionId, reply: Reply) {
        match self.inner.late_jobs.get() {
            Some(hook) => hook(partition, reply),
            None => log::warn!("event=late_jobs_dropped partition={partition}"),
        }
    }
}
