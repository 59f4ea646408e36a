//! TLS between cluster members, compatible with JVM members (cluster-protocol §1.8).
//!
//! A peer is trusted if its certificate is in our own chain file, or was issued by one that is. Its
//! name is not checked, because members are addressed by what they advertise.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, ParsedCertificate};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, ServerConfig,
    SignatureScheme,
};

use super::crypto::provider;
use super::material::{self, Material, Part, Problem};
use super::server::CertResolver;
use super::watch::{Contents, Files, Loaded, Reloading, TlsError};
use beegate_config as config;

/// The TLS settings of a member. Cheap to clone; clones share the loaded certificates.
#[derive(Clone, Debug)]
pub struct ClusterTls {
    reloading: Arc<Reloading<Current>>,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

/// The certificates in effect.
#[derive(Debug)]
struct Current {
    material: Material,
    trusted: RootCertStore,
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
        let files = Files {
            table,
            chain: tls.certificate_chain_file.clone(),
            key: tls.private_key_file.clone(),
            authorities: None,
            lists: None,
        };
        let reloading = Reloading::start(files, tls.reload_interval, Current::new)?;
        let setup = |cause| TlsError::Setup { table, cause };
        Ok(Some(Self {
            client: Arc::new(client(&reloading).map_err(setup)?),
            server: Arc::new(server(&reloading).map_err(setup)?),
            reloading,
        }))
    }

    /// The settings for outgoing connections. They reflect reloads.
    #[must_use]
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.client)
    }

    /// The settings for incoming connections. They reflect reloads.
    #[must_use]
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }

    /// When the current certificate is valid, in seconds since the epoch.
    #[must_use]
    pub fn validity(&self) -> std::ops::Range<i64> {
        let current = self.reloading.current();
        current.material.not_before..current.material.not_after
    }

    /// Checks the files for changes immediately.
    pub fn reload(&self) {
        self.reloading.check();
    }
}

impl Current {
    fn new(contents: &Contents, now: UnixTime) -> Result<Self, (Part, Problem)> {
        let material = Material::new(&contents.chain, &contents.key, now)?;
        let trusted = material::anchors(&material.certified.cert).map_err(|e| (Part::Chain, e))?;
        Ok(Self { material, trusted })
    }
}

impl Loaded for Current {
    fn material(&self) -> &Material {
        &self.material
    }
}

fn client(current: &Arc<Reloading<Current>>) -> Result<ClientConfig, Error> {
    let mut config = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(PeerVerifier(Arc::clone(current))))
        .with_no_client_auth();
    // Every connection is verified against the current certificates. Names are not checked.
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(config)
}

fn server(current: &Arc<Reloading<Current>>) -> Result<ServerConfig, Error> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(CertResolver(Arc::clone(current))));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// Verifies peers against the current chain file.
#[derive(Debug)]
struct PeerVerifier(Arc<Reloading<Current>>);

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let current = self.0.current();
        if current.material.certified.cert.contains(end_entity) {
            return Ok(ServerCertVerified::assertion());
        }
        verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(end_entity)?,
            &current.trusted,
            intermediates,
            now,
            provider().signature_verification_algorithms.all,
        )?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // TLS 1.2 is not offered.
        Err(Error::InvalidCertificate(CertificateError::BadSignature))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &provider().signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}
