//! Which client certificates a port admits: its authorities and their revocation lists.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, Error};
use webpki::{CertRevocationList, EndEntityCert, OwnedCertRevocationList};
use x509_parser::num_bigint::BigUint;

use super::crypto::provider;
use super::material::{Part, Problem, seconds};
use super::pem::{self, PemError, Role};
use super::trust::{Trust, verify_listed};

/// How far an issuer's clock may be ahead of ours, in seconds.
const CLOCK_SKEW: i64 = 24 * 3600;

/// Why a certificate that was admitted no longer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withdrawal {
    /// A list names it, or one of its issuers.
    Revoked,
    /// Its entry or its authority has left the file.
    Untrusted,
}

impl Withdrawal {
    /// Its name in the log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Revoked => "revoked",
            Self::Untrusted => "untrusted",
        }
    }
}

/// The contents of `client_ca_file` and `client_crl_file`.
#[derive(Debug)]
pub(super) struct Callers {
    trust: Trust,
    /// Verifies issued certificates. `None` if no entry is an authority.
    issued: Option<Arc<dyn ClientCertVerifier>>,
    /// An outdated list still counts, so that a late issuer does not lock everybody out.
    lists: Vec<List>,
    /// Whether every certificate needs a list from its issuer.
    needs_list: bool,
}

impl Callers {
    /// Without a file of revocation lists, any that stand among the authorities count.
    pub fn read(
        authorities: &[u8],
        lists: Option<&[u8]>,
        now: UnixTime,
    ) -> Result<Self, (Part, Problem)> {
        let trust = Trust::read(authorities, Role::Client).map_err(|e| (Part::Authorities, e))?;
        let needs_list = lists.is_some();
        let part = if needs_list { Part::Lists } else { Part::Authorities };
        let lists = newest_lists(lists.unwrap_or(authorities), now).map_err(|e| (part, e))?;
        if needs_list && lists.is_empty() {
            return Err((part, PemError::NoList.into()));
        }
        let mut issued = None;
        if !trust.authorities().is_empty() {
            let roots = Arc::clone(trust.authorities());
            let mut builder = WebPkiClientVerifier::builder_with_provider(roots, provider())
                .with_crls(lists.iter().map(|list| list.der.clone()));
            if !needs_list {
                builder = builder.allow_unknown_revocation_status();
            }
            issued = Some(builder.build().map_err(|e| (part, Problem::List(e.to_string())))?);
        }
        Ok(Self { trust, issued, lists, needs_list })
    }

    /// The earliest `nextUpdate` of the lists, in seconds since the Unix epoch.
    pub fn lists_until(&self) -> Option<i64> {
        self.lists.iter().filter_map(|list| list.next_update).min()
    }

    pub fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let clarify = |error| self.trust.clarify(error, certificate);
        if self.trust.lists(certificate) {
            verify_listed(certificate, Role::Client, now)?;
            // It needs no path to an authority, but the lists on such a path still count.
            if let Some(issued) = &self.issued
                && let Err(error) = issued.verify_client_cert(certificate, intermediates, now)
                && matches!(
                    error,
                    Error::InvalidCertificate(CertificateError::Revoked)
                        | Error::InvalidCertRevocationList(_)
                )
            {
                return Err(error);
            }
        } else if let Some(issued) = &self.issued {
            issued.verify_client_cert(certificate, intermediates, now).map_err(clarify)?;
        } else {
            return Err(clarify(CertificateError::UnknownIssuer.into()));
        }
        Ok(self.verify_not_revoked(certificate)?)
    }

    /// Judges a chain that earlier files have admitted at `admitted_at`. Neither its expiry nor a
    /// missing or unusable list withdraws it.
    pub fn withdrawal(
        &self,
        chain: &[CertificateDer<'_>],
        admitted_at: UnixTime,
    ) -> Option<Withdrawal> {
        let (certificate, intermediates) = chain.split_first()?;
        let error = self.verify(certificate, intermediates, admitted_at).err()?;
        // Another error, such as the missing list of an issuer, may hide the revocation.
        if self.verify_not_revoked(certificate) == Err(CertificateError::Revoked) {
            return Some(Withdrawal::Revoked);
        }
        let Error::InvalidCertificate(error) = error else { return None };
        match error {
            CertificateError::Revoked => Some(Withdrawal::Revoked),
            CertificateError::UnknownRevocationStatus | CertificateError::ExpiredContext { .. } => {
                None
            }
            _ => Some(Withdrawal::Untrusted),
        }
    }

    /// rustls reads only one list of an issuer, and none without a path to an authority.
    fn verify_not_revoked(&self, certificate: &CertificateDer<'_>) -> Result<(), CertificateError> {
        let parsed =
            EndEntityCert::try_from(certificate).map_err(|_| CertificateError::BadEncoding)?;
        let mut lacks_list = self.needs_list;
        for list in self.lists.iter().filter(|list| list.parsed.issuer() == parsed.issuer()) {
            if !matches!(list.parsed.find_serial(parsed.serial()), Ok(None)) {
                return Err(CertificateError::Revoked);
            }
            lacks_list = false;
        }
        if lacks_list { Err(CertificateError::UnknownRevocationStatus) } else { Ok(()) }
    }
}

/// A revocation list. Times are in seconds since the Unix epoch.
#[derive(Debug)]
struct List {
    der: CertificateRevocationListDer<'static>,
    parsed: CertRevocationList<'static>,
    issued_at: i64,
    number: Option<BigUint>,
    next_update: Option<i64>,
}

impl List {
    fn parse(der: CertificateRevocationListDer<'static>) -> Result<Self, Problem> {
        let problem = |cause: &str| Problem::List(cause.to_owned());
        let (_, fields) =
            x509_parser::parse_x509_crl(&der).map_err(|_| problem("it is damaged"))?;
        if fields.version().is_none() {
            return Err(problem("it is of version 1; openssl ca makes version 2 with `crlnumber`"));
        }
        let parsed = OwnedCertRevocationList::from_der(&der).map_err(|_| {
            problem("it must be complete and direct (no delta), with a number and a next update")
        })?;
        Ok(Self {
            parsed: parsed.into(),
            issued_at: fields.last_update().timestamp(),
            number: fields.crl_number().cloned(),
            next_update: fields.next_update().map(|time| time.timestamp()),
            der,
        })
    }

    /// Which certificates it covers.
    fn scope(&self) -> (&[u8], Option<&[u8]>) {
        (self.parsed.issuer(), self.parsed.issuing_distribution_point())
    }
}

/// The newest list of each scope. The newest of all is first, because rustls takes the first that
/// covers a certificate. Lists that were signed in advance come last and replace none, because they
/// lack the revocations since then.
fn newest_lists(text: &[u8], now: UnixTime) -> Result<Vec<List>, Problem> {
    let has_begun = |list: &List| list.issued_at - CLOCK_SKEW <= seconds(now);
    let all = pem::revocation_lists(text)?.into_iter().map(List::parse);
    let mut all = all.collect::<Result<Vec<_>, _>>()?;
    all.sort_by_key(|list| (has_begun(list), list.issued_at, list.number.clone()));
    let mut newest: Vec<List> = Vec::new();
    for list in all.into_iter().rev() {
        if !has_begun(&list) || newest.iter().all(|newer| newer.scope() != list.scope()) {
            newest.push(list);
        }
    }
    Ok(newest)
}
