//! A converted file is never more open than its original, whatever variables both start with.

use proptest::prelude::*;
use proptest::sample::subsequence;

use crate::sources::tests::load_with_yaml;
use crate::{Config, ConfigError, Layers, Loaded, convert};

/// Each becomes a document of the file.
const DOCUMENTS: &[&str] = &[
    "zeebe.gateway.security.authentication.mode: none",
    "zeebe.gateway.security.authentication.mode: ${MODE:none}",
    "zeebe.gateway.security.authentication: {mode: identity, identity.issuerBackendUrl: 'http://a'}",
    "zeebe.gateway.multi-tenancy.enabled: ${STRICT:false}",
    "camunda.security.authentication.method: basic",
    "camunda.security.authentication: {method: oidc, oidc: {issuer-uri: 'https://a', audiences: a}}",
    "camunda.security.authentication.unprotected-api: false",
    "camunda.security.authentication.unprotected-api: true",
    "camunda.security.authorizations.enabled: ${STRICT:false}",
    "zeebe.gateway.cluster.initialContactPoints: a:26502",
    "zeebe.broker.cluster.initialContactPoints: ${POINTS:}",
    "spring.profiles.active: gateway",
    "spring.profiles.active: prod",
    "spring.profiles.active: ${PROFILE:}",
    "spring.profiles.include: prod",
    "spring.profiles.group.gateway: prod",
    "spring.config.activate.on-profile: cloud\ncamunda.security.authentication.unprotected-api: false",
];

/// Another file, which `convert` does not see.
const PROD: &str = "spring.config.activate.on-profile: prod\n\
                    camunda.security.authentication.unprotected-api: false";

const VARIABLES: &[(&str, &str)] = &[
    ("CAMUNDA_SECURITY_AUTHENTICATION_UNPROTECTEDAPI", "false"),
    ("JAVA_OPTS", "-Dcamunda.security.authentication.unprotected-api=false"),
    ("CAMUNDA_SECURITY_AUTHENTICATION_METHOD", "basic"),
    ("CAMUNDA_SECURITY_AUTHORIZATIONS_ENABLED", "true"),
    ("CAMUNDA_CLUSTER_INITIALCONTACTPOINTS", "b:26502"),
    ("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS", "b:26502"),
    ("ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE", "none"),
    ("SPRING_PROFILES_ACTIVE", "cloud"),
    ("MODE", "basic"),
    ("STRICT", "true"),
    ("POINTS", "b:26502"),
    ("PROFILE", "prod"),
];

fn owned(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn started(loaded: Result<Loaded, ConfigError>) -> Option<Loaded> {
    loaded.ok().filter(|loaded| loaded.config.validate().is_ok())
}

/// Returns whether the conversion is complete and both gateways start.
fn compare(documents: &[&str], variables: &[(&str, &str)]) -> bool {
    let text = documents.join("\n---\n");
    let api = owned(&[("rest.reads_from", "http://a:8080")]);
    let converted = convert("a.yaml", &text, &api).expect("it is YAML");
    if !converted.refused.is_empty() || !converted.left_out.is_empty() {
        return false;
    }
    let common = Layers { environment: owned(variables), ..Layers::default() };
    let original = Layers { command_line: api, ..common.clone() };
    let original = started(load_with_yaml(original, &[&text, PROD]));
    let result = started(Layers { file: Some(("a.toml".into(), converted.toml)), ..common }.load());
    let (Some(Loaded { config: original, .. }), Some(Loaded { config: result, .. })) =
        (original, result)
    else {
        return false;
    };
    let context = format!("{variables:?}\n{text}");
    let is_enforced = |config: &Config| config.authentication.mode.is_enforced();
    assert!(is_enforced(&result) || !is_enforced(&original), "{context}");
    assert!(result.multi_tenancy.enabled || !original.multi_tenancy.enabled, "{context}");
    assert!(original.brokers().is_embedded() || !result.brokers().is_embedded(), "{context}");
    true
}

#[test]
fn no_setting_becomes_more_open_beside_any_variable() {
    let mut compared = 0;
    for document in DOCUMENTS {
        for variable in VARIABLES {
            compared += usize::from(compare(&[document], &[*variable]));
        }
    }
    let all = DOCUMENTS.len() * VARIABLES.len();
    assert!(compared > all / 3, "failing always is no solution: {compared} of {all} start");
}

proptest! {
    #[test]
    fn no_combination_becomes_more_open(
        documents in subsequence(DOCUMENTS, 2..4).prop_shuffle(),
        variables in subsequence(VARIABLES, 0..4),
    ) {
        compare(&documents, &variables);
    }
}

#[test]
fn an_override_settles_what_a_placeholder_leaves_open() {
    let text = "zeebe.gateway.security.authentication.mode: ${MODE:none}";
    let mode = owned(&[("authentication.mode", "none")]);
    let converted = convert("a.yaml", text, &mode).expect("it is YAML");
    assert_eq!(converted.refused, [""; 0]);
    assert!(converted.toml.ends_with("mode = \"none\"\n"), "{}", converted.toml);
}

#[test]
fn a_properties_file_is_converted_like_its_yaml() {
    let properties = "# Ports\nserver.port = 8081\nzeebe.gateway.cluster.initialContactPoints[0]=a:1\n\
                      #---\nspring.config.activate.on-profile=prod\nserver.port=1";
    let yaml = "server.port: 8081\nzeebe.gateway.cluster.initialContactPoints: ['a:1']\n\
                ---\nspring.config.activate.on-profile: prod\nserver.port: 1";
    let expected = convert("a.yaml", yaml, &[]).expect("YAML");
    assert!(expected.toml.contains("port = 8081") && expected.left_out.len() == 1, "{expected:?}");
    for name in ["a.properties", "A.PROPERTIES"] {
        let converted = convert(name, properties, &[]).expect("properties");
        assert_eq!(converted.toml.replace(name, "a.yaml"), expected.toml);
    }
}
