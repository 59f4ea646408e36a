//! Asks a partition whether it works.
//!
//! A missing response does not show that a partition has stalled, because brokers delay some on
//! purpose: a user task's completion, for example, waits for its listeners. So a connection that
//! misses a response sends a *probe*, a command that a working leader rejects at once. Only if that
//! gets no response either is the partition [`Stuck`](super::Fault::Stuck). Probes continue until it
//! responds again, so no client's call is needed to find that out.

use super::FailureDetector;
use super::breaker::PartitionHealth;
use beegate_model::Millis;

/// A partition is probed once it has left a command without any response for this long.
pub const PROBE_AFTER: Millis = Millis(2_000);
/// It is stuck if it sends no response for this long after the probe, although its broker is alive.
/// A leader without a quorum behaves like this.
pub const PROBE_TIMEOUT: Millis = Millis(3_000);

/// Decides when one connection sends a probe, and judges the result.
#[derive(Clone, Debug, Default)]
pub struct Prober {
    /// Since when a response has been missing. That lasts beyond the command's timeout.
    missing_since: Option<Millis>,
    /// The connection's [`FailureDetector`] counts it as one pending command.
    pending: Option<Probe>,
    /// When it last sent a probe to refute the silence of another connection.
    refuted: Option<Millis>,
}

#[derive(Clone, Copy, Debug)]
struct Probe {
    sent: Millis,
    deadline: Millis,
}

impl Prober {
    /// A client's command was sent.
    pub fn sent(&mut self, now: Millis) {
        self.missing_since.get_or_insert(now);
    }

    /// The partition responded at this time, to any command on any connection.
    pub fn responded(&mut self, detector: &mut FailureDetector, at: Millis) {
        if self.pending.take_if(|probe| probe.sent <= at).is_some() {
            detector.ended();
        }
        if self.missing_since.is_some_and(|since| since <= at) {
            self.missing_since = detector.is_waiting().then_some(at);
        }
    }

    /// Ejects the partition if the pending probe has failed. Returns whether to send a probe, which
    /// then counts as sent.
    pub fn check(
        &mut self,
        detector: &mut FailureDetector,
        partition: &PartitionHealth,
        now: Millis,
    ) -> bool {
        // This spares a healthy partition the lock that all threads share.
        if self.pending.is_none() && !self.needs_probe(partition, now) {
            return false;
        }
        self.responded(detector, partition.responded());
        if let Some(probe) = &mut self.pending {
            if !detector.is_working(now) {
                // The response may be stuck in the connection, which says nothing about the partition.
                probe.deadline = now + PROBE_TIMEOUT;
            } else if now >= probe.deadline {
                partition.probe_failed(probe.sent, now);
            }
        }
        if !self.needs_probe(partition, now) || !partition.take_probe(now) {
            return false;
        }
        if self.pending.is_none() {
            detector.sent(now);
        }
        self.pending = Some(Probe { sent: now, deadline: now + PROBE_TIMEOUT });
        true
    }

    /// Whether to send a probe for a call with an idempotency key. Another connection's silence holds
    /// such calls back, so if all calls have keys, nothing else would show that the leader works.
    pub fn check_for_keyed(&mut self, partition: &PartitionHealth, now: Millis) -> bool {
        partition.take_refuting_probe(&mut self.refuted, now)
    }

    fn needs_probe(&self, partition: &PartitionHealth, now: Millis) -> bool {
        partition.is_stalled() || self.missing_since.is_some_and(|since| now >= since + PROBE_AFTER)
    }

    /// The connection is no longer used, so another one may send the next probe at once.
    pub fn retire(&mut self, partition: &PartitionHealth) {
        if let Some(probe) = self.pending.take() {
            partition.probe_abandoned(probe.sent);
        }
    }

    /// Whether [`Self::check`] has nothing to do until the next command. Otherwise the caller also
    /// calls it at intervals, because it depends on what other connections do.
    pub fn is_idle(&self, partition: &PartitionHealth) -> bool {
        self.missing_since.is_none() && self.pending.is_none() && !partition.is_stalled()
    }

    /// The next time after `now` at which a probe becomes due or fails.
    pub fn next_check(&self, now: Millis) -> Option<Millis> {
        let due = self.missing_since.map(|since| since + PROBE_AFTER);
        let deadline = self.pending.map(|probe| probe.deadline);
        due.into_iter().chain(deadline).filter(|at| *at > now).min()
    }
}

#[cfg(test)]
mod tests;
