//! Tests of precedence, error messages and the completeness of the reference.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{
    AuthenticationMode, ClientCertificates, Config, ConfigError, DEFAULTS, Layers, Loaded, Source,
};

use super::merge::{Merge, join};
use crate::jvm::names::{self, JvmName};

fn file(text: &str) -> Layers {
    Layers { file: Some(("gate.toml".to_owned(), text.to_owned())), ..Layers::default() }
}

fn environment(pairs: &[(&str, &str)]) -> Layers {
    let environment = pairs.iter().map(|(n, t)| ((*n).to_owned(), (*t).to_owned())).collect();
    Layers { environment, ..Layers::default() }
}

/// Loads the layers with these JVM gateway's files, lowest precedence first. Their names are `0.yaml`,
/// `1.yaml` and so on.
pub(crate) fn load_with_yaml(mut layers: Layers, texts: &[&str]) -> Result<Loaded, ConfigError> {
    let folder = tempfile::tempdir().expect("a directory");
    let mut paths = Vec::new();
    for (number, text) in texts.iter().enumerate() {
        let path = folder.path().join(format!("{number}.yaml"));
        std::fs::write(&path, text).expect("writable");
        paths.push(path.display().to_string());
    }
    layers.environment.push(("SPRING_CONFIG_LOCATION".to_owned(), paths.join(",")));
    layers.load()
}

fn message(layers: &Layers) -> String {
    layers.load().expect_err("must be refused").to_string()
}

#[test]
fn without_layers_the_defaults_apply() {
    let loaded = Layers::default().load().expect("defaults");
    assert_eq!(loaded.config, Config::defaults());
    assert_eq!(loaded.sources, BTreeMap::new());
}

#[test]
fn a_higher_layer_wins_and_is_named_as_the_source() {
    let mut layers = file("[grpc]\nport = 1\n[rest]\nport = 11\n[monitoring]\nport = 21\n");
    layers.environment = vec![
        ("ZEEBE_GATEWAY_NETWORK_PORT".to_owned(), "2".to_owned()),
        ("BEEGATE_GRPC_PORT".to_owned(), "3".to_owned()),
        ("SERVER_PORT".to_owned(), "12".to_owned()),
    ];
    layers.command_line = vec![("grpc.port".to_owned(), "4".to_owned())];
    let loaded = layers.load().expect("valid");
    assert_eq!(loaded.config.grpc.port, 4);
    assert_eq!(loaded.config.rest.port, 12);
    assert_eq!(loaded.config.monitoring.port, 21);
    assert_eq!(loaded.sources["grpc.port"], Source::CommandLine);
    assert_eq!(loaded.sources["rest.port"].to_string(), "environment variable SERVER_PORT");
    assert_eq!(loaded.sources["monitoring.port"].to_string(), "gate.toml:6");
}

#[test]
fn the_beegate_variable_overrides_the_jvm_variable() {
    let layers = environment(&[("BEEGATE_GRPC_PORT", "3"), ("ZEEBE_GATEWAY_NETWORK_PORT", "2")]);
    assert_eq!(layers.load().expect("valid").config.grpc.port, 3);
}

#[test]
fn errors_name_file_line_and_the_nearest_key() {
    insta::assert_snapshot!(
        message(&file("# c\n[grpc]\nprot = 1\n")),
        @"gate.toml:3: unknown key `grpc.prot`; did you mean `grpc.port`?"
    );
    insta::assert_snapshot!(
        message(&file("[grcp]\nport = 1\n")),
        @"gate.toml:1: unknown key `grcp`; did you mean `grpc`?"
    );
    insta::assert_snapshot!(
        message(&file("[grpc]\nport = \"x\"\n")),
        @"gate.toml:2: `grpc.port` must be an integer, not a string"
    );
    insta::assert_snapshot!(
        message(&file("[grpc]\nport = 70000\n")),
        @"gate.toml:2: `grpc.port` is 70000, but a port is between 0 and 65535"
    );
    insta::assert_snapshot!(
        message(&file("\n[cluster]\nrequest_timeout = \"15 parsecs\"\n")),
        @"gate.toml:3: `cluster.request_timeout` unknown unit `parsecs`; known: ns, us, ms, s, m, h, d"
    );
    insta::assert_snapshot!(
        message(&file("grpc = 1\n")),
        @"gate.toml:1: `grpc` is a table of keys, not a value"
    );
    insta::assert_snapshot!(
        message(&file("[grpc\n")),
        @"gate.toml:1: unclosed table, expected `]`"
    );
}

#[test]
fn a_windows_path_in_double_quotes_gets_a_hint() {
    for path in [r"C:\Users\me", r"C:\data", r"data\"] {
        let error = message(&file(&format!("[broker]\r\ndata = \"{path}\"\r\n")));
        assert!(error.ends_with("; a path with backslashes needs single quotes"), "{error}");
        file(&format!("[broker]\r\ndata = '{path}'\r\n")).load().expect("the hint works");
    }
}

#[test]
fn a_yaml_file_is_sent_to_the_command_that_converts_it() {
    for (name, is_named) in [("gateway.yaml", true), ("gateway.yml", true), ("gate.toml", false)] {
        let file = Some((name.to_owned(), "zeebe:\n  gateway:\n".to_owned()));
        let error = message(&Layers { file, ..Layers::default() });
        assert_eq!(error.contains("must be TOML: `beegate convert FILE`"), is_named, "{error}");
    }
}

#[test]
fn an_entry_with_several_contact_points_is_split_only_if_each_has_a_host_and_a_port() {
    for (list, expected) in [
        ("['a:1,b:2', 'c:3']", vec!["a:1", "b:2", "c:3"]),
        ("['[::1]:1, b:2']", vec!["[::1]:1", "b:2"]),
        ("['a,b:2', 'a:0,b:2', ':1,b:2', ',']", vec!["a,b:2", "a:0,b:2", ":1,b:2", ","]),
    ] {
        let text =
            format!("cluster.initial_contact_points = {list}\nbroker.contact_points = {list}");
        let config = file(&text).load().expect("lists").config;
        assert_eq!(config.cluster.initial_contact_points, expected);
        assert_eq!(config.broker.contact_points, expected);
    }
    let variable = environment(&[("BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS", "['a:1,b:2']")]);
    assert_eq!(
        variable.load().expect("a list").config.cluster.initial_contact_points,
        ["a:1", "b:2"]
    );
}

#[test]
fn unquoted_text_that_begins_like_a_float_gets_a_hint() {
    for line in ["grpc.host = '127.0.0.1'", "cluster.initial_contact_points = ['10.0.0.7:26502']"] {
        let error = message(&file(&line.replace('\'', "")));
        let hint = "; text, such as an IP address, needs quotes";
        assert!(error.ends_with(hint), "{error}");
        file(line).load().expect("the hint works");
    }
}

#[test]
fn environment_errors_name_the_variable() {
    insta::assert_snapshot!(
        message(&environment(&[("ZEEBE_GATEWAY_NETWORK_PORT", "abc")])),
        @"environment variable ZEEBE_GATEWAY_NETWORK_PORT: `grpc.port` must be an integer, not `abc`"
    );
    insta::assert_snapshot!(
        message(&environment(&[("ZEEBE_GATEWAY_CLUSTER_MESSAGECOMPRESSION", "LZ4")])),
        @"environment variable ZEEBE_GATEWAY_CLUSTER_MESSAGECOMPRESSION: `cluster.compression` must be none, gzip or snappy, not `LZ4`"
    );
}

#[test]
fn tls_variables_are_supported() {
    let set = [
        ("ZEEBE_GATEWAY_SECURITY_ENABLED", "true"),
        ("ZEEBE_GATEWAY_SECURITY_CERTIFICATECHAINPATH", "/chain.pem"),
        ("ZEEBE_GATEWAY_SECURITY_PRIVATEKEYPATH", "/key.pem"),
        ("ZEEBE_GATEWAY_CLUSTER_SECURITY_ENABLED", "true"),
        ("SERVER_SSL_CERTIFICATE", "file:/rest.pem"),
        ("SERVER_SSL_CERTIFICATE_PRIVATE_KEY", "/rest-key.pem"),
        ("SERVER_SSL_CLIENT_AUTH", "need"),
    ];
    let config = environment(&set).load().expect("valid").config;
    let grpc = &config.grpc.tls;
    let rest = &config.rest.tls;
    assert!(grpc.enabled && config.cluster.tls.enabled);
    assert_eq!(
        (&*grpc.certificate_chain_file, &*grpc.private_key_file),
        ("/chain.pem", "/key.pem")
    );
    // As in Spring, a certificate enables TLS unless it is explicitly disabled.
    assert!(rest.enabled && !config.monitoring.tls.enabled);
    assert_eq!(rest.certificate_chain_file, "/rest.pem");
    assert_eq!(rest.client_certificates, ClientCertificates::Required);
    for off in ["SERVER_SSL_ENABLED", "BEEGATE_REST_TLS_ENABLED"] {
        let set = [("SERVER_SSL_CERTIFICATE", "/rest.pem"), (off, "false")];
        assert!(!environment(&set).load().expect("valid").config.rest.tls.enabled, "{off}");
    }
    let store = environment(&[("SERVER_SSL_KEYSTORE", "/store.p12"), ("SERVER_SSL_KEYALIAS", "x")]);
    assert!(message(&store).contains("openssl pkcs12 -in STORE"), "{}", message(&store));
}

#[test]
fn harmless_variables_are_accepted() {
    let layers = environment(&[
        ("ZEEBE_GATEWAY_SECURITY_ENABLED", "false"),
        ("ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE", "none"),
        ("ZEEBE_GATEWAY_THREADS_MANAGEMENTTHREADS", "4"),
        ("BEEGATE_GRPC_PORT", "tcp://10.0.0.1:26500"),
        ("BEEGATE_NO_SUCH_KEY", "1"),
    ]);
    let loaded = layers.load().expect("valid");
    let expected = environment(&[("BEEGATE_AUTHENTICATION_MODE", "none")]).load().expect("valid");
    assert_eq!(loaded.config, expected.config);
    assert_eq!(loaded.warnings.len(), 3);
}

#[test]
fn profiles_that_ask_for_authentication_need_it() {
    let guarded = [
        ("SPRING_PROFILES_ACTIVE", "gateway,identity-auth"),
        ("ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE", "identity"),
        ("CAMUNDA_IDENTITY_ISSUERBACKENDURL", "http://keycloak/realm"),
        ("ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_IDENTITY_TYPE", "AUTH0"),
    ];
    let loaded = environment(&guarded).load().expect("valid");
    assert_eq!(loaded.config.authentication.mode, AuthenticationMode::Identity);
    assert_eq!(loaded.config.authentication.issuer_backend_url.expose(), "http://keycloak/realm");
    assert_eq!(
        message(&environment(&guarded[..1])),
        "environment variable SPRING_PROFILES_ACTIVE: `SPRING_PROFILES_ACTIVE` = \
         `gateway,identity-auth` asks for authentication over REST; set \
         `authentication.mode` to identity, or to none to accept everybody"
    );
    let basic = environment(&[("SPRING_PROFILES_ACTIVE", "auth-basic")]);
    assert!(message(&basic).contains("HTTP basic"));
    assert!(environment(&[("SPRING_PROFILES_ACTIVE", "gateway")]).load().is_ok());
}

#[test]
fn combinations_that_cannot_work_are_refused_by_name() {
    let errors = |text: &str| {
        let config = file(text).load().expect("each key is valid").config;
        config.validate().map_or_else(|errors| errors.join("; "), |()| "nothing".to_owned())
    };
    assert_eq!(errors("[rest]\nport = 9600\n"), "`rest.port` and `monitoring.port` are both 9600");
    let elsewhere = "[rest]\nhost = \"127.0.0.2\"\nport = 9601\n";
    assert_eq!(errors(elsewhere), "nothing", "admin has another address");
    assert!(errors("[monitoring]\nmemory_threshold = 1.5\n").contains("memory_threshold"));
    let identity = "[authentication]\nmode = \"identity\"\n";
    assert!(errors(identity).contains("`authentication.issuer_backend_url`"));
    let keys = format!("{identity}jwks_url = \"http://a/keys\"\n");
    assert_eq!(errors(&keys), "nothing");
    assert!(errors(&format!("{keys}audience = \"\"\n")).contains("`authentication.audience`"));
    assert!(errors(&format!("{keys}tenants_claim = \"t\"\n")).contains("tenants_claim"));
    assert!(errors(&format!("{keys}timeout = \"0s\"\n")).contains("`authentication.timeout`"));
    let tenants = "[multi_tenancy]\nenabled = true\n";
    assert!(errors(&format!("{tenants}{keys}")).contains("`authentication.identity_base_url`"));
    let oidc = "[authentication]\nmode = \"oidc\"\n";
    assert!(errors(oidc).contains("`authentication.issuer` is empty"));
    let named = format!("{tenants}{oidc}issuer = \"https://a\"\ntenants_claim = \"t\"\n");
    assert_eq!(errors(&named), "nothing");
}

#[test]
fn lists_durations_and_booleans_accept_the_jvm_notations() {
    let loaded = environment(&[
        ("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS", "a:1, b:2,,"),
        ("ZEEBE_GATEWAY_CLUSTER_REQUESTTIMEOUT", "PT20S"),
        ("ZEEBE_GATEWAY_LONGPOLLING_TIMEOUT", "7000"),
        ("ZEEBE_GATEWAY_NETWORK_MAXMESSAGESIZE", "8MB"),
        ("ZEEBE_GATEWAY_MULTI_TENANCY_ENABLED", "on"),
    ])
    .load()
    .expect("valid");
    assert_eq!(loaded.config.cluster.initial_contact_points, ["a:1", "b:2"]);
    assert_eq!(loaded.config.cluster.request_timeout, Duration::from_secs(20));
    assert_eq!(loaded.config.long_polling.timeout, Duration::from_secs(7));
    assert_eq!(loaded.config.grpc.max_message_size, 8 << 20);
    assert!(loaded.config.multi_tenancy.enabled);
}

#[test]
fn bare_numbers_are_milliseconds_bytes_or_fractions() {
    let text = "drain.delay = 1500\nrest.max_body_size = 5_000_000\ntracing.sampling = 0";
    let config = file(text).load().expect("valid").config;
    assert_eq!(config.drain.delay, Duration::from_millis(1500));
    assert_eq!((config.rest.max_body_size, config.tracing.sampling), (5_000_000, 0.0));
    assert!(message(&file("drain.delay = -1")).contains("`-1` is not a duration"));
    // As a number, this would be 16.
    assert!(message(&file("fleet.secret = 0x10")).contains("must be a string"));
}

#[test]
fn a_list_may_be_written_as_in_the_file() {
    let points = |text: &str| {
        let layers = environment(&[("BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS", text)]);
        layers.load().map(|loaded| loaded.config.cluster.initial_contact_points)
    };
    assert_eq!(points("[\"a:1\", \"b:2\"]").expect("valid"), ["a:1", "b:2"]);
    assert_eq!(points("[fd00::1]:26502, b:2").expect("valid"), ["[fd00::1]:26502", "b:2"]);
    assert!(points("[\"a:1\"").is_err());
    assert!(points("[1]").is_err());
}

#[test]
fn indexed_lists_replace_the_list() {
    let loaded = environment(&[
        ("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS_0", "a:1"),
        ("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS_1", "b:2"),
    ])
    .load()
    .expect("valid");
    assert_eq!(loaded.config.cluster.initial_contact_points, ["a:1", "b:2"]);
}

#[test]
fn every_jvm_name_sets_an_existing_key() {
    let keys = Merge::new().keys;
    for (jvm, key) in names::KEYS {
        assert!(keys.iter().any(|known| known == key), "{jvm} sets the unknown key {key}");
    }
}

/// The comment above a key must explain it and list its JVM variables.
#[test]
fn the_reference_documents_every_key_and_its_variables() {
    let mut table = String::new();
    let mut comment = String::new();
    let mut documented = Vec::new();
    for line in DEFAULTS.lines() {
        if let Some(name) = line.strip_circumfix('[', ']') {
            table = name.to_owned();
        } else if let Some(text) = line.strip_prefix('#') {
            comment.push_str(text);
            comment.push('\n');
            continue;
        } else if let Some((name, _)) = line.split_once(" = ") {
            let key = join(&table, name);
            let last = comment.lines().last().unwrap_or_default();
            let listed = last.strip_prefix(" JVM: ");
            let explained = comment.lines().count() > usize::from(listed.is_some());
            assert!(explained, "{key} has no explanation");
            let listed = listed.into_iter().flat_map(|names| names.split(", "));
            let jvm: Vec<_> = listed.map(names::jvm).collect();
            assert!(jvm.iter().all(|n| *n == Some(JvmName::Key(key_of(&key)))), "{key}: {jvm:?}");
            assert_eq!(jvm.len(), Config::jvm_variables(&key).count(), "{key}");
            documented.push(key);
        }
        comment.clear();
    }
    documented.sort();
    let mut keys = Merge::new().keys;
    keys.sort();
    assert_eq!(documented, keys);
}

fn key_of(key: &str) -> &'static str {
    names::KEYS.iter().map(|(_, k)| *k).find(|k| *k == key).unwrap_or("")
}

#[test]
fn the_printed_configuration_loads_to_the_same() {
    let layers = file("[grpc]\nport = 1\n[cluster]\ninitial_contact_points = [\"a:1\"]\n");
    let loaded = layers.load().expect("valid");
    let again = file(&loaded.to_commented_toml()).load().expect("printed form is valid");
    assert_eq!(again.config, loaded.config);
}

#[test]
fn an_explicit_clock_skew_applies_to_both_ends_of_a_token() {
    for (layers, expected) in [
        (file(""), (0, 60)),
        (file("[authentication]\nclock_skew = '0s'"), (0, 0)),
        (file("[authentication]\nclock_skew = '5s'\nnbf_skew = '9s'"), (5, 9)),
        (environment(&[("CAMUNDA_SECURITY_AUTHENTICATION_OIDC_CLOCKSKEW", "PT2M")]), (120, 120)),
    ] {
        let settings = layers.load().expect("valid").config.authentication;
        assert_eq!((settings.clock_skew.as_secs(), settings.nbf_skew.as_secs()), expected);
    }
}
