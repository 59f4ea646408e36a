//! The client of a gateway's gRPC and REST APIs. It connects when a command first needs to.

use std::cell::{Cell, RefCell};
use std::error::Error as _;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode};
use rustls::ClientConfig;
use serde_json::Value;
use tokio::sync::OnceCell;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::backoff::Backoff;
use super::credentials::Credentials;
use super::grpc::{self, Metadata, Transport};
use super::http::{BODY_MAX, HttpClient, is_refusal, successful_body, tls_config};
use super::options::{DEFAULT_TIMEOUT, GatewayOptions, TlsOptions};
use super::probe;
use super::target::{Endpoint, Sources, Target};
use crate::error::{CallError, Protocol, execute};
use beegate_config::{Config, Loader};
use beegate_operations::{Rest, is_outage};
use beegate_proto::fleet::GatewaysRequest;
use beegate_proto::fleet::fleet_client::FleetClient;
use beegate_proto::gateway::gateway_client::GatewayClient;
use beegate_proto::gateway::{ResolveIncidentRequest, TopologyRequest, UpdateJobRetriesRequest};
use beegate_rest_model::Key;

/// Why the path of a search does not exist.
pub(super) const NEEDS_8_8: &str = "there are no searches here; they need Camunda 8.8 or later, and \
    a REST address with its base path";
/// How long credentials are reused. Long-running commands must outlive a token.
const CREDENTIALS_LIFETIME: Duration = Duration::from_secs(30);

/// A client of one gateway.
pub(crate) struct Client {
    /// Whether the command prints JSON.
    pub(crate) json: bool,
    /// The timeout of a call.
    pub(crate) timeout: Duration,
    pub(crate) backoff: Backoff,
    /// For reads while their server is away. An outage must not use up the commands' time.
    pub(crate) outage_backoff: Backoff,
    /// For reads that get 500. That may last for one item, which must not end the wait for outages.
    pub(crate) error_backoff: Backoff,
    /// When the command began.
    pub(super) began: Instant,
    target: Target,
    tls: TlsOptions,
    credentials: Credentials,
    authorization: RefCell<Option<(Instant, Option<HeaderValue>)>>,
    /// The address that the target lacks.
    discovered: OnceCell<Endpoint>,
    channel: OnceCell<Channel>,
    http: OnceCell<HttpClient>,
    /// Until the REST port has responded, a failed connection more likely means a wrong address.
    has_responded: Cell<bool>,
}

impl GatewayOptions {
    pub(super) const fn has_address(&self) -> bool {
        self.address.is_some() || self.rest_address.is_some()
    }

    /// Runs a command with its arguments and a client, and prints its error if it fails.
    pub(crate) fn run<A>(
        &self,
        loader: &Loader,
        arguments: A,
        command: impl AsyncFnOnce(A, &Client) -> Result<ExitCode, CallError>,
    ) -> ExitCode {
        execute(async {
            let client = Client::new(self, Sources::read(loader, self.has_address())?)?;
            command(arguments, &client).await
        })
    }
}

impl Client {
    /// A client that ignores the environment and the configuration.
    #[cfg(feature = "broker")]
    pub(crate) fn without_credentials(
        grpc: &str,
        rest: &str,
        timeout: Duration,
    ) -> Result<Self, CallError> {
        let options = GatewayOptions {
            address: Some(grpc.to_owned()),
            rest_address: Some(rest.to_owned()),
            timeout: Some(timeout),
            ..GatewayOptions::default()
        };
        Self::new(&options, Sources::none())
    }

    /// A client of another gateway, with the same credentials and TLS settings.
    pub(crate) fn at(&self, grpc: &str, rest: Option<&str>) -> Result<Self, CallError> {
        let options = GatewayOptions {
            json: self.json,
            address: Some(grpc.to_owned()),
            rest_address: rest.map(str::to_owned),
            timeout: Some(self.timeout),
            tls: self.tls.clone(),
            credentials: self.credentials.options.clone(),
        };
        let mut sources = Sources::none();
        sources.environment = self.credentials.environment.clone();
        Self::new(&options, sources)
    }

    pub(super) fn new(options: &GatewayOptions, sources: Sources) -> Result<Self, CallError> {
        Ok(Self {
            json: options.json,
            timeout: options.timeout.unwrap_or(DEFAULT_TIMEOUT),
            backoff: Backoff::default(),
            outage_backoff: Backoff::default(),
            error_backoff: Backoff::default(),
            began: Instant::now(),
            target: sources.gateway(options)?,
            tls: options.tls.clone(),
            credentials: Credentials {
                options: options.credentials.clone(),
                environment: sources.environment,
            },
            authorization: RefCell::default(),
            discovered: OnceCell::new(),
            channel: OnceCell::new(),
            http: OnceCell::new(),
            has_responded: Cell::new(false),
        })
    }

    /// The `Authorization` header, if there are credentials.
    pub(crate) async fn authorization(&self) -> Result<Option<HeaderValue>, CallError> {
        let cached = self.authorization.borrow().clone();
        if let Some((_, header)) = cached.filter(|(at, _)| at.elapsed() < CREDENTIALS_LIFETIME) {
            return Ok(header);
        }
        self.new_authorization().await
    }

    /// Like [`Self::authorization`], but reads or fetches the credentials again.
    pub(crate) async fn new_authorization(&self) -> Result<Option<HeaderValue>, CallError> {
        let header = self.credentials.header(self.timeout).await?;
        self.authorization.replace(Some((Instant::now(), header.clone())));
        Ok(header)
    }

    /// The gRPC API. Pass its calls to [`Self::call`].
    pub(crate) async fn gateway(&self) -> Result<GatewayClient<Transport>, CallError> {
        // The library's 4 MiB are too few for a cluster whose message size has been raised.
        Ok(GatewayClient::new(self.transport().await?).max_decoding_message_size(BODY_MAX))
    }

    /// The gRPC channel with the credentials.
    pub(crate) async fn transport(&self) -> Result<Transport, CallError> {
        let metadata = Metadata::new(self.authorization().await?);
        Ok(Transport::new(self.channel().await?, metadata))
    }

    /// The gRPC channel without credentials.
    pub(crate) async fn channel(&self) -> Result<Channel, CallError> {
        self.connect(self.grpc().await?).await
    }

    /// Awaits a gRPC call within the timeout.
    pub(crate) async fn call<T>(
        &self,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, CallError> {
        self.call_within(self.timeout, call).await
    }

    /// Makes a gRPC call, and repeats it within [`Self::backoff`] while a quota or backpressure
    /// refuses it.
    pub(crate) async fn call_until_admitted<T>(
        &self,
        call: impl AsyncFn(GatewayClient<Transport>) -> Result<Response<T>, Status>,
    ) -> Result<T, CallError> {
        let send = async || self.call(call(self.gateway().await?)).await;
        self.backoff.repeat(send, is_exhausted).await
    }

    /// Awaits a gRPC call that may take longer than others.
    pub(crate) async fn call_within<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, CallError> {
        await_call(self, self.grpc().await?, timeout, call).await
    }

    /// The gRPC address as `HOST:PORT`, and whether it uses TLS.
    pub(crate) async fn grpc_address(&self) -> Result<(String, bool), CallError> {
        self.grpc().await.map(|grpc| (grpc.to_string(), grpc.tls))
    }

    /// Rewrites the error of a command whose key belongs to no `what`. A mistyped key may also name
    /// a partition that does not exist, which a gateway reports like an outage.
    pub(crate) async fn unknown_key(&self, error: CallError, what: &str, key: Key) -> CallError {
        let is_unavailable = matches!(
            error,
            CallError::Rejected { code: Code::Unavailable, .. }
                | CallError::Status { status: StatusCode::SERVICE_UNAVAILABLE, .. }
        );
        let lacks_partition = async || {
            let topology =
                async { self.call(self.gateway().await?.topology(TopologyRequest {})).await };
            // A gateway that has found no broker knows of no partitions.
            let count = topology.await.map_or(0, |topology| i64::from(topology.partitions_count));
            count > 0 && !(1..=count).contains(&beegate_model::Key(key.0).partition_number())
        };
        // Over REST, only a broker's rejection is about the key: a path may be unknown too.
        let is_about_key =
            matches!(error, CallError::Rejected { .. }) || error.rejection().is_some();
        if (error.is_not_found() && is_about_key) || (is_unavailable && lacks_partition().await) {
            return CallError::Failed(format!("there is no {what} with the key {key}"));
        }
        error
    }

    /// Sends a command for the `what` with this key to a path of the REST API.
    pub(crate) async fn command(
        &self,
        (what, key): (&str, Key),
        method: Method,
        path: &str,
        body: impl serde::Serialize,
    ) -> Result<(), CallError> {
        let Err(error) = self.send(method, path, body).await else { return Ok(()) };
        Err(self.unknown_key(error, what, key).await)
    }

    /// The URL that `/v2` is appended to.
    pub(crate) async fn rest_url(&self) -> Result<String, CallError> {
        self.rest().await.map(Endpoint::url)
    }

    /// The HTTP client with the TLS settings.
    pub(crate) async fn http(&self) -> Result<&HttpClient, CallError> {
        let new = async || Ok(HttpClient::new(self.tls_config()?, self.timeout));
        self.http.get_or_try_init(new).await
    }

    async fn connect(&self, to: &Endpoint) -> Result<Channel, CallError> {
        let connect = async || {
            let tls = to.tls.then(|| self.tls_config()).transpose()?;
            let late = |_| CallError::Unreachable {
                address: to.to_string(),
                cause: format!("no response within {:?}", self.timeout),
                is_refused: false,
            };
            tokio::time::timeout(self.timeout, grpc::connect(to, tls)).await.map_err(late)?
        };
        self.channel.get_or_try_init(connect).await.cloned()
    }

    fn tls_config(&self) -> Result<ClientConfig, CallError> {
        tls_config(&self.tls, &self.credentials.environment)
    }

    async fn grpc(&self) -> Result<&Endpoint, CallError> {
        match &self.target {
            Target::Both { grpc, .. } | Target::Configured { grpc, .. } | Target::Grpc(grpc) => {
                Ok(grpc)
            }
            Target::Rest(rest) => self.discovered.get_or_try_init(|| self.find_grpc(rest)).await,
        }
    }

    async fn rest(&self) -> Result<&Endpoint, CallError> {
        match &self.target {
            Target::Both { rest, .. } | Target::Rest(rest) => Ok(rest),
            Target::Grpc(grpc) => {
                let find = || self.find_rest(grpc, grpc.sibling(Config::defaults().rest.port));
                self.discovered.get_or_try_init(find).await
            }
            Target::Configured { grpc, rest } => {
                // REST may work where gRPC does not. Otherwise its own call reports the error.
                let find =
                    async || self.find_rest(grpc, rest.clone()).await.unwrap_or(rest.clone());
                Ok(self.discovered.get_or_init(find).await)
            }
        }
    }

    /// Asks the REST port for the gRPC port. The JVM gateway cannot say, and has the default.
    async fn find_grpc(&self, rest: &Endpoint) -> Result<Endpoint, CallError> {
        let url = rest.url() + "/cluster/gateways";
        let credentials = self.authorization().await?;
        let fleet = match self.http().await?.json(Method::GET, &url, credentials, None).await {
            Err(CallError::Status { status, .. }) if status != 401 => Value::Null,
            other => other?,
        };
        let mut gateways = fleet["gateways"].as_array().into_iter().flatten();
        let port_of = |gateway: &Value, name: &str| port(gateway[name].as_str()?);
        let own = gateways.find(|gateway| port_of(gateway, "rest") == Some(rest.port));
        let port = own.and_then(|own| port_of(own, "grpc"));
        Ok(rest.sibling(port.unwrap_or_else(|| Config::defaults().grpc.port)))
    }

    /// Asks the gRPC port for the REST port, its base path and its TLS, like [`Self::find_grpc`].
    async fn find_rest(&self, grpc: &Endpoint, usual: Endpoint) -> Result<Endpoint, CallError> {
        let metadata = Metadata::new(self.authorization().await?);
        let mut fleet = FleetClient::new(Transport::new(self.connect(grpc).await?, metadata));
        let call = fleet.gateways(GatewaysRequest::default());
        let response = match await_call(self, grpc, self.timeout, call).await {
            Err(CallError::Rejected { code, .. }) if code != Code::Unauthenticated => {
                return Ok(usual);
            }
            other => other?,
        };
        let own = response.gateways.iter().filter(|gateway| port(&gateway.grpc) == Some(grpc.port));
        // Gateways on other hosts can have the same gRPC port.
        let port = own.filter_map(|own| port(&own.rest)).min_by_key(|port| *port != usual.port);
        Ok(Endpoint {
            port: port.unwrap_or(usual.port),
            base_path: response.rest_base_path,
            // A proxy may end TLS for a port that has none.
            tls: usual.tls || response.rest_tls,
            ..usual
        })
    }
}

/// Incidents are resolved over gRPC, which also works for a gateway without a REST port.
impl Rest for Client {
    type Error = CallError;

    async fn fetch(&self, method: Method, path: &str, body: String) -> Result<Bytes, CallError> {
        let url = format!("{}/v2/{path}", Box::pin(self.rest_url()).await?);
        let send = async || {
            let authorization = self.authorization().await?;
            self.http().await?.fetch(method.clone(), &url, authorization, body.clone()).await
        };
        let is_read = method == Method::GET
            || path.split(['/', '?']).any(|part| matches!(part, "search" | "statistics"));
        let admitted = async || {
            let sent = self.backoff.repeat(&send, |sent| sent.as_ref().is_ok_and(is_refusal));
            let response = sent.await?;
            self.has_responded.set(true);
            successful_body(response, &url)
        };
        let is_error = |result: &Result<Bytes, CallError>| {
            is_read && matches!(result, Err(CallError::Status { status, .. }) if *status == 500)
        };
        let despite_errors = async || self.error_backoff.repeat(&admitted, is_error).await;
        let result = self.outage_backoff.repeat(despite_errors, |result| match result {
            Ok(_) => false,
            Err(_) if is_error(result) => false,
            Err(CallError::Status { status, .. }) => is_read && is_outage(status.as_u16()),
            Err(_) => is_read && self.has_responded.get(),
        });
        // The path of such a search has no key that could be unknown.
        let is_search = path.split('/').nth(1).is_some_and(|part| part.starts_with("search"));
        match result.await {
            Err(CallError::Status { status, detail, cause }) if is_search && status == 404 => {
                Err(CallError::Status { status, detail: format!("{detail}\n{NEEDS_8_8}"), cause })
            }
            other => other,
        }
    }

    async fn update_retries(&self, job: Key, retries: i32) -> Result<(), CallError> {
        let request = UpdateJobRetriesRequest { job_key: job.0, retries, ..Default::default() };
        let sent = self.call_until_admitted(async |mut gateway| {
            gateway.update_job_retries(request.clone()).await
        });
        let Err(error) = sent.await else { return Ok(()) };
        Err(self.unknown_key(error, "open job", job).await)
    }

    async fn resolve_incident(&self, incident: Key) -> Result<(), CallError> {
        let request = ResolveIncidentRequest { incident_key: incident.0, ..Default::default() };
        let sent =
            self.call_until_admitted(async |mut gateway| gateway.resolve_incident(request).await);
        let Err(error) = sent.await else { return Ok(()) };
        Err(match error.rejection().filter(|reason| reason.contains("has no retries")) {
            Some(reason) => CallError::Failed(format!("{reason}\npass the job's key with --job")),
            None => self.unknown_key(error, "open incident", incident).await,
        })
    }
}

/// Whether a quota or backpressure has refused a gRPC call. A message that is too large gets the
/// same code, and only the text of gRPC for Java distinguishes them.
fn is_exhausted<T>(result: &Result<T, CallError>) -> bool {
    let Err(CallError::Rejected { code: Code::ResourceExhausted, message, .. }) = result else {
        return false;
    };
    !message.contains("exceeds maximum size")
}

fn port(address: &str) -> Option<u16> {
    address.rsplit_once(':')?.1.parse().ok()
}

async fn await_call<T>(
    client: &Client,
    endpoint: &Endpoint,
    timeout: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, CallError> {
    let address = endpoint.to_string();
    let status = match tokio::time::timeout(timeout, call).await {
        Ok(Ok(response)) => return Ok(response.into_inner()),
        Ok(Err(status)) => status,
        Err(_) => return Err(CallError::Timeout { address, timeout }),
    };
    // No HTTP status maps to these codes, so they come from a gRPC server.
    let is_grpc = matches!(
        status.code(),
        Code::InvalidArgument
            | Code::NotFound
            | Code::FailedPrecondition
            | Code::DeadlineExceeded
            | Code::ResourceExhausted
    );
    if !is_grpc
        && !endpoint.tls
        && let Some(found @ (Protocol::Http | Protocol::Tls)) = probe::protocol(&address).await
    {
        return Err(CallError::Protocol { address, found });
    }
    if endpoint.tls
        && status.source().is_some()
        && let Ok(tls) = client.tls_config()
        && let Some(cause) = probe::refusal(endpoint, tls).await
    {
        return Err(CallError::Unreachable { address, cause, is_refused: false });
    }
    Err(match status.source() {
        // Only a transport error has a source.
        Some(error) => CallError::unreachable(address, error),
        None => status.into(),
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::io::Write as _;

    use super::*;

    /// The error of a call to a server that sends `greeting` and leaves the connection open.
    async fn error(greeting: &'static [u8], timeout: Duration) -> String {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("bound").to_string();
        std::thread::spawn(move || {
            let mut open = Vec::new();
            for stream in listener.incoming() {
                let mut stream = stream.expect("a client");
                let _gone = stream.write_all(greeting);
                open.push(stream);
            }
        });
        let address = Some(address);
        let timeout = Some(timeout);
        let options = GatewayOptions { address, timeout, ..GatewayOptions::default() };
        let sources = Sources::read(&Loader::default(), false).expect("the defaults");
        let client = Client::new(&options, sources).expect("an address");
        let mut gateway = GatewayClient::new(client.channel().await.expect("connects"));
        client.call(gateway.topology(TopologyRequest {})).await.expect_err("no gRPC").to_string()
    }

    #[tokio::test]
    async fn a_lasting_500_does_not_end_the_retries_in_an_outage() {
        let statuses = std::sync::Mutex::new([500, 503, 200].into_iter());
        let next = move || statuses.lock().unwrap().next().expect("at most three reads");
        let rest_address =
            Some(harness::mock::serve(move |_| harness::mock::Response::new(next())));
        let options = GatewayOptions { rest_address, ..GatewayOptions::default() };
        let sources = Sources::read(&Loader::default(), false).expect("the defaults");
        let client = Client::new(&options, sources).expect("an address");
        // The other backoff is as a lasting 500 leaves it.
        client.outage_backoff.enable();
        let read = async || client.fetch(Method::GET, "incidents/1", String::new()).await;
        assert_matches!(read().await, Err(CallError::Status { status, .. }) if status == 500);
        read().await.expect("it outlasts the 503");
    }

    #[test]
    fn a_message_that_is_too_large_is_not_sent_again() {
        let is_repeated = |text| is_exhausted::<()>(&Err(Status::resource_exhausted(text).into()));
        assert!(is_repeated("quota `quotas.client.rate` reached"));
        assert!(!is_repeated("gRPC message exceeds maximum size 4194304: 5000012"));
    }

    #[tokio::test]
    async fn an_http_port_is_reported_as_such() {
        let error = error(b"HTTP/1.1 400 Bad Request\r\n\r\n", Duration::from_secs(60)).await;
        assert!(error.contains(" speaks HTTP, not gRPC"), "{error}");
    }

    #[tokio::test]
    async fn a_late_response_is_not_a_failed_connection() {
        let error = error(b"", Duration::from_secs(2)).await;
        assert!(error.contains(" did not respond within 2s"), "{error}");
    }
}
