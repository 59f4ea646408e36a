//! Tests of rules, gates and their exchange. `tests/cores/job_rules.rs` runs whole fleets.

mod idle;
mod in_progress;
mod rounds;
mod stored;

use std::assert_matches;

use beegate_model::{DEFAULT_PHYSICAL_TENANT, DEFAULT_TENANT, Millis, PartitionId};

use super::*;
use crate::breaker::Protection;
use crate::long_poll::{LongPolls, NewPoll, Output, PartitionResponse, QueueKey, Settings, Wait};

fn rule(tenant: Option<&str>, jobs_per_second: Option<f64>) -> Rule {
    let physical_tenant = DEFAULT_PHYSICAL_TENANT.to_owned();
    let job_type = "t".to_owned();
    Rule {
        scope: Scope { physical_tenant, job_type, tenant: tenant.map(str::to_owned) },
        effect: jobs_per_second.map_or(Effect::Pause, Effect::Limit),
        expires_at: None,
        source: Source::Admin,
        gateway: None,
        set_by: None,
        reason: None,
        is_stored: false,
    }
}

fn alone(rules: &[Rule]) -> JobRules {
    let mut all = JobRules::new(false, Millis(0));
    rules.iter().for_each(|rule| all.set(rule.clone(), Millis(0)).unwrap());
    all.refresh(Millis(0));
    all
}

fn admit(rules: &JobRules, tenants: &[&str], now: i64) -> Admission {
    let tenants: Vec<String> = tenants.iter().map(|tenant| (*tenant).to_owned()).collect();
    rules.gate(DEFAULT_PHYSICAL_TENANT).admit("t", &tenants, 100, Millis(now))
}

fn permit(admission: Admission) -> Box<Permit> {
    match admission {
        Admission::Permit(permit) => permit,
        other => panic!("{other:?}"),
    }
}

fn exchange(from: (&str, &mut JobRules), to: (&str, &mut JobRules), now: i64) {
    let wire = |it: Exchange| serde_json::from_value(serde_json::json!(it)).unwrap();
    let response = to.1.respond(from.0, wire(from.1.update_for(to.0, Millis(now))), Millis(now));
    from.1.responded(to.0, wire(response), Millis(now));
    from.1.refresh(Millis(now));
    to.1.refresh(Millis(now));
}

#[test]
fn a_pause_covers_its_type_tenant_and_physical_tenant_only() {
    let rules = alone(&[rule(Some("a"), None)]);
    assert_matches!(admit(&rules, &["a"], 0), Admission::Wait(_));
    assert_matches!(admit(&rules, &["b"], 0), Admission::Free);
    assert_matches!(admit(&rules, &[], 0), Admission::Free);
    assert_eq!(permit(admit(&rules, &["a", "b", "a"], 0)).tenants, Some(vec!["b".to_owned()]));
    assert_matches!(admit(&rules, &[UNKNOWN_TENANTS], 0), Admission::Wait(_));
    let a = ["a".to_owned()];
    assert!(!rules.gate(DEFAULT_PHYSICAL_TENANT).restricts("other", &a));
    assert!(!rules.gate("billing").restricts("t", &a));
    let coverage = |tenants: &[String]| rules.gate(DEFAULT_PHYSICAL_TENANT).coverage("t", tenants);
    assert_eq!((coverage(&[]), coverage(&a)), (Coverage::None, Coverage::AllTenants));
    assert_eq!(coverage(&["a".to_owned(), "b".to_owned()]), Coverage::SomeTenants);
    let default = alone(&[rule(Some(DEFAULT_TENANT), None)]);
    assert_matches!(admit(&default, &[], 0), Admission::Wait(_));
}

fn protected(grace: Option<i64>) -> Rule {
    let protection = Protection { grace: grace.map(Millis), ..Protection::default() };
    Rule { effect: Effect::Breaker(protection), ..rule(None, None) }
}

#[test]
fn a_command_only_lengthens_a_configured_grace_period() {
    for (commanded, expected) in [(None, 9_000), (Some(2_000), 9_000), (Some(20_000), 20_000)] {
        let mut rules = alone(&[protected(commanded)]);
        rules.configure(vec![protected(Some(9_000))]);
        rules.refresh(Millis(0));
        assert_eq!(Vec::from_iter(rules.active()), [&protected(Some(expected))]);
    }
}

#[test]
fn a_configured_grace_period_ends_although_a_command_overrides_its_rule() {
    let mut rules = alone(&[protected(None)]);
    rules.configure(vec![Rule { expires_at: Some(Millis(5_000)), ..protected(Some(9_000)) }]);
    for (now, grace) in [(0, Some(9_000)), (4_999, Some(9_000)), (5_000, None)] {
        rules.refresh(Millis(now));
        assert_eq!(Vec::from_iter(rules.active()), [&protected(grace)]);
    }
}

#[test]
fn a_command_for_one_tenant_keeps_the_grace_period_that_is_configured_for_all() {
    let of_tenant = |grace| Rule { scope: rule(Some("a"), None).scope, ..protected(grace) };
    let mut rules = alone(&[protected(Some(20_000)), of_tenant(Some(2_000))]);
    rules.configure(vec![protected(Some(9_000))]);
    rules.refresh(Millis(0));
    assert_eq!(Vec::from_iter(rules.active()), [&protected(Some(20_000)), &of_tenant(Some(9_000))]);
}

#[test]
fn among_configurations_the_longest_grace_period_applies() {
    let mut rules = alone(&[]);
    rules.configure([None, Some(9_000), Some(2_000)].map(protected).into());
    rules.refresh(Millis(0));
    assert_eq!(Vec::from_iter(rules.active()), [&protected(Some(9_000))]);
}

#[test]
fn a_breaker_restricts_no_activation_and_reaches_a_peer() {
    let mut rules =
        alone(&[Rule { effect: Effect::placeholder(RuleKind::Breaker), ..rule(None, None) }]);
    assert_matches!(admit(&rules, &[], 0), Admission::Free);
    let mut peer = alone(&[]);
    exchange(("own", &mut rules), ("peer", &mut peer), 0);
    assert!(peer.breakers().protects("t"));
}

#[test]
fn a_limit_starts_empty_bursts_for_a_second_and_charges_only_activated_jobs() {
    let rules = alone(&[rule(None, Some(10.0))]);
    assert_matches!(admit(&rules, &["a"], 0), Admission::Wait(Millis(100)));
    let mut first = permit(admit(&rules, &["a"], 60_000));
    assert_eq!(first.jobs, 10);
    assert_matches!(admit(&rules, &["b"], 60_000), Admission::Wait(_));
    (0..3).for_each(|_| drop(first.count_job("a", Millis(0))));
    drop(first);
    assert_eq!(permit(admit(&rules, &["b"], 60_000)).jobs, 7);
}

#[test]
fn a_tenant_without_tokens_does_not_hold_up_the_others() {
    let rules = alone(&[rule(Some("a"), Some(1.0))]);
    let mut both = permit(admit(&rules, &["a", "b"], 1_000));
    assert_eq!((both.jobs, &both.tenants), (1, &None));
    both.count_job("a", Millis(0));
    drop(both);
    let rest = permit(admit(&rules, &["a", "b"], 1_500));
    assert_eq!((rest.jobs, rest.complete_at), (100, Millis(2_000)));
    assert_eq!(rest.tenants, Some(vec!["b".to_owned()]));
}

#[test]
fn the_rate_of_a_tenant_without_slots_does_not_bound_the_others() {
    let no_slots_yet = Rule { effect: Effect::Concurrency(1), ..rule(Some("a"), None) };
    let rules = alone(&[no_slots_yet, rule(Some("a"), Some(1.0)), rule(Some("b"), Some(5.0))]);
    assert_eq!(permit(admit(&rules, &["a", "b"], 1_000)).jobs, 5);
}

#[test]
fn a_rate_rests_each_time_that_it_has_cut_another_tenants_jobs_short() {
    let rules = alone(&[rule(Some("a"), Some(1.0))]);
    for now in [1_000, 1_050] {
        assert_eq!(permit(admit(&rules, &["a", "b"], now)).jobs, 1);
        permit(admit(&rules, &["a", "b"], now)).count_job("b", Millis(now));
        let rest = permit(admit(&rules, &["a", "b"], now));
        assert_eq!((rest.jobs, rest.complete_at), (100, Millis(now + 50)));
    }
}

#[test]
fn a_limit_outlasts_a_pause_that_expires() {
    let pause = Rule { expires_at: Some(Millis(5_000)), ..rule(None, None) };
    let mut rules = alone(&[pause.clone(), rule(None, Some(2.0))]);
    assert_matches!(admit(&rules, &[], 4_000), Admission::Wait(_));
    assert_eq!(rules.next_deadline(Millis(0)), Some(Millis(5_000)));
    assert_eq!(rules.refresh(Millis(4_999)), None);
    assert_eq!(rules.refresh(Millis(5_000)), Some(vec![RuleChange::Expired(pause)]));
    assert_eq!(permit(admit(&rules, &[], 5_000)).jobs, 2);
}

#[test]
fn a_removal_wins_over_a_stale_copy_and_a_clock_that_is_ahead() {
    let [mut a, mut b, mut stale] = [(); 3].map(|()| alone(&[]));
    a.set(rule(None, None), Millis(90_000)).unwrap();
    exchange(("a", &mut a), ("b", &mut b), 0);
    exchange(("a", &mut a), ("stale", &mut stale), 0);
    assert_eq!(stale.active().count(), 1);
    b.remove(rule(None, None), Millis(1));
    exchange(("stale", &mut stale), ("b", &mut b), 2);
    exchange(("a", &mut a), ("stale", &mut stale), 3);
    assert_eq!([&a, &b, &stale].map(|rules| rules.active().count()), [0; 3]);
}

#[test]
fn every_change_reaches_a_peer_that_was_up_to_date() {
    let mut a = alone(&[]);
    let mut b = alone(&[]);
    let mut rate_at_peer = |a: &mut JobRules| {
        exchange(("a", a), ("b", &mut b), 0);
        assert!(serde_json::json!(a.update_for("b", Millis(0)))["rules"].is_null(), "sent once");
        b.active().find_map(|rule| EffectFields::from(rule.effect).jobs_per_second)
    };
    for rate in [Some(1.0), Some(2.0)] {
        a.configure(vec![rule(None, rate)]);
        assert_eq!(rate_at_peer(&mut a), rate);
        a.set(rule(None, Some(9.0)), Millis(0)).unwrap();
        assert_eq!(rate_at_peer(&mut a), Some(9.0));
        a.remove(rule(None, rate), Millis(0));
        assert_eq!(rate_at_peer(&mut a), rate);
    }
}

#[test]
fn a_configured_rule_holds_while_its_gateway_is_a_member() {
    let mut a = alone(&[]);
    let mut b = alone(&[]);
    let configured = |rate| Rule { source: Source::Configuration, ..rule(None, Some(rate)) };
    let rates = |rules: &JobRules| {
        rules.active().map(|it| EffectFields::from(it.effect).jobs_per_second).collect::<Vec<_>>()
    };
    a.configure(vec![configured(5.0)]);
    b.configure(vec![configured(9.0)]);
    exchange(("a", &mut a), ("b", &mut b), 0);
    assert_eq!((rates(&a), rates(&b)), (vec![Some(5.0)], vec![Some(5.0)]));
    b.set_peers(&[], true, Millis(1));
    b.refresh(Millis(1));
    assert_eq!(rates(&b), [Some(9.0)]);
    b.set(rule(None, Some(50.0)), Millis(2)).unwrap();
    b.refresh(Millis(2));
    assert_eq!(rates(&b), [Some(50.0)]);
}

#[test]
fn a_new_gateway_activates_nothing_until_it_has_the_rules() {
    let is_open = |rules: &mut JobRules, now| {
        rules.refresh(Millis(now));
        matches!(admit(rules, &[], now), Admission::Free)
    };
    let joined = |peers: &[(&str, bool)]| {
        let mut rules = JobRules::new(true, Millis(0));
        assert!(!is_open(&mut rules, 60_000), "no broker, so the fleet is unknown");
        rules.set_peers(peers, true, Millis(60_000));
        rules
    };
    let mut first = joined(&[]);
    assert!(!is_open(&mut first, 60_999) && is_open(&mut first, 61_000));
    let mut unanswered = joined(&[("first", false)]);
    assert!(!is_open(&mut unanswered, 64_999) && is_open(&mut unanswered, 65_000));
    let mut second = joined(&[("first", false)]);
    exchange(("second", &mut second), ("first", &mut first), 60_001);
    assert!(is_open(&mut second, 60_001));
    let mut a = joined(&[("b", false)]);
    let mut b = joined(&[("a", false)]);
    exchange(("a", &mut a), ("b", &mut b), 60_001);
    assert!(!is_open(&mut a, 60_999) && is_open(&mut a, 61_000), "its peer is new, too");
}

#[test]
fn a_gateway_that_started_in_an_outage_waits_for_its_peers_to_rejoin() {
    let is_open = |rules: &mut JobRules, has_brokers, now| {
        rules.set_peers(&[], has_brokers, Millis(now));
        rules.refresh(Millis(now));
        matches!(admit(rules, &[], now), Admission::Free)
    };
    let [mut single, mut interrupted, mut second] = [(); 3].map(|()| {
        let mut rules = JobRules::new(true, Millis(0));
        rules.expect_peers();
        assert!(!is_open(&mut rules, true, 60_000) && !is_open(&mut rules, true, 61_000));
        rules
    });
    assert!(!is_open(&mut single, true, 64_999) && !single.is_loaded());
    assert!(is_open(&mut single, true, 65_000) && single.is_loaded());

    assert!(!is_open(&mut interrupted, false, 63_000));
    assert!(!is_open(&mut interrupted, true, 90_000) && is_open(&mut interrupted, true, 95_000));

    second.set_peers(&[("first", false)], true, Millis(62_000));
    exchange(("second", &mut second), ("first", &mut alone(&[])), 62_000);
    assert!(is_open(&mut second, true, 62_000));
}

/// When a gateway without peers begins to activate jobs, if no member list arrives during `stall`.
fn opens_at(mut rules: JobRules, stall: std::ops::Range<i64>) -> Option<i64> {
    let mut lists = 0;
    (0..30_000).step_by(250).find(|&now| {
        lists += u64::from(!stall.contains(&now));
        rules.count_member_lists(lists, Millis(now));
        rules.set_peers(&[], true, Millis(now));
        rules.refresh(Millis(now));
        matches!(admit(&rules, &[], now), Admission::Free)
    })
}

#[test]
fn a_new_gateway_waits_for_a_late_member_list_but_not_for_ever() {
    for (listed_at, expected) in [(10, 1_000), (1_300, 2_250), (i64::MAX, 5_000)] {
        assert_eq!(opens_at(JobRules::new(true, Millis(0)), 0..listed_at), Some(expected));
    }
}

#[test]
fn the_wait_after_an_outage_does_not_end_while_the_brokers_stall() {
    for (stall, expected) in [(0..0, 5_000), (3_000..8_000, 8_750), (3_000..i64::MAX, 20_000)] {
        let mut rules = JobRules::new(true, Millis(0));
        rules.expect_peers();
        assert_eq!(opens_at(rules, stall), Some(expected));
    }
}

#[test]
fn a_configured_pause_holds_if_its_gateway_calls_before_gossip_reveals_it() {
    let mut old = alone(&[]);
    let mut new = JobRules::new(true, Millis(0));
    old.configure(vec![Rule { source: Source::Configuration, ..rule(None, None) }]);
    exchange(("old", &mut old), ("new", &mut new), 0);
    new.set_peers(&[], true, Millis(1));
    new.refresh(Millis(1));
    assert_matches!(admit(&new, &[], 1), Admission::Wait(_));
}

#[test]
fn a_new_gateway_waits_for_the_one_that_has_a_rule_in_its_configuration() {
    let pause = Rule { source: Source::Configuration, ..rule(None, None) };
    for is_configured_at_both in [false, true] {
        let mut first = alone(&[]);
        let mut pausing = alone(&[]);
        pausing.configure(vec![pause.clone()]);
        if is_configured_at_both {
            first.configure(vec![pause.clone()]);
        }
        exchange(("first", &mut first), ("pausing", &mut pausing), 0);

        let mut new = JobRules::new(true, Millis(0));
        new.set_peers(&[("first", false), ("pausing", false)], true, Millis(0));
        exchange(("new", &mut new), ("first", &mut first), 1);
        assert_matches!(admit(&new, &[], 1), Admission::Wait(_));
        assert_eq!(new.is_loaded(), is_configured_at_both);
        exchange(("new", &mut new), ("pausing", &mut pausing), 2);
        assert!(new.is_loaded());
        assert_matches!(admit(&new, &[], 2), Admission::Wait(_));
    }
}

#[test]
fn the_number_of_rules_is_bounded() {
    let mut rules = alone(&[]);
    let numbered = |number: usize| rule(Some(&number.to_string()), None);
    (0..RULES_MAX).for_each(|number| rules.set(numbered(number), Millis(0)).unwrap());
    assert_eq!(rules.set(numbered(RULES_MAX), Millis(0)), Err(TooManyRules));
    assert_eq!(rules.set(numbered(0), Millis(0)), Ok(()));
    (0..3 * RULES_MAX).for_each(|number| rules.remove(numbered(number), Millis(number as i64)));
    rules.refresh(Millis(5_000));
    let sent = serde_json::json!(rules.update_for("peer", Millis(5_000)));
    assert_eq!(sent["rules"][0].as_array().map(Vec::len), Some(RULES_MAX));
}

fn concurrency(jobs: u32) -> Rule {
    Rule { effect: Effect::Concurrency(jobs), ..rule(None, None) }
}

fn kinds(rules: &mut JobRules, now: i64) -> Vec<RuleKind> {
    rules.refresh(Millis(now));
    rules.active().map(Rule::kind).collect()
}

#[test]
fn a_limit_on_jobs_in_progress_spreads_beside_a_rate_and_the_lowest_configured_one_wins() {
    let mut a = alone(&[rule(None, Some(5.0)), concurrency(7)]);
    let mut b = alone(&[]);
    let configured = |jobs| Rule { source: Source::Configuration, ..concurrency(jobs) };
    let limit = |rules: &JobRules| {
        rules.active().find_map(|rule| EffectFields::from(rule.effect).concurrent)
    };
    a.configure(vec![configured(2)]);
    b.configure(vec![configured(3)]);
    exchange(("a", &mut a), ("b", &mut b), 0);
    assert_eq!(kinds(&mut b, 0), [RuleKind::Limit, RuleKind::Concurrency]);
    assert_eq!(limit(&b), Some(7));
    b.remove(concurrency(1), Millis(1));
    exchange(("b", &mut b), ("a", &mut a), 1);
    assert_eq!((limit(&a), limit(&b)), (Some(2), Some(2)));
}

/// A gateway of 0.2.0 needs each of these fields.
#[test]
fn a_message_has_every_field_even_if_it_is_empty() {
    let expected = serde_json::json!({
        "revision": 0, "known": null, "loaded": true, "configured_at": [], "sent_at": 7,
        "rules": [[], []], "concurrency": [[], []], "breakers": [[], []], "timeouts": [[], []],
        "evidence": [], "activity": [], "tokens": [],
        "claims": { "incarnation": 0, "round": 0, "claims": [] },
    });
    assert_eq!(serde_json::json!(alone(&[]).update_for("peer", Millis(7))), expected);
    let rules = alone(&[rule(None, None), concurrency(7), protected(None)]);
    let sent = serde_json::json!(rules.update_for("peer", Millis(7)));
    for field in ["rules", "concurrency", "breakers"] {
        assert_eq!(sent[field][0].as_array().map(Vec::len), Some(1), "{field}");
    }
}

#[test]
fn a_response_without_the_field_for_timeouts_shows_a_release_that_ignores_them() {
    let mut peer = alone(&[]);
    let mut own = alone(&[]);
    // The second response has no rules, because the receiver is up to date.
    for _ in 0..2 {
        let response = peer.respond("own", own.update_for("peer", Millis(0)), Millis(0));
        assert!(response.supports(RuleKind::Timeouts));
        let mut sent = serde_json::json!(response);
        sent.as_object_mut().unwrap().remove("timeouts");
        let older: Exchange = serde_json::from_value(sent).unwrap();
        assert!(!older.supports(RuleKind::Timeouts) && older.supports(RuleKind::Concurrency));
        own.responded("peer", older, Millis(0));
    }
}

#[test]
fn a_rule_lasts_for_its_duration_whatever_the_clocks_show() {
    let pause = Rule { expires_at: Some(Millis(60_000)), ..rule(None, None) };
    for (ahead, step) in [(90_000, 0), (-90_000, 0), (0, 300_000), (90_000, -300_000)] {
        let mut a = alone(std::slice::from_ref(&pause));
        let mut b = alone(&[]);
        a.set_wall_clock(Millis(step), Millis(0));
        b.respond("a", a.update_for("b", Millis(10_000)), Millis(ahead + 10_000));
        b.set_wall_clock(Millis(ahead - step), Millis(ahead));
        for (rules, start) in [(&mut a, 0), (&mut b, ahead)] {
            assert_eq!(kinds(rules, start + 59_999), [RuleKind::Pause], "{ahead} {step}");
            assert_eq!(kinds(rules, start + 60_000), [], "{ahead} {step}");
        }
    }
}

#[test]
fn a_copy_that_waited_at_a_frozen_gateway_is_corrected_by_the_next() {
    let pause = Rule { expires_at: Some(Millis(60_000)), ..rule(None, None) };
    let mut a = alone(&[pause]);
    let mut frozen = alone(&[]);
    for sent in [0, 30_000] {
        frozen.respond("a", a.update_for("frozen", Millis(sent)), Millis(30_000));
    }
    exchange(("frozen", &mut frozen), ("a", &mut a), 30_000);
    assert_eq!((kinds(&mut a, 60_000), kinds(&mut frozen, 60_000)), (vec![], vec![]));
}

#[test]
fn a_configured_end_follows_the_wall_clock() {
    let mut rules = alone(&[]);
    rules.configure(vec![Rule { expires_at: Some(Millis(300_000)), ..rule(None, None) }]);
    assert_eq!(kinds(&mut rules, 0), [RuleKind::Pause]);
    assert_eq!(rules.next_deadline(Millis(0)), Some(Millis(5_000)));
    rules.set_wall_clock(Millis(300_000), Millis(5_000));
    assert_eq!(kinds(&mut rules, 5_000), []);
    rules.set_wall_clock(Millis(0), Millis(10_000));
    assert_eq!(kinds(&mut rules, 309_999), [RuleKind::Pause]);
}

#[test]
fn a_command_knows_the_one_that_undid_it() {
    let limit = |rate| rule(None, Some(rate));
    let mut rules = alone(&[limit(1.0)]);
    let other = Some(Conflict::Set(Box::new(limit(1.0))));
    assert_eq!(rules.conflict(&limit(1.0), false), None);
    assert_eq!(rules.conflict(&limit(2.0), false), other);
    assert_eq!(rules.conflict(&limit(1.0), true), other);
    rules.remove(limit(1.0), Millis(1));
    rules.refresh(Millis(1));
    assert_eq!(rules.conflict(&limit(1.0), true), None);
    assert_matches!(rules.conflict(&limit(1.0), false), Some(Conflict::Removed(_)));
}

#[test]
fn a_removal_names_the_configured_rule_or_the_wider_pause_that_remains() {
    let pause = |tenant| rule(tenant, None);
    let rate = |tenant| rule(tenant, Some(1.0));
    for (remaining, removed, expected) in [
        (pause(None), pause(None), Some("paused by workers.paused in the configuration of g")),
        (rate(None), rate(None), Some("limited by workers.limits in the configuration of g")),
        (pause(None), pause(Some("a")), Some("paused for all tenants; resume it without a tenant")),
        (pause(Some("b")), pause(Some("a")), None),
        (rate(None), rate(Some("a")), None),
    ] {
        let mut rules = alone(&[]);
        rules.configure(vec![Rule { source: Source::Configuration, ..remaining }]);
        rules.refresh(Millis(0));
        let conflict = rules.conflict(&Rule { gateway: Some("g".to_owned()), ..removed }, true);
        let message = conflict.map(|conflict| conflict.to_string());
        assert_eq!(message, expected.map(|cause| format!("'t' is still {cause}")));
    }
}

#[test]
fn a_stuck_partition_keeps_no_slot_and_its_late_job_goes_back() {
    let mut rules = alone(&[Rule { effect: Effect::Concurrency(1), ..rule(None, None) }]);
    let probe_interval = Millis(10_000);
    let settings = Settings { probe_interval, polls_per_queue: 9, overload_ends_polls: false };
    let mut polls = LongPolls::new(settings);
    let mut out = Vec::new();
    polls.set_partitions(vec![PartitionId(1), PartitionId(2)], Millis(0), &mut out);
    polls.set_gate(rules.gate(DEFAULT_PHYSICAL_TENANT).into(), Millis(0), &mut out);
    for _ in 0..2 {
        let queue = QueueKey::new("t", &[]);
        let wait = Wait::For(Millis(60_000));
        let poll = NewPoll { queue, params: 0, max_jobs: 1, wait, connection: None };
        polls.arrive(poll, Millis(0), &mut out).unwrap();
    }
    let mut run = |polls: &mut LongPolls, out: &mut Vec<Output>, times: std::ops::Range<i64>| {
        for now in times.step_by(250).map(Millis) {
            rules.requests(now);
            polls.handle_timeout(now, out);
        }
    };
    let only_request = |out: &mut Vec<Output>, to| match std::mem::take(out)[..] {
        [Output::Activate { activation, partition, .. }] if partition.0 == to => activation,
        ref other => panic!("{other:?} is not one request to partition {to}"),
    };
    run(&mut polls, &mut out, 0..15_000);
    let timeout = PartitionResponse::Failed { exhausted: false };
    polls.responded(only_request(&mut out, 1), timeout, Millis(15_000), &mut out);
    let empty = PartitionResponse::Jobs { count: 0, truncated: false };
    polls.responded(only_request(&mut out, 2), empty, Millis(15_000), &mut out);
    run(&mut polls, &mut out, 15_000..18_000);
    let stuck = only_request(&mut out, 1);
    polls.notified("t", &[PartitionId(2)], Millis(18_000), &mut out);
    run(&mut polls, &mut out, 18_000..19_000);
    only_request(&mut out, 2);
    let job = PartitionResponse::Jobs { count: 1, truncated: false };
    assert_eq!(polls.responded(stuck, job, Millis(19_000), &mut out), []);
}

#[test]
fn a_configured_rule_names_the_peer_that_has_it() {
    let mut a = alone(&[]);
    let mut b = alone(&[]);
    a.configure(vec![Rule { gateway: None, ..rule(None, Some(1.0)) }]);
    exchange(("a", &mut a), ("b", &mut b), 0);
    assert_eq!(b.active().next().unwrap().gateway.as_deref(), Some("a"));
    b.configure(vec![rule(None, Some(1.0))]);
    b.refresh(Millis(0));
    assert_eq!(b.active().next().unwrap().gateway, None, "unless this gateway has it, too");
}
