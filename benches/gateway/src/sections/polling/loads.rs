//! The rows of the polling table.

use super::worker::Library;

/// The mix has this many job types, each with one worker at each gateway.
const MIX_TYPES: usize = 30;
pub const MIX_GATEWAYS: u32 = 3;
/// How long a job takes that is much slower than the others of its type.
pub const OUTLIER_SECONDS: f64 = 10.0;

#[derive(Clone, Copy, PartialEq)]
pub enum Setup {
    OneGateway,
    /// Callers with different tokens share no queue.
    OwnTokens,
    Mix,
}

#[derive(Clone, Copy)]
pub struct Load {
    pub name: &'static str,
    pub setup: Setup,
    pub library: Library,
    pub workers: u32,
    pub jobs_per_second: f64,
    /// This many jobs appear at once.
    pub burst: usize,
    pub job_seconds: f64,
    /// The share of jobs that take [`OUTLIER_SECONDS`] instead.
    pub outliers: f64,
    /// The figures are of at least this many jobs or bursts.
    pub arrivals_min: usize,
}

const fn load(name: &'static str, workers: u32, library: Library, jobs_per_second: f64) -> Load {
    let setup = Setup::OneGateway;
    Load {
        name,
        setup,
        library,
        workers,
        jobs_per_second,
        burst: 1,
        job_seconds: 0.02,
        outliers: 0.0,
        arrivals_min: 160,
    }
}

const fn mix(name: &'static str, jobs_per_second: f64) -> Load {
    Load { setup: Setup::Mix, ..load(name, MIX_GATEWAYS, Library::Java, jobs_per_second) }
}

pub const IDLE_MIX: Load = mix("the mix, idle", 0.0);
pub const LIGHT_MIX: Load = mix("the mix, 20 jobs/s", 20.0);
pub const BUSY_MIX: Load = mix("the mix, 1,000 jobs/s", 1_000.0);
pub const MANY_WORKERS: Load = load("20 Java, 1 job/s", 20, Library::Java, 1.0);
pub const BURSTS: Load = Load {
    burst: 20,
    job_seconds: 1.0,
    ..load("1 Java, bursts of slow jobs", 1, Library::Java, 5.0)
};
pub const SLOW_JOBS: Load =
    Load { job_seconds: 1.0, ..load("10 Java, 120 slow jobs/s", 10, Library::Java, 120.0) };
/// Its mean and p99 depend on the outliers alone, so it needs enough jobs to have dozens of them.
pub const FEW_SLOW_JOBS: Load = Load {
    outliers: 0.01,
    arrivals_min: 2_400,
    ..load("1 Java, 12 jobs/s, 1 % take 10 s", 1, Library::Java, 12.0)
};
pub const BACKLOG: Load = load("1,000 Java, backlog", 1_000, Library::Java, 0.0);

pub const LIGHT: [Load; 7] = [
    IDLE_MIX,
    LIGHT_MIX,
    MANY_WORKERS,
    load("1 Java, 1 job/s", 1, Library::Java, 1.0),
    load("1 Node, 1 job/s", 1, Library::Node, 1.0),
    load("1 Python, 1 job/s", 1, Library::Python, 1.0),
    BURSTS,
];

pub const BUSY: [Load; 6] = [
    load("1 Java, 12 jobs/s", 1, Library::Java, 12.0),
    load("1 Node, 12 jobs/s", 1, Library::Node, 12.0),
    load("1 Python, 12 jobs/s", 1, Library::Python, 12.0),
    Load {
        setup: Setup::OwnTokens,
        ..load("20 Java with own tokens, 100 jobs/s", 20, Library::Java, 100.0)
    },
    SLOW_JOBS,
    FEW_SLOW_JOBS,
];

impl Load {
    /// The load of each job type. In the mix, the nth has 1/n of the jobs of the first. Another load
    /// runs in as many copies as it takes to have this many `arrivals` in `seconds`.
    pub fn job_types(self, arrivals: usize, seconds: f64) -> Vec<Self> {
        if self.setup != Setup::Mix {
            let copies = arrivals.div_ceil(self.arrivals(seconds).max(1));
            return vec![self; copies];
        }
        let weights: f64 = (1..=MIX_TYPES).map(|rank| 1.0 / rank as f64).sum();
        let libraries = [Library::Java, Library::Python, Library::Node].into_iter().cycle();
        let mut job_types = Vec::new();
        for (rank, library) in (1..=MIX_TYPES).zip(libraries) {
            let jobs_per_second = self.jobs_per_second / weights / rank as f64;
            job_types.push(Self { library, jobs_per_second, ..self });
        }
        job_types
    }

    /// How often a job or a burst appears in this time.
    pub fn arrivals(self, seconds: f64) -> usize {
        (self.jobs_per_second * seconds / self.burst as f64).round() as usize
    }
}
