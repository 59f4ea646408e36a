//! Finds when access rules begin and end: by a reload, or at their `from` and `until`.
//!
//! Nothing runs at those times, so their events are added later, with the time at which they were due.

use std::collections::HashSet;

use super::list::{Events, Kind};
use beegate_config::{AccessEffect, AccessRule};
use beegate_model::{Millis, UtcTime};

/// The access rules, and the time up to which their events are recorded.
#[derive(Debug, Default)]
pub(crate) struct AccessPeriods {
    rules: Vec<AccessRule>,
    recorded_until: Millis,
}

impl AccessPeriods {
    /// Records the `from` and `until` times that have passed.
    pub(crate) fn advance(&mut self, now: Millis, events: &Events) {
        let has_passed = |time: &Millis| self.recorded_until < *time && *time <= now;
        for (rule, number) in self.rules.iter().zip(1..) {
            let ends = [(rule.from, Kind::AccessRuleBegan), (rule.until, Kind::AccessRuleEnded)];
            for (time, kind) in ends {
                if let Some(time) = time.map(UtcTime::millis).filter(has_passed) {
                    record(events, time, kind, number, rule);
                }
            }
        }
        self.recorded_until = self.recorded_until.max(now);
    }

    /// Replaces the rules. One that only gets another number neither ends nor begins.
    pub(crate) fn replace(&mut self, rules: &[AccessRule], now: Millis, events: &Events) {
        self.advance(now, events);
        let old: HashSet<_> = self.rules.iter().collect();
        let new: HashSet<_> = rules.iter().collect();
        for (rule, number) in self.rules.iter().zip(1..) {
            if applies(rule, now) && !new.contains(rule) {
                record(events, now, Kind::AccessRuleEnded, number, rule);
            }
        }
        for (rule, number) in rules.iter().zip(1..) {
            if applies(rule, now) && !old.contains(rule) {
                record(events, now, Kind::AccessRuleBegan, number, rule);
            }
        }
        self.rules = rules.to_vec();
    }
}

fn applies(rule: &AccessRule, now: Millis) -> bool {
    rule.from.is_none_or(|from| from.millis() <= now)
        && rule.until.is_none_or(|until| now < until.millis())
}

fn record(events: &Events, time: Millis, kind: Kind, number: usize, rule: &AccessRule) {
    let effect = match rule.effect {
        AccessEffect::Allow => "allow",
        AccessEffect::Deny => "deny",
        AccessEffect::Report => "report",
    };
    let verb = if kind == Kind::AccessRuleBegan { "began" } else { "ended" };
    let mut summary = format!("Access rule {number} ({effect}) {verb}");
    if !rule.reason.is_empty() {
        summary.extend([": ", &rule.reason]);
    }
    events.record_at(time, kind, &number.to_string(), summary);
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn rules(list: Value) -> Vec<AccessRule> {
        serde_json::from_value(list).expect("valid rules")
    }

    #[test]
    fn a_period_that_nobody_has_watched_is_recorded_once_with_its_own_times() {
        let freeze = json!({"effect": "deny", "reason": "freeze",
            "from": "1970-01-01T00:00:10Z", "until": "1970-01-01T00:00:20Z"});
        let events = Events::default();
        let mut periods = AccessPeriods::default();
        periods.replace(&rules(json!([freeze])), Millis(5_000), &events);
        periods.advance(Millis(9_999), &events);
        assert_eq!(events.summaries(), [""; 0]);
        periods.replace(&[], Millis(30_000), &events);
        periods.advance(Millis(40_000), &events);
        let expected = ["Access rule 1 (deny) began: freeze", "Access rule 1 (deny) ended: freeze"];
        assert_eq!(events.summaries(), expected);
        assert_eq!(events.times(), [20_000, 10_000]);
    }

    #[test]
    fn a_reload_records_only_the_rules_that_it_adds_and_removes() {
        let [allow, deny, report] = ["allow", "deny", "report"].map(|it| json!({"effect": it}));
        let events = Events::default();
        let mut periods = AccessPeriods::default();
        periods.replace(&rules(json!([allow, deny])), Millis(1), &events);
        periods.replace(&rules(json!([deny, report])), Millis(2), &events);
        let expected = ["Access rule 1 (allow) ended", "Access rule 2 (report) began"];
        assert_eq!(events.summaries()[2..], expected);
    }
}
