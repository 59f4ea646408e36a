//! Failure detection and circuit breaking for partition leaders.
//!
//! A broker that is frozen or cut off keeps its connections open, so no error occurs. Each leader
//! connection therefore reports what it sends and receives to a [`FailureDetector`]. A partition can
//! also stall while its broker is alive, which a [`probe`] finds. Both results go into a circuit
//! [`breaker`], which the dispatcher consults for commands that any partition can execute. A command
//! that needs this particular partition is held back only if it has an idempotency key.
//!
//! Invariants: a fault lasts until evidence refutes it, not until the pending commands time out;
//! only the silence of the gateway's own ping or probe causes a fault, never a client's command; a
//! late check causes none, because then this process had no time to read.

pub mod breaker;
pub mod probe;

use beegate_model::{CommandKind, Millis};

/// A ping is sent after this long without input while commands are pending. Brokers reply to it at
/// once, even when a command is slow.
pub const PING_AFTER: Millis = Millis(400);
/// The connection counts as silent after this long without input while commands are pending. This
/// is longer than a typical GC pause, but short enough for waiting clients.
pub const SILENCE: Millis = Millis(1_000);
/// A check that runs this late reports no fault, so that pending input is read first.
const LATE: Millis = Millis(100);
/// An ejection or recovery is logged once it has lasted this long.
pub const LOG_AFTER: Millis = Millis(3_000);

/// The kind of failure of a partition's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Connecting to it failed.
    Unreachable,
    /// Nothing arrives on its connection.
    Silent,
    /// It is alive, but has not responded to a probe.
    Stuck,
    /// Gossip suspects it, and nothing has been received from it since.
    Suspected,
}

impl Fault {
    /// Its name in the admin API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::Silent => "silent",
            Self::Stuck => "stuck",
            Self::Suspected => "suspected",
        }
    }
}

/// Whether a prompt response is expected. It is not for a command that waits for a process to end.
pub fn is_prompt(kind: CommandKind) -> bool {
    kind != CommandKind::CreateProcessInstanceWithResult
}

/// The state of one connection.
#[derive(Clone, Debug)]
pub struct FailureDetector {
    /// Number of pending prompt commands.
    waiting: u32,
    /// The time since which at least one has been pending.
    waiting_since: Millis,
    received: Millis,
    pinged: bool,
    suspected: bool,
    fault: Option<Fault>,
    /// The due time of a fault that was deferred because its check ran late.
    deferred: Option<Millis>,
}

impl FailureDetector {
    /// Creates a detector for a new connection.
    pub fn new(now: Millis) -> Self {
        Self {
            waiting: 0,
            waiting_since: now,
            received: now,
            pinged: false,
            suspected: false,
            fault: None,
            deferred: None,
        }
    }

    /// Creates a detector for the successor of a silent connection. A frozen broker may still accept
    /// connections, so the fault lasts until something arrives.
    pub fn after_silence(now: Millis) -> Self {
        Self { fault: Some(Fault::Silent), ..Self::new(now) }
    }

    /// A prompt command was sent.
    pub fn sent(&mut self, now: Millis) {
        if self.waiting == 0 {
            self.waiting_since = now;
        }
        self.waiting = self.waiting.saturating_add(1);
    }

    /// A pending prompt command ended, with or without a response.
    pub fn ended(&mut self) {
        self.waiting = self.waiting.saturating_sub(1);
    }

    /// Bytes were received.
    pub fn received(&mut self, now: Millis) {
        self.received = now;
        self.pinged = false;
        self.fault = None;
    }

    /// Records whether gossip suspects the leader.
    pub fn suspect(&mut self, suspected: bool) {
        match (self.suspected, suspected) {
            (false, true) => {
                self.fault.get_or_insert(Fault::Suspected);
            }
            (true, false) if self.fault == Some(Fault::Suspected) => self.fault = None,
            _ => {}
        }
        self.suspected = suspected;
    }

    /// Checks for silence.
    pub fn check(&mut self, now: Millis) {
        // A suspicion may be confirmed by a more specific fault.
        if self.waiting == 0 || !matches!(self.fault, None | Some(Fault::Suspected)) {
            return;
        }
        let due = self.fault_due();
        if now < due {
            return;
        }
        if now >= due + LATE && self.deferred != Some(due) {
            self.deferred = Some(due);
            return;
        }
        self.fault = Some(Fault::Silent);
    }

    fn fault_due(&self) -> Millis {
        self.quiet_since() + SILENCE
    }

    /// Whether a missing response is the partition's fault, and not the connection's.
    pub fn is_working(&self, now: Millis) -> bool {
        self.fault.is_none() && now < self.fault_due()
    }

    /// Whether a ping is due. If so, it counts as sent.
    pub fn take_ping(&mut self, now: Millis) -> bool {
        let quiet = self.waiting > 0 && now >= self.quiet_since() + PING_AFTER;
        let due = !self.pinged && (quiet || self.fault.is_some());
        self.pinged |= due;
        due
    }

    /// The current fault, if any.
    pub fn fault(&self) -> Option<Fault> {
        self.fault
    }

    /// Whether a prompt command is pending.
    pub fn is_waiting(&self) -> bool {
        self.waiting > 0
    }

    /// The next time to call [`FailureDetector::check`] and [`FailureDetector::take_ping`].
    pub fn next_check(&self) -> Option<Millis> {
        if self.waiting == 0 {
            return None;
        }
        let ping = (!self.pinged).then(|| self.quiet_since() + PING_AFTER);
        let open = matches!(self.fault, None | Some(Fault::Suspected));
        let fault = open.then(|| self.fault_due());
        ping.into_iter().chain(fault).min()
    }

    fn quiet_since(&self) -> Millis {
        self.received.max(self.waiting_since)
    }
}

/// Debounces log messages about a partition's health: one line for each lasting change.
#[derive(Debug, Default)]
struct HealthLog {
    /// Whether the last line said that the partition is ejected.
    logged_ejected: bool,
    /// The time since which the state has differed, and the number of ejections at that time.
    since: Option<(Millis, u64)>,
}

impl HealthLog {
    /// Whether to log the state of a partition that was ejected this many `times`.
    fn should_log(&mut self, ejected: bool, times: u64, now: Millis) -> bool {
        if ejected == self.logged_ejected {
            self.since = None;
            return false;
        }
        match self.since.filter(|(_, before)| *before == times) {
            None => self.since = Some((now, times)),
            Some((since, _)) if now >= since + LOG_AFTER => {
                (self.logged_ejected, self.since) = (ejected, None);
                return true;
            }
            Some(_) => {}
        }
        false
    }
}

#[cfg(test)]
mod tests;
