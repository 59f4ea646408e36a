//! Clients that make one kind of call again and again. An answer that is no success is an error.

use anyhow::{Context as _, Result, bail, ensure};
use beegate_proto::gateway::{self as pb, gateway_client::GatewayClient};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::transport::Channel;

use super::stub::{BATCH, KEY, Stub};
use crate::gateway::Gateway;

/// The calls that gateways spend their time on.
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

    /// How many documents of variables it carries.
    pub fn documents(self) -> usize {
        match self {
            Self::Topology => 0,
            Self::Activate => BATCH,
            _ => 1,
        }
    }
}

/// Has one call in flight at most.
pub struct Client {
    call: Call,
    grpc: GatewayClient<Channel>,
    rest: Option<TcpStream>,
    stub: Stub,
}

impl Client {
    /// Over REST each has a connection of its own.
    pub(super) async fn connect(
        gateway: &Gateway,
        stub: &Stub,
        call: Call,
        count: usize,
        connections: usize,
    ) -> Result<Vec<Self>> {
        let mut channels = Vec::new();
        for _ in 0..connections {
            let mut grpc =
                GatewayClient::connect(format!("http://127.0.0.1:{}", gateway.grpc)).await?;
            if call == Call::Push {
                let r#type = "charge-card".to_owned();
                let request = pb::StreamActivatedJobsRequest {
                    r#type,
                    timeout: 60_000,
                    ..Default::default()
                };
                let mut jobs = grpc.stream_activated_jobs(request).await?.into_inner();
                // If it fails, so do the pushes.
                tokio::spawn(async move { while let Ok(Some(_)) = jobs.message().await {} });
            }
            channels.push(grpc);
        }
        let mut clients = Vec::new();
        for grpc in channels.into_iter().cycle().take(count) {
            let rest = match call {
                Call::RestCreate => Some(TcpStream::connect(("127.0.0.1", gateway.rest)).await?),
                _ => None,
            };
            clients.push(Self { call, grpc, rest, stub: stub.clone() });
        }
        Ok(clients)
    }

    pub(super) async fn call(&mut self) -> Result<()> {
        let variables = self.stub.variables.to_string();
        match self.call {
            Call::Topology => drop(self.grpc.topology(timed(pb::TopologyRequest {})).await?),
            Call::Create => {
                let bpmn_process_id = "order".to_owned();
                let request = pb::CreateProcessInstanceRequest {
                    bpmn_process_id,
                    version: -1,
                    variables,
                    ..Default::default()
                };
                self.grpc.create_process_instance(timed(request)).await?;
            }
            Call::Complete => {
                let request =
                    pb::CompleteJobRequest { job_key: KEY.0, variables, ..Default::default() };
                self.grpc.complete_job(timed(request)).await?;
            }
            Call::Activate => self.activate().await?,
            Call::RestCreate => self.post(&variables).await?,
            Call::Push => self.stub.push().await?,
        }
        Ok(())
    }

    async fn activate(&mut self) -> Result<()> {
        let request = pb::ActivateJobsRequest {
            r#type: "charge-card".to_owned(),
            worker: "worker".to_owned(),
            timeout: 60_000,
            max_jobs_to_activate: BATCH as i32,
            ..Default::default()
        };
        let (mut answer, mut jobs) =
            (self.grpc.activate_jobs(timed(request)).await?.into_inner(), 0);
        while let Some(message) = answer.message().await? {
            jobs += message.jobs.len();
        }
        ensure!(jobs == BATCH, "{jobs} jobs came");
        Ok(())
    }

    async fn post(&mut self, variables: &str) -> Result<()> {
        let stream = self.rest.as_mut().context("no connection")?;
        let body = format!(r#"{{"processDefinitionId":"order","variables":{variables}}}"#);
        let request = format!(
            "POST /v2/process-instances HTTP/1.1\r\nHost: localhost\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).await?;
        let mut answer = Vec::with_capacity(1024);
        while !complete(&answer)? {
            ensure!(stream.read_buf(&mut answer).await? > 0, "closed in the middle of an answer");
        }
        Ok(())
    }
}

/// With a deadline, as Zeebe's clients send it.
fn timed<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(harness::PATIENCE);
    request
}

/// Whether this is a whole answer; one that is no success is an error.
fn complete(answer: &[u8]) -> Result<bool> {
    let text = std::str::from_utf8(answer)?;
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
