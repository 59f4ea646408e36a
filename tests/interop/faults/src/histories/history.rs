//! What a run records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use super::schedule::Step;

/// Milliseconds on the wall clock, to which the deadlines of jobs refer too.
pub type Time = i64;
/// The end of what has not ended. A margin can still be added to it.
pub const NEVER: Time = Time::MAX / 2;

pub const BROKERS: u16 = 3;
pub const PARTITIONS: u16 = 3;
pub const GATEWAYS: u16 = 2;
/// Long enough for a gateway to return a job, which needs a lock of 10 s.
pub const JOB_TIMEOUT: Time = 14_000;
/// `idempotency.ttl`.
pub const KEY_TTL: Time = 20_000;
/// The limit on jobs in progress.
pub const SLOTS: usize = 2;
/// The retries of a new job.
pub const RETRIES: i32 = 3;
/// How often the start timer fires.
pub const TICKS: usize = 12;

pub fn now() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is past 1970");
    since.as_millis().try_into().expect("the time fits")
}

#[derive(Clone, Copy, Debug, Serialize)]
pub struct Span {
    pub start: Time,
    pub end: Time,
}

impl Span {
    pub fn since(start: Time) -> Self {
        Self { start, end: now() }
    }

    pub fn overlaps(self, other: Self) -> bool {
        self.start <= other.end && other.start <= self.end
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Command {
    /// Deploys the process that is named like the call's id.
    Deploy,
    /// If `keyed`, the call's id is its idempotency key.
    Create {
        process: String,
        keyed: bool,
        awaits: bool,
    },
    /// The call's id is the correlation key and the message id.
    Publish {
        name: &'static str,
    },
    Signal,
    Cancel {
        instance: i64,
    },
    Complete {
        job: i64,
        job_type: &'static str,
    },
    Fail {
        job: i64,
        retries: i32,
    },
    /// A poll or a job stream.
    Activate {
        job_type: &'static str,
    },
}

impl Command {
    pub fn create(process: &str) -> Self {
        Self::Create { process: process.to_owned(), keyed: false, awaits: false }
    }

    /// The variable in which it leaves its call's number.
    pub fn mark(&self) -> Option<&'static str> {
        match *self {
            Self::Publish { name } | Self::Complete { job_type: name, .. } => Some(name),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Outcome {
    Accepted,
    /// An earlier message has this id.
    Exists,
    /// A broker says that the command's target does not exist.
    NotFound,
    /// Another response that says that the command was not executed.
    Refused,
    /// A response that leaves open whether it was.
    Unknown,
    /// The gateway accepted no connection.
    NotConnected,
    /// The connection broke, or the call hung.
    NoResponse,
}

impl Outcome {
    pub fn denies_effect(self) -> bool {
        matches!(self, Self::Exists | Self::NotFound | Self::Refused | Self::NotConnected)
    }
}

/// The variables of an instance, which show the calls that have taken effect on it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Variables {
    /// The id of the calls that belong to it. It is empty if the timer started it.
    #[serde(default)]
    pub id: String,
    /// The numbers of calls, by [`Command::mark`].
    #[serde(flatten)]
    pub marks: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Response {
    pub outcome: Outcome,
    pub error: String,
    /// The instance that a creation returned, and its variables if the call awaited them.
    pub instance: Option<i64>,
    pub result: Option<Variables>,
}

impl Response {
    pub fn of(outcome: Outcome) -> Self {
        Self { outcome, error: String::new(), instance: None, result: None }
    }
}

/// One attempt of a command.
#[derive(Clone, Debug, Serialize)]
pub struct Call {
    pub number: u64,
    /// Shared by all calls that concern one instance or deployment.
    pub id: String,
    pub command: Command,
    pub gateway: u16,
    pub span: Span,
    pub response: Response,
}

/// One delivery of a job.
#[derive(Clone, Debug, Serialize)]
pub struct Job {
    pub key: i64,
    pub job_type: &'static str,
    pub instance: i64,
    pub retries: i32,
    pub variables: Variables,
    pub gateway: u16,
    /// When the broker activated it.
    pub activated: Time,
    /// From its arrival until the worker is about to send the result.
    pub work: Span,
}

#[derive(Clone, Debug, Serialize)]
pub struct Fault {
    pub step: Step,
    /// Until it had taken effect.
    pub span: Span,
    pub error: Option<String>,
}

/// The state of the healed cluster.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Ending {
    /// The gateways that miss a partition or the other gateway.
    pub unrecovered: Vec<u16>,
    /// The partitions that have each process that was deployed under faults.
    pub deployed: BTreeMap<String, BTreeSet<i32>>,
    /// The instances that still run, by the brokers' count.
    pub running: u64,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct History {
    pub faults: Vec<Fault>,
    pub calls: Vec<Call>,
    pub jobs: Vec<Job>,
    /// The lines of all processes, each with the time of its arrival.
    #[serde(skip)]
    pub log: Vec<(Time, String)>,
    /// When the pause and the limit were lifted, and the outages ended. Zero until then.
    pub rules_lifted: Time,
    pub ending: Ending,
}
