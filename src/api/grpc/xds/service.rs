//! The rpcs: one stream per client, which costs a few names and no task of its own.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::Stream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::proto::envoy::service::discovery::v3::aggregated_discovery_service_server as server;
use super::proto::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse,
};
use super::resolve::{Known, follow};
use super::resource::ResourceType;
use super::subscriber::{Identity, Subscriber};
use super::targets::Endpoint;
use crate::grpc::status::status;
use beegate_actors::gateway::Gateway;
use beegate_config::{Compatibility, Config};
use beegate_error::GatewayError;
use beegate_fleet::FleetView;
use beegate_metrics::xds::{OpenStream, XdsMetrics};

/// What the paths of the rpcs begin with.
pub const PATH: &str = "/envoy.service.discovery.v3.AggregatedDiscoveryService/";
/// Largest request, in bytes. Clients send who they are and some names.
const REQUEST_MAX: usize = 32 * 1024;

/// The library's server for it.
pub type Server = server::AggregatedDiscoveryServiceServer<Xds>;

/// The service. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Xds(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    fleet: String,
    anonymous: bool,
    compatibility: Compatibility,
    /// How long a client may take to say what it wants.
    patience: Duration,
    clients: usize,
    places: Arc<Semaphore>,
    views: watch::Receiver<Arc<FleetView>>,
    endpoints: watch::Receiver<Known>,
    metrics: Arc<XdsMetrics>,
    shutdown: CancellationToken,
}

impl Xds {
    /// The service of a gateway that is in a fleet, if it is to be there. With `shutdown` all streams end.
    #[must_use]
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
        gateway.first_thread().spawn(move || following);
        log::info!("event=xds_serves name={}", fleet.xds_name);
        Some(Self(Arc::new(Inner {
            fleet: fleet.xds_name.clone(),
            anonymous: fleet.xds_anonymous,
            compatibility: config.compatibility,
            patience: config.abuse.body_timeout,
            clients: fleet.xds_clients,
            places: Arc::new(Semaphore::new(fleet.xds_clients.min(Semaphore::MAX_PERMITS))),
            views,
            endpoints,
            metrics,
            shutdown,
        })))
    }

    /// The library's server for it. Requests are not inflated: clients do not compress them unasked, and
    /// nothing would bound what comes out.
    #[must_use]
    pub fn server(self) -> Server {
        Server::new(self).max_decoding_message_size(REQUEST_MAX)
    }

    /// Whether this path may be called without a proof of who calls.
    #[must_use]
    pub fn is_open_for(&self, path: &str) -> bool {
        self.0.anonymous && path.starts_with(PATH)
    }

    fn full(&self) -> Status {
        let (limit, most) = ("fleet.xds_clients", self.0.clients);
        let detail = format!("{most} clients are told the fleet");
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
        let place = Arc::clone(&self.0.places).try_acquire_owned().map_err(|_| self.full())?;
        let gateway = self.0.views.borrow().own().map(|own| own.announcement.member_id.clone());
        let (fleet, gateway) = (self.0.fleet.clone(), gateway.unwrap_or_default());
        let conversation = Conversation {
            inner: Arc::clone(&self.0),
            requests: request.into_inner(),
            endpoints: self.0.endpoints.clone(),
            subscriber: Subscriber::new(Identity { fleet, gateway }),
            pending: VecDeque::new(),
            silent_until: Some(Instant::now() + self.0.patience),
            ended: false,
            _place: place,
            _open: self.0.metrics.open(),
        };
        let responses = futures::stream::unfold(conversation, Conversation::next);
        Ok(Response::new(Box::pin(responses)))
    }

    async fn delta_aggregated_resources(
        &self,
        _request: Request<Streaming<DeltaDiscoveryRequest>>,
    ) -> Result<Response<Self::DeltaAggregatedResourcesStream>, Status> {
        let text = "the fleet is told as state of the world only: use StreamAggregatedResources";
        Err(Status::unimplemented(text))
    }
}

/// A stream with a client. Nothing is read while there is something to send.
struct Conversation {
    inner: Arc<Inner>,
    requests: Streaming<DiscoveryRequest>,
    endpoints: watch::Receiver<Known>,
    subscriber: Subscriber,
    pending: VecDeque<DiscoveryResponse>,
    /// By when the client must have said something; none when it has.
    silent_until: Option<Instant>,
    ended: bool,
    _place: OwnedSemaphorePermit,
    _open: OpenStream,
}

impl Conversation {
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
                // What is not known yet is not told; it takes a moment after the start.
                request = self.requests.message(), if known.is_some() => match request {
                    Ok(Some(request)) => {
                        if let Err(status) = self.take(request, &known.unwrap_or_default()) {
                            return Some(Err(status));
                        }
                    }
                    Ok(None) => return None,
                    Err(status) => return Some(Err(status)),
                },
                () = until(self.silent_until) => {
                    let text = format!("no request came within {:?}", inner.patience);
                    return Some(Err(Status::deadline_exceeded(text)));
                }
            }
        }
    }

    fn take(&mut self, request: DiscoveryRequest, known: &[Endpoint]) -> Result<(), Status> {
        self.silent_until = None;
        let outcome = self.subscriber.request(request, known);
        let outcome = outcome.map_err(|refused| Status::invalid_argument(refused.to_string()))?;
        if let Some(nack) = outcome.nack {
            self.inner.metrics.refused(nack.kind as usize);
            log::warn!(
                "event=xds_refused_by_client type={} version={} node={:?} cause={:?}",
                nack.kind.label(),
                nack.version,
                self.subscriber.node(),
                nack.reason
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
