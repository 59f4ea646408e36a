//! One function per rpc: translate, execute, translate back.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio_stream::Stream;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Response, Status};

use super::body::Ledger;
use super::convert::job::StreamRefused;
use super::convert::newer::AsksForNewer;
use super::convert::{decision, deployment, job, message, process_instance, variable};
use super::proto::gateway_server::Gateway as GatewayRpcs;
use super::proto::{self as pb};
use super::{jobs, status::status, topology};
use crate::call::{Caller, Newer, created as noted, execute_as, idempotency_key};
use crate::fleet::Fleet;
use beegate_actors::gateway::{Gateway, SessionHandle};
use beegate_config::Compatibility;
use beegate_error::GatewayError;
use beegate_journal::{About, about};
use beegate_model::{Command, Frontend, Reply};
use beegate_runtime::clock::Clock;

/// What is configured of the rpcs.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Largest message, in bytes.
    pub max_message_size: usize,
    /// Whether answers are compressed for clients that accept it.
    pub compression: bool,
    /// Whether answers are exactly those of 8.6.
    pub compatibility: Compatibility,
    /// Open calls that a connection may have.
    pub calls: usize,
    /// How long a client may take to send its message.
    pub body_timeout: Duration,
    /// Whether job streams end with the token of their caller.
    pub end_streams: bool,
}

/// With an answer that is to begin with its first jobs or its end: until then a failure is a plain status, as
/// clients know it.
#[derive(Clone, Copy, Debug)]
pub(super) struct FirstJobs;

/// The rpcs of one connection.
#[derive(Clone, Debug)]
pub struct GatewayService {
    gateway: Gateway,
    session: SessionHandle,
    caller: Arc<Caller>,
    fleet: Fleet,
    settings: Settings,
}

impl GatewayService {
    /// The rpcs for a connection whose session is `session`.
    #[must_use]
    pub fn new(
        gateway: Gateway,
        session: SessionHandle,
        caller: Arc<Caller>,
        fleet: Fleet,
        settings: Settings,
    ) -> Self {
        Self { gateway, session, caller, fleet, settings }
    }

    /// The same rpcs, for a call of this caller.
    #[must_use]
    pub fn called_by(&self, caller: Arc<Caller>) -> Self {
        let session = self.session.called_by(caller.name().cloned()).until(caller.expires());
        Self { caller, session, ..self.clone() }
    }

    /// The same rpcs, for a call that goes this way.
    #[must_use]
    pub fn by_way_of(&self, gateway: Gateway) -> Self {
        Self { session: self.session.by_way_of(&gateway), gateway, ..self.clone() }
    }

    /// The session of the connection.
    #[must_use]
    pub fn session(&self) -> &SessionHandle {
        &self.session
    }

    fn status(&self, error: &GatewayError) -> Status {
        status(error, self.settings.compatibility)
    }

    /// Refuses an rpc that 8.6 does not know where answers are exactly its.
    fn is_newer(&self, rpc: &str) -> Result<(), Status> {
        match self.settings.compatibility.exact {
            true => {
                let text = format!("Method not found: gateway_protocol.Gateway/{rpc}");
                Err(Status::unimplemented(text))
            }
            false => Ok(()),
        }
    }

    /// What of a request only newer brokers can do; exactly as 8.6 it is ignored.
    fn newer(&self, request: &mut impl AsksForNewer) -> Result<Newer, Status> {
        let mut newer = Newer::default();
        if !self.settings.compatibility.exact {
            request.newer(&mut newer).map_err(|e| self.status(&e))?;
        }
        Ok(newer)
    }

    /// The command with that in its record.
    fn with(
        &self,
        newer: Newer,
        rpc: &str,
        command: Result<Command, GatewayError>,
    ) -> Result<Command, GatewayError> {
        newer.onto(command?, &self.gateway.view()).map_err(|old| old.of_rpc(rpc))
    }

    /// Executes a command and translates its reply.
    async fn call<T>(
        &self,
        command: Result<Command, GatewayError>,
        answer: impl FnOnce(&Reply) -> Result<T, GatewayError>,
    ) -> Result<Response<T>, Status> {
        self.call_as(command, &MetadataMap::new(), answer).await
    }

    /// The same for a creation, whose metadata may name an idempotency key.
    async fn call_as<T>(
        &self,
        command: Result<Command, GatewayError>,
        metadata: &MetadataMap,
        answer: impl FnOnce(&Reply) -> Result<T, GatewayError>,
    ) -> Result<Response<T>, Status> {
        let command = command.map_err(|e| self.status(&e))?;
        let key = idempotency_key(|name| metadata.get(name).map(MetadataValue::as_encoded_bytes));
        let reply = execute_as(&self.session, command, key).await.map_err(|e| self.status(&e))?;
        answer(&reply).map(Response::new).map_err(|e| self.status(&e))
    }
}

/// An answer without content.
fn empty<T: Default>(_reply: &Reply) -> Result<T, GatewayError> {
    Ok(T::default())
}

type GrpcResult<T> = Result<Response<T>, Status>;
type Jobs<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl GatewayRpcs for GatewayService {
    type ActivateJobsStream = Jobs<pb::ActivateJobsResponse>;
    type StreamActivatedJobsStream = Jobs<pb::ActivatedJob>;

    async fn activate_jobs(
        &self,
        request: Request<pb::ActivateJobsRequest>,
    ) -> GrpcResult<Self::ActivateJobsStream> {
        about(About::JobType, &request.get_ref().r#type);
        let limit = self.settings.max_message_size;
        let (mut request, rpc) = (request.into_inner(), "ActivateJobs");
        let newer = self.newer(&mut request)?.properties(&self.gateway.view());
        let newer = newer.map_err(|old| self.status(&old.of_rpc(rpc)))?;
        let poll = job::activate(request, newer, &self.caller, limit);
        let deliveries = self.session.activate_jobs(poll.map_err(|e| self.status(&e))?);
        let ledger = Ledger::default();
        let stream = jobs::poll(deliveries, ledger.clone(), limit, self.settings.compatibility);
        let mut response = Response::new(stream);
        response.extensions_mut().insert(ledger);
        response.extensions_mut().insert(FirstJobs);
        Ok(response)
    }

    async fn stream_activated_jobs(
        &self,
        request: Request<pb::StreamActivatedJobsRequest>,
    ) -> GrpcResult<Self::StreamActivatedJobsStream> {
        about(About::JobType, &request.get_ref().r#type);
        let (mut request, rpc) = (request.into_inner(), "StreamActivatedJobs");
        let newer = self.newer(&mut request)?.properties(&self.gateway.view());
        let newer = newer.map_err(|old| self.status(&old.of_rpc(rpc)))?;
        let stream = job::stream(request, newer, &self.caller).map_err(|e| match e {
            StreamRefused::Mapped(e) => self.status(&e),
            other => Status::invalid_argument(other.to_string()),
        })?;
        let ledger = Ledger::default();
        let deliveries = self.session.stream_jobs(stream);
        let Settings { max_message_size, compatibility, .. } = self.settings;
        let good_for = self.caller.expires().filter(|_| self.settings.end_streams);
        let good_for = good_for.map(|at| Clock::system().until(at));
        let stream =
            jobs::stream(deliveries, ledger.clone(), max_message_size, compatibility, good_for);
        let mut response = Response::new(stream);
        response.extensions_mut().insert(ledger);
        Ok(response)
    }

    async fn cancel_process_instance(
        &self,
        request: Request<pb::CancelProcessInstanceRequest>,
    ) -> GrpcResult<pb::CancelProcessInstanceResponse> {
        let command = process_instance::cancel(request.get_ref(), &self.caller);
        self.call(Ok(command), empty).await
    }

    async fn complete_job(
        &self,
        request: Request<pb::CompleteJobRequest>,
    ) -> GrpcResult<pb::CompleteJobResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = job::complete(request, &self.caller);
        self.call(self.with(newer, "CompleteJob", command), empty).await
    }

    async fn create_process_instance(
        &self,
        request: Request<pb::CreateProcessInstanceRequest>,
    ) -> GrpcResult<pb::CreateProcessInstanceResponse> {
        about(About::Process, &request.get_ref().bpmn_process_id);
        let (metadata, _, mut request) = request.into_parts();
        let newer = self.newer(&mut request)?;
        let command = process_instance::create(request, &self.caller);
        let command = self.with(newer, "CreateProcessInstance", command);
        let answer = |reply: &Reply| {
            process_instance::created(reply).inspect(|created| noted(created.process_instance_key))
        };
        self.call_as(command, &metadata, answer).await
    }

    async fn create_process_instance_with_result(
        &self,
        request: Request<pb::CreateProcessInstanceWithResultRequest>,
    ) -> GrpcResult<pb::CreateProcessInstanceWithResultResponse> {
        if let Some(request) = &request.get_ref().request {
            about(About::Process, &request.bpmn_process_id);
        }
        let (metadata, _, mut request) = request.into_parts();
        let newer = self.newer(&mut request)?;
        let command = process_instance::create_with_result(request, &self.caller);
        let command = self.with(newer, "CreateProcessInstanceWithResult", command);
        self.call_as(command, &metadata, process_instance::created_with_result).await
    }

    async fn evaluate_decision(
        &self,
        request: Request<pb::EvaluateDecisionRequest>,
    ) -> GrpcResult<pb::EvaluateDecisionResponse> {
        about(About::Decision, &request.get_ref().decision_id);
        let command = decision::evaluate(request.into_inner(), &self.caller);
        let exact = self.settings.compatibility.exact;
        self.call(command, |reply| decision::evaluated(reply, exact)).await
    }

    async fn deploy_process(
        &self,
        request: Request<pb::DeployProcessRequest>,
    ) -> GrpcResult<pb::DeployProcessResponse> {
        let command = deployment::deploy_process(request.into_inner(), &self.caller);
        self.call(Ok(command), deployment::process_deployed).await
    }

    async fn deploy_resource(
        &self,
        request: Request<pb::DeployResourceRequest>,
    ) -> GrpcResult<pb::DeployResourceResponse> {
        if let Some(resource) = request.get_ref().resources.first() {
            about(About::Resource, &resource.name);
        }
        let command = deployment::deploy(request.into_inner(), &self.caller);
        self.call(command, deployment::deployed).await
    }

    async fn fail_job(
        &self,
        request: Request<pb::FailJobRequest>,
    ) -> GrpcResult<pb::FailJobResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        self.call(self.with(newer, "FailJob", job::fail(request, &self.caller)), empty).await
    }

    async fn throw_error(
        &self,
        request: Request<pb::ThrowErrorRequest>,
    ) -> GrpcResult<pb::ThrowErrorResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = job::throw_error(request, &self.caller);
        self.call(self.with(newer, "ThrowError", command), empty).await
    }

    async fn publish_message(
        &self,
        request: Request<pb::PublishMessageRequest>,
    ) -> GrpcResult<pb::PublishMessageResponse> {
        about(About::Message, &request.get_ref().name);
        let command = message::publish(request.into_inner(), &self.caller);
        self.call(command, message::published).await
    }

    async fn resolve_incident(
        &self,
        request: Request<pb::ResolveIncidentRequest>,
    ) -> GrpcResult<pb::ResolveIncidentResponse> {
        let command = variable::resolve_incident(request.get_ref(), &self.caller);
        self.call(Ok(command), empty).await
    }

    async fn set_variables(
        &self,
        request: Request<pb::SetVariablesRequest>,
    ) -> GrpcResult<pb::SetVariablesResponse> {
        let command = variable::set(request.get_ref(), &self.caller);
        self.call(command, |reply| Ok(variable::has_set(reply))).await
    }

    async fn topology(
        &self,
        _request: Request<pb::TopologyRequest>,
    ) -> GrpcResult<pb::TopologyResponse> {
        let peer = self.session.client().peer;
        let view = self.fleet.topology(Frontend::Grpc, peer, self.gateway.view());
        Ok(Response::new(topology::topology(&view)))
    }

    async fn update_job_retries(
        &self,
        request: Request<pb::UpdateJobRetriesRequest>,
    ) -> GrpcResult<pb::UpdateJobRetriesResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = Ok(job::update_retries(&request, &self.caller));
        self.call(self.with(newer, "UpdateJobRetries", command), empty).await
    }

    async fn update_job_timeout(
        &self,
        request: Request<pb::UpdateJobTimeoutRequest>,
    ) -> GrpcResult<pb::UpdateJobTimeoutResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = Ok(job::update_timeout(&request, &self.caller));
        self.call(self.with(newer, "UpdateJobTimeout", command), empty).await
    }

    async fn modify_process_instance(
        &self,
        request: Request<pb::ModifyProcessInstanceRequest>,
    ) -> GrpcResult<pb::ModifyProcessInstanceResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = process_instance::modify(request, &self.caller);
        self.call(self.with(newer, "ModifyProcessInstance", command), empty).await
    }

    async fn migrate_process_instance(
        &self,
        request: Request<pb::MigrateProcessInstanceRequest>,
    ) -> GrpcResult<pb::MigrateProcessInstanceResponse> {
        let command = process_instance::migrate(request.into_inner(), &self.caller);
        self.call(Ok(command), empty).await
    }

    async fn delete_resource(
        &self,
        request: Request<pb::DeleteResourceRequest>,
    ) -> GrpcResult<pb::DeleteResourceResponse> {
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = Ok(deployment::delete(&request, &self.caller));
        self.call(self.with(newer, "DeleteResource", command), empty).await
    }

    async fn broadcast_signal(
        &self,
        request: Request<pb::BroadcastSignalRequest>,
    ) -> GrpcResult<pb::BroadcastSignalResponse> {
        about(About::Signal, &request.get_ref().signal_name);
        let command = message::broadcast(request.into_inner(), &self.caller);
        self.call(command, message::broadcasted).await
    }

    /// Gateways of 8.6 do not know the method (gateway-behaviour §16).
    async fn evaluate_conditional(
        &self,
        request: Request<pb::EvaluateConditionalRequest>,
    ) -> GrpcResult<pb::EvaluateConditionalResponse> {
        self.is_newer("EvaluateConditional")?;
        let command = decision::evaluate_conditional(request.into_inner(), &self.caller);
        self.call(command, decision::conditional_evaluated).await
    }

    /// As [`GatewayService::evaluate_conditional`].
    async fn update_job_priority(
        &self,
        request: Request<pb::UpdateJobPriorityRequest>,
    ) -> GrpcResult<pb::UpdateJobPriorityResponse> {
        self.is_newer("UpdateJobPriority")?;
        let mut request = request.into_inner();
        let newer = self.newer(&mut request)?;
        let command = Ok(job::update_priority(&request, &self.caller));
        self.call(self.with(newer, "UpdateJobPriority", command), empty).await
    }
}
