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
    /// It contains certificates in a PKCS#7 bundle, which is how Windows exports a chain.
    #[error(
        "is a PKCS#7 bundle, not a list of certificates (-----BEGIN CERTIFICATE-----); convert it: \
         openssl pkcs7 -print_certs -in FILE -out chain.pem"
    )]
    Pkcs7,
    /// It contains no revocation list.
    #[error("holds no revocation list (-----BEGIN X509 CRL-----)")]
    NoList,
    /// It contains no private key.
    #[error("holds no private key (-----BEGIN PRIVATE KEY-----); {SUPPORTED_KEYS}")]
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

/// The keys with which the TLS library can sign.
pub const SUPPORTED_KEYS: &str = "supported are RSA with 2048, 3072 or 4096 bits, ECDSA with the \
                                  named curve P-256 or P-384, and Ed25519, as PKCS#8, PKCS#1 or SEC1";

/// All certificates of a file, in order.
///
/// # Errors
/// [`PemError`], also if there is none.
pub fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let text = pem_text(text)?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let found = found.map_err(damaged)?;
    match found.is_empty() {
        true if contains(&text, b"BEGIN PKCS7") => Err(PemError::Pkcs7),
        true => Err(PemError::NoCertificate),
        false => Ok(found),
    }
}

/// All revocation lists of a file.
///
/// # Errors
/// [`PemError`], also if there is none.
pub fn revocation_lists(
    text: &[u8],
) -> Result<Vec<CertificateRevocationListDer<'static>>, PemError> {
    let text = pem_text(text)?;
    let found: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(&text).collect();
    let found = found.map_err(damaged)?;
    if found.is_empty() { Err(PemError::NoList) } else { Ok(found) }
}

/// The first private key of a file.
///
/// # Errors
/// [`PemError`].
pub fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    let text = &pem_text(text)?;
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

/// The ASCII characters of a PEM file. That drops the byte order marks of Windows tools, also in the
/// middle of a chain, and decodes UTF-16.
fn pem_text(text: &[u8]) -> Result<Vec<u8>, PemError> {
    if text.trim_ascii().is_empty() {
        return Err(PemError::Empty);
    }
    let ascii: Vec<u8> = text.iter().copied().filter(|byte| (1..0x80).contains(byte)).collect();
    if contains(&ascii, b"-----BEGIN ") {
        return Ok(ascii);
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
