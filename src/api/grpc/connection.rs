//! One HTTP/2 connection: its session, and the frame around each of its calls.

use std::convert::Infallible;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Request, Response};
use hyper::body::Incoming;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::codec::CompressionEncoding;
use tonic::codegen::Service as _;
use tonic_health::pb::health_server::HealthServer;

use super::body::{CallBody, Ledger, status_in};
use super::dialect;
use super::fleet::{FLEET, FleetService};
use super::fleet_proto::fleet_server::FleetServer;
use super::health::HealthService;
use super::measured::Measured;
use super::operation::{GATEWAY, operation, purpose};
use super::proto::gateway_server::GatewayServer;
use super::reflection::{Answering, Reflection};
use super::request_body::{RequestBody, Rules};
use super::service::{FirstJobs, GatewayService, Settings};
use super::status::status;
use super::transport::ClientSocket;
use super::xds::{self, Xds};
use crate::call::{Guard, room};
use crate::fleet::Fleet;
use crate::physical_tenant;
use crate::proxies::Proxies;
use beegate_actors::gateway::{Gateway, RequestBytes};
use beegate_error::GatewayError;
use beegate_journal::{Call, Client, Headers};
use beegate_metrics::grpc::GrpcMetrics;
use beegate_model::Frontend;

const HEALTH: &str = "/grpc.health.v1.Health/";
const GRPC: HeaderValue = HeaderValue::from_static("application/grpc");
/// Largest question about the fleet, in bytes.
const FLEET_QUESTION_MAX: usize = 16 * 1024;

/// What all connections have in common.
pub struct Common {
    /// Who may call, if not everybody.
    pub guard: Option<Guard>,
    /// Answers `grpc.health.v1.Health`.
    pub health: HealthService,
    /// Answers `grpc.reflection`, if that is switched on.
    pub reflection: Option<Reflection>,
    /// Tells clients the fleet's gateways, if that is switched on.
    pub xds: Option<Xds>,
    /// Answers `beegate.fleet.v1.Fleet`.
    pub fleet: Fleet,
    /// Announces the end of the gateway.
    pub shutdown: CancellationToken,
    /// The actors.
    pub door: Gateway,
    /// How calls are answered.
    pub settings: Settings,
    /// Where calls are counted.
    pub metrics: Arc<GrpcMetrics>,
    /// Who may name the client of a call.
    pub(super) proxies: Proxies,
}

/// Serves the calls of one connection. Shared, not copied, by its calls: many wait for long.
pub struct ConnectionService(Arc<Shared>);

struct Shared {
    gateway: GatewayServer<GatewayService>,
    /// What that is made of, for calls of a caller or physical tenant of their own.
    service: GatewayService,
    /// Where callers have to prove who they are.
    guard: Option<Guard>,
    health: HealthServer<HealthService>,
    reflection: Option<Reflection>,
    xds: Option<Xds>,
    /// None exactly as in 8.6.
    fleet: Option<FleetServer<FleetService>>,
    door: Gateway,
    settings: Settings,
    socket: Arc<ClientSocket>,
    client: Arc<Client>,
    metrics: Arc<GrpcMetrics>,
    proxies: Proxies,
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Measured>, Infallible>> + Send>>;

impl ConnectionService {
    /// A service for the connection over `socket` that `gateway` belongs to.
    #[must_use]
    pub fn new(service: GatewayService, socket: Arc<ClientSocket>, common: Common) -> Self {
        let Common {
            guard,
            health,
            reflection,
            xds,
            fleet,
            shutdown,
            door,
            settings,
            metrics,
            proxies,
        } = common;
        let client = Arc::clone(service.session().client());
        let fleet = (!settings.compatibility.exact).then(|| {
            FleetServer::new(FleetService::new(fleet, client.peer, shutdown))
                .accept_compressed(CompressionEncoding::Gzip)
                .max_decoding_message_size(FLEET_QUESTION_MAX)
        });
        let gateway = server(service.clone(), settings);
        let health = HealthServer::new(health)
            .accept_compressed(CompressionEncoding::Gzip)
            .max_decoding_message_size(settings.max_message_size);
        Self(Arc::new(Shared {
            gateway,
            service,
            guard,
            health,
            reflection,
            xds,
            fleet,
            door,
            settings,
            socket,
            client,
            metrics,
            proxies,
        }))
    }
}

impl Shared {
    /// Answers a call, if there is room for it.
    async fn dispatch(
        self: Arc<Self>,
        request: Request<Incoming>,
        room: Result<(), GatewayError>,
    ) -> Response<CallBody> {
        let header = |name| request.headers().get(name).map(http::HeaderValue::as_bytes);
        let headers = Headers {
            user_agent: header("user-agent"),
            traceparent: header("traceparent"),
            tracestate: header("tracestate"),
            forwarded_for: self.proxies.client(self.client.peer, request.headers()),
        };
        let operation = operation(request.uri().path());
        let mut call = self.door.journal().begin(&self.client, Frontend::Grpc, operation, headers);
        if let Err(full) = room {
            return plain(status(&full, self.settings.compatibility).into_http(), call);
        }
        if let Some(refusal) = dialect::refuse(&request) {
            return plain(refusal, call);
        }
        // Of several values the last, as of all metadata.
        let tenant = request.headers().get_all(physical_tenant::HEADER).iter().next_back();
        let tenant = tenant.map(http::HeaderValue::as_bytes);
        let tenant = match physical_tenant::find(&self.door, tenant) {
            Ok(tenant) => tenant,
            Err(text) => return plain(Status::not_found(text).into_http(), call),
        };
        call.note().physical_tenant = tenant.as_ref().map(|there| Arc::clone(there.group()));
        let deadline = match timeout(request.headers()) {
            Ok(timeout) => timeout.map(|after| tokio::time::Instant::now() + after),
            Err(status) => return plain(status.into_http(), call),
        };
        // Held until there is an answer, which for jobs is as long as it is being sent.
        let bytes = Arc::new(self.door.request_bytes(purpose(request.uri().path())));
        let socket = Arc::clone(&self.socket);
        let answer = self.answer(request, tenant, Arc::clone(&bytes));
        // A panic must cost one call, not the connection. In a box, because futures keep room for what was
        // moved within them, and many calls wait for long.
        let mut answer = Box::pin(AssertUnwindSafe(answer).catch_unwind());
        let serving = call.during(answer.as_mut());
        let outcome = match deadline {
            Some(at) => tokio::time::timeout_at(at, serving).await,
            None => Ok(serving.await),
        };
        call.note().request_bytes = bytes.held() as u64;
        drop(answer);
        match outcome {
            Ok(Ok(response)) => {
                let (mut head, body) = response.into_parts();
                let status = status_in(&head.headers);
                let mut body = CallBody::new(body, deadline).of_call(call, status);
                if let Some(ledger) = head.extensions.remove::<Ledger>() {
                    body = body.with_jobs(ledger, bytes, socket);
                }
                if head.extensions.remove::<FirstJobs>().is_some()
                    && let Some(failure) = body.begins().await
                {
                    head.headers = failure;
                    head.headers.insert(CONTENT_TYPE, GRPC);
                }
                Response::from_parts(head, body)
            }
            Ok(Err(_panic)) => {
                log::error!("event=grpc_call_panicked");
                let text = "Unexpected error occurred during the request processing: panic";
                plain(Status::internal(text).into_http(), call)
            }
            Err(_elapsed) => {
                let status = Status::deadline_exceeded("the call's deadline elapsed");
                plain(status.into_http(), call)
            }
        }
    }

    /// The rpcs for the caller, who may have to prove who they are, by way of the physical tenant that the
    /// call is for, if that is not the default one. Health is for everybody.
    async fn rpcs(
        &self,
        request: &Request<Incoming>,
        tenant: Option<Gateway>,
    ) -> Result<GatewayServer<GatewayService>, Status> {
        let path = request.uri().path();
        let open = self.xds.as_ref().is_some_and(|xds| xds.is_open_for(path));
        if let Some(guard) = &self.guard
            && !open
            && !path.starts_with(HEALTH)
        {
            // Of several values the JVM gateway takes the last.
            let value = request.headers().get_all(AUTHORIZATION).iter().next_back();
            let value = value.map(http::HeaderValue::as_bytes);
            let caller = Box::pin(guard.caller(value, &self.client, tenant.as_ref()));
            let caller = caller.await.map_err(|refusal| match refusal.is_overload() {
                true => Status::unavailable(refusal.grpc_message()),
                false => Status::unauthenticated(refusal.grpc_message()),
            })?;
            let service = self.service.called_by(caller);
            let service = match tenant {
                None => service,
                Some(tenant) => service.by_way_of(tenant),
            };
            return Ok(server(service, self.settings));
        }
        Ok(match tenant {
            None => self.gateway.clone(),
            Some(tenant) => server(self.service.by_way_of(tenant), self.settings),
        })
    }

    /// What the library's services answer.
    async fn answer(
        &self,
        request: Request<Incoming>,
        tenant: Option<Gateway>,
        bytes: Arc<RequestBytes>,
    ) -> Response<tonic::body::Body> {
        let gateway = match self.rpcs(&request, tenant).await {
            Ok(gateway) => gateway,
            Err(status) => return status.into_http(),
        };
        let uri = request.uri().clone();
        match self.call(gateway, request, bytes) {
            Some(answering) => match answering.await {
                Ok(response) => dialect::translate(response, uri.path()),
                Err(never) => match never {},
            },
            None => dialect::method_not_found(uri.path()),
        }
    }

    /// Gives the call to the service that its path names, if there is one.
    fn call(
        &self,
        mut gateway: GatewayServer<GatewayService>,
        request: Request<Incoming>,
        bytes: Arc<RequestBytes>,
    ) -> Option<Answering> {
        let path = request.uri().path();
        let (of_gateway, of_health) = (path.starts_with(GATEWAY), path.starts_with(HEALTH));
        let of_fleet = path.starts_with(FLEET);
        if let Some(reflection) = &self.reflection
            && Reflection::serves(path)
        {
            return Some(reflection.call(request));
        }
        if let Some(xds) = &self.xds
            && path.starts_with(xds::PATH)
        {
            return Some(xds.clone().server().call(request));
        }
        let rules = Rules {
            gzip: request.headers().get("grpc-encoding").is_some_and(|value| value == "gzip"),
            limit: self.settings.max_message_size,
            patience: self.settings.body_timeout,
            compatibility: self.settings.compatibility,
        };
        let request = request.map(|body| RequestBody::new(body, bytes, rules));
        match &self.fleet {
            _ if of_gateway => Some(gateway.call(request)),
            _ if of_health => Some(self.health.clone().call(request)),
            Some(fleet) if of_fleet => Some(fleet.clone().call(request)),
            _ => None,
        }
    }
}

/// The library's server for the rpcs. The body is inflated and measured before the library gets it,
/// see `request_body`.
fn server(service: GatewayService, settings: Settings) -> GatewayServer<GatewayService> {
    let server = GatewayServer::new(service)
        .accept_compressed(CompressionEncoding::Gzip)
        .max_decoding_message_size(settings.max_message_size)
        .max_encoding_message_size(usize::MAX);
    if settings.compression { server.send_compressed(CompressionEncoding::Gzip) } else { server }
}

fn plain(response: Response<tonic::body::Body>, call: Call) -> Response<CallBody> {
    let status = status_in(response.headers());
    response.map(|body| CallBody::new(body, None).of_call(call, status))
}

impl hyper::service::Service<Request<Incoming>> for ConnectionService {
    type Response = Response<Measured>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn call(&self, request: Request<Incoming>) -> ResponseFuture {
        let Self(shared) = self;
        let call = shared.metrics.begin(request.uri().path());
        let open = shared.socket.activity().begin();
        let room = room(open.others(), shared.settings.calls);
        let answer = Arc::clone(shared).dispatch(request, room);
        Box::pin(answer.map(|response| {
            // Open until its body is gone, or the client gave it up.
            let response = response.map(|body| body.while_open(open));
            Ok(Measured::response(response, call))
        }))
    }
}

/// The time the client gives the call: at most eight digits and a unit.
fn timeout(headers: &HeaderMap) -> Result<Option<Duration>, Status> {
    let Some(value) = headers.get("grpc-timeout") else {
        return Ok(None);
    };
    let parsed = value.to_str().ok().and_then(parse_timeout);
    parsed.map(Some).ok_or_else(|| Status::internal("grpc-timeout is not a gRPC duration"))
}

fn parse_timeout(text: &str) -> Option<Duration> {
    let unit_at = text.len().checked_sub(1)?;
    let digits = text.get(..unit_at)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let amount: u64 = digits.parse().ok()?;
    Some(match text.get(unit_at..)? {
        "H" => Duration::from_secs(amount * 3600),
        "M" => Duration::from_secs(amount * 60),
        "S" => Duration::from_secs(amount),
        "m" => Duration::from_millis(amount),
        "u" => Duration::from_micros(amount),
        "n" => Duration::from_nanos(amount),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_have_a_unit_and_at_most_eight_digits() {
        assert_eq!(parse_timeout("15S"), Some(Duration::from_secs(15)));
        assert_eq!(parse_timeout("99999999H"), Some(Duration::from_secs(99_999_999 * 3600)));
        assert_eq!(parse_timeout("1n"), Some(Duration::from_nanos(1)));
        for bad in ["", "S", "1", "+1S", "123456789S", "1s", "ä", "1ä"] {
            assert_eq!(parse_timeout(bad), None, "{bad}");
        }
    }
}
