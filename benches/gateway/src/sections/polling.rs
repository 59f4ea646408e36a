//! What polling costs the brokers of a cluster, how soon a job is found, and a backlog's memory.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use beegate_proto::gateway as pb;
use pb::gateway_client::GatewayClient;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::transport::Channel;
use xtask::gateway::{Backend, Gateway};
use xtask::load::{Cluster, usage};

use crate::plain_gateway::PlainGateway;
use crate::run::{Run, median, rounded};

pub const HEADER: &str = "\
| partitions, brokers | load | figure | lower bound | beegate | plain gateway (model) |
|---|---|---|---:|---:|---:|";

/// Partitions and brokers.
const SIZES: [(u16, u16); 3] = [(3, 3), (30, 10), (120, 10)];
const LOADS: [Load; 4] = [
    Load { name: "20 pollers, idle", pollers: 20, jobs_per_second: 0 },
    Load { name: "20 pollers, 1 job a second", pollers: 20, jobs_per_second: 1 },
    Load { name: "1 poller, 1 job a second", pollers: 1, jobs_per_second: 1 },
    Load { name: "1 poller, 20 jobs a second", pollers: 1, jobs_per_second: 20 },
];
/// The mix: each job type has one poller at each gateway.
const MIX_TYPES: usize = 30;
const MIX_GATEWAYS: u32 = 3;
const MIX_JOBS_PER_SECOND: usize = 20;
const SECONDS: usize = 40;
/// The Java client's defaults. The wait is also the gateway's probe interval.
const MAX_JOBS: usize = 32;
const WAIT_SECONDS: f64 = 10.0;
const JOB_BYTES: usize = 11_000;
const PATIENCE: Duration = Duration::from_secs(90);

#[derive(Clone, Copy)]
struct Load {
    name: &'static str,
    pollers: u32,
    jobs_per_second: usize,
}

#[derive(Clone)]
enum Front {
    Beegate { channel: Channel, internal_port: u16 },
    Plain(Arc<PlainGateway>),
}

/// One job type behind one kind of gateway.
#[derive(Clone)]
struct Queue {
    cluster: Arc<Cluster>,
    fronts: Vec<Front>,
    job_type: String,
    wait: Duration,
}

/// The key of each job, and when its poll ended.
type PickUps = mpsc::UnboundedSender<Result<(i64, Instant)>>;

pub fn rows(run: &Run) -> Result<Vec<String>> {
    let (logs, mut rows) = (TempDir::new()?, Vec::new());
    for (partitions, brokers) in SIZES {
        let runtime = tokio::runtime::Runtime::new()?;
        let cluster =
            runtime.block_on(Cluster::start(brokers, partitions, run.seconds(0.05), JOB_BYTES))?;
        let contacts = cluster.contact_points();
        let settings = ["threads.data=16"];
        let log = logs.path().join("gateway.log");
        let gateway = Gateway::start(&run.binary, Backend::Cluster(&contacts), &settings, log)?;
        let start = |number| {
            let log = logs.path().join(format!("mix-{number}.log"));
            Gateway::start(&run.binary, Backend::Cluster(&contacts), &[], log)
        };
        let fleet = (0..MIX_GATEWAYS).map(start).collect::<Result<Vec<_>>>()?;
        let mut lines = runtime.block_on(compare_mix(run, &cluster, &fleet))?;
        for member in fleet {
            member.stop()?;
        }
        lines.extend(runtime.block_on(compare(run, &cluster, brokers, &gateway))?);
        runtime.block_on(drain_backlog(run, &cluster, &gateway))?;
        let peak = usage::peak(gateway.pid())? / f64::from(1 << 20);
        lines.push(format!("1,000 pollers, backlog | peak memory, MiB | | {peak:.0} |"));
        gateway.stop()?;
        let mut size = format!(" {partitions}, {brokers}");
        rows.extend(lines.iter().map(|line| format!("|{} | {line} |", std::mem::take(&mut size))));
    }
    Ok(rows)
}

async fn connect(gateway: &Gateway) -> Result<Front> {
    let endpoint = Channel::from_shared(format!("http://127.0.0.1:{}", gateway.grpc))?;
    Ok(Front::Beegate { channel: endpoint.connect().await?, internal_port: gateway.internal })
}

/// Runs all loads at once, each with a job type for beegate and one for the model.
async fn compare(
    run: &Run,
    cluster: &Arc<Cluster>,
    brokers: u16,
    gateway: &Gateway,
) -> Result<Vec<String>> {
    let mut running = Vec::new();
    for load in LOADS {
        let start = |front, side: &str| {
            let (job_type, wait) = (format!("{side}: {}", load.name), run.seconds(WAIT_SECONDS));
            let queue = Queue { cluster: Arc::clone(cluster), fronts: vec![front], job_type, wait };
            let jobs = run.count(load.jobs_per_second * SECONDS);
            tokio::spawn(queue.measure(load.pollers, jobs, run.seconds(SECONDS as f64)))
        };
        let plain = start(Front::Plain(PlainGateway::start()), "plain");
        running.push((load, start(connect(gateway).await?, "beegate"), plain));
    }
    let cells = |values: [f64; 3]| values.map(rounded).join(" | ");
    let mut lines = Vec::new();
    for (Load { name, jobs_per_second, .. }, ours, plain) in running {
        let ((ours, our_trips), (plain, plain_trips)) = (ours.await??, plain.await??);
        if jobs_per_second == 0 {
            let probes = f64::from(cluster.partitions) / WAIT_SECONDS;
            lines.push(format!("{name} | activations a second | {}", cells([probes, ours, plain])));
            continue;
        }
        let led = f64::from(cluster.partitions / brokers);
        lines.push(format!("{name} | activations per job | {}", cells([led, ours, plain])));
        let trips = cells([1.0, median(&our_trips), median(&plain_trips)]);
        lines.push(format!("| round trips until pick-up | {trips}"));
    }
    Ok(lines)
}

/// Runs the mix with and without jobs, before beegate and before the model.
async fn compare_mix(run: &Run, cluster: &Arc<Cluster>, fleet: &[Gateway]) -> Result<Vec<String>> {
    let mut fronts = Vec::new();
    for gateway in fleet {
        fronts.push(connect(gateway).await?);
    }
    let ours = || fronts.clone();
    let plain = || fleet.iter().map(|_| Front::Plain(PlainGateway::start())).collect();
    let (our_idle, plain_idle, our_busy, plain_busy) = tokio::try_join!(
        mix(run, cluster, "beegate", ours, 0),
        mix(run, cluster, "plain", plain, 0),
        mix(run, cluster, "beegate", ours, MIX_JOBS_PER_SECOND),
        mix(run, cluster, "plain", plain, MIX_JOBS_PER_SECOND),
    )?;
    let line =
        |name: &str, ours, plain| format!("{name} | | {} | {}", rounded(ours), rounded(plain));
    let busy = format!("the mix, {MIX_JOBS_PER_SECOND} jobs a second | activations per job");
    Ok(vec![
        line("the mix, idle | activations a second", our_idle.0, plain_idle.0),
        line(&busy, our_busy.0, plain_busy.0),
        line("| round trips until pick-up", median(&our_busy.1), median(&plain_busy.1)),
    ])
}

/// Like [`Queue::measure`] for all types of the mix. The nth has 1/n of the jobs of the first.
async fn mix(
    run: &Run,
    cluster: &Arc<Cluster>,
    side: &str,
    fronts: impl Fn() -> Vec<Front>,
    jobs_per_second: usize,
) -> Result<(f64, Vec<f64>)> {
    let weights: f64 = (1..=MIX_TYPES).map(|rank| 1.0 / rank as f64).sum();
    let (wait, time) = (run.seconds(WAIT_SECONDS), run.seconds(SECONDS as f64));
    let mut running = JoinSet::new();
    for rank in 1..=MIX_TYPES {
        let jobs = ((jobs_per_second * SECONDS) as f64 / weights / rank as f64).round() as usize;
        let job_type = format!("{side}: type {rank} of {jobs_per_second} a second");
        let queue = Queue { cluster: Arc::clone(cluster), fronts: fronts(), job_type, wait };
        running.spawn(queue.measure(MIX_GATEWAYS, run.count(jobs), time));
        sleep(wait / MIX_GATEWAYS / MIX_TYPES as u32).await;
    }
    let (mut activations, mut all_trips) = (0.0, Vec::new());
    for measured in running.join_all().await {
        let (each, trips) = measured?;
        activations += each * trips.len().max(1) as f64;
        all_trips.extend(trips);
    }
    Ok((activations / all_trips.len().max(1) as f64, all_trips))
}

/// Lets 1,000 pollers on 100 connections take a full batch each.
async fn drain_backlog(run: &Run, cluster: &Arc<Cluster>, gateway: &Gateway) -> Result<()> {
    let (job_type, wait) = ("backlog", run.seconds(WAIT_SECONDS));
    let jobs = run.count(1_000) * MAX_JOBS;
    for partition in (1..=cluster.partitions).cycle().take(jobs) {
        cluster.create(job_type, partition);
    }
    let ((report, mut pick_ups), mut pollers) = (mpsc::unbounded_channel(), JoinSet::new());
    for _ in 0..run.count(100) {
        let fronts = vec![connect(gateway).await?];
        let queue = Queue { cluster: Arc::clone(cluster), fronts, job_type: job_type.into(), wait };
        for _ in 0..10 {
            pollers.spawn(queue.clone().work(0, report.clone()));
        }
    }
    for left in (1..=jobs).rev() {
        let next = timeout(PATIENCE, pick_ups.recv()).await;
        next.with_context(|| format!("{left} jobs are lost"))?.context("no poller is left")??;
    }
    Ok(())
}

impl Queue {
    /// The activations per job, or per second if there is none, and each job's round trips.
    async fn measure(self, pollers: u32, jobs: usize, time: Duration) -> Result<(f64, Vec<f64>)> {
        let ((report, mut pick_ups), mut running) = (mpsc::unbounded_channel(), JoinSet::new());
        for poller in 0..pollers as usize {
            running.spawn(self.clone().work(poller % self.fronts.len(), report.clone()));
            sleep(self.wait / pollers).await;
        }
        let (began, before) = (Instant::now(), self.cluster.activations(&self.job_type));
        let mut created = HashMap::new();
        for number in 0..jobs {
            sleep_until(began + time.mul_f64(number as f64 / jobs as f64)).await;
            let now = Instant::now();
            created.insert(self.create(number)?, now);
        }
        sleep_until(began + time).await;
        let activations = (self.cluster.activations(&self.job_type) - before) as f64;
        let mut trips = Vec::new();
        while !created.is_empty() || !pick_ups.is_empty() {
            let (key, at) =
                timeout(PATIENCE, pick_ups.recv()).await?.context("no poller is left")??;
            let waited = at - created.remove(&key).context("a job came twice")?;
            trips.push(waited.div_duration_f64(self.cluster.round_trip));
        }
        Ok((activations / if jobs == 0 { time.as_secs_f64() } else { jobs as f64 }, trips))
    }

    /// Creates and announces a job on a pseudo-random partition.
    fn create(&self, number: usize) -> Result<i64> {
        let load = self.job_type.split_once(':').map(|(_side, load)| load);
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((load, number));
        let partition = 1 + (hash % u64::from(self.cluster.partitions)) as u16;
        let key = self.cluster.create(&self.job_type, partition);
        for front in &self.fronts {
            match front {
                Front::Beegate { internal_port, .. } => {
                    self.cluster.announce(&self.job_type, partition, *internal_port)?
                }
                Front::Plain(gateway) => gateway.notifications.notify_one(),
            }
        }
        Ok(key)
    }

    /// Polls until nobody listens. Like a real worker, it polls again if the gateway sheds load.
    async fn work(self, front: usize, report: PickUps) -> Result<()> {
        let is_overload = |status: &tonic::Status| status.code() == tonic::Code::ResourceExhausted;
        loop {
            match self.poll(&self.fronts[front]).await {
                Ok(keys) => {
                    keys.into_iter().try_for_each(|key| report.send(Ok((key, Instant::now()))))?
                }
                Err(error) if error.downcast_ref().is_some_and(is_overload) => {}
                Err(error) => return Ok(report.send(Err(error))?),
            }
        }
    }

    async fn poll(&self, front: &Front) -> Result<Vec<i64>> {
        let channel = match front {
            Front::Beegate { channel, .. } => channel.clone(),
            Front::Plain(gateway) => {
                return Ok(gateway.poll(&self.cluster, &self.job_type, MAX_JOBS, self.wait).await);
            }
        };
        let request = pb::ActivateJobsRequest {
            r#type: self.job_type.clone(),
            worker: "bench".to_owned(),
            timeout: 300_000,
            max_jobs_to_activate: MAX_JOBS as i32,
            request_timeout: self.wait.as_millis().try_into()?,
            ..Default::default()
        };
        let mut response = GatewayClient::new(channel).activate_jobs(request).await?.into_inner();
        let mut keys = Vec::new();
        while let Some(batch) = response.message().await? {
            keys.extend(batch.jobs.iter().map(|job| job.key));
        }
        Ok(keys)
    }
}
