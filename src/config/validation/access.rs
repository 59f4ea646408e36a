//! The errors of access rules, and the warnings about rules that can never match.

use beegate_model::{AccessOperation, DEFAULT_TENANT, Millis, NamePattern, RuleIndex};

use crate::config::Config;
use crate::sections::access::{AccessEffect, AccessRule};
use crate::sections::authentication::AuthenticationMode;

const RULES_MAX: usize = 10_000;
/// A rule is compared with about this many earlier ones that the index cannot rule out, so that
/// the cost of the warnings grows only with the number of rules.
const COMPARED_MAX: usize = 50;
/// The names of [`AccessRule::lists`].
const LISTS: [&str; 4] = ["callers", "groups", "names", "tenants"];

impl Config {
    pub(super) fn validate_access(&self, errors: &mut Vec<String>) {
        let rules = &self.access.rules;
        if rules.len() > RULES_MAX {
            let count = rules.len();
            errors
                .push(format!("`access.rules` has {count} rules, but the maximum is {RULES_MAX}"));
            return;
        }
        for (rule, number) in rules.iter().zip(1..) {
            if let Some(defect) = self.defect(rule) {
                errors.push(format!("rule {number} of `access.rules` {defect}"));
            }
        }
    }

    fn defect(&self, rule: &AccessRule) -> Option<String> {
        let empty = |list| format!("has an empty list of `{list}`; leave it out to match all");
        if rule.operations.as_ref().is_some_and(Vec::is_empty) {
            return Some(empty("operations"));
        }
        for (list, patterns) in LISTS.into_iter().zip(rule.lists()) {
            let Some(patterns) = patterns else { continue };
            if patterns.is_empty() {
                return Some(empty(list));
            }
            if patterns.iter().any(|pattern| pattern.as_ref().is_empty()) {
                return Some(format!("has an empty name in `{list}`"));
            }
        }
        if let Some(name) = impossible_process_id(rule) {
            return Some(format!(
                "has `{name}` in `names`, but no process id has white space or a comma; give each \
                 id its own string"
            ));
        }
        let mut without_names = AccessOperation::ALL.into_iter().filter(|it| !it.has_names());
        let defect = if rule.names.is_some() && without_names.any(|it| rule.concerns(it)) {
            "has `names`, so it needs `operations` with only deploy, start, work or message; other \
             calls have no name"
        } else if rule.callers.is_some() && !self.authentication.mode.is_enforced() {
            "has `callers`, but callers have no name while `authentication.mode` is none"
        } else if rule.groups.is_some() && !self.knows_groups() {
            "has `groups`, but callers have none: they need the mode cluster, or the mode oidc or \
             identity with `authentication.groups_claim`"
        } else {
            return None;
        };
        Some(defect.to_owned())
    }

    fn knows_groups(&self) -> bool {
        use AuthenticationMode::{Basic, Certificate, Cluster, Identity, Oidc};
        match self.authentication.mode {
            AuthenticationMode::None => false,
            Cluster => true,
            Oidc | Identity if !self.authentication.groups_claim.is_empty() => true,
            Oidc | Identity | Basic | Certificate => self.enforces_authorizations(),
        }
    }

    /// One warning for each rule that can never match from `now` on.
    pub(super) fn access_warnings(&self, now: Millis) -> Vec<String> {
        let rules = &self.access.rules;
        let mut warnings = Vec::new();
        let mut deciding = RuleIndex::default();
        for (index, rule) in rules.iter().enumerate().take(RULES_MAX) {
            let earlier = deciding.candidates(rule.lists().map(|it| Some(it.unwrap_or_default())));
            let has_room = earlier.len() < COMPARED_MAX;
            let hiding = earlier.into_iter().find(|earlier| hides(&rules[*earlier], rule));
            let cause = match hiding {
                Some(earlier) => Some(format!("rule {} decides its calls first", earlier + 1)),
                None => self.impossible_condition(rule, now).map(str::to_owned),
            };
            if let Some(cause) = cause {
                let number = index + 1;
                warnings.push(format!("rule {number} of access.rules can never match: {cause}"));
            } else if has_room && rule.effect != AccessEffect::Report {
                deciding.add(index, rule.lists());
            }
        }
        warnings
    }

    fn impossible_condition(&self, rule: &AccessRule, now: Millis) -> Option<&'static str> {
        let settings = &self.authentication;
        if rule.from.zip(rule.until).is_some_and(|(from, until)| from >= until) {
            return Some("`from` is not before `until`");
        }
        if rule.until.is_some_and(|until| until.millis() <= now) {
            return Some("its `until` has passed");
        }
        if let Some(callers) = &rule.callers
            && settings.mode == AuthenticationMode::Basic
            && !settings.accept_certificates
            && !settings.users.iter().any(|user| lists(callers, &user.name))
        {
            return Some("none of authentication.users is among its `callers`");
        }
        if let Some(tenants) = &rule.tenants
            && !self.multi_tenancy.enabled
            && settings.mode != AuthenticationMode::Cluster
            && !lists(tenants, DEFAULT_TENANT)
            && !tenants.iter().any(|tenant| tenant.as_ref().contains('/'))
        {
            return Some("multi-tenancy is off, so the only tenant is <default>");
        }
        let largest = self.grpc.max_message_size.max(self.rest.max_body_size);
        if rule.larger_than.is_some_and(|bytes| bytes >= largest)
            && !rule.concerns(AccessOperation::Operate)
            && !self.has_foreign_api()
        {
            return Some("grpc.max_message_size and rest.max_body_size admit no larger request");
        }
        None
    }
}

/// The names of other operations, such as those of messages and files, may be any text.
fn impossible_process_id(rule: &AccessRule) -> Option<&str> {
    let only_starts = rule.operations.as_ref()?.iter().all(|it| *it == AccessOperation::Start);
    let mut names = rule.names.iter().flatten().map(AsRef::<str>::as_ref);
    names.find(|name| only_starts && name.contains(|c: char| c == ',' || c.is_whitespace()))
}

fn lists(patterns: &[NamePattern], name: &str) -> bool {
    patterns.iter().any(|pattern| pattern.matches(name))
}

/// Whether `earlier` decides every call that `later` describes.
fn hides(earlier: &AccessRule, later: &AccessRule) -> bool {
    // A call with several names or tenants passes an `allow` that lists only some of them.
    let has_several = earlier.tenants.is_some()
        || (earlier.names.is_some() && later.concerns(AccessOperation::Deploy));
    if earlier.effect == AccessEffect::Allow && later.effect != AccessEffect::Allow && has_several {
        return false;
    }
    // A pattern covers another if it matches that one's text, stars included.
    let covers = |(wide, narrow): (Option<&[NamePattern]>, Option<&[NamePattern]>)| {
        let Some(wide) = wide else { return true };
        narrow.is_some_and(|narrow| narrow.iter().all(|pattern| lists(wide, pattern.as_ref())))
    };
    AccessOperation::ALL.into_iter().all(|it| earlier.concerns(it) || !later.concerns(it))
        && earlier.larger_than <= later.larger_than
        && earlier.from <= later.from
        && earlier.until.is_none_or(|end| later.until.is_some_and(|until| until <= end))
        && earlier.lists().into_iter().zip(later.lists()).all(covers)
}

#[cfg(test)]
mod tests {
    use crate::{Layers, Loaded};

    const CLUSTER: &str = "rest.reads_from = ['http://cluster']\nauthentication.mode = 'cluster'";

    fn load(settings: &str, rules: &str) -> Result<Loaded, String> {
        let text = format!("{settings}\naccess.rules = [{rules}]");
        let layers = Layers { file: Some(("a.toml".to_owned(), text)), ..Layers::default() };
        let loaded = layers.load().map_err(|error| error.to_string())?;
        loaded.config.validate_without_lookup().map_err(|errors| errors.join("\n"))?;
        Ok(loaded)
    }

    #[test]
    fn an_invalid_rule_is_refused_with_its_number() {
        for (rule, expected) in [
            ("effect = 'deny', caller = ['a']", "invalid rule 2: unknown field `caller`"),
            ("operations = ['read']", "invalid rule 2: missing field `effect`"),
            ("effect = 'block'", "invalid rule 2: unknown variant `block`"),
            ("effect = 'deny', operations = ['any']", "invalid rule 2: unknown variant `any`"),
            ("effect = 'deny', until = '2030-01-01'", "rule 2: `2030-01-01` is not a time"),
            ("effect = 'deny', from = 2030-01-01T00:00:00", "rule 2: `2030-01-01T00:00:00` is not"),
            ("effect = 'deny', larger_than = -1", "invalid rule 2: `-1` is not a size"),
            ("effect = 'deny', operations = []", "2 of `access.rules` has an empty list of `oper"),
            ("effect = 'deny', tenants = []", "has an empty list of `tenants`"),
            ("effect = 'deny', tenants = ['']", "has an empty name in `tenants`"),
            ("effect = 'deny', names = ['a']", "has `names`, so it needs `operations`"),
            ("effect = 'deny', names = ['a'], operations = ['start', 'read']", "has `names`"),
            ("effect = 'deny', names = ['a'], operations = ['operate']", "has `names`"),
            ("effect = 'deny', names = ['a,b'], operations = ['start']", "has `a,b` in `names`"),
            ("effect = 'allow', names = ['a', 'b '], operations = ['start']", "has `b ` in"),
            ("effect = 'deny', callers = ['a']", "has `callers`, but callers have no name"),
            ("effect = 'deny', groups = ['a']", "has `groups`, but callers have none"),
        ] {
            let error = load("", &format!("{{effect = 'report'}}, {{{rule}}}")).unwrap_err();
            assert!(error.contains(expected), "{rule}: {error}");
        }
    }

    #[test]
    fn the_name_of_a_message_may_have_spaces_and_commas() {
        load("", "{effect = 'deny', operations = ['start', 'message'], names = ['a, b']}").unwrap();
    }

    #[test]
    fn groups_need_a_mode_that_supplies_them() {
        let rule = "{effect = 'deny', groups = ['a']}";
        let oidc = "authentication = {mode = 'oidc', issuer = 'https://idp', audience = ['a']";
        assert!(load(&format!("{oidc}}}"), rule).unwrap_err().contains("has `groups`"));
        load(&format!("{oidc}, groups_claim = 'groups'}}"), rule).unwrap();
        load(CLUSTER, rule).unwrap();
    }

    #[test]
    fn there_may_be_ten_thousand_rules() {
        let rules = |count| -> String {
            let rule =
                |n| format!("{{effect = 'deny', operations = ['start'], names = ['p{n}']}},");
            (0..count).map(rule).collect()
        };
        assert_eq!(load("", &rules(10_000)).unwrap().warnings, [""; 0]);
        let error = load("", &rules(10_001)).unwrap_err();
        assert_eq!(error, "`access.rules` has 10001 rules, but the maximum is 10000");
    }

    #[test]
    fn printed_rules_load_again() {
        let rule = "{effect = 'deny', operations = ['start'], names = ['a-*'], larger_than = 2048, \
                    from = 2130-01-01T01:00:00+01:00, until = '2131-01-01T00:00:00Z', reason = 'No'}";
        let loaded = load("", rule).unwrap();
        let printed = loaded.to_commented_toml();
        assert!(printed.contains(r#"from = "2130-01-01T00:00:00Z""#), "{printed}");
        assert!(printed.contains(r#"larger_than = "2KB""#), "{printed}");
        let layers = Layers { file: Some(("b.toml".to_owned(), printed)), ..Layers::default() };
        assert_eq!(layers.load().unwrap().config.access, loaded.config.access);
    }

    #[test]
    fn only_a_rule_that_can_never_match_is_warned_of() {
        let first = Some("rule 1 decides its calls first");
        let start = "operations = ['start']";
        let deploy = "operations = ['deploy']";
        for (earlier, later, expected) in [
            ("'deny'", "'allow', callers = ['a']", first),
            ("'allow', callers = ['a-*']", "'deny', callers = ['a-x', 'a-y-*']", first),
            ("'deny', larger_than = '1KB'", "'report', larger_than = '2KB'", first),
            (
                &format!("'allow', {start}, names = ['a-*']"),
                &format!("'deny', {start}, names = ['a-x']"),
                first,
            ),
            (
                &format!("'allow', {deploy}, names = ['a-*']"),
                &format!("'deny', {deploy}, names = ['a-*']"),
                None,
            ),
            ("'report'", "'deny'", None),
            ("'allow', callers = ['a-*']", "'deny', callers = ['a-x', 'b']", None),
            ("'allow', callers = ['a-x']", "'deny', callers = ['a-*']", None),
            ("'allow', callers = ['a']", "'deny', groups = ['a']", None),
            (&format!("'deny', {start}"), "'deny'", None),
            ("'deny', larger_than = '2KB'", "'report', larger_than = '1KB'", None),
            ("'deny', until = '2130-01-01T00:00:00Z'", "'deny'", None),
            ("'deny', from = '2130-01-01T00:00:00Z'", "'deny'", None),
            ("'report'", "'deny', until = '2020-01-01T00:00:00Z'", Some("its `until` has passed")),
            (
                "'report'",
                "'deny', from = '2131-01-01T00:00:00Z', until = '2130-01-01T00:00:00Z'",
                Some("`from` is not before `until`"),
            ),
        ] {
            let rules = format!("{{effect = {earlier}}}, {{effect = {later}}}");
            let expected =
                expected.map(|it| format!("rule 2 of access.rules can never match: {it}"));
            assert_eq!(load(CLUSTER, &rules).unwrap().warnings, expected.as_slice(), "{rules}");
        }
    }

    #[test]
    fn a_condition_that_the_settings_exclude_is_warned_of() {
        let hash = format!("$pbkdf2-sha256$i=10000${0}${0}", "A".repeat(32));
        let users = format!("[{{name = 'ann', password_hash = '{hash}'}}]");
        let basic = format!("authentication = {{mode = 'basic', users = {users}}}");
        for (condition, count) in [
            ("callers = ['an*']", 0),
            ("callers = ['bob']", 1),
            ("tenants = ['<default>']", 0),
            ("tenants = ['billing/*']", 0),
            ("tenants = ['blue']", 1),
            ("larger_than = '1GB'", 0),
            ("larger_than = '1GB', operations = ['start']", 1),
        ] {
            let warnings =
                load(&basic, &format!("{{effect = 'deny', {condition}}}")).unwrap().warnings;
            assert_eq!(warnings.len(), count, "{condition}: {warnings:?}");
        }
    }
}
