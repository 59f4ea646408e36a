//! Both sides among members of the cluster, as JVM members do it (cluster-protocol §1.8).
//!
//! A peer is trusted if its certificate is one of our own chain file, whatever else it says, or was
//! issued by one of them. Its name does not matter: members are addressed by what they advertise.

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

use super::material::{self, Material, Part, Problem};
use super::provider;
use super::server::Own;
use super::watch::{Contents, Files, InForce, Reloading, TlsError};
use beegate_config as config;

/// TLS of a member. Cheap to clone; clones share what is in force.
#[derive(Clone, Debug)]
pub struct ClusterTls {
    reloading: Arc<Reloading<Current>>,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

/// What is in force.
#[derive(Debug)]
struct Current {
    material: Material,
    trusted: RootCertStore,
}

impl ClusterTls {
    /// Reads and checks the files of `[cluster.tls]`, and goes on watching them. `None` when it is not
    /// enabled.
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

    /// For connections that we open; it follows the files.
    #[must_use]
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.client)
    }

    /// For connections that we accept; it follows the files.
    #[must_use]
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }

    /// When the certificate in force ends, in seconds since 1970.
    #[must_use]
    pub fn not_after(&self) -> i64 {
        self.reloading.current().material.not_after
    }

    /// Looks at the files now, not only when it is time.
    pub fn reload(&self) {
        self.reloading.look();
    }
}

impl Current {
    fn new(contents: &Contents, now: UnixTime) -> Result<Self, (Part, Problem)> {
        let material = Material::new(&contents.chain, &contents.key, now)?;
        let trusted = material::anchors(&material.certified.cert).map_err(|e| (Part::Chain, e))?;
        Ok(Self { material, trusted })
    }
}

impl InForce for Current {
    fn material(&self) -> &Material {
        &self.material
    }
}

fn client(current: &Arc<Reloading<Current>>) -> Result<ClientConfig, Error> {
    let mut config = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Peers(Arc::clone(current))))
        .with_no_client_auth();
    // Every connection proves itself to the certificates of now. Names do not matter.
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(config)
}

fn server(current: &Arc<Reloading<Current>>) -> Result<ServerConfig, Error> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(Own(Arc::clone(current))));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// Judges peers by the chain file in force.
#[derive(Debug)]
struct Peers(Arc<Reloading<Current>>);

impl ServerCertVerifier for Peers {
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
