//! Remembers which process a definition's key stands for.
//!
//! Each creation names its definition again. So that this takes no lock, a thread also keeps what it
//! has stored in the last second, and does not store that again.

use std::cell::RefCell;
use std::sync::Arc;

use hashlink::LruCache;
use thread_local::ThreadLocal;

use crate::answers::{Answers, Definition, Scope};
use beegate_model::Millis;

/// How long a key's process id is believed, in case a restore or reinstallation goes unnoticed.
const TTL: Millis = Millis(60_000);
/// How long a thread relies on its own copy.
const COPY_TTL: Millis = Millis(1_000);
/// Maximum number of copies of one thread.
const COPIES_MAX: usize = 1_024;

/// One thread's copies, each with its end.
type Copies = LruCache<(Scope, i64), (Arc<Definition>, Millis)>;

/// The process definitions that callers know, by their keys.
#[derive(Debug, Default)]
pub struct DefinitionCache {
    shared: Answers<(Scope, i64), Definition>,
    copies: ThreadLocal<RefCell<Copies>>,
}

impl DefinitionCache {
    /// The definition, unless it has expired. Using it does not prolong it.
    pub fn get(&self, scope: Scope, key: i64, now: Millis) -> Option<Arc<Definition>> {
        self.shared.get(&(scope, key), now)
    }

    /// Keeps a definition that was valid at the time `at`.
    pub fn insert(&self, scope: Scope, key: i64, definition: Arc<Definition>, at: Millis) {
        self.shared.insert((scope, key), Arc::clone(&definition), at + TTL);
        self.copies().borrow_mut().insert((scope, key), (definition, at + COPY_TTL));
    }

    /// Whether this thread has stored the key for this process so recently that it need not again.
    pub fn has_just_stored(&self, scope: Scope, key: i64, process_id: &str, now: Millis) -> bool {
        let mut copies = self.copies().borrow_mut();
        let copy = copies.get(&(scope, key));
        copy.is_some_and(|(copy, until)| now < *until && copy.process_id == process_id)
    }

    fn copies(&self) -> &RefCell<Copies> {
        self.copies.get_or(|| RefCell::new(LruCache::new(COPIES_MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANN: Scope = [1; 32];
    const BOB: Scope = [2; 32];

    fn store(cache: &DefinitionCache, process_id: &str, at: i64) {
        let definition = Definition { process_id: process_id.to_owned(), tenant: "a".to_owned() };
        cache.insert(ANN, 7, Arc::new(definition), Millis(at));
    }

    #[test]
    fn only_the_same_answer_in_the_same_second_need_not_be_stored() {
        let cache = DefinitionCache::default();
        store(&cache, "order", 0);
        assert!(cache.has_just_stored(ANN, 7, "order", Millis(999)));
        assert!(!cache.has_just_stored(ANN, 7, "order", Millis(1_000)));
        assert!(!cache.has_just_stored(ANN, 7, "refund", Millis(0)));
        assert!(!cache.has_just_stored(ANN, 8, "order", Millis(0)));
        assert!(!cache.has_just_stored(BOB, 7, "order", Millis(0)));
        assert!(cache.get(BOB, 7, Millis(0)).is_none());
    }

    #[test]
    fn the_answer_of_another_thread_replaces_a_copy_and_lasts_a_minute() {
        let cache = DefinitionCache::default();
        store(&cache, "order", 0);
        std::thread::scope(|threads| drop(threads.spawn(|| store(&cache, "refund", 500))));
        let name = |now| cache.get(ANN, 7, Millis(now)).map(|it| it.process_id.clone());
        assert_eq!(name(500).as_deref(), Some("refund"));
        assert_eq!(name(60_499).as_deref(), Some("refund"));
        assert_eq!(name(60_500), None);
    }
}
