//! A worker name that several tenants use.

use super::*;

/// Each tenant's jobs of the worker `w`: in progress, finished and timed out.
fn shares(report: &Report) -> Vec<(&str, [u64; 3])> {
    let mut all = Vec::new();
    for (tenant, share) in report.job_types[0].workers[0].shares() {
        let recent = share.last_minute;
        all.push((tenant, [share.in_progress, recent.finished, recent.timed_out]));
    }
    all
}

fn activate(gateway: &mut Gateway, tenant: &str, key: i64, timeout: Millis) {
    let job = NewJob {
        key: Key(key),
        tenant,
        place: None,
        broker_deadline: None,
        failure_state: None,
        traceparent: None,
        watch: None,
    };
    gateway.seen.activated(worker("t", "w"), [job].into_iter(), timeout, Millis(0));
}

#[test]
fn each_tenant_has_its_own_jobs_whichever_gateway_gets_their_results() {
    let mut first = Gateway::new(true);
    let mut second = Gateway::new(true);
    let _poll = first.open(worker("t", "w"), 0);
    for (key, tenant) in (1..).zip(["a", "a", "a", DEFAULT_TENANT, DEFAULT_TENANT, "b"]) {
        activate(&mut first, tenant, key, HOUR);
    }
    activate(&mut second, "b", 7, HOUR);
    activate(&mut second, "b", 8, Millis(100));
    activate(&mut second, DEFAULT_TENANT, 9, Millis(200));
    first.finish("w", 1, Outcome::Completed, 10);
    second.finish("w", 2, Outcome::ErrorThrown, 10);
    second.finish("w", 4, Outcome::Completed, 10);
    second.report(20);
    for result in second.ledger.take_results_to_forward() {
        first.seen.forwarded(result);
    }
    let fleet = Report::merge([first.report(30_000), second.report(30_000)]);
    let expected = [(DEFAULT_TENANT, [1, 1, 1]), ("a", [1, 2, 0]), ("b", [2, 0, 1])];
    assert_eq!(shares(&fleet), expected);
}

#[test]
fn the_only_tenant_of_a_worker_also_has_the_results_of_unknown_activations() {
    let mut gateway = Gateway::new(false);
    activate(&mut gateway, "a", 1, HOUR);
    gateway.finish("w", 2, Outcome::Completed, 10);
    assert_eq!(shares(&gateway.report(20)), [("a", [1, 1, 0])]);
}
