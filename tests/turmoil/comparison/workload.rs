//! The jobs and workers of one comparison, and what is measured.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use super::cluster::{Call, Cluster, Job, OUTSIDER, Update};
use super::worker::{self, Library, Settings, Via};

const SECOND: Duration = Duration::from_secs(1);
/// A run is given up after this time.
const HORIZON: Duration = Duration::from_secs(200);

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
}

impl Kind {
    pub const ALL: [Self; 6] = [
        Self::Long,
        Self::Extended,
        Self::Mixed,
        Self::Cancelled,
        Self::Failing,
        Self::ResultsElsewhere,
    ];

    fn is_backlog(self) -> bool {
        matches!(self, Self::Long | Self::Extended)
    }
}

#[derive(Debug)]
pub struct Outcome {
    pub took: Duration,
    /// Jobs that no worker finished, or that were cancelled before one began.
    pub unfinished: usize,
    pub ran_twice: usize,
    /// Jobs of a backlog that came through a stream, in addition to what its worker polled for.
    pub beyond_maximum: usize,
    pub broken_share: f64,
}

#[derive(Default)]
struct Tally {
    /// Each run's job and its retries.
    runs: Vec<(usize, i32)>,
    broken_runs: usize,
    beyond_maximum: usize,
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
}

impl Workload {
    pub fn new(kind: Kind, library: Library, seed: u64) -> Rc<Self> {
        let mut rng = StdRng::seed_from_u64(seed);
        let count = rng.random_range(if kind.is_backlog() { 40..70 } else { 150..250 });
        let length = SECOND * rng.random_range(11..15);
        let jobs = (0..count).map(|number| match kind {
            Kind::Long | Kind::Extended => Some(length),
            Kind::Mixed if number > 0 && rng.random_bool(0.8) => Some(2 * length),
            Kind::Cancelled if rng.random_bool(0.75) => None,
            Kind::Failing => Some(SECOND),
            _ => Some(SECOND / 20),
        });
        let jobs = jobs.collect();
        let job_timeout = SECOND * if kind == Kind::Extended { 8 } else { 300 };
        let poll_gateway = rng.random_range(0..OUTSIDER);
        Rc::new(Self { kind, library, jobs, job_timeout, poll_gateway, tally: RefCell::default() })
    }

    pub async fn run(self: Rc<Self>, cluster: impl Cluster) -> Outcome {
        let cluster = Rc::new(cluster);
        let creations = join_all((0..self.jobs.len()).map(|number| self.create(&*cluster, number)));
        let began = Instant::now();
        let replicas =
            if matches!(self.kind, Kind::Long | Kind::Extended | Kind::Failing) { 4 } else { 1 };
        for replica in 0..replicas {
            spawn_local(Rc::clone(&self).work(Rc::clone(&cluster), replica));
        }
        creations.await;
        while self.tally.borrow().finished.len() < self.jobs.len() && began.elapsed() < HORIZON {
            sleep(SECOND / 10).await;
        }
        let Tally { runs, broken_runs, beyond_maximum, finished } = self.tally.take();
        Outcome {
            took: began.elapsed(),
            unfinished: self.jobs.len() - finished.len(),
            ran_twice: runs.len() - runs.iter().collect::<BTreeSet<_>>().len(),
            beyond_maximum,
            broken_share: broken_runs as f64 / runs.len() as f64,
        }
    }

    async fn create(&self, cluster: &impl Cluster, number: usize) {
        if !self.kind.is_backlog() {
            sleep(3 * SECOND + SECOND / 20 * number as u32).await;
        }
        let instance = cluster.create(number).await;
        if self.jobs[number].is_none() {
            sleep(4 * SECOND).await;
            cluster.cancel(instance).await;
        }
    }

    async fn work(self: Rc<Self>, cluster: Rc<impl Cluster>, replica: u32) {
        if self.kind.is_backlog() {
            sleep(SECOND * (1 + 6 * replica)).await;
        }
        let call = |gateway| Call { gateway, job_timeout: self.job_timeout };
        let max_jobs = if self.kind.is_backlog() { 4 } else { 250 };
        let settings = Settings {
            library: self.library,
            max_jobs,
            stream: call(0),
            poll: call(self.poll_gateway),
        };
        let is_broken = self.kind == Kind::Failing && replica == 0;
        let results = Rc::clone(&cluster);
        let handler = async move |job, via| self.handle(&*results, job, via, is_broken).await;
        worker::run(&*cluster, settings, handler).await;
    }

    async fn handle(&self, cluster: &impl Cluster, job: Job, via: Via, is_broken: bool) {
        {
            let mut tally = self.tally.borrow_mut();
            tally.runs.push((job.number, job.retries));
            tally.broken_runs += usize::from(is_broken);
            tally.beyond_maximum += usize::from(self.kind.is_backlog() && via == Via::Stream);
        }
        let gateway = job.number % (OUTSIDER + usize::from(self.kind == Kind::ResultsElsewhere));
        if is_broken {
            cluster.update(gateway, job, Update::Fail).await;
        } else if let Some(length) = self.jobs[job.number] {
            if length > self.job_timeout {
                cluster.update(gateway, job, Update::Extend(length + self.job_timeout)).await;
            }
            sleep(length).await;
            cluster.update(gateway, job, Update::Complete).await;
        }
        // A failure without retries ends in an incident.
        if !is_broken || job.retries == 1 {
            self.tally.borrow_mut().finished.insert(job.number);
        }
    }
}
