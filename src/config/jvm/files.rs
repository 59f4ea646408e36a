//! Finds and reads the files that a JVM gateway would read.
//!
//! A migrated chart or installation keeps its `application.yaml`. Reading only the variables would
//! yield a different gateway, possibly without authentication. These files have lower precedence
//! than beegate's own file and than all variables (config §1).

use std::path::PathBuf;

use super::spelling;
use super::yaml::{self, Document, Placeholder};
use crate::error::{ConfigError, Source};
use crate::secret::printable;

/// Where the JVM gateway's image has its file, and where charts mount theirs.
const INSTALLED: &str = "/usr/local/zeebe/config/application.yaml";
/// Makes the Zeebe image run as a standalone gateway.
const STANDALONE: &str = "zeebe.standalone.gateway";
/// Profiles that are always active in a JVM gateway.
const DEFAULT_PROFILES: [&str; 2] = ["gateway", "standalone"];

/// A file to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Location {
    pub(crate) path: PathBuf,
    /// Whether it may be missing.
    pub(crate) optional: bool,
}

/// The files that the environment names, lowest precedence first.
///
/// # Errors
/// A location is of an unsupported kind.
pub(crate) fn locations(environment: &[(String, String)]) -> Result<Vec<Location>, ConfigError> {
    let mut found = Vec::new();
    match variable(environment, "spring.config.location") {
        Some((name, text)) => found.append(&mut listed(name, text)?),
        None => {
            let standalone = variable(environment, STANDALONE);
            if standalone.is_some_and(|(_, text)| text.trim().eq_ignore_ascii_case("true")) {
                found.push(Location { path: PathBuf::from(INSTALLED), optional: true });
            }
        }
    }
    if let Some((name, text)) = variable(environment, "spring.config.additional-location") {
        found.append(&mut listed(name, text)?);
    }
    Ok(found)
}

/// A file's settings in order, with placeholders resolved from the environment.
///
/// # Errors
/// The file is not YAML, or has a placeholder that cannot be resolved.
pub(crate) fn settings(
    name: &str,
    text: &str,
    environment: &[(String, String)],
) -> Result<Vec<(Source, String, String)>, ConfigError> {
    let documents = yaml::documents(text).map_err(|error| ConfigError::Unreadable {
        name: name.to_owned(),
        cause: error.to_string(),
    })?;
    let mut profiles: Vec<&str> = DEFAULT_PROFILES.to_vec();
    let active = variable(environment, "spring.profiles.active");
    profiles.extend(active.iter().flat_map(|(_, text)| text.split(',').map(str::trim)));
    let mut settings = Vec::new();
    for Document { profile, settings: of_document } in documents {
        if profile.is_some_and(|profile| !profiles.contains(&profile.trim())) {
            continue;
        }
        for (key, value) in of_document {
            let at = Source::Converted(format!("{name} ({key})"));
            let value = match yaml::placeholder(&value) {
                Placeholder::None => value,
                Placeholder::Of(wanted, default) => {
                    match (variable(environment, wanted), default) {
                        (Some((_, text)), _) => text.to_owned(),
                        (None, Some(default)) => default.to_owned(),
                        (None, None) => return Err(unresolved(at, key, &value)),
                    }
                }
                Placeholder::Unsupported => return Err(unresolved(at, key, &value)),
            };
            settings.push((at, key, value));
        }
    }
    Ok(settings)
}

fn unresolved(at: Source, key: String, value: &str) -> ConfigError {
    let cause = format!("= `{}`: the placeholder cannot be resolved", printable(&key, value));
    ConfigError::BadValue { at, key, cause }
}

fn variable<'e>(environment: &'e [(String, String)], name: &str) -> Option<(&'e str, &'e str)> {
    let found = environment.iter().find(|(other, _)| spelling::same(other, name));
    found.map(|(name, text)| (name.as_str(), text.as_str())).filter(|(_, text)| !text.is_empty())
}

fn listed(name: &str, text: &str) -> Result<Vec<Location>, ConfigError> {
    let parts = text.split([',', ';']).map(str::trim).filter(|part| !part.is_empty());
    parts.map(|part| location(name, part)).collect()
}

fn location(name: &str, text: &str) -> Result<Location, ConfigError> {
    let (optional, rest) = match text.strip_prefix("optional:") {
        Some(rest) => (true, rest),
        None => (false, text),
    };
    let path = rest.strip_prefix("file:").unwrap_or(rest);
    let refuse = |cause: &str| ConfigError::BadValue {
        at: Source::Environment(name.to_owned()),
        key: name.to_owned(),
        cause: format!("= `{}` cannot be honoured: {cause}", printable(name, text)),
    };
    if path.contains(':') || path.contains('*') {
        return Err(refuse("only files are supported"));
    }
    let path = match path.strip_prefix("//").unwrap_or(path) {
        folder if folder.ends_with('/') => PathBuf::from(folder).join("application.yaml"),
        file => PathBuf::from(file),
    };
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("yaml" | "yml") => Ok(Location { path, optional }),
        _ => Err(refuse("only YAML is supported")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AuthenticationMode, Layers, Loaded};

    /// The file that the official chart 11 (8.6) mounts for gateways with Identity and
    /// multi-tenancy.
    const CHART: &str = "
spring:
  profiles:
    active: \"identity-auth\"
camunda.database:
  type: elasticsearch
  clusterName: elasticsearch
  url: \"http://camunda-elasticsearch:9200\"
management:
  server:
    base-path: \"/zeebe\"
server:
  address: \"0.0.0.0\"
  port: \"8081\"
  servlet:
    context-path: \"/zeebe\"
camunda:
  identity:
    type: \"KEYCLOAK\"
    issuerBackendUrl: \"http://keycloak:80/auth/realms/camunda-platform\"
    audience: \"zeebe-api\"
    baseUrl: \"http://camunda-identity:80\"
zeebe:
  gateway:
    enable: true
    security:
      authentication:
        mode: identity
    monitoring:
      host: 0.0.0.0
      port: \"9600\"
    cluster:
      clusterName: camunda-zeebe
      port: \"26502\"
    network:
      host: 0.0.0.0
      port: \"26500\"
    multitenancy:
      enabled: true
  broker:
    gateway:
      multitenancy:
        enabled: true
";

    fn environment(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    }

    fn load(text: &str, pairs: &[(&str, &str)]) -> Result<Loaded, ConfigError> {
        let jvm_files = vec![("application.yaml".to_owned(), text.to_owned())];
        Layers { jvm_files, environment: environment(pairs), ..Layers::default() }.load()
    }

    #[test]
    fn the_official_charts_settings_yield_a_secured_gateway() {
        let variables = [
            ("CAMUNDA_LICENSE_KEY", ""),
            ("ZEEBE_STANDALONE_GATEWAY", "true"),
            ("ZEEBE_GATEWAY_CLUSTER_MEMBERID", "camunda-zeebe-gateway-0"),
            ("ZEEBE_LOG_LEVEL", "debug"),
            ("JAVA_TOOL_OPTIONS", "-XX:+ExitOnOutOfMemoryError"),
            ("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS", "camunda-zeebe:26502"),
            ("ZEEBE_GATEWAY_CLUSTER_HOST", "10.0.0.7"),
        ];
        let Loaded { config, sources, .. } = load(CHART, &variables).expect("valid");
        assert_eq!(config.validate(), Ok(()));
        assert_eq!(config.authentication.mode, AuthenticationMode::Identity);
        assert_eq!(config.authentication.identity_base_url.expose(), "http://camunda-identity:80");
        assert!(config.multi_tenancy.enabled);
        assert_eq!(config.cluster.name, "camunda-zeebe");
        assert_eq!(config.cluster.initial_contact_points, ["camunda-zeebe:26502"]);
        assert_eq!((config.rest.port, config.cluster.host.as_str()), (8081, "10.0.0.7"));
        let bases = [&config.rest.base_path, &config.monitoring.base_path];
        assert_eq!(bases.map(AsRef::as_ref), ["/zeebe"; 2]);
        let from = "application.yaml (server.port)";
        assert_eq!(sources["rest.port"].to_string(), from);
    }

    #[test]
    fn variables_and_beegates_file_take_precedence() {
        let loaded = load(CHART, &[("SERVER_PORT", "9")]).expect("valid");
        assert_eq!(loaded.config.rest.port, 9);
        let layers = Layers {
            jvm_files: vec![("a.yaml".to_owned(), "server.port: 1".to_owned())],
            file: Some(("gate.toml".to_owned(), "[rest]\nport = 2".to_owned())),
            ..Layers::default()
        };
        assert_eq!(layers.load().expect("valid").config.rest.port, 2);
    }

    #[test]
    fn placeholders_are_resolved_and_profiles_select_documents() {
        let file = "server.port: ${MY_PORT:7}\n---\nspring.config.activate.on-profile: dev\n\
                    server.address: 1.2.3.4\n";
        let port = |pairs: &[(&str, &str)]| load(file, pairs).expect("valid").config.rest;
        assert_eq!(port(&[]).port, 7);
        assert_eq!(port(&[("MY_PORT", "8")]).port, 8);
        assert_eq!(port(&[]).host, "0.0.0.0");
        assert_eq!(port(&[("SPRING_PROFILES_ACTIVE", "a, dev")]).host, "1.2.3.4");
        for (unresolved, end) in
            [("${MY_PORT}", "the placeholder cannot be resolved"), ("a${B}", "resolved")]
        {
            let error = load(&format!("server.port: {unresolved}"), &[])
                .expect_err("unresolved")
                .to_string();
            assert!(error.starts_with("application.yaml (server.port): "), "{error}");
            assert!(error.ends_with(end), "{error}");
        }
    }

    #[test]
    fn errors_name_the_file_and_the_setting() {
        let error = load("server.port: x", &[]).expect_err("no port").to_string();
        assert!(error.contains("application.yaml (server.port)"), "{error}");
        let error = load("a: [", &[]).expect_err("no YAML").to_string();
        assert!(error.starts_with("application.yaml: not YAML"), "{error}");
        let error = load("spring.profiles.active: identity-auth", &[]).expect_err("open");
        assert!(error.to_string().contains("authentication"), "{error}");
    }

    #[test]
    fn locations_are_resolved_like_spring() {
        let paths = |pairs: &[(&str, &str)]| -> Vec<(String, bool)> {
            let found = locations(&environment(pairs)).expect("readable kinds").into_iter();
            found.map(|one| (one.path.display().to_string(), one.optional)).collect()
        };
        assert_eq!(paths(&[]), []);
        assert_eq!(paths(&[("ZEEBE_STANDALONE_GATEWAY", "false")]), []);
        let installed = (INSTALLED.to_owned(), true);
        assert_eq!(
            paths(&[("ZEEBE_STANDALONE_GATEWAY", "true")]),
            std::slice::from_ref(&installed)
        );
        let both = [
            ("ZEEBE_STANDALONE_GATEWAY", "true"),
            ("SPRING_CONFIG_ADDITIONALLOCATION", "optional:file:/a.yml, file:///b/"),
        ];
        let added = [("/a.yml".to_owned(), true), ("/b/application.yaml".to_owned(), false)];
        assert_eq!(paths(&both), [installed, added[0].clone(), added[1].clone()]);
        let instead = [("ZEEBE_STANDALONE_GATEWAY", "true"), ("SPRING_CONFIG_LOCATION", "x.yaml")];
        assert_eq!(paths(&instead), [("x.yaml".to_owned(), false)]);
        for unsupported in ["classpath:/a.yaml", "a.properties", "config/*/", "http://a/b.yaml"] {
            let variables = environment(&[("SPRING_CONFIG_LOCATION", unsupported)]);
            assert!(locations(&variables).is_err(), "{unsupported}");
        }
    }
}
