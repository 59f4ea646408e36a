//! Why an operator's command does not have its effect, in words for that operator.

use super::book::TooManyRules;
use super::effect::{Effect, RuleKind};
use super::rule::{Rule, Source};

/// Why a command is not in effect.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Conflict {
    /// It was not applied.
    #[error(transparent)]
    TooMany(#[from] TooManyRules),
    /// A later command has set this rule.
    #[error("'{}' was {} by another command meanwhile ({})", .0.scope.job_type, effect(.0), origin(.0))]
    Set(Box<Rule>),
    /// A later command has removed the rule. This copy names that command's gateway and operator.
    #[error("the rule for '{}' was removed by another command meanwhile ({})", .0.scope.job_type, origin(.0))]
    Removed(Box<Rule>),
    /// A tenant was resumed, but the type is paused for all tenants.
    #[error("'{0}' is still paused for all tenants; resume it without a tenant")]
    PausedForAll(String),
    /// A configuration has a rule like the removed one.
    #[error("'{job_type}' is still {cause} in the configuration of {gateway}")]
    Configured {
        /// The job type.
        job_type: String,
        /// The rule's effect and its configuration key.
        cause: &'static str,
        /// The gateway that has the rule.
        gateway: String,
    },
}

impl Conflict {
    /// The conflict of a removal with a rule that stays in effect, if that has the same effect.
    pub(super) fn remaining(removed: &Rule, rule: &Rule) -> Option<Self> {
        let job_type = || rule.scope.job_type.clone();
        if rule.key() == removed.key() && rule.source == Source::Configuration {
            let cause = match rule.kind() {
                RuleKind::Pause => "paused by workers.paused",
                RuleKind::Limit | RuleKind::Concurrency | RuleKind::Timeouts => {
                    "limited by workers.limits"
                }
                RuleKind::Breaker => "protected by workers.protected",
            };
            let gateway = rule.gateway.as_ref().or(removed.gateway.as_ref());
            let gateway = gateway.cloned().unwrap_or_default();
            return Some(Self::Configured { job_type: job_type(), cause, gateway });
        }
        let (mut all_tenants, kind) = removed.key();
        all_tenants.tenant.take()?;
        (kind == RuleKind::Pause && rule.key() == (all_tenants, kind))
            .then(|| Self::PausedForAll(job_type()))
    }
}

fn effect(rule: &Rule) -> String {
    match rule.effect {
        Effect::Limit(rate) => format!("limited to {rate} jobs per second"),
        Effect::Concurrency(jobs) => format!("limited to {jobs} jobs in progress"),
        Effect::Timeouts(count) => format!("limited to {count} timeouts"),
        Effect::Breaker(_) => "protected".to_owned(),
        Effect::Pause => "paused".to_owned(),
    }
}

fn origin(rule: &Rule) -> String {
    let details = [("gateway", &rule.gateway), ("from", &rule.set_by), ("reason:", &rule.reason)];
    let details = details.map(|(name, value)| Some(format!("{name} {}", value.as_ref()?)));
    details.into_iter().flatten().collect::<Vec<_>>().join(", ")
}
