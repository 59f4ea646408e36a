//! Reads certificates, revocation lists and private keys from PEM. Every block is read or is an error.

use pem::Pem;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use x509_parser::asn1_rs::{Any, FromDer as _, Tag, oid};

/// A problem with the content of a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// It is empty.
    #[error("is empty")]
    Empty,
    /// It has another format.
    #[error("is not PEM: no line begins with -----BEGIN; {CONVERSIONS}")]
    NotPem,
    /// It is PEM that cannot be read.
    #[error("is damaged PEM: {0}")]
    Damaged(&'static str),
    /// The block of the certificate at this position holds something else.
    #[error("is damaged PEM: certificate {0} is not X.509; {CONVERSIONS}")]
    NotX509(usize),
    /// It contains no certificate.
    #[error("holds no certificate (-----BEGIN CERTIFICATE-----)")]
    NoCertificate,
    /// A block in it is of an unknown kind.
    #[error("holds a block of an unknown kind (-----BEGIN {0}-----); remove it, or {CONVERSIONS}")]
    Label(String),
    /// It contains no revocation list.
    #[error("holds no revocation list (-----BEGIN X509 CRL-----)")]
    NoList,
    /// It contains no private key.
    #[error("holds no private key (-----BEGIN PRIVATE KEY-----); {SUPPORTED_KEYS}")]
    NoKey,
    /// The block of the key holds something else.
    #[error("holds a private key of an unknown format; {SUPPORTED_KEYS}")]
    UnknownKey,
    /// The key needs a password.
    #[error(
        "holds an encrypted private key, for which there is no password option; decrypt it: \
         openssl pkey -in FILE -out key.pem, and guard the file instead"
    )]
    Encrypted,
}

const UNPAIRED: PemError = PemError::Damaged("its lines with -----BEGIN and -----END do not match");

const CONVERSIONS: &str = "convert DER with `openssl x509 -inform DER` (`pkey` for a key, `crl` for \
                           a list), PKCS#7 with `openssl pkcs7 -print_certs`, and a key store with \
                           `openssl pkcs12 -nodes` (JKS first with `keytool -importkeystore`)";

/// The keys with which the TLS library can sign.
pub const SUPPORTED_KEYS: &str = "supported are RSA with 2048 to 8192 bits, ECDSA with the named \
                                  curve P-256, P-384 or P-521, and Ed25519, as PKCS#8, PKCS#1 or SEC1";

const CERTIFICATES: [&str; 3] = ["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"];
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
    blocks.retain(|block| CERTIFICATES.contains(&block.tag()));
    if blocks.is_empty() {
        return Err(PemError::NoCertificate);
    }
    let mut found = Vec::new();
    for (index, block) in blocks.iter().enumerate() {
        let der = block.contents();
        let unreadable = || PemError::NotX509(index + 1);
        let (settings, _) = Any::from_der(der).map_err(|_| unreadable())?;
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
    let lists = blocks(text)?.into_iter().filter(|block| block.tag() == LIST);
    Ok(lists.map(|list| list.into_contents().into()).collect())
}

/// The first private key of a file. Its content decides the format, because programs mix up the labels.
pub fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    for block in blocks(text)? {
        // PKCS#8 marks encryption in its label, the older formats in a header.
        if block.tag() == "ENCRYPTED PRIVATE KEY" || block.headers().get("DEK-Info").is_some() {
            return Err(PemError::Encrypted);
        }
        if block.tag().ends_with("PRIVATE KEY") {
            return PrivateKeyDer::try_from(block.into_contents())
                .map_err(|_| PemError::UnknownKey);
        }
    }
    Err(PemError::NoKey)
}

/// Every block of a file that is not commented out with `#`.
fn blocks(bytes: &[u8]) -> Result<Vec<Pem>, PemError> {
    // Not `decode`: a chain that was joined from several files may have several encodings.
    // Text that was copied from a web page may also have invisible characters.
    let is_kept = |byte: &&u8| byte.is_ascii() && **byte != 0;
    let ascii = String::from_iter(bytes.iter().filter(is_kept).map(|byte| char::from(*byte)));
    let mut text = String::new();
    for line in ascii.split(['\r', '\n']).map(str::trim) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        // Other readers skip such a block, so somebody may have meant to disable it.
        if line.contains("-----BEGIN ") && !line.starts_with("-----") {
            return Err(PemError::Damaged("a line has text before -----BEGIN"));
        }
        // An empty line ends a block's headers, and only an encrypted key has any.
        let end = if line.starts_with("DEK-Info:") { "\n\n" } else { "\n" };
        text.extend([line, end]);
    }
    // The library's messages may quote a key.
    let blocks = pem::parse_many(&text).map_err(|error| match error {
        pem::PemError::InvalidData(_) => PemError::Damaged("a section is not base64"),
        _ => UNPAIRED,
    })?;
    // It skips a block that lacks one of its two lines.
    if ["-----BEGIN ", "-----END "].iter().any(|line| text.matches(line).count() != blocks.len()) {
        return Err(UNPAIRED);
    }
    if blocks.is_empty() {
        return Err(if bytes.trim_ascii().is_empty() { PemError::Empty } else { PemError::NotPem });
    }
    for label in blocks.iter().map(Pem::tag) {
        if !CERTIFICATES.contains(&label) && !COMPANIONS.iter().any(|end| label.ends_with(end)) {
            return Err(PemError::Label(label.to_owned()));
        }
    }
    Ok(blocks)
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}
