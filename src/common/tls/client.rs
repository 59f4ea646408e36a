//! Verifies the servers that beegate calls: identity providers, collectors, the cluster's REST API,
//! gateways and members.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

use super::crypto::provider;
use super::material::Part;
use super::pem::Role;
use super::renewal::Renewal;
use super::trust::{Trust, verify_listed};
use super::watch::{Contents, Files, Loaded, Reloading, TlsError};
use beegate_model::event;

const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// Trusts the entries of `ca_file`, which the setting `key` names, and follows its changes. Without
/// a file, it trusts the system's authorities.
///
/// # Errors
/// [`TlsError`] names the setting and the file.
pub fn client(key: &'static str, ca_file: &str) -> Result<ClientConfig, TlsError> {
    let (verifier, resumption) = if ca_file.is_empty() {
        (ServerVerifier::System(system_trust()), Resumption::default())
    } else {
        // A resumed session would outlast the removal of its authority.
        (ServerVerifier::File(watch(key, ca_file)?), Resumption::disabled())
    };
    let mut config = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(|cause| TlsError::Setup { table: key, cause })?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    config.resumption = resumption;
    Ok(config)
}

fn watch(key: &'static str, file: &str) -> Result<Arc<Reloading<Trust>>, TlsError> {
    let files = Files { table: key, paths: [(Part::Servers, file.to_owned())].into() };
    // A pipe can be read only once.
    let interval = if Path::new(file).is_file() { RELOAD_INTERVAL } else { Duration::ZERO };
    Reloading::start(files, interval, |contents: &Contents, _| {
        Trust::read(&contents[&Part::Servers], Role::Server).map_err(|e| (Part::Servers, e))
    })
}

impl Loaded for Trust {}

fn system_trust() -> Trust {
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        event!(Warn, "system_certificates_not_read", cause = quoted(error));
    }
    Trust::new(found.certs)
}

/// Verifies a server against what is trusted at the time of the handshake.
#[derive(Debug)]
pub(super) enum ServerVerifier {
    System(Trust),
    File(Arc<Reloading<Trust>>),
    Members(Arc<Mutex<Renewal>>),
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify = |trust: &Trust| {
            if trust.lists(certificate) {
                verify_listed(certificate, Role::Server, now)?;
            } else {
                trust.verify_issued(certificate, intermediates, now)?;
            }
            verify_server_name(&ParsedCertificate::try_from(certificate)?, name)
        };
        match self {
            Self::System(trust) => verify(trust)?,
            Self::File(file) => verify(&file.current())?,
            Self::Members(renewal) => renewal.lock().verify(certificate, intermediates, now)?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &provider().signature_verification_algorithms;
        rustls::crypto::verify_tls12_signature(message, certificate, signature, algorithms)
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
