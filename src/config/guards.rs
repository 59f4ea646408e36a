//! What keeps strangers out, and how it gets lost: by an empty variable, or beside a switch that is off.

use super::{AuthenticationMode, ClientCertificates, Config};

/// Keys whose empty value opens something, and what. Templates make empty values of variables that nobody
/// set (`${UNSET}`), so only a file of beegate's own may leave these empty.
pub(super) const OPENS: &[(&str, &str)] = &[
    ("admin.tls.client_certificates", "nobody is asked for a certificate"),
    ("admin.tls.client_crl_file", "revoked certificates are accepted"),
    ("admin.token", "nobody is asked for a token"),
    ("authentication.ca_file", "every authority that the system knows is trusted"),
    ("authentication.mode", "everybody may call"),
    ("fleet.secret", "whoever reaches the cluster port can join the fleet"),
    ("grpc.tls.client_certificates", "nobody is asked for a certificate"),
    ("grpc.tls.client_crl_file", "revoked certificates are accepted"),
    ("monitoring.tls.client_certificates", "nobody is asked for a certificate"),
    ("monitoring.tls.client_crl_file", "revoked certificates are accepted"),
    ("quotas.clients", "clients with a quota of their own have that of all"),
    ("quotas.tenants", "tenants with a quota of their own have that of all"),
    ("rest.reads_ca_file", "every authority that the system knows is trusted"),
    ("rest.tls.client_certificates", "nobody is asked for a certificate"),
    ("rest.tls.client_crl_file", "revoked certificates are accepted"),
];

/// What is open when a key has no value; none for keys that open nothing.
pub(super) fn opened_by(key: &str) -> Option<&'static str> {
    OPENS.iter().find(|(opens, _)| *opens == key).map(|(_, what)| *what)
}

impl Config {
    /// What is to be said of a broker for development that everybody in the network can use.
    #[must_use]
    pub fn open_to_the_network(&self) -> Option<String> {
        let asks = self.authentication.mode != AuthenticationMode::None;
        if asks || !self.embedded_broker() {
            return None;
        }
        let listeners = [
            ("grpc", &self.grpc.host, self.grpc.port, true),
            ("rest", &self.rest.host, self.rest.port, self.rest.enabled),
        ];
        let open = listeners.iter().filter(|(_, host, _, on)| *on && !is_loopback(host));
        let open: Vec<_> = open.map(|(name, _, port, _)| format!("{name}={port}")).collect();
        let hint = "hint=\"others in the network can use this broker without a password: set \
                    grpc.host and rest.host to 127.0.0.1, or authentication.mode\"";
        (!open.is_empty()).then(|| format!("{} {hint}", open.join(" ")))
    }

    pub(super) fn validate_origins(&self, wrong: &mut Vec<String>) {
        let is_origin = |text: &str| {
            let authority = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
            authority.is_some_and(|rest| !rest.is_empty() && !rest.contains(['/', '@', '*', ' ']))
        };
        for origin in self.rest.allowed_origins.iter().filter(|origin| !is_origin(origin)) {
            wrong.push(format!(
                "`rest.allowed_origins` has `{origin}`, which is not an origin like \
                 https://ops.example.com"
            ));
        }
    }

    /// Credentials that nobody is asked for, because the switch beside them is off.
    pub(super) fn idle_credentials(&self) -> Vec<String> {
        let mut idle = Vec::new();
        let settings = &self.authentication;
        let callers = [
            ("users", !settings.users.is_empty()),
            ("issuer", !settings.issuer.is_empty()),
            ("issuer_backend_url", !settings.issuer_backend_url.is_empty()),
            ("jwks_url", !settings.jwks_url.is_empty()),
            ("identity_base_url", !settings.identity_base_url.is_empty()),
            ("accept_certificates", settings.accept_certificates),
            ("tenant_mapping", !settings.tenant_mapping.is_empty()),
        ];
        let set = callers.iter().filter(|(_, set)| *set).map(|(name, _)| *name);
        if settings.mode == AuthenticationMode::None {
            idle.extend(told(
                "authentication",
                set,
                "authentication.mode is none: everybody may call",
            ));
        }
        for (table, tls) in self.server_tls() {
            let asks = tls.client_certificates != ClientCertificates::None;
            let files = [
                ("client_certificates", asks),
                ("client_ca_file", !tls.client_ca_file.is_empty()),
                ("client_crl_file", !tls.client_crl_file.is_empty()),
                ("certificate_chain_file", !tls.certificate_chain_file.is_empty()),
                ("private_key_file", !tls.private_key_file.is_empty()),
            ];
            if !tls.enabled {
                let set = files.iter().filter(|(_, set)| *set).map(|(name, _)| *name);
                idle.extend(told(table, set, &off(table)));
            }
        }
        let tls = &self.cluster.tls;
        if !tls.enabled {
            let files = [
                ("certificate_chain_file", !tls.certificate_chain_file.is_empty()),
                ("private_key_file", !tls.private_key_file.is_empty()),
            ];
            let set = files.iter().filter(|(_, set)| *set).map(|(name, _)| *name);
            idle.extend(told("cluster.tls", set, &off("cluster.tls")));
        }
        idle
    }
}

/// Whether only this machine reaches a listener on this host.
pub(super) fn is_loopback(host: &str) -> bool {
    let ip = host.parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|ip| ip.is_loopback())
}

fn off(table: &str) -> String {
    format!("{table}.enabled is false: nothing is encrypted, and nobody is asked for a certificate")
}

/// One line for all keys of a table.
fn told<'k>(table: &str, set: impl Iterator<Item = &'k str>, because: &str) -> Option<String> {
    let keys: Vec<String> = set.map(|key| format!("{table}.{key}")).collect();
    let has = if keys.len() == 1 { "has" } else { "have" };
    (!keys.is_empty()).then(|| format!("{} {has} no effect, for {because}", keys.join(", ")))
}

#[cfg(test)]
mod tests {
    use toml::Value;

    use super::*;
    use crate::{Layers, reload};

    /// Texts and lists that open nothing when they are empty: the gateway is as closed as before, or does
    /// not start.
    const HARMLESS: &[&str] = &[
        "access_log.file",
        "access_log.format",
        "admin.host",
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
        "authentication.provider",
        "authentication.tenant_mapping",
        "authentication.tenants_claim",
        "authentication.username_claim",
        "authentication.users",
        "broker.contact_points",
        "broker.data",
        "broker.export_to",
        "broker.host",
        "broker.seed",
        "cluster.advertised_host",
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
        "fleet.rack_id",
        "fleet.topology_addresses",
        "fleet.xds_name",
        "grpc.host",
        "grpc.ping_policy",
        "grpc.proxy_protocol",
        "grpc.tls.certificate_chain_file",
        "grpc.tls.client_ca_file",
        "grpc.tls.private_key_file",
        "log.format",
        "log.level",
        "log.modules",
        "monitoring.base_path",
        "monitoring.host",
        "monitoring.tls.certificate_chain_file",
        "monitoring.tls.client_ca_file",
        "monitoring.tls.private_key_file",
        "proxies.header",
        "proxies.trusted",
        "rest.allowed_origins",
        "rest.base_path",
        "rest.host",
        "rest.keys",
        "rest.proxy_protocol",
        "rest.reads_from",
        "rest.tls.certificate_chain_file",
        "rest.tls.client_ca_file",
        "rest.tls.private_key_file",
        "tracing.otlp_endpoint",
        "tracing.otlp_headers",
        "tracing.resource_attributes",
        "tracing.service_name",
    ];

    /// An empty number, duration, size or switch is refused by its type.
    fn has_type_that_refuses_empty(key: &str) -> bool {
        let environment = vec![(Config::variable(key), String::new())];
        Layers { environment, ..Layers::default() }.load().is_err()
    }

    #[test]
    fn of_every_key_it_is_known_whether_its_absence_opens_something() {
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
    fn an_empty_value_never_opens_a_door() {
        let text = "[authentication]\nmode = \"basic\"\n[admin]\ntoken = \"0123456789abcdefgh\"\n";
        let load = |name: &str, value: &str| {
            let file = Some(("gate.toml".to_owned(), text.to_owned()));
            let environment = vec![(name.to_owned(), value.to_owned())];
            Layers { file, environment, ..Layers::default() }.load().map_err(|e| e.to_string())
        };
        assert_eq!(
            load("BEEGATE_ADMIN_TOKEN", "").expect_err("opens"),
            "environment variable BEEGATE_ADMIN_TOKEN: `admin.token` is empty, but gate.toml:4 sets \
             it: without a value nobody is asked for a token. Give it one, or do not set it here"
        );
        let mode = load("ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE", " ").expect_err("opens");
        assert!(
            mode.contains("AUTHENTICATION_MODE: `authentication.mode` is empty, but gate.toml:2")
        );
        for (key, what) in OPENS {
            let error = load(&Config::variable(key), "").expect_err(key);
            assert!(error.contains(&Config::variable(key)) && error.contains(what), "{error}");
        }
        let none = load("BEEGATE_AUTHENTICATION_MODE", "none").expect("said in so many words");
        assert_eq!(none.config.authentication.mode, AuthenticationMode::None);
        let command_line = vec![("admin.token".to_owned(), String::new())];
        let error = Layers { command_line, ..Layers::default() }.load().expect_err("opens");
        assert!(error.to_string().starts_with("--set: `admin.token` is empty"), "{error}");
    }

    #[test]
    fn a_broker_for_development_that_others_reach_says_so() {
        let mut config = Config::defaults();
        let told = config.open_to_the_network().expect("by default");
        assert!(told.starts_with("grpc=26500 rest=8080 hint=\"") && !told.contains('\n'), "{told}");
        config.rest.host = "127.0.0.1".to_owned();
        assert!(config.open_to_the_network().expect("gRPC").starts_with("grpc=26500 hint"));
        config.grpc.host = "localhost".to_owned();
        assert_eq!(config.open_to_the_network(), None);
        config.grpc.host = "0.0.0.0".to_owned();
        config.authentication.mode = AuthenticationMode::Basic;
        assert_eq!(config.open_to_the_network(), None);
    }

    #[test]
    fn origins_are_schemes_and_hosts() {
        let mut config = Config::defaults();
        config.rest.allowed_origins = vec!["https://a.example:8443".to_owned()];
        assert_eq!(config.validate(), Ok(()));
        for wrong in ["*", "a.example", "https://a.example/", "https://", "https://*.example"] {
            config.rest.allowed_origins = vec![wrong.to_owned()];
            assert!(config.validate().expect_err(wrong)[0].contains(wrong));
        }
    }

    #[test]
    fn credentials_that_nobody_is_asked_for_are_told() {
        let told = |text: &str| {
            let file = Some(("gate.toml".to_owned(), text.to_owned()));
            Layers { file, ..Layers::default() }.load().expect("valid").warnings.join("\n")
        };
        assert_eq!(
            told(
                "[authentication]\nissuer = \"https://idp.example\"\naccept_certificates = true\n"
            ),
            "authentication.issuer, authentication.accept_certificates have no effect, for \
             authentication.mode is none: everybody may call"
        );
        assert_eq!(
            told(
                "[rest.tls]\nclient_certificates = \"required\"\n[cluster.tls]\nprivate_key_file = \"k\"\n"
            ),
            "rest.tls.client_certificates has no effect, for rest.tls.enabled is false: nothing is \
             encrypted, and nobody is asked for a certificate\n\
             cluster.tls.private_key_file has no effect, for cluster.tls.enabled is false: nothing is \
             encrypted, and nobody is asked for a certificate"
        );
        assert_eq!(
            told("[authentication]\nmode = \"oidc\"\nissuer = \"https://idp.example\"\n"),
            ""
        );
    }
}
