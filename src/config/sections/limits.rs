//! `[limits]`: capacity limits of the gateway.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[limits]`. A request over a limit is refused immediately.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Limits {
    pub in_flight: usize,
    pub in_flight_per_session: usize,
    pub in_flight_per_partition: usize,
    pub adaptive_concurrency: bool,
    #[serde(with = "value::duration")]
    pub max_queue_time: Duration,
    #[serde(with = "value::size")]
    pub request_bytes: usize,
    #[serde(with = "value::size")]
    pub response_bytes: usize,
    pub sessions: usize,
    pub connections: usize,
    pub connections_per_address: usize,
    pub calls_per_connection: usize,
    pub polls_per_job_type: usize,
    pub reads: usize,
    pub job_streams: usize,
    pub polled_jobs: usize,
    pub library_polled_jobs: usize,
    pub pushed_jobs: usize,
    #[serde(with = "value::size")]
    pub pushed_bytes: usize,
    #[serde(with = "value::size")]
    pub frame_size: usize,
    pub name_length: usize,
    pub members: usize,
}

impl Limits {
    /// Camunda's limit on names without a relational database.
    pub(crate) const NAME_LENGTH: usize = 32_768;
    /// Its default with one.
    pub(crate) const COLUMN_LENGTH: usize = 256;
}
