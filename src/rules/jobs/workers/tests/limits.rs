//! Which jobs of the ledger a limit counts, and which keep their worker a poller.

use super::*;
use crate::job_rules::{Admission, Effect, JobRules, Rule, Scope, Source};

/// A lone gateway's rules after an operator has set a limit of four jobs.
fn limited(gateway: &mut Gateway, tenant: Option<&str>) -> JobRules {
    let scope = Scope {
        physical_tenant: "default".to_owned(),
        job_type: "t".to_owned(),
        tenant: tenant.map(str::to_owned),
    };
    let mut rules = JobRules::new(false, Millis(0));
    rules.set(Rule::new(scope, Effect::Concurrency(4), Source::Admin), Millis(0)).unwrap();
    rules.refresh(Millis(0));
    gateway.report(0);
    let limits = rules.new_limits(Millis(0));
    for _ in 0..2 {
        gateway.ledger.count_in(&mut rules, &limits, Millis(0));
    }
    rules.requests(Millis(0));
    rules
}

fn free_slots(rules: &JobRules) -> i32 {
    match rules.gate("default").admit("t", &["a".to_owned()], 100, Millis(0)) {
        Admission::Permit(permit) => permit.jobs,
        _ => 0,
    }
}

#[test]
fn a_new_limit_counts_the_running_jobs_of_its_scope_once() {
    for (tenant, free) in [(None, [0, 1]), (Some("a"), [2, 3])] {
        // The jobs of each worker belong to the tenant of its name.
        let mut gateway = Gateway::new(false);
        gateway.activate("a", &[1, 2, 3], 0);
        gateway.activate("b", &[4, 5], 0);
        gateway.finish("a", 3, Outcome::ResultFailed, 0);
        let other = NewJob {
            key: Key(6),
            tenant: DEFAULT_TENANT,
            place: None,
            broker_deadline: None,
            failure_state: None,
            traceparent: None,
            watch: None,
        };
        gateway.seen.adopted(worker("other", "a"), other, HOUR, Millis(0));
        let rules = limited(&mut gateway, tenant);
        assert_eq!(free_slots(&rules), free[0]);
        gateway.finish("a", 1, Outcome::Completed, 0);
        gateway.report(0);
        assert_eq!(free_slots(&rules), free[1]);
    }
}

#[test]
fn a_result_frees_only_the_slot_of_its_physical_tenant() {
    let mut gateway = Gateway::new(false);
    gateway.activate("a", &[1], 0);
    let twin = NewJob {
        key: Key(1),
        tenant: DEFAULT_TENANT,
        place: None,
        broker_deadline: None,
        failure_state: None,
        traceparent: None,
        watch: None,
    };
    let of_billing = WorkerRef { physical_tenant: "billing", ..worker("t", "a") };
    gateway.seen.adopted(of_billing, twin, Millis(1_000), Millis(0));
    let rules = limited(&mut gateway, None);
    let result =
        JobResult::without_reply(TenantId::of("billing"), Key(1), Outcome::Gone, Millis(0));
    for _ in 0..2 {
        gateway.seen.forwarded(result.clone());
        gateway.report(0);
        assert_eq!(free_slots(&rules), 3);
    }
    gateway.seen.forwarded(JobResult { physical_tenant: TenantId::of("default"), ..result });
    gateway.report(0);
    assert_eq!(free_slots(&rules), 4);
}

#[test]
fn a_worker_counts_as_polling_at_every_gateway_while_it_holds_a_polled_job() {
    let pollers = Arc::new(Pollers::default());
    let ledger = Ledger::new(true, Arc::clone(&pollers));
    let mut gateway = Gateway { seen: Observations::default(), ledger };
    gateway.open(worker("t", "w"), 0).close(Millis(0));
    gateway.activate("w", &[1], 0);
    gateway.finish("w", 1, Outcome::Extended(HOUR), 0);
    gateway.report(0);
    let poller = worker("t", "w").poller(CLIENT.tenants);
    gateway.report(6_000);
    for now in [11_000, 16_000, 21_000] {
        gateway.ledger.take_polls_to_forward();
        gateway.report(now);
        assert_eq!(gateway.ledger.next_deadline(), Some(Millis(now + 5_000)));
        assert_eq!(pollers.latest(poller, Millis(0)), Some((PollSize::Batch, Millis(now))));
        assert_eq!(gateway.ledger.take_polls_to_forward().len(), 1);
    }
    gateway.finish("w", 1, Outcome::Completed, 22_000);
    gateway.report(26_000);
    assert_eq!(pollers.latest(poller, Millis(21_001)), None);
}

#[test]
fn long_locks_are_counted_once_they_have_held_their_slots_for_a_while() {
    let mut gateway = Gateway::new(false);
    gateway.activate("a", &[1, 2, 3], 0);
    gateway.activate("b", &[4], 0);
    let _rules = limited(&mut gateway, None);
    for (name, key, lock) in [("a", 1, HOUR), ("a", 2, HOUR + Millis(1)), ("b", 4, HOUR + HOUR)] {
        gateway.finish(name, key, Outcome::Extended(lock), 0);
    }
    // A renewal does not make a lock longer.
    gateway.finish("a", 1, Outcome::Extended(HOUR), 1_000);
    let counts = |gateway: &mut Gateway, now| gateway.report(now).job_types.remove(0).long_locks;
    assert!(counts(&mut gateway, 19_999).is_empty());
    assert_eq!(counts(&mut gateway, 20_000), [("a".into(), 1), ("b".into(), 1)].into());
    gateway.ledger.release_worker("b", None);
    let fleet = Report::merge([gateway.report(20_000), gateway.report(20_000)]);
    assert_eq!(fleet.job_types[0].long_locks, [("a".into(), 2)].into());
}
