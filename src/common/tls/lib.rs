//! TLS for the listeners and for connections between members, with certificates that can be
//! replaced at run time.
//!
//! `pem` and `material` parse and validate certificates and keys; `watch` reads the files and
//! reloads them. [`ServerTls`] serves the frontends, [`ClusterTls`] both ends of a connection
//! between members, and [`HttpClient`] requests to servers outside the cluster. [`principal()`] names a
//! client by its certificate. `api`, `net` and `broker` wrap their sockets with these.
//!
//! `trust` says what a file of authorities means. `callers` applies it to clients, `client` to
//! servers and `renewal` to members. [`explain()`] words a refusal.
//!
//! Invariants: beegate does not start with a certificate that is invalid or does not match its key.
//! Files that become unusable later leave the previous certificate in effect. A reload ends an
//! open connection only by withdrawing its client's certificate. Private keys are never logged.

mod callers;
mod client;
mod cluster;
mod crypto;
mod explain;
mod http_client;
mod material;
mod pem;
mod principal;
mod proxy;
mod refused;
mod renewal;
mod server;
mod tcp;
mod trust;
mod user_agent;
mod watch;
mod write_timeout;

#[cfg(test)]
mod tests;

pub use callers::Withdrawal;
pub use client::client;
pub use cluster::ClusterTls;
pub use explain::{Peer, explain, fix_in};
pub use http_client::HttpClient;
pub use material::Problem;
pub use pem::{PemError, certificates, private_key};
pub use principal::principal;
pub use proxy::{Egress, connect};
pub use refused::{Refused, refused};
pub use server::{HANDSHAKE_TIMEOUT, ServerTls};
pub use tcp::{TcpConnector, tcp_connector};
pub use user_agent::USER_AGENT;
pub use watch::TlsError;
pub use write_timeout::WriteTimeout;

use beegate_config::{AuthenticationMode, Config};

/// Validates all configured files as a start would, without keeping them. Returns the warnings.
///
/// # Errors
/// Every problem that was found.
pub fn check(config: &Config) -> Result<Vec<String>, Vec<TlsError>> {
    let mut errors = Vec::new();
    let mut warnings = Vec::new();
    for (table, tls) in config.server_tls() {
        match ServerTls::load(table, tls) {
            Ok(loaded) => warnings.extend(loaded.and_then(|loaded| loaded.warning())),
            Err(error) => errors.push(error),
        }
    }
    errors.extend(ClusterTls::load(&config.cluster.tls).err());
    let Config { rest, authentication, tracing, workers, .. } = config;
    let has_api = !rest.reads_from.is_empty();
    let has_embedded_api = config.brokers().is_embedded() && !config.compatibility.exact;
    let has_provider =
        matches!(authentication.mode, AuthenticationMode::Oidc | AuthenticationMode::Identity);
    let fetches_token = has_api && !workers.backlog.client_id.is_empty();
    for (key, file, is_read) in [
        ("rest.reads_ca_file", &rest.reads_ca_file, has_api || has_embedded_api),
        ("authentication.ca_file", &authentication.ca_file, has_provider || fetches_token),
        ("tracing.otlp_ca_file", &tracing.otlp_ca_file, tracing.uses_tls()),
    ] {
        // A pipe can be read only once, and the start still needs it.
        let is_pipe = std::fs::metadata(file).is_ok_and(|it| !it.is_file() && !it.is_dir());
        if is_read && !file.is_empty() && !is_pipe {
            errors.extend(client(key, file).err());
        }
    }
    if errors.is_empty() { Ok(warnings) } else { Err(errors) }
}
