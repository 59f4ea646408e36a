//! Partitions that are slow or stuck.

use beegate_limits::response_bytes::ResponseBytes;
use beegate_model::BrokerId;

use super::*;

#[test]
fn a_poll_with_jobs_ends_at_its_timeout_although_a_partition_is_silent() {
    let mut polls = scheduler(2);
    let (id, out) = arrive(&mut polls, 32, Wait::For(Millis(10_000)), 0);
    respond_all_empty(&mut polls, out, 0);
    let out = outputs(|out| polls.notified("t", &[], Millis(7_000), out));
    assert_eq!(respond(&mut polls, &out[1..], jobs(1), 7_010), []);
    assert_eq!(advance(&mut polls, 9_000), []);
    assert_eq!(advance(&mut polls, 10_000), [Output::Complete { poll: id }]);
}

#[test]
fn a_stuck_partition_does_not_occupy_the_only_poll() {
    let mut polls = scheduler(2);
    let (first, out) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    let healthy = respond(&mut polls, &out, FAILED, 15_000);
    assert_eq!(respond(&mut polls, &healthy, jobs(1), 15_010), [Output::Complete { poll: first }]);

    assert_eq!(only_request(&arrive(&mut polls, 1, Wait::For(NEVER), 16_000).1).1, 1);
    assert_eq!(only_request(&advance(&mut polls, 16_300)).1, 2);
}

#[test]
fn a_poll_gets_the_jobs_of_a_slow_partition_although_another_has_responded() {
    let mut polls = scheduler(2);
    let (poll, quick) = arrive(&mut polls, 32, Wait::For(Millis(10_000)), 0);
    let slow = respond(&mut polls, &quick, jobs(1), 10);
    assert_eq!(advance(&mut polls, 9_000), []);
    let shares = polls.responded(only_request(&slow).0, jobs(5), Millis(9_000), &mut Vec::new());
    assert_eq!(shares, [Share { poll, count: 5 }]);
}

#[test]
fn a_poll_without_jobs_waits_for_a_slow_partition_beyond_its_own_timeout() {
    let mut polls = scheduler(2);
    let (poll, slow) = arrive(&mut polls, 1, Wait::For(Millis(10_000)), 0);
    assert_eq!(notify(&mut polls, 2, 1_000), []);
    assert_eq!(advance(&mut polls, 14_000), []);
    assert_eq!(respond(&mut polls, &slow, jobs(1), 14_000), [Output::Complete { poll }]);
}

#[test]
fn further_requests_do_not_postpone_the_search_for_overdue_ones() {
    let mut polls = scheduler(1);
    for now in [0, 200] {
        arrive(&mut polls, 1, Wait::Never, now);
        assert_eq!(polls.next_deadline(), Some(Millis(300)));
    }
    advance(&mut polls, 300);
    assert_eq!(polls.next_deadline(), Some(Millis(600)));
}

#[test]
fn a_poll_that_has_left_a_stuck_partition_probes_the_others() {
    let mut polls = scheduler(2);
    polls.stuck.insert(PartitionId(2));
    let (_, first) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    assert_eq!(only_request(&respond(&mut polls, &first, NO_JOBS, 0)).1, 2);
    assert_eq!(advance(&mut polls, 6_000), []);
    assert_eq!(only_request(&advance(&mut polls, 16_000)).1, 1);
}

#[test]
fn a_partition_that_timed_out_is_asked_for_one_job_until_it_responds_or_changes_its_leader() {
    let mut polls = scheduler(1);
    let mut now = 0;
    for (broker, asked, response, took) in [
        (0, 32, FAILED, 10),
        (0, 32, OVERLOADED, 2_500),
        (0, 32, FAILED, 2_500),
        (0, 1, NO_JOBS, 10),
        (0, 32, FAILED, 2_500),
        (0, 1, FAILED, 2_500),
        (1, 32, NO_JOBS, 10),
    ] {
        let leader = Leader { broker: BrokerId(broker), reserved: ResponseBytes::new(1).total };
        polls.set_leaders([(PartitionId(1), leader)].into());
        let (_, sent) = arrive(&mut polls, 32, Wait::Never, now);
        assert_eq!(requested(&sent[0]), asked, "at {now}");
        now += took;
        respond(&mut polls, &sent, response, now);
    }
}
