//! Tests of the scheduler's rules.

mod memory;
mod overdue;
mod responses;
mod rules;

use std::assert_matches;

use beegate_model::{Millis, PartitionId};

use super::*;

pub(super) const NEVER: Millis = Millis(i64::MAX / 4);

fn queue(job_type: &str) -> QueueKey {
    QueueKey::new(job_type, &["<default>".to_owned()])
}

fn poll(max_jobs: i32, wait: Wait) -> NewPoll {
    NewPoll { queue: queue("t"), params: 0, max_jobs, wait, connection: None }
}

fn partitions(count: u16) -> Vec<PartitionId> {
    (1..=count).map(PartitionId).collect()
}

fn outputs(run: impl FnOnce(&mut Vec<Output>)) -> Vec<Output> {
    let mut out = Vec::new();
    run(&mut out);
    out
}

fn settings(probe_interval: Millis, polls_per_queue: usize) -> Settings {
    Settings { probe_interval, polls_per_queue, overload_ends_polls: false }
}

/// A scheduler with this many partitions and a probe interval of 10 s.
fn scheduler(count: u16) -> LongPolls {
    let mut polls = LongPolls::new(settings(Millis(10_000), 3));
    polls.set_partitions(partitions(count), Millis(0), &mut Vec::new());
    polls
}

const NO_JOBS: PartitionResponse = jobs(0);
const FAILED: PartitionResponse = PartitionResponse::Failed { exhausted: false };
const OVERLOADED: PartitionResponse = PartitionResponse::Failed { exhausted: true };

const fn jobs(count: usize) -> PartitionResponse {
    PartitionResponse::Jobs { count, truncated: false }
}

fn truncated(count: usize) -> PartitionResponse {
    PartitionResponse::Jobs { count, truncated: true }
}

fn arrive(polls: &mut LongPolls, max_jobs: i32, wait: Wait, now: i64) -> (PollId, Vec<Output>) {
    let mut out = Vec::new();
    let id = polls.arrive(poll(max_jobs, wait), Millis(now), &mut out).unwrap();
    (id, out)
}

fn requested(output: &Output) -> i32 {
    match output {
        Output::Activate { max_jobs, .. } => *max_jobs,
        other => panic!("{other:?}"),
    }
}

/// The only output, which must be a request.
fn only_request(out: &[Output]) -> (ActivationId, u16) {
    let [Output::Activate { activation, partition, .. }] = out else { panic!("{out:?}") };
    (*activation, partition.0)
}

fn advance(polls: &mut LongPolls, now: i64) -> Vec<Output> {
    outputs(|out| polls.handle_timeout(Millis(now), out))
}

fn notify(polls: &mut LongPolls, partition: u16, now: i64) -> Vec<Output> {
    outputs(|out| polls.notified("t", &[PartitionId(partition)], Millis(now), out))
}

/// Responds to the only request in `sent`, lets polls take the jobs, and returns what follows.
fn respond(
    polls: &mut LongPolls,
    sent: &[Output],
    response: PartitionResponse,
    now: i64,
) -> Vec<Output> {
    let mut out = Vec::new();
    for share in polls.responded(only_request(sent).0, response, Millis(now), &mut out) {
        polls.taken(share.poll, share.count, share.count, Millis(now), &mut out);
    }
    out
}

/// Responds to every request with no jobs until none is left, and returns their number.
fn respond_all_empty(polls: &mut LongPolls, mut out: Vec<Output>, now: i64) -> usize {
    let mut sent = 0;
    while let Some(Output::Activate { activation, .. }) = out.pop() {
        sent += 1;
        polls.responded(activation, NO_JOBS, Millis(now), &mut out);
    }
    sent
}

#[test]
fn a_pass_queries_every_partition_once_and_then_the_timeout_starts() {
    let mut polls = scheduler(3);
    let (id, out) = arrive(&mut polls, 5, Wait::For(Millis(700)), 0);
    let [Output::Activate { activation, max_jobs: 5, .. }] = out[..] else { panic!("{out:?}") };
    let out = outputs(|out| _ = polls.responded(activation, NO_JOBS, Millis(20), out));
    let shares: Vec<i32> = out.iter().map(requested).collect();
    assert_eq!(shares, [3, 2], "the others at the same time, each for its share");
    assert_eq!(respond_all_empty(&mut polls, out, 40), 2);
    assert_eq!(polls.next_deadline(), Some(Millis(740)));
    let end = outputs(|out| polls.handle_timeout(Millis(740), out));
    assert_eq!(end, [Output::Complete { poll: id }]);
    assert!(polls.is_empty());
}

#[test]
fn a_poll_for_no_jobs_sends_no_request() {
    let mut polls = scheduler(3);
    let (id, out) = arrive(&mut polls, 0, Wait::Never, 0);
    assert_eq!(out, [Output::Complete { poll: id }]);
    let (id, out) = arrive(&mut polls, -1, Wait::For(Millis(600)), 0);
    assert_eq!(out, []);
    assert_eq!(outputs(|out| polls.notified("t", &[], Millis(1), out)), []);
    let end = outputs(|out| polls.handle_timeout(Millis(600), out));
    assert_eq!(end, [Output::Complete { poll: id }]);
}

#[test]
fn waiting_polls_share_empty_responses() {
    let mut polls = scheduler(3);
    let (_, out) = arrive(&mut polls, 1, Wait::For(Millis(60_000)), 0);
    assert_eq!(respond_all_empty(&mut polls, out, 1), 3);
    for _ in 0..2 {
        assert_eq!(arrive(&mut polls, 1, Wait::For(Millis(60_000)), 2).1, []);
    }
    // A notification causes one request per partition, not one per poll.
    let out = outputs(|out| polls.notified("t", &[], Millis(3), out));
    assert_eq!(out.len(), 3);
    assert_eq!(respond_all_empty(&mut polls, out, 4), 3);
    // So does the probe interval.
    let out = outputs(|out| polls.handle_timeout(Millis(10_003), out));
    assert_eq!(respond_all_empty(&mut polls, out, 10_004), 3);
}

/// The cost of idle workers depends on job types and partitions, not on how many there are.
#[test]
fn ten_thousand_idle_polls_cost_one_request_per_type_partition_and_interval() {
    const TYPES: usize = 200;
    let probe = Millis(10_000);
    let mut polls = LongPolls::new(settings(probe, 1_000));
    polls.set_partitions(partitions(3), Millis(0), &mut Vec::new());
    for number in 0..10_000 {
        let new = NewPoll {
            queue: queue(&format!("type-{}", number % TYPES)),
            ..poll(32, Wait::For(Millis(600_000)))
        };
        let mut out = Vec::new();
        polls.arrive(new, Millis(0), &mut out).unwrap();
        respond_all_empty(&mut polls, out, 0);
    }
    assert_eq!(polls.parked(), 10_000);
    for interval in 1..=6 {
        let mut sent = 0;
        let end = Millis(interval * probe.0);
        while let Some(at) = polls.next_deadline().filter(|at| *at <= end) {
            let out = outputs(|out| polls.handle_timeout(at, out));
            sent += respond_all_empty(&mut polls, out, at.0);
        }
        assert!((1..=TYPES * 3).contains(&sent), "{sent} requests in an interval");
    }
}

#[test]
fn the_oldest_waiting_poll_gets_the_first_job() {
    let mut polls = scheduler(1);
    let (oldest, out) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    respond_all_empty(&mut polls, out, 0);
    let (next, _) = arrive(&mut polls, 1, Wait::For(NEVER), 1);
    let out = outputs(|out| polls.notified("t", &[], Millis(2), out));
    let [Output::Activate { activation, poll, max_jobs: 1, .. }] = out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(poll, oldest);
    let mut out = Vec::new();
    let shares = polls.responded(activation, jobs(1), Millis(3), &mut out);
    assert_eq!(shares, [Share { poll: oldest, count: 1 }]);
    assert_matches!(out[..], [Output::Activate { poll, max_jobs: 1, .. }] if poll == next);
    let end = outputs(|out| polls.taken(oldest, 1, 1, Millis(4), out));
    assert_eq!(end, [Output::Complete { poll: oldest }]);
}

/// The load that one job causes does not depend on the number of waiting workers.
#[test]
fn one_job_costs_at_most_one_request_per_partition() {
    for waiting in [1, 6, 100, 1_000] {
        let mut polls = LongPolls::new(settings(NEVER, 1_000));
        polls.set_partitions(partitions(3), Millis(0), &mut Vec::new());
        for _ in 0..waiting {
            let (_, out) = arrive(&mut polls, 32, Wait::For(NEVER), 0);
            respond_all_empty(&mut polls, out, 0);
        }
        let mut out = outputs(|out| polls.notified("t", &[], Millis(1), out));
        let mut sent = Vec::new();
        let mut served = 0;
        while let Some(output) = out.pop() {
            let Output::Activate { activation, partition, .. } = output else { continue };
            sent.push(partition);
            let count = usize::from(partition == PartitionId(1));
            let response = PartitionResponse::Jobs { count, truncated: false };
            for Share { poll, count } in polls.responded(activation, response, Millis(2), &mut out)
            {
                served += count;
                polls.taken(poll, count, count, Millis(2), &mut out);
            }
        }
        sent.sort_unstable();
        assert!(sent.len() <= 3 && sent.is_sorted_by(|a, b| a < b), "{waiting}: {sent:?}");
        assert_eq!((served, polls.parked()), (1, waiting - 1));
    }
}

#[test]
fn only_partitions_that_may_have_notified_are_queried() {
    let mut polls = scheduler(3);
    let (id, out) = arrive(&mut polls, 9, Wait::For(NEVER), 0);
    respond_all_empty(&mut polls, out, 0);
    let at = [PartitionId(2)];
    let out = outputs(|out| polls.notified("t", &at, Millis(1), out));
    let [Output::Activate { partition: PartitionId(2), .. }] = out[..] else { panic!("{out:?}") };
    assert_eq!(respond_all_empty(&mut polls, out, 2), 1);
    // The new leader may have sent a notification that was attributed to other partitions.
    let out = outputs(|out| polls.leaders_changed(&[PartitionId(3)], Millis(3), out));
    let [Output::Activate { partition: PartitionId(3), poll, .. }] = out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(poll, id);
}

/// Each poll sends its own request: sequentially at first, then concurrently while there are jobs.
#[test]
fn concurrency_grows_while_a_partition_returns_jobs() {
    let mut polls = LongPolls::new(settings(NEVER, 1_000));
    polls.set_partitions(partitions(1), Millis(0), &mut Vec::new());
    for terms in 0..100 {
        let mut out = Vec::new();
        polls
            .arrive(NewPoll { params: terms, ..poll(1, Wait::For(NEVER)) }, Millis(0), &mut out)
            .unwrap();
        respond_all_empty(&mut polls, out, 0);
    }
    let mut out = outputs(|out| polls.notified("t", &[], Millis(1), out));
    let full = PartitionResponse::Jobs { count: 1, truncated: false };
    let mut widths = Vec::new();
    for _ in 0..5 {
        widths.push(out.len());
        for output in std::mem::take(&mut out) {
            let Output::Activate { activation, .. } = output else { panic!("{output:?}") };
            polls.responded(activation, full, Millis(2), &mut out);
        }
    }
    assert_eq!(widths[..3], [1, 1, 2]);
    assert!(widths[4] > widths[3] && widths[3] > 2, "{widths:?}");
    for request in out {
        respond(&mut polls, &[request], FAILED, 3);
    }
    assert_eq!(advance(&mut polls, 6_000).len(), 1, "it starts again after a failure");
}

#[test]
fn a_notification_during_a_request_overrides_its_empty_response() {
    let mut polls = scheduler(1);
    let (_, out) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    let [Output::Activate { activation, .. }] = out[..] else { panic!("{out:?}") };
    assert_eq!(outputs(|out| polls.notified("t", &[], Millis(1), out)), []);
    let out = outputs(|out| {
        polls.responded(activation, NO_JOBS, Millis(2), out);
    });
    assert_matches!(out[..], [Output::Activate { .. }]);
}

#[test]
fn in_jvm_mode_overload_fails_a_waiting_poll() {
    let mut polls = scheduler(1);
    polls.set_settings(Settings { overload_ends_polls: true, ..settings(NEVER, 3) });
    let (id, out) = arrive(&mut polls, 1, Wait::For(Millis(60_000)), 0);
    assert_eq!(respond(&mut polls, &out, OVERLOADED, 1), [Output::Exhausted { poll: id }]);
}

#[test]
fn late_jobs_go_to_equivalent_polls_or_are_yielded() {
    for (count, served) in [(1, 1), (3, 2)] {
        let mut polls = scheduler(1);
        let (first, sent) = arrive(&mut polls, 3, Wait::For(NEVER), 0);
        polls.cancel(first, Millis(1), &mut Vec::new());
        let other = NewPoll { params: 7, ..poll(1, Wait::For(NEVER)) };
        polls.arrive(other, Millis(1), &mut Vec::new()).unwrap();
        let successors = [1, 2].map(|now| arrive(&mut polls, 1, Wait::For(NEVER), now).0);
        let (request, _) = only_request(&sent);
        let shares = polls.responded(request, jobs(count), Millis(3), &mut Vec::new());
        assert_eq!(shares, successors.map(|poll| Share { poll, count: 1 })[..served]);
    }
}

#[test]
fn a_poll_whose_jobs_were_yielded_still_probes() {
    let mut polls = scheduler(1);
    let (id, sent) = arrive(&mut polls, 5, Wait::For(NEVER), 0);
    polls.responded(only_request(&sent).0, jobs(1), Millis(0), &mut Vec::new());
    assert_eq!(outputs(|out| polls.taken(id, 0, 1, Millis(0), out)), []);
    assert_eq!(only_request(&advance(&mut polls, 10_000)).1, 1);
}

#[test]
fn a_pass_does_not_postpone_the_probes_of_partitions_that_it_skips() {
    let mut polls = scheduler(4);
    let (_, sent) = arrive(&mut polls, 32, Wait::Never, 0);
    respond_all_empty(&mut polls, sent, 0);
    notify(&mut polls, 3, 5_000);
    let (_, sent) = arrive(&mut polls, 32, Wait::For(NEVER), 5_000);
    assert_eq!(respond(&mut polls, &sent, NO_JOBS, 5_000), []);
    assert_eq!(advance(&mut polls, 10_000).len(), 3);
}

#[test]
fn a_timed_out_poll_waits_for_its_response() {
    let mut polls = scheduler(1);
    let (id, out) = arrive(&mut polls, 1, Wait::For(Millis(100)), 0);
    respond_all_empty(&mut polls, out, 0);
    let out = outputs(|out| polls.notified("t", &[], Millis(90), out));
    let [Output::Activate { activation, .. }] = out[..] else { panic!("{out:?}") };
    assert_eq!(outputs(|out| polls.handle_timeout(Millis(100), out)), []);
    assert_eq!(outputs(|out| polls.handle_timeout(Millis(110), out)), []);
    let shares = polls.responded(activation, jobs(1), Millis(120), &mut Vec::new());
    assert_eq!(shares, [Share { poll: id, count: 1 }]);
    let end = outputs(|out| polls.taken(id, 1, 1, Millis(121), out));
    assert_eq!(end, [Output::Complete { poll: id }]);
}

#[test]
fn truncated_responses_are_followed_up_at_the_same_partition() {
    let mut polls = scheduler(2);
    let (_, first) = arrive(&mut polls, 10, Wait::Never, 1);
    polls.measured(only_request(&first).0, 1 << 20);
    let second = respond(&mut polls, &first, truncated(4), 2);
    assert_eq!((only_request(&second).1, requested(&second[0])), (only_request(&first).1, 6));
}

#[test]
fn other_partitions_are_queried_for_the_remainder() {
    let mut polls = scheduler(3);
    let (id, out) = arrive(&mut polls, 10, Wait::Never, 0);
    let [Output::Activate { activation, partition: PartitionId(1), .. }] = out[..] else {
        panic!("{out:?}")
    };
    polls.responded(activation, jobs(4), Millis(1), &mut Vec::new());
    let out = outputs(|out| polls.taken(id, 4, 4, Millis(2), out));
    assert_eq!(out.iter().map(requested).collect::<Vec<_>>(), [3, 3]);
}

#[test]
fn a_partition_that_filled_its_share_is_queried_again() {
    let mut polls = scheduler(3);
    let (id, out) = arrive(&mut polls, 6, Wait::Never, 0);
    let [Output::Activate { activation: first, .. }] = out[..] else { panic!("{out:?}") };
    let out = outputs(|out| _ = polls.responded(first, NO_JOBS, Millis(1), out));
    let [Output::Activate { activation: second, .. }, Output::Activate { activation: third, .. }] =
        out[..]
    else {
        panic!("{out:?}")
    };
    polls.responded(second, jobs(3), Millis(1), &mut Vec::new());
    assert_eq!(outputs(|out| _ = polls.responded(third, NO_JOBS, Millis(1), out)), []);
    let out = outputs(|out| polls.taken(id, 3, 3, Millis(2), out));
    let [Output::Activate { activation, partition: PartitionId(2), max_jobs: 3, .. }] = out[..]
    else {
        panic!("{out:?}")
    };
    polls.responded(activation, jobs(2), Millis(3), &mut Vec::new());
    let end = outputs(|out| polls.taken(id, 2, 2, Millis(4), out));
    assert_eq!(end, [Output::Complete { poll: id }], "fewer than requested: there are no more");
}

#[test]
fn no_request_is_sent_during_a_delivery() {
    let mut polls = scheduler(20);
    let (id, out) = arrive(&mut polls, 160, Wait::Never, 0);
    let [Output::Activate { activation, .. }] = out[..] else { panic!("{out:?}") };
    let out = outputs(|out| _ = polls.responded(activation, NO_JOBS, Millis(1), out));
    assert_eq!(out.len(), 16, "the fan-out");
    let [Output::Activate { activation, .. }, ..] = out[..] else { panic!("{out:?}") };
    assert_eq!(outputs(|out| _ = polls.responded(activation, jobs(4), Millis(1), out)), []);
    let out = outputs(|out| polls.taken(id, 1, 4, Millis(2), out));
    // Three jobs were yielded, so they may be requested again from any partition.
    assert_matches!(out[..], [Output::Activate { max_jobs: 9, .. }]);
}

#[test]
fn a_slow_partition_delays_one_poll_which_gets_its_jobs() {
    let mut polls = scheduler(2);
    let (first, out) = arrive(&mut polls, 1, Wait::For(Millis(100)), 0);
    let [Output::Activate { activation: slow, partition: PartitionId(1), .. }] = out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(outputs(|out| polls.handle_timeout(Millis(4_000), out)), []);
    let (second, out) = arrive(&mut polls, 1, Wait::For(NEVER), 4_000);
    assert_matches!(out[..], [Output::Activate { partition: PartitionId(2), .. }]);
    respond_all_empty(&mut polls, out, 4_001);
    arrive(&mut polls, 1, Wait::For(NEVER), 4_002);
    let mut out = Vec::new();
    let shares = polls.responded(slow, jobs(1), Millis(5_000), &mut out);
    assert_eq!(shares, [Share { poll: first, count: 1 }]);
    let [Output::Activate { poll, max_jobs: 1, .. }] = out[..] else { panic!("{out:?}") };
    assert_eq!(poll, second);
}

#[test]
fn a_partition_that_gains_a_leader_is_queried_unless_it_has_a_request() {
    let elect = |polls: &mut LongPolls| {
        polls.set_partitions(Vec::new(), Millis(0), &mut Vec::new());
        outputs(|out| polls.set_partitions(partitions(1), Millis(0), out))
    };
    let mut polls = scheduler(0);
    assert_eq!(arrive(&mut polls, 1, Wait::For(NEVER), 0).1, []);
    arrive(&mut polls, 1, Wait::For(NEVER), 0);
    for response in [FAILED, NO_JOBS, FAILED] {
        let sent = elect(&mut polls);
        assert_eq!(elect(&mut polls), []);
        assert_eq!(respond(&mut polls, &sent, response, 0), []);
        if response == FAILED {
            assert_eq!(notify(&mut polls, 1, 0), []);
        }
    }
}

#[test]
fn a_poll_that_inherits_jobs_asks_for_the_rest() {
    let mut polls = scheduler(1);
    let (cancelled, sent) = arrive(&mut polls, 2, Wait::For(NEVER), 0);
    polls.cancel(cancelled, Millis(0), &mut Vec::new());
    arrive(&mut polls, 32, Wait::For(NEVER), 0);
    let out = respond(&mut polls, &sent, jobs(2), 0);
    assert_matches!(out[..], [Output::Activate { max_jobs: 30, .. }]);
}

#[test]
fn a_lone_poll_asks_empty_partitions_again_only_if_they_are_few() {
    for (partitions, expected) in [(3, 3), (4, 0)] {
        let mut polls = scheduler(partitions);
        let (_, out) = arrive(&mut polls, 32, Wait::Never, 0);
        respond_all_empty(&mut polls, out, 10);
        let (_, out) = arrive(&mut polls, 32, Wait::For(NEVER), 100);
        assert_eq!(respond_all_empty(&mut polls, out, 110), expected);
    }
}

#[test]
fn queues_are_bounded_and_evicted() {
    let mut polls = scheduler(1);
    for _ in 0..3 {
        arrive(&mut polls, 1, Wait::For(Millis(10)), 0);
    }
    let full = polls.arrive(poll(1, Wait::Never), Millis(0), &mut Vec::new());
    assert_eq!(full, Err(TooManyPolls(3)));
    // The first poll has a request in flight, and the others wait for its result.
    let ends = outputs(|out| polls.handle_timeout(Millis(10), out));
    assert_eq!(ends.len(), 2, "{ends:?}");
    assert_eq!(polls.queues(), 1);

    let mut polls = scheduler(1);
    let (id, out) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    respond_all_empty(&mut polls, out, 0);
    polls.cancel(id, Millis(5), &mut Vec::new());
    assert_eq!(polls.queues(), 1, "retained for its partition state");
    assert_eq!(polls.next_deadline(), Some(Millis(10_005)));
    assert_eq!(outputs(|out| polls.handle_timeout(Millis(10_005), out)), []);
    assert_eq!((polls.queues(), polls.next_deadline()), (0, None));
}

#[test]
fn what_is_retained_of_idle_job_types_is_bounded() {
    const MAX: usize = 4_096;
    let mut polls = scheduler(1);
    for job_type in 0..MAX + 10 {
        let new = NewPoll { queue: queue(&job_type.to_string()), ..poll(0, Wait::Never) };
        polls.arrive(new, Millis(0), &mut Vec::new()).unwrap();
    }
    assert_eq!((polls.queues(), polls.cursors.len()), (MAX, 10));
    advance(&mut polls, 10_000);
    assert!(polls.cursors.len() <= MAX);
    arrive(&mut polls, 0, Wait::Never, 10_000);
    assert_eq!(polls.queues(), 1, "there is room again");
}

#[test]
fn an_empty_response_to_one_caller_does_not_starve_another() {
    let mut polls = scheduler(1);
    for caller in ["without permission", "with permission"] {
        let queue = queue("t").for_caller(&caller);
        let new = NewPoll { queue, ..poll(1, Wait::For(Millis(60_000))) };
        let out = outputs(|out| _ = polls.arrive(new, Millis(0), out).unwrap());
        assert_eq!(respond_all_empty(&mut polls, out, 1), 1, "{caller}");
    }
    let out = outputs(|out| polls.notified("t", &[], Millis(2), out));
    assert_eq!(respond_all_empty(&mut polls, out, 3), 2, "one request for each caller");
}

#[test]
fn partitions_take_turns_from_a_random_one_however_long_jobs_take() {
    for (seed, expected) in [(0, [1, 2, 3, 1]), (5 << 32, [3, 1, 2, 3])] {
        let mut polls = scheduler(3);
        polls.seed = seed;
        let asked = [0, 60_000, 120_000, 180_000].map(|now| {
            polls.handle_timeout(Millis(now), &mut Vec::new());
            assert_eq!(polls.queues(), 0);
            let (_, sent) = arrive(&mut polls, 1, Wait::Never, now);
            respond(&mut polls, &sent, jobs(1), now);
            only_request(&sent).1
        });
        assert_eq!(asked, expected);
    }
}
