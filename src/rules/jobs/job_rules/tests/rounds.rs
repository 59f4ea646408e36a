//! When gateways contact each other, and how they share a rate.

use super::*;

fn with_peer(mut rules: JobRules, peer: &str) -> JobRules {
    rules.set_peers(&[(peer, false)], true, Millis(0));
    rules.refresh(Millis(0));
    rules
}

/// Activates all the jobs that the rules allow, and returns their number.
fn activate(rules: &JobRules, now: i64) -> i32 {
    let Admission::Permit(mut permit) = admit(rules, &[], now) else { return 0 };
    for _ in 0..permit.jobs {
        permit.count_job(DEFAULT_TENANT, Millis(now));
    }
    permit.jobs
}

#[test]
fn a_peer_is_contacted_once_a_second_unless_the_gateway_needs_its_claims_or_rules() {
    for (lone, expected) in [
        (alone(&[]), vec![0, 1_000, 2_000, 3_000, 4_000]),
        (alone(&[rule(None, Some(1.0))]), vec![0, 1_000]),
        (alone(&[concurrency(1)]), vec![0, 250, 500, 750, 1_000]),
        (JobRules::new(true, Millis(0)), vec![0, 250, 500, 750, 1_000]),
    ] {
        let mut rules = with_peer(lone, "b");
        let mut now = Millis(0);
        let mut sent_at = Vec::new();
        for _ in 0..5 {
            sent_at.extend(rules.requests(now).iter().map(|_| now.0));
            assert!(rules.requests(now).is_empty());
            now = rules.next_deadline(now).unwrap();
        }
        assert_eq!(sent_at, expected);
    }
}

#[test]
fn a_suspect_gets_no_share_of_a_rate() {
    let mut rules = alone(&[rule(None, Some(12.0))]);
    for is_suspect in [false, true] {
        rules.set_peers(&[("b", false), ("c", is_suspect)], true, Millis(0));
        rules.refresh(Millis(0));
    }
    assert_eq!(activate(&rules, 1_000), 6);
}

#[test]
fn a_busy_gateway_gets_the_whole_rate_and_an_idle_one_saves_its_share_and_one_job() {
    let rate = [rule(None, Some(40.0))];
    let mut a = with_peer(alone(&rate), "b");
    let mut b = with_peer(alone(&rate), "a");
    let mut jobs = 0;
    for now in (0..=10_000).step_by(250).map(Millis) {
        for (_, request) in a.requests(now) {
            a.responded("b", b.respond("a", request, now), now);
        }
        jobs += activate(&a, now.0);
    }
    assert!((380..=400).contains(&jobs), "{jobs}");
    assert_eq!(activate(&a, 60_000), 21);
}
