//! Drops expired tokens from a cache. Clients rarely send one again, and its claims can be large.

use std::time::Duration;

use hashlink::LruCache;

use super::core::verdicts::Digest;

/// The time between two sweeps of a cache.
pub(super) const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Removes the expired entries, and returns them so that they can be freed outside the lock.
pub(super) fn remove<V>(cache: &mut LruCache<Digest, V>, expired: impl Fn(&V) -> bool) -> Vec<V> {
    let keys: Vec<_> = cache.iter().filter(|(_, it)| expired(it)).map(|(key, _)| *key).collect();
    keys.iter().filter_map(|key| cache.remove(key)).collect()
}
