//! The message in which gateways exchange their rules, and what older releases understand of it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::book::Write;
use super::claims::Announcement;
use super::effect::{Effect, RuleKind};
use super::rule::{Rule, Scope};
use crate::breaker::{Activity, Evidence, Protection};
use beegate_model::Millis;

/// The writes of the admin ports, and the rules of one gateway's configuration.
type RuleSet = (Vec<Write>, Vec<Rule>);

/// A request or response between two gateways.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Exchange {
    /// The revision of the sender's rules.
    pub(super) revision: i64,
    /// The revision of the receiver's rules that the sender has.
    pub(super) known: Option<i64>,
    /// Whether the sender has the fleet's rules.
    pub(super) loaded: bool,
    /// The sender's rules, unless the receiver has this revision.
    pub(super) rules: Option<RuleSet>,
    /// Its limits on jobs in progress. Among `rules`, older releases would take them for pauses.
    #[serde(default)]
    pub(super) concurrency: RuleSet,
    /// Its circuit breakers, apart for the same reason.
    #[serde(default)]
    pub(super) breakers: RuleSet,
    /// The third gateways whose configured rules are in effect at the sender. It does not pass
    /// those rules on, so a new gateway has to hear from them.
    #[serde(default)]
    pub(super) configured_at: BTreeSet<String>,
    /// The results that it has seen of protected jobs. Older releases omit them.
    pub(super) evidence: Option<Vec<(Scope, Evidence)>>,
    /// What it has seen of their tasks and of failed jobs. Older releases omit it.
    pub(super) activity: Option<Vec<(Scope, Activity)>>,
    /// The sender's wall clock, to which the ends of the writes refer. Older releases omit it.
    pub(super) sent_at: Option<Millis>,
    /// The tokens that a request asks for, or that a response gives.
    pub(super) tokens: Vec<(Scope, f64)>,
    /// The sender's claims on the limits on jobs in progress. Older releases omit them.
    pub(super) claims: Option<Announcement>,
}

impl Exchange {
    /// The field in which rules of this kind travel.
    pub(super) fn rules_of(&mut self, kind: RuleKind) -> &mut RuleSet {
        match kind {
            RuleKind::Pause | RuleKind::Limit => self.rules.get_or_insert_default(),
            RuleKind::Concurrency => &mut self.concurrency,
            RuleKind::Breaker => &mut self.breakers,
        }
    }

    /// The sender's version, which shows in the fields that it omits.
    pub(super) fn version(&self) -> Version {
        if self.sent_at.is_none() {
            Version::PausesAndRates
        } else if self.evidence.is_none() {
            Version::Concurrency
        } else if self.activity.is_none() {
            Version::Breakers
        } else {
            Version::GracePeriods
        }
    }
}

/// The versions of the exchange, each named after what it added.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Version {
    #[default]
    PausesAndRates,
    Concurrency,
    Breakers,
    GracePeriods,
}

impl Version {
    pub(super) const CURRENT: Self = Self::GracePeriods;

    pub(super) fn required_by(effect: Effect) -> Self {
        match effect {
            Effect::Pause | Effect::Limit(_) => Self::PausesAndRates,
            Effect::Concurrency(_) => Self::Concurrency,
            Effect::Breaker(Protection { grace: None, .. }) => Self::Breakers,
            Effect::Breaker(_) => Self::GracePeriods,
        }
    }
}
