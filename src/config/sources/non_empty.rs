//! Keys that must not be overridden with an empty value, because that would disable a protection.

/// Keys whose empty value disables a protection, each with the consequence. Templates expand unset
/// variables (`${UNSET}`) to empty strings, so only beegate's own file may leave these empty.
pub(crate) const OPENS: &[(&str, &str)] = &[
    ("access.rules", "no access rule applies"),
    ("admin.tls.client_certificates", "no client certificate is required"),
    ("admin.tls.client_crl_file", "revoked certificates are accepted"),
    ("admin.token", "no token is required"),
    ("authentication.ca_file", "all of the system's CAs are trusted"),
    ("authentication.mode", "the mode of a file no longer applies"),
    ("broker.admin_users", "anyone can create the first administrator"),
    ("fleet.secret", "anyone who reaches the cluster port can join the fleet"),
    ("grpc.host", "it may listen on every interface"),
    ("grpc.tls.client_certificates", "no client certificate is required"),
    ("grpc.tls.client_crl_file", "revoked certificates are accepted"),
    ("monitoring.host", "it may listen on every interface"),
    ("monitoring.tls.client_certificates", "no client certificate is required"),
    ("monitoring.tls.client_crl_file", "revoked certificates are accepted"),
    ("quotas.clients", "all clients get the default quota"),
    ("quotas.tenants", "all tenants get the default quota"),
    ("rest.host", "it may listen on every interface"),
    ("rest.reads_ca_file", "all of the system's CAs are trusted"),
    ("rest.tls.client_certificates", "no client certificate is required"),
    ("rest.tls.client_crl_file", "revoked certificates are accepted"),
    ("tracing.otlp_ca_file", "all of the system's CAs are trusted"),
];

/// The consequence of leaving a key empty; `None` if that is harmless.
pub(crate) fn opened_by(key: &str) -> Option<&'static str> {
    OPENS.iter().find(|(opens, _)| *opens == key).map(|(_, what)| *what)
}

#[cfg(test)]
mod tests {
    use toml::Value;

    use super::*;
    use crate::{AuthenticationMode, Config, Layers, reload};

    /// Strings and lists that are safe to leave empty: the gateway stays protected or does not
    /// start.
    const HARMLESS: &[&str] = &[
        "access_log.file",
        "access_log.format",
        "admin.host",
        "admin.read_token",
        "admin.tls.certificate_chain_file",
        "admin.tls.client_ca_file",
        "admin.tls.private_key_file",
        "audit_log.file",
        "audit_log.format",
        "authentication.audience",
        "authentication.client_id_claim",
        "authentication.groups_claim",
        "authentication.identity_base_url",
        "authentication.issuer",
        "authentication.issuer_backend_url",
        "authentication.jwks_url",
        "authentication.omitted_claims",
        "authentication.physical_tenants",
        "authentication.provider",
        "authentication.tenant_mapping",
        "authentication.tenants_claim",
        "authentication.username_claim",
        "authentication.users",
        "broker.admin_clients",
        "broker.camunda_version",
        "broker.contact_points",
        "broker.data",
        "broker.export_to",
        "broker.host",
        "broker.secrets",
        "broker.seed",
        "cluster.advertised_host",
        "cluster.compression",
        "cluster.host",
        "cluster.initial_contact_points",
        "cluster.member_id",
        "cluster.name",
        "cluster.tls.certificate_chain_file",
        "cluster.tls.private_key_file",
        "documents.directory",
        "documents.store",
        "fleet.advertised_grpc",
        "fleet.advertised_listener",
        "fleet.advertised_rest",
        "fleet.broker_racks",
        "fleet.cluster_id",
        "fleet.member_id",
        "fleet.previous_secret",
        "fleet.rack_id",
        "fleet.topology_addresses",
        "fleet.xds_name",
        "grpc.ping_policy",
        "grpc.proxy_protocol",
        "grpc.tls.certificate_chain_file",
        "grpc.tls.client_ca_file",
        "grpc.tls.private_key_file",
        "log.format",
        "log.level",
        "log.modules",
        "monitoring.base_path",
        "monitoring.tls.certificate_chain_file",
        "monitoring.tls.client_ca_file",
        "monitoring.tls.private_key_file",
        "proxies.header",
        "proxies.trusted",
        "rest.allowed_origins",
        "rest.base_path",
        "rest.forward_paths",
        "rest.id_pattern",
        "rest.keys",
        "rest.proxy_protocol",
        "rest.reads_from",
        "rest.tls.certificate_chain_file",
        "rest.tls.client_ca_file",
        "rest.tls.private_key_file",
        "tracing.context_variable",
        "tracing.otlp_endpoint",
        "tracing.otlp_headers",
        "tracing.resource_attributes",
        "tracing.service_name",
        "workers.backlog.audience",
        "workers.backlog.client_id",
        "workers.backlog.client_secret",
        "workers.backlog.password",
        "workers.backlog.scope",
        "workers.backlog.token_url",
        "workers.backlog.user",
        "workers.limits",
        "workers.may_wait",
        "workers.paused",
        "workers.protected",
    ];

    /// Whether the key's type (number, duration, size or boolean) already rejects an empty value.
    fn has_type_that_refuses_empty(key: &str) -> bool {
        let environment = vec![(Config::variable(key), String::new())];
        Layers { environment, ..Layers::default() }.load().is_err()
    }

    #[test]
    fn every_key_that_may_be_empty_is_classified() {
        for (key, value) in reload::values(&Config::defaults()) {
            let text = matches!(value, Value::String(_) | Value::Array(_));
            let known = opened_by(&key).is_some() || HARMLESS.contains(&key.as_str());
            assert!(
                known || has_type_that_refuses_empty(&key),
                "{key} may be empty (text: {text}): name it in OPENS if something is open then, else in \
                 HARMLESS"
            );
        }
    }

    #[test]
    fn an_empty_value_never_disables_a_protection() {
        let text = "[authentication]\nmode = \"basic\"\n[admin]\ntoken = \"0123456789abcdefgh\"\n";
        let load = |name: &str, value: &str| {
            let file = Some(("gate.toml".to_owned(), text.to_owned()));
            let environment = vec![(name.to_owned(), value.to_owned())];
            Layers { file, environment, ..Layers::default() }.load().map_err(|e| e.to_string())
        };
        assert_eq!(
            load("BEEGATE_ADMIN_TOKEN", "").expect_err("opens"),
            "environment variable BEEGATE_ADMIN_TOKEN: `admin.token` is empty, but gate.toml:4 sets \
             it: without a value no token is required. Set a value, or remove this override"
        );
        let jvm = "ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE";
        let mode = load(jvm, " ").expect("outranked").config.authentication.mode;
        assert_eq!(mode, AuthenticationMode::Basic);
        let environment = vec![(jvm.to_owned(), " ".to_owned())];
        let error = Layers { environment, ..Layers::default() }.load().expect_err("opens");
        assert!(error.to_string().contains("_MODE: `authentication.mode` is empty"), "{error}");
        for (key, what) in OPENS {
            let error = load(&Config::variable(key), "").expect_err(key);
            assert!(error.contains(&Config::variable(key)) && error.contains(what), "{error}");
        }
        let none = load("BEEGATE_AUTHENTICATION_MODE", "none").expect("explicit");
        assert_eq!(none.config.authentication.mode, AuthenticationMode::None);
        let command_line = vec![("admin.token".to_owned(), String::new())];
        let error = Layers { command_line, ..Layers::default() }.load().expect_err("opens");
        assert!(error.to_string().starts_with("--set: `admin.token` is empty"), "{error}");
    }
}
