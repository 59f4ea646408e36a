//! Startup time, and the memory and CPU time of a gateway whose workers wait for jobs.

use std::time::Instant;

use anyhow::{Result, bail};
use beegate_proto::gateway as pb;
use pb::gateway_client::GatewayClient;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tonic::transport::Channel;
use xtask::gateway::{Backend, Gateway};
use xtask::load::usage;

use crate::run::{Run, median};

pub const HEADER: &str = "\
| state | resident memory | CPU, of one core |
|---|---:|---:|";

const CONNECTIONS: usize = 100;
const JOB_TYPES: usize = 100;

#[derive(Clone, Copy)]
enum Worker {
    Polls,
    Streams,
}

/// Uses a new gateway for each state, so that the memory figures are independent.
pub fn rows(run: &Run) -> Result<Vec<String>> {
    let logs = TempDir::new()?;
    let start = |behind, log| Gateway::start(&run.binary, behind, &[], logs.path().join(log));
    let [ready] = run.alternate(15, &mut [()], |()| {
        let gateway = start(Backend::Embedded, "broker.log")?;
        let millis = gateway.ready_after.as_secs_f64() * 1e3;
        gateway.stop().map(|_| millis)
    })?;

    let broker = start(Backend::Embedded, "broker.log")?;
    let mut rows = vec![row(run, "gateway with its embedded broker, no connections", &broker)?];
    let contact = [format!("127.0.0.1:{}", broker.internal)];
    let workers = run.count(10_000);
    for (state, workers, kind) in [
        (format!("gateway alone, {CONNECTIONS} connections"), 0, Worker::Polls),
        (format!("the same with {workers} waiting polls"), workers, Worker::Polls),
        (format!("the same with {workers} job streams"), workers, Worker::Streams),
    ] {
        let gateway = start(Backend::Cluster(&contact), "gateway.log")?;
        let runtime = tokio::runtime::Runtime::new()?;
        let (channels, mut waiting) = runtime.block_on(connect(&gateway, workers, kind))?;
        rows.push(row(run, &state, &gateway)?);
        if let Some(ended) = waiting.try_join_next() {
            bail!("a worker stopped waiting: {ended:?}");
        }
        drop((channels, waiting, runtime));
        gateway.stop()?;
    }
    broker.stop()?;
    rows.push(String::new());
    rows.push(format!(
        "With its embedded broker, beegate is ready {:.0} ms after it starts.",
        median(&ready)
    ));
    Ok(rows)
}

/// Measures for one period of `long_polling.probe_timeout`, after the process has settled.
fn row(run: &Run, state: &str, gateway: &Gateway) -> Result<String> {
    let pid = gateway.pid();
    std::thread::sleep(run.seconds(3.0));
    let cpu = usage::CpuTimer::start(&[pid])?;
    let began = Instant::now();
    std::thread::sleep(run.seconds(10.0));
    let percent = cpu.elapsed()?.div_duration_f64(began.elapsed()) * 100.0;
    Ok(format!("| {state} | {:.0} MB | {percent:.2} % |", usage::resident(pid)? / 1e6))
}

async fn connect(
    gateway: &Gateway,
    workers: usize,
    kind: Worker,
) -> Result<(Vec<Channel>, JoinSet<Result<()>>)> {
    let endpoint = Channel::from_shared(format!("http://127.0.0.1:{}", gateway.grpc))?;
    let mut channels = Vec::new();
    for _ in 0..CONNECTIONS {
        channels.push(endpoint.connect().await?);
    }
    let worker =
        |n: usize| wait(channels[n % CONNECTIONS].clone(), kind, format!("type-{}", n % JOB_TYPES));
    let waiting = (0..workers).map(worker).collect();
    Ok((channels, waiting))
}

/// An idle worker. Returns only if its call ends.
async fn wait(channel: Channel, kind: Worker, r#type: String) -> Result<()> {
    let mut client = GatewayClient::new(channel);
    let worker = "bench".to_owned();
    let timeout = 60_000;
    match kind {
        Worker::Polls => {
            let request = pb::ActivateJobsRequest {
                r#type,
                worker,
                timeout,
                max_jobs_to_activate: 32,
                request_timeout: 600_000,
                ..Default::default()
            };
            client.activate_jobs(request).await?.into_inner().message().await?;
        }
        Worker::Streams => {
            let request =
                pb::StreamActivatedJobsRequest { r#type, worker, timeout, ..Default::default() };
            client.stream_activated_jobs(request).await?.into_inner().message().await?;
        }
    }
    Ok(())
}
