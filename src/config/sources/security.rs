//! Derives the authentication mode from a cluster's settings (`camunda.security.*`), so that
//! beegate is not open in front of a cluster that is known to be secured.

use super::claims::{Claim, MODE, Rank};
use super::merge::Merge;
use crate::config::Config;
use crate::error::{ConfigError, Source};
use crate::jvm::restrictions::Rule;
use crate::jvm::security::{METHOD, SecuritySettings, UNPROTECTED};
use crate::sections::authentication::AuthenticationMode;

impl Merge {
    /// From 8.8 on, the authentication method has no effect if the API is unprotected.
    pub(super) fn apply_unprotected_api(&mut self) -> Result<(), ConfigError> {
        let Some((at, name)) = self.security.unprotected.clone() else { return Ok(()) };
        let claim = Claim { key: MODE, at, name, text: "none".to_owned() };
        if self.rank(MODE) == Some(Rank::Own) {
            self.claims.push(claim);
            return Ok(());
        }
        self.claim(claim)
    }

    /// Whether the mode comes from the cluster's `authentication.method`.
    pub(super) fn has_mode_of_cluster(&self) -> bool {
        self.security.secured.get(METHOD).is_some_and(|(at, _)| self.sources.get(MODE) == Some(at))
    }

    /// The setting for which beegate cannot apply the cluster's method itself.
    fn needs_cluster(&self, config: &Config) -> Option<(Source, String)> {
        let has_api = !config.rest.reads_from.is_empty();
        let settings = &config.authentication;
        // Without audiences the cluster accepts any, and beegate would demand its default.
        let lacks_audience = settings.mode == AuthenticationMode::Oidc
            && (settings.audience.is_empty() || self.rank("authentication.audience").is_none());
        if !config.can_authenticate_locally() || (has_api && lacks_audience) {
            return self.security.secured.get(METHOD).cloned();
        }
        let about_callers = [Rule::Permissions, Rule::Providers, Rule::Callers];
        let mut unmet = self.restrictions.values().filter(|one| {
            has_api && about_callers.contains(&one.rule) && !self.is_satisfied(one.rule, config)
        });
        unmet.next().map(|one| (one.at.clone(), one.name.clone()))
    }

    /// Chooses mode `cluster` if the cluster is secured and no usable mode was chosen. Without the
    /// cluster's REST API that is impossible, and the gateway is marked to refuse all calls.
    pub(super) fn resolve_authentication(
        &mut self,
        config: &mut Config,
    ) -> Result<(), ConfigError> {
        let SecuritySettings { secured, unprotected, secured_by_default, of_newer_cluster } =
            &self.security;
        let mode = config.authentication.mode;
        let needs_cluster = self.needs_cluster(config).filter(|_| self.has_mode_of_cluster());
        // From 8.8 on, a gateway does not read the older names of the mode.
        let is_old_none = mode == AuthenticationMode::None && self.rank(MODE) < Some(Rank::Unified);
        let undecided = needs_cluster.is_some() || is_old_none || mode == AuthenticationMode::Auto;
        if !undecided || unprotected.is_some() {
            return Ok(());
        }
        let has_api = !config.rest.reads_from.is_empty();
        let has_cluster = has_api || !config.embedded_broker();
        let is_dev = self.is_dev();
        let implied = match has_cluster {
            true => of_newer_cluster.as_ref().filter(|_| !is_dev),
            false => secured.get(UNPROTECTED).filter(|_| !config.broker.authorizations),
        };
        let stated = needs_cluster.as_ref().or(secured.values().next());
        let (at, name) = match (stated, secured_by_default.as_ref().or(implied)) {
            (Some(setting), _) if has_cluster => setting.clone(),
            (_, Some(setting)) if has_api => setting.clone(),
            (_, Some((at, key))) if !is_dev => {
                let old = self.sources.get(MODE).filter(|_| is_old_none);
                let old = old.map(|old| format!(", whatever {old} says")).unwrap_or_default();
                let cause = format!(
                    "configures a gateway that requires a password or token by default{old}; set \
                     `rest.reads_from` to have the cluster check them, or choose an \
                     `authentication.mode` (`none` accepts everybody)"
                );
                return Err(ConfigError::BadValue { at: at.clone(), key: key.clone(), cause });
            }
            _ => return Ok(()),
        };
        if let Some(old) = self.sources.insert(MODE.to_owned(), at).filter(|_| is_old_none) {
            self.warnings.push(format!("{old} has no effect: {name} shows a secured cluster"));
        }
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
        assert_eq!(mode(&[BROKERS, API, (authorizations.0, "false")]), (Cluster, true));
        assert_eq!(mode(&[TENANTS]), (Auto, false), "the embedded broker is not that cluster");
        let open = [BROKERS, API, BASIC, authorizations, UNPROTECTED];
        assert_eq!(mode(&open), (AuthenticationMode::None, false));
    }

    #[test]
    fn a_method_that_beegate_can_apply_itself_is_kept() {
        let issuer = ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_ISSUERURI", "https://idp.example");
        let audience = ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_AUDIENCES", "orchestration");
        let local = [BROKERS, API, OIDC, issuer, audience];
        assert_eq!(mode(&local), (Oidc, false));
        assert_eq!(mode(&local[..4]), (Cluster, true), "the cluster accepts any audience");
        assert_eq!(mode(&[BROKERS, OIDC, issuer]), (Oidc, false));
        let authorizations = ("CAMUNDA_SECURITY_AUTHORIZATIONS_ENABLED", "true");
        assert_eq!(mode(&[&local[..], &[authorizations]].concat()), (Oidc, false));
        for beyond in [
            TENANTS,
            ("CAMUNDA_SECURITY_AUTHENTICATION_PROVIDERS_OIDC_B_ISSUERURI", "https://b.example"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_ADDITIONALJWKSETURIS_0", "https://b.example"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_ORGANIZATIONID", "acme"),
            ("CAMUNDA_SECURITY_MULTITENANCY_APIENABLED", "false"),
            ("CAMUNDA_PHYSICALTENANTS_B_SECURITY_AUTHENTICATION_OIDC_AUDIENCES", "b"),
        ] {
            assert_eq!(mode(&[&local[..], &[beyond]].concat()), (Cluster, true), "{beyond:?}");
        }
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
