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
    let (stuck, _) = only_request(&out);
    assert_eq!(advance(&mut polls, 6_000), [], "the whole cluster may be pausing");
    assert_eq!(outputs(|out| polls.notified("t", &[PartitionId(2)], Millis(6_000), out)), []);
    let healthy = advance(&mut polls, 6_300);
    assert_eq!(respond(&mut polls, &healthy, jobs(1), 6_310), [Output::Complete { poll: first }]);

    polls.responded(stuck, FAILED, Millis(15_000), &mut Vec::new());
    assert_eq!(only_request(&arrive(&mut polls, 1, Wait::For(NEVER), 16_000).1).1, 1);
    assert_eq!(only_request(&advance(&mut polls, 16_300)).1, 2);
}

#[test]
fn a_partition_that_has_responded_late_is_awaited() {
    let mut polls = scheduler(2);
    let (first, out) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    polls.notified("other", &[], Millis(1_000), &mut Vec::new());
    let others = advance(&mut polls, 5_000);
    assert_eq!(respond_all_empty(&mut polls, others, 5_010), 1);
    let end = respond(&mut polls, &out, jobs(1), 8_000);
    assert_eq!(end, [Output::Complete { poll: first }]);

    let (second, out) = arrive(&mut polls, 1, Wait::For(NEVER), 8_000);
    polls.notified("t", &[PartitionId(2)], Millis(9_000), &mut Vec::new());
    assert_eq!(advance(&mut polls, 15_900), []);
    let end = respond(&mut polls, &out, jobs(1), 16_000);
    assert_eq!(end, [Output::Complete { poll: second }]);
}

#[test]
fn a_poll_gives_up_its_request_only_once_another_has_had_a_response() {
    let mut polls = scheduler(1);
    let (poll, _unanswered) = arrive(&mut polls, 1, Wait::Never, 0);
    assert_eq!(advance(&mut polls, 6_000), []);
    let (_, sent) = arrive(&mut polls, 1, Wait::Never, 6_000);
    respond(&mut polls, &sent, NO_JOBS, 6_001);
    assert_eq!(advance(&mut polls, 7_000), [Output::Complete { poll }]);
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
    let (_, first) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    assert_eq!(only_request(&respond(&mut polls, &first, NO_JOBS, 0)).1, 2);
    notify(&mut polls, 2, 1_000);
    assert_eq!(advance(&mut polls, 6_000), []);
    assert_eq!(only_request(&advance(&mut polls, 16_000)).1, 1);
}

#[test]
fn a_partition_that_timed_out_is_asked_for_one_job_until_it_responds_or_changes_its_leader() {
    let (mut polls, mut now) = (scheduler(1), 0);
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
