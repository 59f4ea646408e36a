//! Callers who show a token.
//!
//! A token that was verified is remembered by its digest until it expires, so that only its first
//! call costs a signature check.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use http::Uri;
use ring::digest;
use tokio::sync::{mpsc, oneshot};

use super::client::{Client, FetchError};
use super::core::Refusal;
use super::core::generations::Generations;
use super::core::jwks::Key;
use super::core::jwt::Token;
use super::core::keys::{KeyCache, Lookup};
use super::core::mapping::Mapping;
use super::core::rules::{Rules, Verified};
use super::core::tenants::{Freshness, Tenants};
use super::identity::{Identity, StartError, union};
use super::provider::{self, Keys, KeysAt, Provider, TenantsOf};
use beegate_config::{AuthenticationMode, Config, IdentityProvider};
use beegate_model::{Millis, Subject};
use beegate_runtime::clock::{self, Clock, whole_millis};

/// Longest pause between two warnings of the same kind, in milliseconds.
const WARNING_PAUSE: i64 = 10_000;
/// How often a key is looked for: at once, and after fetches that were under way.
const LOOKUPS: usize = 3;

/// Verifies tokens.
pub(super) struct Tokens {
    rules: Rules,
    keys: Arc<Keys>,
    memory: Arc<Mutex<Memory>>,
    /// Whether calls have tenants at all.
    multi_tenancy: bool,
    /// Whether Identity is asked for them.
    asks: bool,
    mapping: Arc<ArcSwap<Mapping>>,
    freshness: Freshness,
    questions: mpsc::Sender<TenantsOf>,
    /// Longest that a call waits for keys, or for tenants.
    patience: Duration,
    clock: Clock,
    warned: AtomicI64,
}

type Digest = [u8; digest::SHA256_OUTPUT_LEN];

/// The tokens that were verified.
struct Memory {
    known: Generations<Digest, Arc<Known>>,
    /// How often all tokens were forgotten.
    withdrawals: u64,
}

/// What stands before a token (RFC 6750).
const BEARER: &[u8] = b"bearer ";

/// A verified token.
struct Known {
    expires: Millis,
    name: Option<Arc<str>>,
    subject: Arc<Subject>,
    /// The tenants that the token names or that are configured for its bearer.
    claimed: Arc<[String]>,
    tenants: Mutex<Tenants>,
    /// Held by the one call that asks for the tenants.
    asking: tokio::sync::Mutex<()>,
}

impl Known {
    fn tenants(&self) -> MutexGuard<'_, Tenants> {
        self.tenants.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn locked(memory: &Mutex<Memory>) -> MutexGuard<'_, Memory> {
    memory.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tokens {
    /// Starts the thread that asks the provider.
    ///
    /// # Errors
    /// [`StartError`]; that the provider does not answer is none.
    pub(super) fn start(
        config: &Config,
        mapping: Arc<ArcSwap<Mapping>>,
    ) -> Result<Self, StartError> {
        let settings = &config.authentication;
        let oidc = settings.mode == AuthenticationMode::Oidc;
        let millis = |duration| Millis(whole_millis(duration));
        let multi_tenancy = config.multi_tenancy.enabled;
        let claim = multi_tenancy && !settings.tenants_claim.is_empty();
        let asks = multi_tenancy && !claim && !settings.identity_base_url.is_empty();
        let provider = Provider {
            client: Client::new(&settings.ca_file, settings.timeout)?,
            keys_at: keys_at(config, oidc)?,
            tenants_at: match asks {
                false => None,
                true => Some(address(
                    "identity_base_url",
                    &settings.identity_base_url,
                    "/api/tenants/for-token",
                )?),
            },
        };
        let clock = Clock::system();
        let known = Generations::new(settings.token_cache);
        let memory = Arc::new(Mutex::new(Memory { known, withdrawals: 0 }));
        let forgetful = Arc::clone(&memory);
        let cache = KeyCache::new(millis(settings.keys_refresh), millis(settings.keys_cooldown));
        let keys = Arc::new(Keys::new(cache, clock, move || forget(&forgetful)));
        let questions = provider::start(provider, Arc::clone(&keys))?;
        Ok(Self {
            rules: Rules {
                audiences: settings.audience.clone(),
                issuer: oidc.then(|| settings.issuer.clone()),
                tenants_claim: claim.then(|| settings.tenants_claim.clone()),
                username_claim: settings.username_claim.clone(),
                client_id_claim: settings.client_id_claim.clone(),
                groups_claim: settings.groups_claim.clone(),
                skew: millis(settings.clock_skew),
            },
            keys,
            memory,
            multi_tenancy,
            asks,
            mapping,
            freshness: Freshness {
                cached: millis(settings.tenants_cache),
                outage: millis(settings.tenants_outage),
            },
            questions,
            // Discovery and keys.
            patience: settings.timeout * 2 + Duration::from_secs(1),
            clock,
            warned: AtomicI64::new(0),
        })
    }

    /// Has every token verified again.
    pub(super) fn forget(&self) {
        forget(&self.memory);
    }

    /// Who calls with this value of the header `authorization`: a token, with or without the prefix
    /// `Bearer ` in any case (gateway-behaviour §6).
    ///
    /// # Errors
    /// Why the call is refused.
    pub(super) async fn identify(&self, value: Option<&[u8]>) -> Result<Identity, Refusal> {
        let value = value.ok_or(Refusal::Missing)?;
        let token = match value.split_at_checked(BEARER.len()) {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case(BEARER) => token.trim_ascii(),
            _ => value,
        };
        let token = std::str::from_utf8(token).map_err(|_| Refusal::Malformed("no text"))?;
        let known = self.known(token).await?;
        let tenants = match (self.multi_tenancy, self.asks) {
            (false, _) => None,
            (true, false) => Some(Arc::clone(&known.claimed)),
            (true, true) => Some(self.all_tenants(token, &known).await?),
        };
        let (name, subject) = (known.name.clone(), Arc::clone(&known.subject));
        Ok(Identity { name, subject, tenants, expires: Some(known.expires) })
    }
}

/// What a withdrawn key or another mapping of tenants makes invalid.
fn forget(memory: &Mutex<Memory>) {
    let mut memory = locked(memory);
    memory.withdrawals += 1;
    memory.known.clear();
}

fn keys_at(config: &Config, oidc: bool) -> Result<KeysAt, StartError> {
    let settings = &config.authentication;
    let backend = settings.issuer_backend_url.as_str();
    if !settings.jwks_url.is_empty() {
        return Ok(KeysAt::Document(address("jwks_url", &settings.jwks_url, "")?));
    }
    if !oidc && settings.provider == IdentityProvider::Keycloak {
        let path = "/protocol/openid-connect/certs";
        return Ok(KeysAt::Document(address("issuer_backend_url", backend, path)?));
    }
    let (key, base) = match backend {
        "" => ("issuer", settings.issuer.as_str()),
        backend => ("issuer_backend_url", backend),
    };
    let issuer = oidc.then(|| settings.issuer.clone());
    Ok(KeysAt::Discovery(address(key, base, "/.well-known/openid-configuration")?, issuer))
}

fn address(key: &'static str, base: &str, path: &str) -> Result<Uri, StartError> {
    let text = format!("{}{path}", base.trim_end_matches('/'));
    let parsed = text.parse::<Uri>().ok();
    let usable =
        |uri: &Uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some();
    parsed.filter(usable).ok_or_else(|| StartError::Address { key, value: base.to_owned() })
}

impl Tokens {
    /// The token, verified now or before.
    async fn known(&self, token: &str) -> Result<Arc<Known>, Refusal> {
        let mut digest = Digest::default();
        digest.copy_from_slice(digest::digest(&digest::SHA256, token.as_bytes()).as_ref());
        let (known, withdrawals) = {
            let mut memory = locked(&self.memory);
            (memory.known.get(&digest), memory.withdrawals)
        };
        if let Some(known) = known {
            if clock::wall() < known.expires {
                return Ok(known);
            }
            locked(&self.memory).known.remove(&digest);
            return Err(Refusal::Expired);
        }
        let parsed = Token::parse(token)?;
        let keys = self.keys(parsed.key_id.as_deref()).await?;
        let claims = parsed.verify(keys.iter().map(AsRef::as_ref))?;
        let Verified { expires, name, subject, tenants } =
            self.rules.check(&claims, clock::wall())?;
        let mapped = self.mapping.load().of_claims(&claims);
        let known = Arc::new(Known {
            expires,
            name: name.map(Arc::from),
            subject: Arc::new(subject),
            claimed: union(&tenants.unwrap_or_default().into(), mapped),
            tenants: Mutex::default(),
            asking: tokio::sync::Mutex::default(),
        });
        let mut memory = locked(&self.memory);
        // Calls that waited for the keys together share one entry, so that one of them asks for tenants.
        if let Some(first) = memory.known.get(&digest) {
            return Ok(first);
        }
        // The key may have been withdrawn meanwhile.
        if memory.withdrawals == withdrawals {
            memory.known.insert(digest, Arc::clone(&known));
        }
        Ok(known)
    }

    async fn keys(&self, id: Option<&str>) -> Result<Vec<Arc<Key>>, Refusal> {
        let mut fetches = self.keys.fetches();
        for attempt in 0..LOOKUPS {
            match self.keys.lookup(id, attempt > 0) {
                Lookup::Found(keys) => return Ok(keys),
                Lookup::Unknown => return Err(Refusal::UnknownKey),
                Lookup::Unavailable => return Err(Refusal::NoKeys),
                Lookup::Fetch | Lookup::Wait => {}
            }
            let ended = tokio::time::timeout(self.patience, fetches.changed()).await;
            if !matches!(ended, Ok(Ok(()))) {
                break;
            }
        }
        Err(Refusal::NoKeys)
    }

    /// Those that Identity names and those that are configured.
    async fn all_tenants(&self, token: &str, known: &Known) -> Result<Arc<[String]>, Refusal> {
        let named = self.tenants(token, known).await?;
        Ok(union(&named, known.claimed.to_vec()))
    }

    async fn tenants(&self, token: &str, known: &Known) -> Result<Arc<[String]>, Refusal> {
        let rule = self.freshness;
        let began = self.clock.now();
        let one_asks = rule.cached > Millis(0);
        let turn = if one_asks { known.asking.try_lock().ok() } else { None };
        let others = one_asks && turn.is_none();
        if let Some(tenants) = known.tenants().usable(rule, others, began) {
            return Ok(tenants);
        }
        let _turn = match turn {
            None if one_asks => {
                let turn = known.asking.lock().await;
                // What the one before was told is the answer for those who waited, too.
                let tenants = known.tenants();
                if let Some(tenants) = tenants.usable(rule, false, self.clock.now()) {
                    return Ok(tenants);
                }
                if tenants.failed_since(began) {
                    return Err(Refusal::Tenants);
                }
                drop(tenants);
                Some(turn)
            }
            turn => turn,
        };
        let asked = self.clock.now();
        let error = match self.ask(token).await {
            Ok(tenants) => {
                known.tenants().named(Arc::clone(&tenants), asked);
                return Ok(tenants);
            }
            Err(error) => error,
        };
        self.warn(&error);
        let mut tenants = known.tenants();
        if error.is_outage() {
            return tenants.failed(rule, self.clock.now()).ok_or(Refusal::Tenants);
        }
        tenants.refused();
        Err(Refusal::Tenants)
    }

    async fn ask(&self, token: &str) -> Result<Arc<[String]>, FetchError> {
        let (reply, answer) = oneshot::channel();
        let question = TenantsOf { token: token.to_owned(), reply };
        let gone = |what: &str| FetchError::Unreachable(what.to_owned());
        self.questions.try_send(question).map_err(|_| gone("too many questions wait"))?;
        let answer = tokio::time::timeout(self.patience, answer).await;
        answer.map_err(|_| FetchError::TimedOut)?.map_err(|_| gone("the question was dropped"))?
    }

    fn warn(&self, error: &FetchError) {
        let now = self.clock.now().0;
        let before = self.warned.load(Ordering::Relaxed);
        let claim =
            |at| self.warned.compare_exchange(at, now, Ordering::Relaxed, Ordering::Relaxed);
        if now - before >= WARNING_PAUSE && claim(before).is_ok() {
            log::warn!("event=tenants_not_learned cause=\"{error}\"");
        }
    }
}
