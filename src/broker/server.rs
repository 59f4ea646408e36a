//! Puts a broker together: sockets, handlers, partitions, membership.

use std::path::Path;
use std::sync::Arc;

use rand::RngExt as _;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::command_api::CommandApi;
use super::error::BrokerError;
use super::export::Exporters;
use super::exporting::ExportingMode;
use super::hub::Hub;
use super::leadership::Leadership;
use super::led::{LeadError, Processor};
use super::limits::Limits;
use super::management::{Kind, Management};
use super::partition::{Engines, PartitionTask};
use super::search::{Retention, Search};
use super::{batches, configuration, member, siblings};
use beegate_config as config;
use beegate_gossip::Event;
use beegate_model::{MemberId, PartitionId};
use beegate_net::membership::swim_config;
use beegate_net::sockets::UdpSocket;
use beegate_net::{
    Candidate, Endpoint, EndpointOptions, Handlers, Listener, MembershipOptions, Message,
    Messenger, MessengerOptions, Responder, ServeOptions,
};
use beegate_runtime::random;
use beegate_runtime::task;
use beegate_tls::ClusterTls;
use beegate_wire::address::Address;
use beegate_wire::broker_info::PROPERTY;
use beegate_wire::swim::{Properties, Version};

/// Membership events that wait for the broker to react.
const EVENTS_MAX: usize = 256;
/// What stands before the names of subjects: gateways name the partition group if a broker is of 8.10.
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

/// A broker that is complete but does not run yet.
pub struct Server<P> {
    sockets: Sockets,
    hub: Arc<Hub>,
    tasks: Vec<PartitionTask<P>>,
    candidate: Candidate,
    membership: MembershipOptions,
    command_endpoint: Endpoint,
    command_handlers: Handlers,
    internal_handlers: Handlers,
    serving: ServeOptions,
}

impl<P: Processor> Server<P> {
    /// Makes all parts; nothing is served before [`Server::run`].
    ///
    /// # Errors
    /// The broker cannot be announced.
    pub fn new(
        sockets: Sockets,
        config: &config::Broker,
        cluster: &config::Cluster,
        limits: Limits,
        engines: &Engines<P>,
    ) -> Result<Self, BrokerError> {
        let options = EndpointOptions {
            connect_timeout: cluster.connect_timeout,
            frame_bytes_max: limits.frame_bytes,
        };
        // Two endpoints with a counter of their own each, like a JVM broker's (cluster-protocol §0).
        let tls = ClusterTls::load(&cluster.tls)?;
        let endpoint = |address: &Address| {
            Endpoint::new(&cluster.name, address.clone(), options).secured(tls.clone())
        };
        let internal_endpoint = endpoint(&sockets.internal_address);
        let messenger = Messenger::new(internal_endpoint, MessengerOptions::default());
        let candidate = Candidate::new();
        let leadership = Leadership::new(config);
        let node = leadership.node();
        let hub = Arc::new(Hub::new(
            leadership,
            sockets.command_address.clone(),
            candidate.membership(),
            messenger,
            &limits,
            search(config)?,
            exporters(config)?,
        ));
        let partition =
            |id| PartitionTask::new(PartitionId(id), Arc::clone(engines), limits, Arc::clone(&hub));
        let both = match config.data.is_empty() {
            true => (1..=config.partitions).map(partition).collect::<Result<Vec<_>, _>>()?,
            // Each has to read what it kept.
            false => at_once(1..=config.partitions, partition)?,
        };
        let (partitions, tasks) = both.into_iter().unzip();
        hub.set_partitions(partitions);
        let announcement =
            hub.announcement().map_err(|_| BrokerError::Partitions(config.partitions))?;
        let mut internal_handlers = Handlers::new();
        candidate.register(&mut internal_handlers);
        configuration::register(&mut internal_handlers, &hub);
        siblings::register(&mut internal_handlers, &hub);
        register_streams(&mut internal_handlers, &hub);
        Ok(Self {
            command_endpoint: endpoint(&sockets.command_address),
            command_handlers: command_handlers(&hub, limits),
            internal_handlers,
            membership: MembershipOptions {
                id: MemberId::new(node.to_string()),
                version: Version::new(8, 6, 0),
                properties: Properties::from([(PROPERTY.to_owned(), announcement)]),
                config: swim_config(&cluster.membership, limits.members),
                contact_points: siblings::addresses(config, &sockets.internal_address)?,
                seed: random::rng().random(),
            },
            sockets,
            hub,
            tasks,
            candidate,
            serving: ServeOptions {
                connections: limits.connections,
                in_flight_bytes: 2 * limits.frame_bytes,
                ..ServeOptions::default()
            },
        })
    }

    /// What its parts share.
    #[must_use]
    pub fn hub(&self) -> &Arc<Hub> {
        &self.hub
    }

    /// Runs until `stop`.
    pub async fn run(self, stop: CancellationToken) {
        // Before anything is executed.
        self.hub.tell_engines().await;
        for task in self.tasks {
            task::spawn(task.run());
        }
        let (events, reactions) = mpsc::channel::<Event>(EVENTS_MAX);
        task::spawn(member::follow(Arc::clone(&self.hub), reactions));
        let batches = batches::run(Arc::clone(&self.hub));
        task::spawn(stop.clone().run_until_cancelled_owned(batches));
        let messenger = self.hub.messenger().clone();
        let internal_endpoint = messenger.endpoint().clone();
        task::spawn(self.candidate.run(self.membership, messenger, self.sockets.udp, events));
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

fn exporters(config: &config::Broker) -> Result<(Arc<ExportingMode>, Exporters), BrokerError> {
    let mode = Arc::new(ExportingMode::default());
    let data = (!config.data.is_empty()).then(|| Path::new(&config.data));
    let exporters = Exporters::start(&config.export_to, data, &mode)?;
    Ok((mode, exporters))
}

/// What can be searched, where one broker has everything.
fn search(config: &config::Broker) -> Result<Option<Arc<Search>>, BrokerError> {
    if !config.is_searched() {
        return Ok(None);
    }
    let path = (!config.data.is_empty()).then(|| Path::new(&config.data).join("search.db"));
    // On a disk there is room, and what was kept there stays.
    let bytes = if path.is_some() { usize::MAX } else { config.finished_size };
    let retention = Retention { finished: config.finished_instances as usize, bytes };
    Ok(Some(Arc::new(Search::open(path.as_deref(), retention).map_err(LeadError::from)?)))
}

fn command_handlers(hub: &Arc<Hub>, limits: Limits) -> Handlers {
    let mut handlers = Handlers::new();
    for (partition, group) in hub.partitions().iter().flat_map(|it| GROUPS.map(|group| (it, group)))
    {
        let id = partition.id();
        let command = CommandApi { partition: partition.clone(), limits, hub: Arc::clone(hub) };
        handlers.on(&format!("{group}command-api-{id}"), command);
        for (name, kind) in
            [("query", Kind::Query), ("admin", Kind::Admin), ("backup", Kind::Backup)]
        {
            let management =
                Management { kind, partition: partition.clone(), hub: Arc::clone(hub) };
            handlers.on(&format!("{group}{name}-api-{id}"), management);
        }
    }
    handlers
}

fn register_streams(handlers: &mut Handlers, hub: &Arc<Hub>) {
    for group in GROUPS {
        let shared = Arc::clone(hub);
        handlers.on(
            &format!("{group}stream-add"),
            move |message: Message, responder: Responder| {
                shared.streams_changed(shared.jobs().add(&message, responder));
            },
        );
        let shared = Arc::clone(hub);
        handlers.on(
            &format!("{group}stream-remove"),
            move |message: Message, responder: Responder| {
                shared.streams_changed(shared.jobs().remove(&message, responder));
            },
        );
        let shared = Arc::clone(hub);
        handlers.on(
            &format!("{group}stream-remove-all"),
            move |message: Message, responder: Responder| {
                shared.streams_changed(shared.jobs().remove_all(&message, responder));
            },
        );
    }
}

/// Does this with each number, on a thread of its own.
fn at_once<T: Send, E: Send>(
    numbers: impl Iterator<Item = u16>,
    work: impl Fn(u16) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    std::thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = numbers.map(|number| scope.spawn(move || work(number))).collect();
        let done = threads.into_iter().map(|thread| thread.join());
        done.map(|done| done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}
