//! What a rule does to its jobs.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::breaker::Protection;
use beegate_model::Millis;
use beegate_model::jobs::BreakerSettings;

/// What a rule does.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "EffectFields", into = "EffectFields")]
pub enum Effect {
    /// No job is activated.
    Pause,
    /// The fleet activates at most this many jobs per second.
    Limit(f64),
    /// At most this many jobs are in progress in the fleet.
    Concurrency(u32),
    /// The retries of failing jobs wait.
    Breaker(Protection),
    /// A job that has timed out this often becomes an incident.
    Timeouts(u32),
}

/// An [`Effect`] without its values. A scope can have one rule of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "`Effect` documents them")]
pub enum RuleKind {
    Pause,
    Limit,
    Concurrency,
    Breaker,
    Timeouts,
}

impl Effect {
    /// Its kind.
    pub fn kind(self) -> RuleKind {
        match self {
            Self::Pause => RuleKind::Pause,
            Self::Limit(_) => RuleKind::Limit,
            Self::Concurrency(_) => RuleKind::Concurrency,
            Self::Breaker(_) => RuleKind::Breaker,
            Self::Timeouts(_) => RuleKind::Timeouts,
        }
    }

    /// Any effect of this kind. Gateways send a removal as a rule whose values do not matter.
    pub fn placeholder(kind: RuleKind) -> Self {
        match kind {
            RuleKind::Pause => Self::Pause,
            RuleKind::Limit => Self::Limit(1.0),
            RuleKind::Concurrency => Self::Concurrency(1),
            RuleKind::Breaker => Self::Breaker(Protection::default()),
            RuleKind::Timeouts => Self::Timeouts(1),
        }
    }

    pub(super) fn is_stricter_than(self, other: Self) -> bool {
        match self {
            Self::Pause => false,
            Self::Limit(own) => matches!(other, Self::Limit(other) if own < other),
            Self::Concurrency(own) => matches!(other, Self::Concurrency(other) if own < other),
            Self::Timeouts(own) => matches!(other, Self::Timeouts(other) if own < other),
            Self::Breaker(own) => {
                let rank = |it: Protection| (Reverse(it.grace), it.breaker);
                matches!(other, Self::Breaker(other) if rank(own) < rank(other))
            }
        }
    }
}

/// An [`Effect`] as JSON and logs show it. A pause has no field.
#[derive(Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs, reason = "`Effect` documents them")]
pub struct EffectFields {
    pub jobs_per_second: Option<f64>,
    pub concurrent: Option<u32>,
    pub breaker: Option<BreakerSettings>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace: Option<Millis>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeouts: Option<u32>,
}

impl From<Effect> for EffectFields {
    fn from(effect: Effect) -> Self {
        let none = Self::default();
        match effect {
            Effect::Pause => none,
            Effect::Limit(rate) => Self { jobs_per_second: Some(rate), ..none },
            Effect::Concurrency(jobs) => Self { concurrent: Some(jobs), ..none },
            Effect::Timeouts(count) => Self { timeouts: Some(count), ..none },
            Effect::Breaker(Protection { breaker, grace }) => {
                Self { breaker: Some(breaker), grace, ..none }
            }
        }
    }
}

impl From<EffectFields> for Effect {
    fn from(fields: EffectFields) -> Self {
        let EffectFields { jobs_per_second, concurrent, breaker, grace, timeouts } = fields;
        match (jobs_per_second, concurrent, breaker) {
            (Some(rate), ..) => Self::Limit(rate),
            (None, Some(jobs), _) => Self::Concurrency(jobs),
            (None, None, Some(breaker)) => Self::Breaker(Protection { breaker, grace }),
            (None, None, None) => timeouts.map_or(Self::Pause, Self::Timeouts),
        }
    }
}
