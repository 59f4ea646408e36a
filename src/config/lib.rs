//! beegate's configuration.
//!
//! `defaults.toml` defines and documents every key. `sections` has the types, `sources` merges
//! files, variables and the command line and resolves them, `jvm` translates the JVM gateway's
//! settings, and `validation` checks the result.

mod api_address;
mod base_path;
mod claim_path;
mod config;
mod contact_point;
mod convert;
mod encoding;
mod entry;
mod error;
mod host;
mod id_pattern;
mod implied_mode;
mod jvm;
mod live;
mod outgoing;
mod print;
mod reads_api;
mod reload;
mod secret;
mod sections;
mod sources;
mod url;
mod validation;
mod value;

pub use api_address::ApiAddress;
pub use base_path::BasePath;
pub use beegate_model::CamundaVersion;
pub use claim_path::ClaimPath;
pub use config::{Config, DEFAULTS};
pub use contact_point::ContactPoint;
pub use convert::{Converted, convert};
pub use encoding::decode;
pub use entry::Entry;
pub use error::{ConfigError, Source};
pub use id_pattern::IdPattern;
pub use live::{LiveConfig, ReloadStats, Reloaded};
pub use outgoing::{OutgoingProxies, USE_PROXY};
pub use reads_api::ReadsApi;
pub use reload::Adopted;
pub use secret::{NamedSecret, SecretUrl};
pub use sections::abuse::Abuse;
pub use sections::access::{Access, AccessEffect, AccessRule};
pub use sections::admin::Admin;
pub use sections::authentication::{
    Authentication, AuthenticationMode, CertificateSource, IdentityProvider, ImpliedBy,
    PasswordHash, TenantRule, User,
};
pub use sections::broker::{Broker, BrokerCallers, DevCluster, MappingMode, WhoseBrokers};
pub use sections::cluster::{Cluster, Compression, Membership};
pub use sections::compatibility::Compatibility;
pub use sections::documents::{DocumentStore, Documents};
pub use sections::drain::Drain;
pub use sections::extensions::Extensions;
pub use sections::fleet::{
    Advertised, BrokerRacks, Fleet, OptionalAddress, RackRule, TopologyAddresses,
};
pub use sections::grpc::{Grpc, PingPolicy};
pub use sections::idempotency::Idempotency;
pub use sections::limits::Limits;
pub use sections::logs::{AccessLog, AuditLog, Log, LogFormat, SlowLog};
pub use sections::long_polling::LongPolling;
pub use sections::monitoring::Monitoring;
pub use sections::multi_tenancy::MultiTenancy;
pub use sections::proxies::{ForwardedHeader, Network, Proxies, ProxyProtocol};
pub use sections::quotas::{Quota, QuotaOverride, Quotas};
pub use sections::reload::Reload;
pub use sections::rest::{KeyForm, Keys, RejectUnknownFields, Rest};
pub use sections::threads::Threads;
pub use sections::tls::{ClientCertificates, ClusterTls, ServerTls};
pub use sections::tracing::Tracing;
pub use sections::workers::{Backlog, JobRule, Workers};
pub use sources::layers::{Layers, Preset};
pub use sources::loader::Loader;
pub use sources::ports::bind_error;
pub use sources::project::ProjectRelease;
pub use sources::resolve::Loaded;
pub use url::{HttpUrl, UrlError};
pub use value::duration::parse as parse_duration;
pub use value::lacks_unit;

#[cfg(test)]
mod convert_tests;
#[cfg(test)]
mod manual_tests;
#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod schema_tests;
#[cfg(test)]
mod secret_tests;
#[cfg(test)]
mod shipped_tests;
