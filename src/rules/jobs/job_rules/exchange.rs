//! The message in which gateways exchange their rules.
//!
//! A gateway of 0.2.0 cannot read a message that lacks a field, so empty fields are sent too.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::book::Write;
use super::effect::RuleKind;
use super::rule::{Rule, Scope};
use super::slot_shares::Announcement;
use crate::breaker::{Activity, Evidence};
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
    /// The sender's pauses and rates. `None` if the receiver has this revision of all its rules.
    pub(super) rules: Option<RuleSet>,
    /// Its limits on jobs in progress.
    pub(super) concurrency: RuleSet,
    /// Its circuit breakers.
    pub(super) breakers: RuleSet,
    /// Its limits on timeouts. In another field, 0.2.0 would read them as pauses. `None` if
    /// the sender's release has no such limits.
    pub(super) timeouts: Option<RuleSet>,
    /// The third gateways whose configured rules are in effect at the sender. It does not pass
    /// those rules on, so a new gateway has to hear from them.
    pub(super) configured_at: BTreeSet<String>,
    /// The results that it has seen of protected jobs.
    pub(super) evidence: Vec<(Scope, Evidence)>,
    /// What it has seen of their tasks and of failed jobs.
    pub(super) activity: Vec<(Scope, Activity)>,
    /// The sender's wall clock, to which the ends of the writes refer.
    pub(super) sent_at: Millis,
    /// The tokens that a request asks for, or that a response gives.
    pub(super) tokens: Vec<(Scope, f64)>,
    /// The sender's claims on the limits on jobs in progress.
    pub(super) claims: Announcement,
}

impl Exchange {
    /// Whether the sender's release applies rules of this kind.
    pub fn supports(&self, kind: RuleKind) -> bool {
        kind != RuleKind::Timeouts || self.timeouts.is_some()
    }

    /// The field in which rules of this kind travel.
    pub(super) fn rules_of(&mut self, kind: RuleKind) -> &mut RuleSet {
        match kind {
            RuleKind::Pause | RuleKind::Limit => self.rules.get_or_insert_default(),
            RuleKind::Concurrency => &mut self.concurrency,
            RuleKind::Breaker => &mut self.breakers,
            RuleKind::Timeouts => self.timeouts.get_or_insert_default(),
        }
    }
}
