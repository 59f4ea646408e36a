//! Checks that every option of the JVM gateway is either supported or has a documented reason.

use crate::jvm::names::{self, JvmName};
use crate::jvm::restrictions::Rule;
use crate::{Config, ConfigError, Layers, Loaded};

/// The options, each with a value that is not the default.
fn options() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("../jvm/options.txt").lines();
    lines.filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(" = "))
}

/// The name as an environment variable.
fn variable(name: &str) -> String {
    let name = name.replace(['.', '['], "_").replace(['-', ']'], "");
    name.to_ascii_uppercase()
}

fn load(pairs: &[(&str, &str)]) -> Result<Loaded, ConfigError> {
    let environment = pairs.iter().map(|(n, t)| ((*n).to_owned(), (*t).to_owned())).collect();
    Layers { environment, ..Layers::default() }.load()
}

/// Whether ignoring the option could disable authentication or encryption.
fn is_security_relevant(name: &str) -> bool {
    let parts = ["security", "ssl", "interceptors", "filters", "profiles", "spring.config"];
    // A password belongs to a key store, which is refused anyway.
    let exempt = ["cluster.security.authentication", "camunda.database", "password"];
    parts.iter().any(|part| name.contains(part)) && !exempt.iter().any(|part| name.contains(part))
}

#[test]
fn every_option_is_a_key_or_has_a_reason() {
    assert!(options().count() > 85);
    for (name, _) in options() {
        let meaning = names::jvm(name);
        assert!(meaning.is_some(), "{name} is unknown");
        let spelled = variable(name);
        assert_eq!(names::jvm(&spelled), meaning, "{spelled}");
        assert_eq!(names::jvm(&spelled.to_ascii_lowercase()), meaning, "{name}");
        if is_security_relevant(name) {
            let ignored = matches!(meaning, Some(JvmName::Ignored { .. }));
            assert!(!ignored, "{name} must not be ignored");
        }
    }
}

/// A warning would fail `beegate check --strict`.
#[test]
fn min_empty_responses_is_accepted_without_a_warning() {
    let loaded = load(&[("ZEEBE_GATEWAY_LONGPOLLING_MINEMPTYRESPONSES", "5")]).expect("valid");
    assert_eq!(loaded.warnings, loaded.config.cautions());
    assert_eq!(names::jvm("camunda.api.long-polling.min-empty-responses"), Some(JvmName::Needless));
}

#[test]
fn every_option_changes_something_warns_once_or_is_refused() {
    for (name, value) in options() {
        let spelled = variable(name);
        match (names::jvm(name), load(&[(&spelled, value)])) {
            (Some(JvmName::Key(key) | JvmName::Item(key)), Ok(loaded)) => {
                assert_eq!(loaded.warnings, loaded.config.cautions(), "{name}");
                assert!(loaded.sources.contains_key(key), "{name} did not set {key}");
                assert_ne!(loaded.config, Config::defaults(), "{name} = {value}");
            }
            (Some(JvmName::Ignored { why }), Ok(loaded)) => {
                assert_eq!(loaded.warnings, [format!("{spelled} has no effect: {why}")]);
                assert_eq!(loaded.config, Config::defaults(), "{name}");
            }
            (Some(JvmName::Needless), Ok(loaded)) => {
                assert_eq!(loaded.config, Config::defaults(), "{name}");
            }
            (Some(JvmName::Refused { .. }), Err(error)) => {
                assert!(error.to_string().contains(&spelled), "{error}");
            }
            (Some(JvmName::Refused { rule: Rule::Endpoints, .. }), Ok(_)) => {
                let served = load(&[(&spelled, value), ("BEEGATE_MONITORING_MANAGEMENT", "true")]);
                assert_eq!(served.is_ok(), value == "*", "{name}");
            }
            // File locations are handled earlier; see `jvm::files`.
            (Some(JvmName::Profiles), Err(_)) | (Some(JvmName::Files), _) => {}
            (meaning, result) => panic!("{name}: {meaning:?}, {result:?}"),
        }
    }
}

#[test]
fn java_extensions_are_dropped_only_on_request() {
    let name = "ZEEBE_GATEWAY_INTERCEPTORS_0_CLASSNAME";
    let refused = load(&[(name, "Guard")]).expect_err("refused").to_string();
    assert!(refused.contains("extensions.ignore_java"), "{refused}");
    assert!(refused.contains("docs/guides/replace-gateway.md"), "{refused}");
    let class = (name, "Guard");
    let loaded = load(&[class, ("BEEGATE_EXTENSIONS_IGNORE_JAVA", "true")]).expect("valid");
    assert_eq!(
        loaded.warnings,
        [format!("{name} has no effect: Java interceptors and filters cannot run in beegate")]
    );
}

#[test]
fn mistyped_options_are_reported_and_service_links_are_not() {
    let loaded = load(&[
        ("ZEEBE_GATEWAY_NETWORK_PROT", "1"),
        ("ZEEBE_GATEWAY_SERVICE_HOST", "10.0.0.1"),
        ("ZEEBE_GATEWAY_PORT", "tcp://10.0.0.1:26500"),
        ("ZEEBE_GATEWAY_PORT_26500_TCP_ADDR", "10.0.0.1"),
        ("PATH", "/bin"),
    ])
    .expect("valid");
    let expected = "ZEEBE_GATEWAY_NETWORK_PROT is not a gateway option; ignored; did you mean \
                    `grpc.port`?";
    assert_eq!(loaded.warnings, [expected]);
}

#[test]
fn properties_and_json_win_over_variables_and_are_named() {
    let loaded = load(&[
        ("JAVA_OPTS", "-Xmx1g -Dserver.port=2"),
        ("SERVER_PORT", "1"),
        ("SPRING_APPLICATION_JSON", r#"{"zeebe.gateway":{"network":{"port":3}}}"#),
    ])
    .expect("valid");
    assert_eq!((loaded.config.rest.port, loaded.config.grpc.port), (2, 3));
    let source = loaded.sources["rest.port"].to_string();
    assert_eq!(source, "environment variable JAVA_OPTS (-Dserver.port)");
    assert_eq!(loaded.warnings.len(), 1, "{:?}", loaded.warnings);
}

#[test]
fn the_message_size_of_the_cluster_only_raises_the_limit() {
    const CLUSTER: &str = "CAMUNDA_CLUSTER_NETWORK_MAXMESSAGESIZE";
    const BROKER: &str = "ZEEBE_BROKER_NETWORK_MAXMESSAGESIZE";
    const GATEWAY: &str = "ZEEBE_GATEWAY_NETWORK_MAXMESSAGESIZE";
    for (variables, file, megabytes, warns) in [
        (vec![(CLUSTER, "10MB")], "", 10, false),
        (vec![(BROKER, "10MB")], "", 10, false),
        (vec![(CLUSTER, "64MB"), (BROKER, "64MB")], "limits.frame_size = '8MB'", 64, false),
        (vec![(CLUSTER, "10MB"), (GATEWAY, "6MB")], "", 10, true),
        (vec![(CLUSTER, "10MB"), ("CAMUNDA_API_GRPC_MAXMESSAGESIZE", "6MB")], "", 10, false),
        (vec![(CLUSTER, "10MB"), (GATEWAY, "16MB")], "", 16, true),
        (vec![(BROKER, "10MB"), (GATEWAY, "6MB")], "", 6, true),
        (vec![(CLUSTER, "10MB")], "grpc.max_message_size = '4MB'", 10, false),
        (vec![(CLUSTER, "10MB")], "grpc.max_message_size = '1MB'", 1, true),
        (vec![(CLUSTER, "1MB")], "", 4, true),
        (vec![(CLUSTER, "")], "", 4, true),
        (vec![(CLUSTER, "${SIZE}")], "", 4, true),
    ] {
        let environment = variables.iter().map(|&(n, t)| (n.to_owned(), t.to_owned())).collect();
        let file = Some(("gate.toml".to_owned(), format!("authentication.mode = 'none'\n{file}")));
        let layers = Layers { environment, file, ..Layers::default() };
        let Loaded { config, warnings, .. } = layers.load().expect("valid");
        assert_eq!(config.validate(), Ok(()), "{layers:?}");
        assert_eq!(config.grpc.max_message_size, megabytes << 20, "{layers:?}");
        assert_eq!(warnings.concat().contains("SIZE has no effect"), warns, "{layers:?}");
    }
}

const OLD_BROKERS: (&str, &str) = ("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS", "a:26502");

#[test]
fn harmless_settings_stop_neither_a_replacement_nor_a_conversion() {
    for (name, value) in [
        ("management.metrics.tags.application", "gateway"),
        ("management.otlp.metrics.export.enabled", "false"),
        ("zeebe.restore", "false"),
        ("camunda.expression.timeout", "5s"),
        ("camunda.monitoring.jfr", "true"),
        ("camunda.monitoring.metrics.job-metrics.enabled", "true"),
        ("camunda.operate.elasticsearch.url", "http://search"),
        ("camunda.process-instance-creation.business-id-uniqueness-enabled", "true"),
        ("camunda.rest.job-metrics.max-unique-keys", "10"),
        ("camunda.rest.max-cluster-variable-metadata-size", "1000"),
        ("camunda.webapp.enterprise", "true"),
        ("camunda.webapps.operate.ui-enabled", "false"),
    ] {
        load(&[OLD_BROKERS, (&variable(name), value)]).expect(name);
        let converted = crate::convert("a.yaml", &format!("{name}: {value}"), &[]).expect("YAML");
        assert_eq!(converted.left_out, [""; 0]);
        assert!(converted.without_effect.concat().contains(name), "{converted:?}");
    }
    let empty_section = crate::convert("a.yaml", "zeebe.gateway.network:", &[]).expect("YAML");
    assert_eq!(empty_section.left_out, [""; 0]);
}

#[test]
fn an_unknown_name_stops_a_replacement_without_advising_a_mode() {
    for (name, value) in [
        ("ZEEBE_RESTORE", "true"),
        ("CAMUNDA_REST_ENABELD", "false"),
        ("CAMUNDA_REST_MAXNAMELENGTH", "1"),
        ("CAMUNDA_MODES", "gateway"),
    ] {
        let error = load(&[OLD_BROKERS, (name, value)]).expect_err(name).to_string();
        assert!(error.contains(name) && error.ends_with("correct or remove it"), "{error}");
    }
}

#[test]
fn a_launch_mode_shows_a_secured_cluster_and_may_turn_the_gateway_off() {
    let api = ("BEEGATE_REST_READS_FROM", "http://a:8080");
    let mode = |value| ("CAMUNDA_MODE", value);
    for value in ["gateway", "All-In-One"] {
        let error = load(&[OLD_BROKERS, mode(value)]).expect_err(value).to_string();
        assert!(error.contains("requires credentials"), "{error}");
        assert_eq!(load(&[OLD_BROKERS, mode(value), api]).expect(value).warnings, [""; 0]);
    }
    load(&[OLD_BROKERS, mode("")]).expect("no mode");
    let error = load(&[OLD_BROKERS, mode("broker"), api]).expect_err("no gateway").to_string();
    assert!(error.contains("`rest.enabled`"), "{error}");
    assert!(!load(&[mode("gateway"), api]).expect("valid").config.brokers().is_embedded());
}
