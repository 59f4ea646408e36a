//! A rule: which jobs it covers, and what it does to them.

use serde::{Deserialize, Serialize};

use beegate_model::Millis;

/// The jobs that a rule covers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Scope {
    /// Their physical tenant.
    pub physical_tenant: String,
    /// Their type.
    pub job_type: String,
    /// Their tenant; `None` covers all tenants together.
    pub tenant: Option<String>,
}

/// What a rule does. A scope can have one rule of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleKind {
    /// No job is activated.
    Pause,
    /// Jobs are activated at a limited rate.
    Limit,
}

/// Where a rule was set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Source {
    /// On the admin port.
    Admin,
    /// In a gateway's configuration.
    Configuration,
}

/// A pause or a limit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// The jobs that it covers.
    #[serde(flatten)]
    pub scope: Scope,
    /// The limit for the whole fleet; `None` for a pause.
    pub jobs_per_second: Option<f64>,
    /// When it ends, in wall-clock time.
    pub expires_at: Option<Millis>,
    /// Where it was set.
    pub source: Source,
    /// The gateway at which it was set; `None` for this gateway's configuration.
    pub gateway: Option<String>,
    /// The address of the operator who set it.
    pub set_by: Option<String>,
    /// The operator's note.
    pub reason: Option<String>,
}

impl Rule {
    /// What it does.
    #[must_use]
    pub fn kind(&self) -> RuleKind {
        if self.jobs_per_second.is_some() { RuleKind::Limit } else { RuleKind::Pause }
    }

    pub(super) fn key(&self) -> (Scope, RuleKind) {
        (self.scope.clone(), self.kind())
    }

    pub(super) fn is_expired(&self, now: Millis) -> bool {
        self.expires_at.is_some_and(|at| at <= now)
    }
}
