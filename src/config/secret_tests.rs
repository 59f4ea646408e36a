//! Puts a marked secret into every key, and searches what the configuration prints.
//! `tests/operations/security.rs` searches the outputs and files of a running gateway.

use toml::Value;

use crate::reload::values;
use crate::{Config, Layers, LiveConfig, convert};

const SECRET: &str = "s3cret";

/// The last parts of the keys whose text is no secret, besides those of files and claims. Add a new
/// key here, or to `SECRET_KEYS`.
const PUBLIC: &str = "admin_clients advertised_grpc advertised_host advertised_listener \
    advertised_rest allowed_origins audience base_path broker_racks client_id clients cluster_id \
    contact_points context_variable data directory export_to forward_paths host id_pattern \
    identity_base_url initial_contact_points issuer issuer_backend_url jwks_url level limits \
    may_wait member_id modules name omitted_claims otlp_endpoint paused physical_tenants protected \
    rack_id reads_from resource_attributes scope seed service_name tenants token_url trusted user \
    xds_name";

/// The errors, the warnings, `--print-config` and `/config`; and whether the value was loaded.
fn outputs(key: &str, text: &str) -> (String, bool) {
    let command_line = vec![(key.to_owned(), text.to_owned())];
    let loaded = match (Layers { command_line, ..Layers::default() }).load() {
        Ok(loaded) => loaded,
        Err(error) => return (error.to_string(), false),
    };
    let mut lines = loaded.config.validate_without_lookup().err().unwrap_or_default();
    lines.push(loaded.to_commented_toml());
    lines.push(LiveConfig::new(loaded, None).snapshot().to_string());
    (lines.join("\n"), true)
}

fn text_keys() -> Vec<String> {
    let mut defaults = values(&Config::defaults());
    // Durations and sizes begin with a digit, and have no dot.
    let is_amount = |text: &str| text.starts_with(char::is_numeric) && !text.contains('.');
    defaults.retain(|_, value| match value {
        Value::String(text) => !is_amount(text),
        value => value.is_array(),
    });
    defaults.into_keys().collect()
}

#[test]
fn each_text_is_masked_or_known_to_be_public() {
    for key in text_keys() {
        let name = key.rsplit('.').next().expect("a name");
        let is_listed = PUBLIC.split(' ').any(|public| public == name);
        if is_listed || name.ends_with("file") || name.ends_with("_claim") {
            continue;
        }
        // An error may quote a value that is not among a key's choices.
        let (output, is_loaded) = outputs(&key, SECRET);
        assert!(!is_loaded || !output.contains(SECRET), "{key} is printed");
    }
}

#[test]
fn no_key_shows_the_password_of_a_url() {
    let mut leaking = text_keys();
    // A JSONPath or a claim's name is printed whole, and may be a URL.
    leaking.retain(|key| !key.ends_with("_claim"));
    leaking.retain(|key| outputs(key, &format!("http://ann:{SECRET}@host")).0.contains(SECRET));
    assert_eq!(leaking, Vec::<String>::new());
}

#[test]
fn contact_points_and_webhooks_show_no_secret() {
    for (key, text) in [
        ("cluster.initial_contact_points", "ann:s3cret@zeebe"),
        ("cluster.initial_contact_points", "ann:s3cret@zeebe:26502"),
        ("cluster.initial_contact_points", "https://zeebe/?token=s3cret"),
        ("broker.contact_points", "ann:s3cret@zeebe:26502"),
        ("broker.export_to", "https://zeebe/hooks/s3cret"),
        ("broker.export_to", "htps://zeebe/hooks/s3cret"),
        ("broker.export_to", "opensearch:https://zeebe/s3cret?a"),
        ("broker.export_to", "zeebe/hooks/s3cret"),
    ] {
        let (output, _) = outputs(key, text);
        assert!(!output.contains(SECRET), "{key} = {text}");
    }
}

#[test]
fn convert_shows_no_secret_of_a_setting_that_it_leaves_out() {
    for (name, value) in [
        ("my.api-key", "s3cret"),
        ("my.apiKeys", "s3cret"),
        ("my.credentials.value", "s3cret"),
        ("my.db.pwd", "s3cret"),
        ("my.login", "ann:s3cret"),
        ("my.pin", "s3cret"),
        ("my.hook", "https://hooks.example/services/s3cret"),
        ("my.header", "Bearer s3cret"),
        ("my.api-key", "${KEY:s3cret}"),
        ("camunda.license.key", "${KEY:s3cret}"),
        ("my.datasource.url", "jdbc:sqlserver://db:1433;user=ann;password=s3cret"),
        ("my.datasource.url", "jdbc:oracle:thin:ann/s3cret@db:1521:orders"),
        ("spring.datasource.url", "${URL:jdbc:h2:mem:a;PASSWORD=s3cret}"),
        ("zeebe.gateway.cluster.initialContactPoints", "${POINTS:ann:s3cret@zeebe}"),
    ] {
        let converted = convert("a.yaml", &format!("{name:?}: {value:?}"), &[]).expect("converts");
        let notes = [converted.refused, converted.left_out, converted.without_effect].concat();
        let notes = notes.join("\n");
        assert!(notes.contains(name) && !notes.contains(SECRET), "{name}: {notes}");
    }
}
