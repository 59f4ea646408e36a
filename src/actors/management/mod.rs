//! Management operations: sends requests to the brokers concerned and combines their responses.
//!
//! This is off the command path. [`routing::management`] decides which brokers to contact and what
//! their responses mean; this module does the I/O and enforces the deadline. A started operation
//! continues if its caller goes away or the actor restarts. Each operation that changes something
//! is logged.
//!
//! Invariant: at most `RUNNING_MAX` operations run at a time, and each ends by its deadline.
//!
//! [`routing::management`]: beegate_routing::management

mod codec;
mod configuration;
mod exporting;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use actix::{Actor, Context, Handler, Supervised};
use arc_swap::ArcSwapOption;
use bytes::Bytes;
use futures::StreamExt;
use serde::Serialize;
use tokio::sync::oneshot;

use crate::runtime::cell::Observe;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::MANAGEMENT;
use crate::runtime::supervise;
use crate::shared::Shared;
use beegate_model::management::{
    ConfigurationRequest, ExportingMode, ManagementOperation, ManagementOutcome,
};
use beegate_model::{Release, event};
use beegate_net::Messenger;
use beegate_routing::management::{
    BrokerResponse, Destination, ManagementError, Target, exporting_coordinator, fold, locate,
    should_retry, targets,
};
use beegate_runtime::task;
use beegate_wire::Address;
use beegate_wire::configuration::SYNC_SUBJECT;

/// The kind of this actor.
pub const KIND: &str = "management";

/// The maximum number of concurrent operations.
const RUNNING_MAX: usize = 16;
/// The maximum number of concurrent requests per operation.
const REQUESTS_MAX: usize = 64;
/// The timeout for the coordinator of the cluster configuration (cluster-protocol §5.4).
const CONFIGURATION_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before a request is retried (command-api §3.6).
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Result of an operation.
pub type ManagementResult = Result<ManagementOutcome, ManagementError>;

/// Requests an operation.
#[derive(Debug)]
pub struct Manage {
    /// The operation.
    pub operation: ManagementOperation,
    /// Who requested it, for the log.
    pub requested_by: String,
    /// Receives the result. The caller may have gone away.
    pub reply: oneshot::Sender<ManagementResult>,
}

#[derive(Clone)]
struct ManagementParts {
    mailbox: Mailbox<Management>,
    shared: Shared,
    messenger: Messenger,
    state: Arc<State>,
}

/// The published statistics. Like the operations, they survive restarts of the actor.
#[derive(Debug, Default)]
struct State {
    running: AtomicUsize,
    succeeded: AtomicU64,
    failed: AtomicU64,
    last: ArcSwapOption<Ended>,
}

/// An operation that has ended.
#[derive(Debug, Serialize)]
struct Ended {
    operation: &'static str,
    requested_by: String,
    error: Option<String>,
    took_ms: u64,
    ended_at_ms: beegate_model::Millis,
}

/// What the management actor publishes.
#[derive(Debug, Serialize)]
struct ManagementStatus {
    running: usize,
    succeeded: u64,
    failed: u64,
    last: Option<Arc<Ended>>,
}

impl Observe for State {
    type Status = ManagementStatus;

    fn observe(&self) -> ManagementStatus {
        ManagementStatus {
            running: self.running.load(Relaxed),
            succeeded: self.succeeded.load(Relaxed),
            failed: self.failed.load(Relaxed),
            last: self.last.load_full(),
        }
    }
}

/// Counts an operation as running until it is dropped.
struct Running(Arc<State>);

impl Running {
    fn begin(state: &Arc<State>) -> Option<Self> {
        let more = |running| (running < RUNNING_MAX).then_some(running + 1);
        state.running.try_update(Relaxed, Relaxed, more).ok()?;
        Some(Self(Arc::clone(state)))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Relaxed);
    }
}

/// The management actor.
pub struct Management {
    parts: ManagementParts,
}

/// Starts the actor.
pub fn start(shared: &Shared, messenger: Messenger) -> Mailbox<Management> {
    let state = Arc::new(State::default());
    let cell = shared.register(KIND, &[], Arc::<State>::clone(&state));
    let supervision = shared.supervision(MANAGEMENT);
    let arbiter = shared.spawner().control().clone();
    let shared = shared.clone();
    supervise::start(&arbiter, cell, supervision, move |mailbox| Management {
        parts: ManagementParts { mailbox, shared, messenger, state },
    })
}

impl Actor for Management {
    type Context = Context<Self>;
}

impl Supervised for Management {}

impl Handler<Mail<Manage>> for Management {
    type Result = ();

    fn handle(&mut self, mail: Mail<Manage>, _: &mut Self::Context) {
        let Manage { operation, requested_by: asked_by, reply } = mail.open();
        let Some(running) = Running::begin(&self.parts.state) else {
            log_end(&operation, &asked_by, "none", &Err(ManagementError::Busy(RUNNING_MAX)));
            // The caller may have gone away.
            reply.send(Err(ManagementError::Busy(RUNNING_MAX))).ok();
            return;
        };
        let parts = self.parts.clone();
        let cell = Arc::clone(self.parts.mailbox.cell());
        task::spawn_local(supervise::guarded(cell, async move {
            let result = parts.run(&operation, &asked_by).await;
            drop(running);
            reply.send(result).ok();
        }));
    }
}

impl ManagementParts {
    async fn run(&self, operation: &ManagementOperation, asked_by: &str) -> ManagementResult {
        let began = Instant::now();
        let mut result = self.request_all(operation, began, asked_by).await;
        // The response to setting the limits is their new value.
        if matches!(operation, ManagementOperation::SetFlowControl(_)) && result.is_ok() {
            let limits = ManagementOperation::FlowControl;
            result = self.request_all(&limits, Instant::now(), asked_by).await;
        }
        let took_ms = began.elapsed().as_millis();
        log_end(operation, asked_by, &took_ms.to_string(), &result);
        let count = if result.is_ok() { &self.state.succeeded } else { &self.state.failed };
        count.fetch_add(1, Relaxed);
        self.state.last.store(Some(Arc::new(Ended {
            operation: operation.name(),
            requested_by: asked_by.to_owned(),
            error: result.as_ref().err().map(ToString::to_string),
            took_ms: u64::try_from(took_ms).unwrap_or(u64::MAX),
            ended_at_ms: beegate_runtime::clock::wall(),
        })));
        result
    }

    async fn request_all(
        &self,
        operation: &ManagementOperation,
        began: Instant,
        asked_by: &str,
    ) -> ManagementResult {
        if let ManagementOperation::Exporting(mode) = operation
            && let Some(outcome) = self.change_exporting(*mode).await?
        {
            return Ok(outcome);
        }
        let targets = targets(operation, &self.shared.view())?;
        // The JVM gateway reports such a change as a success, although no broker has got it.
        if targets.is_empty() && operation.changes() && !self.shared.config().compatibility.exact {
            return Err(ManagementError::IncompleteTopology("no broker is known".to_owned()));
        }
        let deadline = began + self.timeout(operation);
        let requests = targets.into_iter().map(|target| async move {
            let response = self.request(operation, &target, deadline).await;
            if let Err(cause) = &response {
                event!(
                    Warn,
                    "management_request_failed",
                    operation = operation.name(),
                    asked_by,
                    target = quoted(target),
                    cause = escaped(cause.to_string())
                );
            }
            (target, response)
        });
        let responses = futures::stream::iter(requests).buffered(REQUESTS_MAX).collect().await;
        fold(operation, responses)
    }

    /// Sets the mode through the coordinator. `None` if each replica has to be asked instead.
    async fn change_exporting(
        &self,
        mode: ExportingMode,
    ) -> Result<Option<ManagementOutcome>, ManagementError> {
        let Some(target) = exporting_coordinator(&self.shared.view()) else { return Ok(None) };
        let (_, address) = self.locate(&target)?;
        let send = async |subject: &str, payload| {
            self.count_sent();
            self.messenger.request(&address, subject, payload, CONFIGURATION_TIMEOUT).await
        };
        exporting::change(mode, &target, send).await
    }

    fn locate(&self, target: &Target) -> Result<(Destination, Address), ManagementError> {
        let destination = locate(target, &self.shared.view())?;
        let address = destination.address.parse().map_err(|error| {
            ManagementError::Unreachable(format!("{target} has no usable address: {error}"))
        })?;
        Ok((destination, address))
    }

    fn timeout(&self, operation: &ManagementOperation) -> Duration {
        match operation {
            ManagementOperation::Configuration(_) => CONFIGURATION_TIMEOUT,
            _ => self.shared.config().cluster.request_timeout,
        }
    }

    /// Sends the request to one target, retrying transient failures until the deadline.
    async fn request(
        &self,
        operation: &ManagementOperation,
        target: &Target,
        deadline: Instant,
    ) -> Result<BrokerResponse, ManagementError> {
        loop {
            let remaining = deadline.saturating_duration_since(Instant::now());
            let failure = match self.request_once(operation, target, remaining).await {
                Err(failure) if should_retry(operation, &failure) => failure,
                result => return result,
            };
            if deadline.saturating_duration_since(Instant::now()) <= RETRY_PAUSE {
                return Err(ManagementError::Timeout(format!("Last failure: {failure}")));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn request_once(
        &self,
        operation: &ManagementOperation,
        target: &Target,
        remaining: Duration,
    ) -> Result<BrokerResponse, ManagementError> {
        let (destination, address) = self.locate(target)?;
        let (subject, payload) = codec::request(operation, target, &destination);
        self.count_sent();
        let failed = |error| codec::failed(target, &error);
        let reply = self.messenger.request(&address, &subject, payload, remaining).await;
        let response = codec::response(operation, target, &reply.map_err(failed)?);
        let returns_configuration = matches!(
            operation,
            ManagementOperation::Configuration(
                ConfigurationRequest::Query | ConfigurationRequest::CancelChange(_)
            )
        );
        let is_unreadable = matches!(response, Err(ManagementError::Unreadable(_)));
        if !(returns_configuration && is_unreadable && destination.release >= Release::V8_10) {
            return response;
        }
        // From 8.10 on, the response has partition groups, while gossip still has the older format.
        self.count_sent();
        let reply = self.messenger.request(&address, SYNC_SUBJECT, Bytes::new(), remaining).await;
        configuration::gossiped(&reply.map_err(failed)?).map(Box::new).map(BrokerResponse::Outcome)
    }

    fn count_sent(&self) {
        self.mailbox.cell().sent();
    }
}

/// Logs who changed what.
fn log_end(
    operation: &ManagementOperation,
    asked_by: &str,
    took_ms: &str,
    result: &ManagementResult,
) {
    let outcome = match result {
        Ok(ManagementOutcome::Change(change)) => format!("ok change={}", change.change_id),
        Ok(_) => "ok".to_owned(),
        Err(error) => format!("failed cause={:?}", error.to_string()),
    };
    let level = if operation.changes() { log::Level::Info } else { log::Level::Debug };
    log::log!(
        level,
        operation = operation.name(), asked_by, took_ms, outcome:%;
        "event=management_operation operation={} parameters={:?} asked_by={asked_by} \
         took_ms={took_ms} outcome={outcome}",
        operation.name(),
        // Escaped, so that quotes in client input cannot forge fields of the line.
        format!("{operation:?}")
    );
}
