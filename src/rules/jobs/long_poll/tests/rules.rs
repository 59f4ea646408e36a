//! Polls under job rules.

use beegate_model::{DEFAULT_PHYSICAL_TENANT, DEFAULT_TENANT};

use super::*;
use crate::job_rules::{Effect, Gate, JobRules, Rule, Scope, Source};

/// A scheduler under a rate, or else under a pause.
fn restricted(partitions: u16, tenant: Option<&str>, jobs_per_second: Option<f64>) -> LongPolls {
    let physical_tenant = DEFAULT_PHYSICAL_TENANT.to_owned();
    let job_type = "t".to_owned();
    let rule = Rule {
        scope: Scope { physical_tenant, job_type, tenant: tenant.map(str::to_owned) },
        effect: jobs_per_second.map_or(Effect::Pause, Effect::Limit),
        expires_at: None,
        source: Source::Admin,
        gateway: None,
        set_by: None,
        reason: None,
        is_stored: false,
    };
    let mut rules = JobRules::new(false, Millis(0));
    rules.set(rule, Millis(0)).unwrap();
    rules.refresh(Millis(0));
    let mut polls = scheduler(partitions);
    polls.set_gate(rules.gate(DEFAULT_PHYSICAL_TENANT).into(), Millis(0), &mut Vec::new());
    polls
}

#[test]
fn a_waiting_poll_asks_as_soon_as_its_type_or_one_of_its_tenants_is_resumed() {
    for (paused_tenant, requests) in [(None, 0), (Some("a"), 1)] {
        let mut polls = restricted(1, paused_tenant, None);
        let queue = QueueKey::new("t", &["a".to_owned(), "b".to_owned()]);
        let new = NewPoll { queue, ..poll(1, Wait::For(NEVER)) };
        let sent = outputs(|out| _ = polls.arrive(new, Millis(0), out).unwrap());
        assert_eq!(respond_all_empty(&mut polls, sent, 0), requests);
        let resumed = outputs(|out| polls.set_gate(Gate::default().into(), Millis(1), out));
        assert_eq!(only_request(&resumed).1, 1);
    }
}

#[test]
fn the_only_token_passes_at_once_from_an_empty_or_stuck_partition_to_the_next() {
    let mut polls = restricted(3, None, Some(0.1));
    polls.stuck.insert(PartitionId(2));
    let (_, first) = arrive(&mut polls, 2, Wait::For(NEVER), 10_000);
    assert_eq!(only_request(&respond(&mut polls, &first, NO_JOBS, 10_000)).1, 2);
    notify(&mut polls, 3, 14_900);
    assert_eq!(arrive(&mut polls, 1, Wait::For(NEVER), 14_900).1, []);
    assert_eq!(only_request(&advance(&mut polls, 15_000)).1, 3);
}

#[test]
fn a_poll_without_a_timeout_waits_for_a_first_slot_but_not_for_a_running_job() {
    let scope = Scope {
        physical_tenant: DEFAULT_PHYSICAL_TENANT.to_owned(),
        job_type: "t".to_owned(),
        tenant: None,
    };
    let mut rules = JobRules::new(false, Millis(0));
    rules.set(Rule::new(scope, Effect::Concurrency(1), Source::Admin), Millis(0)).unwrap();
    rules.refresh(Millis(0));
    let mut polls = scheduler(1);
    polls.set_gate(rules.gate(DEFAULT_PHYSICAL_TENANT).into(), Millis(0), &mut Vec::new());

    let (in_vain, sent) = arrive(&mut polls, 1, Wait::Never, 0);
    assert_eq!((sent, advance(&mut polls, 1_099)), (vec![], vec![]));
    assert_eq!(advance(&mut polls, 1_100), [Output::Complete { poll: in_vain }]);

    let (served, _) = arrive(&mut polls, 1, Wait::Never, 2_000);
    rules.requests(Millis(2_100));
    let sent = advance(&mut polls, 2_250);
    let _slot =
        polls.permit(only_request(&sent).0).unwrap().count_job(DEFAULT_TENANT, Millis(2_250));
    assert_eq!(respond(&mut polls, &sent, jobs(1), 2_250), [Output::Complete { poll: served }]);

    let (refused, sent) = arrive(&mut polls, 1, Wait::Never, 2_600);
    assert_eq!(sent, [Output::Complete { poll: refused }]);
}

/// Answers the only request with all the jobs that it asks for. A breaker holds all but `left`.
fn respond_held(polls: &mut LongPolls, sent: &[Output], left: usize, now: i64) -> Vec<Output> {
    let held = requested(&sent[0]) as usize - left;
    let truncated = polls.jobs_held(only_request(sent).0, held, left, false, Millis(now));
    respond(polls, sent, PartitionResponse::Jobs { count: left, truncated }, now)
}

#[test]
fn a_poll_gets_past_held_jobs_and_ends_with_the_first_other_one() {
    let mut polls = scheduler(1);
    let (poll, mut sent) = arrive(&mut polls, 8, Wait::For(NEVER), 0);
    for now in 0..100 {
        sent = respond_held(&mut polls, &sent, 0, now);
    }
    assert_eq!(respond_held(&mut polls, &sent, 1, 100), [Output::Complete { poll }]);
}

#[test]
fn a_poll_ends_in_time_although_held_jobs_keep_coming() {
    // A poll without a timeout gives its partitions 5 s.
    for (wait, end) in [(Wait::For(Millis(9_000)), 9_000), (Wait::Never, 5_000)] {
        let mut polls = scheduler(1);
        let (poll, sent) = arrive(&mut polls, 8, wait, 0);
        let sent = respond_held(&mut polls, &sent, 0, end - 1);
        assert_eq!(respond_held(&mut polls, &sent, 0, end), [Output::Complete { poll }]);
    }
}

#[test]
fn callers_under_one_rate_take_turns() {
    let mut polls = restricted(1, None, Some(1.0));
    let ids = ["a", "a", "b", "b"].map(|caller| {
        let new = NewPoll { queue: queue("t").for_caller(&caller), ..poll(1, Wait::For(NEVER)) };
        polls.arrive(new, Millis(0), &mut Vec::new()).unwrap()
    });
    let served = [1_000, 2_000].map(|now| {
        let sent = advance(&mut polls, now);
        polls.permit(only_request(&sent).0).unwrap().count_job(DEFAULT_TENANT, Millis(now));
        respond(&mut polls, &sent, jobs(1), now)[0]
    });
    for poll in [ids[0], ids[2]] {
        assert!(served.contains(&Output::Complete { poll }), "{served:?}");
    }
}
