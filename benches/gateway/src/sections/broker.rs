//! The embedded broker: whole instances, the memory of waiting ones, and long loops.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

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

use super::goal::row;
use crate::run::{Run, rounded};

const IN_FLIGHT: usize = 64;
const TIMEOUT: Duration = Duration::from_secs(120);

type Client = GatewayClient<Channel>;

/// Instances of three tasks from creation to result, in memory and with a data directory.
pub fn instances(run: &Run) -> Result<Vec<String>> {
    enum Side {
        PlainCreation,
        Instance { persistent: bool },
    }
    let rig = Rig::start(&run.binary, Setup::default())?;
    let mut sides = [
        Side::PlainCreation,
        Side::Instance { persistent: false },
        Side::Instance { persistent: true },
    ];
    let [creation, in_memory, persistent] = run.alternate(3, &mut sides, |side| match *side {
        Side::PlainCreation => {
            let mut clients = rig.clients(Load::full(Call::Create))?;
            clients.run_for(run.seconds(0.3))?;
            clients.cost(None, run.seconds(1.0))
        }
        Side::Instance { persistent } => instance_cost(run, persistent),
    })?;
    rig.stop()?;
    Ok(vec![
        row(
            "instance of three tasks on the embedded broker, to a plain gRPC creation",
            &in_memory,
            &creation,
            12.0,
        ),
        row("the same with `--data`, to in memory", &persistent, &in_memory, 1.25),
    ])
}

/// The CPU time per instance in µs, on a new broker.
fn instance_cost(run: &Run, persistent: bool) -> Result<f64> {
    let (broker, count) = (Broker::start(run, persistent)?, run.count(20_000));
    let pid = broker.gateway.pid();
    let before = broker.runtime.block_on(async {
        let instances = async {
            wait_for_worker(&broker.client).await?;
            // The broker also has short-lived threads, which only the coarse clock includes.
            let before = usage::coarse_cpu_time(pid)?;
            repeat(&broker.client, count, |client| async move {
                let variables = result(client, three_tasks(), TIMEOUT).await?;
                ensure!(variables["done"] == true, "no job was completed: {variables}");
                Ok(())
            })
            .await?;
            anyhow::Ok(before)
        };
        tokio::select! {
            before = instances => before,
            ended = work(broker.client.clone()) => bail!("the worker stopped: {ended:?}"),
        }
    })?;
    broker.settle(run)?;
    let used = usage::coarse_cpu_time(pid)? - before;
    broker.stop()?;
    Ok(used.as_secs_f64() * 1e6 / count as f64)
}

/// The resident memory that each instance adds while it waits at its first task.
pub fn memory(run: &Run) -> Result<Vec<String>> {
    const GOAL_KB: f64 = 3.0;
    let (broker, count) = (Broker::start(run, false)?, run.count(100_000));
    let before = usage::resident(broker.gateway.pid())?;
    broker.runtime.block_on(repeat(&broker.client, count, |mut client| async move {
        let created = client.create_process_instance(three_tasks()).await?.into_inner();
        ensure!(created.process_instance_key > 0, "no key in {created:?}");
        Ok(())
    }))?;
    broker.settle(run)?;
    let each = (usage::resident(broker.gateway.pid())? - before) / count as f64 / 1e3;
    broker.stop()?;
    let (size, met) = (rounded(each), if each <= GOAL_KB { "yes" } else { "no" });
    let name = "memory of a waiting instance with 1 KB of variables";
    Ok(vec![format!("| {name} | {size} KB | | | {GOAL_KB} KB | {met} |")])
}

/// One instance that counts in a loop, each time on a new broker.
pub fn long_loop(run: &Run) -> Result<Vec<String>> {
    let mut sides = [run.count(100_000), run.count(10_000)];
    let [long, short] = run.alternate(3, &mut sides, |&mut turns| {
        let broker = Broker::start(run, false)?;
        let cpu = usage::CpuTimer::start(&[broker.gateway.pid()])?;
        let request = creation("loop", format!(r#"{{"i":0,"turns":{turns}}}"#));
        let variables = broker.runtime.block_on(result(broker.client.clone(), request, TIMEOUT))?;
        ensure!(variables["i"] == turns, "the loop ended early: {variables}");
        broker.settle(run)?;
        let used = cpu.elapsed()?;
        broker.stop()?;
        Ok(used.as_secs_f64() * 1e6)
    })?;
    Ok(vec![row("loop of 100,000 turns, to one of 10,000", &long, &short, 10.0)])
}

/// A gateway with its embedded broker and the deployed processes, and one connection to it.
struct Broker {
    gateway: Gateway,
    client: Client,
    runtime: Runtime,
    _folder: TempDir,
}

impl Broker {
    fn start(run: &Run, persistent: bool) -> Result<Self> {
        // Not in the system's temporary directory, which may be in memory.
        let folder = TempDir::new_in(cache()?)?;
        let setting = format!("broker.data={}", folder.path().join("data").display());
        let settings: &[&str] = if persistent { &[&setting] } else { &[] };
        let log = folder.path().join("beegate.log");
        let gateway = Gateway::start(&run.binary, Backend::Embedded, settings, log)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let client = runtime.block_on(deploy(gateway.grpc))?;
        let broker = Self { gateway, client, runtime, _folder: folder };
        broker.settle(run)?;
        Ok(broker)
    }

    /// Waits until the broker is idle, so that work it has deferred counts, too.
    fn settle(&self, run: &Run) -> Result<()> {
        let (pid, period) = (self.gateway.pid(), run.seconds(0.5));
        let idle = || {
            let cpu = usage::CpuTimer::start(&[pid])?;
            std::thread::sleep(period);
            Ok(cpu.elapsed()? < Duration::from_millis(10))
        };
        xtask::until("the broker is idle", TIMEOUT, idle).map(drop)
    }

    fn stop(self) -> Result<()> {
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

/// Runs an instance to its end and returns its variables.
async fn result(
    mut client: Client,
    request: pb::CreateProcessInstanceRequest,
    timeout: Duration,
) -> Result<serde_json::Value> {
    let request = pb::CreateProcessInstanceWithResultRequest {
        request: Some(request),
        request_timeout: timeout.as_millis().try_into()?,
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
        let (client, started) = (client.clone(), Arc::clone(&started));
        async move {
            while started.fetch_add(1, Ordering::Relaxed) < count {
                call(client.clone()).await?;
            }
            Ok(())
        }
    };
    (0..IN_FLIGHT).map(caller).collect::<JoinSet<_>>().join_all().await.into_iter().collect()
}

/// Completes the jobs of a stream. Returns only if something fails.
async fn work(mut client: Client) -> Result<()> {
    let request = pb::StreamActivatedJobsRequest {
        r#type: "step".to_owned(),
        worker: "bench".to_owned(),
        timeout: 60_000,
        ..Default::default()
    };
    let mut jobs = client.stream_activated_jobs(request).await?.into_inner();
    let mut completions = JoinSet::new();
    loop {
        tokio::select! {
            job = jobs.message() => {
                let job_key = job?.context("the job stream ended")?.key;
                let variables = r#"{"done":true}"#.to_owned();
                let request = pb::CompleteJobRequest { job_key, variables, ..Default::default() };
                let mut client = client.clone();
                completions.spawn(async move { client.complete_job(request).await });
            }
            Some(completed) = completions.join_next() => drop(completed??),
        }
    }
}

/// A job is pushed only if its stream is already registered, so the first instances may time out.
async fn wait_for_worker(client: &Client) -> Result<()> {
    let began = Instant::now();
    loop {
        match result(client.clone(), three_tasks(), Duration::from_millis(500)).await {
            Err(_) if began.elapsed() < TIMEOUT => {}
            ended => return ended.map(drop),
        }
    }
}
