//! A gateway with its embedded broker, started from a configuration file, and clients of both APIs.

use beegate::config::{Config, Layers};
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::{TEST_TIMEOUT, eventually, soon, web};
use prost::Message as _;
use prost_reflect::DynamicMessage;
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::fixture::Fixture;
use crate::grpc::{Raw, service};
use crate::http::{FORM, form};
use beegate_api::grpc::proto as pb;

/// The password of every user, and its hash.
pub const PASSWORD: &str = "s3cret";
const HASH: &str =
    "$pbkdf2-sha256$i=10000$c2FsdCBvZiBhIHRlc3QhIQ$Bd9zTFsV5i1NGllii26TVQwoU6pzeYdlYDwzL0+5IVY";

/// The configuration of one user.
pub fn user(name: &str, tenants: &[&str]) -> String {
    let tenants = json!(tenants);
    format!(
        "[[authentication.users]]\nname = \"{name}\"\npassword_hash = \"{HASH}\"\ntenants = {tenants}\n"
    )
}

/// The `authorization` header of a user.
pub fn login(name: &str, password: &str) -> String {
    use base64::Engine as _;
    format!("Basic {}", base64::prelude::BASE64_STANDARD.encode(format!("{name}:{password}")))
}

/// Applies the parts of a configuration file that are about access.
fn load(text: &str, config: &mut Config) {
    let file = Some(("test.toml".to_owned(), text.to_owned()));
    let loaded = Layers { file, ..Layers::default() }.load().expect("a configuration").config;
    loaded.validate().expect("a valid configuration");
    config.authentication = loaded.authentication;
    config.multi_tenancy.enabled = loaded.multi_tenancy.enabled;
    config.authentication.timeout = TEST_TIMEOUT;
    let ports = (config.broker.command_port, config.broker.internal_port);
    config.broker = loaded.broker;
    (config.broker.command_port, config.broker.internal_port) = ports;
    config.access = loaded.access;
    config.limits.job_streams = loaded.limits.job_streams;
    config.idempotency.enabled = loaded.idempotency.enabled;
    (config.quotas, config.workers, config.audit_log) =
        (loaded.quotas, loaded.workers, loaded.audit_log);
    (config.rest.reads_from, config.rest.keys) = (loaded.rest.reads_from, loaded.rest.keys);
}

/// A gateway and the connections of its callers.
pub struct System {
    /// All callers share these connections, so no request may inherit the rights of an earlier one.
    rest: reqwest::Client,
    grpc: Channel,
    pub fixture: Fixture,
}

impl System {
    /// A gateway with its own broker.
    pub async fn start(text: &str) -> Self {
        Self::connect(Fixture::with_searches(|config| load(text, config)).await).await
    }

    /// Another gateway for the same broker.
    pub async fn second_gateway(&self, text: &str) -> Self {
        let mut config = crate::setup::config();
        load(text, &mut config);
        Self::connect(Fixture::joining(config, self.fixture.broker()).await).await
    }

    async fn connect(fixture: Fixture) -> Self {
        Self { rest: web::client(), grpc: fixture.channel().await, fixture }
    }

    /// A client that logs in as a user.
    pub fn user(&self, name: &str) -> Client<'_> {
        self.with(login(name, PASSWORD))
    }

    /// A client that sends this `authorization` header, or none if it is empty.
    pub fn with(&self, authorization: String) -> Client<'_> {
        Client { system: self, authorization, idempotency_key: None }
    }

    /// Replaces the access rules, as a reload does. [`crate::setup::access_rules`] has their form.
    pub fn set_rules(&self, rules: &[&str]) {
        let mut config = Config::clone(&self.fixture.gateway.config());
        config.access = crate::setup::access_rules(rules);
        self.fixture.gateway.reconfigure(config);
    }

    /// Waits until the broker has this many job streams.
    pub async fn has_streams(&self, count: usize) {
        let registered = || self.fixture.broker().observe()["job_stream_registrations"] == count;
        eventually("the streams are registered", registered).await;
    }
}

/// A response of either API. A gRPC code is converted to the HTTP status of the same meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    pub status: u16,
    pub body: String,
}

impl Outcome {
    pub fn is_ok(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }
}

impl From<Status> for Outcome {
    fn from(status: Status) -> Self {
        let code = match status.code() {
            Code::InvalidArgument => 400,
            Code::Unauthenticated => 401,
            Code::PermissionDenied => 403,
            Code::NotFound => 404,
            Code::FailedPrecondition | Code::AlreadyExists => 409,
            Code::ResourceExhausted => 429,
            _ => 500,
        };
        Self { status: code, body: status.message().to_owned() }
    }
}

/// One caller.
pub struct Client<'a> {
    system: &'a System,
    authorization: String,
    pub idempotency_key: Option<&'static str>,
}

impl Client<'_> {
    fn request(&self, method: &str, path: &str) -> RequestBuilder {
        let url = format!("http://{}{path}", self.system.fixture.rest);
        self.system.rest.request(method.parse().expect("a method"), url).timeout(TEST_TIMEOUT)
    }

    async fn send(&self, mut request: RequestBuilder) -> Outcome {
        if !self.authorization.is_empty() {
            request = request.header("Authorization", &self.authorization);
        }
        if let Some(key) = self.idempotency_key {
            request = request.header("Idempotency-Key", key);
        }
        let request = request.build().expect("a request");
        let method = request.method().clone();
        let path = request.url().path().to_owned();
        let response = self.system.rest.execute(request).await.expect("a response");
        let status = response.status().as_u16();
        let body = response.text().await.expect("a body");
        crate::openapi::check(method.as_str(), &path, status, &body).await;
        if self.system.fixture.config.rest.keys == beegate::config::Keys::String {
            crate::fields::responses::check(method.as_str(), &path, status, &body);
        }
        Outcome { status, body }
    }

    /// Calls an MCP tool. Its error has the status of the problem document.
    async fn tool(&self, name: &str, arguments: &str) -> Outcome {
        let params = json!({"name": name, "arguments": arguments.parse::<Value>().expect("JSON")});
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
        let outcome = Box::pin(self.call("POST /mcp/cluster", call.to_string())).await;
        let status = outcome.json()["result"]["structuredContent"]["status"].take();
        Outcome { status: serde_json::from_value(status).unwrap_or(outcome.status), ..outcome }
    }

    /// Calls a route, such as `POST /v2/jobs/search`, `rpc Topology` or `mcp getTopology`.
    pub async fn call(&self, route: &str, body: impl ToString) -> Outcome {
        let (method, path) = route.split_once(' ').expect("a route");
        let body = body.to_string();
        match method {
            "rpc" => self.rpc(path, &body).await.unwrap_or_else(Outcome::from),
            "mcp" => self.tool(path, &body).await,
            _ if body.is_empty() => self.send(self.request(method, path)).await,
            _ => {
                let request = self.request(method, path).body(body);
                self.send(request.header("Content-Type", "application/json")).await
            }
        }
    }

    /// Like [`Self::call`], for a call that must succeed.
    pub async fn must(&self, route: &str, body: impl ToString) -> Value {
        let outcome = self.call(route, body).await;
        assert!(outcome.is_ok(), "{route}: {outcome:?}");
        outcome.json()
    }

    /// The items of a search below `/v2`.
    pub async fn search(&self, collection: &str, filter: Value) -> Vec<Value> {
        let route = format!("POST /v2/{collection}/search");
        let found = self.must(&route, json!({ "filter": filter })).await;
        found["items"].as_array().expect("items").clone()
    }

    /// Posts a form of parts, each with its field name, its file name if any, and its content.
    pub async fn upload(&self, path: &str, parts: &[(&str, &str, &str)]) -> Outcome {
        self.send(self.request("POST", path).header("Content-Type", FORM).body(form(parts))).await
    }

    fn authorized<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        if !self.authorization.is_empty() {
            let value = self.authorization.parse().expect("ASCII");
            request.metadata_mut().insert("authorization", value);
        }
        if let Some(key) = self.idempotency_key {
            request.metadata_mut().insert("idempotency-key", key.parse().expect("ASCII"));
        }
        request
    }

    /// Calls an rpc with a request in protobuf's JSON form. The body is that of its responses.
    async fn rpc(&self, name: &str, request: &str) -> Result<Outcome, Status> {
        let method = service().methods().find(|method| method.name() == name).expect("an rpc");
        let request: Value = serde_json::from_str(request).expect("JSON");
        let message = DynamicMessage::deserialize(method.input(), request).expect(name);
        let path = format!("/gateway_protocol.Gateway/{name}").parse().expect("a path");
        let mut client = tonic::client::Grpc::new(self.system.grpc.clone());
        client.ready().await.expect("connected");
        let request = self.authorized(message.encode_to_vec().into());
        let mut stream = soon(client.server_streaming(request, path, Raw)).await?.into_inner();
        let mut body = String::new();
        while let Some(message) = soon(stream.message()).await? {
            body += &String::from_utf8_lossy(&message);
        }
        Ok(Outcome { status: 200, body })
    }

    /// Opens a job stream for these tenants, or for all assigned ones if there are none.
    pub async fn stream(
        &self,
        job_type: &str,
        tenants: &[&str],
    ) -> Result<Streaming<pb::ActivatedJob>, Status> {
        let filter = if tenants.is_empty() {
            pb::TenantFilter::Assigned
        } else {
            pb::TenantFilter::Provided
        };
        let request = pb::StreamActivatedJobsRequest {
            r#type: job_type.to_owned(),
            worker: "streaming".to_owned(),
            timeout: 600_000,
            tenant_ids: tenants.iter().map(|&tenant| tenant.to_owned()).collect(),
            tenant_filter: filter.into(),
            ..Default::default()
        };
        let mut client = GatewayClient::new(self.system.grpc.clone());
        Ok(soon(client.stream_activated_jobs(self.authorized(request))).await?.into_inner())
    }

    /// Grants permissions, written `RESOURCE_TYPE PERMISSION id`, and returns the authorization's key.
    pub async fn grant(&self, owner_type: &str, owner: &str, permission: &str) -> String {
        let words: Vec<_> = permission.split_whitespace().collect();
        let authorization = json!({
            "ownerType": owner_type, "ownerId": owner, "resourceType": words[0],
            "permissionTypes": [words[1]], "resourceId": words[2],
        });
        text(&self.must("POST /v2/authorizations", authorization).await["authorizationKey"])
    }
}

/// A string or a number as text.
pub fn text(value: &Value) -> String {
    assert!(!value.is_null(), "a value is missing");
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
