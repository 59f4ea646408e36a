//! Records the clients' requests and their outcomes, and detects invariant violations as they
//! occur.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::time::Duration;

use beegate_error::{ErrorClass, GatewayError};
use beegate_model::CommandKind;

use crate::hosts::REQUEST_TIMEOUT;

/// How long after its deadline a response may still arrive.
const SLACK: Duration = Duration::from_millis(1_500);

/// Identifies an execution of a creation across broker restarts: deployment tag and instance key.
pub type Execution = (u64, i64);

/// An instance creation that a client requested.
#[derive(Debug)]
struct Creation {
    /// The broker generation in which it was requested.
    requested_in: u64,
    /// The instance key and the broker generation of the response.
    responded: Option<(i64, u64)>,
    /// Executions that were observed through their jobs.
    executions: BTreeSet<Execution>,
}

/// A request that awaits its response.
#[derive(Debug)]
struct Open {
    gateway: usize,
    kind: CommandKind,
    since: Duration,
}

#[derive(Debug, Default)]
pub struct Ledger {
    /// The broker generation, incremented on each start. A restart loses all state.
    pub broker_generation: u64,
    pub gateway_starts: u64,
    pub tags: u64,
    creations: BTreeMap<u64, Creation>,
    open: BTreeMap<u64, Open>,
    request_id: u64,
    /// Activations that a gateway delivered to a client: gateway, execution and job deadline. If a
    /// push is not acknowledged, the broker offers the job to another gateway, so two may have it.
    activations: BTreeSet<(usize, Execution, i64)>,
    pub errors: BTreeMap<String, u64>,
    pub responses: u64,
    pub jobs: u64,
    pub violations: Vec<String>,
    /// A hash of everything that clients observe, including timing.
    pub trace: u64,
    /// Whether errors are expected.
    pub faulty: bool,
    /// Completions that may have hit a different job with the same key after a broker restart.
    pub strays: usize,
}

impl Ledger {
    fn record(&mut self, what: impl Hash) {
        let mut hasher = DefaultHasher::new();
        (self.trace, what).hash(&mut hasher);
        self.trace = hasher.finish();
    }

    fn report_violation(&mut self, text: String) {
        self.violations.push(text);
    }

    /// The number of the next creation.
    pub fn next_creation(&mut self) -> u64 {
        let n = self.creations.len() as u64 + 1;
        let requested_in = self.broker_generation;
        let executions = BTreeSet::new();
        let creation = Creation { requested_in, responded: None, executions };
        self.creations.insert(n, creation);
        n
    }

    /// Records that a client sent a command.
    pub fn requested(&mut self, gateway: usize, kind: CommandKind, since: Duration) -> u64 {
        self.request_id += 1;
        self.open.insert(self.request_id, Open { gateway, kind, since });
        self.request_id
    }

    /// Records the response to a command.
    pub fn responded(&mut self, request_id: u64, now: Duration, error: Option<&GatewayError>) {
        let Some(open) = self.open.remove(&request_id) else {
            return self.report_violation(format!(
                "duplicate response, or response to a dead client: {request_id}"
            ));
        };
        self.responses += 1;
        self.record((request_id, now, error.map(ToString::to_string)));
        let took = now - open.since;
        if took > REQUEST_TIMEOUT + SLACK {
            self.report_violation(format!("{:?} took {took:?}: {error:?}", open.kind));
        }
        let Some(error) = error else { return };
        let class = error.class();
        *self.errors.entry(format!("{:?} {class:?}", open.kind)).or_default() += 1;
        let allowed = match class {
            ErrorClass::Unavailable
            | ErrorClass::DeadlineExceeded
            | ErrorClass::ResourceExhausted
            | ErrorClass::Overloaded
            | ErrorClass::QuotaExceeded
            | ErrorClass::Aborted => self.faulty,
            // The broker lost its state, or a worker completed a job twice.
            ErrorClass::NotFound => self.faulty || open.kind == CommandKind::CompleteJob,
            _ => false,
        };
        if !allowed {
            self.report_violation(format!("{:?} at {now:?}: {class:?}: {error}", open.kind));
        }
    }

    /// Drops the pending requests of a gateway that crashed together with its clients.
    pub fn drop_pending(&mut self, gateway: usize) {
        self.open.retain(|_, open| open.gateway != gateway);
    }

    /// Reports overdue responses as violations.
    pub fn check(&mut self, now: Duration) {
        let late: Vec<String> = self
            .open
            .values()
            .filter(|open| now.saturating_sub(open.since) > REQUEST_TIMEOUT + SLACK)
            .map(|open| format!("no response at {now:?} to {open:?}"))
            .collect();
        self.violations.extend(late);
    }

    /// Records the instance that a creation returned.
    pub fn created(&mut self, n: u64, instance: i64) {
        let generation = self.broker_generation;
        let creation = self.creations.get_mut(&n).expect("was requested");
        creation.responded = Some((instance, generation));
        self.check_executions(n);
    }

    /// Records that a job reached a client of this gateway.
    pub fn activated(&mut self, gateway: usize, n: u64, execution: Execution, deadline: i64) {
        self.jobs += 1;
        self.record((gateway, n, execution, deadline));
        if !self.activations.insert((gateway, execution, deadline)) {
            self.report_violation(format!("creation {n}: one activation reached two clients"));
        }
        self.creations.get_mut(&n).expect("was requested").executions.insert(execution);
        self.check_executions(n);
    }

    fn check_executions(&mut self, n: u64) {
        let creation = &self.creations[&n];
        let instances: BTreeSet<i64> = creation.executions.iter().map(|(_, key)| *key).collect();
        let other = creation.responded.is_some_and(|(key, _)| instances.iter().any(|i| *i != key));
        if creation.executions.len() > 1 || other {
            let text = format!("creation {n} was executed twice: {creation:?}");
            self.report_violation(text);
        }
    }

    /// Records the completion of a job that was activated in this broker generation.
    pub fn completed(&mut self, generation: u64) {
        self.strays += usize::from(generation != self.broker_generation);
    }

    /// Creations that the current broker has executed but whose job no client received.
    pub fn unseen(&self) -> Vec<String> {
        let generation = self.broker_generation;
        let owed = |creation: &Creation| {
            creation.requested_in == generation
                && creation.responded.is_some_and(|(_, responded_in)| responded_in == generation)
                && creation.executions.is_empty()
        };
        self.creations
            .iter()
            .filter(|(_, creation)| owed(creation))
            .map(|c| format!("{c:?}"))
            .collect()
    }

    pub fn created_count(&self) -> usize {
        self.creations.values().filter(|creation| creation.responded.is_some()).count()
    }

    pub fn is_idle(&self) -> bool {
        self.open.is_empty()
    }
}
