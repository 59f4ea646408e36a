//! Applies the JVM gateway's settings, and refuses those whose loss would leave the gateway open.

use toml::Value;

use super::merge::{Merge, slot};
use crate::config::Config;
use crate::error::{ConfigError, Source, did_you_mean};
use crate::jvm::document::Setting;
use crate::jvm::names::{self, JvmName};
use crate::secret::printable;
use crate::sections::authentication::AuthenticationMode;

/// Variables of clients whose names look like a gateway's options.
const OF_CLIENTS: [&str; 4] = [
    "CAMUNDA_CLUSTER_ID",
    "CAMUNDA_CLUSTER_REGION",
    "CAMUNDA_CLUSTER_URL",
    "ZEEBE_GATEWAY_ADDRESS",
];

impl Merge {
    pub(crate) fn jvm_environment(&mut self, settings: Vec<Setting>) -> Result<(), ConfigError> {
        for Setting { at, name, text } in settings {
            if !OF_CLIENTS.contains(&name.as_str()) {
                self.jvm(at, &name, &text)?;
            }
        }
        self.apply_unprotected_api()?;
        self.certificates_enable_tls()
    }

    /// Applies one of the JVM gateway's options.
    pub(crate) fn jvm(&mut self, at: Source, name: &str, text: &str) -> Result<(), ConfigError> {
        if names::jvm(name).is_some() {
            self.security.observe(&at, name, text);
        }
        match names::jvm(name) {
            None if names::looks_like_ours(name, text) => {
                let near = names::nearest_key(name).map(str::to_owned);
                let near = did_you_mean(&near);
                self.warnings.push(format!("{name} is not a gateway option; ignored{near}"));
            }
            None | Some(JvmName::Unprotected) => {}
            // Spring accepts a `file:` prefix on paths.
            Some(JvmName::Key(key)) if key.ends_with("_file") => {
                let text = text.trim();
                self.text(key, text.strip_prefix("file:").unwrap_or(text), at)?;
            }
            Some(JvmName::Key(key)) => self.text(key, text, at)?,
            Some(JvmName::Item(key)) => self.item(key, text, at)?,
            Some(JvmName::Refused { unless, .. })
                if unless.iter().any(|ok| ok.eq_ignore_ascii_case(text.trim())) => {}
            Some(JvmName::Refused { why, .. }) => {
                let cause = format!("= `{}` cannot be honoured: {why}", printable(name, text));
                return Err(ConfigError::BadValue { at, key: name.to_owned(), cause });
            }
            Some(JvmName::Extension { why }) => {
                self.extension.get_or_insert((at, name.to_owned(), why));
            }
            // An empty variable does not cancel the profiles that a file activates.
            Some(JvmName::Profiles) if text.trim().is_empty() => {}
            Some(JvmName::Profiles) => {
                self.profiles = Some((at, name.to_owned(), text.to_owned()));
            }
            Some(JvmName::Files) if at == Source::Environment(name.to_owned()) => {}
            Some(JvmName::Files) => {
                let cause = "must be set as a separate environment variable".to_owned();
                return Err(ConfigError::BadValue { at, key: name.to_owned(), cause });
            }
            Some(JvmName::Ignored { why }) => {
                self.warnings.push(format!("{name} has no effect: {why}"));
            }
        }
        Ok(())
    }

    /// As in Spring, setting `server.ssl.certificate` enables TLS unless `server.ssl.enabled` is
    /// set.
    pub(crate) fn certificates_enable_tls(&mut self) -> Result<(), ConfigError> {
        for table in ["rest.tls", "monitoring.tls"] {
            let source = self.sources.get(&format!("{table}.certificate_chain_file"));
            let enabled = format!("{table}.enabled");
            if let Some(at @ (Source::Environment(_) | Source::Converted(_))) = source
                && !self.sources.contains_key(&enabled)
            {
                let at = at.clone();
                self.set(&enabled, Value::Boolean(true), at)?;
            }
        }
        Ok(())
    }

    /// Refuses Java extensions unless `extensions.ignore_java` is set.
    pub(crate) fn check_extensions(&mut self, config: &Config) -> Result<(), ConfigError> {
        let Some((at, name, why)) = self.extension.take() else { return Ok(()) };
        if config.extensions.ignore_java {
            self.warnings.push(format!("{name} has no effect: {why}"));
            return Ok(());
        }
        let cause = format!(
            "cannot be honoured: {why}, and they may implement access control; set \
             `extensions.ignore_java` = true to start without them"
        );
        Err(ConfigError::BadValue { at, key: name, cause })
    }

    /// Refuses Spring profiles that require an authentication mode that is not configured, because
    /// the gateway would be open to everyone.
    pub(crate) fn check_profiles(&self, config: &Config) -> Result<(), ConfigError> {
        let Some((at, name, text)) = &self.profiles else { return Ok(()) };
        let has = |profile| text.split(',').any(|one| one.trim() == profile);
        let mode = config.authentication.mode;
        let open = !mode.is_enforced();
        let cause = if has("auth-basic")
            && !matches!(mode, AuthenticationMode::Basic | AuthenticationMode::Cluster)
        {
            "asks for HTTP basic authentication, but `authentication.mode` is not basic; the users \
             of the JVM gateway are in its database, those of beegate in `authentication.users`"
        } else if has("identity-auth") && open {
            "asks for authentication over REST, but `authentication.mode` is none"
        } else {
            return Ok(());
        };
        let cause = format!("= `{text}` {cause}");
        Err(ConfigError::BadValue { at: at.clone(), key: name.clone(), cause })
    }

    /// Appends one element of a list given as `NAME_0`, `NAME_1`.
    fn item(&mut self, path: &str, text: &str, at: Source) -> Result<(), ConfigError> {
        let mut items = match (self.sources.get(path), slot(&mut self.table, path)) {
            (Some(Source::Environment(_)), Some(Value::Array(items))) => items.clone(),
            _ => Vec::new(),
        };
        items.push(Value::String(text.trim().to_owned()));
        self.set(path, Value::Array(items), at)
    }
}

#[cfg(test)]
mod tests {
    use crate::jvm::aliases::RENAMED;
    use crate::{AuthenticationMode, ConfigError, Layers, Loaded, jvm::names};

    fn load(pairs: &[(&str, &str)]) -> Result<Loaded, ConfigError> {
        let environment = pairs.iter().map(|(n, t)| ((*n).to_owned(), (*t).to_owned())).collect();
        Layers { environment, ..Layers::default() }.load()
    }

    fn without_effect(warnings: &[String]) -> usize {
        warnings.iter().filter(|warning| warning.contains("has no effect")).count()
    }

    #[test]
    fn every_alias_has_a_known_target() {
        for (alias, standalone) in RENAMED {
            let standalone = standalone.trim_end_matches('*').trim_end_matches('.');
            let known = names::jvm(standalone).is_some() || alias.ends_with('*');
            assert!(known, "{alias} means {standalone}, which is unknown");
        }
    }

    #[test]
    fn orchestration_cluster_variables_are_supported() {
        let Loaded { config, warnings, .. } = load(&[
            ("CAMUNDA_API_GRPC_PORT", "26510"),
            ("CAMUNDA_API_LONGPOLLING_ENABLED", "false"),
            ("CAMUNDA_CLUSTER_INITIALCONTACTPOINTS", "a:26502,b:26502"),
            ("CAMUNDA_CLUSTER_NAME", "prod"),
            ("CAMUNDA_CLUSTER_COMPRESSIONALGORITHM", "GZIP"),
            ("CAMUNDA_CLUSTER_NETWORK_INTERNALAPI_PORT", "26602"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_METHOD", "oidc"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_ISSUERURI", "https://idp"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_AUDIENCES_0", "orchestration"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_AUDIENCES_1", "console"),
            ("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_CLIENTIDCLAIM", "azp"),
        ])
        .expect("valid");
        assert_eq!(without_effect(&warnings), 0, "{warnings:?}");
        assert_eq!((config.grpc.port, config.cluster.port), (26510, 26602));
        assert!(!config.long_polling.enabled);
        assert_eq!(config.cluster.initial_contact_points, ["a:26502", "b:26502"]);
        assert_eq!(config.cluster.name, "prod");
        assert_eq!(config.cluster.compression, crate::Compression::Gzip);
        let authentication = &config.authentication;
        assert_eq!(authentication.mode, AuthenticationMode::Oidc);
        assert_eq!(authentication.issuer, "https://idp");
        assert_eq!(authentication.audience, ["orchestration", "console"]);
        assert_eq!(String::from(authentication.client_id_claim.clone()), "azp");
        assert_eq!(config.validate(), Ok(()));
    }

    #[test]
    fn embedded_gateway_options_apply_and_broker_options_warn() {
        let loaded = load(&[
            ("ZEEBE_BROKER_GATEWAY_NETWORK_PORT", "1234"),
            ("ZEEBE_BROKER_DATA_DIRECTORY", "/data"),
            ("CAMUNDA_DATA_SECONDARYSTORAGE_TYPE", "elasticsearch"),
        ])
        .expect("valid");
        assert_eq!(loaded.config.grpc.port, 1234);
        assert_eq!(without_effect(&loaded.warnings), 2, "{:?}", loaded.warnings);
    }

    #[test]
    fn the_credentials_of_a_saas_client_are_no_settings() {
        let loaded = load(&[("CAMUNDA_CLUSTER_ID", "c-1"), ("CAMUNDA_CLUSTER_REGION", "bru-2")]);
        assert_eq!(loaded.expect("valid").warnings, load(&[]).expect("valid").warnings);
    }

    #[test]
    fn an_unsupported_document_store_is_an_error() {
        for name in ["DOCUMENT_DEFAULT_STORE_ID", "CAMUNDA_DOCUMENT_DEFAULTSTOREID"] {
            let error = load(&[(name, "aws")]).expect_err("no such store").to_string();
            assert!(error.contains("documents.store"), "{error}");
            assert!(load(&[(name, "in-memory")]).is_ok());
        }
    }
}
