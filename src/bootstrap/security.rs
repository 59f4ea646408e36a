//! `/authentication` on the admin port: the mode, and a warning if all calls are refused.

use serde_json::json;

use beegate_admin::Observation;
use beegate_auth::{Authenticator, Protection};
use beegate_config::Config;

pub(super) fn observation(config: &Config, authenticator: Option<Authenticator>) -> Observation {
    let mode = config.authentication.mode;
    let description = "the authentication mode, and whether the cluster is secured";
    Observation::new("/authentication", description, move || {
        let protection = authenticator.as_ref().and_then(Authenticator::protection);
        let warning = protection.and_then(Protection::warning);
        json!({
            "mode": mode,
            "credentials_required": authenticator.is_some(),
            "cluster": protection.map(|found| found.to_string()),
            "warning": warning,
        })
    })
}
