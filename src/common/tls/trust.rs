//! What a file of authorities means, wherever a peer is verified.
//!
//! An entry trusts a peer that presents exactly that certificate. It issues others only if it is an
//! authority. rustls builds those paths, and checks that the peer has the certificate's key.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, OtherError, RootCertStore};
use webpki::{EndEntityCert, anchor_from_trusted_cert};
use x509_parser::prelude::{ASN1Time, X509Version};

use super::crypto::provider;
use super::material::{Problem, is_self_issued, parse, unsupported_key};
use super::pem::{self, Role};

/// The entries of a file of authorities.
#[derive(Debug)]
pub(super) struct Trust {
    entries: Vec<CertificateDer<'static>>,
    /// Built on first use, because the system has many entries and most clients use no TLS.
    authorities: OnceLock<Arc<RootCertStore>>,
}

impl Trust {
    pub fn new(entries: Vec<CertificateDer<'static>>) -> Self {
        Self { entries, authorities: OnceLock::new() }
    }

    /// Reads the file for peers in this role. Public bundles have a few keys that we cannot use, so
    /// those are an error only if there is no other.
    pub fn read(text: &[u8], role: Role) -> Result<Self, Problem> {
        let entries = pem::trusted_certificates(text, role)?;
        let mut problem = Problem::Distrusted;
        for entry in &entries {
            match unsupported_key(entry) {
                Some(kind) => problem = Problem::AuthorityKey(kind),
                None => return Ok(Self::new(entries)),
            }
        }
        Err(problem)
    }

    /// The entries that may issue certificates.
    pub fn authorities(&self) -> &Arc<RootCertStore> {
        self.authorities.get_or_init(|| {
            let mut store = RootCertStore::empty();
            let authorities = self.entries.iter().filter(|entry| is_authority(entry));
            store.add_parsable_certificates(authorities.cloned());
            Arc::new(store)
        })
    }

    /// Whether exactly this certificate is an entry.
    pub fn lists(&self, certificate: &CertificateDer<'_>) -> bool {
        self.entries.contains(certificate)
    }

    /// Whether an entry has the subject and key of this certificate.
    pub fn lists_key_of(&self, certificate: &CertificateDer<'_>) -> bool {
        let Ok(wanted) = anchor_from_trusted_cert(certificate) else { return false };
        self.entries.iter().flat_map(anchor_from_trusted_cert).any(|entry| entry == wanted)
    }

    /// Checks that one of the authorities has issued a server's certificate, whatever its name.
    pub fn verify_issued(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(certificate)?,
            self.authorities(),
            intermediates,
            now,
            provider().signature_verification_algorithms.all,
        )
        .map_err(|error| self.clarify(error, certificate))
    }

    /// rustls gets only the authorities, so it calls an issuer unknown that is another entry.
    pub fn clarify(&self, error: Error, certificate: &CertificateDer<'_>) -> Error {
        let mut entries = self.entries.iter().flat_map(anchor_from_trusted_cert);
        if error == CertificateError::UnknownIssuer.into()
            && let Ok(parsed) = EndEntityCert::try_from(certificate)
            && entries.any(|entry| *entry.subject == *parsed.issuer())
        {
            let cause = OtherError(Arc::new(webpki::Error::EndEntityUsedAsCa));
            return CertificateError::Other(cause).into();
        }
        error
    }
}

/// Checks a certificate that is itself an entry, and so needs no issuer.
pub(super) fn verify_listed(
    certificate: &CertificateDer<'_>,
    role: Role,
    now: UnixTime,
) -> Result<(), Error> {
    // This refuses unknown critical extensions.
    ParsedCertificate::try_from(certificate)?;
    let parsed = parse(certificate).map_err(|_| CertificateError::BadEncoding)?;
    let not_before = unix_time(parsed.validity().not_before);
    if now < not_before {
        return Err(CertificateError::NotValidYetContext { time: now, not_before }.into());
    }
    let not_after = unix_time(parsed.validity().not_after);
    if now > not_after {
        return Err(CertificateError::ExpiredContext { time: now, not_after }.into());
    }
    let usage = parsed.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
    let has_role = usage.is_none_or(|usage| match role {
        Role::Server => usage.value.server_auth,
        Role::Client => usage.value.client_auth,
    });
    if has_role { Ok(()) } else { Err(CertificateError::InvalidPurpose.into()) }
}

fn unix_time(time: ASN1Time) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(time.timestamp().try_into().unwrap_or(0)))
}

/// RFC 5280, section 4.2.1.9. Version 1 has no extensions, so there a root counts as an authority.
fn is_authority(entry: &CertificateDer<'_>) -> bool {
    let Ok(parsed) = parse(entry) else { return false };
    if parsed.version() == X509Version::V1 {
        return is_self_issued(&parsed);
    }
    let Ok(usage) = parsed.key_usage() else { return false };
    parsed.is_ca() && usage.is_none_or(|usage| usage.value.key_cert_sign())
}
