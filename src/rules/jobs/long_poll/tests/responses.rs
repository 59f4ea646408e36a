//! What a response without jobs does to polls.

use super::*;

#[test]
fn only_overload_fails_a_poll_and_one_that_waits_fails_at_its_timeout() {
    for response in [NO_JOBS, FAILED, OVERLOADED] {
        let end = |poll| match response {
            OVERLOADED => [Output::Exhausted { poll }],
            _ => [Output::Complete { poll }],
        };
        let mut polls = scheduler(1);
        let (waiting, sent) = arrive(&mut polls, 1, Wait::For(Millis(50)), 0);
        assert_eq!(respond(&mut polls, &sent, response, 0), []);
        assert_eq!(advance(&mut polls, 50), end(waiting));
        let (immediate, sent) = arrive(&mut polls, 1, Wait::Never, 50);
        assert_eq!(respond(&mut polls, &sent, response, 50), end(immediate));
        let (for_no_jobs, _) = arrive(&mut polls, 0, Wait::For(Millis(10)), 50);
        assert_eq!(advance(&mut polls, 60), [Output::Complete { poll: for_no_jobs }]);
    }
}

#[test]
fn a_poll_does_not_fail_for_an_overload_that_has_ended() {
    let mut polls = scheduler(1);
    let (poll, sent) = arrive(&mut polls, 1, Wait::For(Millis(150)), 0);
    respond(&mut polls, &sent, OVERLOADED, 0);
    let retry = advance(&mut polls, 100);
    respond(&mut polls, &retry, NO_JOBS, 100);
    assert_eq!(advance(&mut polls, 150), [Output::Complete { poll }]);
}

#[test]
fn a_rejection_removes_the_poll() {
    let mut polls = scheduler(2);
    let (_, sent) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    assert_eq!(respond(&mut polls, &sent, PartitionResponse::Rejected, 0), []);
    assert!(polls.is_empty());
}

#[test]
fn the_backoff_grows_until_the_partition_responds() {
    let mut polls = scheduler(1);
    let (_, sent) = arrive(&mut polls, 1, Wait::Never, 0);
    respond(&mut polls, &sent, OVERLOADED, 0);
    assert_eq!(arrive(&mut polls, 1, Wait::For(NEVER), 10).1, []);
    let retry = advance(&mut polls, 100);
    respond(&mut polls, &retry, OVERLOADED, 100);
    assert_eq!(polls.next_deadline(), Some(Millis(300)));

    let (_, sent) = arrive(&mut polls, 1, Wait::Never, 110);
    respond(&mut polls, &sent, NO_JOBS, 110);
    let announced = notify(&mut polls, 1, 120);
    respond(&mut polls, &announced, OVERLOADED, 120);
    assert_eq!(polls.next_deadline(), Some(Millis(220)));
}

#[test]
fn the_overload_of_a_partition_that_is_gone_does_not_narrow_the_fan_out() {
    let mut polls = scheduler(9);
    let (_, first) = arrive(&mut polls, 32, Wait::For(NEVER), 0);
    let narrow = respond(&mut polls, &first, OVERLOADED, 0);
    notify(&mut polls, 1, 0);
    polls.set_partitions((2..=9).map(PartitionId).collect(), Millis(0), &mut Vec::new());
    let rest = respond(&mut polls, &narrow[..1], NO_JOBS, 0);
    assert_eq!((narrow.len(), rest.len()), (3, 5));
}

#[test]
fn a_truncation_without_jobs_is_retried_three_times_and_then_after_a_backoff() {
    for wait in [Wait::Never, Wait::For(NEVER)] {
        let mut polls = scheduler(1);
        let (_, mut sent) = arrive(&mut polls, 1, wait, 0);
        arrive(&mut polls, 1, Wait::For(NEVER), 0);
        for _ in 0..4 {
            sent = respond(&mut polls, &sent, truncated(0), 0);
        }
        assert_eq!(polls.activations_in_flight(), 0);
        let retry = advance(&mut polls, 100);
        respond(&mut polls, &retry, NO_JOBS, 100);
        assert_eq!(notify(&mut polls, 1, 100).len(), 1, "the backoff has ended");
    }
}

#[test]
fn a_poll_that_timed_out_during_a_request_does_not_wait_again() {
    let mut polls = scheduler(1);
    let (poll, first) = arrive(&mut polls, 1, Wait::For(Millis(100)), 0);
    respond(&mut polls, &first, NO_JOBS, 0);
    let second = outputs(|out| polls.notified("t", &[], Millis(90), out));
    assert_eq!(advance(&mut polls, 100), []);
    assert_eq!(respond(&mut polls, &second, NO_JOBS, 110), [Output::Complete { poll }]);
}

#[test]
fn a_job_whose_notification_is_lost_is_found_by_the_next_probe() {
    let mut polls = scheduler(1);
    let (poll, sent) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    assert_eq!(respond(&mut polls, &sent, NO_JOBS, 0), []);
    let probe = advance(&mut polls, 10_000);
    assert_eq!(respond(&mut polls, &probe, jobs(1), 10_000), [Output::Complete { poll }]);
}
