//! The xDS rpcs. Each client has one stream, which stores a few names and needs no extra task.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::Stream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::resolve::{Known, follow};
use super::resource::ResourceType;
use super::subscriber::{Identity, Subscriber};
use super::targets::Endpoint;
use crate::grpc::status::status;
use beegate_actors::gateway::Gateway;
use beegate_config::{Compatibility, Config};
use beegate_error::{GatewayError, Limit};
use beegate_fleet::FleetView;
use beegate_metrics::xds::{OpenStream, XdsMetrics};
use beegate_model::event;
use beegate_proto::xds::envoy::service::discovery::v3::aggregated_discovery_service_server as server;
use beegate_proto::xds::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse,
};
use beegate_runtime::subsystem::Subsystem;

/// The path prefix of the rpcs.
pub const PATH: &str = "/envoy.service.discovery.v3.AggregatedDiscoveryService/";
/// Maximum request size in bytes. Clients send only their identity and a few names.
const REQUEST_MAX: usize = 32 * 1024;

/// The generated tonic server.
pub type Server = server::AggregatedDiscoveryServiceServer<Xds>;

/// The service. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Xds(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    fleet: String,
    anonymous: bool,
    compatibility: Compatibility,
    /// Timeout for a client's first request.
    first_request_timeout: Duration,
    clients: usize,
    permits: Arc<Semaphore>,
    views: watch::Receiver<Arc<FleetView>>,
    endpoints: watch::Receiver<Known>,
    metrics: Arc<XdsMetrics>,
    shutdown: CancellationToken,
}

impl Xds {
    /// Starts the service if the gateway is in a fleet and xDS is enabled. `shutdown` ends all
    /// streams.
    pub fn start(config: &Config, gateway: &Gateway, shutdown: CancellationToken) -> Option<Self> {
        let metrics = Arc::new(XdsMetrics::new(ResourceType::ALL.map(ResourceType::label)));
        gateway.metrics().add(metrics.clone());
        let fleet = &config.fleet;
        if !fleet.xds || fleet.cluster_id.is_empty() || config.compatibility.exact {
            return None;
        }
        let (publish, endpoints) = watch::channel(None);
        let views = gateway.fleet().changes();
        let following = follow(views.clone(), fleet.internal_load_balancing, publish);
        gateway
            .first_thread()
            .spawn(move || Subsystem::optional("the updates of xDS").run(following));
        event!(Info, "xds_serves", name = fleet.xds_name);
        Some(Self(Arc::new(Inner {
            fleet: fleet.xds_name.clone(),
            anonymous: fleet.xds_anonymous,
            compatibility: config.compatibility,
            first_request_timeout: config.abuse.body_timeout,
            clients: fleet.xds_clients,
            permits: Arc::new(Semaphore::new(fleet.xds_clients.min(Semaphore::MAX_PERMITS))),
            views,
            endpoints,
            metrics,
            shutdown,
        })))
    }

    /// Builds the tonic server. It does not accept compressed requests: clients do not compress by
    /// default, and the decompressed size would be unbounded.
    pub fn server(self) -> Server {
        Server::new(self).max_decoding_message_size(REQUEST_MAX)
    }

    /// Whether this path is one of xDS and needs credentials.
    pub fn protects(&self, path: &str) -> bool {
        !self.0.anonymous && path.starts_with(PATH)
    }

    fn full(&self) -> Status {
        let limit = Limit::XdsClients;
        let max_clients = self.0.clients;
        let detail = format!("{max_clients} xDS clients are already connected");
        status(&GatewayError::Overloaded { limit, detail }, self.0.compatibility)
    }
}

type Responses<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl server::AggregatedDiscoveryService for Xds {
    type StreamAggregatedResourcesStream = Responses<DiscoveryResponse>;
    type DeltaAggregatedResourcesStream = Responses<DeltaDiscoveryResponse>;

    async fn stream_aggregated_resources(
        &self,
        request: Request<Streaming<DiscoveryRequest>>,
    ) -> Result<Response<Self::StreamAggregatedResourcesStream>, Status> {
        let permit = Arc::clone(&self.0.permits).try_acquire_owned().map_err(|_| self.full())?;
        let gateway = self.0.views.borrow().own().map(|own| own.announcement.member_id.clone());
        let fleet = self.0.fleet.clone();
        let gateway = gateway.unwrap_or_default();
        let client_stream = ClientStream {
            inner: Arc::clone(&self.0),
            requests: request.into_inner(),
            endpoints: self.0.endpoints.clone(),
            subscriber: Subscriber::new(Identity { fleet, gateway }),
            pending: VecDeque::new(),
            first_request_deadline: Some(Instant::now() + self.0.first_request_timeout),
            ended: false,
            _permit: permit,
            _open: self.0.metrics.open(),
        };
        let responses = futures::stream::unfold(client_stream, ClientStream::next);
        Ok(Response::new(Box::pin(responses)))
    }

    async fn delta_aggregated_resources(
        &self,
        _request: Request<Streaming<DeltaDiscoveryRequest>>,
    ) -> Result<Response<Self::DeltaAggregatedResourcesStream>, Status> {
        let text = "only state-of-the-world xDS is supported: use StreamAggregatedResources";
        Err(Status::unimplemented(text))
    }
}

/// The stream of one client. No request is read while responses are pending.
struct ClientStream {
    inner: Arc<Inner>,
    requests: Streaming<DiscoveryRequest>,
    endpoints: watch::Receiver<Known>,
    subscriber: Subscriber,
    pending: VecDeque<DiscoveryResponse>,
    /// Deadline for the first request; `None` once it has arrived.
    first_request_deadline: Option<Instant>,
    ended: bool,
    _permit: OwnedSemaphorePermit,
    _open: OpenStream,
}

impl ClientStream {
    async fn next(mut self) -> Option<(Result<DiscoveryResponse, Status>, Self)> {
        if self.ended {
            return None;
        }
        let next = self.advance().await?;
        self.ended = next.is_err();
        Some((next, self))
    }

    async fn advance(&mut self) -> Option<Result<DiscoveryResponse, Status>> {
        let inner = Arc::clone(&self.inner);
        loop {
            if let Some(response) = self.pending.pop_front() {
                if let Some(kind) = ResourceType::of_url(&response.type_url) {
                    inner.metrics.responded(kind as usize);
                }
                return Some(Ok(response));
            }
            let known = self.endpoints.borrow().clone();
            tokio::select! {
                biased;
                () = inner.shutdown.cancelled() => return None,
                changed = self.endpoints.changed() => {
                    changed.ok()?;
                    let now = self.endpoints.borrow_and_update().clone();
                    self.pending.extend(self.subscriber.changed(&now.unwrap_or_default()));
                }
                // Hold requests back until the endpoints are known, shortly after startup.
                request = self.requests.message(), if known.is_some() => match request {
                    Ok(Some(request)) => {
                        if let Err(status) = self.take(request, &known.unwrap_or_default()) {
                            return Some(Err(status));
                        }
                    }
                    Ok(None) => return None,
                    Err(status) => return Some(Err(status)),
                },
                () = until(self.first_request_deadline) => {
                    let text = format!("no request arrived within {:?}", inner.first_request_timeout);
                    return Some(Err(Status::deadline_exceeded(text)));
                }
            }
        }
    }

    fn take(&mut self, request: DiscoveryRequest, known: &[Endpoint]) -> Result<(), Status> {
        self.first_request_deadline = None;
        let outcome = self.subscriber.request(request, known);
        let outcome = outcome.map_err(|refused| Status::invalid_argument(refused.to_string()))?;
        if let Some(nack) = outcome.nack {
            self.inner.metrics.refused(nack.kind as usize);
            event!(
                Warn,
                "xds_refused_by_client",
                type = nack.kind.label(),
                version = nack.version,
                node = escaped(self.subscriber.node()),
                cause = escaped(nack.reason)
            );
        }
        self.pending.extend(outcome.response);
        Ok(())
    }
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
