//! The JVM gateway's options that restrict access in a way that beegate cannot apply by itself.
//!
//! Each namespace of security, TLS and exposed endpoints ends in a catch-all that refuses, so that an
//! option of a later release is never dropped. `names` lists the harmless ones.

/// Why an option is refused. `sources::refusals` says when each rule is satisfied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// A certificate and key for this table of keys.
    KeyStore(&'static str),
    /// The authorities of client certificates for this table.
    TrustStore(&'static str),
    /// Any other TLS option for this table.
    Tls(&'static str),
    JvmTrustStore,
    Endpoints,
    Permissions,
    Providers,
    Callers,
    Documents,
    Rest,
    /// Java code that may implement access control.
    Extension,
    Unknown,
}

const EMPTY: &[&str] = &[""];
const ON: &[&str] = &["", "true", "on", "yes", "1"];
const OFF: &[&str] = &["false", "off", "no", "0"];
const EXPOSED: &[&str] = &["*", "true", "unrestricted"];
const IN_MEMORY: &[&str] = &["", "in-memory", "inmemory"];
/// beegate offers TLS 1.2 and 1.3, so it is no weaker than a listener that allows 1.2.
const TLS_1_2: &[&str] = &["", "TLS", "TLSv1.2"];

/// Each option, the values that restrict nothing, and its rule. The first match applies.
pub(crate) const REFUSED: &[(&str, &[&str], Rule)] = &[
    ("zeebe.gateway.security.keyStore.filePath", EMPTY, Rule::KeyStore("grpc.tls")),
    ("zeebe.gateway.cluster.security.keyStore.filePath", EMPTY, Rule::KeyStore("cluster.tls")),
    ("server.ssl.key-store", EMPTY, Rule::KeyStore("rest.tls")),
    ("server.ssl.bundle", EMPTY, Rule::KeyStore("rest.tls")),
    ("server.ssl.trust-store", EMPTY, Rule::TrustStore("rest.tls")),
    ("server.ssl.enabled-protocols", TLS_1_2, Rule::Tls("rest.tls")),
    ("server.ssl.protocol", TLS_1_2, Rule::Tls("rest.tls")),
    ("server.ssl.*", EMPTY, Rule::Tls("rest.tls")),
    ("management.server.ssl.key-store", EMPTY, Rule::KeyStore("monitoring.tls")),
    ("management.server.ssl.bundle", EMPTY, Rule::KeyStore("monitoring.tls")),
    ("management.server.ssl.trust-store", EMPTY, Rule::TrustStore("monitoring.tls")),
    ("management.server.ssl.enabled-protocols", TLS_1_2, Rule::Tls("monitoring.tls")),
    ("management.server.ssl.protocol", TLS_1_2, Rule::Tls("monitoring.tls")),
    ("management.server.ssl.*", EMPTY, Rule::Tls("monitoring.tls")),
    ("javax.net.ssl.trustStore", EMPTY, Rule::JvmTrustStore),
    ("management.endpoints.web.exposure.exclude", EMPTY, Rule::Endpoints),
    ("management.endpoint*", EXPOSED, Rule::Endpoints),
    ("camunda.security.authorizations.enabled", OFF, Rule::Permissions),
    ("camunda.security.authentication.providers.*", EMPTY, Rule::Providers),
    ("camunda.security.authentication.oidc.additional-jwk-set-uris*", EMPTY, Rule::Providers),
    ("camunda.physical-tenants.*", EMPTY, Rule::Providers),
    ("camunda.security.multi-tenancy.api-enabled", &["true", "on", "yes", "1"], Rule::Callers),
    ("camunda.security.*", EMPTY, Rule::Callers),
    ("zeebe.gateway.security.*", EMPTY, Rule::Unknown),
    ("zeebe.gateway.cluster.security.*", EMPTY, Rule::Unknown),
    ("zeebe.gateway.multiTenancy.*", EMPTY, Rule::Unknown),
    ("zeebe.gateway.interceptors.*", &[], Rule::Extension),
    ("zeebe.gateway.filters.*", &[], Rule::Extension),
    ("document.default.store.id", IN_MEMORY, Rule::Documents),
    ("camunda.document.default-store-id", IN_MEMORY, Rule::Documents),
    ("zeebe.broker.gateway.enable", ON, Rule::Rest),
    // The mode `broker` turns the gateway off, like the option above.
    ("camunda.mode", &["", "gateway", "all-in-one"], Rule::Rest),
];

/// Whether a value, or an element of a list, is one of those that restrict nothing.
pub(crate) fn is_harmless(text: &str, unless: &[&str]) -> bool {
    let mut items = text.split(',').map(str::trim).filter(|item| !item.is_empty()).peekable();
    match items.peek() {
        None => unless.contains(&""),
        Some(_) => items.any(|item| unless.iter().any(|ok| ok.eq_ignore_ascii_case(item))),
    }
}

impl Rule {
    /// Why the option has no effect.
    pub(crate) fn why(self) -> &'static str {
        match self {
            Self::KeyStore(_) | Self::TrustStore(_) | Self::JvmTrustStore => {
                "beegate reads PEM files, not key stores (PKCS#12, JKS)"
            }
            Self::Tls(_) => "beegate supports only the TLS options in docs/concepts/tls.md",
            Self::Endpoints => "the monitoring endpoints cannot be turned off one by one",
            Self::Permissions => {
                "beegate's document store or embedded broker would check no permissions"
            }
            Self::Providers | Self::Callers => "only the cluster can apply it",
            Self::Documents => "beegate has no such store",
            Self::Rest => "beegate is always a gateway",
            Self::Extension => "Java interceptors and filters cannot run in beegate",
            Self::Unknown => "beegate does not know this security setting",
        }
    }

    /// What lets the gateway start.
    pub(crate) fn advice(self) -> String {
        match self {
            Self::KeyStore(table) => format!(
                "convert it with openssl pkcs12 -in STORE -nokeys -out chain.pem and openssl pkcs12 \
                 -in STORE -nocerts -nodes -out key.pem (JKS first with keytool -importkeystore \
                 -deststoretype PKCS12), and set `{table}.enabled`, \
                 `{table}.certificate_chain_file` and `{table}.private_key_file`"
            ),
            Self::TrustStore(table) => format!("set `{table}.client_ca_file`"),
            Self::Tls(table) => {
                format!("remove it, or let a proxy end TLS and set `{table}.enabled` to false")
            }
            Self::JvmTrustStore => {
                "set `authentication.ca_file` to the identity provider's authorities".into()
            }
            Self::Endpoints => {
                "set `monitoring.management` to false, and use the admin port".into()
            }
            Self::Permissions => "set `rest.reads_from`, which implies the mode `cluster`, with \
                                  `documents.store` auto, or set `documents.store` to none; for the \
                                  embedded broker, set `broker.authorizations`"
                .into(),
            Self::Providers => "set `rest.reads_from`, which implies the mode `cluster`, or choose \
                                an `authentication.mode`"
                .into(),
            Self::Callers => {
                "set `rest.reads_from` with `authentication.mode` cluster, or remove it".into()
            }
            Self::Documents => "set `rest.reads_from` to use the cluster's, which implies the mode \
                                `cluster`, or set `documents.store` to in-memory, file or none"
                .into(),
            Self::Rest => "set `rest.enabled` to say whether it serves REST".into(),
            Self::Extension => "they may implement access control, so replace them as in \
                                docs/guides/replace-gateway.md, and set `extensions.ignore_java` to \
                                true"
                .into(),
            Self::Unknown => "correct or remove it".into(),
        }
    }
}
