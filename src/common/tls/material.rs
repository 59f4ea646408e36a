//! Validates a certificate chain and its private key.

use std::ops::Range;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::{CertificateError, Error, InconsistentKeys};
use x509_parser::oid_registry::OID_SIG_ED25519;
use x509_parser::prelude::{FromDer as _, X509Certificate};
use x509_parser::public_key::PublicKey;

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
    /// The issuer of the first certificate is not valid now.
    #[error(
        "{problem} (the intermediate `{subject}`); replace that with the authority's current one"
    )]
    Intermediate {
        /// The issuer's subject.
        subject: String,
        /// What is wrong with its dates.
        problem: Box<Problem>,
    },
    /// No authority in it has a key whose signatures can be verified.
    #[error(
        "holds no usable certificate: the key is {0}; use an authority with RSA of at least 2048 \
         bits, P-256, P-384, P-521 or Ed25519, or list the peer's own certificate"
    )]
    AuthorityKey(&'static str),
    /// OpenSSL's trust settings exclude every certificate in it.
    #[error(
        "holds only a TRUSTED CERTIFICATE whose settings exclude this use; to drop them: openssl \
         x509 -in FILE -out ca.pem"
    )]
    Distrusted,
    /// The key is that of a later certificate in the chain.
    #[error("has the certificate of the private key at position {0}; it must be the first")]
    Order(usize),
    /// The key belongs to none of the certificates.
    #[error("holds a certificate for another private key than the one configured")]
    Mismatch,
}

/// Why rustls cannot pair a certificate with a key.
impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        match error {
            Error::General(cause) => Self::Key(cause),
            Error::InconsistentKeys(_) => Self::Mismatch,
            Error::InvalidCertificate(CertificateError::Other(cause))
                if cause.0.downcast_ref() == Some(&webpki::Error::UnsupportedCertVersion) =>
            {
                Self::Version
            }
            _ => Self::Certificate(
                "it is malformed, or has an unsupported critical extension".into(),
            ),
        }
    }
}

/// The certificate that is presented to peers.
#[derive(Clone, Debug)]
pub struct Material {
    /// Chain and key.
    pub certified: Arc<CertifiedKey>,
    /// The expiry of the first certificate or its intermediate, in seconds since the Unix epoch.
    pub not_after: i64,
    /// The start of the first certificate's validity, likewise.
    pub not_before: i64,
    /// Its subject, for the log.
    pub subject: String,
    /// The subject and expiry of each certificate in the chain.
    pub expiries: Vec<(String, i64)>,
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
        let first = chain.first().ok_or(chain_error(PemError::NoCertificate.into()))?;
        // rustls does not say why it cannot load a key, but the certificate may show it.
        let key_error = |error: Error| match unsupported_key(first) {
            Some(kind) => (Part::Key, Problem::Key(format!("the certificate's key is {kind}"))),
            None => (Part::Key, Problem::from(error)),
        };
        let key = provider().key_provider.load_private_key(key).map_err(key_error)?;
        let parsed = parse(first).map_err(chain_error)?;
        let not_before = parsed.validity().not_before.timestamp();
        let mut not_after = parsed.validity().not_after.timestamp();
        let subject = parsed.subject().to_string();
        belongs(&chain, &key).map_err(chain_error)?;
        is_valid(&parsed, now).map_err(chain_error)?;
        // An intermediate that has already expired would hide the expiry of the certificate.
        if let Some(issuer) = intermediate(&chain, now)
            && is_valid(&issuer, now).is_ok()
        {
            not_after = not_after.min(issuer.validity().not_after.timestamp());
        }
        let mut expiries = Vec::new();
        for entry in chain.iter().flat_map(parse) {
            expiries.push((entry.subject().to_string(), entry.validity().not_after.timestamp()));
        }
        Ok(Self {
            certified: Arc::new(CertifiedKey::new(chain, key)),
            not_after,
            not_before,
            subject,
            expiries,
        })
    }

    /// When it is valid, in seconds since the Unix epoch.
    pub fn validity(&self) -> Range<i64> {
        self.not_before..self.not_after
    }

    /// Checks the dates of the intermediate, as a port's clients do. Members trust it as it is.
    pub fn check_intermediate(&self, now: UnixTime) -> Result<(), Problem> {
        let Some(issuer) = intermediate(&self.certified.cert, now) else { return Ok(()) };
        is_valid(&issuer, now).map_err(|problem| Problem::Intermediate {
            subject: issuer.subject().to_string(),
            problem: Box::new(problem),
        })
    }
}

/// The role of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The certificate and its issuers.
    Chain,
    /// The private key.
    Key,
    /// The authorities of clients.
    Authorities,
    /// The revocation lists.
    Lists,
    /// The authorities of servers.
    Servers,
}

/// The best issuer of the first certificate in a chain, unless that is a root, of which clients
/// have their own copy.
fn intermediate<'a>(chain: &'a [CertificateDer<'_>], now: UnixTime) -> Option<X509Certificate<'a>> {
    let mut entries = chain.iter().flat_map(parse);
    let first = entries.next()?;
    let issuers = entries.filter(|entry| entry.subject() == first.issuer());
    let best = issuers.max_by_key(|it| (is_valid(it, now).is_ok(), it.validity().not_after))?;
    if is_self_issued(&best) { None } else { Some(best) }
}

/// Whether a certificate names itself as its issuer.
pub fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    certificate.subject() == certificate.issuer()
}

/// Reads the fields of a certificate, without verifying it.
pub fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Problem> {
    X509Certificate::from_der(certificate)
        .map(|(_, parsed)| parsed)
        .map_err(|_| Problem::Certificate("it is damaged".to_owned()))
}

/// The kind of a certificate's key, if no signature of it can be verified.
pub fn unsupported_key(certificate: &CertificateDer<'_>) -> Option<&'static str> {
    let parsed = parse(certificate).ok()?;
    match parsed.public_key().parsed().ok()? {
        PublicKey::RSA(key) if key.key_size() < 2048 => Some("RSA with fewer than 2048 bits"),
        PublicKey::RSA(_) | PublicKey::EC(_) => None,
        _ if parsed.public_key().algorithm.algorithm == OID_SIG_ED25519 => None,
        _ => Some("of a kind such as RSA-PSS, DSA or Ed448"),
    }
}

fn belongs(chain: &[CertificateDer<'static>], key: &Arc<dyn SigningKey>) -> Result<(), Problem> {
    let mut problem = Problem::Mismatch;
    for (index, certificate) in chain.iter().enumerate() {
        match CertifiedKey::new(vec![certificate.clone()], Arc::clone(key)).keys_match() {
            // Some key types cannot be compared; the first handshake will reveal a mismatch.
            Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => {
                return if index == 0 { Ok(()) } else { Err(Problem::Order(index + 1)) };
            }
            Err(error) if index == 0 => problem = error.into(),
            Err(_) => {}
        }
    }
    Err(problem)
}

fn is_valid(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), Problem> {
    let now = seconds(now);
    let validity = certificate.validity();
    if now > validity.not_after.timestamp() {
        return Err(Problem::Expired(date(validity.not_after.timestamp())));
    }
    if now < validity.not_before.timestamp() {
        return Err(Problem::NotYetValid(date(validity.not_before.timestamp())));
    }
    Ok(())
}

/// Seconds since the Unix epoch.
pub fn seconds(time: UnixTime) -> i64 {
    i64::try_from(time.as_secs()).unwrap_or(i64::MAX)
}

/// Formats a time as RFC 3339.
pub fn date(seconds: i64) -> String {
    UtcTime::from_millis(Millis(seconds.saturating_mul(1_000)))
        .map_or_else(|| format!("Unix time {seconds}"), |date| date.to_string())
}
