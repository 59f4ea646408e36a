//! The guarantees, as pure checks of a history. Its calls and jobs are in the order of their starts.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};

use super::exceptions::Exceptions;
use super::history::{
    Call, Command, History, JOB_TIMEOUT, Job, KEY_TTL, Outcome, PARTITIONS, RETRIES, SLOTS, Span,
    TICKS, Time,
};
use super::models::{LAST, LIMITED, MESSAGE, PAUSED, PROTECTED};
use super::schedule::Step;

/// How far the clocks of two processes may differ. Each reads the wall clock only at times.
const CLOCK_ERROR: Time = 50;
/// The least time that the last retry of a protected job waits.
const LAST_RETRY_WAIT: Time = 5_000;
/// The message of a panic that `beegate fault` has caused.
pub const ORDERED_PANIC: &str = "beegate fault";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Guarantee {
    OneResponse,
    AtMostOnce,
    IdempotencyKey,
    MessageId,
    RefusalHasNoEffect,
    NothingLost,
    InstancesEnd,
    OneWorker,
    JobInTime,
    Pause,
    Limit,
    RetriesKept,
    LastRetryWaits,
    Deployment,
    Timer,
    OneWriter,
    Recovery,
    FaultsApply,
    NoPanic,
}

impl Guarantee {
    pub const CLAIMS: [(Self, &str); 19] = [
        (Self::OneResponse, "a running gateway gives each call its own response"),
        (Self::AtMostOnce, "no command is executed twice"),
        (Self::IdempotencyKey, "an idempotency key creates one instance"),
        (Self::MessageId, "a message id is accepted once"),
        (Self::RefusalHasNoEffect, "a refused command has no effect"),
        (Self::NothingLost, "an accepted command has its effect"),
        (Self::InstancesEnd, "every instance ends"),
        (Self::OneWorker, "no job is activated again within its timeout"),
        (Self::JobInTime, "no job arrives after its timeout"),
        (Self::Pause, "no paused job is delivered"),
        (Self::Limit, "no more jobs are in progress than the limit allows"),
        (Self::RetriesKept, "only its workers lower the retries of a protected job"),
        (Self::LastRetryWaits, "no protected job uses up its retries at once"),
        (Self::Deployment, "a deployment reaches all partitions or none"),
        (Self::Timer, "a start timer fires as often as it says"),
        (Self::OneWriter, "no two instances have one key, and no task has two jobs"),
        (Self::Recovery, "each gateway finds all partitions and its peer again"),
        (Self::FaultsApply, "every fault takes effect"),
        (Self::NoPanic, "nothing panics by itself"),
    ];
}

/// A case in which a guarantee did not hold.
#[derive(Debug, Serialize)]
pub struct Finding {
    pub guarantee: Guarantee,
    /// Whether the manual admits it.
    pub is_exception: bool,
    evidence: Value,
}

pub fn check(history: &History) -> Vec<Finding> {
    let mut checker =
        Checker { history, exceptions: Exceptions::of(history), findings: Vec::new() };
    checker.responses();
    let jobs = group(&history.jobs, |job| &job.variables.id);
    for (id, calls) in group(&history.calls, |call| &call.id) {
        let jobs = jobs.get(id).map_or(&[][..], Vec::as_slice);
        checker.instance(&calls, jobs);
        checker.marks(&calls, jobs);
    }
    checker.deliveries();
    checker.rules();
    checker.breaker();
    checker.cluster();
    checker.findings
}

/// The number of instances that the timer has started.
pub fn ticks(history: &History) -> usize {
    group(history.jobs.iter().filter(|job| job.variables.id.is_empty()), |job| job.instance).len()
}

/// Whether the partitions that have a process agree with the response to its deployment.
pub fn is_deployed_as_reported(call: &Call, partitions: &BTreeSet<i32>) -> bool {
    match partitions.len() {
        0 => !is_accepted(call),
        count => count == usize::from(PARTITIONS) && !call.response.outcome.denies_effect(),
    }
}

fn is_accepted(call: &Call) -> bool {
    call.response.outcome == Outcome::Accepted
}

fn group<'a, T, K: Ord>(
    items: impl IntoIterator<Item = &'a T>,
    key: impl Fn(&'a T) -> K,
) -> BTreeMap<K, Vec<&'a T>> {
    let mut groups = BTreeMap::<K, Vec<_>>::new();
    for item in items {
        groups.entry(key(item)).or_default().push(item);
    }
    groups
}

/// The completions and failures of a job.
fn results(history: &History, key: i64) -> impl Iterator<Item = &Call> {
    history.calls.iter().filter(move |call| {
        matches!(call.command, Command::Complete { job, .. } | Command::Fail { job, .. } if job == key)
    })
}

/// Whether a result may have reached a gateway or a broker within this span. One with an unknown
/// outcome may do so after its call has ended.
fn may_act_in(result: &Call, span: Span) -> bool {
    let is_open = matches!(result.response.outcome, Outcome::Unknown | Outcome::NoResponse);
    result.span.start <= span.end && (is_open || result.span.end + CLOCK_ERROR >= span.start)
}

struct Checker<'a> {
    history: &'a History,
    exceptions: Exceptions,
    findings: Vec<Finding>,
}

impl Checker<'_> {
    fn violated(&mut self, guarantee: Guarantee, evidence: impl Serialize) {
        self.violated_unless(false, guarantee, evidence);
    }

    fn violated_unless(
        &mut self,
        is_exception: bool,
        guarantee: Guarantee,
        evidence: impl Serialize,
    ) {
        self.findings.push(Finding { guarantee, is_exception, evidence: json!(evidence) });
    }

    fn responses(&mut self) {
        for call in &self.history.calls {
            let is_missing =
                matches!(call.response.outcome, Outcome::NoResponse | Outcome::NotConnected);
            let is_foreign = call.response.result.as_ref().is_some_and(|it| it.id != call.id);
            if is_foreign || (is_missing && !self.exceptions.may_lack_response(call)) {
                self.violated(Guarantee::OneResponse, call);
            }
        }
    }

    /// The calls with one id start at most one instance, which ends.
    fn instance(&mut self, calls: &[&Call], jobs: &[&Job]) {
        use Command::{Cancel, Create, Publish, Signal};
        let mut starts = calls.to_vec();
        starts
            .retain(|it| matches!(it.command, Create { .. } | Signal | Publish { name: MESSAGE }));
        let Some(first) = starts.first() else { return };
        let evidence = (calls, jobs);
        let returned = starts.iter().filter_map(|call| call.response.instance);
        let instances: BTreeSet<_> = jobs.iter().map(|job| job.instance).chain(returned).collect();
        if instances.len() > 1 {
            match first.command {
                Create { keyed: true, .. } => {
                    let last = starts.iter().map(|call| call.span.end).max().unwrap_or_default();
                    let has_expired = last - first.span.start >= KEY_TTL;
                    self.violated_unless(has_expired, Guarantee::IdempotencyKey, evidence);
                }
                Publish { .. } => self.violated(Guarantee::MessageId, evidence),
                _ => self.violated(Guarantee::AtMostOnce, evidence),
            }
        }
        let outcomes = || starts.iter().map(|call| call.response.outcome);
        if !instances.is_empty() && outcomes().all(Outcome::denies_effect) {
            self.violated(Guarantee::RefusalHasNoEffect, evidence);
        }

        let cancel = calls.iter().find(|call| matches!(call.command, Cancel { .. }));
        let has_ended =
            |key: &i64| jobs.iter().any(|it| it.instance == *key && it.job_type == LAST);
        if let Some(cancel) = cancel.filter(|call| !call.response.outcome.denies_effect()) {
            let went_on = jobs.iter().any(|job| job.activated > cancel.span.end + CLOCK_ERROR);
            if is_accepted(cancel) && went_on {
                self.violated(Guarantee::NothingLost, evidence);
            }
        } else if jobs.is_empty() {
            if outcomes().any(|outcome| matches!(outcome, Outcome::Accepted | Outcome::Exists)) {
                self.violated(Guarantee::NothingLost, evidence);
            }
        } else if !instances.iter().all(has_ended) {
            self.violated(Guarantee::InstancesEnd, evidence);
        }
    }

    /// Messages and completions leave their numbers in the variables of later jobs.
    fn marks(&mut self, calls: &[&Call], jobs: &[&Job]) {
        let has_ended = jobs.iter().any(|job| job.job_type == LAST);
        for (command, attempts) in group(calls.iter().copied(), |call| &call.command) {
            let Some(mark) = command.mark() else { continue };
            if attempts.iter().filter(|call| is_accepted(call)).count() > 1 {
                match command {
                    Command::Publish { .. } => self.violated(Guarantee::MessageId, &attempts),
                    _ => self.violated(Guarantee::AtMostOnce, &attempts),
                }
                continue;
            }
            for call in attempts {
                let is_seen =
                    jobs.iter().any(|job| job.variables.marks.get(mark) == Some(&call.number));
                if is_seen && call.response.outcome.denies_effect() {
                    self.violated(Guarantee::RefusalHasNoEffect, (call, jobs));
                } else if !is_seen && is_accepted(call) && has_ended && mark != LAST {
                    self.violated(Guarantee::NothingLost, (call, jobs));
                }
            }
        }
    }

    fn deliveries(&mut self) {
        let history = self.history;
        for (key, deliveries) in group(&history.jobs, |job| job.key) {
            for (earlier, later) in deliveries.iter().zip(&deliveries[1..]) {
                let (failures, completions): (Vec<_>, Vec<_>) = results(history, key)
                    .filter(|call| !call.response.outcome.denies_effect())
                    .partition(|call| matches!(call.command, Command::Fail { .. }));
                let between = Span { start: earlier.activated, end: later.work.start };
                if later.activated + CLOCK_ERROR < earlier.activated + JOB_TIMEOUT
                    && !failures.iter().any(|failure| may_act_in(failure, between))
                {
                    let is_exception = self.exceptions.was_unconfirmed(history, earlier, between);
                    self.violated_unless(is_exception, Guarantee::OneWorker, (earlier, later));
                }
                let is_before = |call: &Call| call.span.end + CLOCK_ERROR < later.activated;
                if completions.iter().any(|call| is_accepted(call) && is_before(call)) {
                    self.violated(Guarantee::NothingLost, (completions, later));
                }
            }
        }
        for job in history.jobs.iter().filter(|job| job.work.start > job.activated + JOB_TIMEOUT) {
            let under_way = Span { start: job.activated, end: job.work.start };
            let is_exception = self.exceptions.was_away(job.gateway, under_way);
            self.violated_unless(is_exception, Guarantee::JobInTime, job);
        }
        for jobs in group(&history.jobs, |job| job.instance).into_values() {
            let conflict = |a: &Job, b: &Job| {
                a.variables.id != b.variables.id || (a.job_type == b.job_type && a.key != b.key)
            };
            if jobs.iter().any(|a| jobs.iter().any(|b| conflict(a, b))) {
                self.violated(Guarantee::OneWriter, jobs);
            }
        }
    }

    fn rules(&mut self) {
        let history = self.history;
        let ruled = || history.jobs.iter().filter(|job| job.work.start < history.rules_lifted);
        for job in ruled().filter(|job| job.job_type == PAUSED) {
            self.violated_unless(self.exceptions.may_ignore_rules(job), Guarantee::Pause, job);
        }
        let limited = || ruled().filter(|job| job.job_type == LIMITED);
        for at in limited().map(|job| job.work.start) {
            let has_slot = |job: &&Job| {
                let since = Span { start: job.activated, end: at };
                // The late result of an earlier delivery frees the slot too.
                (job.work.start..job.work.end.min(job.activated + JOB_TIMEOUT)).contains(&at)
                    && !results(history, job.key).any(|result| may_act_in(result, since))
            };
            let in_progress: Vec<_> = limited().filter(has_slot).collect();
            if in_progress.len() > SLOTS {
                let counted = in_progress.iter().filter(|it| !self.exceptions.may_ignore_rules(it));
                self.violated_unless(counted.count() <= SLOTS, Guarantee::Limit, in_progress);
            }
        }
    }

    /// That every held job runs after its outage is part of [`Guarantee::InstancesEnd`].
    fn breaker(&mut self) {
        let protected = self.history.jobs.iter().filter(|job| job.job_type == PROTECTED);
        for (key, deliveries) in group(protected, |job| job.key) {
            for job in &deliveries {
                let mut least = RETRIES;
                for call in results(self.history, key) {
                    if let Command::Fail { retries, .. } = call.command
                        && call.span.start <= job.work.start
                    {
                        least = least.min(retries);
                    }
                }
                let age = job.activated - deliveries[0].activated;
                if job.retries < least {
                    self.violated(Guarantee::RetriesKept, &deliveries);
                } else if job.retries == 1 && age + CLOCK_ERROR < LAST_RETRY_WAIT {
                    self.violated(Guarantee::LastRetryWaits, &deliveries);
                }
            }
        }
    }

    fn cluster(&mut self) {
        let History { faults, calls, log, ending, .. } = self.history;
        for call in calls {
            if let Some(partitions) = ending.deployed.get(&call.id)
                && !is_deployed_as_reported(call, partitions)
            {
                self.violated(Guarantee::Deployment, (call, partitions));
            }
        }
        if ticks(self.history) != TICKS {
            self.violated(Guarantee::Timer, ticks(self.history));
        }
        if ending.running > 0 {
            self.violated(Guarantee::InstancesEnd, ending.running);
        }
        for gateway in &ending.unrecovered {
            self.violated(Guarantee::Recovery, gateway);
        }
        for fault in faults {
            let Some(error) = &fault.error else { continue };
            // The schedule knows neither who leads a partition, nor when clients have reconnected.
            let is_exception = match fault.step {
                Step::Move { .. } => error.contains("not running") || error.contains("no leader"),
                Step::Panic { actor: "session" | "leader-connection", .. } => {
                    error.contains("actor at the moment")
                }
                _ => false,
            };
            self.violated_unless(is_exception, Guarantee::FaultsApply, fault);
        }
        for (_, line) in log {
            // A problem only repeats an earlier line, and may leave out its message.
            let is_panic = line.contains("panicked") && !line.contains("event=problem_");
            if is_panic && !line.contains(ORDERED_PANIC) {
                self.violated(Guarantee::NoPanic, line);
            }
        }
    }
}
