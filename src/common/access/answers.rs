//! Remembers for a while what the cluster has said about definitions' keys and browsers' sessions.

use std::hash::Hash;
use std::sync::Arc;

use hashlink::LruCache;
use parking_lot::Mutex;

use beegate_model::Millis;

/// Maximum number of entries of one kind.
const ENTRIES_MAX: usize = 10_000;

/// A digest of a caller, a physical tenant and an installation of the cluster. An answer holds only
/// in the scope that it was given in.
pub type Scope = [u8; 32];

/// Why a fact of a call is not known, and what its caller can send instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownFact(pub &'static str);

/// A process definition.
#[derive(Debug)]
pub struct Definition {
    /// The id of its process.
    pub process_id: String,
    /// Its tenant, without the physical tenant.
    pub tenant: String,
}

/// Whose session a cookie is.
#[derive(Debug)]
pub struct SessionUser {
    /// The user's name.
    pub name: Arc<str>,
    /// Its groups, or why they are not known.
    pub groups: Result<Vec<String>, UnknownFact>,
    /// The tenants that it may have; `None` if the cluster does not list them.
    pub tenants: Option<Vec<String>>,
}

/// A bounded cache whose entries expire.
#[derive(Debug)]
pub struct Answers<K: Eq + Hash, V>(Mutex<LruCache<K, (Arc<V>, Millis)>>);

impl<K: Eq + Hash, V> Default for Answers<K, V> {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(ENTRIES_MAX)))
    }
}

impl<K: Eq + Hash, V> Answers<K, V> {
    /// The answer, unless it has expired. Using it does not prolong it.
    pub fn get(&self, key: &K, now: Millis) -> Option<Arc<V>> {
        let mut entries = self.0.lock();
        entries.get(key).filter(|(_, until)| now < *until).map(|(value, _)| Arc::clone(value))
    }

    /// Keeps an answer up to, but not including, `until`.
    pub fn insert(&self, key: K, value: Arc<V>, until: Millis) {
        self.0.lock().insert(key, (value, until));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_expires_although_it_is_used_and_the_oldest_makes_room() {
        let answers = Answers::default();
        for key in 0..=ENTRIES_MAX {
            answers.insert(key, Arc::new(()), Millis(10));
        }
        let has = |key, now| answers.get(&key, Millis(now)).is_some();
        assert_eq!([has(0, 0), has(1, 0), has(1, 9), has(1, 10)], [false, true, true, false]);
    }
}
