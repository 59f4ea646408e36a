//! TLS of the surfaces and of the cluster's connections: what to show, whom to believe, and both
//! exchanged while connections live.
//!
//! `pem` and `material` turn the text of files into a certificate and key that fit, or say what is
//! wrong with them; `watch` reads the files, and reads them again. [`ServerTls`] is the side of the
//! frontends, [`ClusterTls`] both sides among members, [`client`] that of whoever asks servers outside of
//! the cluster, [`principal()`] who a client is by its certificate. `api`, `net` and `broker` run their
//! sockets through these.
//!
//! Invariants: nothing is served with a certificate and key that do not fit or are not valid at the
//! start; files that cannot be used later leave in force what was; a change never touches a
//! connection that is open; private keys are never logged.

mod cluster;
mod material;
mod pem;
mod principal;
mod refused;
mod server;
mod trust;
mod watch;

#[cfg(test)]
mod tests;

pub use cluster::ClusterTls;
pub use material::Problem;
pub use principal::principal;
pub use refused::{Refused, refused};
pub use server::{HANDSHAKE_TIMEOUT, ServerTls};
pub use trust::client;
pub use watch::TlsError;

use std::sync::{Arc, LazyLock};

use rustls::crypto::CryptoProvider;

use beegate_config::Config;

/// Reads all files that the configuration names and forgets them again: what a start would refuse.
///
/// # Errors
/// All that is wrong.
pub fn check(config: &Config) -> Result<(), Vec<TlsError>> {
    let mut wrong = Vec::new();
    for (table, tls) in config.server_tls() {
        wrong.extend(ServerTls::load(table, tls).err());
    }
    wrong.extend(ClusterTls::load(&config.cluster.tls).err());
    if !config.rest.reads_from.is_empty() {
        wrong.extend(client("rest.reads_ca_file", &config.rest.reads_ca_file).err());
    }
    if wrong.is_empty() { Ok(()) } else { Err(wrong) }
}

/// The one implementation of cryptography in the process.
fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> =
        LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));
    Arc::clone(&PROVIDER)
}
