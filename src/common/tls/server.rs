//! TLS for a frontend: its certificate, and the verification of client certificates.

use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{
    ClientHello, NoServerSessionStorage, ResolvesServerCert, ServerConfig,
    ServerSessionMemoryCache, StoresServerSessions,
};
use rustls::sign::CertifiedKey;
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::callers::{Callers, Withdrawal};
use super::crypto::provider;
use super::material::{Material, Part, Problem};
use super::watch::{Contents, Files, Reloading, TlsError};
use beegate_config::{self as config, ClientCertificates};
use beegate_model::event;

/// How long a client may take for its handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Capacity of the session cache, which is used only without client certificates. A handshake of
/// TLS 1.3 takes two entries.
const SESSIONS: usize = 1024;

/// The TLS settings of one frontend. Cheap to clone; clones share the loaded certificates.
#[derive(Clone, Debug)]
pub struct ServerTls {
    reloading: Arc<Reloading<Current>>,
    clients: ClientCertificates,
}

/// The certificates in effect.
#[derive(Debug)]
pub(super) struct Current {
    material: Material,
    /// What is wrong with the chain's intermediate.
    warning: Option<String>,
    callers: Option<Callers>,
    /// Dropped with the certificate, so that no session resumes under an old one.
    sessions: Arc<dyn StoresServerSessions>,
}

impl ServerTls {
    /// Loads the files of a configuration table and watches them. Returns `None` if TLS is
    /// disabled.
    ///
    /// # Errors
    /// [`TlsError`] names the key and the file.
    pub fn load(table: &'static str, tls: &config::ServerTls) -> Result<Option<Self>, TlsError> {
        if !tls.enabled {
            return Ok(None);
        }
        let clients = tls.client_certificates;
        let mut files = Files::pair(table, &tls.certificate_chain_file, &tls.private_key_file);
        if clients != ClientCertificates::None {
            files.paths.insert(Part::Authorities, tls.client_ca_file.clone());
            if !tls.client_crl_file.is_empty() {
                files.paths.insert(Part::Lists, tls.client_crl_file.clone());
            }
        }
        let reloading = Reloading::start(files, tls.reload_interval, Current::new)?;
        Ok(Some(Self { reloading, clients }))
    }

    /// The server settings, which reflect reloads. `alpn` lists protocols in order of preference.
    ///
    /// # Errors
    /// [`TlsError::Setup`], which does not depend on the files.
    pub fn server_config(&self, alpn: &[&[u8]]) -> Result<ServerConfig, TlsError> {
        let builder = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|cause| TlsError::Setup { table: self.reloading.table(), cause })?;
        let current = || Arc::clone(&self.reloading);
        let builder = match self.clients {
            ClientCertificates::None => builder.with_no_client_auth(),
            policy => builder.with_client_cert_verifier(Arc::new(ClientVerifier {
                current: current(),
                required: policy == ClientCertificates::Required,
            })),
        };
        let mut config = builder.with_cert_resolver(Arc::new(CertResolver(current())));
        config.session_storage = Arc::new(Sessions(current()));
        config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
        if self.clients != ClientCertificates::None {
            // No resumption: every connection is verified against the current authorities.
            config.send_tls13_tickets = 0;
        }
        Ok(config)
    }

    /// Resolves when a reload withdraws the chain that a client has just presented in its handshake.
    /// A revocation counts at once. A missing authority counts when the files have settled, because
    /// a file that is being written lacks some.
    pub fn withdrawal(
        &self,
        chain: Vec<CertificateDer<'static>>,
    ) -> impl Future<Output = Withdrawal> + Send + use<> {
        let admitted_at = UnixTime::now();
        let mut reloads = self.reloading.reloads();
        // The handshake may have used the files from before that reload.
        if reloads.borrow().as_ref().is_some_and(|it| it.at.elapsed() <= HANDSHAKE_TIMEOUT) {
            reloads.mark_changed();
        }
        async move {
            while reloads.changed().await.is_ok() {
                let latest = reloads
                    .borrow_and_update()
                    .as_ref()
                    .map(|it| (Arc::clone(&it.value), it.is_settled));
                let Some((current, is_settled)) = latest else { continue };
                match current.callers.as_ref().and_then(|it| it.withdrawal(&chain, admitted_at)) {
                    Some(Withdrawal::Revoked) => return Withdrawal::Revoked,
                    Some(Withdrawal::Untrusted) if is_settled => return Withdrawal::Untrusted,
                    _ => {}
                }
            }
            std::future::pending().await
        }
    }

    /// When the current certificate is valid, in seconds since the epoch.
    pub fn validity(&self) -> std::ops::Range<i64> {
        self.reloading.current().material.validity()
    }

    /// Why some clients may refuse the current chain.
    pub(super) fn warning(&self) -> Option<String> {
        let cause = self.reloading.current().warning.clone()?;
        Some(format!("`{}.certificate_chain_file`: {cause}", self.reloading.table()))
    }

    /// Checks the files for changes immediately.
    pub fn reload(&self) {
        self.reloading.check();
    }
}

impl Current {
    pub(super) fn new(contents: &Contents, now: UnixTime) -> Result<Self, (Part, Problem)> {
        let material = Material::new(&contents[&Part::Chain], &contents[&Part::Key], now)?;
        // Clients that trust the issuer itself do not need this copy of it.
        let problem = material.check_intermediate(now).err();
        let warning = problem.map(|it| format!("the chain of `{}` {it}", material.subject));
        if let Some(cause) = &warning {
            event!(Warn, "tls_intermediate_invalid", cause = quoted(cause));
        }
        let lists = contents.get(&Part::Lists).map(Vec::as_slice);
        let callers = match contents.get(&Part::Authorities) {
            None => None,
            Some(authorities) => Some(Callers::read(authorities, lists, now)?),
        };
        let sessions: Arc<dyn StoresServerSessions> = match callers {
            None => ServerSessionMemoryCache::new(SESSIONS),
            Some(_) => Arc::new(NoServerSessionStorage {}),
        };
        Ok(Self { material, warning, callers, sessions })
    }
}

impl super::watch::Loaded for Current {
    fn material(&self) -> Option<&Material> {
        Some(&self.material)
    }

    fn lists_until(&self) -> Option<i64> {
        self.callers.as_ref()?.lists_until()
    }
}

/// Presents the current certificate.
#[derive(Debug)]
struct CertResolver(Arc<Reloading<Current>>);

impl ResolvesServerCert for CertResolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.current().material.certified))
    }
}

/// Verifies clients against the current authorities.
#[derive(Debug)]
struct ClientVerifier {
    current: Arc<Reloading<Current>>,
    required: bool,
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.required
    }

    /// No hints: the authorities may change, and unauthenticated peers need not learn them. Clients
    /// send the certificate they have.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let current = self.current.current();
        let none = || Error::General("no authorities for clients".to_owned());
        current.callers.as_ref().ok_or_else(none)?.verify(end_entity, intermediates, now)?;
        Ok(ClientCertVerified::assertion())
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

/// The session cache of the current certificate.
#[derive(Debug)]
struct Sessions(Arc<Reloading<Current>>);

impl StoresServerSessions for Sessions {
    fn put(&self, key: Vec<u8>, value: Vec<u8>) -> bool {
        self.0.current().sessions.put(key, value)
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.current().sessions.get(key)
    }

    fn take(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.current().sessions.take(key)
    }

    fn can_cache(&self) -> bool {
        self.0.current().sessions.can_cache()
    }
}
