//! Which attempts count as the timeouts of their job.

use beegate_model::Tenants;

use super::*;

const JOB: Key = Key(7);
const TIMEOUT: i64 = 1_000;
/// The broker's clock is this far ahead of the gateway's.
const AHEAD: i64 = 500_000;

fn place(instance: i64) -> Place {
    Place { instance: Key(instance), element_instance: Key(1), element: "task".into() }
}

impl Gateway {
    /// A broker offers the job with these retries. Returns its timeouts, and delivers it.
    fn attempt(&mut self, name: &str, retries: i32, now: i64) -> u32 {
        let failure_state = FailureState::new(retries, "", -1);
        let physical_tenant = TenantId::of("default");
        let activated_at = Millis(now + AHEAD);
        let offer = Offer { key: JOB, physical_tenant, failure_state, activated_at };
        self.report(now);
        let may_have = self.ledger.may_have_timed_out(&offer);
        let count = self.ledger.offered(&offer, Millis(now)).0.map_or(0, |seen| seen.timeouts);
        assert!(may_have || count == 0);
        let job = NewJob {
            key: JOB,
            tenant: DEFAULT_TENANT,
            broker_deadline: Some(activated_at + Millis(TIMEOUT)),
            place: Some(place(5)),
            failure_state: Some(failure_state),
            traceparent: None,
            watch: None,
        };
        // The gateway's deadline is later than the broker's, by the time that the job travels.
        self.seen.activated(
            worker("t", name),
            [job].into_iter(),
            Millis(TIMEOUT),
            Millis(now + 20),
        );
        count
    }

    fn listed(&mut self, now: i64) -> Vec<JobTimeouts> {
        self.report(now).job_types.remove(0).timed_out
    }
}

#[test]
fn each_timeout_counts_once_even_before_the_gateways_own_deadline() {
    for in_fleet in [false, true] {
        for interval in [TIMEOUT, 2 * TIMEOUT, 60 * TIMEOUT] {
            let mut gateway = Gateway::new(in_fleet);
            let counts = Vec::from_iter((0..4).map(|n| gateway.attempt("w", 3, n * interval)));
            assert_eq!(counts, [0, 1, 2, 3], "{in_fleet} {interval}");
            assert_eq!(gateway.report(5 * interval + 6_000).job_types[0].jobs.timed_out, 4);
        }
    }
}

#[test]
fn a_failure_that_the_gateway_did_not_see_starts_the_count_again() {
    for in_fleet in [false, true] {
        let mut gateway = Gateway::new(in_fleet);
        gateway.attempt("w", 3, 0);
        assert_eq!(gateway.attempt("w", 3, 2_000), 1);
        assert_eq!(gateway.attempt("w", 2, 4_000), 0, "it has lost a retry");
        assert_eq!(gateway.attempt("w", 2, 4_500), 0, "its lock had not run out");
        assert_eq!(gateway.attempt("w", 2, 20_000), 1);
    }
}

#[test]
fn an_attempt_with_a_result_does_not_count_even_if_that_is_late() {
    for in_fleet in [false, true] {
        for outcome in [Outcome::Failed, Outcome::ResultFailed, Outcome::Returned] {
            let is_result = outcome != Outcome::Returned;
            for at in [500].into_iter().chain([1_100, 8_000].into_iter().filter(|_| is_result)) {
                let mut gateway = Gateway::new(in_fleet);
                gateway.attempt("w", 3, 0);
                gateway.report(at - 100);
                gateway.finish("w", JOB.0, outcome, at);
                assert_eq!(gateway.attempt("w", 3, 9_000), 0, "{in_fleet} {outcome:?} {at}");
            }
        }
    }
}

#[test]
fn an_extended_attempt_counts_only_after_its_new_deadline() {
    for (offered_at, expected) in [(5_000, 0), (10_500, 1)] {
        let mut gateway = Gateway::new(true);
        gateway.attempt("w", 3, 0);
        let extended = Outcome::Extended(Millis(10_000));
        let result = JobResult::without_reply(TenantId::of("default"), JOB, extended, Millis(500));
        let broker_deadline = Some(Millis(10_500 + AHEAD));
        gateway.seen.finished(JobResult { broker_deadline, ..result }, None);
        assert_eq!(gateway.attempt("w", 3, offered_at), expected);
    }
}

#[test]
fn a_fleet_adds_up_the_timeouts_of_a_job_until_it_gets_a_result() {
    let [mut first, mut second] = [true; 2].map(Gateway::new);
    first.attempt("a", 3, 0);
    second.attempt("b", 3, 2_000);
    first.attempt("a", 3, 4_000);
    let fleet = Report::merge([first.report(20_000), second.report(20_000)]);
    let expected = JobTimeouts {
        job_key: "7".into(),
        process_instance_key: "5".into(),
        tenant: DEFAULT_TENANT.into(),
        timeouts: 3,
        workers: vec!["a".into(), "b".into()],
        last_ms_ago: 14_980,
        timeout_ms: TIMEOUT,
        refusal: None,
    };
    assert_eq!(fleet.job_types[0].timed_out, [expected]);
    second.finish("b", JOB.0, Outcome::Completed, 21_000);
    assert_eq!(second.listed(21_000), []);
    first.seen.forwarded(second.ledger.take_results_to_forward().remove(0));
    assert_eq!(first.listed(21_000), []);
}

#[test]
fn a_hanging_job_is_listed_among_very_many_that_have_timed_out_once() {
    let mut gateway = Gateway::new(false);
    let job = |key| NewJob {
        key: Key(key),
        tenant: DEFAULT_TENANT,
        broker_deadline: None,
        place: Some(place(key)),
        failure_state: Some(FailureState::new(3, "", -1)),
        traceparent: None,
        watch: None,
    };
    let many = Vec::from_iter((100..25_100).map(job));
    gateway.seen.activated(worker("t", "w"), many.into_iter(), Millis(TIMEOUT), Millis(0));
    gateway.attempt("w", 3, 0);
    gateway.attempt("w", 3, 2_000);
    let listed = gateway.listed(4_000);
    assert_eq!(listed.len(), JobTimeouts::LISTED_MAX);
    assert_eq!((listed[0].job_key.as_str(), listed[0].timeouts), ("7", 2));
    let is_kept = |key| {
        let physical_tenant = TenantId::of("default");
        let failure_state = FailureState::new(3, "", -1);
        let offer = Offer { key, physical_tenant, failure_state, activated_at: Millis(0) };
        gateway.ledger.may_have_timed_out(&offer)
    };
    assert_eq!((0..30_000).map(Key).filter(|key| is_kept(*key)).count(), 20_000);
}

#[test]
fn each_backoff_shows_a_failure_even_if_its_retries_and_error_are_the_same() {
    let state = |recurring_time| FailureState::new(3, "not ready", recurring_time);
    assert_ne!(state(1_800_000_000_000), state(1_800_000_002_000));
}

#[test]
fn a_job_that_another_tenant_does_not_find_keeps_its_count() {
    // During the second attempt, after its deadline, and after the ledger has ended it.
    for at in [2_500, 3_100, 20_000] {
        for (tenant, expected) in [("b", 2), (DEFAULT_TENANT, 0)] {
            let [mut holder, mut other] = [true; 2].map(Gateway::new);
            holder.attempt("w", 3, 0);
            holder.attempt("w", 3, 2_000);
            holder.report(at - 1);
            let gone =
                JobResult::without_reply(TenantId::of("default"), JOB, Outcome::Gone, Millis(at));
            let tenants = Some(Tenants::of(vec![tenant.to_owned()]).into());
            other.seen.finished(JobResult { tenants, ..gone }, None);
            other.report(at);
            let sent = serde_json::json!(other.ledger.take_results_to_forward()[0]);
            holder.seen.forwarded(serde_json::from_value(sent).unwrap());
            assert_eq!(holder.attempt("w", 3, 30_000), expected, "{tenant} {at}");
        }
    }
}

#[test]
fn the_result_of_another_gateways_own_attempt_ends_only_a_count_that_began_before_it() {
    // When the other gateway has the job, how that ends, and the count that remains.
    for (at, outcome, expected) in [
        (0, Outcome::Failed, 2),
        (4_000, Outcome::Failed, 0),
        (8_000, Outcome::Failed, 0),
        (8_000, Outcome::Completed, 0),
        (8_000, Outcome::Returned, 2),
        (8_000, Outcome::ResultFailed, 2),
    ] {
        let [mut first, mut second] = [true; 2].map(Gateway::new);
        second.ledger.history = History::new(10, Millis(0));
        second.attempt("b", 3, at);
        second.finish("b", JOB.0, outcome, at + 100);
        first.attempt("a", 3, 2_000);
        first.attempt("a", 3, 6_000);
        first.report(20_000);
        second.report(20_000);
        assert_eq!(second.ledger.take_results_to_forward(), []);
        let asked = first.ledger.counted_jobs(Millis(20_000));
        first.ledger.end_counts(&second.ledger.history.with_result(asked, Millis(20_000)));
        assert_eq!(first.attempt("a", 3, 21_000), expected, "{at} {outcome:?}");
    }
}

#[test]
fn other_gateways_are_asked_only_about_recent_timeouts() {
    let mut gateway = Gateway::new(false);
    gateway.attempt("w", 3, 0);
    gateway.report(15_000);
    assert!(gateway.ledger.has_hanging_jobs(Millis(15_000)));
    assert_eq!(gateway.ledger.counted_jobs(Millis(15_000)).len(), 1);
    assert!(!gateway.ledger.has_hanging_jobs(Millis(100_000)));
}

#[test]
fn the_job_of_a_replaced_cluster_does_not_inherit_the_timeouts_of_its_key() {
    for (replaced, expected) in [("default", 0), ("billing", 2)] {
        let mut gateway = Gateway::new(false);
        gateway.attempt("w", 3, 0);
        gateway.attempt("w", 3, 2_000);
        gateway.report(2_500);
        gateway.ledger.cluster_replaced(TenantId::of(replaced));
        assert_eq!(gateway.attempt("w", 3, 4_000), expected, "{replaced}");
    }
}

#[test]
fn an_attempt_whose_result_is_refused_counts_even_if_that_is_late() {
    for in_fleet in [false, true] {
        for at in [500, 1_100, 8_000] {
            let mut gateway = Gateway::new(in_fleet);
            gateway.attempt("w", 3, -10_000);
            gateway.attempt("w", 3, 0);
            gateway.report(at - 100);
            let tenant = TenantId::of("default");
            let failed = JobResult::without_reply(tenant, JOB, Outcome::ResultFailed, Millis(at));
            let refusal = Some(ResultRefusal::TooLarge);
            gateway.seen.finished(JobResult { refusal, ..failed }, None);
            assert_eq!(gateway.attempt("w", 3, 9_000), 2, "{in_fleet} {at}");
            assert_eq!(gateway.listed(9_500)[0].refusal, refusal, "{in_fleet} {at}");
            assert_eq!(gateway.listed(20_000)[0].refusal, None, "the last one has sent nothing");
        }
    }
}
