//! Parses PEM certificates and private keys, and recognizes other formats for the error message.

use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};

/// A problem with the content of a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// It is empty.
    #[error("is empty")]
    Empty,
    /// It is a Java key store.
    #[error(
        "is a JKS key store, not PEM; convert it: keytool -importkeystore -srckeystore FILE \
         -destkeystore store.p12 -deststoretype PKCS12, then {PKCS12}"
    )]
    Jks,
    /// It is a PKCS#12 key store.
    #[error("is a PKCS#12 key store, not PEM; convert it: {PKCS12}")]
    Pkcs12,
    /// It is DER, probably a certificate or a key.
    #[error("is DER, not PEM; convert it: openssl x509 -inform DER, or openssl pkey -inform DER")]
    Der,
    /// Its format is unknown.
    #[error("is not PEM: no line begins with -----BEGIN")]
    NotPem,
    /// It is PEM that cannot be read.
    #[error("is damaged PEM: {0}")]
    Damaged(String),
    /// It contains no certificate.
    #[error("holds no certificate (-----BEGIN CERTIFICATE-----)")]
    NoCertificate,
    /// It contains no revocation list.
    #[error("holds no revocation list (-----BEGIN X509 CRL-----)")]
    NoList,
    /// It contains no private key.
    #[error("holds no private key (-----BEGIN PRIVATE KEY-----)")]
    NoKey,
    /// The key needs a password.
    #[error(
        "holds an encrypted private key, for which there is no password option; decrypt it: \
         openssl pkey -in FILE -out key.pem, and guard the file instead"
    )]
    Encrypted,
}

/// How to get PEM files out of a PKCS#12 key store.
pub const PKCS12: &str = "openssl pkcs12 -in store.p12 -nokeys -out chain.pem, and openssl pkcs12 \
                          -in store.p12 -nocerts -nodes -out key.pem";

/// All certificates of a file, in order.
///
/// # Errors
/// [`PemError`], also if there is none.
pub fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    is_pem(text)?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
    let found = found.map_err(damaged)?;
    if found.is_empty() { Err(PemError::NoCertificate) } else { Ok(found) }
}

/// All revocation lists of a file.
///
/// # Errors
/// [`PemError`], also if there is none.
pub fn revocation_lists(
    text: &[u8],
) -> Result<Vec<CertificateRevocationListDer<'static>>, PemError> {
    is_pem(text)?;
    let found: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(text).collect();
    let found = found.map_err(damaged)?;
    if found.is_empty() { Err(PemError::NoList) } else { Ok(found) }
}

/// The first private key of a file.
///
/// # Errors
/// [`PemError`].
pub fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    is_pem(text)?;
    // PKCS#8 marks encryption in its label, the older formats in a header.
    if [&b"BEGIN ENCRYPTED PRIVATE KEY"[..], b"Proc-Type: 4,ENCRYPTED"]
        .iter()
        .any(|mark| contains(text, mark))
    {
        return Err(PemError::Encrypted);
    }
    PrivateKeyDer::from_pem_slice(text).map_err(|error| match error {
        pem::Error::NoItemsFound => PemError::NoKey,
        other => damaged(other),
    })
}

fn is_pem(text: &[u8]) -> Result<(), PemError> {
    if text.trim_ascii().is_empty() {
        return Err(PemError::Empty);
    }
    if contains(text, b"-----BEGIN ") {
        return Ok(());
    }
    Err(match text {
        [0xfe, 0xed, 0xfe, 0xed, ..] => PemError::Jks,
        // SEQUENCE { INTEGER 3 (the version of a PFX), … }, with its length in one to four bytes.
        [0x30, 0x80, 0x02, 0x01, 0x03, ..]
        | [0x30, 0x81, _, 0x02, 0x01, 0x03, ..]
        | [0x30, 0x82, _, _, 0x02, 0x01, 0x03, ..]
        | [0x30, 0x83, _, _, _, 0x02, 0x01, 0x03, ..] => PemError::Pkcs12,
        [0x30, 0x81..=0x83, ..] => PemError::Der,
        _ => PemError::NotPem,
    })
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}

fn damaged(error: pem::Error) -> PemError {
    PemError::Damaged(match error {
        pem::Error::MissingSectionEnd { .. } => "a section has no end".to_owned(),
        pem::Error::Base64Decode(cause) => format!("base64: {cause}"),
        other => other.to_string(),
    })
}
