//! Aliases of the standalone gateway's options: the names of 8.8 and later (`camunda.*`), and those
//! of gateways embedded in brokers (`zeebe.broker.gateway.*`).

use super::spelling::{canonical, matches};

/// Each alias and the standalone gateway's name. A `*` stands for the same suffix in both.
pub(crate) const RENAMED: &[(&str, &str)] = &[
    ("zeebe.broker.gateway.*", "zeebe.gateway.*"),
    ("zeebe.broker.cluster.initialContactPoints*", "zeebe.gateway.cluster.initialContactPoints*"),
    ("zeebe.broker.cluster.clusterName", "zeebe.gateway.cluster.clusterName"),
    ("zeebe.broker.cluster.messageCompression", "zeebe.gateway.cluster.messageCompression"),
    ("zeebe.broker.network.security.*", "zeebe.gateway.cluster.security.*"),
    ("camunda.api.grpc.address", "zeebe.gateway.network.host"),
    ("camunda.api.grpc.port", "zeebe.gateway.network.port"),
    ("camunda.api.grpc.min-keep-alive-interval", "zeebe.gateway.network.minKeepAliveInterval"),
    ("camunda.api.grpc.max-message-size", "zeebe.gateway.network.maxMessageSize"),
    ("camunda.api.grpc.ssl.certificate", "zeebe.gateway.security.certificateChainPath"),
    ("camunda.api.grpc.ssl.certificate-private-key", "zeebe.gateway.security.privateKeyPath"),
    ("camunda.api.grpc.ssl.*", "zeebe.gateway.security.*"),
    ("camunda.api.grpc.interceptors*", "zeebe.gateway.interceptors*"),
    ("camunda.api.grpc.management-threads", "zeebe.gateway.threads.managementThreads"),
    ("camunda.api.rest.filters*", "zeebe.gateway.filters*"),
    ("camunda.api.long-polling.*", "zeebe.gateway.longPolling.*"),
    ("camunda.cluster.initial-contact-points*", "zeebe.gateway.cluster.initialContactPoints*"),
    ("camunda.cluster.name", "zeebe.gateway.cluster.clusterName"),
    ("camunda.cluster.gateway-id", "zeebe.gateway.cluster.memberId"),
    ("camunda.cluster.compression-algorithm", "zeebe.gateway.cluster.messageCompression"),
    ("camunda.cluster.membership.*", "zeebe.gateway.cluster.membership.*"),
    ("camunda.cluster.network.host", "zeebe.gateway.cluster.host"),
    ("camunda.cluster.network.advertised-host", "zeebe.gateway.cluster.advertisedHost"),
    ("camunda.cluster.network.internal-api.host", "zeebe.gateway.cluster.host"),
    ("camunda.cluster.network.internal-api.port", "zeebe.gateway.cluster.port"),
    (
        "camunda.cluster.network.internal-api.advertised-host",
        "zeebe.gateway.cluster.advertisedHost",
    ),
    (
        "camunda.cluster.network.internal-api.advertised-port",
        "zeebe.gateway.cluster.advertisedPort",
    ),
    ("camunda.security.authentication.method", "zeebe.gateway.security.authentication.mode"),
    ("camunda.security.authentication.oidc.issuer-uri", "camunda.identity.issuer"),
    ("camunda.security.authentication.oidc.jwk-set-uri", "camunda.identity.jwksUrl"),
    ("camunda.security.authentication.oidc.audiences*", "camunda.identity.audience*"),
    ("camunda.security.multi-tenancy.checks-enabled", "zeebe.gateway.multiTenancy.enabled"),
    (
        "camunda.security.transport-layer-security.cluster.certificate-private-key-path",
        "zeebe.gateway.cluster.security.privateKeyPath",
    ),
    ("camunda.security.transport-layer-security.cluster.*", "zeebe.gateway.cluster.security.*"),
];

/// The standalone gateway's name for an alias, both in canonical spelling.
pub(crate) fn standalone(alias: &str) -> Option<String> {
    let (from, to) = RENAMED.iter().find(|(name, _)| matches(name, alias))?;
    let rest = from.strip_suffix('*').and_then(|start| alias.strip_prefix(&canonical(start)));
    Some(canonical(to.trim_end_matches('*')) + rest.unwrap_or_default())
}
