//! Derives a client's name from its certificate.

use rustls::pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

use beegate_model::{Principal, PrincipalSource};

/// Maximum length of a name, in bytes: the limit of a SPIFFE id.
const NAME_MAX: usize = 2048;

/// The name in a verified certificate: its first URI, else its first DNS name, else the common name
/// of its subject, else its SHA-256. Names that are empty, too long or contain control characters
/// are skipped.
pub fn principal(certificate: &CertificateDer<'_>) -> Principal {
    let parsed = X509Certificate::from_der(certificate);
    parsed.ok().and_then(|(_, parsed)| named(&parsed)).unwrap_or_else(|| Principal {
        name: format!("sha256:{}", hex(&Sha256::digest(certificate))).into(),
        source: PrincipalSource::Fingerprint,
    })
}

fn named(certificate: &X509Certificate<'_>) -> Option<Principal> {
    let principal = |name: &str, source| Principal { name: name.into(), source };
    // A malformed extension yields no name, and must not cause a fallback to the subject.
    let extension = certificate.subject_alternative_name().ok()?;
    let names = extension.map_or(&[][..], |names| names.value.general_names.as_slice());
    let uris = || {
        names.iter().filter_map(|name| match name {
            GeneralName::URI(uri) => usable(uri),
            _ => None,
        })
    };
    // A SPIFFE id is valid only as the sole URI of a certificate.
    let several = names.iter().filter(|name| matches!(name, GeneralName::URI(_))).count() > 1;
    if let Some(uri) = uris().find(|uri| !(several && is_spiffe(uri))) {
        return Some(principal(uri, PrincipalSource::Uri));
    }
    let mut dns = names.iter().filter_map(|name| match name {
        GeneralName::DNSName(name) => usable(name),
        _ => None,
    });
    if let Some(name) = dns.next() {
        return Some(principal(name, PrincipalSource::Dns));
    }
    let mut common = certificate.subject().iter_common_name();
    let name = common.find_map(|name| name.as_str().ok().and_then(usable))?;
    Some(principal(name, PrincipalSource::CommonName))
}

fn is_spiffe(uri: &str) -> bool {
    const SCHEME: &str = "spiffe:";
    uri.get(..SCHEME.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(SCHEME))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn usable(name: &str) -> Option<&str> {
    let valid = !name.trim().is_empty() && name.len() <= NAME_MAX;
    (valid && !name.chars().any(char::is_control)).then_some(name)
}
