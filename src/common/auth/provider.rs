//! Talks to the identity provider on a dedicated thread. Fetches keys when they are due or missing,
//! and a caller's tenants on request.

use std::fmt::Display;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::Deserialize;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::client::{Client, FetchError};
use super::core::jwks::{self, Key};
use super::core::keys::{KeyCache, Lookup};
use super::core::rules::is_same_issuer;
use super::core::tenants;
use beegate_config::SecretUrl;
use beegate_model::event;
use beegate_runtime::clock::Clock;
use beegate_runtime::subsystem::{Fatal, Subsystem};
use beegate_runtime::task;

/// Limits of running and of queued tenant requests.
const RUNNING_MAX: usize = 64;
const WAITING_MAX: usize = 1024;

/// The location of the keys.
pub(super) enum KeySource {
    /// The URL of a key set.
    Document(String),
    /// The URL below which the OpenID discovery document is, and the issuer that it must name.
    Discovery(String, Option<String>),
}

/// The provider's endpoints.
pub(super) struct Provider {
    pub(super) client: Client,
    pub(super) key_source: KeySource,
    /// Identity's `/api/tenants/for-token`.
    pub(super) tenants_url: Option<String>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: Option<String>,
    jwks_uri: String,
}

impl Provider {
    async fn keys(&self) -> Result<Vec<Key>, String> {
        let (base, required) = match &self.key_source {
            // Some providers need a final slash, and others do not tolerate one.
            KeySource::Document(url) => return self.keys_at(url, url.trim_end_matches('/')).await,
            KeySource::Discovery(base, issuer) => (base, issuer),
        };
        let url = format!("{base}/.well-known/openid-configuration");
        let Discovery { issuer, jwks_uri } =
            self.fetch(&url, |document| serde_json::from_slice(document)).await?;
        let issuer = issuer.unwrap_or_default();
        if let Some(required) =
            required.as_ref().filter(|required| !is_same_issuer(required, &issuer))
        {
            let url = SecretUrl::from(url);
            let required = SecretUrl::from(required);
            return Err(format!("{url} names the issuer '{issuer}', not '{required}'"));
        }
        // The document has the provider's public address, which the gateway may not reach.
        let path = jwks_uri.strip_prefix(&format!("{}/", issuer.trim_end_matches('/')));
        let backend = path.map_or_else(|| jwks_uri.clone(), |path| format!("{base}/{path}"));
        self.keys_at(&backend, &jwks_uri).await
    }

    /// Fetches the key set at `url`, or else the one at `fallback`.
    async fn keys_at(&self, url: &str, fallback: &str) -> Result<Vec<Key>, String> {
        match self.fetch(url, jwks::keys).await {
            Err(cause) if url != fallback => {
                self.fetch(fallback, jwks::keys).await.map_err(|next| format!("{cause}; {next}"))
            }
            result => result,
        }
    }

    /// Gets and parses a document. The error names the URL, without its credentials.
    async fn fetch<T, E: Display>(
        &self,
        url: &str,
        parse: fn(&[u8]) -> Result<T, E>,
    ) -> Result<T, String> {
        let failed = |cause: &dyn Display| format!("{}: {cause}", SecretUrl::from(url));
        let document = self.client.get(url, None).await.map_err(|error| failed(&error))?;
        parse(&document).map_err(|error| failed(&error))
    }

    async fn tenants(&self, token: &str) -> Result<Arc<[String]>, FetchError> {
        let Some(url) = &self.tenants_url else {
            return Err(FetchError::Unusable("no URL for tenants is configured".to_owned()));
        };
        let body = self.client.get(url, Some(token)).await?;
        tenants::parse(&body)
            .ok_or_else(|| FetchError::Unusable("not a list of tenants".to_owned()))
    }
}

/// The key cache, shared between the thread and the frontends.
pub(super) struct Keys {
    cache: Mutex<KeyCache>,
    /// Why the latest fetch failed.
    pub(super) error: Mutex<Option<String>>,
    clock: Clock,
    /// Notified when a call needs the keys to be fetched.
    wanted: Notify,
    /// Counts finished fetches.
    fetches: watch::Sender<u64>,
    /// Changes when a key is no longer published.
    withdrawals: watch::Sender<()>,
    on_withdrawn: Box<dyn Fn() + Send + Sync>,
}

impl Keys {
    /// `on_withdrawn` is called when a key is no longer published.
    pub(super) fn new(
        cache: KeyCache,
        clock: Clock,
        on_withdrawn: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        Self {
            cache: Mutex::new(cache),
            error: Mutex::default(),
            clock,
            wanted: Notify::new(),
            fetches: watch::Sender::new(0),
            withdrawals: watch::Sender::new(()),
            on_withdrawn: Box::new(on_withdrawn),
        }
    }

    /// Like [`KeyCache::lookup`], and starts the fetch if one is needed.
    pub(super) fn lookup(&self, id: Option<&str>, again: bool) -> Lookup {
        let found = self.cache.lock().lookup(id, again, self.clock.now());
        if matches!(found, Lookup::Fetch) {
            self.wanted.notify_one();
        }
        found
    }

    pub(super) fn were_fetched(&self) -> bool {
        self.cache.lock().was_filled()
    }

    /// Subscribes to the completion of fetches.
    pub(super) fn fetches(&self) -> watch::Receiver<u64> {
        self.fetches.subscribe()
    }

    /// Subscribes to the withdrawal of keys.
    pub(super) fn withdrawals(&self) -> watch::Receiver<()> {
        self.withdrawals.subscribe()
    }

    /// Like [`KeyCache::published`].
    pub(super) fn published(&self, id: Option<&str>) -> Vec<Arc<Key>> {
        self.cache.lock().published(id)
    }

    fn fetched(&self, keys: Option<Vec<Key>>) {
        let withdrawn = self.cache.lock().fetched(keys, self.clock.now());
        if withdrawn {
            (self.on_withdrawn)();
            self.withdrawals.send_replace(());
        }
        self.fetches.send_modify(|count| *count += 1);
    }
}

/// A running fetch. It is reported as finished even if it is dropped.
struct Fetch(Option<Arc<Keys>>);

impl Fetch {
    async fn run(mut self, provider: Arc<Provider>) {
        let result = provider.keys().await;
        let error = match &result {
            Ok(keys) if keys.is_empty() => Some("the provider publishes no keys".to_owned()),
            Ok(keys) => {
                event!(Debug, "identity_keys_fetched", count = keys.len());
                None
            }
            Err(cause) => Some(cause.clone()),
        };
        if let Some(cause) = &error {
            event!(Warn, "identity_keys_not_fetched", cause = quoted(cause));
        }
        if let Some(keys) = self.0.take() {
            *keys.error.lock() = error;
            keys.fetched(result.ok());
        }
    }
}

impl Drop for Fetch {
    fn drop(&mut self) {
        if let Some(keys) = self.0.take() {
            keys.fetched(None);
        }
    }
}

/// A request for the tenants of a token's bearer.
pub(super) struct TenantsRequest {
    pub(super) token: String,
    pub(super) reply: oneshot::Sender<Result<Arc<[String]>, FetchError>>,
}

/// Starts the thread, which also runs `upkeep`. It exits when the sender is dropped.
pub(super) fn start(
    provider: Provider,
    keys: Arc<Keys>,
    upkeep: impl Future<Output = ()> + Send + 'static,
) -> io::Result<mpsc::Sender<TenantsRequest>> {
    let (sender, requests) = mpsc::channel(WAITING_MAX);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.spawn(Subsystem::optional("the removal of expired tokens").run(upkeep));
    // Without this thread, a withdrawn key would stay valid, and a new one would be refused.
    let subsystem =
        Subsystem::essential("the refresh of the identity provider's keys", Fatal::of_process());
    let refresh = move || runtime.block_on(run(Arc::new(provider), keys, requests));
    subsystem.start_thread("authentication", refresh)?;
    Ok(sender)
}

async fn run(
    provider: Arc<Provider>,
    keys: Arc<Keys>,
    mut requests: mpsc::Receiver<TenantsRequest>,
) {
    let mut running = JoinSet::new();
    let mut finished = keys.fetches();
    loop {
        let due = keys.cache.lock().refresh_at().map(|at| keys.clock.until(at));
        let fetch = tokio::select! {
            () = keys.wanted.notified() => true,
            () = tokio::time::sleep(due.unwrap_or_default()), if due.is_some() => {
                keys.cache.lock().begin(keys.clock.now())
            }
            // The next refresh is now due at a different time.
            _ = finished.changed() => false,
            request = requests.recv(), if running.len() < RUNNING_MAX => match request {
                None => return,
                Some(request) => {
                    running.spawn(respond(Arc::clone(&provider), request));
                    false
                }
            },
            Some(_) = running.join_next() => false,
        };
        if fetch {
            task::spawn(Fetch(Some(Arc::clone(&keys))).run(Arc::clone(&provider)));
        }
    }
}

async fn respond(provider: Arc<Provider>, request: TenantsRequest) {
    let TenantsRequest { token, reply } = request;
    // The call may have been cancelled.
    drop(reply.send(provider.tenants(&token).await));
}
