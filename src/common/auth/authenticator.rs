//! The frontends' entry point: turns the credentials of a call into an identity.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use tokio::sync::watch;

use super::claimant::Claimant;
use super::cluster::{Cluster, Lease, Protection};
use super::core::Refusal;
use super::core::credentials::Credentials;
use super::core::mapping::{Mapping, Matcher, Rule};
use super::grant::{Grant, Holder, Rights};
use super::identity::{Identity, StartError, union};
use super::passwords::Passwords;
use super::tokens::{LastToken, Tokens};
use beegate_config::{
    Authentication, AuthenticationMode, CertificateSource, Config, ReadsApi, TenantRule,
};
use beegate_model::{Principal, PrincipalSource, Subject};
use beegate_runtime::clock;

/// Authenticates calls. Clones share their state.
#[derive(Clone)]
pub struct Authenticator {
    shared: Arc<Shared>,
}

impl fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authenticator").finish_non_exhaustive()
    }
}

/// The grounds on which a call is accepted.
#[derive(Debug)]
pub enum Access {
    /// beegate verified the credentials, and checks the caller's tenants itself.
    Local(Identity),
    /// The cluster verified the credentials or knows the caller. Its brokers check tenants and permissions.
    Cluster(Identity, Lease),
}

struct Shared {
    method: Method,
    /// The embedded broker, if it decides on the tenants of callers that `method` verifies locally.
    broker: Option<Arc<Cluster>>,
    /// Whether callers log in as the embedded broker's stored users.
    stored_users: bool,
    /// Whether a client certificate is enough for a call without an `authorization` header.
    accept_certificates: bool,
    multi_tenancy: bool,
    /// `authentication.physical_tenants`.
    physical_tenants: Vec<String>,
    mapping: Arc<ArcSwap<Mapping>>,
    /// Announces reloads to each [`Grant`].
    rights: watch::Sender<Arc<Rights>>,
    decisions: Decisions,
}

/// How credentials are verified.
enum Method {
    Tokens(Arc<Tokens>),
    Passwords(Arc<Passwords>),
    Certificates,
    Cluster(Arc<Cluster>),
}

/// Counts accepted calls, and refused ones by [`Refusal::REASONS`].
#[derive(Debug, Default)]
struct Decisions {
    accepted: AtomicU64,
    refused: [AtomicU64; Refusal::REASONS.len()],
}

impl Decisions {
    fn count(&self, decision: &Result<Access, Refusal>) {
        let counter = match decision {
            Ok(_) => Some(&self.accepted),
            Err(refusal) => {
                let index = Refusal::REASONS.iter().position(|reason| *reason == refusal.reason());
                index.and_then(|index| self.refused.get(index))
            }
        };
        if let Some(counter) = counter {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Authenticator {
    /// Starts the configured method. Returns `None` if every call is anonymous.
    ///
    /// # Errors
    /// [`StartError`]. An unreachable identity provider or cluster is not an error.
    pub fn start(config: &Config, api: &ReadsApi) -> Result<Option<Self>, StartError> {
        let settings = &config.authentication;
        let mapping = Arc::new(ArcSwap::from_pointee(mapping(&settings.tenant_mapping)));
        let method = match settings.mode {
            AuthenticationMode::None => return Ok(None),
            AuthenticationMode::Cluster => Method::Cluster(Cluster::start(config, api)?),
            AuthenticationMode::Identity | AuthenticationMode::Oidc => {
                Method::Tokens(Arc::new(Tokens::start(config, Arc::clone(&mapping))?))
            }
            AuthenticationMode::Basic => Method::Passwords(Passwords::start(settings)?.into()),
            AuthenticationMode::Certificate => Method::Certificates,
        };
        let stored_users = config.broker.callers.stored_users;
        let asks_broker = config.enforces_authorizations() && !stored_users;
        let shared = Shared {
            method,
            broker: asks_broker.then(|| Cluster::start(config, api)).transpose()?,
            stored_users,
            accept_certificates: settings.accept_certificates,
            multi_tenancy: config.multi_tenancy.enabled,
            physical_tenants: settings.physical_tenants.clone(),
            mapping,
            rights: watch::Sender::new(rights(settings)),
            decisions: Decisions::default(),
        };
        Ok(Some(Self { shared: Arc::new(shared) }))
    }

    /// Applies changed users and tenant mappings. Cached callers are checked again on their next
    /// call, and the open calls of those who lose rights end.
    pub fn reconfigure(&self, config: &Config) {
        let settings = &config.authentication;
        let new = mapping(&settings.tenant_mapping);
        let changed = **self.shared.mapping.load() != new;
        self.shared.mapping.store(Arc::new(new));
        match &self.shared.method {
            Method::Tokens(tokens) if changed => tokens.clear_cache(),
            Method::Passwords(passwords) => passwords.reconfigure(&settings.users),
            _ => {}
        }
        let rights = rights(settings);
        if *self.shared.rights.borrow() != rights {
            self.shared.rights.send_replace(rights);
        }
    }

    /// Watches what the configuration and the identity provider grant these credentials; `None` if
    /// that cannot change. Call it before [`Self::authenticate`], so that no change is missed.
    pub fn grant(
        &self,
        authorization: Option<&[u8]>,
        certificate: Option<&Principal>,
    ) -> Option<Grant> {
        let shared = &self.shared;
        let holder = match (&shared.method, authorization) {
            (Method::Passwords(passwords), Some(value)) => Holder::User {
                name: Credentials::parse(value).ok()?.user,
                authorization: value.into(),
                passwords: Arc::clone(passwords),
            },
            (Method::Tokens(tokens), Some(value)) => Holder::Token {
                authorization: value.into(),
                tokens: Arc::clone(tokens),
                withdrawals: tokens.keys.withdrawals(),
            },
            _ if !shared.multi_tenancy => return None,
            (Method::Cluster(_), _) => return None,
            _ => Holder::Certificate(certificate?.clone()),
        };
        // A reload changes only users and tenants.
        let depends_on_reloads = shared.multi_tenancy || matches!(holder, Holder::User { .. });
        Some(Grant::new(holder, depends_on_reloads.then(|| shared.rights.subscribe())))
    }

    /// Authenticates a call by its `authorization` header or its connection's client certificate.
    /// `last` is the connection's previous token. `physical_tenant` is `None` for the default one.
    pub async fn authenticate(
        &self,
        last: Option<&LastToken>,
        authorization: Option<&[u8]>,
        certificate: Option<&Principal>,
        peer: Option<IpAddr>,
        physical_tenant: Option<&Arc<str>>,
    ) -> Result<Access, Refusal> {
        let shared = &self.shared;
        let decision = match &shared.method {
            Method::Cluster(cluster) => {
                let verified = Lease::acquire(cluster, last, authorization, peer, physical_tenant);
                verified.await.map(|(identity, lease)| Access::Cluster(identity, lease))
            }
            Method::Certificates => shared.certified(certificate),
            _ if shared.accept_certificates && authorization.is_none() && certificate.is_some() => {
                shared.certified(certificate)
            }
            Method::Tokens(tokens) => tokens.identify(authorization, last).await.map(Access::Local),
            Method::Passwords(passwords) => shared.user(passwords, authorization, peer).await,
        };
        let decision = match (decision, physical_tenant) {
            (Ok(Access::Local(identity)), Some(name)) => {
                let tenants = identity.tenants.as_deref().unwrap_or_default();
                let granted = self.check_physical_tenant(name, tenants.iter().map(String::as_str));
                granted.map(|()| Access::Local(identity))
            }
            (decision, _) => decision,
        };
        let decision = match (decision, &shared.broker) {
            (Ok(Access::Local(identity)), Some(broker)) => {
                let resolved = Lease::for_verified(broker, identity, peer).await;
                resolved.map(|(identity, lease)| Access::Cluster(identity, lease))
            }
            (decision, _) => decision,
        };
        shared.decisions.count(&decision);
        decision
    }

    /// Whose credentials a refused `authorization` header claims to have.
    pub fn claimant(&self, authorization: &[u8]) -> Option<Claimant> {
        let principal = match &self.shared.method {
            Method::Tokens(tokens) => Some(&tokens.rules.principal),
            _ => None,
        };
        Claimant::of(authorization, principal, clock::wall())
    }

    /// Checks that an accepted caller with these tenants may use a physical tenant other than the
    /// default one. Each has its own users, issuers and audiences, which only the cluster knows.
    ///
    /// # Errors
    /// [`Refusal::PhysicalTenant`].
    pub fn check_physical_tenant<'t>(
        &self,
        name: &str,
        mut tenants: impl Iterator<Item = &'t str>,
    ) -> Result<(), Refusal> {
        let is_granted = matches!(self.shared.method, Method::Cluster(_))
            || self.shared.physical_tenants.iter().any(|granted| granted == name)
            || tenants.any(|tenant| tenant.split_once('/').is_some_and(|(of, _)| of == name));
        is_granted.ok_or(Refusal::PhysicalTenant)
    }

    /// Whether it leaves credentials to a REST API that verifies none.
    pub fn relies_on_open_api(&self) -> bool {
        self.protection() == Some(Protection::Open)
    }

    /// Why it has never been able to check credentials. A later outage does not count.
    pub fn obstacle(&self) -> Option<String> {
        match &self.shared.method {
            // Callers with a certificate need no keys.
            Method::Tokens(_) if self.shared.accept_certificates => None,
            Method::Tokens(_) if self.awaits_keys() => {
                Some(self.provider_error().unwrap_or_else(|| Refusal::NoKeys.to_string()))
            }
            Method::Cluster(cluster) if !self.shared.stored_users => {
                cluster.obstacle().map(str::to_owned)
            }
            _ => None,
        }
    }

    /// Whether it refuses all tokens, because it has never had the identity provider's keys.
    pub fn awaits_keys(&self) -> bool {
        matches!(&self.shared.method, Method::Tokens(tokens) if !tokens.keys.were_fetched())
    }

    /// Why the latest fetch of the identity provider's keys failed.
    pub fn provider_error(&self) -> Option<String> {
        let Method::Tokens(tokens) = &self.shared.method else { return None };
        tokens.keys.error.lock().clone()
    }

    /// What the probes of the cluster's REST API have found; `None` if there has been none.
    pub fn protection(&self) -> Option<Protection> {
        match &self.shared.method {
            Method::Cluster(cluster) => cluster.protection(),
            _ => None,
        }
    }

    /// The `www-authenticate` header of a 401. The JVM gateway sends none for tokens (rest-v2 §4),
    /// and a cluster sends no Basic challenge, so that browsers do not prompt for a password.
    pub fn challenge(&self) -> Option<&'static str> {
        let basic = self.shared.stored_users || matches!(self.shared.method, Method::Passwords(_));
        basic.then_some("Basic realm=\"Zeebe\", charset=\"UTF-8\"")
    }

    /// The number of accepted calls, and the number of refused calls by reason.
    pub fn decisions(&self) -> (u64, Vec<(&'static str, u64)>) {
        let Decisions { accepted, refused } = &self.shared.decisions;
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let refused = Refusal::REASONS.into_iter().zip(refused.iter().map(read));
        (read(accepted), refused.collect())
    }
}

impl Shared {
    async fn user(
        &self,
        passwords: &Passwords,
        authorization: Option<&[u8]>,
        peer: Option<IpAddr>,
    ) -> Result<Access, Refusal> {
        let user = passwords.identify(authorization, peer).await?;
        let tenants = self.multi_tenancy.then(|| {
            let mapped = self.mapping.load().for_user(&user.name);
            union(&user.tenants, mapped)
        });
        let subject = user.subject.clone();
        Ok(Access::Local(Identity { subject, tenants, expires: None }))
    }

    fn certified(&self, certificate: Option<&Principal>) -> Result<Access, Refusal> {
        let principal = certificate.ok_or(Refusal::NoCertificate)?;
        let mapped = || self.mapping.load().for_certificate(principal).into();
        let tenants = self.multi_tenancy.then(mapped);
        let subject = Subject::client(&principal.name).into();
        Ok(Access::Local(Identity { subject, tenants, expires: None }))
    }
}

fn rights(settings: &Authentication) -> Arc<Rights> {
    Arc::new(Rights { users: settings.users.clone(), mapping: mapping(&settings.tenant_mapping) })
}

/// Converts the configured rules. Validation has ensured that each matches one kind of caller.
fn mapping(rules: &[TenantRule]) -> Mapping {
    let rule = |rule: &TenantRule| {
        let matcher = match rule.source() {
            Some(source) if !rule.certificate.is_empty() => Matcher::Certificate(Principal {
                name: rule.certificate.as_str().into(),
                source: match source {
                    CertificateSource::Uri => PrincipalSource::Uri,
                    CertificateSource::Dns => PrincipalSource::Dns,
                    CertificateSource::CommonName => PrincipalSource::CommonName,
                    CertificateSource::Fingerprint => PrincipalSource::Fingerprint,
                },
            }),
            _ if !rule.user.is_empty() => Matcher::User(rule.user.clone()),
            _ => Matcher::Claim { path: rule.claim.clone(), value: rule.value.clone() },
        };
        Rule { matcher, tenants: rule.tenants.clone() }
    };
    Mapping::new(rules.iter().map(rule).collect())
}
