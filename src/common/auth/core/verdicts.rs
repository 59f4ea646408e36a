//! Caches the results of password checks.
//!
//! Only digests are stored, keyed with a random secret. A correct password stays cached while it is
//! in use, because users change only by a reload, which removes their entries. A wrong one is
//! cached briefly, so that a client that retries in a loop costs little.

use hashlink::LruCache;

use beegate_model::Millis;

/// A digest of credentials.
pub type Digest = [u8; 32];

/// How long a wrong password is cached.
const WRONG_TTL: Millis = Millis(10_000);
/// Maximum number of cached wrong passwords.
const WRONG_MAX: usize = 1024;

/// The cache. `U` is an authenticated user.
#[derive(Debug)]
pub struct Verdicts<U> {
    passed: LruCache<Digest, (U, Millis)>,
    wrong: LruCache<Digest, Millis>,
    idle_timeout: Millis,
}

impl<U: Clone> Verdicts<U> {
    /// An empty cache. Entries are evicted after being idle for `idle_timeout`, or when there are
    /// more than `capacity`.
    pub fn new(capacity: usize, idle_timeout: Millis) -> Self {
        Self { passed: LruCache::new(capacity), wrong: LruCache::new(WRONG_MAX), idle_timeout }
    }

    /// The cached result, if any. `Some(None)` is a wrong password.
    pub fn lookup(&mut self, digest: &Digest, now: Millis) -> Option<Option<U>> {
        if let Some((user, used)) = self.passed.get_mut(digest)
            && now - *used < self.idle_timeout
        {
            *used = now;
            return Some(Some(user.clone()));
        }
        let at = *self.wrong.get(digest)?;
        if now - at < WRONG_TTL { Some(None) } else { None }
    }

    /// Stores the result of a check.
    pub fn checked(&mut self, digest: Digest, user: Option<U>, now: Millis) {
        if let Some(user) = user {
            self.passed.insert(digest, (user, now));
        } else {
            self.wrong.insert(digest, now);
        }
    }

    /// Removes all entries, except the correct passwords of the users to `keep`.
    pub fn retain(&mut self, keep: impl Fn(&U) -> bool) {
        self.passed.retain(|_, (user, _)| keep(user));
        self.wrong.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE_TIMEOUT: Millis = Millis(60_000);

    fn digest(of: u32) -> Digest {
        let mut digest = [0; 32];
        digest[..4].copy_from_slice(&of.to_be_bytes());
        digest
    }

    #[test]
    fn only_idle_entries_expire() {
        let mut verdicts = Verdicts::new(16, IDLE_TIMEOUT);
        assert_eq!(verdicts.lookup(&digest(1), Millis(0)), None);
        verdicts.checked(digest(1), Some("demo"), Millis(0));
        for now in (0..600_000).step_by(59_999) {
            assert_eq!(verdicts.lookup(&digest(1), Millis(now)), Some(Some("demo")), "{now}");
        }
        assert_eq!(verdicts.lookup(&digest(1), Millis(599_990 + 60_000)), None);
        verdicts.checked(digest(1), Some("demo"), Millis(700_000));
        verdicts.retain(|_| false);
        assert_eq!(verdicts.lookup(&digest(1), Millis(700_001)), None);
    }

    #[test]
    fn wrong_passwords_are_cached_briefly_and_within_a_limit() {
        let mut verdicts = Verdicts::<&str>::new(16, IDLE_TIMEOUT);
        verdicts.checked(digest(1), Some("demo"), Millis(0));
        for wrong in 2..50_000 {
            verdicts.checked(digest(wrong), None, Millis(1));
        }
        assert!(verdicts.wrong.len() <= WRONG_MAX);
        assert_eq!(verdicts.lookup(&digest(49_999), Millis(10_000)), Some(None));
        assert_eq!(verdicts.lookup(&digest(49_999), Millis(10_001)), None);
        assert_eq!(verdicts.lookup(&digest(1), Millis(10_001)), Some(Some("demo")));
    }

    #[test]
    fn a_timeout_of_zero_disables_the_cache() {
        let mut verdicts = Verdicts::new(16, Millis(0));
        verdicts.checked(digest(1), Some("demo"), Millis(5));
        assert_eq!(verdicts.lookup(&digest(1), Millis(5)), None);
    }
}
