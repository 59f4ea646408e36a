//! Why calls and connections failed in the last minute.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use parking_lot::Mutex;

use crate::last_minute::LastMinute;
use crate::workers::shortened;
use beegate_error::{ErrorClass, GatewayError};
use beegate_model::Millis;

/// Maximum number of subjects of one cause, and of accepted callers. Clients choose their names.
const SUBJECTS_MAX: usize = 100;
const CALLERS_MAX: usize = 10_000;

/// Why something failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// A broker is overloaded.
    Backpressure,
    /// A broker's disk is full.
    DiskFull,
    /// A limit of the gateway is reached. The subject is its key.
    Limit,
    /// A quota is exceeded. The subject is its key.
    Quota,
    /// A caller that was accepted before is refused. The subject is its name.
    Revoked,
    /// Any other refusal of a named caller, including an expired token or a missing permission.
    Refused,
    /// The cluster's REST API could not check credentials.
    RestApi,
    /// The identity provider's keys or tenants are unavailable.
    IdentityProvider,
    /// A client spoke HTTP/1.1 on the gRPC port.
    Http1,
    /// A TLS handshake on the gRPC port failed.
    Handshake,
    /// A command failed for another reason than its content.
    Other,
}

/// The failures of the last minute with the same cause and subject.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Why they failed.
    pub cause: Cause,
    /// Empty, unless the cause has subjects.
    pub subject: String,
    /// The error of a recent one.
    pub detail: String,
    /// How many there were.
    pub count: u64,
    /// Whether they were spread over most of the minute.
    pub is_persistent: bool,
}

#[derive(Debug, Default)]
struct Tally {
    counts: LastMinute<u64>,
    detail: String,
}

/// The failures of one gateway.
#[derive(Debug, Default)]
pub struct Failures {
    tallies: Mutex<BTreeMap<Cause, BTreeMap<String, Tally>>>,
    accepted: Mutex<BTreeSet<String>>,
}

impl Failures {
    /// Records a failure. `detail` is rarely formatted, so that this stays cheap under overload.
    pub fn record(&self, cause: Cause, subject: &str, detail: &dyn Display, now: Millis) {
        let subject = shortened(subject);
        let mut tallies = self.tallies.lock();
        let subjects = tallies.entry(cause).or_default();
        if subjects.len() < SUBJECTS_MAX || subjects.contains_key(&subject) {
            let tally = subjects.entry(subject).or_default();
            let count = tally.counts.current(now);
            *count += 1;
            if *count == 1 {
                tally.detail = shortened(&detail.to_string());
            }
        }
    }

    /// Records the error of a command or poll, unless the request itself was at fault.
    pub fn record_error(&self, error: &GatewayError, caller: Option<&str>, now: Millis) {
        let error = match error {
            GatewayError::AllPartitionsFailed { attempts } => {
                let overload = attempts.iter().find(|attempt| attempt.exhausted_reason().is_some());
                overload.or(attempts.last()).unwrap_or(error)
            }
            _ => error,
        };
        let is_denied =
            matches!(error.class(), ErrorClass::Forbidden | ErrorClass::PermissionDenied);
        let (cause, subject) = match (error, error.exhausted_reason()) {
            // This limit follows the leader's capacity.
            (GatewayError::Overloaded { limit: "limits.adaptive_concurrency", .. }, _) => {
                (Cause::Backpressure, "")
            }
            (GatewayError::Overloaded { limit, .. }, _) => (Cause::Limit, *limit),
            (GatewayError::QuotaExceeded { quota, .. }, _) => (Cause::Quota, *quota),
            (_, Some("BACKPRESSURE")) => (Cause::Backpressure, ""),
            (_, Some("DISK_FULL")) => (Cause::DiskFull, ""),
            _ if is_denied && let Some(caller) = caller => (Cause::Refused, caller),
            // These may quote variables.
            (GatewayError::Rejected { .. } | GatewayError::NoPartitionForMessage { .. }, _) => {
                return;
            }
            (_, None) if error.http_status() < 500 => return,
            _ => (Cause::Other, ""),
        };
        self.record(cause, subject, error, now);
    }

    /// Remembers that a caller's credentials were accepted.
    pub fn accept(&self, caller: &str) {
        let mut accepted = self.accepted.lock();
        if accepted.len() < CALLERS_MAX && !accepted.contains(caller) {
            accepted.insert(shortened(caller));
        }
    }

    /// Whether a caller of this name was accepted since the start.
    pub fn was_accepted(&self, caller: &str) -> bool {
        self.accepted.lock().contains(caller)
    }

    /// The failures of the last minute. Older ones are dropped.
    pub fn recent(&self, now: Millis) -> Vec<Failure> {
        let mut recent = Vec::new();
        for (cause, subjects) in self.tallies.lock().iter_mut() {
            subjects.retain(|_, tally| tally.counts.values(now).next().is_some());
            recent.extend(subjects.iter().map(|(subject, tally)| Failure {
                cause: *cause,
                subject: subject.clone(),
                detail: tally.detail.clone(),
                count: tally.counts.values(now).sum(),
                is_persistent: tally.counts.values(now).count() >= 4,
            }));
        }
        recent
    }
}
