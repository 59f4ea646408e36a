//! Parses PEM certificates and private keys, and recognizes other formats for the error message.
//!
//! rustls silently skips blocks that it does not recognize, so it only decodes those found here.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, PrivateKeyDer, PrivatePkcs8KeyDer,
};
use x509_parser::asn1_rs::{Any, FromDer as _, Tag, oid};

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
    #[error(
        "is DER, not PEM; convert it: openssl x509 -inform DER (pkey for a key, crl for a list)"
    )]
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
    /// It is such a bundle in DER.
    #[error(
        "is a binary PKCS#7 bundle, not PEM; convert it: openssl pkcs7 -inform DER -print_certs -in \
         FILE -out chain.pem"
    )]
    BinaryPkcs7,
    /// A block in it is of an unknown kind.
    #[error("holds a block of an unknown kind (-----BEGIN {0}-----); remove or convert it")]
    Label(String),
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
pub const SUPPORTED_KEYS: &str = "supported are RSA with 2048 to 8192 bits, ECDSA with the named \
                                  curve P-256, P-384 or P-521, and Ed25519, as PKCS#8, PKCS#1 or SEC1";

const CERTIFICATES: [&str; 3] = ["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"];
const PRIVATE_KEYS: [&str; 3] = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];
const LIST: &str = "X509 CRL";
/// How the labels of other blocks end that tools write into the same file.
const COMPANIONS: [&str; 4] = [LIST, " KEY", " PARAMETERS", " REQUEST"];

/// The side of a handshake on which a certificate is presented.
#[derive(Clone, Copy, Debug)]
pub enum Role {
    Server,
    Client,
}

/// All certificates of a file, in order.
///
/// # Errors
/// [`PemError`], also if there is none.
pub fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    certificates_where(text, |_| true)
}

/// The certificates of a file, except those that it excludes for peers in this role.
pub fn trusted_certificates(
    text: &[u8],
    role: Role,
) -> Result<Vec<CertificateDer<'static>>, PemError> {
    certificates_where(text, |settings| settings.is_empty() || allows(settings, role))
}

/// `is_wanted` gets the trust settings that OpenSSL may have appended to a certificate.
fn certificates_where(
    text: &[u8],
    is_wanted: impl Fn(&[u8]) -> bool,
) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let mut blocks = blocks(text)?;
    blocks.retain(|block| CERTIFICATES.contains(&block.label.as_str()));
    if blocks.is_empty() {
        return Err(PemError::NoCertificate);
    }
    let mut found = Vec::new();
    for (index, block) in blocks.iter().enumerate() {
        let der: CertificateDer<'_> = block.decode("CERTIFICATE")?;
        if is_pkcs7(&der) {
            return Err(PemError::Pkcs7);
        }
        let unreadable = || damaged(&format!("certificate {} is not X.509", index + 1));
        let (settings, _) = Any::from_der(&der).map_err(|_| unreadable())?;
        let certificate = CertificateDer::from(der[..der.len() - settings.len()].to_vec());
        webpki::anchor_from_trusted_cert(&certificate).map_err(|_| unreadable())?;
        if is_wanted(settings) {
            found.push(certificate);
        }
    }
    Ok(found)
}

/// OpenSSL's trust settings may have a sequence of trusted uses, and rejected ones under tag 0.
fn allows(settings: &[u8], role: Role) -> bool {
    const ANY_USE: &[u8] = &oid!(raw 2.5.29.37.0);
    let wanted = match role {
        Role::Server => oid!(raw 1.3.6.1.5.5.7.3.1),
        Role::Client => oid!(raw 1.3.6.1.5.5.7.3.2),
    };
    let Ok((_, Any { data: mut fields, .. })) = Any::from_der(settings) else { return false };
    while let Ok((rest, field)) = Any::from_der(fields) {
        let is_named = contains(field.data, &wanted) || contains(field.data, ANY_USE);
        match field.tag() {
            Tag::Sequence if !is_named => return false,
            Tag(0) if is_named => return false,
            _ => fields = rest,
        }
    }
    fields.is_empty()
}

/// All revocation lists of a file, which may be none.
pub fn revocation_lists(
    text: &[u8],
) -> Result<Vec<CertificateRevocationListDer<'static>>, PemError> {
    blocks(text)?.iter().filter(|block| block.label == LIST).map(|it| it.decode(LIST)).collect()
}

/// The first private key of a file.
///
/// # Errors
/// [`PemError`].
pub fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    for block in blocks(text)? {
        // PKCS#8 marks encryption in its label, the older formats in a header.
        if block.label == "ENCRYPTED PRIVATE KEY" || block.body.contains("Proc-Type: 4,ENCRYPTED") {
            return Err(PemError::Encrypted);
        }
        if PRIVATE_KEYS.contains(&block.label.as_str()) {
            return block.decode(&block.label).map(without_public_ed25519_key);
        }
    }
    Err(PemError::NoKey)
}

/// Tools that use ring 0.16 append the public half of an Ed25519 key with a wrong tag, which AWS-LC
/// refuses. Version 1 of PKCS#8 has only the private half.
fn without_public_ed25519_key(key: PrivateKeyDer<'static>) -> PrivateKeyDer<'static> {
    const MISTAGGED_HEADER: &[u8] = b"\x30\x53\x02\x01\x01";
    const VERSION_1_HEADER: &[u8] = b"\x30\x2e\x02\x01\x00";
    const ED25519: &[u8] = b"\x30\x05\x06\x03\x2b\x65\x70";
    /// The length of the algorithm and the private half.
    const PRIVATE_FIELDS: usize = 43;
    if let Some(fields) = key.secret_der().strip_prefix(MISTAGGED_HEADER)
        && fields.starts_with(ED25519)
        && let Some(private) = fields.get(..PRIVATE_FIELDS)
    {
        return PrivatePkcs8KeyDer::from([VERSION_1_HEADER, private].concat()).into();
    }
    key
}

struct Block {
    label: String,
    body: String,
}

impl Block {
    fn decode<T: PemObject>(&self, label: &str) -> Result<T, PemError> {
        let text = format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", self.body);
        T::from_pem_slice(text.as_bytes()).map_err(|_| damaged("a section is not base64"))
    }
}

/// Every block of a file that is not commented out with `#`.
fn blocks(text: &[u8]) -> Result<Vec<Block>, PemError> {
    let ascii = pem_text(text)?;
    let lines = ascii.split(['\r', '\n']).map(str::trim).filter(|line| !line.starts_with('#'));
    let text = Vec::from_iter(lines).join("\n");
    for line in text.lines() {
        // Other readers skip such a block, so somebody may have meant to disable it.
        if line.contains("-----BEGIN ") && !line.starts_with("-----") {
            return Err(damaged("a line has text before -----BEGIN"));
        }
    }
    let mut blocks = Vec::new();
    for section in text.split("-----BEGIN ").skip(1) {
        let no_end = || damaged("a section has no end");
        let (label, rest) = section.split_once("-----").ok_or_else(no_end)?;
        let (body, _) = rest.split_once(&format!("-----END {label}-----")).ok_or_else(no_end)?;
        if label == "PKCS7" {
            return Err(PemError::Pkcs7);
        }
        if !CERTIFICATES.contains(&label) && !COMPANIONS.iter().any(|end| label.ends_with(end)) {
            return Err(PemError::Label(label.to_owned()));
        }
        blocks.push(Block { label: label.to_owned(), body: body.to_owned() });
    }
    if text.matches("-----END ").count() > blocks.len() {
        return Err(damaged("a section has no beginning"));
    }
    Ok(blocks)
}

/// The ASCII characters of a PEM file. That drops the byte order marks of Windows tools, also in the
/// middle of a chain, and decodes UTF-16.
fn pem_text(text: &[u8]) -> Result<String, PemError> {
    if text.trim_ascii().is_empty() {
        return Err(PemError::Empty);
    }
    let ascii: String =
        text.iter().copied().filter(|byte| (1..0x80).contains(byte)).map(char::from).collect();
    if ascii.contains("-----BEGIN ") {
        return Ok(ascii);
    }
    Err(match text {
        [0xfe, 0xed, 0xfe, 0xed, ..] => PemError::Jks,
        // SEQUENCE { INTEGER 3 (the version of a PFX), … }, with its length in one to four bytes.
        [0x30, 0x80, 0x02, 0x01, 0x03, ..]
        | [0x30, 0x81, _, 0x02, 0x01, 0x03, ..]
        | [0x30, 0x82, _, _, 0x02, 0x01, 0x03, ..]
        | [0x30, 0x83, _, _, _, 0x02, 0x01, 0x03, ..] => PemError::Pkcs12,
        _ if is_pkcs7(text) => PemError::BinaryPkcs7,
        [0x30, 0x81..=0x83, ..] => PemError::Der,
        _ => PemError::NotPem,
    })
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}

/// Whether DER begins with the content type `signedData`.
fn is_pkcs7(der: &[u8]) -> bool {
    der.get(..16).is_some_and(|start| contains(start, &oid!(raw 1.2.840.113549.1.7.2)))
}

fn damaged(cause: &str) -> PemError {
    PemError::Damaged(cause.to_owned())
}
