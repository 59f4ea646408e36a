//! A client of the embedded broker, which checks each response.

use std::future::poll_fn;
use std::pin::Pin;

use anyhow::{Result, ensure};
use beegate_proto::gateway as pb;
use http::Method;
use hyper::body::Body as _;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use pb::gateway_client::GatewayClient;
use serde_json::{Value as Json, json};
use tokio::net::TcpStream;
use tonic::transport::Channel;

use super::broker::{Broker, TIMEOUT};
use crate::run::Run;

/// A client that makes one call at a time. Between calls it answers no ping, so it must not be kept.
pub struct Caller<'a> {
    pub run: &'a Run,
    broker: &'a Broker,
    pub grpc: GatewayClient<Channel>,
    rest: http1::SendRequest<String>,
}

impl<'a> Caller<'a> {
    pub fn connect(run: &'a Run, broker: &'a Broker) -> Result<Self> {
        broker.runtime.block_on(async {
            let socket = TcpStream::connect(("127.0.0.1", broker.gateway.rest)).await?;
            socket.set_nodelay(true)?;
            let (rest, connection) = http1::handshake(TokioIo::new(socket)).await?;
            // If it fails, the calls fail too.
            tokio::spawn(connection);
            let address = format!("http://127.0.0.1:{}", broker.gateway.grpc);
            let grpc = GatewayClient::new(Channel::from_shared(address)?.connect_lazy());
            Ok(Self { run, broker, grpc, rest })
        })
    }

    pub fn get(&mut self, path: &str) -> Result<Json> {
        self.send(Method::GET, path, String::new())
    }

    pub fn post(&mut self, path: &str, body: &Json) -> Result<Json> {
        self.send(Method::POST, path, body.to_string())
    }

    /// The body of a successful response; null if it has none.
    fn send(&mut self, method: Method, path: &str, body: String) -> Result<Json> {
        let request = http::Request::builder()
            .method(method)
            .uri(format!("/v2/{path}"))
            .header(http::header::HOST, "localhost")
            .header(http::header::CONTENT_TYPE, "application/json")
            .body(body)?;
        self.broker.runtime.block_on(async {
            self.rest.ready().await?;
            let (head, mut body) = self.rest.send_request(request).await?.into_parts();
            let mut bytes = Vec::new();
            while let Some(frame) = poll_fn(|task| Pin::new(&mut body).poll_frame(task)).await {
                bytes.extend(frame?.into_data().unwrap_or_default());
            }
            let text = String::from_utf8(bytes)?;
            ensure!(head.status.is_success(), "{path} returned {}: {text}", head.status);
            Ok(if text.is_empty() { Json::Null } else { serde_json::from_str(&text)? })
        })
    }

    pub fn deploy(&self, name: &str, content: &str) -> Result<()> {
        let resource = pb::Resource { name: name.to_owned(), content: content.to_owned().into() };
        let request = pb::DeployResourceRequest { resources: vec![resource], ..Default::default() };
        self.broker.runtime.block_on(self.grpc.clone().deploy_resource(request))?;
        Ok(())
    }

    pub fn create(&mut self, process: &str, variables: Json) -> Result<()> {
        let creation = json!({"processDefinitionId": process, "variables": variables});
        self.post("process-instances", &creation).map(drop)
    }

    /// Runs an instance to its end and returns its variables.
    pub fn complete(&mut self, process: &str, variables: Json) -> Result<Json> {
        let creation = json!({
            "processDefinitionId": process,
            "variables": variables,
            "awaitCompletion": true,
            "requestTimeout": u64::try_from(TIMEOUT.as_millis())?,
        });
        Ok(self.post("process-instances", &creation)?["variables"].take())
    }

    /// Waits until a search finds this many items.
    pub fn expect(&mut self, collection: &str, filter: Json, count: usize) -> Result<()> {
        // Polling a busy broker would add to its CPU time.
        self.broker.settle(self.run)?;
        let path = format!("{collection}/search");
        let search = json!({"filter": filter, "page": {"limit": 1}});
        let is_found = || Ok(self.post(&path, &search)?["page"]["totalItems"] == count);
        xtask::until(&format!("{path} finds {count} items"), TIMEOUT, is_found).map(drop)
    }
}
