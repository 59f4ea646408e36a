//! A rule: which jobs it covers, and what it does to them.

use serde::{Deserialize, Serialize};

use super::effect::{Effect, RuleKind};
pub use crate::scope::Scope;
use beegate_model::Millis;

/// Where a rule was set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Source {
    /// On the admin port.
    Admin,
    /// In a gateway's configuration.
    Configuration,
}

/// A pause, a limit or a circuit breaker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// The jobs that it covers.
    #[serde(flatten)]
    pub scope: Scope,
    /// What it does to them.
    #[serde(flatten)]
    pub effect: Effect,
    /// When it ends.
    pub expires_at: Option<Millis>,
    /// Where it was set.
    pub source: Source,
    /// The gateway at which it was set; `None` for this gateway's configuration.
    pub gateway: Option<String>,
    /// The address of the operator who set it.
    pub set_by: Option<String>,
    /// The operator's note.
    pub reason: Option<String>,
    /// In a listing, whether this gateway keeps it in a file.
    #[serde(skip)]
    pub is_stored: bool,
}

impl Rule {
    /// A rule without an end or an author.
    pub fn new(scope: Scope, effect: Effect, source: Source) -> Self {
        Self {
            scope,
            effect,
            expires_at: None,
            source,
            gateway: None,
            set_by: None,
            reason: None,
            is_stored: false,
        }
    }

    /// The kind of its effect.
    pub fn kind(&self) -> RuleKind {
        self.effect.kind()
    }

    /// The same rule for a clock that is `ahead` of the one that its end refers to.
    pub fn shifted(self, ahead: Millis) -> Self {
        Self { expires_at: self.expires_at.map(|at| at + ahead), ..self }
    }

    pub(super) fn key(&self) -> (Scope, RuleKind) {
        (self.scope.clone(), self.kind())
    }

    pub(super) fn is_expired(&self, now: Millis) -> bool {
        self.expires_at.is_some_and(|at| at <= now)
    }
}
