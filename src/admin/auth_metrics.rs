//! Metrics of authentication.

use std::fmt;

use beegate_auth::Authenticator;
use beegate_metrics::{Exposition, Kind, Source};

/// Exposes the decisions of the authenticator, if there is one.
pub struct AuthMetrics(Option<Authenticator>);

impl fmt::Debug for AuthMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AuthMetrics").finish_non_exhaustive()
    }
}

impl AuthMetrics {
    /// The metrics of this authenticator.
    pub fn new(authenticator: Option<Authenticator>) -> Self {
        Self(authenticator)
    }
}

impl Source for AuthMetrics {
    fn expose(&self, out: &mut Exposition) {
        let help = "Authenticated calls, and refused calls by reason.";
        out.family("beegate_auth_decisions_total", Kind::Counter, help);
        let Some(authenticator) = &self.0 else { return };
        let (accepted, refused) = authenticator.decisions();
        out.sample(&[("result", "accepted"), ("reason", "")], accepted);
        for (reason, count) in refused {
            out.sample(&[("result", "refused"), ("reason", reason)], count);
        }
    }
}
