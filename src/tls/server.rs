//! The side of a frontend: which certificate it shows, and what it asks of clients.

use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{
    ClientHello, NoServerSessionStorage, ResolvesServerCert, ServerConfig,
    ServerSessionMemoryCache, StoresServerSessions, VerifierBuilderError, WebPkiClientVerifier,
};
use rustls::sign::CertifiedKey;
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::material::{self, Material, Part, Problem};
use super::provider;
use super::watch::{Contents, Files, Reloading, TlsError};
use beegate_config::{self as config, ClientCertificates};

/// How long a client may take for its handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Sessions that are remembered for clients that come back without client certificates.
const SESSIONS: usize = 1024;

/// TLS of one frontend. Cheap to clone; clones share what is in force.
#[derive(Clone, Debug)]
pub struct ServerTls {
    reloading: Arc<Reloading<Current>>,
    clients: ClientCertificates,
}

/// What is in force.
#[derive(Debug)]
pub(super) struct Current {
    material: Material,
    clients: Option<Arc<dyn ClientCertVerifier>>,
    lists_until: Option<i64>,
    /// Forgotten with the certificate, so that nobody comes back to an old one.
    sessions: Arc<dyn StoresServerSessions>,
}

impl ServerTls {
    /// Reads and checks the files of a table of the configuration, and goes on watching them. `None`
    /// when it is not enabled.
    ///
    /// # Errors
    /// [`TlsError`] names the key and the file.
    pub fn load(table: &'static str, tls: &config::ServerTls) -> Result<Option<Self>, TlsError> {
        if !tls.enabled {
            return Ok(None);
        }
        let clients = tls.client_certificates;
        let files = Files {
            table,
            chain: tls.certificate_chain_file.clone(),
            key: tls.private_key_file.clone(),
            authorities: (clients != ClientCertificates::None).then(|| tls.client_ca_file.clone()),
            lists: (clients != ClientCertificates::None && !tls.client_crl_file.is_empty())
                .then(|| tls.client_crl_file.clone()),
        };
        let build = move |contents: &Contents, now| Current::new(contents, clients, now);
        let reloading = Reloading::start(files, tls.reload_interval, build)?;
        Ok(Some(Self { reloading, clients }))
    }

    /// What a TLS server needs; it follows the files. `alpn` are the protocols offered, best first.
    ///
    /// # Errors
    /// [`TlsError::Setup`]; none that depends on the files.
    pub fn server_config(&self, alpn: &[&[u8]]) -> Result<ServerConfig, TlsError> {
        let builder = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|cause| TlsError::Setup { table: self.reloading.table(), cause })?;
        let current = || Arc::clone(&self.reloading);
        let builder = match self.clients {
            ClientCertificates::None => builder.with_no_client_auth(),
            asked => builder.with_client_cert_verifier(Arc::new(Clients {
                current: current(),
                required: asked == ClientCertificates::Required,
            })),
        };
        let mut config = builder.with_cert_resolver(Arc::new(Own(current())));
        config.session_storage = Arc::new(Sessions(current()));
        config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();
        if self.clients != ClientCertificates::None {
            // Every connection proves anew who it is, to the authorities of now.
            config.send_tls13_tickets = 0;
        }
        Ok(config)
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
    fn new(
        contents: &Contents,
        asked: ClientCertificates,
        now: UnixTime,
    ) -> Result<Self, (Part, Problem)> {
        let material = Material::new(&contents.chain, &contents.key, now)?;
        let lists = contents.lists.as_deref().map(material::lists).transpose();
        let (lists, lists_until) = lists.map_err(|e| (Part::Lists, e))?.unwrap_or_default();
        let clients = match &contents.authorities {
            None => None,
            Some(text) => Some(verifier(text, lists, asked)?),
        };
        let sessions: Arc<dyn StoresServerSessions> = match clients {
            None => ServerSessionMemoryCache::new(SESSIONS),
            Some(_) => Arc::new(NoServerSessionStorage {}),
        };
        Ok(Self { material, clients, lists_until, sessions })
    }
}

/// Judges by these authorities and revocation lists. With lists, every certificate below the authority
/// needs one of its issuer. One that should have been followed by another counts all the same: an
/// issuer that is late must not lock everybody out.
fn verifier(
    text: &[u8],
    lists: Vec<CertificateRevocationListDer<'static>>,
    asked: ClientCertificates,
) -> Result<Arc<dyn ClientCertVerifier>, (Part, Problem)> {
    let authorities = material::authorities(text).map_err(|e| (Part::Authorities, e))?;
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(authorities), provider());
    let builder = builder.with_crls(lists);
    let builder = match asked {
        ClientCertificates::Required => builder,
        ClientCertificates::None | ClientCertificates::Optional => builder.allow_unauthenticated(),
    };
    builder.build().map_err(|error| match error {
        VerifierBuilderError::InvalidCrl(cause) => {
            (Part::Lists, Problem::List(format!("{cause:?}")))
        }
        other => (Part::Authorities, Problem::Certificate(other.to_string())),
    })
}

impl super::watch::InForce for Current {
    fn material(&self) -> &Material {
        &self.material
    }

    fn lists_until(&self) -> Option<i64> {
        self.lists_until
    }
}

/// Shows the certificate in force.
#[derive(Debug)]
pub(super) struct Own<T>(pub(super) Arc<Reloading<T>>);

impl<T: super::watch::InForce> ResolvesServerCert for Own<T> {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.current().material().certified))
    }
}

/// Judges clients by the authorities in force.
#[derive(Debug)]
struct Clients {
    current: Arc<Reloading<Current>>,
    required: bool,
}

impl Clients {
    fn verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, Error> {
        let none = || Error::General("no authorities for clients".to_owned());
        self.current.current().clients.clone().ok_or_else(none)
    }
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.required
    }

    /// None: they may change, and strangers need not know them. Clients send what they have.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verifier()?.verify_client_cert(end_entity, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier()?.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier()?.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// The sessions of the certificate in force.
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
