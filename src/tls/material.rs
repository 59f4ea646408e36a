//! Validates a certificate chain and its private key.

use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use rustls::sign::{CertifiedKey, SigningKey};
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Version};
use x509_parser::revocation_list::CertificateRevocationList;

use super::crypto::provider;
use super::pem::{self, PemError, SUPPORTED_KEYS};
use beegate_model::{Millis, UtcTime};

/// A problem with a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// It cannot be read.
    #[error("cannot be read: {0}")]
    Unreadable(String),
    /// It exceeds the size limit.
    #[error("is longer than {0} bytes")]
    TooLong(u64),
    /// It is not the expected kind of PEM.
    #[error(transparent)]
    Pem(#[from] PemError),
    /// A certificate in it is damaged or of an unknown kind.
    #[error("holds a certificate that cannot be used: {0}; supported is X.509 version 3")]
    Certificate(String),
    /// A revocation list in it is damaged or of an unknown kind.
    #[error("holds a revocation list that cannot be used: {0}")]
    List(String),
    /// The first certificate is of a version that the library refuses to read.
    #[error(
        "holds an X.509 certificate of version 1; issue it with extensions, as version 3 (openssl \
         x509 -req needs -extfile or -copy_extensions for that)"
    )]
    Version,
    /// The key in it is damaged or of an unknown kind.
    #[error("holds a private key that cannot be used: {0}; {SUPPORTED_KEYS}")]
    Key(String),
    /// The first certificate has expired.
    #[error("holds a certificate that expired at {0}")]
    Expired(String),
    /// The first certificate is not valid yet.
    #[error("holds a certificate that is not valid before {0}; is the clock right?")]
    NotYetValid(String),
    /// The key is that of a later certificate in the chain.
    #[error("has the certificate of the private key at position {0}; it must be the first")]
    Order(usize),
    /// The key belongs to none of the certificates.
    #[error("holds a certificate for another private key than the one configured")]
    Mismatch,
}

/// The certificate that is presented to peers.
#[derive(Clone, Debug)]
pub struct Material {
    /// Chain and key.
    pub certified: Arc<CertifiedKey>,
    /// The expiry of the first certificate, in seconds since the Unix epoch.
    pub not_after: i64,
    /// The start of its validity, likewise.
    pub not_before: i64,
    /// Its subject, for the log.
    pub subject: String,
}

impl Material {
    /// Checks that the key is usable and belongs to the first certificate of the chain, and that
    /// this certificate is valid `now`.
    ///
    /// # Errors
    /// The problem, and the file that has it.
    pub fn new(chain: &[u8], key: &[u8], now: UnixTime) -> Result<Self, (Part, Problem)> {
        let chain_error = |problem: Problem| (Part::Chain, problem);
        let chain = pem::certificates(chain).map_err(|e| chain_error(e.into()))?;
        let key = pem::private_key(key).map_err(|e| (Part::Key, e.into()))?;
        let key = provider()
            .key_provider
            .load_private_key(key)
            .map_err(|e| (Part::Key, Problem::Key(reason(e))))?;
        let first = chain.first().ok_or(chain_error(PemError::NoCertificate.into()))?;
        let parsed = parse(first).map_err(chain_error)?;
        let not_before = parsed.validity().not_before.timestamp();
        let (not_after, subject) =
            (parsed.validity().not_after.timestamp(), parsed.subject().to_string());
        if parsed.version() != X509Version::V3 {
            return Err(chain_error(Problem::Version));
        }
        belongs(&chain, &key).map_err(chain_error)?;
        is_valid(&parsed, now).map_err(chain_error)?;
        Ok(Self {
            certified: Arc::new(CertifiedKey::new(chain, key)),
            not_after,
            not_before,
            subject,
        })
    }
}

/// The role of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The certificate and its issuers.
    Chain,
    /// The private key.
    Key,
    /// The authorities.
    Authorities,
    /// The revocation lists.
    Lists,
}

/// Parses revocation lists.
///
/// # Errors
/// The file contains none, or an unusable one.
pub fn lists(pem_text: &[u8]) -> Result<Lists, Problem> {
    let found = pem::revocation_lists(pem_text)?;
    let mut next: Option<i64> = None;
    for list in &found {
        let (_, parsed) = CertificateRevocationList::from_der(list)
            .map_err(|error| Problem::List(error.to_string()))?;
        let until = parsed.next_update().map(|time| time.timestamp());
        next = next.into_iter().chain(until).min();
    }
    Ok((found, next))
}

/// Revocation lists and their earliest `nextUpdate`, in seconds since the Unix epoch.
pub type Lists = (Vec<CertificateRevocationListDer<'static>>, Option<i64>);

/// Parses the certificates of a file as trust anchors.
///
/// # Errors
/// The file contains none, or an unusable one.
pub fn authorities(pem_text: &[u8]) -> Result<RootCertStore, Problem> {
    anchors(&pem::certificates(pem_text)?)
}

/// Converts certificates to trust anchors.
///
/// # Errors
/// A certificate is unusable.
pub fn anchors(certificates: &[CertificateDer<'static>]) -> Result<RootCertStore, Problem> {
    let mut store = RootCertStore::empty();
    for certificate in certificates {
        store.add(certificate.clone()).map_err(|error| Problem::Certificate(error.to_string()))?;
    }
    Ok(store)
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Problem> {
    X509Certificate::from_der(certificate)
        .map(|(_, parsed)| parsed)
        .map_err(|error| Problem::Certificate(error.to_string()))
}

fn belongs(chain: &[CertificateDer<'static>], key: &Arc<dyn SigningKey>) -> Result<(), Problem> {
    let matches = |certificate: &CertificateDer<'static>| {
        use rustls::{Error, InconsistentKeys};
        let pair = CertifiedKey::new(vec![certificate.clone()], Arc::clone(key));
        match pair.keys_match() {
            // Some key types cannot be compared; the first handshake will reveal a mismatch.
            Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(true),
            Err(Error::InconsistentKeys(_)) => Ok(false),
            Err(other) => Err(Problem::Certificate(other.to_string())),
        }
    };
    for (index, certificate) in chain.iter().enumerate() {
        if matches(certificate)? {
            return if index == 0 { Ok(()) } else { Err(Problem::Order(index + 1)) };
        }
    }
    Err(Problem::Mismatch)
}

fn is_valid(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), Problem> {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    let validity = certificate.validity();
    if now > validity.not_after.timestamp() {
        return Err(Problem::Expired(date(validity.not_after.timestamp())));
    }
    if now < validity.not_before.timestamp() {
        return Err(Problem::NotYetValid(date(validity.not_before.timestamp())));
    }
    Ok(())
}

fn reason(error: rustls::Error) -> String {
    match error {
        rustls::Error::General(message) => message,
        other => other.to_string(),
    }
}

/// Formats a time as RFC 3339.
pub fn date(seconds: i64) -> String {
    UtcTime::from_millis(Millis(seconds.saturating_mul(1_000)))
        .map_or_else(|| format!("Unix time {seconds}"), |date| date.to_string())
}
