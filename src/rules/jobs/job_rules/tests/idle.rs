//! What rules cost two gateways that have no workers.

use std::assert_matches;

use super::*;

fn gateway(peer: &str, rule: &Rule, count: usize) -> JobRules {
    let mut rules = alone(&[]);
    let numbered = |number: usize| {
        let scope = Scope { tenant: Some(number.to_string()), ..rule.scope.clone() };
        Rule { scope, source: Source::Configuration, ..rule.clone() }
    };
    rules.configure((0..count).map(numbered).collect());
    rules.set_peers(&[(peer, false)], true, Millis(0));
    rules.refresh(Millis(0));
    rules
}

/// Runs the rounds of `a`, and returns the number and the bytes of their messages.
fn run(a: &mut JobRules, b: &mut JobRules, times: std::ops::Range<i64>) -> (usize, usize) {
    let mut sizes = Vec::new();
    for now in times.step_by(250).map(Millis) {
        a.set_peers(&[("b", false)], true, now);
        for (_, request) in a.requests(now) {
            sizes.push(serde_json::json!(request).to_string().len());
            let response = b.respond("a", request, now);
            sizes.push(serde_json::json!(response).to_string().len());
            a.responded("b", response, now);
        }
        a.refresh(now);
        b.refresh(now);
    }
    (sizes.len(), sizes.iter().sum())
}

#[test]
fn no_kind_of_rule_adds_messages_or_bytes() {
    for rule in [rule(None, None), rule(None, Some(5.0)), concurrency(5), protected(Some(1))] {
        let [without, with] = [0, 200].map(|count| {
            let mut a = gateway("b", &rule, count);
            let mut b = gateway("a", &rule, count);
            run(&mut a, &mut b, 0..5_000);
            run(&mut a, &mut b, 5_000..15_000)
        });
        assert_eq!(with, without, "{rule:?}");
        assert_eq!(with.0, 20);
    }
}

#[test]
fn messages_without_news_do_not_derive_the_rules_again() {
    let mut a = gateway("b", &concurrency(5), 3);
    let mut b = gateway("a", &concurrency(5), 3);
    run(&mut a, &mut b, 0..5_000);
    // Each derivation copies the rules before it drops the former ones.
    let copy = |rules: &JobRules| rules.active().next().map(std::ptr::from_ref);
    let before = [copy(&a), copy(&b)];
    for now in (5_000..10_000).step_by(250) {
        run(&mut a, &mut b, now..now + 1);
        assert_eq!([copy(&a), copy(&b)], before);
    }
}

#[test]
fn a_new_gateway_needs_one_round_for_a_limit_that_its_peer_does_not_use() {
    let mut old = alone(&[concurrency(3)]);
    let mut new = alone(&[]);
    new.configure(vec![concurrency(3)]);
    new.set_peers(&[("b", false)], true, Millis(9_000));
    new.refresh(Millis(9_000));
    assert_matches!(admit(&new, &[], 9_000), Admission::Wait(_));
    run(&mut new, &mut old, 9_000..9_001);
    assert_eq!(permit(admit(&new, &[], 9_000)).jobs, 3);
}
