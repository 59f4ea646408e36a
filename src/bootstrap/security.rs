//! `/authentication` on the admin port: the mode, and a warning if calls are unchecked or refused.

use serde_json::json;

use beegate_admin::Observation;
use beegate_auth::Authenticator;
use beegate_config::Config;

pub(super) fn observation(config: &Config, authenticator: Option<Authenticator>) -> Observation {
    let (mode, configured) = (config.authentication.mode, config.authentication_warning());
    let description = "the authentication mode, and whether the cluster is secured";
    Observation::new("/authentication", description, move || {
        let protection = authenticator.as_ref().and_then(Authenticator::protection);
        // A probe's result replaces the warning that could only be based on the configuration.
        let warning = protection.map_or(configured.as_deref(), |found| found.warning(mode));
        json!({
            "mode": mode,
            "credentials_required": authenticator.as_ref().is_some_and(Authenticator::is_enforcing),
            "cluster": protection.map(|found| found.to_string()),
            "warning": warning,
        })
    })
}
