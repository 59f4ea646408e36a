//! One test for each rule and exception. `actors/jobs/breaker/simulation.rs` runs whole fleets.

mod grace;
mod tasks;

use beegate_model::jobs::BreakerSettings;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, Key, Millis};

use super::Verdict::{Deliver, FreeAttempt, Hold};
use super::*;
use crate::scope::Scope;

fn scope(tenant: Option<&str>) -> Scope {
    let physical_tenant = DEFAULT_PHYSICAL_TENANT.to_owned();
    let job_type = "pay".to_owned();
    Scope { physical_tenant, job_type, tenant: tenant.map(str::to_owned) }
}

fn protection(after: u32, rate: u32) -> Protection {
    Protection { breaker: BreakerSettings { after, rate }, grace: None }
}

fn closed() -> Breakers {
    let breakers = Breakers::default();
    breakers.set_rules([(&scope(None), Protection::default())].into_iter());
    breakers
}

/// Three jobs have failed at time zero, and the first is held.
fn open() -> Breakers {
    let breakers = closed();
    for key in 1..=3 {
        breakers.failed(failed(key), Millis(0));
    }
    assert_eq!(judge(&breakers, failed(1), 0), hold(5_000));
    breakers
}

fn new(key: i64) -> JobFacts<'static> {
    JobFacts {
        key: Key(key),
        physical_tenant: DEFAULT_PHYSICAL_TENANT,
        job_type: "pay",
        tenant: "a",
        process: "order",
        element: "charge",
        retries: 3,
        backoff: Millis(0),
        error: "",
    }
}

fn failed(key: i64) -> JobFacts<'static> {
    JobFacts { retries: 2, error: "refused", ..new(key) }
}

fn held(key: i64) -> JobFacts<'static> {
    let error = "Held by beegate's circuit breaker. Last error: refused";
    JobFacts { error, backoff: Millis(5_000), ..failed(key) }
}

fn hold(backoff: i64) -> Verdict {
    Hold { backoff: Millis(backoff), message: held(0).error.to_owned() }
}

fn judge(breakers: &Breakers, job: JobFacts<'_>, now: i64) -> Verdict {
    breakers.judge(job, Millis(now)).expect("the job is protected")
}

#[test]
fn it_opens_when_three_different_jobs_have_failed_since_a_completion() {
    let breakers = closed();
    breakers.failed(failed(9), Millis(0));
    breakers.completed(new(8), Millis(1));
    for job in [failed(1), failed(1), JobFacts { retries: 0, ..failed(4) }] {
        breakers.failed(job, Millis(2));
    }
    assert_eq!(judge(&breakers, failed(1), 2), Deliver);
    breakers.failed(failed(3), Millis(3));
    assert_eq!(judge(&breakers, failed(1), 3), hold(5_000));
}

#[test]
fn an_open_breaker_holds_only_the_retries_of_its_own_type_and_tenant() {
    let breakers = open();
    assert_eq!(judge(&breakers, JobFacts { retries: 1, ..new(4) }, 0), Deliver);
    assert_eq!(judge(&breakers, JobFacts { retries: 0, ..failed(5) }, 0), Deliver);
    assert_eq!(judge(&breakers, JobFacts { tenant: "b", ..failed(6) }, 0), Deliver);
    assert_eq!(breakers.judge(JobFacts { job_type: "mail", ..failed(7) }, Millis(0)), None);
    assert_eq!(breakers.judge(JobFacts { physical_tenant: "eu", ..failed(8) }, Millis(0)), None);
}

#[test]
fn the_backoff_is_a_tenth_of_the_outage_between_5_and_60_seconds() {
    for (open_for, backoff) in [(20_000, 5_000), (200_000, 20_000), (2_000_000, 60_000)] {
        let breakers = open();
        // The jobs keep coming back.
        for now in (0..open_for).step_by(60_000) {
            judge(&breakers, held(1), now);
            judge(&breakers, held(2), now);
        }
        assert_eq!(judge(&breakers, held(3), open_for), FreeAttempt);
        assert_eq!(judge(&breakers, held(2), open_for), hold(backoff));
    }
}

#[test]
fn held_jobs_come_back_at_the_rate() {
    let breakers = open();
    // 50 jobs a second are 20 ms apart, and 4 are 250 ms apart.
    assert_eq!(judge(&breakers, failed(2), 0), hold(5_020));
    breakers.set_rules([(&scope(None), protection(3, 4))].into_iter());
    assert_eq!(judge(&breakers, failed(3), 0), hold(5_270));
}

#[test]
fn held_jobs_take_turns_at_one_free_attempt_in_five_seconds() {
    let breakers = open();
    let is_tried = |key, now| judge(&breakers, held(key), now) == FreeAttempt;
    assert!(!is_tried(1, 4_999));
    assert!(is_tried(1, 5_000));
    assert!(!is_tried(2, 5_000));
    assert!(!is_tried(1, 10_000), "it has had its turn");
    assert!(is_tried(2, 10_000));
    assert!(!is_tried(2, 10_000));
    assert!(is_tried(1, 20_000), "no other job has come");
}

/// A worker with one slot gets no job during an attempt, and brokers offer the oldest jobs first.
#[test]
fn after_a_slow_free_attempt_all_retries_make_way_for_new_jobs() {
    let breakers = open();
    assert_eq!(judge(&breakers, held(2), 5_000), FreeAttempt);
    assert_eq!(judge(&breakers, held(1), 35_000), hold(5_000));
    assert_eq!(judge(&breakers, failed(2), 35_000), hold(5_020));
}

#[test]
fn a_failure_long_after_the_last_held_job_begins_a_new_outage() {
    let breakers = open();
    let hour = 3_600_000;
    breakers.failed(failed(4), Millis(hour));
    assert_eq!(judge(&breakers, failed(4), hour), hold(5_000));
    assert_eq!(breakers.open(Millis(hour + 6_000))[&scope(Some("a"))], Millis(6_000));
}

#[test]
fn it_is_shown_while_a_free_attempt_waits_for_its_workers_backoff() {
    let breakers = open();
    assert_eq!(judge(&breakers, held(1), 5_000), FreeAttempt);
    breakers.failed(JobFacts { backoff: Millis(600_000), ..failed(1) }, Millis(5_000));
    assert_eq!(breakers.open(Millis(600_000)).len(), 1);
}

#[test]
fn a_new_rule_for_a_tenant_leaves_no_open_breaker_behind() {
    let breakers = open();
    let settings = Protection::default();
    breakers.set_rules([(&scope(None), settings), (&scope(Some("a")), settings)].into_iter());
    assert_eq!(judge(&breakers, held(1), 5_000), hold(5_000));
    breakers.completed(new(4), Millis(6_000));
    assert!(breakers.open(Millis(20_000)).is_empty());
}

#[test]
fn the_first_completion_closes_it() {
    let breakers = open();
    breakers.completed(new(4), Millis(1));
    assert_eq!(judge(&breakers, held(1), 5_000), Deliver);
    assert!(breakers.open(Millis(5_000)).is_empty());
}

#[test]
fn a_stray_completion_does_not_reset_the_age_that_alerts_read() {
    let breakers = open();
    breakers.completed(new(4), Millis(20_000));
    (1..=3).for_each(|key| breakers.failed(failed(key), Millis(21_000)));
    assert_eq!(judge(&breakers, failed(1), 21_000), hold(5_000));
    assert_eq!(breakers.open(Millis(26_000))[&scope(Some("a"))], Millis(26_000));
}

#[test]
fn one_bad_worker_among_good_ones_does_not_lengthen_the_holds() {
    let breakers = closed();
    for now in 0..10 {
        (1..=3).for_each(|key| breakers.failed(failed(key), Millis(now)));
        assert_eq!(judge(&breakers, failed(1), now), hold(5_000));
        breakers.completed(new(4), Millis(now));
    }
}

#[test]
fn a_hold_keeps_the_whole_characters_in_the_first_500_bytes_of_the_error() {
    let job = JobFacts { error: &"€".repeat(3_000), ..failed(2) };
    let message = format!("{HELD}{}", "€".repeat(166));
    assert_eq!(judge(&open(), job, 1_000), Hold { backoff: Millis(5_000), message });
}

#[test]
fn a_last_retry_waits_five_seconds_even_if_its_hold_fails() {
    let breakers = closed();
    let last = JobFacts { retries: 1, ..failed(1) };
    let delay = Hold { backoff: Millis(5_000), message: "refused".to_owned() };
    assert_eq!(judge(&breakers, last, 0), delay);
    assert_eq!(judge(&closed(), JobFacts { backoff: Millis(5_000), ..last }, 5_000), Deliver);
    // Without the backoff in its record, it has come back after its timeout.
    assert_eq!(judge(&breakers, last, 3_000), delay);
    assert_eq!(judge(&breakers, last, 6_000), Deliver);
}

#[test]
fn a_job_with_its_workers_own_backoff_is_held_only_before_its_last_retry() {
    let breakers = open();
    let job = JobFacts { backoff: Millis(2_000), ..failed(2) };
    assert_eq!(judge(&breakers, job, 2_000), Deliver);
    assert_eq!(judge(&breakers, JobFacts { retries: 1, ..job }, 4_000), hold(5_000));
}

#[test]
fn a_failure_without_a_message_shows_in_its_reply_or_in_the_retries() {
    let breakers = open();
    let silent = |key| JobFacts { error: "", ..failed(key) };
    let expected = Hold { backoff: Millis(5_000), message: format!("{HELD}no message") };
    breakers.failed(silent(4), Millis(0));
    assert_eq!(judge(&breakers, silent(4), 1_000), expected);

    assert_eq!(judge(&breakers, new(5), 1_000), Deliver);
    assert_eq!(judge(&breakers, new(5), 2_000), Deliver, "it has only timed out");
    assert_eq!(judge(&breakers, silent(5), 3_000), expected);
}

#[test]
fn gateways_count_together_whatever_their_clocks_show() {
    let activating = closed();
    let other = closed();
    let ahead = 900_000;
    let exchange = |now| activating.merge(&other.evidence(Millis(now + ahead)), Millis(now));
    other.completed(new(9), Millis(ahead));
    other.failed(failed(1), Millis(ahead + 10));
    other.failed(failed(2), Millis(ahead + 10));
    activating.failed(failed(3), Millis(10));
    exchange(1_000);
    assert_eq!(judge(&activating, failed(1), 1_000), hold(5_000));
    other.completed(new(4), Millis(ahead + 1_500));
    exchange(2_000);
    assert_eq!(judge(&activating, held(1), 6_000), Deliver);
}

#[test]
fn after_a_restart_a_held_job_opens_it_although_a_peer_knows_an_old_completion() {
    let restarted = closed();
    let peer = closed();
    peer.completed(new(9), Millis(0));
    for (job, now) in [(held(1), 60_000), (failed(2), 61_000)] {
        restarted.merge(&peer.evidence(Millis(now)), Millis(now));
        assert_eq!(judge(&restarted, job, now), hold(5_000));
    }
}

#[test]
fn a_rule_for_one_tenant_comes_before_that_for_all() {
    let breakers = Breakers::default();
    let strict = protection(1, 50);
    let all = scope(None);
    let only_a = scope(Some("a"));
    breakers.set_rules([(&only_a, strict), (&all, Protection::default())].into_iter());
    for (tenant, expected) in [("a", hold(5_000)), ("b", Deliver)] {
        let job = JobFacts { tenant, ..failed(1) };
        breakers.failed(job, Millis(0));
        assert_eq!(judge(&breakers, job, 0), expected);
    }
    breakers.set_rules([(&only_a, strict)].into_iter());
    assert_eq!(breakers.judge(JobFacts { tenant: "b", ..failed(1) }, Millis(0)), None);
}

#[test]
fn it_is_shown_from_five_seconds_until_its_jobs_are_a_minute_overdue() {
    let shown = |now| open().open(Millis(now)).remove(&scope(Some("a")));
    assert_eq!(shown(4_999), None);
    assert_eq!(shown(5_000), Some(Millis(5_000)));
    assert_eq!(shown(64_999), Some(Millis(64_999)));
    assert_eq!(shown(65_000), None);
}
