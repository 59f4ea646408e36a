//! Polls that wait for memory, or for the size of their jobs.

use beegate_limits::budget::Permit;
use beegate_limits::response_bytes::ResponseBytes;
use beegate_model::BrokerId;

use super::*;

/// A broker's share, which is a quarter of the budget.
const SHARE: usize = 16 << 20;

fn with_budget(count: u16) -> LongPolls {
    let memory = ResponseBytes::new(4 * SHARE);
    let leader = Leader { broker: BrokerId(0), reserved: memory.total.another() };
    let mut polls = LongPolls::with_ids_from(settings(Millis(10_000), 100), 0, memory);
    polls.set_partitions(partitions(count), Millis(0), &mut Vec::new());
    polls.set_leaders([(PartitionId(1), leader)].into());
    polls
}

/// A scheduler whose only partition has returned enough jobs to get two requests at a time.
fn with_backlog(job_bytes: usize) -> LongPolls {
    let mut polls = with_budget(1);
    for _ in 0..2 {
        let (_, sent) = arrive(&mut polls, 1, Wait::Never, 0);
        polls.measured(only_request(&sent).0, job_bytes);
        respond(&mut polls, &sent, jobs(1), 0);
    }
    polls
}

/// Reserves memory as another scheduler's requests to partition 1 would.
fn reserve(polls: &LongPolls, bytes: usize) -> [Permit; 2] {
    let leader = &polls.memory.leaders[&PartitionId(1)];
    [polls.memory.bytes.total.take_always(bytes), leader.reserved.take_always(bytes)]
}

fn memory_freed(polls: &mut LongPolls) -> Vec<Output> {
    outputs(|out| polls.memory_freed(Millis(0), out))
}

#[test]
fn a_poll_waits_each_time_that_the_broker_has_used_its_shares() {
    for (job_bytes, shares) in [(100_000, 2), (1_000, 3)] {
        let mut polls = with_backlog(job_bytes);
        let _almost_all = reserve(&polls, shares * SHARE - 1);
        for wait in [Wait::For(NEVER), Wait::Never, Wait::For(NEVER)] {
            let last_byte = reserve(&polls, 1);
            assert_eq!(arrive(&mut polls, 1, wait, 0).1, []);
            assert_eq!(memory_freed(&mut polls), []);
            assert!(polls.awaits_memory());
            drop(last_byte);
            let sent = memory_freed(&mut polls);
            assert!(!polls.awaits_memory());
            respond(&mut polls, &sent, jobs(1), 0);
        }
    }
}

#[test]
fn the_share_that_a_request_did_not_use_goes_to_a_waiting_poll_at_once() {
    let mut polls = with_backlog(100_000);
    let _almost_all = reserve(&polls, 2 * SHARE - 1);
    let (gone, sent) = arrive(&mut polls, 1, Wait::For(NEVER), 0);
    assert_eq!(arrive(&mut polls, 1, Wait::For(NEVER), 0).1, []);
    polls.cancel(gone, Millis(0), &mut Vec::new());
    assert_eq!(only_request(&respond(&mut polls, &sent, PartitionResponse::NotSent, 0)).1, 1);
}

#[test]
fn a_poll_that_waited_for_memory_retries_a_failed_partition_and_leaves_nothing_behind() {
    let mut polls = with_backlog(1_000);
    let (_, sent) = arrive(&mut polls, 1, Wait::Never, 0);
    let all = reserve(&polls, 4 * SHARE);
    let [gone, poll] = [(); 2].map(|()| arrive(&mut polls, 1, Wait::For(Millis(150)), 0).0);
    polls.cancel(gone, Millis(0), &mut Vec::new());
    respond(&mut polls, &sent, FAILED, 0);
    drop(all);
    assert_eq!(memory_freed(&mut polls), []);
    let retry = advance(&mut polls, 100);
    assert_eq!(respond(&mut polls, &retry, jobs(1), 100), [Output::Complete { poll }]);
    assert!(!polls.awaits_memory());
    assert_eq!(polls.next_deadline(), Some(Millis(10_100)), "the queue's eviction");
}

#[test]
fn a_new_type_awaits_16_responses_before_it_sends_more_requests() {
    let mut polls = with_budget(40);
    let sent: Vec<_> = (0..40).flat_map(|_| arrive(&mut polls, 1, Wait::For(NEVER), 0).1).collect();
    for (responses, request) in sent.chunks(1).enumerate() {
        assert_eq!(polls.activations_in_flight(), 16 - responses);
        polls.measured(only_request(request).0, 1_000);
        respond(&mut polls, request, jobs(1), 0);
    }
    assert_eq!(polls.activations_in_flight(), 40 - 16);
}

#[test]
fn once_jobs_of_unknown_size_could_fill_a_share_polls_ask_for_one_and_then_wait() {
    let mut polls = with_budget(1);
    let sent: Vec<_> = (0..20).flat_map(|_| arrive(&mut polls, 32, Wait::Never, 0).1).collect();
    let asked: Vec<_> = sent.iter().map(requested).collect();
    assert_eq!(asked, [vec![32; 4], vec![1; 12]].concat());
}

#[test]
fn earlier_large_jobs_shrink_no_batch_while_memory_is_free() {
    let mut polls = with_backlog(3_000_000);
    let (_, sent) = arrive(&mut polls, 32, Wait::Never, 0);
    assert_eq!(requested(&sent[0]), 32);
}
