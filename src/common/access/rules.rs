//! Decides on a call by the rules, in their order.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use sha2::{Digest as _, Sha256};

use crate::answers::{Answers, UnknownFact};
use beegate_config::{AccessEffect, AccessRule};
use beegate_model::text::shortened;
use beegate_model::{AccessOperation, Millis, NamePattern, RuleIndex, UtcTime};

/// How long the log omits the repetitions of a refused or reported call.
const QUIET: Millis = Millis(60_000);

/// What a call has for one of a rule's lists.
pub type Names<'a> = Result<Vec<Cow<'a, str>>, UnknownFact>;

/// The facts of a call, one for each condition of a rule.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the conditions of `AccessRule` have the same names")]
pub struct Request<'a> {
    pub operation: AccessOperation,
    pub caller: Names<'a>,
    pub groups: Names<'a>,
    pub names: Names<'a>,
    pub tenants: Names<'a>,
    pub bytes: Result<u64, UnknownFact>,
    /// Whether `names` were looked up, so that no error may quote them.
    pub has_secret_names: bool,
}

/// What the rules say about a call. They are numbered from 1.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// The rules that report it.
    pub reported_by: Vec<usize>,
    /// Set if it must not go on.
    pub refusal: Option<Refusal>,
    /// Whether a rule that was applied needs the call's names, which are not known.
    pub lacks_names: bool,
    /// The same for its caller, or that caller's groups or tenants.
    pub lacks_caller: bool,
}

/// The refusal of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The number of the rule.
    pub rule: usize,
    /// What the rule does and why. It begins with "denies".
    pub explanation: String,
    /// Whether a call whose facts are all known might pass.
    pub lacks_fact: bool,
}

impl Refusal {
    /// The error message for the caller.
    pub fn message(&self) -> String {
        format!("Access rule {} {}", self.rule, self.explanation)
    }
}

/// A list of rules, prepared for deciding.
#[derive(Debug, Default)]
pub struct RuleSet {
    rules: Vec<AccessRule>,
    /// The `from` and `until` of each rule.
    periods: Vec<std::ops::Range<Millis>>,
    /// What identifies each rule, whatever its number, and at every gateway.
    ids: Vec<String>,
    /// The number of the rule with each id.
    numbers: HashMap<String, usize>,
    /// How many calls each rule has refused or reported.
    counts: Vec<Arc<AtomicU64>>,
    /// The part of each count from before the rule had its number.
    inherited: Vec<u64>,
    index: RuleIndex<4>,
    /// The times at which a rule for `work` begins or ends, in order.
    work_changes: Vec<Millis>,
    has_groups: bool,
    needs_caller: bool,
    needs_deployed_ids: bool,
    needs_process_ids: bool,
    digest: u64,
    /// The calls that were recently logged, each with the number of its rule.
    logged: Answers<(usize, String), ()>,
}

impl RuleSet {
    /// Prepares other rules. One that is unchanged keeps its count, even if its number changes.
    pub fn replaced_by(&self, rules: &[AccessRule]) -> Self {
        let mut new = Self { rules: rules.to_vec(), digest: digest(rules), ..Self::default() };
        let mut copies = HashMap::<u64, usize>::new();
        for (index, rule) in rules.iter().enumerate() {
            let content = digest(std::slice::from_ref(rule));
            let copy = copies.entry(content).and_modify(|count| *count += 1).or_default();
            let id = format!("{content:016x}-{copy}");
            let old = self.number_of(&id).map(|number| number - 1);
            let count = old.map_or_default(|old| Arc::clone(&self.counts[old]));
            let has_moved = old != Some(index);
            new.inherited.push(if has_moved { count.load(Relaxed) } else { self.inherited[index] });
            new.counts.push(count);
            new.numbers.insert(id.clone(), index + 1);
            new.ids.push(id);
            new.index.add(index, rule.lists());
            let from = rule.from.map(UtcTime::millis);
            let until = rule.until.map(UtcTime::millis);
            new.periods.push(from.unwrap_or(Millis(i64::MIN))..until.unwrap_or(Millis(i64::MAX)));
            if rule.concerns(AccessOperation::Work) {
                new.work_changes.extend(from.into_iter().chain(until));
            }
            new.has_groups |= rule.groups.is_some();
            new.needs_caller |= new.has_groups || rule.callers.is_some() || rule.tenants.is_some();
            new.needs_deployed_ids |=
                rule.names.is_some() && rule.concerns(AccessOperation::Deploy);
            new.needs_process_ids |= new.needs_deployed_ids
                || (rule.names.is_some() && rule.concerns(AccessOperation::Start));
        }
        new.work_changes.sort_unstable();
        new
    }

    /// Applies the rules to a call at this wall-clock time.
    pub fn decide(&self, request: &Request<'_>, now: Millis) -> Decision {
        let Request { caller, groups, names, tenants, .. } = request;
        let values = [caller, groups, names, tenants].map(|names| names.as_deref().ok());
        let mut decision = Decision::default();
        // What has kept an `allow` from matching.
        let mut earlier_unknown = None;
        for index in self.index.candidates(values) {
            let rule = &self.rules[index];
            if !self.applies(index, request.operation, now) {
                continue;
            }
            let held = holds(rule, request);
            if held.is_err() {
                let lacks = |list: usize| rule.lists()[list].is_some() && values[list].is_none();
                let [caller, groups, names, tenants] = std::array::from_fn(lacks);
                decision.lacks_names |= names;
                decision.lacks_caller |= caller || groups || tenants;
            }
            match (rule.effect, held) {
                (_, Ok(false)) => {}
                (AccessEffect::Allow, Ok(true)) => break,
                (AccessEffect::Allow, Err(unknown)) => {
                    earlier_unknown = earlier_unknown.or(Some(unknown))
                }
                (AccessEffect::Report, _) => decision.reported_by.push(index + 1),
                (AccessEffect::Deny, held) => {
                    let unknown = held.err().or(earlier_unknown);
                    decision.refusal = Some(self.refusal(index, request, unknown, now));
                    break;
                }
            }
        }
        decision
    }

    fn applies(&self, index: usize, operation: AccessOperation, now: Millis) -> bool {
        self.rules[index].concerns(operation) && self.periods[index].contains(&now)
    }

    #[cold]
    fn refusal(
        &self,
        index: usize,
        request: &Request<'_>,
        unknown: Option<UnknownFact>,
        now: Millis,
    ) -> Refusal {
        let operation = request.operation.name();
        let mut message = format!("denies the operation '{operation}'");
        if let Some(id) = self.refused_id(index, request, now) {
            message += &format!(" for the id '{}'", shortened(id));
        }
        let reason = &self.rules[index].reason;
        if !reason.is_empty() {
            message += &format!(": {reason}");
        }
        if let Some(UnknownFact(advice)) = unknown {
            message += if message.ends_with('.') { " " } else { ". " };
            message += advice;
        }
        Refusal { rule: index + 1, explanation: message, lacks_fact: unknown.is_some() }
    }

    /// The id for which a deployment is refused: one that the `deny` lists, or else one that is in
    /// no earlier `allow` for such a call. Its caller may not know that a file has this id.
    fn refused_id<'a>(
        &self,
        deny: usize,
        request: &'a Request<'_>,
        now: Millis,
    ) -> Option<&'a str> {
        if request.operation != AccessOperation::Deploy || request.has_secret_names {
            return None;
        }
        let mut ids = request.names.as_deref().ok()?.iter().map(|id| &**id);
        if let Some(denied) = &self.rules[deny].names {
            return ids.find(|id| denied.iter().any(|pattern| pattern.matches(id)));
        }
        let with_any_ids = Request { names: Err(UnknownFact("")), ..request.clone() };
        let mut allowed = Vec::new();
        for (index, rule) in self.rules[..deny].iter().enumerate() {
            if rule.effect == AccessEffect::Allow
                && self.applies(index, request.operation, now)
                && holds(rule, &with_any_ids) != Ok(false)
            {
                allowed.extend(rule.names.iter().flatten());
            }
        }
        if allowed.is_empty() {
            return None;
        }
        ids.find(|id| !allowed.iter().any(|pattern| pattern.matches(id)))
    }

    /// The rules, as they were configured.
    pub fn rules(&self) -> &[AccessRule] {
        &self.rules
    }

    /// The id of the rule with this number.
    pub fn id(&self, rule: usize) -> &str {
        &self.ids[rule - 1]
    }

    /// The number of the rule with this id, if it is one of these.
    pub fn number_of(&self, id: &str) -> Option<usize> {
        self.numbers.get(id).copied()
    }

    /// Counts a call that the rule with this number has refused or reported.
    pub fn count(&self, rule: usize) {
        self.counts[rule - 1].fetch_add(1, Relaxed);
    }

    /// Whether to log that a rule has refused or reported this call. Some workers repeat a refused
    /// poll ten times a second.
    pub fn is_news(&self, rule: usize, call: &str, now: Millis) -> bool {
        let key = (rule, call.to_owned());
        let is_news = self.logged.get(&key, now).is_none();
        if is_news {
            self.logged.insert(key, Arc::new(()), now + QUIET);
        }
        is_news
    }

    /// Each rule with its number and its count.
    pub fn counted(&self) -> impl Iterator<Item = (usize, &AccessRule, u64)> {
        let counted = self.rules.iter().zip(&self.counts).enumerate();
        counted.map(|(index, (rule, count))| (index + 1, rule, count.load(Relaxed)))
    }

    /// Like [`Self::counted`], since each rule has its number. A series that is named by the number
    /// must not jump, or it would show refusals that never happened.
    pub fn counted_by_number(&self) -> impl Iterator<Item = (usize, &AccessRule, u64)> {
        let counted = self.counted().zip(&self.inherited);
        counted.map(|((number, rule, count), inherited)| (number, rule, count - inherited))
    }

    /// The next time at which an open poll or stream may be judged differently.
    pub fn next_change_for_work(&self, now: Millis) -> Option<Millis> {
        self.work_changes.get(self.work_changes.partition_point(|at| *at <= now)).copied()
    }

    /// Whether a rule has `groups`.
    pub fn has_groups(&self) -> bool {
        self.has_groups
    }

    /// Whether a rule depends on who calls.
    pub fn needs_caller(&self) -> bool {
        self.needs_caller
    }

    /// Whether a rule depends on what the files of a deployment contain.
    pub fn needs_deployed_ids(&self) -> bool {
        self.needs_deployed_ids
    }

    /// Whether a rule may depend on the process that a definition's key stands for.
    pub fn needs_process_ids(&self) -> bool {
        self.needs_process_ids
    }

    /// Equal for gateways with the same rules, and 0 without any.
    pub fn digest(&self) -> u64 {
        self.digest
    }
}

/// Whether the rule's lists and size hold. One that fails outweighs another that is unknown.
fn holds(rule: &AccessRule, request: &Request<'_>) -> Result<bool, UnknownFact> {
    let needs_all = rule.effect == AccessEffect::Allow;
    let mut unknown = None;
    let mut may_hold = |condition: Result<bool, UnknownFact>| {
        unknown = unknown.or(condition.err());
        condition != Ok(false)
    };
    let is_larger = |limit: usize| request.bytes.map(|bytes| bytes > limit as u64);
    let may_match = may_hold(rule.larger_than.map_or(Ok(true), is_larger))
        && may_hold(lists(&rule.callers, &request.caller, false))
        && may_hold(lists(&rule.groups, &request.groups, false))
        && may_hold(lists(&rule.names, &request.names, needs_all))
        && may_hold(lists(&rule.tenants, &request.tenants, needs_all));
    match unknown {
        Some(unknown) if may_match => Err(unknown),
        _ => Ok(may_match),
    }
}

/// Whether a rule's list has one of a call's names, or all of them. A call without any is in no list.
fn lists(
    patterns: &Option<Vec<NamePattern>>,
    names: &Names<'_>,
    needs_all: bool,
) -> Result<bool, UnknownFact> {
    let Some(patterns) = patterns else { return Ok(true) };
    let names = names.as_deref().map_err(|unknown| *unknown)?;
    let is_listed = |name: &Cow<'_, str>| patterns.iter().any(|pattern| pattern.matches(name));
    if needs_all {
        return Ok(!names.is_empty() && names.iter().all(is_listed));
    }
    Ok(names.iter().any(is_listed))
}

fn digest(rules: &[AccessRule]) -> u64 {
    if rules.is_empty() {
        return 0;
    }
    let hash = Sha256::digest(serde_json::to_vec(rules).expect("rules have only text and lists"));
    u64::from_le_bytes(std::array::from_fn(|index| hash[index])).max(1)
}

#[cfg(test)]
mod tests;
