//! Talks to the identity provider on a dedicated thread. Fetches keys when they are due or missing,
//! and a caller's tenants on request.

use std::io;
use std::sync::Arc;

use http::Uri;
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::client::{Client, FetchError};
use super::core::jwks::{self, Key};
use super::core::keys::{KeyCache, Lookup};
use super::core::tenants;
use beegate_model::event;
use beegate_runtime::clock::Clock;
use beegate_runtime::task;

/// Limits of running and of queued tenant requests.
const RUNNING_MAX: usize = 64;
const WAITING_MAX: usize = 1024;

/// The location of the keys.
pub(super) enum KeySource {
    /// The URL of a key set.
    Document(Uri),
    /// The URL of an OpenID discovery document, and the issuer that it must name.
    Discovery(Uri, Option<String>),
}

/// The provider's endpoints.
pub(super) struct Provider {
    pub(super) client: Client,
    pub(super) key_source: KeySource,
    /// Identity's `/api/tenants/for-token`.
    pub(super) tenants_url: Option<Uri>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: Option<String>,
    jwks_uri: String,
}

impl Provider {
    async fn keys(&self) -> Result<Vec<Key>, FetchError> {
        let discovered;
        let url = match &self.key_source {
            KeySource::Document(url) => url,
            KeySource::Discovery(url, issuer) => {
                discovered = self.discover(url, issuer.as_deref()).await?;
                &discovered
            }
        };
        let document = self.client.get(url, None).await?;
        jwks::keys(&document).map_err(|e| FetchError::Unusable(e.to_string()))
    }

    async fn discover(&self, url: &Uri, issuer: Option<&str>) -> Result<Uri, FetchError> {
        let unusable = |what: String| FetchError::Unusable(format!("discovery document: {what}"));
        let document = self.client.get(url, None).await?;
        let document: Discovery =
            serde_json::from_slice(&document).map_err(|e| unusable(e.to_string()))?;
        if issuer.is_some() && document.issuer.as_deref() != issuer {
            return Err(unusable(format!("its issuer is {:?}", document.issuer)));
        }
        document.jwks_uri.parse().map_err(|_| unusable("jwks_uri is not a URI".to_owned()))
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
    clock: Clock,
    /// Notified when a call needs the keys to be fetched.
    wanted: Notify,
    /// Counts finished fetches.
    fetches: watch::Sender<u64>,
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
            clock,
            wanted: Notify::new(),
            fetches: watch::Sender::new(0),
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

    /// Subscribes to the completion of fetches.
    pub(super) fn fetches(&self) -> watch::Receiver<u64> {
        self.fetches.subscribe()
    }

    fn fetched(&self, keys: Option<Vec<Key>>) {
        let withdrawn = self.cache.lock().fetched(keys, self.clock.now());
        if withdrawn {
            (self.on_withdrawn)();
        }
        self.fetches.send_modify(|count| *count += 1);
    }
}

/// A running fetch. It is reported as finished even if it is dropped.
struct Fetch(Option<Arc<Keys>>);

impl Fetch {
    async fn run(mut self, provider: Arc<Provider>) {
        let result = provider.keys().await;
        match &result {
            Ok(keys) => event!(Debug, "identity_keys_fetched", count = keys.len()),
            Err(e) => event!(Warn, "identity_keys_not_fetched", cause = quoted(e)),
        }
        if let Some(keys) = self.0.take() {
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

/// Starts the thread. It exits when the sender is dropped.
pub(super) fn start(
    provider: Provider,
    keys: Arc<Keys>,
) -> io::Result<mpsc::Sender<TenantsRequest>> {
    let (sender, requests) = mpsc::channel(WAITING_MAX);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    std::thread::Builder::new()
        .name("authentication".to_owned())
        .spawn(move || runtime.block_on(run(Arc::new(provider), keys, requests)))?;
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
