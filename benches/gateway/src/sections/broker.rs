//! The embedded broker: whole instances, backlogs, the memory of waiting ones, and long loops.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use beegate_proto::gateway as pb;
use pb::gateway_client::GatewayClient;
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tonic::transport::Channel;
use xtask::cache;
use xtask::gateway::{Backend, Gateway};
use xtask::load::{Call, Load, Rig, Setup, usage};

use super::cost::row;
use crate::go_client::GoClient;
use crate::run::{Run, rounded};

const IN_FLIGHT: usize = 64;
/// The default of the official clients.
const JOBS_PER_POLL: usize = 32;
pub const TIMEOUT: Duration = Duration::from_secs(120);

type Client = GatewayClient<Channel>;

/// What creates instances and completes their jobs.
#[derive(Clone, Copy)]
pub enum Generator<'a> {
    /// A tonic client on one thread.
    Own,
    Go(&'a GoClient),
}

/// Instances of three tasks from creation to result: in memory, with a data directory, and with
/// the official Go client.
pub fn instances(run: &Run) -> Result<Vec<String>> {
    enum Side<'a> {
        PlainCreation,
        InMemory(Generator<'a>),
        Persistent,
    }
    let go_client = GoClient::build()?;
    let rig = Rig::start(&run.binary, Setup::default())?;
    let mut sides = [
        Side::PlainCreation,
        Side::InMemory(Generator::Go(&go_client)),
        Side::InMemory(Generator::Own),
        Side::Persistent,
    ];
    let [creation, go, own, persistent] = run.alternate(3, &mut sides, |side| match *side {
        Side::PlainCreation => {
            let mut clients = rig.clients(Load::full(Call::Create))?;
            clients.run_for(run.seconds(0.3))?;
            clients.cost(None, run.seconds(1.0))
        }
        Side::InMemory(generator) => instance_cost(run, generator, false),
        Side::Persistent => instance_cost(run, Generator::Own, true),
    })?;
    rig.stop()?;
    let name = "instance of three tasks on the embedded broker, to a plain gRPC creation";
    Ok(vec![
        row(name, &own, &creation),
        row("the same with `--data`, to in memory", &persistent, &own),
        row("instance with the official Go client, to a plain gRPC creation", &go, &creation),
        row("the same, to the benchmark's client", &go, &own),
    ])
}

/// The CPU time per instance in µs, on a new broker.
pub fn instance_cost(run: &Run, generator: Generator, persistent: bool) -> Result<f64> {
    let broker = Broker::start(run, persistent)?;
    let count = run.count(20_000);
    let pid = broker.gateway.pid();
    // The broker also has short-lived threads, which only the coarse clock includes.
    let before = usage::coarse_cpu_time(pid)?;
    match generator {
        Generator::Own => broker.runtime.block_on(run_instances(&broker.client, count))?,
        Generator::Go(client) => client.run(broker.gateway.grpc, count, IN_FLIGHT)?,
    }
    broker.settle(run)?;
    let used = usage::coarse_cpu_time(pid)? - before;
    broker.stop()?;
    Ok(used.as_secs_f64() * 1e6 / count as f64)
}

/// A backlog that a worker drains through a stream, beside one that it drains by polls.
pub fn backlog(run: &Run) -> Result<Vec<String>> {
    let [stream, polls] = run.alternate(3, &mut [true, false], |&mut streams| {
        let broker = Broker::start(run, false)?;
        let jobs = run.count(30_000);
        broker.start_instances(jobs)?;
        broker.settle(run)?;
        // Only this gateway counts, and not the broker's process.
        let contact = [format!("127.0.0.1:{}", broker.gateway.internal)];
        let log = broker.folder.path().join("gateway.log");
        let gateway = Gateway::start(&run.binary, Backend::Cluster(&contact), &[], log)?;
        let cpu = usage::CpuTimer::start(&[gateway.pid()])?;
        let drain = async {
            let client = Client::connect(format!("http://127.0.0.1:{}", gateway.grpc)).await?;
            if streams { work(client, jobs).await } else { poll(client, jobs).await }
        };
        // A runtime of its own closes the connection when it is dropped.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async { tokio::time::timeout(TIMEOUT, drain).await })??;
        let used = cpu.elapsed()?;
        drop(runtime);
        gateway.stop()?;
        broker.stop()?;
        Ok(used.as_secs_f64() * 1e6 / jobs as f64)
    })?;
    Ok(vec![row("job from a backlog and its completion, by a stream, to polls", &stream, &polls)])
}

/// The resident memory that each instance adds while it waits at its first task.
pub fn memory(run: &Run) -> Result<Vec<String>> {
    let broker = Broker::start(run, false)?;
    let count = run.count(100_000);
    let before = usage::resident(broker.gateway.pid())?;
    broker.start_instances(count)?;
    broker.settle(run)?;
    let each = (usage::resident(broker.gateway.pid())? - before) / count as f64 / 1e3;
    broker.stop()?;
    let name = "memory of a waiting instance with 1 KB of variables";
    Ok(vec![format!("| {name} | {} KB | | |", rounded(each))])
}

/// One instance that counts in a loop, each time on a new broker.
pub fn long_loop(run: &Run) -> Result<Vec<String>> {
    let mut sides = [run.count(100_000), run.count(10_000)];
    let [long, short] = run.alternate(3, &mut sides, |&mut turns| {
        let broker = Broker::start(run, false)?;
        let cpu = usage::CpuTimer::start(&[broker.gateway.pid()])?;
        let request = creation("loop", format!(r#"{{"i":0,"turns":{turns}}}"#));
        let variables = broker.runtime.block_on(result(broker.client.clone(), request))?;
        ensure!(variables["i"] == turns, "the loop ended early: {variables}");
        broker.settle(run)?;
        let used = cpu.elapsed()?;
        broker.stop()?;
        Ok(used.as_secs_f64() * 1e6)
    })?;
    Ok(vec![row("loop of 100,000 turns, to one of 10,000", &long, &short)])
}

/// A gateway with its embedded broker and the deployed processes, and one connection to it.
pub struct Broker {
    pub gateway: Gateway,
    pub client: Client,
    pub runtime: Runtime,
    pub folder: TempDir,
}

impl Broker {
    pub fn start(run: &Run, persistent: bool) -> Result<Self> {
        Self::with_config(run, persistent, "")
    }

    /// Starts one with this configuration file.
    pub fn with_config(run: &Run, persistent: bool, config: &str) -> Result<Self> {
        // Not in the system's temporary directory, which may be in memory.
        let folder = TempDir::new_in(cache()?)?;
        let setting = format!("broker.data={}", folder.path().join("data").display());
        let file = folder.path().join("config.toml");
        std::fs::write(&file, config)?;
        let file = format!("--config={}", file.display());
        let settings: &[&str] = if persistent { &[&file, &setting] } else { &[&file] };
        let log = folder.path().join("beegate.log");
        let gateway = Gateway::start(&run.binary, Backend::Embedded, settings, log)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let client = runtime.block_on(deploy(gateway.grpc))?;
        let broker = Self { gateway, client, runtime, folder };
        broker.settle(run)?;
        Ok(broker)
    }

    /// Starts instances that wait at the first of their three tasks.
    pub fn start_instances(&self, count: usize) -> Result<()> {
        self.runtime.block_on(repeat(&self.client, count, |mut client| async move {
            let created = client.create_process_instance(three_tasks()).await?.into_inner();
            ensure!(created.process_instance_key > 0, "no key in {created:?}");
            Ok(())
        }))
    }

    /// Waits until the broker is idle, so that work it has deferred counts, too.
    pub fn settle(&self, run: &Run) -> Result<()> {
        let pid = self.gateway.pid();
        let period = run.seconds(0.5);
        let idle = || {
            let cpu = usage::CpuTimer::start(&[pid])?;
            std::thread::sleep(period);
            Ok(cpu.elapsed()? < Duration::from_millis(10))
        };
        xtask::until("the broker is idle", TIMEOUT, idle).map(drop)
    }

    pub fn stop(self) -> Result<()> {
        // The gateway would wait for the open connection.
        drop((self.client, self.runtime));
        self.gateway.stop().map(drop)
    }
}

async fn deploy(port: u16) -> Result<Client> {
    let mut client = Client::connect(format!("http://127.0.0.1:{port}")).await?;
    let content = include_bytes!("processes.bpmn")[..].into();
    let resources = vec![pb::Resource { name: "processes.bpmn".to_owned(), content }];
    client.deploy_resource(pb::DeployResourceRequest { resources, ..Default::default() }).await?;
    Ok(client)
}

fn creation(process: &str, variables: String) -> pb::CreateProcessInstanceRequest {
    let bpmn_process_id = process.to_owned();
    pb::CreateProcessInstanceRequest {
        bpmn_process_id,
        version: -1,
        variables,
        ..Default::default()
    }
}

fn three_tasks() -> pb::CreateProcessInstanceRequest {
    creation("three-tasks", format!(r#"{{"text":"{}"}}"#, "x".repeat(1000)))
}

/// Runs `count` instances to their end, and completes their jobs.
async fn run_instances(client: &Client, count: usize) -> Result<()> {
    let instances = repeat(client, count, |client| async move {
        let variables = result(client, three_tasks()).await?;
        ensure!(variables["done"] == true, "no job was completed: {variables}");
        Ok(())
    });
    tokio::select! {
        ended = instances => ended,
        ended = work(client.clone(), usize::MAX) => bail!("the worker stopped: {ended:?}"),
    }
}

/// Runs an instance to its end and returns its variables.
async fn result(
    mut client: Client,
    request: pb::CreateProcessInstanceRequest,
) -> Result<serde_json::Value> {
    let request = pb::CreateProcessInstanceWithResultRequest {
        request: Some(request),
        request_timeout: TIMEOUT.as_millis().try_into()?,
        ..Default::default()
    };
    let response = client.create_process_instance_with_result(request).await?.into_inner();
    Ok(serde_json::from_str(&response.variables)?)
}

/// Makes `count` calls, with [`IN_FLIGHT`] at a time.
async fn repeat<F>(client: &Client, count: usize, call: fn(Client) -> F) -> Result<()>
where
    F: Future<Output = Result<()>> + Send + 'static,
{
    let started = Arc::new(AtomicUsize::new(0));
    let caller = |_| {
        let client = client.clone();
        let started = Arc::clone(&started);
        async move {
            while started.fetch_add(1, Ordering::Relaxed) < count {
                call(client.clone()).await?;
            }
            Ok(())
        }
    };
    (0..IN_FLIGHT).map(caller).collect::<JoinSet<_>>().join_all().await.into_iter().collect()
}

/// Completes `count` jobs of a stream.
async fn work(mut client: Client, count: usize) -> Result<()> {
    let request = pb::StreamActivatedJobsRequest {
        r#type: "step".to_owned(),
        worker: "bench".to_owned(),
        timeout: 60_000,
        ..Default::default()
    };
    let mut jobs = client.stream_activated_jobs(request).await?.into_inner();
    let mut completions = JoinSet::new();
    let mut completed = 0;
    while completed < count {
        tokio::select! {
            job = jobs.message() => {
                let job = job?.context("the job stream ended")?;
                completions.spawn(complete(client.clone(), job.key));
            }
            Some(completion) = completions.join_next() => {
                completion??;
                completed += 1;
            }
        }
    }
    Ok(())
}

/// Completes `count` jobs, and polls whenever at most one poll's jobs are in progress.
async fn poll(mut client: Client, count: usize) -> Result<()> {
    let request = pb::ActivateJobsRequest {
        r#type: "step".to_owned(),
        worker: "bench".to_owned(),
        timeout: 60_000,
        max_jobs_to_activate: JOBS_PER_POLL.try_into()?,
        ..Default::default()
    };
    let mut completions = JoinSet::new();
    for _ in 0..count {
        while completions.len() <= JOBS_PER_POLL {
            let mut responses = client.activate_jobs(request.clone()).await?.into_inner();
            while let Some(response) = responses.message().await? {
                for job in response.jobs {
                    completions.spawn(complete(client.clone(), job.key));
                }
            }
        }
        completions.join_next().await.context("no job is in progress")???;
    }
    Ok(())
}

async fn complete(mut client: Client, job_key: i64) -> Result<()> {
    let variables = r#"{"done":true}"#.to_owned();
    client
        .complete_job(pb::CompleteJobRequest { job_key, variables, ..Default::default() })
        .await?;
    Ok(())
}
