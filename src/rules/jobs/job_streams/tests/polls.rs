//! When the gateway polls for a stream, and for how many jobs.

use super::*;

#[test]
fn each_client_gets_a_backlog_up_to_its_limit_and_pushes_beyond_it() {
    let mut rig = Rig::new();
    let hung = rig.join(true);
    let healthy = rig.join(true);
    rig.serve_backlog();
    assert_eq!(rig.info().blocked_since, Some(rig.now));
    rig.finish(healthy, 10);
    assert_eq!(rig.info().blocked_since, None);
    rig.serve_backlog();
    assert_eq!((rig.sent_to(hung), rig.sent_to(healthy)), (32, 42));
    rig.push(1_000);
    assert_eq!((rig.sent_to(hung), rig.sent_to(healthy)), (532, 542));
    assert_eq!(rig.requests(), [poll(1, 64), poll(1, 10)]);
}

#[test]
fn the_worker_the_setting_and_the_rules_decide_how_much_of_a_backlog_is_polled() {
    let four = Some(PollSize::FreeCapacity(4));
    for (own_polls, setting, coverage, expected) in [
        (None, 100, Coverage::None, 100),
        (None, 0, Coverage::None, 0),
        (four, 32, Coverage::None, 0),
        (Some(PollSize::Batch), 32, Coverage::None, 0),
        (four, 32, Coverage::AllTenants, 4),
        (Some(PollSize::Batch), 32, Coverage::AllTenants, 1_000),
        (None, 0, Coverage::AllTenants, 1_000),
        (None, 0, Coverage::SomeTenants, 32),
    ] {
        let mut rig = Rig::new();
        let client = rig.join(true);
        rig.configure(setting, coverage);
        rig.wait(FIRST_POLL_WAIT - Millis(1));
        if let Some(size) = own_polls {
            rig.streams.pollers.record(poller("w"), size, rig.now);
        }
        rig.serve_backlog();
        assert_eq!(rig.sent_to(client), expected, "{own_polls:?}, {setting}, {coverage:?}");
    }
}

#[test]
fn only_a_recent_poll_of_the_same_worker_counts_and_then_for_the_life_of_the_stream() {
    for (worker, job_timeout, age, expected) in [
        ("w", 1_000, 60_000, 1),
        ("w", 1_000, 60_001, 32),
        ("w", 90_000, 90_000, 1),
        ("other", 1_000, 0, 32),
    ] {
        let mut rig = Rig { timeout: Millis(job_timeout), ..Rig::new() };
        rig.streams.pollers.record(poller(worker), PollSize::Batch, rig.now);
        rig.wait(Millis(age));
        let client = rig.join(true);
        rig.wait(Millis(86_400_000));
        rig.finish(client, 0);
        rig.serve_backlog();
        assert_eq!(rig.sent_to(client), expected, "{worker}, {age}");
    }
}

#[test]
fn a_worker_that_has_stopped_polling_gets_one_job_at_a_time_until_it_polls_again() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    for _ in 0..3 {
        rig.streams.pollers.record(poller("w"), PollSize::FreeCapacity(8), rig.now);
        rig.wait(Millis(14_999));
        assert_eq!(rig.requests(), []);
    }
    rig.wait(Millis(1));
    rig.serve_backlog();
    rig.finish(client, 1);
    rig.serve_backlog();
    assert_eq!(rig.requests(), [poll(1, 1), poll(1, 1)]);
    rig.streams.pollers.record(poller("w"), PollSize::FreeCapacity(8), rig.now);
    rig.finish(client, 1);
    assert_eq!(rig.requests(), []);
}

#[test]
fn a_stream_under_a_rule_is_only_polled() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.configure(POLLED_JOBS, Coverage::AllTenants);
    rig.wait(Millis(60_000));
    assert_eq!(rig.effects(), [remove(1, "0"), poll(1, 32)]);
    assert!(rig.info().polled);
    assert_eq!(rig.streams.push_target(id(1)), None);
    // The remove is still in flight, so the add must wait for it.
    rig.configure(POLLED_JOBS, Coverage::None);
    assert_eq!(rig.effects(), []);
    rig.removed(1);
    assert_eq!(rig.effects(), [add(1, "0")]);
}

#[test]
fn a_poll_that_fails_is_repeated_after_a_pause() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.wait(FIRST_POLL_WAIT);
    rig.effects();
    rig.polled(0);
    rig.wait(STREAM_POLL_PAUSE - Millis(1));
    assert_eq!(rig.effects(), []);
    rig.wait(Millis(1));
    assert_eq!(rig.effects(), [poll(1, 32)]);
}

#[test]
fn a_library_whose_workers_poll_gets_one_job_at_a_time() {
    let mut rig = Rig::new();
    let generated = rig.join(true);
    rig.library_polls = true;
    let official = rig.join(true);
    rig.serve_backlog();
    assert_eq!((rig.sent_to(generated), rig.sent_to(official)), (32, 1));
}

#[test]
fn a_stream_names_the_setting_that_limits_its_polls() {
    let mut rig = Rig::new();
    rig.library_polls = true;
    rig.join(true);
    assert_eq!(rig.info().limit, "limits.library_polled_jobs");
    rig.library_polls = false;
    rig.join(true);
    assert_eq!(rig.info().limit, "limits.polled_jobs");
}

#[test]
fn after_a_timeout_a_client_gets_one_job_at_a_time() {
    let mut rig = Rig::new();
    let client = rig.join(true);
    rig.wait(FIRST_POLL_WAIT);
    rig.push(2);
    let timeout = Report { ended: 1, timed_out: true, ..Report::default() };
    rig.streams.reported(client, timeout, rig.now, &mut rig.out);
    rig.polled(0);
    assert_eq!(rig.requests(), [poll(1, 32), cancel(1)]);
    rig.finish(client, 1);
    assert_eq!(rig.requests(), [poll(1, 1)]);
    rig.push(1);
    rig.streams.reported(client, timeout, rig.now, &mut rig.out);
    assert_eq!(rig.requests(), [], "a poll for one job outlasts the next timeout");
}

#[test]
fn its_limit_grows_again_to_what_it_finishes_in_half_a_timeout() {
    for (job_millis, expected) in [(100, 32), (10_000, 3), (40_000, 1)] {
        let mut rig = Rig::new();
        let client = rig.join(true);
        for number in 0..40 {
            rig.push(1);
            rig.wait(Millis(job_millis));
            let report = Report { ended: 1, timed_out: number == 0, ..Report::default() };
            rig.streams.reported(client, report, rig.now, &mut rig.out);
        }
        let stream = &rig.streams.streams[&id(1)];
        assert_eq!(stream.poll_limit(&stream.clients[&client], limits(POLLED_JOBS)), expected);
    }
}

#[test]
fn a_burst_of_pushes_ends_the_waiting_poll() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.wait(FIRST_POLL_WAIT);
    rig.push(31);
    assert_eq!(rig.requests(), [poll(1, 32)]);
    rig.push(2);
    assert_eq!(rig.requests(), [cancel(1)]);
}

#[test]
fn a_stream_is_listed_as_blocked_only_while_its_limit_may_hold_jobs_back() {
    let mut rig = Rig::new();
    rig.join(true);
    assert_eq!(rig.info().blocked_since, None, "it has room");
    rig.wait(FIRST_POLL_WAIT);
    rig.push(31);
    rig.polled(1);
    assert_eq!(rig.info().blocked_since, None, "the poll has emptied the backlog");
    rig.configure(64, Coverage::None);
    assert_eq!(rig.requests(), [poll(1, 32), poll(1, 32)]);
    rig.push(32);
    rig.polled(0);
    assert_eq!(rig.info().blocked_since, Some(rig.now), "the poll was cancelled");
}

#[test]
fn large_jobs_are_polled_one_at_a_time_while_any_client_is_below_its_limit() {
    let mut rig = Rig::new();
    rig.join(true);
    rig.push(POLLED_JOBS);
    let second = rig.join(true);
    rig.streams.offer(id(1), 0, 1 << 20, Origin::Push, rig.now, &mut rig.out);
    rig.streams.reported(second, freed(1 << 20), rig.now, &mut rig.out);
    rig.wait(FIRST_POLL_WAIT);
    assert_eq!(rig.requests(), [poll(1, 1)]);
}
