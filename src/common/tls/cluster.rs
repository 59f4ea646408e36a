//! TLS between cluster members, compatible with JVM members (cluster-protocol §1.8).
//!
//! A peer is trusted if its certificate is in our own chain file, or was issued by an authority
//! there. Its name is not checked, because members are addressed by what they advertise.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::client::Resumption;
use rustls::pki_types::UnixTime;
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{ClientConfig, ClientConnection, Error, ServerConfig};

use super::client::ServerVerifier;
use super::crypto::provider;
use super::material::{Material, Part};
use super::pem::Role;
use super::renewal::{Renewal, Version};
use super::trust::Trust;
use super::watch::{Contents, Files, Loaded, Reloading, TlsError};
use beegate_config as config;

/// The TLS settings of a member. Cheap to clone; clones share the loaded certificates.
#[derive(Clone, Debug)]
pub struct ClusterTls {
    reloading: Arc<Reloading<Arc<Version>>>,
    renewal: Arc<Mutex<Renewal>>,
    client: Arc<ClientConfig>,
    presents_newest: bool,
}

impl ClusterTls {
    /// Loads the files of `[cluster.tls]` and watches them. Returns `None` if TLS is disabled.
    ///
    /// # Errors
    /// [`TlsError`] names the key and the file.
    pub fn load(tls: &config::ClusterTls) -> Result<Option<Self>, TlsError> {
        if !tls.enabled {
            return Ok(None);
        }
        let table = "cluster.tls";
        let files = Files::pair(table, &tls.certificate_chain_file, &tls.private_key_file);
        let renewal = Arc::new(Mutex::new(Renewal::default()));
        let renewed = Arc::clone(&renewal);
        let build = move |contents: &Contents, now| {
            let chain = &contents[&Part::Chain];
            let material = Material::new(chain, &contents[&Part::Key], now)?;
            let trust = Trust::read(chain, Role::Server).map_err(|e| (Part::Chain, e))?;
            let version = Arc::new(Version { material, trust });
            renewed.lock().add(Arc::clone(&version), now);
            Ok(version)
        };
        let reloading = Reloading::start(files, tls.reload_interval, build)?;
        let client = client(&renewal).map_err(|cause| TlsError::Setup { table, cause })?;
        Ok(Some(Self { reloading, renewal, client: Arc::new(client), presents_newest: false }))
    }

    /// Presents a renewed certificate at once. That suits an embedded broker, because all its peers
    /// reload their files, and a new one has only the renewed certificate.
    pub fn presenting_newest(self) -> Self {
        Self { presents_newest: true, ..self }
    }

    /// The settings for outgoing connections. They reflect reloads.
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.client)
    }

    /// Learns from a finished handshake which certificate the member at `address` accepts.
    pub fn connected(&self, address: String, host: IpAddr, connection: &ClientConnection) {
        if let Some(chain) = connection.peer_certificates() {
            self.renewal.lock().met(address, host.to_canonical(), chain, UnixTime::now());
        }
    }

    /// The settings for a connection from `host`.
    ///
    /// # Errors
    /// rustls rejects them, which does not depend on the files.
    pub fn server_config(&self, host: IpAddr) -> Result<Arc<ServerConfig>, Error> {
        let resolver = CertResolver { tls: self.clone(), host: host.to_canonical() };
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(resolver));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    /// When the certificate that most members get is valid, in seconds since the epoch.
    pub fn validity(&self) -> Range<i64> {
        let newest = self.reloading.current();
        let renewal = self.renewal.lock();
        renewal.version_for(None, UnixTime::now()).unwrap_or(&newest).material.validity()
    }

    /// Likewise, for the certificate that the files hold now.
    pub fn newest_validity(&self) -> Range<i64> {
        self.reloading.current().material.validity()
    }

    /// Likewise, for a certificate that members still use, if it expires before the newest.
    pub fn older_validity(&self) -> Option<Range<i64>> {
        let first = self.renewal.lock().first_to_expire(UnixTime::now())?;
        if first.end < self.newest_validity().end { Some(first) } else { None }
    }

    /// Checks the files for changes immediately.
    pub fn reload(&self) {
        self.reloading.check();
    }
}

impl Loaded for Arc<Version> {
    fn material(&self) -> Option<&Material> {
        Some(&self.material)
    }
}

fn client(renewal: &Arc<Mutex<Renewal>>) -> Result<ClientConfig, Error> {
    let mut config = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(ServerVerifier::Members(Arc::clone(renewal))))
        .with_no_client_auth();
    // Every connection is verified against the current certificates. Names are not checked.
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(config)
}

/// Presents the certificate that the members on a host accept.
#[derive(Debug)]
struct CertResolver {
    tls: ClusterTls,
    host: IpAddr,
}

impl ResolvesServerCert for CertResolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if self.tls.presents_newest {
            return Some(Arc::clone(&self.tls.reloading.current().material.certified));
        }
        self.tls.renewal.lock().certificate_for(self.host, UnixTime::now()).map(Arc::new)
    }
}
