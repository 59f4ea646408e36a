//! Sends commands over gRPC and REST, and records each attempt.

use std::error::Error;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use anyhow::Result;
use beegate_proto::gateway as pb;
use parking_lot::Mutex;
use pb::gateway_client::GatewayClient;
use reqwest::{Method, RequestBuilder};
use serde::Deserialize;
use serde_json::json;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};
use xtask::cluster::Shape;

use super::cluster::Port;
use super::history::{Call, Command, GATEWAYS, History, Outcome, Response, Span, Variables, now};
use super::models::{SIGNAL, bpmn};

/// A call without a response for this long hangs. The gateway's own timeout is 15 s.
const HANGING: Duration = Duration::from_secs(45);
const AWAIT_MILLIS: i64 = 6_000;
const MESSAGE_TTL_MILLIS: i64 = 3_600_000;
const ERROR: &str = "connection refused";

#[derive(Clone, Copy)]
pub enum Api {
    Grpc,
    Rest,
}

impl Api {
    pub fn any() -> Self {
        if rand::random() { Self::Grpc } else { Self::Rest }
    }
}

pub fn any_gateway() -> u16 {
    rand::random_range(0..GATEWAYS)
}

/// A call that did not succeed.
#[derive(Debug)]
pub struct Failure(Outcome, String);

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let outcome = match (status.source(), status.code()) {
            (Some(cause), _) => transport_outcome(cause),
            (None, Code::AlreadyExists) => Outcome::Exists,
            (None, Code::NotFound) => Outcome::NotFound,
            (None, Code::Unavailable | Code::ResourceExhausted | Code::InvalidArgument) => {
                Outcome::Refused
            }
            (None, _) => Outcome::Unknown,
        };
        Self(outcome, status.to_string())
    }
}

impl From<reqwest::Error> for Failure {
    fn from(error: reqwest::Error) -> Self {
        Self(transport_outcome(&error), format!("{error:?}"))
    }
}

impl From<serde_json::Error> for Failure {
    fn from(error: serde_json::Error) -> Self {
        Self(Outcome::NoResponse, format!("the response is unreadable: {error}"))
    }
}

fn transport_outcome(error: &(dyn Error + 'static)) -> Outcome {
    let is_refused = |error: &io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    // A graceful GOAWAY fails only the calls that the gateway has not taken (RFC 9113 §6.8).
    let is_graceful =
        |error: &h2::Error| error.is_go_away() && error.reason() == Some(h2::Reason::NO_ERROR);
    if error.downcast_ref().is_some_and(is_refused) {
        Outcome::NotConnected
    } else if error.downcast_ref().is_some_and(is_graceful) {
        Outcome::Refused
    } else if error.downcast_ref().is_some_and(hyper::Error::is_canceled) {
        // The connection closed while the call was queued. Other libraries would send it again.
        Outcome::Unknown
    } else {
        error.source().map_or(Outcome::NoResponse, transport_outcome)
    }
}

/// Fails a call that hangs.
pub async fn in_time<T>(call: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let hung = |_| Failure(Outcome::NoResponse, format!("no response in {HANGING:?}"));
    tokio::time::timeout(HANGING, call).await.map_err(hung)?
}

/// Sends a REST request, and returns the body of a successful response.
pub async fn fetch(request: RequestBuilder) -> Result<String, Failure> {
    let response = request.send().await?;
    let status = response.status();
    let text = response.text().await?;
    let outcome = match status.as_u16() {
        200 | 204 => return Ok(text),
        404 => Outcome::NotFound,
        409 if text.contains("ALREADY_EXISTS") => Outcome::Exists,
        400 | 429 | 503 => Outcome::Refused,
        _ => Outcome::Unknown,
    };
    Err(Failure(outcome, format!("{status} {text}")))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Created {
    process_instance_key: String,
    variables: Option<Variables>,
}

/// The clients of both gateways, and what they have seen.
pub struct Clients {
    pub history: Mutex<History>,
    pub shape: Shape,
    pub http: reqwest::Client,
    channels: Vec<Channel>,
    numbers: AtomicU64,
}

impl Clients {
    pub fn new(shape: Shape) -> Result<Self> {
        let channel = |gateway| {
            let url = format!("http://127.0.0.1:{}", Port::Grpc.of(&shape, gateway));
            Ok(Endpoint::from_shared(url)?.connect_lazy())
        };
        let channels = (0..GATEWAYS).map(channel).collect::<Result<_>>()?;
        // A server may close an idle connection just as it is reused, which would look like a loss.
        let http = reqwest::Client::builder().no_proxy().pool_max_idle_per_host(0);
        let http = http.timeout(HANGING).build()?;
        Ok(Self { history: Mutex::default(), shape, http, channels, numbers: AtomicU64::new(0) })
    }

    /// A number that is unique in this history.
    pub fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Relaxed)
    }

    pub fn grpc(&self, gateway: u16) -> GatewayClient<Channel> {
        GatewayClient::new(self.channels[usize::from(gateway)].clone())
    }

    pub fn request(&self, method: Method, gateway: u16, port: Port, path: &str) -> RequestBuilder {
        let port = port.of(&self.shape, gateway);
        self.http.request(method, format!("http://127.0.0.1:{port}{path}"))
    }

    /// Sends a command once, to any gateway over any API.
    pub async fn send(&self, id: &str, command: &Command) -> Response {
        self.send_to(any_gateway(), Api::any(), id, command).await
    }

    pub async fn send_to(&self, gateway: u16, api: Api, id: &str, command: &Command) -> Response {
        let call = |number| async move {
            let marks = command.mark().map(|name| (name.to_owned(), number)).into_iter().collect();
            let variables = Variables { id: id.to_owned(), marks };
            match api {
                Api::Rest if *command != Command::Deploy => {
                    in_time(self.over_rest(gateway, command, variables)).await
                }
                _ => in_time(self.over_grpc(gateway, command, variables)).await,
            }
        };
        self.record(gateway, id, command, call).await
    }

    /// Makes a call with a new number, and adds it to the history.
    pub async fn record<F: Future<Output = Result<Response, Failure>>>(
        &self,
        gateway: u16,
        id: &str,
        command: &Command,
        call: impl FnOnce(u64) -> F,
    ) -> Response {
        let number = self.number();
        let start = now();
        let failed = |Failure(outcome, error)| Response { error, ..Response::of(outcome) };
        let response = call(number).await.unwrap_or_else(failed);
        let id = id.to_owned();
        let command = command.clone();
        let span = Span::since(start);
        let call = Call { number, id, command, gateway, span, response: response.clone() };
        self.history.lock().calls.push(call);
        response
    }

    async fn over_grpc(
        &self,
        gateway: u16,
        command: &Command,
        variables: Variables,
    ) -> Result<Response, Failure> {
        let id = variables.id.clone();
        let variables = serde_json::to_string(&variables)?;
        let mut client = self.grpc(gateway);
        let mut response = Response::of(Outcome::Accepted);
        match command.clone() {
            Command::Deploy => {
                let resources =
                    vec![pb::Resource { name: format!("{id}.bpmn"), content: bpmn(&id).into() }];
                let request = pb::DeployResourceRequest { resources, ..Default::default() };
                client.deploy_resource(request).await?;
            }
            Command::Create { process, keyed, awaits } => {
                let mut request = Request::new(pb::CreateProcessInstanceRequest {
                    bpmn_process_id: process,
                    version: -1,
                    variables,
                    ..Default::default()
                });
                if keyed {
                    request.metadata_mut().insert("x-idempotency-key", id.parse().expect("ASCII"));
                }
                if awaits {
                    let request = request.map(|inner| pb::CreateProcessInstanceWithResultRequest {
                        request: Some(inner),
                        request_timeout: AWAIT_MILLIS,
                        ..Default::default()
                    });
                    let ended = client.create_process_instance_with_result(request).await?;
                    response.instance = Some(ended.get_ref().process_instance_key);
                    response.result = Some(serde_json::from_str(&ended.get_ref().variables)?);
                } else {
                    let created = client.create_process_instance(request).await?;
                    response.instance = Some(created.get_ref().process_instance_key);
                }
            }
            Command::Publish { name } => {
                let request = pb::PublishMessageRequest {
                    name: name.to_owned(),
                    correlation_key: id.clone(),
                    message_id: id,
                    time_to_live: MESSAGE_TTL_MILLIS,
                    variables,
                    ..Default::default()
                };
                client.publish_message(request).await?;
            }
            Command::Signal => {
                let signal_name = SIGNAL.to_owned();
                let request =
                    pb::BroadcastSignalRequest { signal_name, variables, ..Default::default() };
                client.broadcast_signal(request).await?;
            }
            Command::Cancel { instance: process_instance_key } => {
                let request =
                    pb::CancelProcessInstanceRequest { process_instance_key, ..Default::default() };
                client.cancel_process_instance(request).await?;
            }
            Command::Complete { job: job_key, .. } => {
                let request = pb::CompleteJobRequest { job_key, variables, ..Default::default() };
                client.complete_job(request).await?;
            }
            Command::Fail { job: job_key, retries } => {
                let request = pb::FailJobRequest {
                    job_key,
                    retries,
                    error_message: ERROR.to_owned(),
                    ..Default::default()
                };
                client.fail_job(request).await?;
            }
            Command::Activate { .. } => unreachable!("workers make these calls"),
        }
        Ok(response)
    }

    async fn over_rest(
        &self,
        gateway: u16,
        command: &Command,
        variables: Variables,
    ) -> Result<Response, Failure> {
        let post = |path: &str, body: serde_json::Value| {
            self.request(Method::POST, gateway, Port::Rest, &format!("/v2/{path}")).json(&body)
        };
        let id = &variables.id;
        let request = match command {
            Command::Create { process, keyed, awaits } => {
                let mut body = json!({"processDefinitionId": process, "variables": variables});
                if *awaits {
                    body["awaitCompletion"] = true.into();
                    body["requestTimeout"] = AWAIT_MILLIS.into();
                }
                let request = post("process-instances", body);
                if *keyed { request.header("Idempotency-Key", id) } else { request }
            }
            Command::Publish { name } => {
                let body = json!({
                    "name": name, "correlationKey": id, "messageId": id,
                    "timeToLive": MESSAGE_TTL_MILLIS, "variables": variables,
                });
                post("messages/publication", body)
            }
            Command::Signal => {
                post("signals/broadcast", json!({"signalName": SIGNAL, "variables": variables}))
            }
            Command::Cancel { instance } => {
                post(&format!("process-instances/{instance}/cancellation"), json!({}))
            }
            Command::Complete { job, .. } => {
                post(&format!("jobs/{job}/completion"), json!({"variables": variables}))
            }
            Command::Fail { job, retries } => post(
                &format!("jobs/{job}/failure"),
                json!({"retries": retries, "errorMessage": ERROR}),
            ),
            Command::Deploy | Command::Activate { .. } => unreachable!("they are sent elsewhere"),
        };
        let body = fetch(request).await?;
        let mut response = Response::of(Outcome::Accepted);
        if let Command::Create { awaits, .. } = command {
            let created: Created = serde_json::from_str(&body)?;
            response.instance = Some(serde_json::from_str(&created.process_instance_key)?);
            response.result = awaits.then(|| created.variables.unwrap_or_default());
        }
        Ok(response)
    }
}
