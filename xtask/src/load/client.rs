//! Clients that repeat one kind of call. Any unsuccessful response is an error.
//!
//! gRPC calls use h2 directly and send headers and message in one write, so that the gateway always
//! does the same work.

use anyhow::{Context as _, Result, bail, ensure};
use beegate_proto::gateway as pb;
use bytes::Bytes;
use h2::client::SendRequest;
use prost::Message;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::stub::{BATCH, KEY, Stub};
use crate::gateway::Gateway;

/// The calls that dominate a gateway's load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Topology,
    Create,
    Complete,
    Activate,
    RestCreate,
    Push,
}

impl Call {
    pub const ALL: [Self; 6] = [
        Self::Topology,
        Self::Create,
        Self::Complete,
        Self::Activate,
        Self::RestCreate,
        Self::Push,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Topology => "Topology",
            Self::Create => "CreateProcessInstance",
            Self::Complete => "CompleteJob",
            Self::Activate => "ActivateJobs, 32 jobs",
            Self::RestCreate => "POST /v2/process-instances",
            Self::Push => "a pushed job",
        }
    }

    /// The number of variable documents that the call carries.
    pub fn documents(self) -> usize {
        match self {
            Self::Topology => 0,
            Self::Activate => BATCH,
            _ => 1,
        }
    }
}

/// The HTTP/2 receive window.
const WINDOW: u32 = 16 << 20;

/// A client with at most one call in flight.
pub enum Client {
    Grpc(SendRequest<Bytes>, Request),
    Rest(TcpStream, Request),
    /// The broker initiates the call, and the streams of this job type receive the jobs.
    Push(Stub, String),
}

#[derive(Clone)]
pub struct Request {
    rpc: &'static str,
    bytes: Bytes,
    /// The minimum response size in bytes.
    min_bytes: usize,
}

impl Client {
    /// Connects clients. Each REST client has a separate connection.
    pub(super) async fn connect(
        gateway: &Gateway,
        stub: &Stub,
        call: Call,
        count: usize,
        connections: usize,
    ) -> Result<Vec<Self>> {
        let mut senders = Vec::new();
        for _ in 0..connections {
            let job_type = "charge-0".to_owned();
            let request = Request::new(call, &job_type, stub.variables.to_string());
            let mut http = h2::client::Builder::new();
            http.initial_window_size(WINDOW).initial_connection_window_size(WINDOW);
            let (sender, connection) = http.handshake(dial(gateway.grpc).await?).await?;
            // If one of these tasks fails, the calls fail too.
            tokio::spawn(connection);
            if call == Call::Push {
                tokio::spawn(rpc(sender.clone(), request.clone()));
            }
            senders.push((sender, request, stub.with_new_connection(), job_type));
        }
        let mut clients = Vec::new();
        for (sender, request, stub, job_type) in senders.into_iter().cycle().take(count) {
            clients.push(match call {
                Call::RestCreate => Self::Rest(dial(gateway.rest).await?, request),
                Call::Push => Self::Push(stub, job_type),
                _ => Self::Grpc(sender, request),
            });
        }
        Ok(clients)
    }

    pub(super) async fn call(&mut self) -> Result<()> {
        match self {
            Self::Grpc(sender, request) => rpc(sender.clone(), request.clone()).await,
            Self::Rest(stream, request) => post(stream, request).await,
            Self::Push(stub, job_type) => stub.push(job_type).await,
        }
    }
}

impl Request {
    fn new(call: Call, job_type: &str, variables: String) -> Self {
        let (r#type, worker, timeout) = (job_type.to_owned(), "worker".to_owned(), 60_000);
        match call {
            Call::Topology => Self::grpc("Topology", &pb::TopologyRequest {}),
            Call::Create => {
                let bpmn_process_id = "order".to_owned();
                let create = pb::CreateProcessInstanceRequest {
                    bpmn_process_id,
                    version: -1,
                    variables,
                    ..Default::default()
                };
                Self::grpc("CreateProcessInstance", &create)
            }
            Call::Complete => {
                let complete =
                    pb::CompleteJobRequest { job_key: KEY.0, variables, ..Default::default() };
                Self::grpc("CompleteJob", &complete)
            }
            Call::Activate => {
                let poll = pb::ActivateJobsRequest {
                    r#type,
                    worker,
                    timeout,
                    max_jobs_to_activate: BATCH as i32,
                    ..Default::default()
                };
                Self { min_bytes: BATCH * variables.len(), ..Self::grpc("ActivateJobs", &poll) }
            }
            Call::Push => {
                let stream = pb::StreamActivatedJobsRequest {
                    r#type,
                    worker,
                    timeout,
                    ..Default::default()
                };
                Self::grpc("StreamActivatedJobs", &stream)
            }
            Call::RestCreate => {
                let body = format!(r#"{{"processDefinitionId":"order","variables":{variables}}}"#);
                let text = format!(
                    "POST /v2/process-instances HTTP/1.1\r\nHost: localhost\r\n\
                     Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
                Self { rpc: "", bytes: text.into(), min_bytes: 0 }
            }
        }
    }

    fn grpc(rpc: &'static str, message: &impl Message) -> Self {
        let length = (message.encoded_len() as u32).to_be_bytes();
        Self {
            rpc,
            bytes: [&[0], &length[..], &message.encode_to_vec()].concat().into(),
            min_bytes: 1,
        }
    }
}

async fn dial(port: u16) -> Result<TcpStream> {
    let stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Sends a call with a deadline, as Zeebe's clients do.
async fn rpc(sender: SendRequest<Bytes>, Request { rpc, bytes, min_bytes }: Request) -> Result<()> {
    let head = http::Request::post(format!("http://localhost/gateway_protocol.Gateway/{rpc}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .header("grpc-timeout", "10M");
    let (response, mut sending) = sender.ready().await?.send_request(head.body(())?, false)?;
    sending.send_data(bytes, true)?;
    let ((head, mut body), mut received) = (response.await?.into_parts(), 0);
    while let Some(data) = body.data().await.transpose()? {
        received += data.len();
        body.flow_control().release_capacity(data.len())?;
    }
    let end = body.trailers().await?.unwrap_or(head.headers);
    let is_ok = end.get("grpc-status").is_some_and(|status| status == "0");
    ensure!(is_ok && received >= min_bytes, "{rpc} ended after {received} bytes: {end:?}");
    Ok(())
}

async fn post(stream: &mut TcpStream, request: &Request) -> Result<()> {
    stream.write_all(&request.bytes).await?;
    let mut response = Vec::with_capacity(1024);
    while !complete(&response)? {
        ensure!(stream.read_buf(&mut response).await? > 0, "closed in the middle of a response");
    }
    Ok(())
}

/// Whether the response is complete. An unsuccessful response is an error.
fn complete(response: &[u8]) -> Result<bool> {
    let text = std::str::from_utf8(response)?;
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return Ok(false) };
    if !head.starts_with("HTTP/1.1 200") {
        bail!("{text}");
    }
    let length: usize = head
        .lines()
        .find_map(|line| {
            line.to_ascii_lowercase().strip_prefix("content-length:")?.trim().parse().ok()
        })
        .with_context(|| format!("no length: {head}"))?;
    Ok(body.len() >= length)
}
