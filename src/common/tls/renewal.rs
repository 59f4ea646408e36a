//! Keeps earlier versions of the cluster's certificate for as long as members need them.
//!
//! A broker reads its chain file only at startup. It trusts what is in that file, and presents all
//! of it. So each handshake that we begin shows which of our certificates that member accepts.

use std::collections::HashMap;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, Error};

use super::material::{Material, parse};
use super::trust::Trust;
use beegate_model::event;

/// After this many seconds without a handshake, a member counts as gone. Each probe makes one.
const MEMBER_MEMORY: u64 = 600;
/// The same for warnings, which should end soon after the restart that they ask for.
const WARNING_MEMORY: u64 = 60;
/// More earlier versions are kept only if members present them.
const EARLIER_MAX: usize = 3;

/// What the files of `[cluster.tls]` held at one time.
#[derive(Debug)]
pub(super) struct Version {
    pub material: Material,
    pub trust: Trust,
}

impl Version {
    fn chain(&self) -> &[CertificateDer<'static>] {
        &self.material.certified.cert
    }

    /// Whether a member that still has `earlier` works with this version. If only authorities have
    /// changed, the operator means that to take effect.
    fn replaces(&self, earlier: &Self, now: UnixTime) -> bool {
        accepts(&self.trust, earlier.chain(), now) && accepts(&earlier.trust, self.chain(), now)
    }

    /// This version, trusting nothing but its own certificate.
    fn without_authorities(&self) -> Self {
        let own = self.chain().iter().take(1).cloned().collect();
        Self { material: self.material.clone(), trust: Trust::new(own) }
    }
}

/// A member, as of our latest handshake with it.
#[derive(Debug)]
struct Member {
    host: IpAddr,
    chain: Vec<CertificateDer<'static>>,
    trust: Trust,
    met_at: UnixTime,
}

impl Member {
    fn presents(&self, version: &Version) -> bool {
        self.chain.first() == version.chain().first()
    }

    /// Whether connections succeed in both directions with this version alone.
    fn works_with(&self, version: &Version, now: UnixTime) -> bool {
        accepts(&self.trust, version.chain(), now) && accepts(&version.trust, &self.chain, now)
    }
}

/// The versions in use, and the members that use them.
#[derive(Debug, Default)]
pub(super) struct Renewal {
    /// Oldest first. The last is what the files hold now.
    versions: Vec<Arc<Version>>,
    /// By advertised address.
    members: HashMap<String, Member>,
}

impl Renewal {
    /// Adds what the files hold now.
    pub fn add(&mut self, version: Arc<Version>, now: UnixTime) {
        if self.versions.last().is_some_and(|previous| !version.replaces(previous, now)) {
            let hint = "the previous certificate stays in use until the brokers have restarted";
            event!(Warn, "tls_renewal_pending", table = "cluster.tls", hint = quoted(hint));
        }
        for earlier in std::mem::take(&mut self.versions) {
            if !version.replaces(&earlier, now) {
                self.versions.push(earlier);
            } else if earlier.chain().first().is_some_and(|own| !version.trust.lists(own)) {
                // The authority vouches for it only until it expires, and brokers may run longer.
                self.versions.push(Arc::new(earlier.without_authorities()));
            }
        }
        if self.versions.len() > EARLIER_MAX {
            let is_used = |earlier| self.members.values().any(|member| member.presents(earlier));
            // The oldest stays, for brokers that have never restarted.
            let unused = (1..self.versions.len()).find(|&index| !is_used(&self.versions[index]));
            if let Some(index) = unused {
                self.versions.remove(index);
            }
        }
        self.versions.push(version);
    }

    /// Verifies a member against each version, and returns the error of the newest.
    pub fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let mut result = Err(CertificateError::UnknownIssuer.into());
        for version in &self.versions {
            // Brokers ask no more of each other, so a cluster outlives its shared certificate.
            if version.trust.lists_key_of(certificate) {
                return Ok(());
            }
            result =
                result.or_else(|_| version.trust.verify_issued(certificate, intermediates, now));
        }
        result
    }

    /// Records the chain of a verified member. An earlier version ends when this member has given
    /// it up, and none depends on it.
    pub fn met(
        &mut self,
        address: String,
        host: IpAddr,
        chain: &[CertificateDer<'static>],
        now: UnixTime,
    ) {
        let trust = Trust::new(chain.to_vec());
        self.members.retain(|_, other| now.as_secs() < other.met_at.as_secs() + MEMBER_MEMORY);
        self.members.insert(address, Member { host, chain: chain.to_vec(), trust, met_at: now });
        let Some(newest) = self.versions.pop() else { return };
        self.versions.retain(|earlier| {
            let depends = |member: &Member| {
                member.presents(earlier)
                    || (accepts(&earlier.trust, &member.chain, now)
                        && !member.works_with(&newest, now))
            };
            // Meeting a gateway that keeps both says nothing about brokers that are out of reach.
            let is_listed = earlier.chain().first().is_some_and(|own| chain.contains(own));
            is_listed || self.members.values().any(depends)
        });
        self.versions.push(newest);
    }

    /// The newest version that most members on `host` accept. For an unknown host, all count.
    pub fn version_for(&self, host: Option<IpAddr>, now: UnixTime) -> Option<&Arc<Version>> {
        if let [only] = self.versions.as_slice() {
            return Some(only);
        }
        let mut members = Vec::from_iter(self.members.values().filter(|it| Some(it.host) == host));
        if members.is_empty() {
            members.extend(self.members.values());
        }
        self.versions.iter().max_by_key(|version| {
            members.iter().filter(|member| accepts(&member.trust, version.chain(), now)).count()
        })
    }

    /// The validity of the first certificate to expire, of those that members present or get.
    pub fn first_to_expire(&self, now: UnixTime) -> Option<Range<i64>> {
        let mut validities =
            Vec::from_iter(self.version_for(None, now).map(|it| it.material.validity()));
        for member in self.members.values() {
            if now.as_secs() < member.met_at.as_secs() + WARNING_MEMORY
                && let Some(Ok(certificate)) = member.chain.first().map(parse)
            {
                let dates = certificate.validity();
                validities.push(dates.not_before.timestamp()..dates.not_after.timestamp());
            }
        }
        validities.into_iter().min_by_key(|validity| validity.end)
    }

    /// What to present to `host`. Like a broker's chain, it has all that we trust. Otherwise
    /// gateways would keep each other on the old certificate.
    pub fn certificate_for(&self, host: IpAddr, now: UnixTime) -> Option<CertifiedKey> {
        let mut certified = (*self.version_for(Some(host), now)?.material.certified).clone();
        for certificate in self.versions.iter().flat_map(|version| version.chain()) {
            if !certified.cert.contains(certificate) {
                certified.cert.push(certificate.clone());
            }
        }
        Some(certified)
    }
}

/// Whether a member with this trust accepts this chain.
fn accepts(trust: &Trust, chain: &[CertificateDer<'_>], now: UnixTime) -> bool {
    let Some((first, issuers)) = chain.split_first() else { return false };
    trust.lists(first) || trust.verify_issued(first, issuers, now).is_ok()
}
