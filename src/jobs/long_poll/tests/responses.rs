//! What a response without jobs does to polls.

use super::*;

fn respond(
    polls: &mut LongPolls,
    sent: &[Output],
    response: PartitionResponse,
    now: i64,
) -> Vec<Output> {
    outputs(|out| _ = polls.responded(only_request(sent).0, response, Millis(now), out))
}

#[test]
fn a_poll_that_does_not_wait_asks_again_after_a_truncation() {
    let mut polls = scheduler(1);
    let (_, sent) = arrive(&mut polls, 1, Wait::Never, 0);
    let truncated = PartitionResponse::Jobs { count: 0, truncated: true };
    assert_eq!(only_request(&respond(&mut polls, &sent, truncated, 1)).1, 1);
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
fn a_poll_gives_up_its_request_only_once_another_has_had_a_response() {
    let mut polls = scheduler(1);
    let (poll, _unanswered) = arrive(&mut polls, 1, Wait::Never, 0);
    assert_eq!(advance(&mut polls, 6_000), []);
    let (_, sent) = arrive(&mut polls, 1, Wait::Never, 6_000);
    respond(&mut polls, &sent, NO_JOBS, 6_001);
    assert_eq!(advance(&mut polls, 7_000), [Output::Complete { poll }]);
}
