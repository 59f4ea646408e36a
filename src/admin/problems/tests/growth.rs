//! The cost of the diagnosis with many job types. Allocations stand for CPU time.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use super::*;
use crate::backlog::Backlog;
use crate::listing::{job_types_of, type_name};
use beegate_actors::gateway::{Effect, Fatal, JobTypeReport, Rule, Scope};
use beegate_config::Config;

fn limit(job_type: &str) -> Rule {
    let scope =
        Scope { physical_tenant: "default".into(), job_type: job_type.into(), tenant: None };
    Rule::new(scope, Effect::Concurrency(1), serde_json::from_value(json!("admin")).unwrap())
}

/// Of every three types, one has a worker, one only jobs, and one only a rule.
fn job_types(count: usize) -> (Vec<JobTypeReport>, Vec<Rule>) {
    let mut reports = Vec::new();
    let mut rules = Vec::new();
    for number in 0..count {
        let name = type_name(&format!("task-{number}"), None);
        let mut report = JobTypeReport { name, ..JobTypeReport::default() };
        match number % 3 {
            0 => report.asked_ms_ago = Some(0),
            1 => (report.announced_ms_ago, report.without_worker) = (Some(600_000), true),
            _ => rules.push(limit(&report.name.job_type)),
        }
        reports.push(report);
    }
    (reports, rules)
}

/// The allocations of one run, and the most of them between two chances for a probe.
fn cost(count: usize, backlog: &Backlog) -> (u64, u64) {
    let (reports, rules) = job_types(count);
    let mut tracker = Tracker::new(Millis(0));
    let mut facts = healthy(Millis(0));
    let mut problems = Vec::new();
    let rules_applied = allocation_counter::measure(|| {
        facts.job_types = job_types_of(reports, &rules, backlog);
        tracker.update(&facts);
        facts.now = Millis(3_600_000);
        problems = tracker.update(&facts);
    });
    let mut listing = pin!(listed(&problems, &facts.job_types));
    let mut result = None;
    let mut steps = Vec::new();
    while result.is_none() {
        let step = allocation_counter::measure(|| {
            if let Poll::Ready(done) =
                listing.as_mut().poll(&mut Context::from_waker(Waker::noop()))
            {
                result = Some(done);
            }
        });
        steps.push(step.count_total);
    }
    let result = result.unwrap();
    assert_eq!(kinds(&result), [["no_worker"; 20], ["rule_unused"; 20]].concat());
    assert!(result.iter().all(|problem| problem.evidence.contains("similar type 'task-")));
    let total = rules_applied.count_total + steps.iter().sum::<u64>();
    (total, steps.into_iter().max().unwrap())
}

#[tokio::test]
async fn the_diagnosis_is_linear_and_lets_probes_pass() {
    let endpoint = harness::broker::endpoint("127.0.0.1:1".parse().unwrap());
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let (gateway, shutdown) =
        beegate_actors::Gateway::detached(Config::defaults(), endpoint, Default::default(), fatal)
            .unwrap();
    let backlog = Backlog::new(
        &gateway.config(),
        &beegate_config::ReadsApi::Absent,
        gateway.workers().clone(),
    );
    let (few, _) = cost(100, &backlog);
    let (many, longest_step) = cost(1_000, &backlog);
    shutdown.stop(std::time::Duration::ZERO).await;
    assert!(many < 12 * few, "{few} allocations, and {many} for ten times the types");
    assert!(longest_step < many / 20, "{longest_step} of {many} allocations in one step");
}
