//! Passwords that were checked a while ago, so that they need not be checked again.
//!
//! Only digests are kept, made with a key that nobody knows. What passed stays for as long as it is
//! used: users change by a reload, and then all is forgotten. What was wrong stays for a moment, so
//! that a client that tries again and again costs little.

use super::generations::Generations;
use beegate_model::Millis;

/// A keyed digest of a user and password.
pub type Digest = [u8; 32];

/// How long a wrong password is known to be one.
const WRONG_FOR: Millis = Millis(10_000);
/// Wrong passwords that are remembered.
const WRONG_MAX: usize = 1024;

/// What is remembered; `U` is who passed.
#[derive(Debug)]
pub struct Verdicts<U> {
    passed: Generations<Digest, (U, Millis)>,
    wrong: Generations<Digest, Millis>,
    kept: Millis,
}

impl<U: Clone> Verdicts<U> {
    /// Nothing yet; what passes is forgotten when it was not used for `kept`, or when more than
    /// `capacity` passed.
    #[must_use]
    pub fn new(capacity: usize, kept: Millis) -> Self {
        Self { passed: Generations::new(capacity), wrong: Generations::new(WRONG_MAX), kept }
    }

    /// Who it is, or that it is nobody (`Some(None)`), if that is known.
    pub fn lookup(&mut self, digest: &Digest, now: Millis) -> Option<Option<U>> {
        if let Some((user, used)) = self.passed.get(digest) {
            if now - used < self.kept {
                self.passed.insert(*digest, (user.clone(), now));
                return Some(Some(user));
            }
            self.passed.remove(digest);
        }
        let at = self.wrong.get(digest)?;
        if now - at < WRONG_FOR {
            return Some(None);
        }
        self.wrong.remove(digest);
        None
    }

    /// It was checked: who it is, or nobody.
    pub fn checked(&mut self, digest: Digest, user: Option<U>, now: Millis) {
        match user {
            Some(user) => self.passed.insert(digest, (user, now)),
            None => self.wrong.insert(digest, now),
        }
    }

    /// Users have changed.
    pub fn forget(&mut self) {
        self.passed.clear();
        self.wrong.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEPT: Millis = Millis(60_000);

    fn digest(of: u32) -> Digest {
        let mut digest = [0; 32];
        digest[..4].copy_from_slice(&of.to_be_bytes());
        digest
    }

    #[test]
    fn what_is_used_stays_and_what_is_not_is_checked_again() {
        let mut verdicts = Verdicts::new(16, KEPT);
        assert_eq!(verdicts.lookup(&digest(1), Millis(0)), None);
        verdicts.checked(digest(1), Some("demo"), Millis(0));
        for now in (0..600_000).step_by(59_999) {
            assert_eq!(verdicts.lookup(&digest(1), Millis(now)), Some(Some("demo")), "{now}");
        }
        assert_eq!(verdicts.lookup(&digest(1), Millis(599_990 + 60_000)), None);
        verdicts.checked(digest(1), Some("demo"), Millis(700_000));
        verdicts.forget();
        assert_eq!(verdicts.lookup(&digest(1), Millis(700_001)), None);
    }

    #[test]
    fn a_wrong_password_is_known_for_a_moment_and_a_flood_is_bounded() {
        let mut verdicts = Verdicts::<&str>::new(16, KEPT);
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
    fn none_are_kept_where_none_shall_be() {
        let mut verdicts = Verdicts::new(16, Millis(0));
        verdicts.checked(digest(1), Some("demo"), Millis(5));
        assert_eq!(verdicts.lookup(&digest(1), Millis(5)), None);
    }
}
