//! TLS for the listeners and for connections between members, with certificates that can be
//! replaced at run time.
//!
//! `pem` and `material` parse and validate certificates and keys; `watch` reads the files and
//! reloads them. [`ServerTls`] serves the frontends, [`ClusterTls`] both ends of a connection
//! between members, and [`HttpClient`] requests to servers outside the cluster. [`principal()`] names a
//! client by its certificate. `api`, `net` and `broker` wrap their sockets with these.
//!
//! Invariants: beegate does not start with a certificate that is invalid or does not match its key.
//! Files that become unusable later leave the previous certificate in effect. A reload never
//! affects open connections. Private keys are never logged.

mod cluster;
mod crypto;
mod http_client;
mod material;
mod pem;
mod principal;
mod proxy;
mod refused;
mod server;
mod tcp;
mod trust;
mod watch;

#[cfg(test)]
mod tests;

pub use cluster::ClusterTls;
pub use http_client::HttpClient;
pub use material::Problem;
pub use pem::{PemError, certificates, private_key};
pub use principal::principal;
pub use proxy::{Egress, connect};
pub use refused::{Refused, refused};
pub use server::{HANDSHAKE_TIMEOUT, ServerTls};
pub use tcp::{TcpConnector, tcp_connector};
pub use trust::client;
pub use watch::TlsError;

use beegate_config::Config;

/// Validates all configured files as a start would, without keeping them.
///
/// # Errors
/// Every problem that was found.
pub fn check(config: &Config) -> Result<(), Vec<TlsError>> {
    let mut errors = Vec::new();
    for (table, tls) in config.server_tls() {
        errors.extend(ServerTls::load(table, tls).err());
    }
    errors.extend(ClusterTls::load(&config.cluster.tls).err());
    if !config.rest.reads_from.is_empty() {
        errors.extend(client("rest.reads_ca_file", &config.rest.reads_ca_file).err());
    }
    if errors.is_empty() { Ok(()) } else { Err(errors) }
}
