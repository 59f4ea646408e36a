//! Derives the authentication mode from a cluster's settings (`camunda.security.*`), so that
//! beegate is not open in front of a cluster that is known to be secured.

use super::merge::Merge;
use crate::config::Config;
use crate::error::{ConfigError, Source};
use crate::jvm::security::{METHOD, SecuritySettings};
use crate::sections::authentication::AuthenticationMode;

const MODE: &str = "authentication.mode";

impl Merge {
    /// From 8.8 on, the authentication method has no effect if the API is unprotected.
    pub(super) fn apply_unprotected_api(&mut self) -> Result<(), ConfigError> {
        match self.security.unprotected.clone() {
            Some(at) if !matches!(self.sources.get(MODE), Some(Source::File { .. })) => {
                self.text(MODE, "none", at)
            }
            _ => Ok(()),
        }
    }

    /// Chooses mode `cluster` if the cluster is secured and no usable mode was chosen. Without the
    /// cluster's REST API that is impossible, and the gateway is marked to refuse all calls.
    pub(super) fn resolve_authentication(
        &mut self,
        config: &mut Config,
    ) -> Result<(), ConfigError> {
        let SecuritySettings { secured, unprotected, secured_by_default } =
            std::mem::take(&mut self.security);
        // The cluster's method, without the users or keys that beegate would need to apply it.
        let method_only = secured.get(METHOD).is_some_and(|(at, _)| {
            self.sources.get(MODE) == Some(at) && !config.can_authenticate_locally()
        });
        let undecided = method_only || config.authentication.mode == AuthenticationMode::Auto;
        if !undecided || unprotected.is_some() {
            return Ok(());
        }
        let has_api = !config.rest.reads_from.is_empty();
        let has_cluster = has_api || !config.embedded_broker();
        // `beegate dev` replaces no gateway, and runs in the environment of an application.
        let is_dev = self.sources.get("broker.enabled") == Some(&Source::Preset);
        let (at, name) = match (secured.values().next(), secured_by_default) {
            (Some(setting), _) if has_cluster => setting.clone(),
            (_, Some(setting)) if has_api => setting,
            (_, Some((at, key))) if !is_dev => {
                let cause = "configures a gateway that requires a password or token by default; set \
                             `rest.reads_from` to have the cluster check them, or choose an \
                             `authentication.mode` (`none` accepts everybody)";
                return Err(ConfigError::BadValue { at, key, cause: cause.to_owned() });
            }
            _ => return Ok(()),
        };
        for (_, name) in secured.values() {
            self.warnings.retain(|warning| !warning.starts_with(&format!("{name} has no effect")));
        }
        self.sources.insert(MODE.to_owned(), at);
        config.authentication.secured_by = Some(name);
        config.authentication.mode =
            if has_api { AuthenticationMode::Cluster } else { AuthenticationMode::Auto };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::AuthenticationMode::{self, Auto, Cluster, Oidc};
    use crate::{Layers, Loaded};

    type Variable = (&'static str, &'static str);

    const BROKERS: Variable = ("BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS", "a:26502");
    const API: Variable = ("BEEGATE_REST_READS_FROM", "http://a:8080");
    const NONE: Variable = ("BEEGATE_AUTHENTICATION_MODE", "none");
    const BASIC: Variable = ("CAMUNDA_SECURITY_AUTHENTICATION_METHOD", "basic");
    const OIDC: Variable = ("CAMUNDA_SECURITY_AUTHENTICATION_METHOD", "oidc");
    const TENANTS: Variable = ("CAMUNDA_SECURITY_MULTITENANCY_CHECKSENABLED", "true");
    const UNPROTECTED: Variable = ("CAMUNDA_SECURITY_AUTHENTICATION_UNPROTECTEDAPI", "true");

    fn load(variables: &[Variable]) -> Result<Loaded, String> {
        let environment = variables.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned()));
        let layers = Layers { environment: environment.collect(), ..Layers::default() };
        let loaded = layers.load().map_err(|error| error.to_string())?;
        loaded.config.validate().map_err(|errors| errors.join("\n"))?;
        Ok(loaded)
    }

    /// The mode, and whether the cluster is known to be secured.
    fn mode(variables: &[Variable]) -> (AuthenticationMode, bool) {
        let settings = load(variables).expect("valid").config.authentication;
        (settings.mode, settings.secured_by.is_some())
    }

    #[test]
    fn the_settings_of_a_secured_cluster_select_mode_cluster() {
        let authorizations = ("CAMUNDA_SECURITY_AUTHORIZATIONS_ENABLED", "true");
        for secured in [BASIC, OIDC, TENANTS, authorizations, (UNPROTECTED.0, "false")] {
            assert_eq!(mode(&[BROKERS, API, secured]), (Cluster, true), "{secured:?}");
            assert_eq!(load(&[BROKERS, API, secured]).expect("valid").warnings, [""; 0]);
            assert_eq!(mode(&[BROKERS, secured]), (Auto, true), "{secured:?}");
            assert_eq!(mode(&[BROKERS, API, secured, NONE]), (AuthenticationMode::None, false));
        }
        assert_eq!(mode(&[BROKERS, API, (authorizations.0, "false")]), (Auto, false));
        assert_eq!(mode(&[TENANTS]), (Auto, false), "the embedded broker is not that cluster");
        let open = [BROKERS, API, BASIC, authorizations, UNPROTECTED];
        assert_eq!(mode(&open), (AuthenticationMode::None, false));
    }

    #[test]
    fn a_method_that_beegate_can_apply_itself_is_kept() {
        let issuer = ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_ISSUERURI", "https://idp.example");
        assert_eq!(mode(&[BROKERS, API, OIDC, issuer]), (Oidc, false));
        assert_eq!(mode(&[BROKERS, API, OIDC, issuer, TENANTS]), (Cluster, true));
        let chosen = load(&[BROKERS, API, BASIC, (NONE.0, "basic")]).expect_err("no users");
        assert!(chosen.contains("`authentication.users`"), "{chosen}");
    }

    #[test]
    fn the_replacement_of_a_newer_gateway_is_not_open_by_default() {
        let newer = ("CAMUNDA_CLUSTER_INITIALCONTACTPOINTS", "a:26502");
        assert!(load(&[newer]).expect_err("undecided").contains("authentication.mode"));
        assert_eq!(mode(&[newer, API]), (Cluster, true));
        let gzip = ("CAMUNDA_CLUSTER_COMPRESSIONALGORITHM", "GZIP");
        assert_eq!(mode(&[gzip, newer, API]), (Cluster, true));
        assert_eq!(mode(&[gzip, BROKERS]), (Auto, false));
        assert_eq!(mode(&[newer, NONE]), (AuthenticationMode::None, false));
        assert_eq!(mode(&[newer, UNPROTECTED]), (AuthenticationMode::None, false));
    }

    #[test]
    fn the_oidc_settings_of_the_official_chart_are_understood() {
        let yaml = "
camunda.security.authentication:
  method: oidc
  oidc:
    issuer-uri: https://idp.example
    username-claim: $['preferred_username']
    client-id-claim: azp
    groups-claim: $.groups
    prefer-username-claim: true
    audiences:
      - orchestration
      - orchestration-api
      - web-modeler-api
";
        let jvm_files = vec![("application.yaml".to_owned(), yaml.to_owned())];
        let loaded = Layers { jvm_files, ..Layers::default() }.load().expect("valid");
        let settings = loaded.config.authentication;
        assert_eq!((settings.mode, loaded.warnings), (Oidc, vec![]));
        assert_eq!(settings.audience, ["orchestration", "orchestration-api", "web-modeler-api"]);
        assert_eq!(String::from(settings.groups_claim), "$.groups");
        assert!(settings.prefer_username_claim);
    }
}
