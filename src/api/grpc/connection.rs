//! The calls of one connection, each from its head to its end.

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use h2::RecvStream;
use h2::server::SendResponse;
use http::request::Parts;
use tonic::Status;

use super::framing::framed;
use super::head::Head;
use super::jobs::{Form, Jobs};
use super::request::{self, BodyRules};
use super::response::{Response, Stop};
use super::rpcs::{Action, Input, Rpc};
use super::services::{self, Services};
use super::status::status;
use super::transport::ClientSocket;
use super::{proto as pb, topology};
use crate::call::{self, Caller, Guard};
use crate::fleet::Fleet;
use crate::physical_tenant;
use crate::proxies::Proxies;
use beegate_actors::gateway::{Gateway, JobDeliveries, Purpose, RequestBytes, SessionHandle};
use beegate_config::Compatibility;
use beegate_error::GatewayError;
use beegate_metrics::grpc::GrpcMetrics;
use beegate_model::Frontend;
use beegate_request_log::{Operation, note};

/// What all connections have in common.
pub struct Common {
    pub gateway: Gateway,
    /// Who may call, if not everybody.
    pub guard: Option<Guard>,
    /// Who makes calls while nobody is asked who they are.
    pub anonymous: Arc<Caller>,
    /// Who may name the client of a call.
    pub proxies: Proxies,
    pub fleet: Fleet,
    pub services: Services,
    pub metrics: Arc<GrpcMetrics>,
    /// Largest message, in bytes.
    pub max_message_size: usize,
    /// Whether answers are compressed for clients that accept it.
    pub compression: bool,
    pub compatibility: Compatibility,
    /// Open calls that a connection may have.
    pub calls_max: usize,
    /// How long a client may take to send its message.
    pub body_timeout: Duration,
}

/// Shared by the calls of one connection.
pub struct Connection {
    common: Arc<Common>,
    socket: Rc<ClientSocket>,
    /// Of calls that name neither a caller nor a physical tenant.
    scope: Rc<Scope>,
}

/// Who makes a call, and the way to its physical tenant.
#[derive(Clone)]
struct Scope {
    caller: Arc<Caller>,
    gateway: Gateway,
    session: SessionHandle,
}

/// A call whose head was read.
struct Call<'a> {
    request: &'a Parts,
    head: Head<'a>,
    /// None for the other services.
    rpc: Option<&'static Rpc>,
    /// Calls of the connection that were open when it came.
    others: usize,
    bytes: RequestBytes,
}

/// What a call is answered with.
enum Content {
    Message(Bytes),
    Jobs(JobDeliveries, Form, Arc<str>),
    Service(tonic::body::Body),
}

impl Connection {
    pub fn new(common: Arc<Common>, socket: Rc<ClientSocket>, session: SessionHandle) -> Rc<Self> {
        let (caller, gateway) = (Arc::clone(&common.anonymous), common.gateway.clone());
        Rc::new(Self { common, socket, scope: Rc::new(Scope { caller, gateway, session }) })
    }

    /// Answers a call, in a task of its own on this thread.
    pub fn accept(self: &Rc<Self>, request: http::Request<RecvStream>, back: SendResponse<Bytes>) {
        let (this, (request, body)) = (Rc::clone(self), request.into_parts());
        // In a box, because the runtime moves a task's future several times.
        tokio::task::spawn_local(Box::pin(async move {
            let (call, mut response) = this.begin(&request, back);
            let outcome = unless_panicked(pin!(this.answer(&call, body, &mut response))).await;
            match outcome {
                Ok(Some((deliveries, form, tenant))) => {
                    this.deliver(deliveries, form, tenant, call.bytes, response);
                }
                outcome => response.end(outcome.map(drop)),
            }
        }));
    }

    /// Reads the head of a call, and enters it in the request log and the metrics.
    fn begin<'a>(&self, request: &'a Parts, back: SendResponse<Bytes>) -> (Call<'a>, Response) {
        let Common { gateway, proxies, metrics, .. } = &*self.common;
        let (path, client) = (request.uri.path(), self.scope.session.client());
        let mut head = Head::read(request);
        head.request_log.forwarded_for = proxies.client(client.peer, &request.headers);
        let rpc = Rpc::find(path);
        let known = rpc.map(|rpc| (rpc.name, rpc.kind())).or_else(|| services::operation(path));
        let (operation, purpose) = match known {
            Some((name, kind)) => (kind.operation("", name), kind.purpose()),
            None => (Operation::default(), Purpose::Ordinary),
        };
        let entry =
            gateway.request_log().begin(client, Frontend::Grpc, operation, head.request_log);
        let (open, bytes) = (self.scope.session.activity().begin(), gateway.request_bytes(purpose));
        let call = Call { request, head, rpc, others: open.others(), bytes };
        (call, Response::new(back, entry, metrics.begin(path), open))
    }

    /// Sends all but the end of the answer. Of a call for jobs it gives what is to be delivered.
    async fn answer(
        &self,
        call: &Call<'_>,
        body: RecvStream,
        response: &mut Response,
    ) -> Result<Option<(JobDeliveries, Form, Arc<str>)>, Stop> {
        call::check_connection_capacity(call.others, self.common.calls_max)
            .map_err(|full| self.status(&full))?;
        call.head.check(&call.request.method)?;
        if let Some(timeout) = call.head.timeout()? {
            response.expire_after(timeout);
        }
        if self.common.compression && call.rpc.is_some() && call.head.accepts_gzip() {
            response.compress();
        }
        let content = response.wait(pin!(self.execute(call, body))).await;
        response.note().request_bytes = call.bytes.held() as u64;
        match content? {
            Content::Message(message) => response.send(message).await?,
            Content::Service(body) => services::relay(body, response).await?,
            Content::Jobs(deliveries, form, tenant) => return Ok(Some((deliveries, form, tenant))),
        }
        Ok(None)
    }

    /// Finds out who calls, reads the request, and does what it asks for.
    async fn execute(&self, call: &Call<'_>, body: RecvStream) -> Result<Content, Stop> {
        let Common { max_message_size: limit, compatibility, body_timeout, .. } = *self.common;
        let scope = match self.common.guard.is_some() || call.head.physical_tenant.is_some() {
            true => Box::pin(self.scope_of(call)).await?,
            false => Rc::clone(&self.scope),
        };
        let Scope { caller, gateway, session } = &*scope;
        let rules =
            BodyRules { gzip: call.head.sends_gzip(), limit, timeout: body_timeout, compatibility };
        let Some(rpc) = call.rpc else {
            let peer = session.client().peer;
            let answer = self.common.services.call(call.request, body, &call.bytes, rules, peer);
            return Box::pin(answer).await.map(Content::Service);
        };
        let message = request::read(body, &call.bytes, rules).await?;
        let input = Input { rpc: rpc.name, message, caller, gateway, compatibility };
        Ok(match rpc.action {
            Action::Command { translate, answer, .. } => {
                let command = translate(&input)?;
                drop(input);
                let reply = call::execute_as(session, command, call.head.idempotency_key()).await;
                let message = reply.and_then(|reply| answer(&reply, compatibility));
                Content::Message(message.map_err(|e| self.status(&e))?)
            }
            Action::Poll => {
                let deliveries =
                    session.activate_jobs(input.poll(limit)?).end_when(caller.revoked());
                Content::Jobs(deliveries, Form::Poll, Arc::clone(gateway.group()))
            }
            Action::Stream => {
                let deliveries = session.stream_jobs(input.stream()?).end_when(caller.revoked());
                Content::Jobs(deliveries, Form::Stream, Arc::clone(gateway.group()))
            }
            Action::Topology => {
                let pb::TopologyRequest {} = input.request()?;
                let (peer, cluster) = (session.client().peer, gateway.view());
                let view = self.common.fleet.topology(Frontend::Grpc, peer, &cluster);
                Content::Message(framed(&topology::topology(&view, compatibility)).into())
            }
        })
    }

    /// Finds the physical tenant that a call names, and has its caller prove who they are.
    async fn scope_of(&self, call: &Call<'_>) -> Result<Rc<Scope>, Status> {
        let mut scope = Scope::clone(&self.scope);
        let tenant = physical_tenant::find(&scope.gateway, call.head.physical_tenant);
        let tenant = tenant.map_err(Status::not_found)?;
        if let Some(tenant) = &tenant {
            note(|note| note.physical_tenant = Some(Arc::clone(tenant.group())));
            (scope.session, scope.gateway) = (scope.session.via(tenant), tenant.clone());
        }
        if let Some(guard) = &self.common.guard
            && !self.common.services.is_open_for(call.request.uri.path())
        {
            let caller =
                guard.caller(call.head.authorization, scope.session.client(), tenant.as_ref());
            let caller = caller.await.map_err(|refusal| match refusal.is_overload() {
                true => Status::unavailable(refusal.grpc_message()),
                false => Status::unauthenticated(refusal.grpc_message()),
            })?;
            scope.session =
                scope.session.with_caller(caller.name().cloned()).with_expiry(caller.expires());
            scope.caller = caller;
        }
        Ok(Rc::new(scope))
    }

    /// Goes on in a new task, which has no room for what the call needed to begin: many wait for hours.
    fn deliver(
        &self,
        deliveries: JobDeliveries,
        form: Form,
        physical_tenant: Arc<str>,
        bytes: RequestBytes,
        mut response: Response,
    ) {
        let Common { max_message_size: limit, compatibility, .. } = *self.common;
        let socket = Rc::clone(&self.socket);
        let mut jobs = Jobs { deliveries, form, socket, limit, compatibility, physical_tenant };
        tokio::task::spawn_local(async move {
            let outcome = unless_panicked(pin!(jobs.send(&mut response))).await;
            drop(bytes);
            response.end(outcome);
        });
    }

    fn status(&self, error: &GatewayError) -> Status {
        status(error, self.common.compatibility)
    }
}

/// A panic costs one call, and its client is told.
fn unless_panicked<T>(
    work: impl Future<Output = Result<T, Stop>>,
) -> impl Future<Output = Result<T, Stop>> {
    AssertUnwindSafe(work).catch_unwind().map(|outcome| {
        outcome.unwrap_or_else(|_panic| {
            log::error!("event=grpc_call_panicked");
            let text = "Unexpected error occurred during the request processing: panic";
            Err(Status::internal(text).into())
        })
    })
}
