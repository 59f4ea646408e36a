//! The typed configuration tree. `config.toml` at the root of the repository is the manual and,
//! compiled in, the only home of the default values.

mod admin;
mod base_path;
mod callers;
mod check;
mod cli;
mod convert;
mod env_names;
mod error;
mod fleet;
mod guards;
mod hints;
mod in_force;
mod jvm_file;
mod layers;
mod logs;
mod nearest;
mod newer_names;
mod ports;
mod print;
mod proxies;
mod quotas;
mod reads;
mod reload;
mod spelling;
mod spring;
mod text;
mod tls;
mod tracing;
mod value;
mod yaml;

pub use base_path::BasePath;
pub use callers::{CertificateSource, PasswordHash, TenantRule, User};
pub use cli::{
    Arguments, DeployArguments, EventsArguments, GatewayArguments, HealthArguments, JobsArguments,
    PublishArguments, ResolveArguments, StartArguments, StatusArguments, Task,
};
pub use convert::{Converted, convert};
pub use error::{ConfigError, Source};
pub use fleet::{Advertised, BrokerRacks, Fleet, TopologyAddresses};
pub use hints::{hint, of_file as hint_of_file};
pub use in_force::{LiveConfig, ReloadStats, Reloaded};
pub use layers::{Layers, Loaded};
pub use logs::{AccessLog, AuditLog, Log, LogFormat, SlowLog};
pub use ports::not_bound;
pub use quotas::{Quota, Quotas};
pub use reload::Adopted;
pub use text::decode;
pub use tls::{ClientCertificates, ClusterTls, ServerTls};
pub use tracing::Tracing;
pub use yaml::YamlError;

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The commented defaults.
pub const DEFAULTS: &str = include_str!("defaults.toml"); // a link, so that it is in the package

/// Everything that can be configured. `config.toml` documents each key.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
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
    pub compatibility: Compatibility,
    pub log: Log,
    pub slow_log: SlowLog,
    pub access_log: AccessLog,
    pub audit_log: AuditLog,
    pub extensions: Extensions,
    pub tracing: Tracing,
    pub limits: Limits,
    pub quotas: Quotas,
    pub abuse: Abuse,
    pub idempotency: Idempotency,
    pub reload: Reload,
    pub threads: Threads,
    pub drain: Drain,
}

/// `[grpc]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Grpc {
    pub host: String,
    pub port: u16,
    #[serde(with = "value::size")]
    pub max_message_size: usize,
    #[serde(with = "value::duration")]
    pub min_keep_alive_interval: Duration,
    pub ping_policy: PingPolicy,
    #[serde(with = "value::duration")]
    pub max_connection_age: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_age_grace: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_idle: Duration,
    pub proxy_protocol: ProxyProtocol,
    pub compression: bool,
    pub reflection: bool,
    pub tls: ServerTls,
}

/// When a client pings too often.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PingPolicy {
    /// When it floods: over `abuse.pings`.
    Tolerant,
    /// As the JVM gateway: sooner than `min_keep_alive_interval`.
    Strict,
    /// Never.
    Off,
}

/// `[rest]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Rest {
    pub enabled: bool,
    pub host: String,
    pub port: u16,
    pub base_path: BasePath,
    pub allowed_origins: Vec<String>,
    #[serde(with = "value::size")]
    pub max_body_size: usize,
    pub keys: Keys,
    pub reads_from: Vec<String>,
    #[serde(with = "value::duration")]
    pub reads_timeout: Duration,
    pub reads_ca_file: String,
    /// Whether `reads_from` is the embedded broker.
    #[serde(skip)]
    pub reads_embedded: bool,
    #[serde(with = "value::duration")]
    pub max_connection_age: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_age_grace: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_idle: Duration,
    pub proxy_protocol: ProxyProtocol,
    pub tls: ServerTls,
}

/// Whether connections begin with a PROXY protocol header, which names the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProxyProtocol {
    /// They do not.
    Off,
    /// All do, or they are closed.
    Required,
    /// Those of trusted proxies may.
    Accept,
}

/// `[proxies]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Proxies {
    pub trusted: Vec<String>,
    pub header: ForwardedHeader,
}

/// The request header by which proxies name the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ForwardedHeader {
    /// What nearly all proxies write.
    XForwardedFor,
    /// The standard: RFC 7239.
    Forwarded,
}

impl ForwardedHeader {
    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::XForwardedFor => "x-forwarded-for",
            Self::Forwarded => "forwarded",
        }
    }
}

/// How keys stand in answers to clients that do not say it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keys {
    /// As the brokers' own gateway writes them.
    Auto,
    /// As numbers.
    Number,
    /// As strings.
    String,
}

/// How keys of entities stand in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// As numbers: 8.6.
    Number,
    /// As strings of digits: 8.7 and later.
    String,
}

/// `[documents]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Documents {
    pub store: DocumentStore,
    pub directory: String,
    #[serde(with = "value::size")]
    pub max_document_size: usize,
    #[serde(with = "value::size")]
    pub max_total_size: usize,
}

/// Where documents are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DocumentStore {
    /// In memory, until the process ends.
    InMemory,
    /// As files in a directory.
    File,
    /// Nowhere.
    None,
}

/// `[monitoring]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Monitoring {
    pub host: String,
    pub port: u16,
    pub base_path: BasePath,
    pub management: bool,
    #[serde(with = "value::duration")]
    pub brokers_max_downtime: Duration,
    #[serde(with = "value::duration")]
    pub leaders_max_downtime: Duration,
    pub memory_threshold: f64,
    pub created_series: bool,
    pub tls: ServerTls,
}

/// `[admin]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Admin {
    pub enabled: bool,
    pub host: String,
    pub port: u16,
    pub tap_payloads: bool,
    pub token: String,
    pub tls: ServerTls,
}

/// `[cluster]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Cluster {
    pub name: String,
    pub initial_contact_points: Vec<String>,
    pub member_id: String,
    pub host: String,
    pub port: u16,
    pub advertised_host: String,
    pub advertised_port: u16,
    #[serde(with = "value::duration")]
    pub request_timeout: Duration,
    #[serde(with = "value::duration")]
    pub connect_timeout: Duration,
    pub tls: ClusterTls,
    pub membership: Membership,
}

/// `[cluster.membership]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Membership {
    pub broadcast_updates: bool,
    pub broadcast_disputes: bool,
    pub notify_suspect: bool,
    #[serde(with = "value::duration")]
    pub gossip_interval: Duration,
    pub gossip_fanout: usize,
    #[serde(with = "value::duration")]
    pub probe_interval: Duration,
    #[serde(with = "value::duration")]
    pub probe_timeout: Duration,
    pub suspect_probes: usize,
    #[serde(with = "value::duration")]
    pub failure_timeout: Duration,
    #[serde(with = "value::duration")]
    pub sync_interval: Duration,
}

/// `[broker]`: the embedded broker.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Broker {
    pub enabled: bool,
    pub node_id: i32,
    pub partitions: u16,
    pub cluster_size: u16,
    pub contact_points: Vec<String>,
    pub data: String,
    pub finished_instances: u32,
    #[serde(with = "value::size")]
    pub finished_size: usize,
    pub export_to: Vec<String>,
    pub seed: String,
    pub host: String,
    pub command_port: u16,
    pub internal_port: u16,
}

impl Broker {
    /// Whether what happened can be searched: where one broker has everything.
    #[must_use]
    pub const fn is_searched(&self) -> bool {
        self.finished_instances > 0 && self.cluster_size == 1
    }

    /// Whether it notes what happens, for searches, exporters and onlookers.
    #[must_use]
    pub fn keeps_records(&self) -> bool {
        self.is_searched() || !self.export_to.is_empty()
    }
}

/// `[long_polling]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct LongPolling {
    pub enabled: bool,
    #[serde(with = "value::duration")]
    pub timeout: Duration,
    #[serde(with = "value::duration")]
    pub max_timeout: Duration,
    #[serde(with = "value::duration")]
    pub probe_timeout: Duration,
    pub min_empty_responses: u32,
}

/// `[multi_tenancy]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct MultiTenancy {
    pub enabled: bool,
    /// Whether callers whom nobody authenticates may use all tenants.
    #[serde(skip)]
    pub open: bool,
}

/// `[authentication]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Authentication {
    pub mode: AuthenticationMode,
    pub provider: IdentityProvider,
    pub issuer: String,
    pub issuer_backend_url: String,
    pub jwks_url: String,
    pub audience: Vec<String>,
    pub identity_base_url: String,
    pub tenants_claim: String,
    pub username_claim: String,
    pub client_id_claim: String,
    pub groups_claim: String,
    #[serde(with = "value::duration")]
    pub tenants_cache: Duration,
    #[serde(with = "value::duration")]
    pub tenants_outage: Duration,
    #[serde(with = "value::duration")]
    pub keys_refresh: Duration,
    #[serde(with = "value::duration")]
    pub keys_cooldown: Duration,
    #[serde(with = "value::duration")]
    pub clock_skew: Duration,
    #[serde(with = "value::duration")]
    pub timeout: Duration,
    pub ca_file: String,
    pub token_cache: usize,
    pub accept_certificates: bool,
    pub users: Vec<User>,
    #[serde(with = "value::duration")]
    pub password_cache: Duration,
    pub tenant_mapping: Vec<TenantRule>,
    pub end_streams_at_expiry: bool,
}

/// Whether and how callers prove who they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum AuthenticationMode {
    /// Not at all.
    #[serde(alias = "", alias = "NONE")]
    None,
    /// As a JVM gateway with Camunda Identity: the issuer is not checked.
    #[serde(alias = "IDENTITY")]
    Identity,
    /// By OpenID Connect: the issuer is checked.
    #[serde(alias = "OIDC")]
    Oidc,
    /// By name and password of `authentication.users`.
    #[serde(alias = "BASIC")]
    Basic,
    /// By a certificate on connecting, and by nothing else.
    #[serde(alias = "CERTIFICATE")]
    Certificate,
}

/// Kinds of identity providers: how their keys are found (config §3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "they are names of products")]
pub enum IdentityProvider {
    #[serde(alias = "", alias = "KEYCLOAK")]
    Keycloak,
    #[serde(alias = "AUTH0")]
    Auth0,
    #[serde(alias = "MICROSOFT")]
    Microsoft,
    #[serde(alias = "GENERIC")]
    Generic,
}

/// `[compatibility]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Compatibility {
    pub exact: bool,
}

/// `[extensions]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Extensions {
    pub ignore_java: bool,
}

/// `[limits]`: what is over one of them is refused at once.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Limits {
    pub in_flight: usize,
    pub in_flight_per_session: usize,
    pub in_flight_per_partition: usize,
    pub adaptive_concurrency: bool,
    #[serde(with = "value::duration")]
    pub max_queue_time: Duration,
    #[serde(with = "value::size")]
    pub request_bytes: usize,
    pub sessions: usize,
    pub connections: usize,
    pub connections_per_address: usize,
    pub calls_per_connection: usize,
    pub polls_per_job_type: usize,
    pub reads: usize,
    pub job_streams: usize,
    pub pushed_jobs: usize,
    #[serde(with = "value::size")]
    pub pushed_bytes: usize,
    #[serde(with = "value::size")]
    pub frame_size: usize,
    pub members: usize,
}

/// `[idempotency]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Idempotency {
    pub enabled: bool,
    #[serde(with = "value::duration")]
    pub ttl: Duration,
    pub keys: usize,
    #[serde(with = "value::size")]
    pub bytes: usize,
    #[serde(with = "value::duration")]
    pub patience: Duration,
}

/// `[abuse]`: what no client needs. Rates are per second; a rate or time of 0 is no limit.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Abuse {
    #[serde(with = "value::duration")]
    pub header_timeout: Duration,
    #[serde(with = "value::duration")]
    pub body_timeout: Duration,
    pub pings: u32,
    pub settings: u32,
    pub resets: u32,
    pub continuations: u32,
    pub window_updates: u32,
    pub other_frames: u32,
}

/// `[threads]`; 0 lets beegate choose by the number of cores.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Threads {
    pub grpc: usize,
    pub http: usize,
    pub data: usize,
}

/// `[drain]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Drain {
    #[serde(with = "value::duration")]
    pub delay: Duration,
    #[serde(with = "value::duration")]
    pub timeout: Duration,
}

/// `[reload]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "config.toml documents every key")]
pub struct Reload {
    #[serde(with = "value::duration")]
    pub check_every: Duration,
}

impl Config {
    /// The built-in defaults.
    #[must_use]
    pub fn defaults() -> Self {
        let table: toml::Table =
            toml::from_str(DEFAULTS).expect("the compiled-in config.toml is tested");
        // From a table like every other, so that one reader is compiled.
        Self::deserialize(table).expect("the compiled-in config.toml is tested")
    }
}

#[cfg(test)]
mod manual_tests;
#[cfg(test)]
mod shipped_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compiled_in_defaults_are_complete() {
        let config = Config::defaults();
        assert_eq!(config.grpc.port, 26500);
        assert_eq!(config.cluster.membership.probe_timeout, Duration::from_millis(100));
    }
}
