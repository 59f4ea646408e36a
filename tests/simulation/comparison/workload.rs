//! The jobs and workers of one comparison, and what is measured.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::sync::Mutex;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use super::cluster::{Call, Cluster, Job, OUTSIDER, Update};
use super::worker::{self, Library, Settings, Via};

const SECOND: Duration = Duration::from_secs(1);
/// A run is given up after this time.
const HORIZON: Duration = Duration::from_secs(200);
/// The jobs that arrive at once in [`Kind::Overload`].
pub const OVERLOAD: usize = 40;
const REPLICAS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A backlog of long jobs, for small workers that start one after the other.
    Long,
    /// A backlog of jobs that take longer than their timeout, and extend it.
    Extended,
    /// New jobs for one worker: the first is quick, and most others are long.
    Mixed,
    /// New jobs, of which most get no result and are cancelled.
    Cancelled,
    /// New jobs, while one of four replicas fails each at once.
    Failing,
    /// New jobs, whose results also pass a gateway outside the fleet.
    ResultsElsewhere,
    /// A worker that only streams, and runs one job at a time, gets four times the jobs that it can
    /// finish within their timeout, and then new ones at half its capacity.
    Overload,
    /// New jobs, of which some hang in their first run.
    Timeouts,
    /// A backlog of long jobs, and a gateway that restarts while its workers are full.
    Restart,
    /// Many jobs with a short timeout at once, for waiting workers that do not stream.
    Burst,
    /// New jobs, while the tokens of the streams expire.
    Expiry,
    /// New jobs, while the broker pauses every other second.
    SlowBroker,
}

impl Kind {
    pub const ALL: [Self; 12] = [
        Self::Long,
        Self::Extended,
        Self::Mixed,
        Self::Cancelled,
        Self::Failing,
        Self::ResultsElsewhere,
        Self::Overload,
        Self::Timeouts,
        Self::Restart,
        Self::Burst,
        Self::Expiry,
        Self::SlowBroker,
    ];

    fn is_backlog(self) -> bool {
        matches!(self, Self::Long | Self::Extended | Self::Restart)
    }
}

#[derive(Debug, Default)]
pub struct Outcome {
    pub took: Duration,
    /// Jobs that no worker finished, or that were cancelled before one began.
    pub unfinished: usize,
    pub ran_twice: usize,
    /// The most jobs of a backlog that a replica had from its stream, in addition to its polls.
    pub beyond_maximum: usize,
    pub broken_share: f64,
    /// Runs that took longer than the job timeout.
    pub late: usize,
    pub most_at_once: usize,
    pub ended_streams: usize,
    pub slowest_creation: Duration,
}

#[derive(Default)]
struct Tally {
    outcome: Outcome,
    /// Each run's job and its retries.
    runs: BTreeSet<(usize, i32)>,
    broken_runs: usize,
    running: usize,
    beyond_maximum: [usize; REPLICAS_MAX],
    finished: BTreeSet<usize>,
}

pub struct Workload {
    kind: Kind,
    library: Library,
    /// How long each job takes; `None` if it is cancelled instead.
    jobs: Vec<Option<Duration>>,
    job_timeout: Duration,
    /// Streams use gateway 0.
    poll_gateway: usize,
    tally: RefCell<Tally>,
    ended_streams: Rc<Cell<usize>>,
    /// The only thread of the worker in [`Kind::Overload`].
    thread: Mutex<()>,
}

impl Workload {
    pub fn new(kind: Kind, library: Library, seed: u64) -> Rc<Self> {
        let mut rng = StdRng::seed_from_u64(seed);
        let count = rng.random_range(match kind {
            _ if kind.is_backlog() => 40..70,
            Kind::Overload => 80..100,
            _ => 150..250,
        });
        let length = SECOND * rng.random_range(11..15);
        let jobs = (0..count).map(|number| match kind {
            Kind::Long | Kind::Extended | Kind::Restart => Some(length),
            Kind::Overload => Some(SECOND * 3 / 10),
            Kind::Timeouts if number % 10 == 0 => Some(3 * length),
            Kind::Mixed if number > 0 && rng.random_bool(0.8) => Some(2 * length),
            Kind::Cancelled if rng.random_bool(0.75) => None,
            Kind::Failing | Kind::Burst => Some(SECOND),
            _ => Some(SECOND / 20),
        });
        let jobs = jobs.collect();
        let job_timeout = match kind {
            Kind::Overload => 3 * SECOND,
            Kind::Extended | Kind::Timeouts | Kind::Burst => 8 * SECOND,
            Kind::Restart => 30 * SECOND,
            _ => 300 * SECOND,
        };
        let poll_gateway = rng.random_range(0..OUTSIDER);
        let (tally, ended_streams, thread) = Default::default();
        Rc::new(Self {
            kind,
            library,
            jobs,
            job_timeout,
            poll_gateway,
            tally,
            ended_streams,
            thread,
        })
    }

    pub async fn run(self: Rc<Self>, cluster: impl Cluster) -> Outcome {
        let cluster = Rc::new(cluster);
        let creations = join_all((0..self.jobs.len()).map(|number| self.create(&*cluster, number)));
        let began = Instant::now();
        let replicas = match self.kind {
            Kind::Burst => REPLICAS_MAX,
            Kind::Long | Kind::Extended | Kind::Failing | Kind::Restart => 4,
            _ => 1,
        };
        for replica in 0..replicas {
            spawn_local(Rc::clone(&self).work(Rc::clone(&cluster), replica));
        }
        tokio::join!(creations, self.disturb(&*cluster));
        while self.tally.borrow().finished.len() < self.jobs.len() && began.elapsed() < HORIZON {
            sleep(SECOND / 10).await;
        }
        let mut tally = self.tally.borrow_mut();
        Outcome {
            took: began.elapsed(),
            unfinished: self.jobs.len() - tally.finished.len(),
            broken_share: tally.broken_runs as f64 / tally.runs.len() as f64,
            ended_streams: self.ended_streams.get(),
            ..std::mem::take(&mut tally.outcome)
        }
    }

    async fn disturb(&self, cluster: &impl Cluster) {
        if self.kind == Kind::Restart {
            sleep(3 * SECOND).await;
            cluster.restart().await;
        } else if self.kind == Kind::SlowBroker {
            for _ in 0..5 {
                sleep(SECOND).await;
                cluster.pause_broker(SECOND).await;
            }
        }
    }

    async fn create(&self, cluster: &impl Cluster, number: usize) {
        let arrival = match self.kind {
            _ if self.kind.is_backlog() => Duration::ZERO,
            Kind::Burst => 3 * SECOND,
            Kind::Overload => 3 * SECOND + SECOND * 6 / 10 * number.saturating_sub(OVERLOAD) as u32,
            _ => 3 * SECOND + SECOND / 20 * number as u32,
        };
        sleep(arrival).await;
        let began = Instant::now();
        let instance = cluster.create(number).await;
        let slowest = self.tally.borrow().outcome.slowest_creation.max(began.elapsed());
        self.tally.borrow_mut().outcome.slowest_creation = slowest;
        if self.jobs[number].is_none() {
            sleep(4 * SECOND).await;
            cluster.cancel(instance).await;
        }
    }

    async fn work(self: Rc<Self>, cluster: Rc<impl Cluster>, replica: usize) {
        let (delay, max_jobs) = match self.kind {
            Kind::Long | Kind::Extended => (1 + 6 * replica as u32, 4),
            Kind::Restart => (1, 4),
            Kind::Burst => (0, 8),
            _ => (0, 250),
        };
        sleep(SECOND * delay).await;
        let call = |gateway| Call {
            gateway,
            job_timeout: self.job_timeout,
            token_lifetime: (self.kind == Kind::Expiry).then_some(4 * SECOND),
            is_official: self.library != Library::Generated,
        };
        let settings = Settings {
            library: self.library,
            max_jobs,
            stream: (self.kind != Kind::Burst).then(|| call(0)),
            ended_streams: Rc::clone(&self.ended_streams),
            poll: call(self.poll_gateway),
        };
        let results = Rc::clone(&cluster);
        let handler = async move |job, via| self.handle(&*results, job, via, replica).await;
        worker::run(&*cluster, settings, handler).await;
    }

    /// Runs a job, and counts that.
    async fn handle(&self, cluster: &impl Cluster, job: Job, via: Via, replica: usize) {
        let is_broken = self.kind == Kind::Failing && replica == 0;
        let unasked = usize::from(self.kind.is_backlog() && via == Via::Stream);
        let is_first = self.tally.borrow_mut().runs.insert((job.number, job.retries));
        {
            let Tally { outcome, broken_runs, running, beyond_maximum, .. } =
                &mut *self.tally.borrow_mut();
            *broken_runs += usize::from(is_broken);
            *running += 1;
            beyond_maximum[replica] += unasked;
            outcome.ran_twice += usize::from(!is_first);
            outcome.most_at_once = outcome.most_at_once.max(*running);
            outcome.beyond_maximum = outcome.beyond_maximum.max(beyond_maximum[replica]);
        }
        let began = Instant::now();
        let gateway = job.number % (OUTSIDER + usize::from(self.kind == Kind::ResultsElsewhere));
        if is_broken {
            cluster.update(gateway, job, Update::Fail).await;
        } else if let Some(length) = self.jobs[job.number] {
            if self.kind == Kind::Extended {
                cluster.update(gateway, job, Update::Extend(length + self.job_timeout)).await;
            }
            self.spend(length, is_first).await;
            cluster.update(gateway, job, Update::Complete).await;
        }
        let mut tally = self.tally.borrow_mut();
        tally.running -= 1;
        tally.beyond_maximum[replica] -= unasked;
        tally.outcome.late += usize::from(began.elapsed() > self.job_timeout);
        // A failure without retries ends in an incident.
        if !is_broken || job.retries == 1 {
            tally.finished.insert(job.number);
        }
    }

    async fn spend(&self, length: Duration, is_first_run: bool) {
        let _thread =
            if self.kind == Kind::Overload { Some(self.thread.lock().await) } else { None };
        if is_first_run || self.kind != Kind::Timeouts {
            sleep(length).await;
        }
    }
}
