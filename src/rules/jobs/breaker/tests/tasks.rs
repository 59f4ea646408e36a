//! The breakers of single tasks.

use super::*;
use crate::job_rules::{Effect, JobRules, Rule, Source};

fn of_other_task(job: JobFacts<'_>) -> JobFacts<'_> {
    JobFacts { element: "refund", ..job }
}

/// The breaker of one task is open, and that of its tenant is closed.
fn open_task() -> Breakers {
    let breakers = open();
    breakers.completed(of_other_task(new(9)), Millis(1));
    breakers
}

#[test]
fn only_a_job_of_the_same_task_is_held_and_closes_it() {
    let breakers = open_task();
    assert_eq!(judge(&breakers, failed(2), 1_000), hold(5_000));
    assert_eq!(judge(&breakers, of_other_task(failed(4)), 1_000), Deliver);
    assert_eq!(judge(&breakers, JobFacts { process: "return", ..failed(5) }, 1_000), Deliver);
    assert_eq!(breakers.open(Millis(6_000)), [(scope(Some("a")), Millis(5_000))].into());
    assert_eq!(judge(&breakers, held(2), 6_000), FreeAttempt);
    breakers.completed(held(2), Millis(6_000));
    assert_eq!(judge(&breakers, held(1), 6_000), Deliver);
}

#[test]
fn all_tasks_share_the_rate_whatever_healthy_ones_do() {
    let breakers = open_task();
    (4..=6).for_each(|key| breakers.failed(of_other_task(failed(key)), Millis(2)));
    for (job, backoff) in [(failed(2), 5_000), (of_other_task(failed(4)), 5_020)] {
        breakers.completed(JobFacts { element: "healthy", ..new(9) }, Millis(job.key.0 + 1));
        assert_eq!(judge(&breakers, job, 1_000), hold(backoff));
    }
}

#[test]
fn a_held_job_opens_it_only_if_the_gateway_has_missed_its_failure() {
    let breakers = closed();
    breakers.failed(failed(1), Millis(0));
    breakers.completed(of_other_task(new(9)), Millis(1));
    assert_eq!(judge(&breakers, held(1), 5_000), Deliver);
    assert_eq!(judge(&breakers, held(2), 5_000), hold(5_000));
}

#[test]
fn other_gateways_learn_of_a_task_apart_from_the_tenants() {
    let activating = closed();
    let other = open_task();
    assert_eq!(other.evidence(Millis(1_000)).len(), 1);
    activating.merge_activity(&other.activity(Millis(1_000)), Millis(1_000));
    assert_eq!(judge(&activating, failed(1), 1_000), hold(5_000));
}

#[test]
fn a_rule_remembers_a_thousand_tasks() {
    let breakers = closed();
    for key in 0..1_100 {
        breakers.failed(JobFacts { element: &key.to_string(), ..failed(key) }, Millis(0));
    }
    let sent = serde_json::json!(breakers.activity(Millis(0))[0].1);
    assert_eq!(["tasks", "jobs"].map(|list| sent[list].as_array().unwrap().len()), [1_000; 2]);
}

#[test]
fn a_completion_of_another_task_at_a_peer_does_not_close_it() {
    let gateway = || {
        let mut rules = JobRules::new(false, Millis(0));
        let effect = Effect::Breaker(Protection::default());
        rules.configure(vec![Rule::new(scope(None), effect, Source::Configuration)]);
        rules.refresh(Millis(0));
        rules
    };
    let mut own = gateway();
    let peer = gateway();
    judge(&own.breakers(), held(1), 0);
    peer.breakers().completed(of_other_task(new(9)), Millis(500));
    own.responded("peer", peer.update_for("own", Millis(1_000)), Millis(1_000));
    assert_eq!(judge(&own.breakers(), held(2), 1_000), hold(5_000));
}
