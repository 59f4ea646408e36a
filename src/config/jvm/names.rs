//! How each option of the JVM gateway is handled (config §1–§3). Names use Spring's relaxed
//! binding: case, `_` and `-` are ignored.

use super::aliases;
use super::spelling::{canonical, matches};

/// The handling of a JVM option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JvmName {
    /// It sets this key.
    Key(&'static str),
    /// It sets one element of this list.
    Item(&'static str),
    /// Ignoring it would be unsafe or would not work, unless it has one of these values.
    Refused {
        /// Values that match beegate's behaviour.
        unless: &'static [&'static str],
        /// Why it cannot be honoured.
        why: &'static str,
    },
    /// It loads Java code into the gateway.
    Extension {
        /// Why it cannot be loaded.
        why: &'static str,
    },
    /// It disables authentication, whatever the method.
    Unprotected,
    /// It activates Spring profiles, which may require authentication over REST (rest-v2 §4).
    Profiles,
    /// It selects configuration files; see `files`.
    Files,
    /// It has no effect here.
    Ignored {
        /// Why.
        why: &'static str,
    },
}

/// JVM names in lower case without separators, and the keys they set.
pub(crate) const KEYS: &[(&str, &str)] = &[
    ("zeebebrokernetworkportoffset", "port_offset"),
    ("zeebegatewaynetworkhost", "grpc.host"),
    ("zeebegatewaynetworkport", "grpc.port"),
    ("zeebegatewaynetworkminkeepaliveinterval", "grpc.min_keep_alive_interval"),
    ("zeebegatewaynetworkmaxmessagesize", "grpc.max_message_size"),
    ("zeebegatewayclustercontactpoint", "cluster.initial_contact_points"),
    ("zeebegatewayclusterinitialcontactpoints", "cluster.initial_contact_points"),
    ("zeebegatewayclusterrequesttimeout", "cluster.request_timeout"),
    ("zeebegatewayclusterclustername", "cluster.name"),
    ("zeebegatewayclustermemberid", "cluster.member_id"),
    ("zeebegatewayclustermessagecompression", "cluster.compression"),
    ("zeebegatewayclusterhost", "cluster.host"),
    ("zeebegatewayclusterport", "cluster.port"),
    ("zeebegatewayclusteradvertisedhost", "cluster.advertised_host"),
    ("zeebegatewayclusteradvertisedport", "cluster.advertised_port"),
    ("zeebegatewayclustermembershipbroadcastupdates", "cluster.membership.broadcast_updates"),
    ("zeebegatewayclustermembershipbroadcastdisputes", "cluster.membership.broadcast_disputes"),
    ("zeebegatewayclustermembershipnotifysuspect", "cluster.membership.notify_suspect"),
    ("zeebegatewayclustermembershipgossipinterval", "cluster.membership.gossip_interval"),
    ("zeebegatewayclustermembershipgossipfanout", "cluster.membership.gossip_fanout"),
    ("zeebegatewayclustermembershipprobeinterval", "cluster.membership.probe_interval"),
    ("zeebegatewayclustermembershipprobetimeout", "cluster.membership.probe_timeout"),
    ("zeebegatewayclustermembershipsuspectprobes", "cluster.membership.suspect_probes"),
    ("zeebegatewayclustermembershipfailuretimeout", "cluster.membership.failure_timeout"),
    ("zeebegatewayclustermembershipsyncinterval", "cluster.membership.sync_interval"),
    ("zeebegatewaylongpollingenabled", "long_polling.enabled"),
    ("zeebegatewaylongpollingtimeout", "long_polling.timeout"),
    ("zeebegatewaylongpollingprobetimeout", "long_polling.probe_timeout"),
    ("zeebegatewaylongpollingminemptyresponses", "long_polling.min_empty_responses"),
    ("zeebegatewaymultitenancyenabled", "multi_tenancy.enabled"),
    ("zeebegatewaysecurityauthenticationmode", "authentication.mode"),
    ("camundaidentitytype", "authentication.provider"),
    ("zeebegatewaysecurityauthenticationidentitytype", "authentication.provider"),
    ("camundaidentityissuer", "authentication.issuer"),
    ("camundaidentityissuerbackendurl", "authentication.issuer_backend_url"),
    (
        "zeebegatewaysecurityauthenticationidentityissuerbackendurl",
        "authentication.issuer_backend_url",
    ),
    ("camundaidentityjwksurl", "authentication.jwks_url"),
    ("camundaidentityaudience", "authentication.audience"),
    ("zeebegatewaysecurityauthenticationidentityaudience", "authentication.audience"),
    ("camundaidentitybaseurl", "authentication.identity_base_url"),
    ("zeebegatewaysecurityauthenticationidentitybaseurl", "authentication.identity_base_url"),
    ("camundasecurityauthenticationoidcusernameclaim", "authentication.username_claim"),
    ("camundasecurityidvalidationpattern", "rest.id_pattern"),
    ("camundasecurityauthenticationoidcclientidclaim", "authentication.client_id_claim"),
    (
        "camundasecurityauthenticationoidcpreferusernameclaim",
        "authentication.prefer_username_claim",
    ),
    ("camundasecurityauthenticationoidcgroupsclaim", "authentication.groups_claim"),
    ("camundasecurityauthenticationoidcclockskew", "authentication.clock_skew"),
    ("serveraddress", "rest.host"),
    ("serverport", "rest.port"),
    ("serverservletcontextpath", "rest.base_path"),
    ("camundarestenabled", "rest.enabled"),
    ("springservletmultipartmaxrequestsize", "rest.max_body_size"),
    ("springservletmultipartmaxfilesize", "documents.max_document_size"),
    ("managementserveraddress", "monitoring.host"),
    ("managementserverport", "monitoring.port"),
    ("managementserverbasepath", "monitoring.base_path"),
    (
        "managementhealthlivenessgatewayclusterawarenessmaxdowntime",
        "monitoring.brokers_max_downtime",
    ),
    (
        "managementhealthlivenessgatewaypartitionleaderawarenessmaxdowntime",
        "monitoring.leaders_max_downtime",
    ),
    ("managementhealthlivenessmemorythreshold", "monitoring.memory_threshold"),
    ("springlifecycletimeoutpershutdownphase", "drain.timeout"),
    ("zeebeloglevel", "log.level"),
    ("zeebelogappender", "log.format"),
    ("zeebegatewaysecurityenabled", "grpc.tls.enabled"),
    ("zeebegatewaysecuritycertificatechainpath", "grpc.tls.certificate_chain_file"),
    ("zeebegatewaysecurityprivatekeypath", "grpc.tls.private_key_file"),
    ("zeebegatewayclustersecurityenabled", "cluster.tls.enabled"),
    ("zeebegatewayclustersecuritycertificatechainpath", "cluster.tls.certificate_chain_file"),
    ("zeebegatewayclustersecurityprivatekeypath", "cluster.tls.private_key_file"),
    ("serversslenabled", "rest.tls.enabled"),
    ("serversslcertificate", "rest.tls.certificate_chain_file"),
    ("serversslcertificateprivatekey", "rest.tls.private_key_file"),
    ("serversslclientauth", "rest.tls.client_certificates"),
    ("serverssltrustcertificate", "rest.tls.client_ca_file"),
    ("managementserversslenabled", "monitoring.tls.enabled"),
    ("managementserversslcertificate", "monitoring.tls.certificate_chain_file"),
    ("managementserversslcertificateprivatekey", "monitoring.tls.private_key_file"),
    ("managementserversslclientauth", "monitoring.tls.client_certificates"),
    ("managementserverssltrustcertificate", "monitoring.tls.client_ca_file"),
];

const ON: &[&str] = &["", "true", "on", "yes", "1"];
const NOTHING: &[&str] = &[""];
const IN_MEMORY: &[&str] = &["", "in-memory", "inmemory"];
const KEY_STORE: &str = "key stores (PKCS#12, JKS) are not supported, only PEM. Convert with openssl \
                         pkcs12 -in STORE -nokeys -out chain.pem, openssl pkcs12 -in STORE -nocerts \
                         -nodes -out key.pem (JKS first with keytool -importkeystore \
                         -deststoretype PKCS12), and configure these files; see docs/concepts/tls.md";

const DOCUMENTS: &str = "beegate has no such store: set rest.reads_from to use the cluster's, or \
                         documents.store for memory, files or none";

/// JVM options, in file notation, that request an unsupported feature: each with its acceptable
/// values and the reason for refusing others.
pub(crate) const REFUSED: &[(&str, &[&str], &str)] = &[
    ("zeebe.gateway.security.keyStore.filePath", NOTHING, KEY_STORE),
    ("zeebe.gateway.cluster.security.keyStore.filePath", NOTHING, KEY_STORE),
    ("server.ssl.key-store", NOTHING, KEY_STORE),
    ("server.ssl.trust-store", NOTHING, KEY_STORE),
    ("server.ssl.bundle", NOTHING, KEY_STORE),
    ("management.server.ssl.key-store", NOTHING, KEY_STORE),
    ("management.server.ssl.trust-store", NOTHING, KEY_STORE),
    ("management.server.ssl.bundle", NOTHING, KEY_STORE),
    ("document.default.store.id", IN_MEMORY, DOCUMENTS),
    ("camunda.document.default-store-id", IN_MEMORY, DOCUMENTS),
    ("zeebe.broker.gateway.enable", ON, "REST is disabled with CAMUNDA_REST_ENABLED=false"),
];

/// JVM options that select configuration files.
pub(crate) const FILES: &[&str] =
    &["spring.config.location", "spring.config.additional-location", "zeebe.standalone.gateway"];

/// JVM options without effect here, each with the reason. A trailing `*` matches any suffix.
pub(crate) const IGNORED: &[(&str, &str)] = &[
    ("zeebe.gateway.enable", "beegate is always a gateway"),
    ("zeebe.gateway.threads.*", "beegate has no JVM threads; see [threads]"),
    ("zeebe.gateway.monitoring.*", "the JVM gateway ignores it too; see [monitoring]"),
    ("zeebe.gateway.cluster.security.authentication.*", "the JVM gateway ignores it too"),
    ("zeebe.gateway.security.keyStore.*", "key stores are not supported; see docs/concepts/tls.md"),
    (
        "zeebe.gateway.cluster.security.keyStore.*",
        "key stores are not supported; see docs/concepts/tls.md",
    ),
    ("server.ssl.*", "beegate supports only the TLS options in docs/concepts/tls.md"),
    ("management.server.ssl.*", "beegate supports only the TLS options in docs/concepts/tls.md"),
    ("zeebe.actor.idle.*", "beegate has no JVM actor scheduler"),
    (
        "zeebe.clock.controlled",
        "the embedded broker's clock is always controllable, the gateway's never",
    ),
    ("zeebe.log.*", "see [log]"),
    ("atomix.log.*", "module levels are set with log.modules"),
    ("logging.level.*", "module levels are set with log.modules"),
    ("camunda.document.store.*", "documents are stored in memory or in files; see [documents]"),
    ("camunda.document.*", "documents are stored in memory or in files; see [documents]"),
    ("document.store.*", "documents are stored in memory or in files; see [documents]"),
    ("document.thread.pool.size", "beegate has no JVM threads"),
    ("camunda.security.authentication.oidc.*", "beegate only verifies tokens"),
    ("camunda.security.*", "the brokers manage users, roles and permissions"),
    ("camunda.api.*", "it configures JVM gateway internals"),
    ("camunda.cluster.*", "it is for brokers"),
    ("camunda.data.*", "it is for brokers"),
    ("camunda.processing.*", "it is for brokers"),
    ("camunda.system.*", "it is for brokers"),
    ("camunda.physical-tenants.*", "it is for brokers"),
    ("zeebe.broker.*", "it is for brokers"),
    ("camunda.identity.client*", "beegate only verifies tokens and needs none of its own"),
    ("camunda.identity.authScopes", "beegate only verifies tokens and needs none of its own"),
    ("camunda.rest.query.*", "beegate has no secondary storage to query"),
    ("camunda.database.*", "beegate has no secondary storage to query"),
    ("camunda.license.key", "beegate needs no licence"),
    ("server.compression.*", "REST responses are not compressed"),
    ("server.shutdown", "running requests always get time to finish"),
    ("server.max-http-request-header-size", "the HTTP library limits request headers"),
    (
        "management.endpoint*",
        "the monitoring endpoints are fixed, except for `monitoring.management`",
    ),
    ("management.health.diskspace.*", "beegate has no disk space check"),
    ("management.health.*", "all health components are always enabled"),
    ("management.sanitize.*", "secrets are always masked"),
    ("java.opts", "beegate needs no JVM; only -Dname=value options are read"),
    ("java.tool.options", "beegate needs no JVM; only -Dname=value options are read"),
    ("jdk.java.options", "beegate needs no JVM; only -Dname=value options are read"),
];

/// Options that load Java code into a JVM gateway, which may implement access control.
pub(crate) const EXTENSIONS: &[(&str, &str)] = &[
    ("zeebe.gateway.interceptors.*", "Java interceptors cannot run in beegate"),
    ("zeebe.gateway.filters.*", "Java servlet filters cannot run in beegate"),
];

/// The handling of an option, or `None` if it is not one of the JVM gateway's.
pub(crate) fn jvm(name: &str) -> Option<JvmName> {
    let canonical = canonical(name);
    let link = ["_SERVICE_HOST", "_SERVICE_PORT", "_TCP_ADDR", "_TCP_PORT", "_TCP_PROTO"];
    if link.iter().any(|part| name.contains(part)) {
        return None;
    }
    // A refused option takes precedence over an alias pattern that also matches it.
    match aliases::standalone(&canonical) {
        Some(standalone) if !is_refused(&canonical) => meaning(name, &standalone),
        _ => meaning(name, &canonical),
    }
}

fn is_refused(canonical: &str) -> bool {
    REFUSED.iter().any(|(jvm, ..)| matches(jvm, canonical))
}

/// Looks up `name` by its canonical spelling, after resolving aliases.
fn meaning(name: &str, canonical: &str) -> Option<JvmName> {
    let known = |wanted: &str| KEYS.iter().find(|(jvm, _)| *jvm == wanted).map(|(_, key)| *key);
    if let Some(key) = known(canonical) {
        return Some(JvmName::Key(key));
    }
    if let Some(key) = known(canonical.trim_end_matches(|c: char| c.is_ascii_digit()))
        && name.contains(['_', '['])
        && ["cluster.initial_contact_points", "authentication.audience"].contains(&key)
    {
        return Some(JvmName::Item(key));
    }
    if canonical == "camundasecurityauthenticationunprotectedapi" {
        return Some(JvmName::Unprotected);
    }
    if canonical == "springprofilesactive" {
        return Some(JvmName::Profiles);
    }
    if FILES.iter().any(|jvm| matches(jvm, canonical)) {
        return Some(JvmName::Files);
    }
    if let Some((_, unless, why)) = REFUSED.iter().find(|(jvm, ..)| matches(jvm, canonical)) {
        return Some(JvmName::Refused { unless, why });
    }
    if let Some((_, why)) = EXTENSIONS.iter().find(|(jvm, _)| matches(jvm, canonical)) {
        return Some(JvmName::Extension { why });
    }
    IGNORED.iter().find(|(jvm, _)| matches(jvm, canonical)).map(|(_, why)| JvmName::Ignored { why })
}

/// Whether the name is in the gateway's namespace, and so probably a mistyped option. Kubernetes
/// service links are excluded.
pub(crate) fn looks_like_ours(name: &str, text: &str) -> bool {
    let link = ["_SERVICE_HOST", "_SERVICE_PORT", "_TCP", "_UDP"];
    canonical(name).starts_with("zeebegateway")
        && !link.iter().any(|part| name.contains(part))
        && !text.contains("://")
}

/// The key that the most similar JVM name sets.
pub(crate) fn nearest_key(name: &str) -> Option<&'static str> {
    let near = beegate_model::text::similar(&canonical(name), KEYS.iter().map(|(jvm, _)| *jvm))?;
    KEYS.iter().find(|(jvm, _)| *jvm == near).map(|(_, key)| *key)
}

/// The variables sorted by name, so that startup errors do not depend on the environment's order.
pub(crate) fn sorted(environment: &[(String, String)]) -> Vec<(&str, &str)> {
    let mut sorted: Vec<_> =
        environment.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    sorted.sort_unstable();
    sorted
}

/// The JVM gateway's names for a key, in canonical spelling.
pub(crate) fn jvm_names_of(key: &str) -> impl Iterator<Item = &'static str> {
    KEYS.iter().filter(move |(_, k)| *k == key).map(|(jvm, _)| *jvm)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spelling_does_not_matter() {
        let port = Some(JvmName::Key("grpc.port"));
        for name in [
            "ZEEBE_GATEWAY_NETWORK_PORT",
            "zeebe_gateway_network_port",
            "ZEEBE_GATEWAY_NETWORK__PORT",
        ] {
            assert_eq!(jvm(name), port, "{name}");
        }
        assert_eq!(
            jvm("ZEEBE_GATEWAY_MULTI_TENANCY_ENABLED"),
            Some(JvmName::Key("multi_tenancy.enabled"))
        );
        assert_eq!(
            jvm("ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS_0"),
            Some(JvmName::Item("cluster.initial_contact_points"))
        );
        assert_eq!(jvm("PATH"), None);
    }
}
