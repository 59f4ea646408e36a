//! Whether the leader of a partition answers, and which commands are still sent there if not.
//!
//! A broker that was stopped or cut off keeps its connections open, so no error tells. The leader
//! connection feeds a [`FailureDetector`], one per connection, with what it sends and receives. What that finds
//! goes into a [`CircuitBreaker`], which the dispatcher reads for commands that any partition can take. A
//! command that only this partition can execute is never held back.
//!
//! Invariants: a fault lasts until something refutes it, not until what waited has timed out;
//! commands that take long by nature accuse nobody, and neither does a check that comes late, for then
//! it is this process that had no time to read; an ejected partition gets one probe per
//! [`PROBE_INTERVAL`], and none while an earlier command still waits.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, Ordering::Relaxed};

use beegate_model::{CommandKind, Millis};

/// After this long without any byte, with commands waiting, the broker is sent a heartbeat: brokers
/// of 8.6 answer it at once, even when a command takes long (cluster-protocol §9).
pub const PING_AFTER: Millis = Millis(400);
/// After this long without any byte, with commands waiting, the connection counts as silent. Longer
/// than a usual pause of a broker's garbage collector, shorter than anyone waits gladly.
pub const SILENCE: Millis = Millis(1_000);
/// After this long without an answer to any command, with commands waiting, the partition counts as
/// stuck although its broker is alive: a leader without a quorum behaves so.
pub const STUCK: Millis = Millis(5_000);
/// As many commands that time out without an answer to another between them mean the same.
pub const TIMEOUTS: u32 = 3;
/// A check that is so late finds no fault: what came meanwhile is read first.
const LATE: Millis = Millis(100);
/// A partition is reported as ejected or restored when it has been so for this long.
pub const LASTS: Millis = Millis(3_000);
/// Least time between two probes of an ejected partition.
pub const PROBE_INTERVAL: Millis = Millis(1_000);

/// What is wrong with a partition's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It could not be connected to.
    Unreachable,
    /// Nothing at all comes over its connection.
    Silent,
    /// It is alive but answers no command.
    Stuck,
    /// Several commands in a row timed out.
    TimingOut,
    /// Gossip suspects it, and it has not been heard since.
    Suspected,
}

impl Fault {
    const ALL: [Self; 5] =
        [Self::Unreachable, Self::Silent, Self::Stuck, Self::TimingOut, Self::Suspected];

    /// Its name in the admin API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::Silent => "silent",
            Self::Stuck => "stuck",
            Self::TimingOut => "timing_out",
            Self::Suspected => "suspected",
        }
    }
}

/// Whether a command should be answered soon: one that waits for the end of a process need not be.
#[must_use]
pub fn is_prompt(kind: CommandKind) -> bool {
    kind != CommandKind::CreateProcessInstanceWithResult
}

/// How a prompt command left the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// With the broker's answer, whatever it said.
    Responded,
    /// At its deadline.
    TimedOut,
    /// Nobody waited for it any more.
    Abandoned,
}

/// The state of one connection.
#[derive(Clone, Debug)]
pub struct FailureDetector {
    /// Prompt commands sent and not ended.
    waiting: u32,
    /// Since when there was always one of them.
    waiting_since: Millis,
    received: Millis,
    responded: Millis,
    timeouts: u32,
    pinged: bool,
    suspected: bool,
    fault: Option<Fault>,
    /// The fault that was put off because its check came late.
    put_off: Option<Millis>,
}

impl FailureDetector {
    /// Of a connection that was just established.
    #[must_use]
    pub fn new(now: Millis) -> Self {
        Self {
            waiting: 0,
            waiting_since: now,
            received: now,
            responded: now,
            timeouts: 0,
            pinged: false,
            suspected: false,
            fault: None,
            put_off: None,
        }
    }

    /// A prompt command was sent.
    pub fn sent(&mut self, now: Millis) {
        if self.waiting == 0 {
            self.waiting_since = now;
        }
        self.waiting = self.waiting.saturating_add(1);
    }

    /// A prompt command that was sent ended.
    pub fn ended(&mut self, now: Millis, end: End) {
        self.waiting = self.waiting.saturating_sub(1);
        match end {
            End::Responded => self.responded(now),
            End::TimedOut => {
                self.timeouts = self.timeouts.saturating_add(1);
                if self.timeouts >= TIMEOUTS {
                    self.fault.get_or_insert(Fault::TimingOut);
                }
            }
            End::Abandoned => {}
        }
    }

    /// A command was answered, perhaps too late for whoever waited.
    pub fn responded(&mut self, now: Millis) {
        self.responded = now;
        self.timeouts = 0;
        self.fault = None;
    }

    /// Bytes came.
    pub fn received(&mut self, now: Millis) {
        self.received = now;
        self.pinged = false;
        if matches!(self.fault, Some(Fault::Silent | Fault::Suspected)) {
            self.fault = None;
        }
    }

    /// What gossip thinks of the leader's member.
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

    /// Looks for how long nothing came.
    pub fn check(&mut self, now: Millis) {
        // A suspicion may turn out to be true.
        if self.waiting == 0 || !matches!(self.fault, None | Some(Fault::Suspected)) {
            return;
        }
        let due = self.fault_due();
        if now < due {
            return;
        }
        if now >= due + LATE && self.put_off != Some(due) {
            self.put_off = Some(due);
            return;
        }
        let silent = now >= self.quiet_since() + SILENCE;
        self.fault = Some(if silent { Fault::Silent } else { Fault::Stuck });
    }

    fn fault_due(&self) -> Millis {
        (self.quiet_since() + SILENCE).min(self.unanswered_since() + STUCK)
    }

    /// Whether a heartbeat should be sent now; if so it counts as sent.
    pub fn take_ping(&mut self, now: Millis) -> bool {
        let quiet = self.waiting > 0 && now >= self.quiet_since() + PING_AFTER;
        let due = !self.pinged && (quiet || self.fault == Some(Fault::Suspected));
        self.pinged |= due;
        due
    }

    /// What is wrong, if anything is.
    #[must_use]
    pub fn fault(&self) -> Option<Fault> {
        self.fault
    }

    /// Whether the answer to some command is awaited that would change that.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.waiting > 0
    }

    /// When [`FailureDetector::check`] or [`FailureDetector::take_ping`] next has something, if nothing happens.
    #[must_use]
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

    fn unanswered_since(&self) -> Millis {
        self.responded.max(self.waiting_since)
    }
}

/// Ejects a partition whose leader has a fault, and lets probes through to it. Written by the leader connection,
/// read by the dispatcher on another thread; each field stands for itself, so nothing is locked.
#[derive(Debug, Default)]
pub struct CircuitBreaker {
    /// 0 while there is none, else one more than the index in [`Fault::ALL`].
    fault: AtomicU8,
    since: AtomicI64,
    /// Whether no probe is wanted: the answer to an earlier command will tell.
    busy: AtomicBool,
    next_probe: AtomicI64,
    ejections: AtomicU64,
    probes: AtomicU64,
}

impl CircuitBreaker {
    /// Takes over what is wrong; `busy` while the answer to something already sent will tell more. True
    /// if the partition was ejected or restored.
    pub fn set(&self, now: Millis, fault: Option<Fault>, busy: bool) -> bool {
        self.busy.store(busy, Relaxed);
        let place = |fault| Fault::ALL.iter().position(|other| *other == fault);
        let code = fault.and_then(place).map_or(0, |at| at as u8 + 1);
        let before = self.fault.load(Relaxed);
        if before == 0 && code != 0 {
            self.since.store(now.0, Relaxed);
            self.next_probe.store((now + PROBE_INTERVAL).0, Relaxed);
            self.ejections.fetch_add(1, Relaxed);
        }
        self.fault.store(code, Relaxed);
        (before == 0) != (code == 0)
    }

    /// Whether the partition takes part in round robin.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        self.fault.load(Relaxed) == 0
    }

    /// Whether a command that another partition could take may be sent. While the partition is ejected,
    /// whoever is told yes is the probe and must send.
    pub fn admits(&self, now: Millis) -> bool {
        if self.is_healthy() {
            return true;
        }
        let due = self.next_probe.load(Relaxed);
        if self.busy.load(Relaxed) || now.0 < due {
            return false;
        }
        let next = (now + PROBE_INTERVAL).0;
        let won = self.next_probe.compare_exchange(due, next, Relaxed, Relaxed).is_ok();
        self.probes.fetch_add(u64::from(won), Relaxed);
        won
    }

    /// Why the partition is ejected, and since when.
    #[must_use]
    pub fn ejected(&self) -> Option<(Fault, Millis)> {
        let code = usize::from(self.fault.load(Relaxed));
        let fault = *Fault::ALL.get(code.checked_sub(1)?)?;
        Some((fault, Millis(self.since.load(Relaxed))))
    }

    /// How often the partition was ejected, and how many probes were let through.
    #[must_use]
    pub fn counts(&self) -> (u64, u64) {
        (self.ejections.load(Relaxed), self.probes.load(Relaxed))
    }
}

/// What a log says of a partition's health: one line for each change that lasts.
#[derive(Debug, Default)]
pub struct HealthLog {
    /// Whether the last line said that the partition is ejected.
    told: bool,
    /// Since when the opposite holds, and how often it had been ejected by then.
    since: Option<(Millis, u64)>,
}

impl HealthLog {
    /// Whether there is nothing to report unless the partition is ejected or restored.
    #[must_use]
    pub fn is_settled(&self, breaker: &CircuitBreaker) -> bool {
        breaker.is_healthy() != self.told
    }

    /// Looks at a partition. True when its state is worth a line now.
    pub fn should_log(&mut self, breaker: &CircuitBreaker, now: Millis) -> bool {
        let (ejected, times) = (!breaker.is_healthy(), breaker.counts().0);
        if ejected == self.told {
            self.since = None;
            return false;
        }
        match self.since.filter(|(_, before)| *before == times) {
            None => self.since = Some((now, times)),
            Some((since, _)) if now >= since + LASTS => {
                (self.told, self.since) = (ejected, None);
                return true;
            }
            Some(_) => {}
        }
        false
    }
}

#[cfg(test)]
mod tests;
