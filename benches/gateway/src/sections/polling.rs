//! What polling costs the brokers of a cluster, how soon a job is found, and a backlog's memory.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use beegate_proto::gateway as pb;
use pb::gateway_client::GatewayClient;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use xtask::gateway::{Backend, Gateway};
use xtask::load::{Cluster, Security, usage};

use crate::plain_gateway::PlainGateway;
use crate::run::{Run, median, rounded};

pub const HEADER: &str = "\
| partitions, brokers | load | figure | lower bound | beegate | plain gateway (model) |
|---|---|---|---:|---:|---:|";

pub const COST_PER_JOB: &str = "activations per job";
pub const COST_PER_SECOND: &str = "activations a second";
pub const PICK_UP: &str = "round trips until pick-up";
pub const ROUND_TRIP_SECONDS: f64 = 0.05;

/// Partitions and brokers.
const SIZES: [(u16, u16); 3] = [(3, 3), (30, 10), (120, 10)];
const IDLE: Load =
    Load { name: "20 pollers, idle", pollers: 20, jobs_per_second: 0, pause_seconds: 0.0 };
const LOADS: [Load; 5] = [
    IDLE,
    Load { name: "20 pollers, 1 job a second", pollers: 20, jobs_per_second: 1, ..IDLE },
    Load { name: "1 poller, 1 job a second", pollers: 1, jobs_per_second: 1, ..IDLE },
    Load { name: "1 poller, 20 jobs a second", pollers: 1, jobs_per_second: 20, ..IDLE },
    Load {
        name: "1 poller that pauses, 10 jobs a second",
        pollers: 1,
        jobs_per_second: 10,
        pause_seconds: 1.0,
    },
];
/// Callers with different tokens share no queue.
const OWN_TOKENS: Load = Load {
    name: "20 pollers with own tokens, 100 jobs a second",
    pollers: 20,
    jobs_per_second: 100,
    ..IDLE
};
/// The mix: each job type has one poller at each gateway.
const MIX_TYPES: usize = 30;
const MIX_GATEWAYS: u32 = 3;
const MIX_JOBS_PER_SECOND: usize = 20;
/// At this rate, every poll of the model always has a request in flight.
const SATURATING_JOBS_PER_SECOND: usize = 1_000;
/// How long light loads are measured, and busy ones, which have enough jobs sooner.
const SECONDS: usize = 40;
const BUSY_SECONDS: usize = 15;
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
    /// The pause after a poll with jobs. Java's worker polls again only when a job has ended.
    pause_seconds: f64,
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
    /// How long a poller pauses after it has got jobs.
    pause: Duration,
    /// The `authorization` header of each poller, if the gateway requires one.
    tokens: Vec<AsciiMetadataValue>,
}

/// What a load has cost, and how soon its jobs were found.
struct Measured {
    /// Per job, or per second if there is none.
    activations: f64,
    /// The round trips until each job's pick-up.
    trips: Vec<f64>,
}

/// Stub brokers, and the gateways in front of them.
struct Stage<'a> {
    run: &'a Run,
    cluster: Arc<Cluster>,
    brokers: u16,
    single: Gateway,
    /// The gateways of the mix.
    fleet: Vec<Gateway>,
    with_tokens: Gateway,
}

/// The key of a job, and when its poll ended.
type PickUp = Result<(i64, Instant)>;

pub fn rows(run: &Run) -> Result<Vec<String>> {
    let (logs, security, mut rows) = (TempDir::new()?, Security::new()?, Vec::new());
    for (partitions, brokers) in SIZES {
        let runtime = tokio::runtime::Runtime::new()?;
        let round_trip = run.seconds(ROUND_TRIP_SECONDS);
        let cluster =
            runtime.block_on(Cluster::start(brokers, partitions, round_trip, JOB_BYTES))?;
        let contacts = cluster.contact_points();
        let start = |name: &str, settings: &[&str]| {
            let log = logs.path().join(format!("{name}.log"));
            Gateway::start(&run.binary, Backend::Cluster(&contacts), settings, log)
        };
        let fleet = (0..MIX_GATEWAYS).map(|number| start(&format!("mix-{number}"), &[]));
        let token_settings = security.token_settings();
        let stage = Stage {
            run,
            cluster,
            brokers,
            single: start("gateway", &["threads.data=16"])?,
            fleet: fleet.collect::<Result<_>>()?,
            with_tokens: start("tokens", &token_settings.each_ref().map(String::as_str))?,
        };
        let mut lines = runtime.block_on(stage.compare_all(&security))?;
        let Stage { cluster, single, fleet, with_tokens, .. } = stage;
        for gateway in fleet.into_iter().chain([with_tokens]) {
            gateway.stop()?;
        }
        runtime.block_on(drain_backlog(run, &cluster, &single))?;
        let peak = usage::peak(single.pid())? / f64::from(1 << 20);
        lines.push(format!("1,000 pollers, backlog | peak memory, MiB | | {peak:.0} |"));
        single.stop()?;
        let mut size = format!(" {partitions}, {brokers}");
        rows.extend(lines.iter().map(|line| format!("|{} | {line} |", std::mem::take(&mut size))));
    }
    Ok(rows)
}

async fn connect(gateway: &Gateway) -> Result<Front> {
    let endpoint = Channel::from_shared(format!("http://127.0.0.1:{}", gateway.grpc))?;
    Ok(Front::Beegate { channel: endpoint.connect().await?, internal_port: gateway.internal })
}

impl Stage<'_> {
    /// Runs all light loads at once, and then the busy ones, whose CPU time would delay them. Each
    /// has its own job types for beegate and for the model.
    async fn compare_all(&self, security: &Security) -> Result<Vec<String>> {
        let light = |index| self.compare(LOADS[index], &self.single, Vec::new(), SECONDS);
        let (idle_mix, light_mix, idle, many_pollers, few_jobs, many_jobs, pauses) = tokio::try_join!(
            self.compare_mix(0, SECONDS),
            self.compare_mix(MIX_JOBS_PER_SECOND, SECONDS),
            light(0),
            light(1),
            light(2),
            light(3),
            light(4),
        )?;
        let token = |pod| Ok(security.authorization_of(&format!("pod-{pod}"))?.parse()?);
        let tokens = (0..OWN_TOKENS.pollers).map(token).collect::<Result<_>>()?;
        let (busy_mix, own_tokens) = tokio::try_join!(
            self.compare_mix(SATURATING_JOBS_PER_SECOND, BUSY_SECONDS),
            self.compare(OWN_TOKENS, &self.with_tokens, tokens, BUSY_SECONDS),
        )?;
        Ok([
            idle_mix,
            light_mix,
            busy_mix,
            idle,
            many_pollers,
            own_tokens,
            few_jobs,
            many_jobs,
            pauses,
        ]
        .concat())
    }

    fn queue(&self, job_type: String, fronts: Vec<Front>) -> Queue {
        let (cluster, wait) = (Arc::clone(&self.cluster), self.run.seconds(WAIT_SECONDS));
        Queue { cluster, fronts, job_type, wait, pause: Duration::ZERO, tokens: Vec::new() }
    }

    /// Runs a load of one job type before a gateway and before the model.
    async fn compare(
        &self,
        Load { name, pollers, jobs_per_second, pause_seconds }: Load,
        gateway: &Gateway,
        tokens: Vec<AsciiMetadataValue>,
        seconds: usize,
    ) -> Result<Vec<String>> {
        let ours = self.queue(format!("beegate: {name}"), vec![connect(gateway).await?]);
        let plain = self.queue(format!("plain: {name}"), vec![Front::Plain(PlainGateway::start())]);
        let (jobs, time) =
            (self.run.count(jobs_per_second * seconds), self.run.seconds(seconds as f64));
        let pause = self.run.seconds(pause_seconds);
        let (ours, plain) = tokio::try_join!(
            Queue { tokens, pause, ..ours }.measure(pollers, jobs, time),
            Queue { pause, ..plain }.measure(pollers, jobs, time),
        )?;
        let partitions = f64::from(self.cluster.partitions);
        let least = partitions / if jobs == 0 { WAIT_SECONDS } else { self.brokers.into() };
        // The bound is for one queue in which a poll is always waiting.
        let least = (name != OWN_TOKENS.name && pause.is_zero()).then_some(least);
        Ok(lines(name, least, &ours, &plain))
    }

    /// Runs the mix before the fleet and before as many models.
    async fn compare_mix(&self, jobs_per_second: usize, seconds: usize) -> Result<Vec<String>> {
        let mut fronts = Vec::new();
        for gateway in &self.fleet {
            fronts.push(connect(gateway).await?);
        }
        let plain = || self.fleet.iter().map(|_| Front::Plain(PlainGateway::start())).collect();
        let (ours, plain) = tokio::try_join!(
            self.mix("beegate", || fronts.clone(), jobs_per_second, seconds),
            self.mix("plain", plain, jobs_per_second, seconds),
        )?;
        let name = match jobs_per_second {
            0 => "the mix, idle".to_owned(),
            _ => format!("the mix, {jobs_per_second} jobs a second"),
        };
        Ok(lines(&name, None, &ours, &plain))
    }

    /// Like [`Queue::measure`] for all types of the mix. The nth has 1/n of the jobs of the first.
    async fn mix(
        &self,
        side: &str,
        fronts: impl Fn() -> Vec<Front>,
        jobs_per_second: usize,
        seconds: usize,
    ) -> Result<Measured> {
        let weights: f64 = (1..=MIX_TYPES).map(|rank| 1.0 / rank as f64).sum();
        let (wait, time) = (self.run.seconds(WAIT_SECONDS), self.run.seconds(seconds as f64));
        let mut running = JoinSet::new();
        for rank in 1..=MIX_TYPES {
            let jobs = ((jobs_per_second * seconds) as f64 / weights / rank as f64).round();
            let job_type = format!("{side}: type {rank} of {jobs_per_second} a second");
            let queue = self.queue(job_type, fronts());
            running.spawn(queue.measure(MIX_GATEWAYS, self.run.count(jobs as usize), time));
            sleep(wait / MIX_GATEWAYS / MIX_TYPES as u32).await;
        }
        let (mut activations, mut trips) = (0.0, Vec::new());
        for measured in running.join_all().await {
            let measured = measured?;
            activations += measured.activations * measured.trips.len().max(1) as f64;
            trips.extend(measured.trips);
        }
        Ok(Measured { activations: activations / trips.len().max(1) as f64, trips })
    }
}

/// A load's lines of the table. `least` is the lower bound of its activations, if it has one.
fn lines(load: &str, least: Option<f64>, ours: &Measured, plain: &Measured) -> Vec<String> {
    let cells = |least: Option<f64>, ours, plain| {
        let least = least.map(|least| format!("{} ", rounded(least))).unwrap_or_default();
        format!("{least}| {} | {}", rounded(ours), rounded(plain))
    };
    let activations = cells(least, ours.activations, plain.activations);
    if ours.trips.is_empty() {
        return vec![format!("{load} | {COST_PER_SECOND} | {activations}")];
    }
    let trips = cells(least.and(Some(1.0)), median(&ours.trips), median(&plain.trips));
    vec![format!("{load} | {COST_PER_JOB} | {activations}"), format!("| {PICK_UP} | {trips}")]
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
        let (cluster, job_type) = (Arc::clone(cluster), job_type.to_owned());
        let queue =
            Queue { cluster, fronts, job_type, wait, pause: Duration::ZERO, tokens: Vec::new() };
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
    /// Measures `jobs` jobs in `time`. Before that, the pollers start one by one while jobs already
    /// flow, so that what a gateway has saved when idle does not count as its steady state.
    async fn measure(self, pollers: u32, jobs: usize, time: Duration) -> Result<Measured> {
        let ((report, mut pick_ups), mut running) = (mpsc::unbounded_channel(), JoinSet::new());
        for poller in 0..pollers {
            let work = self.clone().work(poller as usize, report.clone());
            let delay = self.wait / pollers * poller;
            running.spawn(async move {
                sleep(delay).await;
                work.await
            });
        }
        let early_jobs = (jobs as f64 * self.wait.div_duration_f64(time)) as usize;
        let early = self.create_evenly(jobs..jobs + early_jobs, self.wait).await?;
        let before = self.cluster.activations(&self.job_type);
        let measured = self.create_evenly(0..jobs, time).await?;
        let activations = (self.cluster.activations(&self.job_type) - before) as f64;
        let keys = early.keys().chain(measured.keys()).copied().collect();
        let mut picked_up = self.await_pick_ups(&keys, &mut pick_ups).await?;
        let now = Instant::now();
        let trips = measured.into_iter().map(|(key, created)| {
            let waited = picked_up.remove(&key).unwrap_or(now) - created;
            waited.div_duration_f64(self.cluster.round_trip)
        });
        let activations = activations / if jobs == 0 { time.as_secs_f64() } else { jobs as f64 };
        Ok(Measured { activations, trips: trips.collect() })
    }

    /// When each job was picked up. beegate must deliver all. The model can take minutes for its last
    /// ones, so it gets only a poll's wait. Those left count as picked up then, in its favour.
    async fn await_pick_ups(
        &self,
        jobs: &HashSet<i64>,
        pick_ups: &mut mpsc::UnboundedReceiver<PickUp>,
    ) -> Result<HashMap<i64, Instant>> {
        let is_model = matches!(self.fronts[0], Front::Plain(_));
        let end = Instant::now() + if is_model { self.wait } else { PATIENCE };
        let mut times = HashMap::new();
        while times.len() < jobs.len() || !pick_ups.is_empty() {
            let Ok(next) = timeout_at(end, pick_ups.recv()).await else {
                ensure!(is_model, "{} jobs are lost", jobs.len() - times.len());
                break;
            };
            let (key, at) = next.context("no poller is left")??;
            ensure!(jobs.contains(&key), "job {key} is of another type");
            ensure!(times.insert(key, at).is_none(), "job {key} came twice");
        }
        Ok(times)
    }

    /// Creates these jobs in the course of `time`, and returns each key with its time of creation.
    async fn create_evenly(
        &self,
        numbers: Range<usize>,
        time: Duration,
    ) -> Result<HashMap<i64, Instant>> {
        let (began, count, mut created) = (Instant::now(), numbers.len(), HashMap::new());
        for (index, number) in numbers.enumerate() {
            sleep_until(began + time.mul_f64(index as f64 / count as f64)).await;
            let now = Instant::now();
            created.insert(self.create(number)?, now);
        }
        sleep_until(began + time).await;
        Ok(created)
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
    async fn work(self, poller: usize, report: mpsc::UnboundedSender<PickUp>) -> Result<()> {
        let is_overload = |status: &tonic::Status| status.code() == tonic::Code::ResourceExhausted;
        loop {
            match self.poll(poller).await {
                Ok(keys) => {
                    keys.iter().try_for_each(|key| report.send(Ok((*key, Instant::now()))))?;
                    if !keys.is_empty() && !self.pause.is_zero() {
                        sleep(self.pause).await;
                    }
                }
                Err(error) if error.downcast_ref().is_some_and(is_overload) => {}
                Err(error) => return Ok(report.send(Err(error))?),
            }
        }
    }

    async fn poll(&self, poller: usize) -> Result<Vec<i64>> {
        let channel = match &self.fronts[poller % self.fronts.len()] {
            Front::Beegate { channel, .. } => channel.clone(),
            Front::Plain(gateway) => {
                return Ok(gateway.poll(&self.cluster, &self.job_type, MAX_JOBS, self.wait).await);
            }
        };
        let mut request = tonic::Request::new(pb::ActivateJobsRequest {
            r#type: self.job_type.clone(),
            worker: "bench".to_owned(),
            timeout: 300_000,
            max_jobs_to_activate: MAX_JOBS as i32,
            request_timeout: self.wait.as_millis().try_into()?,
            ..Default::default()
        });
        if let Some(token) = self.tokens.get(poller) {
            request.metadata_mut().insert("authorization", token.clone());
        }
        let mut response = GatewayClient::new(channel).activate_jobs(request).await?.into_inner();
        let mut keys = Vec::new();
        while let Some(batch) = response.message().await? {
            keys.extend(batch.jobs.iter().map(|job| job.key));
        }
        Ok(keys)
    }
}
