//! The grace period, and the report of the jobs that are being retried.

use super::*;

fn with_grace(seconds: i64) -> Breakers {
    let breakers = Breakers::default();
    let grace = Some(Millis(seconds * 1_000));
    breakers.set_rules([(&scope(None), Protection { grace, ..Protection::default() })].into_iter());
    breakers
}

fn last(key: i64) -> JobFacts<'static> {
    JobFacts { retries: 1, ..failed(key) }
}

fn waited(key: i64) -> JobFacts<'static> {
    let error = "Waiting in beegate's grace period. Last error: refused";
    JobFacts { backoff: Millis(5_000), error, ..last(key) }
}

fn wait(backoff: i64) -> Verdict {
    Hold { backoff: Millis(backoff), message: waited(0).error.to_owned() }
}

fn retried_jobs(breakers: &Breakers, now: i64) -> u64 {
    breakers.retrying(Millis(now)).iter().map(|(_, task)| task.jobs).sum()
}

#[test]
fn the_waits_double_up_to_a_minute_and_the_last_ends_with_the_period() {
    let breakers = with_grace(230);
    let mut now = 0;
    for seconds in [5, 5, 10, 20, 40, 60, 60] {
        assert_eq!(judge(&breakers, last(1), now), wait(seconds * 1_000));
        now += seconds * 1_000;
        assert_eq!(judge(&breakers, waited(1), now), FreeAttempt);
    }
    assert_eq!(judge(&breakers, last(1), 200_000), wait(30_000));
    assert_eq!(judge(&breakers, waited(1), 230_000), Deliver);
}

#[test]
fn a_workers_own_backoff_of_five_seconds_replaces_the_wait() {
    let own = |ms| judge(&with_grace(60), JobFacts { backoff: Millis(ms), ..last(1) }, 0);
    assert_eq!((own(4_999), own(5_000)), (wait(5_000), FreeAttempt));
}

#[test]
fn jobs_with_their_workers_own_backoff_keep_to_the_rate() {
    let breakers = Breakers::default();
    let settings = Protection { grace: Some(Millis(60_000)), ..protection(3, 2) };
    breakers.set_rules([(&scope(None), settings)].into_iter());
    let own = |key, now| judge(&breakers, JobFacts { backoff: Millis(5_000), ..last(key) }, now);
    // Their turns are 500 ms apart, and those within the next second need not wait.
    let verdicts = [1, 2, 3, 4, 5].map(|key| own(key, key));
    assert_eq!(verdicts, [FreeAttempt, FreeAttempt, FreeAttempt, wait(1_497), wait(1_996)]);
    let in_turn = JobFacts { backoff: Millis(1_497), ..waited(4) };
    assert_eq!(judge(&breakers, in_turn, 1_501), FreeAttempt);
    assert_eq!(own(1, 5_000), FreeAttempt);
}

#[test]
fn three_bad_jobs_on_a_quiet_task_stay_held_beyond_the_period() {
    let breakers = with_grace(10);
    (1..=3).for_each(|key| breakers.failed(last(key), Millis(0)));
    for now in (0..600_000).step_by(60_000) {
        for key in 1..=3 {
            assert_ne!(judge(&breakers, JobFacts { retries: 1, ..held(key) }, now), Deliver);
        }
    }
}

#[test]
fn a_model_with_one_attempt_is_obeyed() {
    assert_eq!(judge(&with_grace(60), JobFacts { retries: 1, ..new(1) }, 0), Deliver);
}

#[test]
fn a_resolved_incident_begins_a_new_period() {
    let breakers = with_grace(60);
    judge(&breakers, last(1), 0);
    breakers.failed(JobFacts { retries: 0, ..last(1) }, Millis(60_000));
    assert_eq!(judge(&breakers, last(1), 70_000), wait(5_000));
}

#[test]
fn healthy_jobs_whose_results_pass_other_gateways_do_not_restart_it() {
    let breakers = with_grace(60);
    judge(&breakers, last(0), 0);
    // These are more than either table holds.
    for key in 1..=100_001 {
        judge(&breakers, new(key), 1);
    }
    assert_eq!(judge(&breakers, waited(0), 60_000), Deliver);
}

#[test]
fn waits_keep_to_the_rate_but_a_long_one_delays_no_shorter_one() {
    let breakers = with_grace(600);
    judge(&breakers, waited(1), 0);
    assert_eq!(judge(&breakers, last(1), 100_000), wait(60_000));
    assert_eq!(judge(&breakers, last(2), 100_000), wait(5_000));
    assert_eq!(judge(&breakers, JobFacts { tenant: "b", ..last(3) }, 100_000), wait(5_020));
    assert_eq!(judge(&breakers, last(4), 154_990), wait(5_030), "20 ms after the first");
}

#[test]
fn a_job_is_reported_until_it_ends_or_is_a_minute_overdue() {
    let breakers = with_grace(600);
    judge(&breakers, failed(9), 0);
    for key in 1..=3 {
        judge(&breakers, JobFacts { error: "refused\n  at Pay.java", ..last(key) }, key * 1_000);
    }
    let expected = serde_json::json!({"tenant": "a", "process_id": "order", "element_id": "charge",
        "jobs": 3, "longest_ms": 3_000, "job_error": "refused"});
    assert_eq!(serde_json::json!(breakers.retrying(Millis(4_000))[0].1), expected);
    // This reply was overtaken by the hold.
    breakers.failed(last(3), Millis(4_000));
    breakers.completed(waited(1), Millis(7_000));
    breakers.error_thrown(waited(2), Millis(7_000));
    assert_eq!([7_000, 67_000, 68_000].map(|now| retried_jobs(&breakers, now)), [1, 1, 0]);
}

#[test]
fn in_a_fleet_only_the_gateway_that_had_a_job_last_reports_it() {
    let first = with_grace(600);
    let second = with_grace(600);
    let reported = |now| {
        first.merge_activity(&second.activity(Millis(now)), Millis(now));
        second.merge_activity(&first.activity(Millis(now)), Millis(now));
        (retried_jobs(&first, now), retried_jobs(&second, now))
    };
    judge(&first, last(1), 0);
    assert_eq!(reported(1_000), (1, 0));
    judge(&second, waited(1), 5_000);
    judge(&second, last(1), 5_000);
    assert_eq!(reported(6_000), (0, 1));
    judge(&second, waited(1), 10_000);
    assert_eq!(judge(&first, last(1), 10_000), wait(10_000), "its hold has not failed");
    second.completed(waited(1), Millis(20_000));
    assert_eq!(reported(21_000), (0, 0));
}

#[test]
fn other_gateways_learn_of_a_job_that_fails_without_a_message() {
    let first = with_grace(600);
    let second = with_grace(600);
    let silent = JobFacts { error: "", ..last(1) };
    first.failed(silent, Millis(0));
    second.merge_activity(&first.activity(Millis(1_000)), Millis(1_000));
    let expected = Hold { backoff: Millis(5_000), message: format!("{IN_GRACE}no message") };
    assert_eq!(judge(&second, silent, 5_000), expected);
}
