//! What polling costs the brokers of a cluster, how soon a job is found, and a backlog's memory.

pub mod loads;
mod worker;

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
use xtask::load::{Cluster, Mode, Security, usage};

use crate::plain_gateway::PlainGateway;
use crate::run::{Run, median, percentile, rounded};
use loads::{Load, MIX_GATEWAYS, OUTLIER_SECONDS, Setup};
use worker::{MAX_JOBS, Worker};

pub const HEADER: &str = "\
| partitions | workers and load | commands per job | model | ratio | median pick-up, ms | model | ratio \
| mean | model | ratio | p99 | model | ratio |
|---|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|";

/// Marks the commands of a load without jobs.
pub const PER_SECOND: &str = "/s";
/// How long the fastest and the slowest responses of the brokers take.
pub const RESPONSE_SECONDS: [f64; 2] = [0.002, 0.06];

/// Partitions and brokers.
const SIZES: [(u16, u16); 3] = [(3, 3), (30, 10), (120, 10)];
/// Loads that run at the same time, and for how many seconds. The CPU time of the later ones would
/// delay the earlier ones.
const PHASES: [(&[Load], f64); 3] =
    [(&loads::LIGHT, 40.0), (&loads::BUSY, 20.0), (&[loads::BUSY_MIX], 15.0)];
/// The Java client's default, which is also the gateway's probe interval.
const WAIT_SECONDS: f64 = 10.0;
const JOB_BYTES: usize = 11_000;
const PATIENCE: Duration = Duration::from_secs(90);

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
    load: Load,
    /// A smoke run has shorter seconds.
    second: Duration,
    /// The `authorization` header of each worker, if the gateway requires one.
    tokens: Vec<AsciiMetadataValue>,
}

/// What a load has cost, and how soon its jobs were found.
#[derive(Default)]
struct Measured {
    activations: usize,
    /// The milliseconds until each job's pick-up.
    pick_ups: Vec<f64>,
}

/// The running job types of one load, before beegate and before the model.
#[derive(Default)]
struct Comparison {
    ours: JoinSet<Result<Measured>>,
    plain: JoinSet<Result<Measured>>,
}

/// Stub brokers, and the gateways in front of them.
struct Stage<'a> {
    run: &'a Run,
    cluster: Arc<Cluster>,
    security: &'a Security,
    single: Gateway,
    /// The gateways of the mix.
    fleet: Vec<Gateway>,
    with_tokens: Gateway,
}

/// The key of a job, and when its worker started it.
type PickUp = Result<(i64, Instant)>;

pub fn rows(run: &Run) -> Result<Vec<String>> {
    let logs = TempDir::new()?;
    let security = Security::new(Mode::Cluster)?;
    let mut rows = Vec::new();
    for (partitions, brokers) in SIZES {
        let runtime = tokio::runtime::Runtime::new()?;
        let [fastest, slowest] = RESPONSE_SECONDS.map(|seconds| run.seconds(seconds));
        let cluster =
            runtime.block_on(Cluster::start(brokers, partitions, fastest..slowest, JOB_BYTES))?;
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
            security: &security,
            single: start("gateway", &["threads.data=16"])?,
            fleet: fleet.collect::<Result<_>>()?,
            with_tokens: start(
                "tokens",
                &Vec::from_iter(token_settings.iter().map(String::as_str)),
            )?,
        };
        let mut lines = runtime.block_on(stage.compare_all())?;
        let Stage { cluster, single, fleet, with_tokens, .. } = stage;
        for gateway in fleet.into_iter().chain([with_tokens]) {
            gateway.stop()?;
        }
        runtime.block_on(drain_backlog(run, &cluster, &single))?;
        let peak = usage::peak(single.pid())? / f64::from(1 << 20);
        let name = loads::BACKLOG.name;
        let empty_cells = " |".repeat(12);
        lines.push(format!("{name}: peak memory {peak:.0} MiB{empty_cells}"));
        single.stop()?;
        rows.extend(lines.iter().map(|line| format!("| {partitions} | {line} |")));
    }
    Ok(rows)
}

async fn connect(gateway: &Gateway) -> Result<Front> {
    let endpoint = Channel::from_shared(format!("http://127.0.0.1:{}", gateway.grpc))?;
    Ok(Front::Beegate { channel: endpoint.connect().await?, internal_port: gateway.internal })
}

impl Stage<'_> {
    /// The line of each load.
    async fn compare_all(&self) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        for (loads, seconds) in PHASES {
            let mut running = Vec::new();
            for load in loads {
                running.push((load.name, self.start(*load, seconds).await?));
            }
            for (name, Comparison { ours, plain }) in running {
                lines.push(line(name, seconds, &total(ours).await?, &total(plain).await?));
            }
        }
        Ok(lines)
    }

    /// Starts a load. beegate and the model get the same jobs at the same times, under other types.
    async fn start(&self, load: Load, seconds: f64) -> Result<Comparison> {
        let gateways = match load.setup {
            Setup::OneGateway => std::slice::from_ref(&self.single),
            Setup::OwnTokens => std::slice::from_ref(&self.with_tokens),
            Setup::Mix => &self.fleet,
        };
        let mut fronts = Vec::new();
        let mut tokens = Vec::new();
        for gateway in gateways {
            fronts.push(connect(gateway).await?);
        }
        if load.setup == Setup::OwnTokens {
            for pod in 0..load.workers {
                tokens.push(self.security.authorization_of(&format!("pod-{pod}"))?.parse()?);
            }
        }
        let mut comparison = Comparison::default();
        let job_types = load.job_types(self.run.count(load.arrivals_min), seconds);
        for (number, load) in job_types.into_iter().enumerate() {
            let queue = |side: &str, fronts| Queue {
                cluster: Arc::clone(&self.cluster),
                fronts,
                job_type: format!("{side}: type {number} of {}", load.name),
                load,
                second: self.run.seconds(1.0),
                tokens: tokens.clone(),
            };
            let models = gateways.iter().map(|_| Front::Plain(PlainGateway::start())).collect();
            let arrivals = self.run.count(load.arrivals(seconds));
            let time = self.run.seconds(seconds);
            comparison.ours.spawn(queue("beegate", fronts.clone()).measure(arrivals, time));
            comparison.plain.spawn(queue("plain", models).measure(arrivals, time));
        }
        Ok(comparison)
    }
}

async fn total(job_types: JoinSet<Result<Measured>>) -> Result<Measured> {
    let mut total = Measured::default();
    for measured in job_types.join_all().await {
        let measured = measured?;
        total.activations += measured.activations;
        total.pick_ups.extend(measured.pick_ups);
    }
    Ok(total)
}

/// A load's line of the table.
fn line(load: &str, seconds: f64, ours: &Measured, plain: &Measured) -> String {
    let cells = |[ours, plain]: [f64; 2], unit: &str| {
        format!("{}{unit} | {}{unit} | {}", rounded(ours), rounded(plain), rounded(ours / plain))
    };
    let sides = [ours, plain];
    if ours.pick_ups.is_empty() {
        let commands = sides.map(|side| side.activations as f64 / seconds);
        return format!("{load} | {}{}", cells(commands, PER_SECOND), " |".repeat(9));
    }
    let commands = sides.map(|side| side.activations as f64 / side.pick_ups.len() as f64);
    let medians = sides.map(|side| median(&side.pick_ups));
    let means = sides.map(|side| side.pick_ups.iter().sum::<f64>() / side.pick_ups.len() as f64);
    let p99s = sides.map(|side| percentile(&side.pick_ups, 0.99));
    format!("{load} | {}", [commands, medians, means, p99s].map(|pair| cells(pair, "")).join(" | "))
}

/// Lets each worker take a full batch. Ten share a connection.
async fn drain_backlog(run: &Run, cluster: &Arc<Cluster>, gateway: &Gateway) -> Result<()> {
    let job_type = "backlog";
    let load = loads::BACKLOG;
    let second = run.seconds(1.0);
    let workers = run.count(load.workers as usize);
    let jobs = workers * MAX_JOBS;
    for partition in (1..=cluster.partitions).cycle().take(jobs) {
        cluster.create(job_type, partition);
    }
    let (report, mut pick_ups) = mpsc::unbounded_channel();
    let mut running = JoinSet::new();
    for _ in 0..workers / 10 {
        let fronts = vec![connect(gateway).await?];
        let cluster = Arc::clone(cluster);
        let job_type = job_type.to_owned();
        let queue = Queue { cluster, fronts, job_type, load, second, tokens: Vec::new() };
        for _ in 0..10 {
            running.spawn(queue.clone().work(0, report.clone()));
        }
    }
    for left in (1..=jobs).rev() {
        let next = timeout(PATIENCE, pick_ups.recv()).await;
        next.with_context(|| format!("{left} jobs are lost"))?.context("no worker is left")??;
    }
    Ok(())
}

impl Queue {
    /// The timeout of a poll.
    fn wait(&self) -> Duration {
        self.second.mul_f64(WAIT_SECONDS)
    }

    /// A pseudo-random number below one, which is the same for beegate and for the model.
    fn draw(&self, purpose: &str, number: usize) -> f64 {
        let load = self.job_type.split_once(':').map(|(_side, load)| load);
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((load, purpose, number));
        (hash % 1_000_000) as f64 / 1e6
    }

    /// Measures this many jobs or bursts in `time`. Before that, the workers start while jobs already
    /// flow, so that what a gateway has saved when idle does not count as its steady state.
    async fn measure(self, arrivals: usize, time: Duration) -> Result<Measured> {
        // Otherwise all job types would probe at the same time.
        sleep(self.wait().mul_f64(self.draw("start", 0)) / MIX_GATEWAYS).await;
        let (report, mut pick_ups) = mpsc::unbounded_channel();
        let mut running = JoinSet::new();
        for worker in 0..self.load.workers {
            let work = self.clone().work(worker as usize, report.clone());
            let delay = self.wait() / self.load.workers * worker;
            running.spawn(async move {
                sleep(delay).await;
                work.await
            });
        }
        let early_arrivals = (arrivals as f64 * self.wait().div_duration_f64(time)) as usize;
        let early = self.create_all(arrivals..arrivals + early_arrivals, self.wait()).await?;
        let before = self.cluster.activations(&self.job_type);
        let measured = self.create_all(0..arrivals, time).await?;
        let activations = self.cluster.activations(&self.job_type) - before;
        let keys = early.keys().chain(measured.keys()).copied().collect();
        let mut picked_up = self.await_pick_ups(&keys, &mut pick_ups).await?;
        let now = Instant::now();
        let pick_ups = measured.into_iter().map(|(key, created)| {
            let waited = picked_up.remove(&key).unwrap_or(now) - created;
            waited.div_duration_f64(self.second) * 1e3
        });
        Ok(Measured { activations, pick_ups: pick_ups.collect() })
    }

    /// When each job was picked up. beegate must deliver all. The model can take minutes for its last
    /// ones, so it gets only a poll's wait. Those left count as picked up then, in its favour.
    async fn await_pick_ups(
        &self,
        jobs: &HashSet<i64>,
        pick_ups: &mut mpsc::UnboundedReceiver<PickUp>,
    ) -> Result<HashMap<i64, Instant>> {
        let is_model = matches!(self.fronts[0], Front::Plain(_));
        let end = Instant::now() + if is_model { self.wait() } else { PATIENCE };
        let mut times = HashMap::new();
        while times.len() < jobs.len() || !pick_ups.is_empty() {
            let Ok(next) = timeout_at(end, pick_ups.recv()).await else {
                ensure!(is_model, "{} jobs are lost", jobs.len() - times.len());
                break;
            };
            let (key, at) = next.context("no worker is left")??;
            ensure!(jobs.contains(&key), "job {key} is of another type");
            ensure!(times.insert(key, at).is_none(), "job {key} came twice");
        }
        Ok(times)
    }

    /// Creates the jobs of these arrivals at pseudo-random moments of `time`, and returns each key
    /// with its time of creation.
    async fn create_all(
        &self,
        arrivals: Range<usize>,
        time: Duration,
    ) -> Result<HashMap<i64, Instant>> {
        let began = Instant::now();
        let burst = self.load.burst;
        let mut created = HashMap::new();
        let moment = |arrival| began + time.mul_f64(self.draw("moment", arrival));
        let mut arrivals = Vec::from_iter(arrivals);
        arrivals.sort_by_cached_key(|arrival| moment(*arrival));
        for arrival in arrivals {
            sleep_until(moment(arrival)).await;
            for number in arrival * burst..(arrival + 1) * burst {
                let now = Instant::now();
                created.insert(self.create(number)?, now);
            }
        }
        sleep_until(began + time).await;
        Ok(created)
    }

    /// Creates and announces a job on a pseudo-random partition.
    fn create(&self, number: usize) -> Result<i64> {
        let partitions = f64::from(self.cluster.partitions);
        let partition = 1 + (self.draw("partition", number) * partitions) as u16;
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
    async fn work(self, number: usize, report: mpsc::UnboundedSender<PickUp>) -> Result<()> {
        let is_overload = |status: &tonic::Status| status.code() == tonic::Code::ResourceExhausted;
        let mut worker = Worker::new(self.load.library, self.second, Instant::now());
        let mut started_jobs = 0;
        loop {
            let jobs = match self.poll(number, worker.capacity(Instant::now())).await {
                Ok(jobs) => jobs,
                Err(error) if error.downcast_ref().is_some_and(is_overload) => Vec::new(),
                Err(error) => return Ok(report.send(Err(error))?),
            };
            let now = Instant::now();
            for (key, arrival) in jobs {
                let start = self.load.library.pick_up(arrival, now);
                report.send(Ok((key, start)))?;
                worker.run_job(start + self.job_time(started_jobs));
                started_jobs += 1;
            }
            sleep_until(worker.next_poll(now)).await;
        }
    }

    /// How long a worker's nth job takes.
    fn job_time(&self, number: usize) -> Duration {
        let is_outlier = self.draw("outlier", number) < self.load.outliers;
        self.second.mul_f64(if is_outlier { OUTLIER_SECONDS } else { self.load.job_seconds })
    }

    /// Returns the key of each job, with the time of its arrival.
    async fn poll(&self, worker: usize, max_jobs: usize) -> Result<Vec<(i64, Instant)>> {
        let channel = match &self.fronts[worker % self.fronts.len()] {
            Front::Beegate { channel, .. } => channel.clone(),
            Front::Plain(gateway) => {
                return Ok(gateway
                    .poll(&self.cluster, &self.job_type, max_jobs, self.wait())
                    .await);
            }
        };
        let mut request = tonic::Request::new(pb::ActivateJobsRequest {
            r#type: self.job_type.clone(),
            worker: "bench".to_owned(),
            timeout: 300_000,
            max_jobs_to_activate: max_jobs.try_into()?,
            request_timeout: self.wait().as_millis().try_into()?,
            ..Default::default()
        });
        if let Some(token) = self.tokens.get(worker) {
            request.metadata_mut().insert("authorization", token.clone());
        }
        let mut response = GatewayClient::new(channel).activate_jobs(request).await?.into_inner();
        let mut jobs = Vec::new();
        while let Some(batch) = response.message().await? {
            jobs.extend(batch.jobs.iter().map(|job| (job.key, Instant::now())));
        }
        Ok(jobs)
    }
}
