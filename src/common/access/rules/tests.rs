//! The order of rules, each condition, and what an unknown fact does.

use super::*;
use beegate_config::Access;

const UNKNOWN: UnknownFact = UnknownFact("Send more.");

fn rules(rules: &str) -> Vec<AccessRule> {
    toml::from_str::<Access>(&format!("rules = [{rules}]")).unwrap().rules
}

fn set(text: &str) -> RuleSet {
    RuleSet::default().replaced_by(&rules(text))
}

/// Names between spaces, or `?` if they are unknown.
fn names(text: &'static str) -> Names<'static> {
    if text == "?" { Err(UNKNOWN) } else { Ok(text.split_whitespace().map(Cow::from).collect()) }
}

fn request() -> Request<'static> {
    Request {
        operation: AccessOperation::Deploy,
        caller: names("ann"),
        groups: names(""),
        names: names("a-order"),
        tenants: names("<default>"),
        bytes: Ok(1024),
        has_secret_names: false,
    }
}

fn refused_by(rules: &RuleSet, request: &Request<'_>) -> Option<usize> {
    rules.decide(request, Millis(0)).refusal.map(|refusal| refusal.rule)
}

#[test]
fn the_first_allow_or_deny_decides_and_a_report_does_not() {
    let rules = set("{effect = 'report'}, {effect = 'allow', callers = ['ann']}, \
                     {effect = 'report'}, {effect = 'deny', operations = ['deploy']}");
    let allowed = Decision { reported_by: vec![1], ..Decision::default() };
    assert_eq!(rules.decide(&request(), Millis(0)), allowed);
    let bob = Request { caller: names("bob"), ..request() };
    let explanation = "denies the operation 'deploy'".to_owned();
    let refusal = Some(Refusal { rule: 4, explanation, lacks_fact: false });
    let denied = Decision { reported_by: vec![1, 3], refusal, ..Decision::default() };
    assert_eq!(rules.decide(&bob, Millis(0)), denied);
    assert_eq!(refused_by(&rules, &Request { operation: AccessOperation::Read, ..bob }), None);
}

#[test]
fn deny_needs_one_name_or_tenant_and_allow_needs_all() {
    for list in ["names", "tenants"] {
        let deny = set(&format!("{{effect = 'deny', {list} = ['a-*', 'c']}}"));
        let allow =
            set(&format!("{{effect = 'allow', {list} = ['a-*', 'c']}}, {{effect = 'deny'}}"));
        for (given, is_denied, is_allowed) in [
            ("a-1 c", true, true),
            ("b a-1", true, false),
            ("b", false, false),
            ("", false, false),
            ("?", true, false),
        ] {
            let request = Request { names: names(given), tenants: names(given), ..request() };
            assert_eq!(refused_by(&deny, &request).is_some(), is_denied, "{list}: {given}");
            assert_eq!(refused_by(&allow, &request).is_none(), is_allowed, "{list}: {given}");
        }
    }
}

#[test]
fn a_refused_deployment_names_an_id_only_if_that_is_the_cause() {
    let deployment = Request { names: names("a-order partner b-order"), ..request() };
    let own = "{effect = 'allow', callers = ['ann'], names = ['a-*']}";
    let foreign = "{effect = 'allow', callers = ['bob'], names = ['partner']}";
    for (rules, expected) in [
        ("{effect = 'deny', names = ['b-*']}".to_owned(), "'deploy' for the id 'b-order'"),
        (format!("{foreign}, {own}, {{effect = 'deny'}}"), "'deploy' for the id 'partner'"),
        (format!("{foreign}, {{effect = 'deny'}}, {own}"), "'deploy'"),
    ] {
        let message = set(&rules).decide(&deployment, Millis(0)).refusal.unwrap().message();
        assert!(message.ends_with(expected), "{rules}: {message}");
    }
}

#[test]
fn one_group_is_enough_for_either_effect() {
    let deny = set("{effect = 'deny', groups = ['a']}");
    let allow = set("{effect = 'allow', groups = ['a']}, {effect = 'deny'}");
    for (groups, is_denied, is_allowed) in
        [("b a", true, true), ("b", false, false), ("", false, false), ("?", true, false)]
    {
        let request = Request { groups: names(groups), ..request() };
        assert_eq!(refused_by(&deny, &request).is_some(), is_denied, "{groups}");
        assert_eq!(refused_by(&allow, &request).is_none(), is_allowed, "{groups}");
    }
}

#[test]
fn a_size_must_be_exceeded() {
    let rules = set("{effect = 'deny', larger_than = '1KB'}");
    for (bytes, expected) in [(Ok(1024), None), (Ok(1025), Some(1)), (Err(UNKNOWN), Some(1))] {
        assert_eq!(refused_by(&rules, &Request { bytes, ..request() }), expected, "{bytes:?}");
    }
}

#[test]
fn a_period_includes_its_start_but_not_its_end() {
    let rules =
        set("{effect = 'deny', from = '1970-01-01T00:00:01Z', until = '1970-01-01T00:00:02Z'}");
    for (now, is_refused, next) in [
        (999, false, Some(1000)),
        (1000, true, Some(2000)),
        (1999, true, Some(2000)),
        (2000, false, None),
    ] {
        assert_eq!(rules.decide(&request(), Millis(now)).refusal.is_some(), is_refused, "{now}");
        assert_eq!(rules.next_change_for_work(Millis(now)), next.map(Millis), "{now}");
    }
}

#[test]
fn an_unknown_fact_concerns_only_the_callers_of_its_rule_and_is_explained() {
    let rules = set("{effect = 'allow', callers = ['ann'], names = ['a-*']}, \
                     {effect = 'deny', callers = ['ann'], reason = 'Only a-*'}");
    let unknown = Request { names: names("?"), ..request() };
    let message = rules.decide(&unknown, Millis(0)).refusal.unwrap().message();
    assert_eq!(message, "Access rule 2 denies the operation 'deploy': Only a-*. Send more.");
    assert_eq!(refused_by(&rules, &Request { caller: names("bob"), ..unknown }), None);
    assert_eq!(refused_by(&rules, &Request { caller: names("?"), ..request() }), Some(2));
}

#[test]
fn the_index_omits_no_rule_that_matches() {
    let patterns = ["*", "a*", "ab", "ab*", "*b", "b*a", "b"];
    let mut text = String::new();
    for caller in patterns {
        for name in patterns {
            text += &format!("{{effect = 'report', callers = ['{caller}'], names = ['{name}']}},");
        }
    }
    let rules = set(&text);
    let values = ["a", "ab", "abb", "b", "ba", "c", "?", "c a ab abb b ba ab ab ab ab ab ab"];
    for caller in values {
        for name in values {
            let request = Request { caller: names(caller), names: names(name), ..request() };
            let matching =
                rules.counted().filter(|(_, rule, _)| holds(rule, &request) != Ok(false));
            let expected: Vec<_> = matching.map(|(number, ..)| number).collect();
            assert_eq!(rules.decide(&request, Millis(0)).reported_by, expected, "{caller} {name}");
        }
    }
}

#[test]
fn a_reload_keeps_the_counts_of_unchanged_rules() {
    let old = set("{effect = 'report'}, {effect = 'deny'}");
    old.count(1);
    old.count(2);
    let new = old.replaced_by(&rules("{effect = 'report'}, {effect = 'deny', reason = 'New'}"));
    assert_eq!(new.counted().map(|(.., count)| count).collect::<Vec<_>>(), [1, 0]);
    assert_ne!(new.digest(), old.digest());
    assert_eq!(old.digest(), set("{effect = 'report'}, {effect = 'deny'}").digest());
    assert_eq!(set("").digest(), 0);
}

/// Gateways of different releases add up their counts only if their digests are equal. It is from
/// Python's hashlib: the first eight bytes, little-endian, of the SHA-256 of the rules as compact JSON.
#[test]
fn the_digest_of_rules_is_fixed() {
    let rule = "{effect = 'deny', operations = ['start'], names = ['team-*'], reason = 'Ask us.'}";
    assert_eq!(set(rule).digest(), 0x260a_c4ba_ccff_8399);
}

#[test]
fn a_rule_keeps_its_count_and_its_id_when_it_moves() {
    let old = set("{effect = 'report'}, {effect = 'report'}, {effect = 'deny'}");
    [1, 2, 2, 3, 3, 3].into_iter().for_each(|rule| old.count(rule));
    let new = old.replaced_by(&rules(
        "{effect = 'allow'}, {effect = 'deny'}, {effect = 'report'}, {effect = 'report'}, {effect = 'report'}",
    ));
    assert_eq!(new.counted().map(|(.., count)| count).collect::<Vec<_>>(), [0, 3, 1, 2, 0]);
    new.count(2);
    let reloaded = new.replaced_by(new.rules());
    let by_number = reloaded.counted_by_number().map(|(.., count)| count);
    assert_eq!(by_number.collect::<Vec<_>>(), [0, 1, 0, 0, 0]);
    assert_eq!((new.number_of(old.id(3)), old.number_of(new.id(1))), (Some(2), None));
}

#[test]
fn only_a_rule_that_may_match_lacks_a_fact() {
    let unknown = Request { names: names("?"), groups: names("?"), ..request() };
    for (rules, expected) in [
        ("{effect = 'deny', names = ['a']}", (true, false)),
        ("{effect = 'deny', groups = ['a']}", (false, true)),
        ("{effect = 'allow', names = ['a']}, {effect = 'deny', groups = ['a']}", (true, true)),
        ("{effect = 'deny', callers = ['bob'], names = ['a'], groups = ['a']}", (false, false)),
        ("{effect = 'deny'}, {effect = 'deny', names = ['a']}", (false, false)),
    ] {
        let decision = set(rules).decide(&unknown, Millis(0));
        assert_eq!((decision.lacks_names, decision.lacks_caller), expected, "{rules}");
    }
}

#[test]
fn a_repeated_call_is_logged_once_a_minute() {
    let rules = set("{effect = 'deny'}, {effect = 'deny'}");
    let calls = [(1, "a", 0), (1, "a", 59_999), (1, "b", 1), (2, "a", 1), (1, "a", 60_000)];
    let logged = calls.map(|(rule, call, now)| rules.is_news(rule, call, Millis(now)));
    assert_eq!(logged, [true, false, true, true, true]);
}
