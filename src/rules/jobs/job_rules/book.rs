//! The rules set on the admin ports of a fleet: a replicated map in which the last write wins.
//!
//! A rule that has ended stays in the map for a day, so that a gateway that missed its removal
//! cannot bring it back.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::effect::RuleKind;
use super::rule::{Rule, Scope};
use beegate_model::Millis;

/// Maximum number of rules set on the admin port, and of ended ones that are retained.
pub const RULES_MAX: usize = 1_000;
const RETAIN_ENDED: Millis = Millis(24 * 3_600_000);
/// Copies of a write whose ends differ by more than this were not just delayed by the network.
const TRANSIT_MAX: Millis = Millis(1_000);

/// There are [`RULES_MAX`] rules already.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there are {RULES_MAX} rules already; remove one first")]
pub struct TooManyRules;

/// The last write to a rule.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Write {
    pub(super) rule: Rule,
    /// The wall-clock time, but later than every write to this rule that its gateway had seen. It
    /// orders writes, so it is the same on every gateway.
    at: Millis,
    pub(super) removed: bool,
}

impl Write {
    /// When the rule ended, if it has.
    pub(super) fn ended(&self, now: Millis) -> Option<Millis> {
        if self.removed {
            return Some(self.rule.expires_at.unwrap_or(self.at));
        }
        self.rule.expires_at.filter(|at| *at <= now)
    }

    pub(super) fn shifted(self, ahead: Millis) -> Self {
        Self { rule: self.rule.shifted(ahead), ..self }
    }

    /// Whether `self` replaces `old`. A copy that was held up on its way, as at a frozen gateway,
    /// ends too late, so a more recent copy corrects it.
    fn replaces(&self, old: &Self) -> bool {
        if self.version() != old.version() {
            return old.version() < self.version();
        }
        let ends = self.rule.expires_at.zip(old.rule.expires_at);
        ends.is_some_and(|(new, old)| new + TRANSIT_MAX < old)
    }

    fn version(&self) -> (Millis, &Option<String>, bool) {
        (self.at, &self.rule.gateway, self.removed)
    }
}

/// The writes as a file keeps them, with their ends on the wall clock.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StoredRules(pub(super) Vec<Write>);

impl StoredRules {
    /// Whether there is nothing to keep.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Moves the rules of one kind out.
    pub fn take(&mut self, kind: RuleKind) -> Self {
        Self(self.0.extract_if(.., |write| write.rule.kind() == kind).collect())
    }

    /// Adds the rules of `other`.
    pub fn append(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

#[derive(Debug, Default)]
pub(super) struct Book(BTreeMap<(Scope, RuleKind), Write>);

impl Book {
    pub(super) fn writes(&self) -> impl Iterator<Item = &Write> {
        self.0.values()
    }

    pub(super) fn active(&self, now: Millis) -> impl Iterator<Item = &Rule> {
        self.writes().filter(move |write| write.ended(now).is_none()).map(|write| &write.rule)
    }

    pub(super) fn set(
        &mut self,
        rule: Rule,
        now: Millis,
        wall: Millis,
    ) -> Result<(), TooManyRules> {
        let replaces = self.0.get(&rule.key()).is_some_and(|old| old.ended(now).is_none());
        if !replaces && self.active(now).count() >= RULES_MAX {
            return Err(TooManyRules);
        }
        self.write(rule, false, wall);
        Ok(())
    }

    /// Records the removal even if the rule is unknown here, because it may be on its way.
    pub(super) fn remove(&mut self, rule: Rule, now: Millis, wall: Millis) {
        self.write(Rule { expires_at: Some(now), ..rule }, true, wall);
    }

    /// The last write to `rule`, unless that has the effect of setting or removing it.
    pub(super) fn contradiction(&self, rule: &Rule, removed: bool) -> Option<&Write> {
        self.0
            .get(&rule.key())
            .filter(|last| last.removed != removed || (!removed && last.rule.effect != rule.effect))
    }

    fn write(&mut self, rule: Rule, removed: bool, wall: Millis) {
        let key = rule.key();
        let at = self.0.get(&key).map_or(wall, |old| wall.max(old.at + Millis(1)));
        self.0.insert(key, Write { rule, at, removed });
    }

    /// Whether the fleet may have ended this stored rule so long ago that it has dropped it.
    pub(super) fn may_have_dropped(&self, stored: &Write, wall: Millis) -> bool {
        !self.0.contains_key(&stored.rule.key()) && stored.at + RETAIN_ENDED <= wall
    }

    /// Adopts the writes that are newer than ours. Returns whether there was one.
    pub(super) fn merge(&mut self, writes: impl Iterator<Item = Write>) -> bool {
        let mut changed = false;
        for write in writes {
            let key = write.rule.key();
            if self.0.get(&key).is_none_or(|old| write.replaces(old)) {
                self.0.insert(key, write);
                changed = true;
            }
        }
        changed
    }

    /// Drops the oldest of the ended rules.
    pub(super) fn prune(&mut self, now: Millis) {
        let mut ends: Vec<Millis> = self.writes().filter_map(|write| write.ended(now)).collect();
        ends.sort_unstable_by(|a, b| b.cmp(a));
        let surplus = ends.get(RULES_MAX).copied().unwrap_or(Millis(i64::MIN));
        let cutoff = surplus.max(now - RETAIN_ENDED);
        self.0.retain(|_, write| write.ended(now).is_none_or(|at| at > cutoff));
    }
}
