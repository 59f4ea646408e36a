//! Records which worker got which job, and checks the invariants:
//!
//! - No job reaches a worker after its deadline, or while another worker's lock holds.
//! - A job's retries change only when a worker fails it.
//! - Pauses and limits hold.
//!
//! The first has the exceptions of a plain gateway (ADR 0008). A job can be late by as much as a
//! freeze has delayed it. A gateway does not notice a late push if its clock is wrong, or if only the
//! broker's link has stalled.
//!
//! Times are those of the broker's clock.

use std::collections::BTreeMap;

use super::{GATEWAYS, HOLD_MAX, JobId, TIMEOUT, WRONG_CLOCK};

/// The retries of a new job. A worker fails a job at most once.
pub const RETRIES: i32 = 3;
/// A push that is accepted this close to the start of a fault may have its response held or lost.
const RESPONSE_IN_FLIGHT: std::ops::Range<i64> = -2_100..4_500;
/// The longest that a job takes to its gateway without a fault.
const LATENCY: i64 = 100;

/// A job as a worker received it.
#[derive(Clone, Copy, Debug)]
pub struct Delivery {
    pub job: JobId,
    pub worker: usize,
    pub gateway: usize,
    pub is_streamed: bool,
    pub is_pushed: bool,
    /// Whether it was polled for a client that the gateway could keep within its limit.
    pub is_paced: bool,
    pub retries: i32,
    pub deadline: i64,
    pub at: i64,
}

impl Delivery {
    pub fn activated(&self) -> i64 {
        self.deadline - TIMEOUT
    }
}

/// A time in which the messages of a gateway were held, or else those of the broker.
#[derive(Clone, Copy, Debug)]
pub struct Freeze {
    pub gateway: Option<usize>,
    pub from: i64,
    pub until: i64,
}

impl Freeze {
    /// Whether the job was under way during this time.
    fn overlaps(&self, delivery: &Delivery) -> bool {
        (self.from - LATENCY..self.until).contains(&delivery.activated())
    }

    fn affects(&self, gateway: usize) -> bool {
        self.gateway.is_none_or(|frozen| frozen == gateway)
    }
}

/// A rule that every gateway knows.
#[derive(Clone, Copy, Debug)]
pub enum Rule {
    Pause,
    Rate(u32),
    Concurrent(u32),
}

#[derive(Debug, Default)]
struct Job {
    /// Each with the time at which its worker was done with it.
    deliveries: Vec<(Delivery, Option<i64>)>,
    has_failure: bool,
    /// When the broker confirmed the failure.
    failed_at: Option<i64>,
    /// Whether the broker has confirmed a completion.
    is_completed: bool,
}

#[derive(Debug, Default)]
pub struct Ledger {
    jobs: BTreeMap<JobId, Job>,
    /// The rule in effect, and since when.
    pub rule: Option<(Rule, i64)>,
    /// Each gateway that lost contact with the broker, and when.
    pub outages: Vec<(usize, i64)>,
    pub freezes: Vec<Freeze>,
    pub deliveries: usize,
    /// Jobs that ran twice because the broker did not learn in time that their push was accepted.
    /// The protocol leaves no way to prevent that.
    pub unconfirmed_pushes: usize,
    pub violations: Vec<String>,
}

impl Ledger {
    pub fn delivered(&mut self, delivery: Delivery) {
        self.deliveries += 1;
        if delivery.at >= delivery.deadline && !self.is_late_by_a_freeze(&delivery) {
            self.violations.push(format!("delivered after its deadline: {delivery:?}"));
        }
        self.check_lock(&delivery);
        let job = self.jobs.entry(delivery.job).or_default();
        let is_failed = job.failed_at.is_some_and(|at| at <= delivery.activated());
        let expected = RETRIES - i32::from(job.has_failure)..=RETRIES - i32::from(is_failed);
        if !expected.contains(&delivery.retries) {
            self.violations.push(format!("retries not in {expected:?}: {delivery:?}"));
        }
        job.deliveries.push((delivery, None));
        self.check_rule(&delivery);
    }

    /// Records that the worker sends its result.
    pub fn finished(&mut self, delivery: &Delivery, is_failure: bool, now: i64) {
        let job = self.jobs.get_mut(&delivery.job).expect("was delivered");
        job.has_failure |= is_failure;
        let is_same = |known: &Delivery| (known.worker, known.at) == (delivery.worker, delivery.at);
        let entry = job.deliveries.iter_mut().find(|(known, _)| is_same(known));
        entry.expect("was delivered").1 = Some(now);
    }

    pub fn failure_confirmed(&mut self, job: JobId, now: i64) {
        self.jobs.get_mut(&job).expect("was delivered").failed_at = Some(now);
    }

    pub fn completion_confirmed(&mut self, job: JobId) {
        self.jobs.get_mut(&job).expect("was delivered").is_completed = true;
    }

    /// Whether a freeze delayed the job, which then spent no more than its time in the gateway. A
    /// push may have been tried at the frozen gateway first.
    fn is_late_by_a_freeze(&self, delivery: &Delivery) -> bool {
        self.freezes.iter().any(|freeze| {
            freeze.overlaps(delivery)
                && (delivery.is_pushed || freeze.affects(delivery.gateway))
                && delivery.at <= freeze.until + LATENCY + TIMEOUT / 4 * 3
        })
    }

    /// Whether a push was held on its way to a gateway that has a wrong clock, or that the other
    /// gateways still reached.
    fn is_unnoticed_late_push(&self, delivery: &Delivery) -> bool {
        let is_unnoticed = |freeze: &Freeze| match freeze.gateway {
            Some(frozen) => frozen == WRONG_CLOCK && frozen == delivery.gateway,
            None => true,
        };
        let mut freezes = self.freezes.iter().filter(|freeze| freeze.overlaps(delivery));
        delivery.is_pushed && freezes.any(is_unnoticed)
    }

    fn check_lock(&mut self, new: &Delivery) {
        let Some(job) = self.jobs.get(&new.job) else { return };
        for (old, done) in &job.deliveries {
            let released = done.map_or(old.deadline, |done| done.min(old.deadline));
            if new.activated() >= released || old.activated() >= new.deadline {
                continue;
            }
            let is_in_doubt = |&(gateway, since): &(usize, i64)| {
                let until_outage = since - old.at;
                gateway == old.gateway && RESPONSE_IN_FLIGHT.contains(&until_outage)
            };
            if old.is_streamed && self.outages.iter().any(is_in_doubt) {
                self.unconfirmed_pushes += 1;
            } else if !self.is_unnoticed_late_push(old) && !self.is_unnoticed_late_push(new) {
                self.violations.push(format!("locked twice: {old:?} and {new:?}"));
            }
        }
    }

    /// Whether the late result of an earlier run has ended the job, and so freed its slot. A frozen
    /// gateway can hold a result that was sent before this run began.
    fn was_overtaken(&self, run: &Delivery) -> bool {
        let job = &self.jobs[&run.job];
        job.is_completed || job.deliveries.iter().any(|(_, done)| *done >= Some(run.activated()))
    }

    fn check_rule(&mut self, new: &Delivery) {
        let Some((rule, since)) = self.rule.filter(|(_, since)| new.activated() >= *since) else {
            return;
        };
        let all = self.jobs.values().flat_map(|job| &job.deliveries);
        let covered = all.filter(|(delivery, _)| delivery.activated() >= since);
        let (count, limit) = match rule {
            Rule::Pause => (covered.count(), 0),
            Rule::Rate(rate) => {
                // A gateway that is cut off from the others takes the whole rate for itself.
                let outages = self.outages.iter().filter(|(_, at)| *at >= since).count() as i64;
                let seconds = (new.at - since + outages * HOLD_MAX) / 1_000 + 3;
                (covered.count(), rate as usize * seconds as usize + GATEWAYS)
            }
            Rule::Concurrent(limit) => {
                let held = covered.filter(|(old, done)| done.is_none() && old.deadline > new.at);
                (held.filter(|(old, _)| !self.was_overtaken(old)).count(), limit as usize)
            }
        };
        if count > limit {
            self.violations.push(format!("{count} jobs under {rule:?}: {new:?}"));
        }
    }
}
