//! Client requests for jobs, and the settings of their circuit breakers.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::authorization::Authorization;
use super::release::Requirement;

/// The frontend that received a request; some rules differ by frontend (command-api §4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Frontend {
    /// gRPC.
    Grpc,
    /// REST.
    Rest,
}

/// The settings of a job type's circuit breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BreakerSettings {
    /// It opens when this many different jobs have failed since one was completed.
    pub after: u32,
    /// The most jobs per second that come back from the holds of one gateway.
    pub rate: u32,
}

impl Default for BreakerSettings {
    fn default() -> Self {
        Self { after: 3, rate: 50 }
    }
}

/// A poll for jobs.
#[derive(Clone, Debug)]
pub struct ActivateJobs {
    /// The frontend that received it.
    pub frontend: Frontend,
    /// Job type.
    pub job_type: String,
    /// Worker name.
    pub worker: String,
    /// How long the jobs stay locked, milliseconds.
    pub timeout_ms: i64,
    /// At most this many jobs.
    pub max_jobs: i32,
    /// Additional record properties for brokers newer than 8.6.
    pub extra_properties: Vec<(&'static str, Bytes)>,
    /// The names of the variables to fetch; empty means all.
    pub fetch_variables: Vec<String>,
    /// The tenants to activate jobs for.
    pub tenant_ids: Vec<String>,
    /// The long-polling timeout in milliseconds: 0 uses the configured one, and a negative value
    /// disables long polling.
    pub request_timeout_ms: i64,
    /// The caller.
    pub authorization: Authorization,
    /// What the brokers must support.
    pub requirement: Option<Requirement>,
}

impl ActivateJobs {
    /// Limits the long-polling timeout to `max_ms`. A timeout of 0 stands for `default_ms`.
    pub fn with_max_timeout(self, max_ms: i64, default_ms: i64) -> Self {
        let requested = match self.request_timeout_ms {
            0 => default_ms,
            given => given,
        };
        // A negative timeout stays negative. The limit must not be 0, which would mean the
        // default.
        Self { request_timeout_ms: requested.min(max_ms.max(1)), ..self }
    }
}

/// A stream of pushed jobs. Clients with equal values share one registration at the brokers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StreamJobs {
    /// Job type.
    pub job_type: String,
    /// Worker name.
    pub worker: String,
    /// How long the jobs stay locked, milliseconds.
    pub timeout_ms: i64,
    /// The names of the variables to fetch, in order; empty means all.
    pub fetch_variables: Vec<String>,
    /// Additional metadata properties for brokers newer than 8.6.
    pub extra_properties: Vec<(&'static str, Bytes)>,
    /// The tenants to activate jobs for.
    pub tenant_ids: Vec<String>,
    /// The caller.
    pub authorization: Authorization,
    /// What the brokers must support.
    pub requirement: Option<Requirement>,
}
