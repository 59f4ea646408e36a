//! Every request between the gateways of a fleet: its subject, its two types and its seal.
//!
//! Gateways of different releases form one fleet, so a subject's name and encoding must not change.
//! A message is JSON, unless its type is a [`BinaryMessage`]. The seal of `fleet.secret` follows it.

use std::marker::PhantomData;
use std::net::SocketAddr;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::session::job_call::WorkerSelector;
use beegate_jobs::job_rules::Exchange;
use beegate_jobs::workers::{
    CountedJob, JobResult, LimitedJob, PollSize, PollerId, Problem, ProblemCount, Record, Report,
    TenantId,
};
use beegate_model::{Key, Millis};
use beegate_rest_model::callers::Usage;
use beegate_routing::idempotency::{Finding, Query, StoredOutcome};

/// Exchanges job rules, tokens and slots. The request has its sender's name.
pub(crate) const JOB_RULES: FleetSubject<(String, Exchange), Exchange> =
    FleetSubject::new("beegate-job-rules", Seal::Always);

/// Closes the connections of a worker.
pub(crate) const DISCONNECT_WORKER: FleetSubject<WorkerSelector, ()> =
    FleetSubject::new("beegate-disconnect-worker", Seal::Always);

/// Offers the jobs that hold slots of a stopping gateway. The response is whether they now count.
pub(crate) const JOB_HANDOVER: FleetSubject<Vec<LimitedJob>, bool> =
    FleetSubject::new("beegate-job-handover", Seal::Always);

/// Asks what a gateway knows of an idempotency key.
pub(crate) const FIND_KEY: FleetSubject<Query, Finding> =
    FleetSubject::new("beegate-find-key", Seal::Always);

/// Offers a batch of the outcomes of a stopping gateway.
pub(crate) const ADOPT_OUTCOMES: FleetSubject<Vec<StoredOutcome>, Adopted> =
    FleetSubject::new("beegate-adopt-outcomes", Seal::Always);

/// Asks for a gateway's workers and problems.
pub(crate) const WORKERS: FleetSubject<(), MemberReport> =
    FleetSubject::new("beegate-workers", Seal::UnlessOpen);

/// Forwards the results of jobs that the receiver may have activated, with the sender's time.
pub(crate) const JOB_RESULTS: FleetSubject<(Millis, Vec<JobResult>), ()> =
    FleetSubject::new("beegate-job-results", Seal::UnlessOpen);

/// Forwards the polls of workers that may stream at the receiver.
pub(crate) const JOB_POLLS: FleetSubject<Vec<(PollerId, PollSize)>, ()> =
    FleetSubject::new("beegate-job-polls", Seal::UnlessOpen);

/// Asks for the attempts of a process instance. The response has its sender's time.
pub(crate) const JOB_ATTEMPTS: FleetSubject<(TenantId, Key), (Record, Millis)> =
    FleetSubject::new("beegate-job-attempts", Seal::UnlessOpen);

/// Asks which of the jobs whose timeouts are counted have since had a result.
pub(crate) const COUNTED_JOBS: FleetSubject<Vec<CountedJob>, Vec<CountedJob>> =
    FleetSubject::new("beegate-counted-jobs", Seal::UnlessOpen);

/// Asks whether a gateway reaches a leader.
pub(crate) const REACHES_LEADER: FleetSubject<(), bool> =
    FleetSubject::new("beegate-reaches-leader", Seal::UnlessOpen);

/// Asks for the digest of a gateway's access rules, and the count of each rule.
pub(crate) const ACCESS_REFUSALS: FleetSubject<(), (u64, Vec<u64>)> =
    FleetSubject::new("beegate-access-refusals", Seal::UnlessOpen);

/// Asks for a gateway's usage by caller.
pub(crate) const CALLERS: FleetSubject<(), Vec<Usage>> =
    FleetSubject::new("beegate-callers", Seal::UnlessOpen);

/// When the requests and responses of a subject need a valid seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seal {
    /// Even while a fleet is introducing its secret. Anyone on the cluster network can send a
    /// request, and these change a gateway or reveal variables.
    Always,
    /// Unless the fleet has no secret, or admits unauthenticated members.
    UnlessOpen,
}

/// A kind of request, with the types of the request and of its response.
pub(crate) struct FleetSubject<Q, R> {
    pub(super) name: &'static str,
    pub(super) seal: Seal,
    types: PhantomData<fn(Q) -> R>,
}

/// A request in JSON whose response is an `R`. It can be sent to several gateways.
pub(crate) struct FleetRequest<R> {
    pub(super) name: &'static str,
    pub(super) seal: Seal,
    pub(super) json: Bytes,
    response: PhantomData<fn() -> R>,
}

impl<Q, R> FleetSubject<Q, R> {
    const fn new(name: &'static str, seal: Seal) -> Self {
        Self { name, seal, types: PhantomData }
    }
}

impl<Q: Serialize, R> FleetSubject<Q, R> {
    /// Encodes a request.
    pub fn with(&self, request: &Q) -> FleetRequest<R> {
        let json = to_json(request);
        FleetRequest { name: self.name, seal: self.seal, json, response: PhantomData }
    }
}

pub(super) fn to_json(message: &impl Serialize) -> Bytes {
    serde_json::to_vec(message).expect("messages have only strings as keys").into()
}

/// Ignores the seal after the JSON.
pub(super) fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    T::deserialize(&mut serde_json::Deserializer::from_slice(bytes)).map_err(|it| it.to_string())
}

/// A message about idempotency keys. Its times count from the moment of sending.
pub(crate) trait BinaryMessage: Sized {
    fn encode(&self, now: Millis) -> Bytes;

    /// `at` is when a request has arrived. For a response, it is when its request was sent, so that
    /// a slow response cannot lengthen the life of a claim.
    fn decode(bytes: &[u8], at: Millis) -> Result<Self, String>;
}

/// Confirms that a gateway has stored a batch of outcomes.
pub(crate) struct Adopted;

/// Where a gateway's admin port listens.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct AdminPort {
    pub address: SocketAddr,
    pub tls: bool,
}

/// A gateway's workers and problems.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct MemberReport {
    pub report: Report,
    pub problems: Option<Vec<Problem>>,
    pub problem_counts: Option<Vec<ProblemCount>>,
    pub admin: Option<AdminPort>,
    pub wall: Millis,
    /// The receiver derives these two.
    #[serde(skip)]
    pub admin_url: Option<String>,
    #[serde(skip)]
    pub clock_offset: Millis,
}
