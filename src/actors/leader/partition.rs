//! The state of a leader connection that survives restarts, and the reporting of outcomes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::connector::{Connector, Evidence, LeaderHint};
use super::gauges::Gauges;
use super::target::Target;
use crate::runtime::cell::ActorCell;
use crate::shared::Shared;
use crate::ticket::{CommandResult, Ticket};
use beegate_error::GatewayError;
use beegate_metrics::requests::PartitionRequests;
use beegate_model::{CommandKind, ErrorCode, Millis, PartitionId, event};
use beegate_routing::{Fault, Next, PartitionHealth};
use beegate_runtime::clock::instant;

/// One attempt to send a command over a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transmission<'a> {
    pub target: &'a Target,
    pub started_at: Millis,
    /// When the command was written, if it was.
    pub written: Option<Instant>,
}

/// Receives a command that may be retried, with the error of its last attempt.
pub(crate) type Retry = Arc<dyn Fn(Ticket, GatewayError) + Send + Sync>;

/// A partition as its leader connection sees it.
#[derive(Clone)]
pub(super) struct Partition {
    pub shared: Shared,
    pub connector: Connector,
    pub id: PartitionId,
    /// The actor's published state.
    pub cell: Arc<ActorCell>,
    pub retry: Retry,
    pub gauges: Arc<Gauges>,
    pub requests: PartitionRequests,
}

impl Partition {
    /// Ends an attempt: responds to the caller, or hands the command back for a retry.
    pub fn settle(
        &self,
        mut ticket: Ticket,
        transmission: Option<Transmission<'_>>,
        response: CommandResult,
    ) {
        let kind = ticket.command().kind;
        let sent = transmission.as_ref().map(|transmission| transmission.started_at);
        if let Some(Transmission { target, started_at: began, written }) = transmission {
            let now = instant();
            ticket.note_attempt(target.broker, written, now);
            let took = (self.shared.clock().at(now) - began).0.max(0).unsigned_abs();
            self.gauges.took(took);
            let took = Duration::from_millis(took);
            self.requests.ended(kind, took, response.as_ref().err());
            if let Err(error) = &response
                && denies_leadership(error)
            {
                self.leader_lost(target, &error.to_string());
            }
        }
        if let Err(error) = &response
            && self.shared.retry_policy().after_failure(ticket.command(), error) != Next::Fail
            && !ticket.is_abandoned()
        {
            self.cell.sent();
            return (self.retry)(ticket, error.clone());
        }
        if let Some(Ok(reply)) = ticket.respond(response)
            && kind == CommandKind::ActivateJobs
            && let Some(sent) = sent
        {
            self.shared.late_jobs(self.id, reply, sent);
        }
    }

    /// Rate-limited, because each hint may make the topology re-evaluate the gossip state.
    pub fn leader_lost(&self, target: &Target, cause: &str) {
        if self.gauges.may_hint(self.shared.clock().now()) {
            self.hint(target, Evidence::Lost(cause.to_owned()));
        }
    }

    /// Notifies the topology.
    pub fn hint(&self, target: &Target, evidence: Evidence) {
        let physical_tenant = Arc::clone(self.shared.physical_tenant());
        let target = target.clone();
        (self.connector.leader_hint)(LeaderHint { physical_tenant, target, evidence });
    }

    /// What all threads know about the leader.
    pub fn health(&self) -> &PartitionHealth {
        self.gauges.breaker.partition()
    }

    /// Publishes the fault of this thread's connection, if any.
    pub fn set_fault(&self, fault: Option<Fault>) {
        self.gauges.breaker.set_fault(fault, self.shared.clock().now());
    }

    /// Logs that the partition is ejected or restored.
    pub fn log_health(&self) {
        let partition = self.id;
        match self.health().ejected() {
            Some((fault, _)) => {
                event!(Warn, "partition_ejected", partition, cause = fault.name());
            }
            None => event!(Info, "partition_restored", partition),
        }
    }
}

pub(super) fn denies_leadership(error: &GatewayError) -> bool {
    match error {
        GatewayError::NoRemoteHandler { .. } => true,
        GatewayError::Broker { code, .. } => *code == ErrorCode::PartitionLeaderMismatch,
        _ => false,
    }
}
