//! Caches the identity provider's keys and schedules their fetches.
//!
//! Keys are refreshed in the background. They stay in use for up to `OUTAGE` while the provider is
//! down. An unknown key id may mean that keys were rotated, so it triggers a fetch, but at most
//! once per `cooldown`, and with exponential backoff after failures. An id that the provider did
//! not have triggers no further fetch for `ABSENCE`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::jwks::Key;
use beegate_model::{Backoff, Millis};

/// How long keys stay valid after the provider's last response; the same as in the JVM gateway
/// (gateway-behaviour §6).
const OUTAGE: Millis = Millis(7 * 24 * 3600 * 1000);
/// How long an id that the provider did not have is treated as unknown without a fetch.
const ABSENCE: Millis = Millis(60_000);
/// Maximum number of such ids.
pub(super) const ABSENT_MAX: usize = 256;
/// Maximum length of such an id, in bytes.
const ABSENT_LENGTH_MAX: usize = 256;
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(10) };

/// The result of a key lookup.
#[derive(Debug)]
pub enum Lookup {
    /// The candidate keys.
    Found(Vec<Arc<Key>>),
    /// The caller must start a fetch and then repeat the lookup.
    Fetch,
    /// A fetch is in progress; repeat the lookup when it has finished.
    Wait,
    /// The provider has no such key.
    Unknown,
    /// No keys are cached.
    Unavailable,
}

/// The cached keys.
#[derive(Debug)]
pub struct KeyCache {
    refresh: Millis,
    cooldown: Millis,
    keys: Vec<Arc<Key>>,
    /// When the last fetch succeeded.
    confirmed: Option<Millis>,
    /// When the last fetch started.
    started: Option<Millis>,
    fetching: bool,
    /// Consecutive failed fetches.
    failures: u32,
    /// Ids that the provider did not have, each with the time when that result expires.
    absent: BTreeMap<String, Millis>,
}

impl KeyCache {
    /// An empty cache whose keys are refreshed every `refresh`.
    pub fn new(refresh: Millis, cooldown: Millis) -> Self {
        Self {
            refresh,
            cooldown,
            keys: Vec::new(),
            confirmed: None,
            started: None,
            fetching: false,
            failures: 0,
            absent: BTreeMap::new(),
        }
    }

    /// Looks up a key by id; a token without an id gets all keys. `again` means that the caller has
    /// already waited for a fetch, so a missing id is recorded as absent.
    pub fn lookup(&mut self, id: Option<&str>, again: bool, now: Millis) -> Lookup {
        if self.confirmed.is_some_and(|at| now - at > OUTAGE) {
            self.keys.clear();
        }
        let found = self.published(id);
        if !found.is_empty() {
            return Lookup::Found(found);
        }
        let known_absent = id.is_some_and(|id| self.absent.get(id).is_some_and(|at| *at > now));
        if !known_absent && self.fetching {
            return Lookup::Wait;
        }
        // Without an id there is no particular key to fetch, so only an empty cache justifies a
        // fetch.
        let reason = if id.is_some() { !known_absent } else { self.keys.is_empty() };
        if reason && self.begin(now) {
            return Lookup::Fetch;
        }
        if self.keys.is_empty() {
            return Lookup::Unavailable;
        }
        if let Some(id) = id
            && again
        {
            self.remember_absent(id, now);
        }
        Lookup::Unknown
    }

    /// The keys with this id in the provider's last response; all of them without an id.
    pub fn published(&self, id: Option<&str>) -> Vec<Arc<Key>> {
        let matches = |key: &&Arc<Key>| id.is_none_or(|id| key.id() == Some(id));
        self.keys.iter().filter(matches).cloned().collect()
    }

    /// Whether any fetch has succeeded.
    pub fn was_filled(&self) -> bool {
        self.confirmed.is_some()
    }

    /// When the background refresh is due; `None` while a fetch is in progress.
    pub fn refresh_at(&self) -> Option<Millis> {
        if self.fetching {
            return None;
        }
        Some(match (self.started, self.confirmed) {
            (None, _) => Millis(0),
            (Some(started), Some(confirmed)) if self.failures == 0 => {
                (confirmed + self.refresh).max(started + self.cooldown)
            }
            (Some(started), _) => started + self.delay(),
        })
    }

    /// Starts a fetch, unless one is in progress or the last one is too recent. `true` must be
    /// followed by exactly one [`KeyCache::fetched`].
    pub fn begin(&mut self, now: Millis) -> bool {
        let due = self.started.is_none_or(|started| now - started >= self.delay());
        if self.fetching || !due {
            return false;
        }
        self.fetching = true;
        self.started = Some(now);
        true
    }

    /// Finishes a fetch; `None` is a failure. Returns whether a key was withdrawn, in which case
    /// tokens must be verified again.
    pub fn fetched(&mut self, keys: Option<Vec<Key>>, now: Millis) -> bool {
        self.fetching = false;
        let Some(keys) = keys else {
            self.failures = self.failures.saturating_add(1);
            return false;
        };
        // An empty set withdraws every key, and is fetched again like a failure.
        if keys.is_empty() {
            self.failures = self.failures.saturating_add(1);
            return !std::mem::take(&mut self.keys).is_empty();
        }
        self.failures = 0;
        self.confirmed = Some(now);
        let withdrawn = self.keys.iter().any(|old| !keys.contains(old.as_ref()));
        self.keys = keys.into_iter().map(Arc::new).collect();
        withdrawn
    }

    fn delay(&self) -> Millis {
        if self.failures == 0 {
            return self.cooldown;
        }
        BACKOFF.delay(self.failures).into()
    }

    /// Ids beyond the limits are not recorded; the cooldown still applies to them.
    fn remember_absent(&mut self, id: &str, now: Millis) {
        if self.failures > 0 || id.len() > ABSENT_LENGTH_MAX {
            return;
        }
        if self.absent.len() >= ABSENT_MAX {
            self.absent.retain(|_, until| *until > now);
        }
        if self.absent.len() < ABSENT_MAX {
            self.absent.insert(id.to_owned(), now + ABSENCE);
        }
    }
}
