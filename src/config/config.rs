//! The root of the configuration tree and its defaults.

use serde::{Deserialize, Serialize};

use crate::sections::abuse::Abuse;
use crate::sections::access::Access;
use crate::sections::admin::Admin;
use crate::sections::authentication::Authentication;
use crate::sections::broker::{Broker, WhoseBrokers};
use crate::sections::cluster::Cluster;
use crate::sections::compatibility::Compatibility;
use crate::sections::documents::{DocumentStore, Documents};
use crate::sections::drain::Drain;
use crate::sections::extensions::Extensions;
use crate::sections::fleet::Fleet;
use crate::sections::grpc::Grpc;
use crate::sections::idempotency::Idempotency;
use crate::sections::limits::Limits;
use crate::sections::logs::{AccessLog, AuditLog, Log, SlowLog};
use crate::sections::long_polling::LongPolling;
use crate::sections::monitoring::Monitoring;
use crate::sections::multi_tenancy::MultiTenancy;
use crate::sections::proxies::Proxies;
use crate::sections::quotas::Quotas;
use crate::sections::reload::Reload;
use crate::sections::rest::Rest;
use crate::sections::threads::Threads;
use crate::sections::tls::ServerTls;
use crate::sections::tracing::Tracing;
use crate::sections::workers::Workers;

/// Every key with its default and its documentation, as TOML. Defaults are defined nowhere else.
pub const DEFAULTS: &str = include_str!("defaults.toml");

/// The resolved configuration. `defaults.toml` documents each key; the fields without one are derived.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Config {
    pub port_offset: i64,
    pub grpc: Grpc,
    pub rest: Rest,
    pub proxies: Proxies,
    pub documents: Documents,
    pub monitoring: Monitoring,
    pub admin: Admin,
    pub cluster: Cluster,
    pub fleet: Fleet,
    pub broker: Broker,
    pub long_polling: LongPolling,
    pub multi_tenancy: MultiTenancy,
    pub authentication: Authentication,
    pub access: Access,
    pub compatibility: Compatibility,
    pub log: Log,
    pub slow_log: SlowLog,
    pub access_log: AccessLog,
    pub audit_log: AuditLog,
    pub extensions: Extensions,
    pub tracing: Tracing,
    pub limits: Limits,
    pub quotas: Quotas,
    pub workers: Workers,
    pub abuse: Abuse,
    pub idempotency: Idempotency,
    pub reload: Reload,
    pub threads: Threads,
    pub drain: Drain,
}

impl Config {
    /// Whose brokers the gateway calls.
    pub fn brokers(&self) -> WhoseBrokers {
        if self.broker.enabled && self.cluster.initial_contact_points.is_empty() {
            return WhoseBrokers::Embedded;
        }
        self.broker.dev_cluster.map_or(WhoseBrokers::Foreign, WhoseBrokers::OfDev)
    }

    /// Whether documents are kept by this gateway, rather than by the cluster or not at all.
    pub fn has_own_documents(&self) -> bool {
        match self.documents.store {
            DocumentStore::Auto if self.has_foreign_api() => false,
            // A cluster's instances would outlive their documents.
            DocumentStore::Auto => self.brokers().are_own() || self.compatibility.exact,
            DocumentStore::InMemory | DocumentStore::File => true,
            DocumentStore::None => false,
        }
    }

    /// Whether `rest.reads_from` names another process.
    pub(crate) fn has_foreign_api(&self) -> bool {
        !self.rest.reads_from.is_empty()
    }

    /// Whether there are no searches, because the data is spread over several embedded brokers.
    pub fn has_several_brokers(&self) -> bool {
        self.brokers().are_own() && self.broker.cluster_size > 1
    }

    /// Whether polls and streams end when their token expires.
    pub fn ends_streams_at_expiry(&self) -> bool {
        self.authentication.end_streams_at_expiry && !self.compatibility.exact
    }

    /// Whether the embedded broker runs and enforces its authorizations.
    pub fn enforces_authorizations(&self) -> bool {
        self.broker.authorizations && self.brokers().is_embedded()
    }

    /// The TLS sections of the listeners, with their names.
    pub fn server_tls(&self) -> [(&'static str, &ServerTls); 4] {
        [
            ("grpc.tls", &self.grpc.tls),
            ("rest.tls", &self.rest.tls),
            ("monitoring.tls", &self.monitoring.tls),
            ("admin.tls", &self.admin.tls),
        ]
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn compiled_in_defaults_are_complete() {
        let config = Config::defaults();
        assert_eq!(config.grpc.port, 26500);
        assert_eq!(config.cluster.membership.probe_timeout, Duration::from_millis(100));
    }
}
