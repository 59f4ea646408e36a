//! What the job stream actors publish for metrics and the admin port.

use std::sync::Arc;

use arc_swap::ArcSwap;
use serde::Serialize;

use crate::runtime::cell::Observe;
use beegate_jobs::job_streams::StreamInfo;
use beegate_model::MemberId;

/// How many streams the admin port lists.
pub(super) const LISTED_MAX: usize = 100;

/// An actor's last published status.
pub(super) type Published = Arc<ArcSwap<StreamsStatus>>;

/// The job streams of one actor, or of all actors of a physical tenant.
#[derive(Debug, Default, Serialize)]
pub struct StreamsStatus {
    /// Streams with distinct parameters. Equal streams of clients share one.
    pub streams: usize,
    /// Open streams of clients.
    pub clients: usize,
    /// Brokers that streams register with.
    pub brokers: usize,
    /// Jobs that brokers pushed.
    pub pushed: u64,
    /// Pushed jobs that were accepted.
    pub accepted: u64,
    /// Pushed jobs that were refused.
    pub refused: u64,
    /// The refused jobs whose stream was unknown.
    pub refused_unknown: u64,
    /// The first streams.
    pub registrations: Vec<ListedStream>,
}

/// One job stream.
#[derive(Clone, Debug, Serialize)]
pub struct ListedStream {
    /// Its id at the brokers.
    pub id: String,
    /// The job type.
    #[serde(rename = "type")]
    pub job_type: String,
    /// The worker's name.
    pub worker: String,
    /// How long its jobs are locked.
    pub timeout_ms: i64,
    /// The variables that its jobs carry; empty for all.
    pub fetch_variables: Vec<String>,
    /// The tenants whose jobs it takes.
    pub tenants: Vec<String>,
    /// The clients that share it.
    pub clients: usize,
    /// The number of brokers that it is registered at.
    pub brokers: usize,
    /// The brokers that confirmed the registration.
    pub confirmed_by: Vec<MemberId>,
    /// Whether its jobs come only from polls, because of a rule.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub polled: bool,
    /// Whether its worker was seen to poll for itself.
    pub worker_polls: bool,
    /// The setting that keeps the gateway from polling, although older jobs may be waiting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog_blocked_by: Option<&'static str>,
}

impl ListedStream {
    pub(super) fn new(stream: StreamInfo<'_>) -> Self {
        let StreamInfo {
            id,
            params,
            clients,
            confirmed_by,
            polled,
            worker_polls,
            blocked_since,
            limit,
        } = stream;
        Self {
            id: id.to_string(),
            job_type: params.job_type.clone(),
            worker: params.worker.clone(),
            timeout_ms: params.timeout_ms,
            fetch_variables: params.fetch_variables.clone(),
            tenants: params.tenant_ids.clone(),
            clients,
            brokers: confirmed_by.len(),
            confirmed_by: confirmed_by.into_iter().cloned().collect(),
            polled,
            worker_polls,
            backlog_blocked_by: blocked_since.map(|_| limit),
        }
    }
}

/// The sums over all actors, published by the first.
pub(super) struct Totals(pub Vec<Published>);

impl Observe for Totals {
    type Status = StreamsStatus;

    fn observe(&self) -> StreamsStatus {
        let mut totals = StreamsStatus::default();
        for published in &self.0 {
            let status = published.load();
            totals.streams += status.streams;
            totals.clients += status.clients;
            totals.brokers = totals.brokers.max(status.brokers);
            totals.pushed += status.pushed;
            totals.accepted += status.accepted;
            totals.refused += status.refused;
            totals.refused_unknown += status.refused_unknown;
            let room = LISTED_MAX - totals.registrations.len();
            totals.registrations.extend(status.registrations.iter().take(room).cloned());
        }
        totals
    }
}
