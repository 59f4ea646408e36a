//! Verifies bearer tokens.
//!
//! A verified token is cached by its digest until it expires, so only its first call costs a
//! signature check. A connection also remembers its last token, which spares the digest and the
//! cache's lock.

use std::fmt;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use aws_lc_rs::digest;
use hashlink::LruCache;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, oneshot, watch};

use super::client::{Client, FetchError};
use super::core::Refusal;
use super::core::credentials::bearer_token;
use super::core::jwks::Key;
use super::core::jwt::Token;
use super::core::keys::{KeyCache, Lookup};
use super::core::mapping::Mapping;
use super::core::principal::PrincipalClaims;
use super::core::rules::{Rules, Verified};
use super::core::tenants::{Freshness, Tenants};
use super::core::verdicts::Digest;
use super::expiry::{self, SWEEP_INTERVAL};
use super::identity::{Identity, StartError, union};
use super::provider::{self, KeySource, Keys, Provider, TenantsRequest};
use super::subject::SharedSubject;
use beegate_config::{AuthenticationMode, Config, HttpUrl, IdentityProvider};
use beegate_model::{Millis, event};
use beegate_runtime::clock::{self, Clock, whole_millis};
use beegate_tls::Egress;

/// Minimum time between two warnings of one kind, in milliseconds.
const WARNING_INTERVAL: i64 = 10_000;
/// Lookups of one key: an immediate one, and one after each fetch that was in progress.
const LOOKUPS: usize = 3;
/// Minimum time between two checks of an open call's tenants, however short the cache time is.
const RECHECK_MIN: Duration = Duration::from_secs(1);

/// Verifies tokens.
pub(super) struct Tokens {
    pub(super) rules: Rules,
    pub(super) keys: Arc<Keys>,
    cache: Arc<Cache>,
    multi_tenancy: bool,
    /// Whether tenants are fetched from Identity.
    fetches_tenants: bool,
    /// `compatibility.exact`. The JVM gateway takes an outage of the provider for a refusal.
    is_exact: bool,
    mapping: Arc<ArcSwap<Mapping>>,
    freshness: Freshness,
    requests: mpsc::Sender<TenantsRequest>,
    /// How long a call waits for keys or tenants.
    timeout: Duration,
    clock: Clock,
    warned_of_tenants: AtomicI64,
    warned_of_short_key: AtomicI64,
}

/// The cache of verified tokens.
struct Cache {
    tokens: Mutex<LruCache<Digest, Arc<Cached>>>,
    /// How often the cache was cleared. It changes only while `tokens` is locked.
    generation: AtomicU64,
}

/// The token that was last accepted on a connection.
#[derive(Default)]
pub struct LastToken {
    verified: Mutex<Option<(Box<str>, Arc<Cached>)>>,
    /// Mode `cluster` keeps the header with its digest, and looks up the decision for each call.
    digested: Mutex<Option<(Box<[u8]>, Digest)>>,
}

impl fmt::Debug for LastToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LastToken").finish_non_exhaustive()
    }
}

impl LastToken {
    fn recognise(&self, token: &str, generation: u64) -> Option<Arc<Cached>> {
        let last = self.verified.lock();
        let (known, cached) = last.as_ref()?;
        let is_valid = cached.generation == generation && clock::wall() < cached.expires;
        (is_same(known.as_bytes(), token.as_bytes()) && is_valid).then(|| Arc::clone(cached))
    }

    /// The digest of a header, which is computed only if it differs from the last one.
    pub(super) fn digest(&self, header: &[u8], compute: impl FnOnce() -> Digest) -> Digest {
        match &mut *self.digested.lock() {
            Some((known, digest)) if is_same(known, header) => *digest,
            last => last.insert((header.into(), compute())).1,
        }
    }
}

/// Compares without an early exit, because a proxy sends several callers over one connection.
fn is_same(known: &[u8], given: &[u8]) -> bool {
    let difference = known.iter().zip(given).fold(0, |bits, (a, b)| bits | (a ^ b));
    known.len() == given.len() && std::hint::black_box(difference) == 0
}

/// A verified token.
struct Cached {
    /// That of the cache when its verification began.
    generation: u64,
    expires: Millis,
    subject: SharedSubject,
    /// The tenants from the token's claim and from mapping rules.
    claimed: Arc<[String]>,
    tenants: Mutex<Tenants>,
    /// Held by the call that fetches the tenants.
    fetching: tokio::sync::Mutex<()>,
}

impl Cached {
    fn tenants(&self) -> MutexGuard<'_, Tenants> {
        self.tenants.lock()
    }
}

impl Tokens {
    /// Starts the thread that talks to the provider.
    ///
    /// # Errors
    /// [`StartError`]. An unreachable provider is not an error.
    pub(super) fn start(
        config: &Config,
        mapping: Arc<ArcSwap<Mapping>>,
    ) -> Result<Self, StartError> {
        let settings = &config.authentication;
        let oidc = settings.mode == AuthenticationMode::Oidc;
        let millis = |duration| Millis(whole_millis(duration));
        let multi_tenancy = config.multi_tenancy.enabled;
        let claim = multi_tenancy && !settings.tenants_claim.is_empty();
        let fetches_tenants = multi_tenancy && !claim && !settings.identity_base_url.is_empty();
        let provider = Provider {
            client: Client::new(
                "authentication.ca_file",
                &settings.ca_file,
                settings.timeout,
                Egress::Environment,
            )?,
            key_source: key_source(config, oidc)?,
            tenants_url: match fetches_tenants {
                false => None,
                true => Some(address(
                    "identity_base_url",
                    settings.identity_base_url.expose(),
                    "/api/tenants/for-token",
                )?),
            },
        };
        let clock = Clock::system();
        let tokens = Mutex::new(LruCache::new(settings.token_cache));
        let cache = Arc::new(Cache { tokens, generation: AtomicU64::new(0) });
        let shared = Arc::clone(&cache);
        let key_cache =
            KeyCache::new(millis(settings.keys_refresh), millis(settings.keys_cooldown));
        let keys = Arc::new(Keys::new(key_cache, clock, move || clear(&shared)));
        let requests = provider::start(provider, Arc::clone(&keys), sweep(Arc::clone(&cache)))?;
        Ok(Self {
            rules: Rules {
                audiences: settings.audience.clone(),
                issuer: oidc.then(|| settings.issuer.clone()),
                tenants_claim: claim.then(|| settings.tenants_claim.clone()),
                principal: PrincipalClaims::new(settings),
                needs_principal: oidc,
                skew: millis(settings.clock_skew),
                nbf_skew: millis(settings.nbf_skew),
            },
            keys,
            cache,
            multi_tenancy,
            fetches_tenants,
            is_exact: config.compatibility.exact,
            mapping,
            freshness: Freshness {
                cached: millis(settings.tenants_cache),
                outage: millis(settings.tenants_outage),
            },
            requests,
            // One request for the discovery document, one for the keys.
            timeout: settings.timeout * 2 + Duration::from_secs(1),
            clock,
            warned_of_tenants: AtomicI64::new(0),
            warned_of_short_key: AtomicI64::new(0),
        })
    }

    /// Forces every token to be verified again.
    pub(super) fn clear_cache(&self) {
        clear(&self.cache);
    }

    /// Identifies the caller by an `authorization` header. The prefix `Bearer ` is optional and
    /// case-insensitive (gateway-behaviour §6).
    pub(super) async fn identify(
        &self,
        value: Option<&[u8]>,
        last: Option<&LastToken>,
    ) -> Result<Identity, Refusal> {
        let token = token_in(value.ok_or(Refusal::Missing)?)?;
        let generation = self.cache.generation.load(Ordering::Acquire);
        let cached = match last.and_then(|last| last.recognise(token, generation)) {
            Some(cached) => cached,
            None => {
                let cached = self.verify(token, generation).await?;
                if let Some(last) = last {
                    *last.verified.lock() = Some((token.into(), Arc::clone(&cached)));
                }
                cached
            }
        };
        let tenants = match (self.multi_tenancy, self.fetches_tenants) {
            (false, _) => None,
            (true, false) => Some(Arc::clone(&cached.claimed)),
            (true, true) => Some(self.all_tenants(token, &cached).await?),
        };
        Ok(Identity { subject: cached.subject.clone(), tenants, expires: Some(cached.expires) })
    }

    /// Resolves when the provider withdraws an accepted token's key, or Identity refuses the token or
    /// takes one of the `granted` tenants from it. Neither an outage nor the expiry counts.
    pub(super) async fn revoked(
        &self,
        authorization: &[u8],
        withdrawals: watch::Receiver<()>,
        granted: &[String],
    ) -> Refusal {
        // The JVM gateway checks a call only when it begins.
        if self.is_exact {
            return pending().await;
        }
        let token = match token_in(authorization) {
            Ok(token) => token,
            Err(refusal) => return refusal,
        };
        tokio::select! {
            refusal = self.key_withdrawn(token, withdrawals) => refusal,
            // Boxed, so that other calls do not carry its state.
            refusal = async { Box::pin(self.tenant_withdrawn(token, granted)).await },
                if self.fetches_tenants => refusal,
        }
    }

    async fn key_withdrawn(&self, token: &str, mut withdrawals: watch::Receiver<()>) -> Refusal {
        while withdrawals.changed().await.is_ok() {
            let verified = Token::parse(token).and_then(|parsed| {
                let keys = self.keys.published(parsed.key_id.as_deref());
                parsed.verify(keys.iter().map(AsRef::as_ref))
            });
            if verified.is_err() {
                return Refusal::UnknownKey;
            }
        }
        pending().await
    }

    async fn tenant_withdrawn(&self, token: &str, granted: &[String]) -> Refusal {
        // All open calls of a token then share one request.
        let cached = self.freshness.cached.max(RECHECK_MIN.into());
        let rule = Freshness { cached, ..self.freshness };
        let mut pause = RECHECK_MIN;
        loop {
            tokio::time::sleep(pause).await;
            let generation = self.cache.generation.load(Ordering::Acquire);
            let cached = match self.verify(token, generation).await {
                Ok(cached) => cached,
                Err(Refusal::Expired) => return pending().await,
                Err(_) => continue,
            };
            match self.tenants(token, &cached, rule).await {
                Ok(fetched) => {
                    let has = |tenant| fetched.contains(tenant) || cached.claimed.contains(tenant);
                    if !granted.iter().all(has) {
                        return Refusal::Changed;
                    }
                }
                Err(refusal) if refusal.is_unavailable() => {}
                Err(refusal) => return refusal,
            }
            let stale_at = cached.tenants().stale_at(rule);
            pause = self.clock.until(stale_at.unwrap_or(self.clock.now() + rule.cached));
            pause = pause.max(RECHECK_MIN);
        }
    }
}

fn token_in(authorization: &[u8]) -> Result<&str, Refusal> {
    let token = bearer_token(authorization).unwrap_or(authorization);
    std::str::from_utf8(token).map_err(|_| Refusal::Malformed("not UTF-8"))
}

/// Needed when a key is withdrawn or the tenant mapping changes.
fn clear(cache: &Cache) {
    let mut tokens = cache.tokens.lock();
    cache.generation.fetch_add(1, Ordering::Release);
    tokens.clear();
}

async fn sweep(cache: Arc<Cache>) {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        let wall = clock::wall();
        let _removed = expiry::remove(&mut cache.tokens.lock(), |token| token.expires <= wall);
    }
}

fn key_source(config: &Config, oidc: bool) -> Result<KeySource, StartError> {
    let settings = &config.authentication;
    let backend = settings.issuer_backend_url.expose();
    if !settings.jwks_url.is_empty() {
        let url = settings.jwks_url.expose();
        address("jwks_url", url, "")?;
        return Ok(KeySource::Document(url.to_owned()));
    }
    if !oidc && settings.provider == IdentityProvider::Keycloak {
        let path = "/protocol/openid-connect/certs";
        return Ok(KeySource::Document(address("issuer_backend_url", backend, path)?));
    }
    let (key, base) = match backend {
        "" => ("issuer", settings.issuer.as_str()),
        backend => ("issuer_backend_url", backend),
    };
    let issuer = oidc.then(|| settings.issuer.clone());
    Ok(KeySource::Discovery(address(key, base, "")?, issuer))
}

fn address(key: &'static str, base: &str, path: &str) -> Result<String, StartError> {
    let url = format!("{}{path}", base.trim_end_matches('/'));
    url.parse::<HttpUrl>().map_err(|_| StartError::Address { key, value: base.into() })?;
    Ok(url)
}

impl Tokens {
    /// Verifies the token unless it is cached.
    async fn verify(&self, token: &str, generation: u64) -> Result<Arc<Cached>, Refusal> {
        let mut digest = Digest::default();
        digest.copy_from_slice(digest::digest(&digest::SHA256, token.as_bytes()).as_ref());
        let cached = self.cache.tokens.lock().get(&digest).cloned();
        if let Some(cached) = cached {
            return if clock::wall() < cached.expires { Ok(cached) } else { Err(Refusal::Expired) };
        }
        let parsed = Token::parse(token)?;
        let keys = self.keys(parsed.key_id.as_deref()).await?;
        let claims = parsed.verify(keys.iter().map(AsRef::as_ref)).inspect_err(|refusal| {
            // Refusals are logged at level debug, but only an operator can repair this one.
            if *refusal == Refusal::ShortKey && self.may_warn(&self.warned_of_short_key) {
                event!(Warn, "identity_key_too_short", cause = quoted(refusal));
            }
        })?;
        let Verified { expires, subject, tenants } = self.rules.check(&claims, clock::wall())?;
        let mapped = self.mapping.load().for_claims(&claims);
        let cached = Arc::new(Cached {
            generation,
            expires,
            subject: subject.into(),
            claimed: union(&tenants.unwrap_or_default().into(), mapped),
            tenants: Mutex::default(),
            fetching: tokio::sync::Mutex::default(),
        });
        let mut tokens = self.cache.tokens.lock();
        // Calls that waited for the keys together share one entry, so only one of them fetches
        // tenants.
        if let Some(first) = tokens.get(&digest) {
            return Ok(Arc::clone(first));
        }
        // The key may have been withdrawn in the meantime.
        if self.cache.generation.load(Ordering::Acquire) == generation {
            tokens.insert(digest, Arc::clone(&cached));
        }
        Ok(cached)
    }

    async fn keys(&self, id: Option<&str>) -> Result<Vec<Arc<Key>>, Refusal> {
        let mut fetches = self.keys.fetches();
        for attempt in 0..LOOKUPS {
            match self.keys.lookup(id, attempt > 0) {
                Lookup::Found(keys) => return Ok(keys),
                // The provider may have published the key since it last responded.
                Lookup::Unknown if !self.is_exact && self.keys.error.lock().is_some() => break,
                Lookup::Unknown => return Err(Refusal::UnknownKey),
                Lookup::Unavailable => return Err(Refusal::NoKeys),
                Lookup::Fetch | Lookup::Wait => {}
            }
            let finished = tokio::time::timeout(self.timeout, fetches.changed()).await;
            if !matches!(finished, Ok(Ok(()))) {
                break;
            }
        }
        Err(Refusal::NoKeys)
    }

    /// The tenants from Identity and from mapping rules.
    async fn all_tenants(&self, token: &str, cached: &Cached) -> Result<Arc<[String]>, Refusal> {
        match self.tenants(token, cached, self.freshness).await {
            Ok(fetched) => Ok(union(&fetched, cached.claimed.to_vec())),
            Err(_) if self.is_exact => Err(Refusal::Tenants),
            Err(refusal) => Err(refusal),
        }
    }

    async fn tenants(
        &self,
        token: &str,
        cached: &Cached,
        rule: Freshness,
    ) -> Result<Arc<[String]>, Refusal> {
        let started = self.clock.now();
        let single_flight = rule.cached > Millis(0);
        let lock = if single_flight { cached.fetching.try_lock().ok() } else { None };
        let others = single_flight && lock.is_none();
        if let Some(tenants) = cached.tenants().usable(rule, others, started) {
            return Ok(tenants);
        }
        let _lock = match lock {
            None if single_flight => {
                let lock = cached.fetching.lock().await;
                // Calls that waited share the result of the previous fetch.
                let tenants = cached.tenants();
                if let Some(tenants) = tenants.usable(rule, false, self.clock.now()) {
                    return Ok(tenants);
                }
                if tenants.failed_since(started) {
                    return Err(Refusal::NoTenants);
                }
                drop(tenants);
                Some(lock)
            }
            lock => lock,
        };
        let requested_at = self.clock.now();
        let error = match self.fetch_tenants(token).await {
            Ok(tenants) => {
                cached.tenants().store(Arc::clone(&tenants), requested_at);
                return Ok(tenants);
            }
            Err(error) => error,
        };
        if self.may_warn(&self.warned_of_tenants) {
            event!(Warn, "tenants_not_learned", cause = quoted(error));
        }
        let mut tenants = cached.tenants();
        if error.is_outage() {
            return tenants.failed(rule, self.clock.now()).ok_or(Refusal::NoTenants);
        }
        // A 404 may also be Identity's own, for a deleted caller, so it ends the use of the cache.
        tenants.refused();
        Err(if error.is_refusal() { Refusal::Tenants } else { Refusal::NoTenants })
    }

    async fn fetch_tenants(&self, token: &str) -> Result<Arc<[String]>, FetchError> {
        let (reply, response) = oneshot::channel();
        let request = TenantsRequest { token: token.to_owned(), reply };
        let unavailable = |what: &str| FetchError::Unreachable(what.to_owned());
        self.requests.try_send(request).map_err(|_| unavailable("too many queued requests"))?;
        let response = tokio::time::timeout(self.timeout, response).await;
        response
            .map_err(|_| FetchError::TimedOut)?
            .map_err(|_| unavailable("the request was dropped"))?
    }

    /// Whether the warning of the time `last` may be repeated. If so, `last` becomes the present.
    fn may_warn(&self, last: &AtomicI64) -> bool {
        let now = self.clock.now().0;
        let before = last.load(Ordering::Relaxed);
        now - before >= WARNING_INTERVAL
            && last.compare_exchange(before, now, Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use beegate_model::Subject;
    use harness::eventually;

    use super::*;

    #[tokio::test]
    async fn an_expired_token_is_dropped_without_another_call() {
        let provider = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut config = Config::defaults();
        config.authentication.jwks_url =
            format!("http://{}", provider.local_addr().unwrap()).into();
        let tokens = Tokens::start(&config, Arc::default()).unwrap();
        let lasting = [1; 32];
        let brief = [2; 32];
        for (digest, lifetime) in [(lasting, Millis(3_600_000)), (brief, Millis(1))] {
            let cached = Cached {
                generation: 0,
                expires: clock::wall() + lifetime,
                subject: Subject::user("demo").into(),
                claimed: Arc::default(),
                tenants: Mutex::default(),
                fetching: tokio::sync::Mutex::default(),
            };
            tokens.cache.tokens.lock().insert(digest, Arc::new(cached));
        }
        let is_cached = |digest: Digest| tokens.cache.tokens.lock().peek(&digest).is_some();
        eventually("it is dropped", || !is_cached(brief)).await;
        assert!(is_cached(lasting));
    }
}
