//! Turns findings into problems: hides symptoms, waits out passing faults, and keeps each start.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Facts, Finding};
use super::kinds::{Kind, RESTART};
use super::series::Series;
use super::{calls, cluster, gateways, incidents, jobs, shares};
use beegate_actors::gateway::Cause;
use beegate_model::Millis;
use beegate_request_log::iso_time;
use beegate_rest_model::admin::JobType;
use beegate_rest_model::problems::{Problem, ProblemCount, Severity};

/// Maximum number of problems of one kind.
const PER_KIND_MAX: usize = 20;
/// While calls fail, a critical finding outlasts a gap of this length.
const GAP_MAX: Millis = Millis(15_000);

#[derive(Debug)]
struct Tracked {
    finding: Finding,
    since: Millis,
    since_wall: Millis,
    found_at: Millis,
    is_reported: bool,
}

#[derive(Debug)]
pub(super) struct Tracker {
    tracked: BTreeMap<(Kind, String), Tracked>,
    /// When each kind was last hidden, or the gateway started. Its delay begins no earlier, which
    /// gives workers the time to reconnect.
    hidden_at: BTreeMap<Kind, Millis>,
    marks: jobs::Marks,
    /// The counts of the last update's findings, including those that are no problems here.
    pub(super) counts: Vec<ProblemCount>,
}

impl Tracker {
    pub(super) fn new(now: Millis) -> Self {
        let hidden_at = Kind::ALL.iter().map(|kind| (*kind, now)).collect();
        Self { tracked: BTreeMap::new(), hidden_at, marks: jobs::Marks::new(), counts: Vec::new() }
    }

    /// Applies the rules, and returns the current problems, ordered by kind and severity.
    pub(super) fn update(&mut self, facts: &Facts) -> Vec<Problem> {
        // Of two findings with the same kind and subject, the earlier one counts.
        let mut found = Vec::new();
        cluster::find(facts, &mut found);
        gateways::find(facts, &mut found);
        calls::find(facts, &mut found);
        self.counts = found.iter().filter_map(count_of).collect();
        found.retain(|finding| finding.is_enough);
        found = found.into_iter().map(|finding| shares::weigh(finding, facts)).collect();
        jobs::find(facts, &mut self.marks, &mut found);
        incidents::find(facts, &mut found);
        self.track(found, facts);
        let mut reported: Vec<_> =
            self.tracked.values().filter(|entry| entry.is_reported).collect();
        reported.sort_by_key(|entry| (entry.finding.kind, entry.finding.severity));
        reported.iter().map(|entry| entry.problem(facts)).collect()
    }

    /// The current problems, for the metric.
    pub(super) fn series(&self) -> Series {
        let reported = self.tracked.values().filter(|entry| entry.is_reported);
        Series::of(reported.map(|entry| &entry.finding))
    }

    fn track(&mut self, found: Vec<Finding>, facts: &Facts) {
        let Facts { now, wall, .. } = *facts;
        let calls_fail = facts.calls.failed > 0
            || facts.failures.iter().any(|failure| failure.cause == Cause::Abandoned);
        let mut earlier = std::mem::take(&mut self.tracked);
        for finding in found {
            let kind = finding.kind;
            let key = (kind, finding.id().to_owned());
            let start = (now - finding.age).max(self.hidden_at[&kind]);
            let known = earlier.remove(&key).map(|entry| (entry.since, entry.since_wall));
            let (since, since_wall) = known.unwrap_or((start, wall - (now - start)));
            let is_reported = now - since >= kind.delay(facts.is_rehearsal);
            let finding = finding.harmful_if(!kind.follows_restart() || now - since >= RESTART);
            let entry = Tracked { finding, since, since_wall, found_at: now, is_reported };
            self.tracked.entry(key).or_insert(entry);
        }
        earlier.retain(|_, entry| {
            let is_outage = entry.finding.severity == Severity::Critical && calls_fail;
            is_outage && now - entry.found_at < GAP_MAX
        });
        self.tracked.append(&mut earlier);
        // Only a cause that fires an alert may hide its symptoms.
        let reported = self.tracked.values().filter(|entry| entry.is_reported);
        let causes = reported.filter(|entry| entry.finding.severity != Severity::Notice);
        let causes: BTreeSet<_> = causes.map(|entry| entry.finding.kind).collect();
        let is_hidden = |kind: &Kind| causes.iter().any(|cause| cause.hides(*kind));
        self.hidden_at.extend(Kind::ALL.iter().copied().filter(is_hidden).map(|kind| (kind, now)));
        self.tracked.retain(|(kind, _), _| !is_hidden(kind));
    }
}

fn count_of(finding: &Finding) -> Option<ProblemCount> {
    let count = finding.count?;
    let kind = finding.kind.definition().name.to_owned();
    Some(ProblemCount { kind, id: finding.id().to_owned(), count })
}

impl Tracked {
    /// After a refused handshake, the usual step would blame a server that works. The evidence of
    /// other kinds may quote callers.
    fn handshake_fix(&self) -> Option<String> {
        match self.finding.kind {
            Kind::NoBroker
            | Kind::RestApiDown
            | Kind::IdentityProviderDown
            | Kind::Handshakes
            | Kind::BacklogNotCounted => beegate_tls::fix_in(&self.finding.evidence),
            _ => None,
        }
    }

    fn problem(&self, facts: &Facts) -> Problem {
        let Finding { kind, next_step, .. } = self.finding;
        Problem {
            kind: kind.definition().name.to_owned(),
            severity: self.finding.severity,
            subject: self.finding.subject.clone(),
            rule: self.finding.rule.clone(),
            job_type: self.finding.job_type.as_ref().map(|name| name.job_type.clone()),
            summary: self.finding.summary.clone(),
            evidence: self.finding.evidence.clone(),
            count: self.finding.count,
            job_error: self.finding.job_error.clone(),
            next_step: self.handshake_fix().unwrap_or_else(|| next_step.to_owned()),
            since: iso_time(self.since_wall),
            age_ms: (facts.now - self.since).0,
            gateways: facts.gateways.iter().take(1).map(|own| own.member_id.clone()).collect(),
        }
    }
}

/// The first problems of each kind. The last of them says how many more there are.
pub(super) async fn listed(problems: &[Problem], job_types: &[JobType]) -> Vec<Problem> {
    let mut listed = Vec::new();
    for alike in problems.chunk_by(|a, b| a.kind == b.kind) {
        for mut problem in alike.iter().take(PER_KIND_MAX).cloned() {
            problem.evidence.extend(jobs::similar_type(&problem, job_types));
            listed.push(problem);
            // That search takes milliseconds, and this thread also serves the probes.
            tokio::task::yield_now().await;
        }
        let more = alike.len().saturating_sub(PER_KIND_MAX);
        if let Some(last) = listed.last_mut().filter(|_| more > 0) {
            last.evidence += &format!(" {more} more of this kind are not listed.");
        }
    }
    listed
}
