//! The door for the frontends: from what a caller shows to who calls.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;

use super::core::Refusal;
use super::core::mapping::{Mapping, Rule, Who};
use super::identity::{Identity, StartError, union};
use super::passwords::Passwords;
use super::tokens::Tokens;
use beegate_config::{AuthenticationMode, CertificateSource, Config, TenantRule};
use beegate_model::{Principal, PrincipalSource, Subject};

/// Authenticates calls. Clones are the same one.
#[derive(Clone)]
pub struct Authenticator {
    shared: Arc<Shared>,
}

impl fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authenticator").finish_non_exhaustive()
    }
}

struct Shared {
    method: Method,
    /// Whether a certificate will do for a caller who shows nothing else.
    certificates: bool,
    /// Whether calls have tenants at all.
    multi_tenancy: bool,
    mapping: Arc<ArcSwap<Mapping>>,
    decisions: Decisions,
}

/// What callers have to show.
enum Method {
    Tokens(Box<Tokens>),
    Passwords(Passwords),
    Certificates,
}

/// How often callers were let in, and refused by [`Refusal::REASONS`].
#[derive(Debug, Default)]
struct Decisions {
    accepted: AtomicU64,
    refused: [AtomicU64; Refusal::REASONS.len()],
}

impl Decisions {
    fn count<T>(&self, decision: &Result<T, Refusal>) {
        let counter = match decision {
            Ok(_) => Some(&self.accepted),
            Err(refusal) => {
                let known = |reason: &&str| *reason == refusal.reason();
                let place = Refusal::REASONS.iter().position(known);
                place.and_then(|place| self.refused.get(place))
            }
        };
        if let Some(counter) = counter {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Authenticator {
    /// Starts what the configuration asks for; `None` for mode `none`.
    ///
    /// # Errors
    /// [`StartError`]; that the provider does not answer is none.
    pub fn start(config: &Config) -> Result<Option<Self>, StartError> {
        let settings = &config.authentication;
        let mapping = Arc::new(ArcSwap::from_pointee(mapping(&settings.tenant_mapping)));
        let method = match settings.mode {
            AuthenticationMode::None => return Ok(None),
            AuthenticationMode::Identity | AuthenticationMode::Oidc => {
                Method::Tokens(Box::new(Tokens::start(config, Arc::clone(&mapping))?))
            }
            AuthenticationMode::Basic => Method::Passwords(Passwords::start(settings)?),
            AuthenticationMode::Certificate => Method::Certificates,
        };
        let shared = Shared {
            method,
            certificates: settings.accept_certificates,
            multi_tenancy: config.multi_tenancy.enabled,
            mapping,
            decisions: Decisions::default(),
        };
        Ok(Some(Self { shared: Arc::new(shared) }))
    }

    /// Takes over users and the mapping of tenants. Whoever was let in by the old ones is looked at
    /// again with the next call.
    pub fn reconfigure(&self, config: &Config) {
        let settings = &config.authentication;
        let new = mapping(&settings.tenant_mapping);
        let changed = **self.shared.mapping.load() != new;
        self.shared.mapping.store(Arc::new(new));
        match &self.shared.method {
            Method::Tokens(tokens) if changed => tokens.forget(),
            Method::Tokens(_) | Method::Certificates => {}
            Method::Passwords(passwords) => passwords.reconfigure(&settings.users),
        }
    }

    /// Who calls from this address with this value of the header `authorization`, over a connection on
    /// which this certificate was shown.
    ///
    /// # Errors
    /// Why the call is refused.
    pub async fn authenticate(
        &self,
        authorization: Option<&[u8]>,
        certificate: Option<&Principal>,
        from: Option<IpAddr>,
    ) -> Result<Identity, Refusal> {
        let decision = self.shared.decide(authorization, certificate, from).await;
        self.shared.decisions.count(&decision);
        decision
    }

    /// What a refused caller is told to show, as value of the header `www-authenticate`; the JVM
    /// gateway says nothing for tokens (rest-v2 §4).
    #[must_use]
    pub fn challenge(&self) -> Option<&'static str> {
        let basic = matches!(self.shared.method, Method::Passwords(_));
        basic.then_some("Basic realm=\"Zeebe\", charset=\"UTF-8\"")
    }

    /// How often callers were let in, and how often they were refused, by reason.
    #[must_use]
    pub fn decisions(&self) -> (u64, Vec<(&'static str, u64)>) {
        let Decisions { accepted, refused } = &self.shared.decisions;
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let refused = Refusal::REASONS.into_iter().zip(refused.iter().map(read));
        (read(accepted), refused.collect())
    }
}

impl Shared {
    async fn decide(
        &self,
        authorization: Option<&[u8]>,
        certificate: Option<&Principal>,
        from: Option<IpAddr>,
    ) -> Result<Identity, Refusal> {
        match (&self.method, authorization, certificate) {
            (Method::Certificates, _, None) => Err(Refusal::NoCertificate),
            (Method::Certificates, _, Some(shown)) => Ok(self.certified(shown)),
            (_, None, Some(shown)) if self.certificates => Ok(self.certified(shown)),
            (Method::Tokens(tokens), value, _) => tokens.identify(value).await,
            (Method::Passwords(passwords), value, _) => {
                let user = passwords.identify(value, from).await?;
                let tenants = self.multi_tenancy.then(|| {
                    let mapped = self.mapping.load().of_user(&user.name);
                    union(&user.tenants, mapped)
                });
                let subject = Subject::user(&user.name).into();
                let name = Some(Arc::clone(&user.name));
                Ok(Identity { name, subject, tenants, expires: None })
            }
        }
    }

    fn certified(&self, shown: &Principal) -> Identity {
        let mapped = || self.mapping.load().of_certificate(shown).into();
        let tenants = self.multi_tenancy.then(mapped);
        let subject = Subject::client(&shown.name).into();
        Identity { name: Some(Arc::clone(&shown.name)), subject, tenants, expires: None }
    }
}

/// The configured rules; each names one kind of caller, which was checked with the configuration.
fn mapping(rules: &[TenantRule]) -> Mapping {
    let rule = |rule: &TenantRule| {
        let who = match rule.source() {
            Some(source) if !rule.certificate.is_empty() => Who::Certificate(Principal {
                name: rule.certificate.as_str().into(),
                source: match source {
                    CertificateSource::Uri => PrincipalSource::Uri,
                    CertificateSource::Dns => PrincipalSource::Dns,
                    CertificateSource::CommonName => PrincipalSource::CommonName,
                    CertificateSource::Fingerprint => PrincipalSource::Fingerprint,
                },
            }),
            _ if !rule.user.is_empty() => Who::User(rule.user.clone()),
            _ => Who::Claim { name: rule.claim.clone(), value: rule.value.clone() },
        };
        Rule { who, tenants: rule.tenants.clone() }
    };
    Mapping::new(rules.iter().map(rule).collect())
}
