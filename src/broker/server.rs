//! Assembly of a broker: sockets, handlers, partitions and membership.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use rand::RngExt as _;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::access::Authority;
use super::cluster::{Failover, Node, configuration, member, siblings};
use super::commands::management::{Kind, Management};
use super::commands::{CommandApi, Context, batches, history};
use super::controls::{self, Controls};
use super::data::{DataDirectory, SEARCH, cluster_id};
use super::error::BrokerError;
use super::export::{CurrentMode, Exporters, Subscribers};
use super::jobs::Jobs;
use super::limits::Limits;
use super::outputs::{ClusterOutput, Sinks};
use super::partition::entry::Fields;
use super::partition::{
    Engines, Environment, Inbox, LeadError, LeaderState, Leadership, Partition, PartitionTask,
    Partitions, Processor,
};
use super::recovery::{Recovery, recover};
use super::search::rebuild;
use super::time::Time;
use beegate_config as config;
use beegate_gossip::Event;
use beegate_model::{MemberId, PartitionId, event};
use beegate_net::membership::swim_config;
use beegate_net::sockets::UdpSocket;
use beegate_net::{
    Candidate, Endpoint, EndpointOptions, Handlers, Listener, MembershipOptions, Message,
    Messenger, MessengerOptions, Responder, ServeOptions,
};
use beegate_runtime::random;
use beegate_runtime::subsystem::{Fatal, Subsystem};
use beegate_runtime::task;
use beegate_tls::ClusterTls;
use beegate_wire::address::Address;
use beegate_wire::broker_info::PROPERTY;
use beegate_wire::swim::{Properties, Version};

/// Capacity of the membership event queue.
const EVENTS_MAX: usize = 256;
/// How long a stopping member of a cluster keeps its connections, to respond to accepted commands.
const DRAIN: Duration = Duration::from_secs(1);
/// The prefixes of subjects. Gateways add the physical tenant for brokers of 8.10.
const GROUPS: [&str; 2] = ["", "default-"];

/// The bound sockets of a broker.
#[derive(Debug)]
pub struct Sockets {
    command: Listener,
    command_address: Address,
    internal: Listener,
    udp: UdpSocket,
    internal_address: Address,
}

impl Sockets {
    /// Binds both ports.
    ///
    /// # Errors
    /// One of them cannot be bound.
    pub async fn bind(config: &config::Broker) -> Result<Self, BrokerError> {
        let failed = |key, port| {
            move |source| BrokerError::Bind {
                key,
                address: Address::new(config.host.as_str(), port),
                source,
            }
        };
        let command = async {
            let listener = Listener::bind(&config.host, config.command_port).await?;
            let port = listener.local_addr()?.port();
            Ok((listener, port))
        };
        let internal = async {
            let (listener, udp) = beegate_net::bind(&config.host, config.internal_port).await?;
            let port = listener.local_addr()?.port();
            Ok((listener, udp, port))
        };
        let (command, command_port) =
            command.await.map_err(failed("command_port", config.command_port))?;
        let (internal, udp, internal_port) =
            internal.await.map_err(failed("internal_port", config.internal_port))?;
        Ok(Self {
            command,
            command_address: Address::new(config.host.as_str(), command_port),
            internal,
            udp,
            internal_address: Address::new(config.host.as_str(), internal_port),
        })
    }
}

/// The components of a broker that its handle exposes.
#[derive(Clone, Debug)]
pub struct Components {
    /// The node, the search database and the clock.
    pub context: Arc<Context>,
    /// Job delivery.
    pub jobs: Arc<Jobs>,
    /// The consumers of records.
    pub sinks: Arc<Sinks>,
    /// The mode of the exporters.
    pub exporting: Arc<CurrentMode>,
    /// The controls for process tests.
    pub controls: Controls,
    /// Holds this broker's lock, which must outlast its open logs.
    failover: Option<Arc<Failover>>,
}

/// The partitions that a broker leads at startup, and the stored setting of its clock.
type Started<P> = (BTreeMap<PartitionId, LeaderState<P>>, Option<Fields>);

impl Components {
    fn start<P: Processor>(
        node: Node,
        (config, limits): (&config::Broker, &Limits),
        data: Option<Arc<DataDirectory>>,
        engines: &Engines<P>,
    ) -> Result<(Self, Started<P>), BrokerError> {
        let failover = Failover::start(config)?;
        let exporting = Arc::new(CurrentMode::default());
        let path = data.as_deref().map(DataDirectory::path);
        let exporters = Exporters::start(&config.export_to, path, &exporting)?;
        let export = (&exporters, &exporting);
        let Recovery { leaders, metadata, search, clock } =
            recover((config, limits), data.as_deref(), (&node.partitions, engines), export)?;
        let authority = Arc::new(Authority::new(config, Arc::clone(&metadata))?);
        let jobs = Jobs::new(
            node.partitions.clone(),
            node.membership.clone(),
            node.messenger.clone(),
            Arc::clone(&authority),
            limits,
        );
        let subscribers = Subscribers::default();
        let limits = *limits;
        let has_closed_search =
            config.cluster_size > 1 && path.is_some_and(|path| path.join(SEARCH).exists());
        if has_closed_search && config.node_id == 0 {
            let cause = "the logs keep all events until a single broker adds them to search.db";
            event!(Warn, "snapshots_paused", cause = quoted(cause));
        }
        let sinks = Arc::new(Sinks {
            exporters,
            subscribers,
            incident_subscribers: Subscribers::default(),
            search: search.clone(),
            has_closed_search,
            limits,
            warned: Default::default(),
        });
        let context = Arc::new(Context {
            node: Arc::new(node),
            secrets: config.secrets.iter().filter_map(config::NamedSecret::expose).collect(),
            metadata,
            authority,
            search,
            time: Time::system(),
        });
        let controls = Controls::new(Arc::clone(&context), data);
        let jobs = Arc::new(jobs);
        Ok((Self { context, jobs, sinks, exporting, controls, failover }, (leaders, clock)))
    }

    fn environment<P>(&self, engines: Engines<P>, limits: Limits) -> Environment<P> {
        let node = Arc::clone(&self.context.node);
        Environment {
            engines,
            limits,
            clock: self.context.time.clone(),
            leadership: node.leadership.clone(),
            output: Box::new(ClusterOutput { node, jobs: Arc::clone(&self.jobs) }),
            sink: self.sinks.clone(),
        }
    }
}

/// A broker that is assembled but not running yet.
pub struct Server<P> {
    sockets: Sockets,
    components: Components,
    engines: Engines<P>,
    tasks: Vec<PartitionTask<P>>,
    candidate: Candidate,
    membership: MembershipOptions,
    command_endpoint: Endpoint,
    command_handlers: Handlers,
    internal_handlers: Handlers,
    serving: ServeOptions,
}

impl<P: Processor> Server<P> {
    /// Creates all components. Nothing is served before [`Server::run`].
    pub fn new(
        sockets: Sockets,
        config: &config::Broker,
        cluster: &config::Cluster,
        limits: Limits,
        engines: &Engines<P>,
        data: Option<Arc<DataDirectory>>,
    ) -> Result<Self, BrokerError> {
        let options = EndpointOptions {
            connect_timeout: cluster.connect_timeout,
            frame_bytes_max: limits.frame_bytes,
        };
        // Two endpoints with separate message counters, as in a JVM broker (cluster-protocol §0).
        let tls = ClusterTls::load(&cluster.tls)?.map(ClusterTls::presenting_newest);
        let endpoint = |address: &Address| {
            Endpoint::new(&cluster.name, address.clone(), options)
                .with_tls(tls.clone())
                .with_compression(cluster.compression)
        };
        let internal_endpoint = endpoint(&sockets.internal_address);
        let messenger = Messenger::new(internal_endpoint, MessengerOptions::default());
        let candidate = Candidate::embedded_broker();
        let (partitions, inboxes): (_, Vec<Inbox>) =
            (1..=config.partitions).map(|id| Partition::new(PartitionId(id), limits)).unzip();
        let node = Node {
            leadership: Leadership::new(config),
            partitions: Partitions::new(partitions),
            command_address: sockets.command_address.clone(),
            cluster_id: cluster_id(&cluster.name, data.as_deref()).map_err(LeadError::from)?,
            version: config.camunda_version.announced(),
            membership: candidate.membership(),
            messenger,
            last_change: AtomicI64::default(),
        };
        let (components, (mut leaders, clock)) =
            Components::start(node, (config, &limits), data, engines)?;
        let environment = Arc::new(components.environment(Arc::clone(engines), limits));
        let task = |(id, inbox)| {
            PartitionTask::new(inbox, Arc::clone(&environment), leaders.remove(&PartitionId(id)))
        };
        let tasks = (1..=config.partitions).zip(inboxes).map(task).collect();
        // Only now, because request ids are derived from the system's time.
        if let Some(setting) = clock {
            components.context.time.set(&setting);
            event!(Info, "clock_restored", now = components.context.time.now().0);
        }
        let node = &components.context.node;
        let announcement =
            node.announcement().map_err(|_| BrokerError::Partitions(config.partitions))?;
        let mut internal_handlers = Handlers::new();
        candidate.register(&mut internal_handlers);
        configuration::register(&mut internal_handlers, node);
        siblings::register(&mut internal_handlers, node, Arc::clone(&components.jobs));
        register_streams(&mut internal_handlers, &components.jobs);
        Ok(Self {
            command_endpoint: endpoint(&sockets.command_address),
            command_handlers: command_handlers(&components, limits),
            internal_handlers,
            membership: MembershipOptions {
                id: MemberId::new(node.leadership.node().to_string()),
                version: Version::new(8, 6, 0),
                properties: Properties::from([(PROPERTY.to_owned(), announcement)]),
                config: swim_config(&cluster.membership, limits.members),
                contact_points: siblings::addresses(config, &sockets.internal_address)?,
                seed: random::rng().random(),
            },
            sockets,
            components,
            engines: Arc::clone(engines),
            tasks,
            candidate,
            serving: ServeOptions {
                connections: limits.connections,
                in_flight_bytes: 2 * limits.frame_bytes,
                drain: if config.cluster_size > 1 { DRAIN } else { Duration::ZERO },
                ..ServeOptions::default()
            },
        })
    }

    /// The components for the broker's handle.
    pub fn components(&self) -> &Components {
        &self.components
    }

    /// Starts the partitions, and prepares the broker for commands.
    pub async fn start(&mut self) {
        // Engines need the cluster-wide settings before they execute anything.
        self.components.context.publish_cluster_wide();
        for task in self.tasks.drain(..) {
            task::spawn(essential("a partition").run(task.run()));
        }
        controls::initialize(&self.components.context).await;
    }

    /// Serves the ports until `stop` is cancelled. Call [`Server::start`] first.
    pub async fn run(self, stop: CancellationToken) {
        let Components { context, jobs, failover, .. } = self.components;
        if let Some(failover) = failover {
            let takeovers = failover.run(Arc::clone(&context.node), Arc::clone(&jobs));
            spawn_optional("the takeover of partitions", &stop, takeovers);
        }
        let (events, reactions) = mpsc::channel::<Event>(EVENTS_MAX);
        let permissions = Arc::clone(&jobs).follow(context.metadata.subscribe());
        task::spawn(essential("the permissions of job streams").run(permissions));
        let members = member::follow(Arc::clone(&context.node), jobs, reactions);
        task::spawn(essential("the list of members").run(members));
        spawn_optional("batch operations", &stop, batches::run(Arc::clone(&context)));
        spawn_optional("the deletion of history", &stop, history::run(Arc::clone(&context)));
        if let Some(search) = context.search.clone() {
            spawn_optional("the lag of searches", &stop, Arc::clone(&search.feed).run());
            let rebuilds = rebuild::run(search, context.node.partitions.clone(), self.engines);
            spawn_optional("the rebuild of the index", &stop, rebuilds);
        }
        let messenger = context.node.messenger.clone();
        let internal_endpoint = messenger.endpoint().clone();
        let gossip = self.candidate.run(self.membership, messenger, self.sockets.udp, events);
        task::spawn(essential("gossip").run(gossip));
        let command = self.sockets.command.serve(
            self.command_endpoint,
            Arc::new(self.command_handlers),
            self.serving,
            stop.clone(),
        );
        let internal = self.sockets.internal.serve(
            internal_endpoint,
            Arc::new(self.internal_handlers),
            self.serving,
            stop,
        );
        tokio::join!(command, internal);
    }
}

fn essential(name: &str) -> Subsystem {
    Subsystem::essential(format!("{name} in the embedded broker"), Fatal::of_process())
}

/// Spawns work that commands do not need. It ends with `stop`.
fn spawn_optional(
    name: &str,
    stop: &CancellationToken,
    work: impl Future<Output = ()> + Send + 'static,
) {
    let subsystem = Subsystem::optional(format!("{name} in the embedded broker"));
    task::spawn(stop.clone().run_until_cancelled_owned(subsystem.run(work)));
}

fn command_handlers(components: &Components, limits: Limits) -> Handlers {
    let Components { context, exporting, .. } = components;
    let mut handlers = Handlers::new();
    for (partition, group) in
        context.node.partitions.iter().flat_map(|it| GROUPS.map(|group| (it, group)))
    {
        let id = partition.id();
        let command =
            CommandApi { partition: partition.clone(), limits, context: Arc::clone(context) };
        handlers.on(&format!("{group}command-api-{id}"), command);
        for (name, kind) in
            [("query", Kind::Query), ("admin", Kind::Admin), ("backup", Kind::Backup)]
        {
            let management = Management {
                kind,
                partition: partition.clone(),
                node: Arc::clone(&context.node),
                exporting: Arc::clone(exporting),
            };
            handlers.on(&format!("{group}{name}-api-{id}"), management);
        }
    }
    handlers
}

fn register_streams(handlers: &mut Handlers, jobs: &Arc<Jobs>) {
    type Method = fn(&Jobs, &Message, Responder);
    let methods: [(&str, Method); 3] =
        [("add", Jobs::add), ("remove", Jobs::remove), ("remove-all", Jobs::remove_all)];
    for group in GROUPS {
        for (name, method) in methods {
            let jobs = Arc::clone(jobs);
            let handler = move |message: Message, responder| method(&jobs, &message, responder);
            handlers.on(&format!("{group}stream-{name}"), handler);
        }
    }
}
