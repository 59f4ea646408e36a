//! Checks user names and passwords (RFC 7617).
//!
//! Hashing a password is deliberately slow, so it runs on a few dedicated threads, once for all
//! calls with the same credentials, and the result is cached by a keyed digest. At most
//! `WAITING_MAX` checks wait in a [`FairQueue`], so a client that sends many wrong passwords delays
//! only itself. Calls that do not fit are refused as busy. An unknown user takes as long as a known
//! one.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::num::NonZeroU32;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use aws_lc_rs::{hmac, pbkdf2};
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::watch;

use super::core::Refusal;
use super::core::credentials::Credentials;
use super::core::fair_queue::FairQueue;
use super::core::verdicts::{Digest, Verdicts};
use super::identity::StartError;
use super::subject::SharedSubject;
use beegate_config::{Authentication, PasswordHash, User as Configured};
use beegate_model::{Millis, Subject, event};
use beegate_runtime::clock::{Clock, whole_millis};

/// Maximum number of queued checks.
const WAITING_MAX: usize = 64;
/// Maximum number of threads. There is one for every four cores.
const THREADS_MAX: usize = 4;
/// Iterations of a new hash, as OWASP recommends (2023).
const ROUNDS: NonZeroU32 = NonZeroU32::new(600_000).expect("more than 0");

static ALGORITHM: pbkdf2::Algorithm = pbkdf2::PBKDF2_HMAC_SHA256;

/// Hashes a password with a random salt.
///
/// # Errors
/// The system's random number generator failed.
pub fn hash_password(password: &[u8]) -> Result<PasswordHash, StartError> {
    hashed(password, ROUNDS)
}

/// Hashes a password with a random salt and this many iterations.
///
/// # Errors
/// The system's random number generator failed.
pub fn hashed(password: &[u8], rounds: NonZeroU32) -> Result<PasswordHash, StartError> {
    let mut salt = [0; 16];
    let mut digest = [0; 32];
    SystemRandom::new().fill(&mut salt).map_err(|_| StartError::Random)?;
    pbkdf2::derive(ALGORITHM, rounds, &salt, password, &mut digest);
    Ok(PasswordHash { rounds, salt: salt.to_vec(), digest: digest.to_vec() })
}

/// Whether the password matches the hash. Slow.
fn matches(hash: &PasswordHash, password: &[u8]) -> bool {
    pbkdf2::verify(ALGORITHM, hash.rounds, &hash.salt, password, &hash.digest).is_ok()
}

/// A configured user.
#[derive(PartialEq)]
pub(super) struct User {
    pub(super) name: Arc<str>,
    pub(super) subject: SharedSubject,
    pub(super) tenants: Arc<[String]>,
    hash: PasswordHash,
}

struct Users {
    by_name: HashMap<Arc<str>, Arc<User>>,
    /// Stands in for users that do not exist. No password matches it.
    decoy: PasswordHash,
}

impl Users {
    fn new(users: &[Configured]) -> Self {
        let user = |user: &Configured| {
            let name: Arc<str> = user.name.as_str().into();
            let hash = user.password_hash.clone();
            let tenants = user.tenants.clone().into();
            let subject = Subject::user(&name).into();
            (Arc::clone(&name), Arc::new(User { name, subject, tenants, hash }))
        };
        let rounds = users.iter().map(|user| user.password_hash.rounds).max();
        let decoy = PasswordHash {
            // Without users there is no name to hide.
            rounds: rounds.unwrap_or(NonZeroU32::MIN),
            salt: vec![0; 16],
            digest: vec![0; 32],
        };
        Self { by_name: users.iter().map(user).collect(), decoy }
    }

    /// Returns the user if the password matches. Takes the same time for an unknown user.
    fn check(&self, credentials: &Credentials) -> Option<Arc<User>> {
        let user = self.by_name.get(credentials.user.as_str());
        let valid = matches(user.map_or(&self.decoy, |user| &user.hash), &credentials.password);
        user.filter(|_| valid).map(Arc::clone)
    }
}

type Verdict = Option<Arc<User>>;

/// A password to be checked.
struct Job {
    digest: Digest,
    credentials: Credentials,
}

/// Checks passwords. The threads exit when this is dropped.
pub struct Passwords {
    shared: Arc<Shared>,
    /// How long a call waits for its check.
    timeout: Duration,
}

struct Shared {
    users: ArcSwap<Users>,
    key: hmac::Key,
    cache: Mutex<Cache>,
    waiting: Mutex<Waiting>,
    /// Signals a new job or the shutdown.
    wakeup: Condvar,
    clock: Clock,
}

struct Waiting {
    jobs: FairQueue<Job>,
    stopped: bool,
}

struct Cache {
    verdicts: Verdicts<Arc<User>>,
    /// Queued and running checks, each with the channel for its result.
    running: HashMap<Digest, watch::Sender<Option<Verdict>>>,
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Passwords").finish_non_exhaustive()
    }
}

impl Passwords {
    /// Starts the threads.
    ///
    /// # Errors
    /// [`StartError::Thread`], [`StartError::Random`].
    pub fn start(settings: &Authentication) -> Result<Self, StartError> {
        let passwords = Self::new(settings)?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        for number in 0..(cores / 4).clamp(1, THREADS_MAX) {
            let shared = Arc::clone(&passwords.shared);
            std::thread::Builder::new()
                .name(format!("password-{number}"))
                .spawn(move || work(&shared))?;
        }
        Ok(passwords)
    }

    /// Starts no threads, so queued checks never run.
    fn new(settings: &Authentication) -> Result<Self, StartError> {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())
            .map_err(|_| StartError::Random)?;
        let idle_timeout = Millis(whole_millis(settings.password_cache));
        let shared = Arc::new(Shared {
            users: ArcSwap::from_pointee(Users::new(&settings.users)),
            key,
            cache: Mutex::new(Cache {
                verdicts: Verdicts::new(settings.token_cache, idle_timeout),
                running: HashMap::new(),
            }),
            waiting: Mutex::new(Waiting { jobs: FairQueue::new(WAITING_MAX), stopped: false }),
            wakeup: Condvar::new(),
            clock: Clock::system(),
        });
        Ok(Self { shared, timeout: settings.timeout })
    }

    /// Replaces the users. Unchanged ones stay cached, because their calls would otherwise overflow
    /// the queue together.
    pub fn reconfigure(&self, users: &[Configured]) {
        let users = Arc::new(Users::new(users));
        self.shared.users.store(Arc::clone(&users));
        // In this order, so that no result for a changed user stays cached.
        self.shared.cache().verdicts.retain(|user| users.by_name.get(&user.name) == Some(user));
    }

    /// The name of the user in an `authorization` header.
    pub async fn user_name(&self, value: Option<&[u8]>) -> Result<Arc<str>, Refusal> {
        Ok(Arc::clone(&self.identify(value, None).await?.name))
    }

    /// Identifies the caller by an `authorization` header.
    pub(super) async fn identify(
        &self,
        value: Option<&[u8]>,
        peer: Option<IpAddr>,
    ) -> Result<Arc<User>, Refusal> {
        let value = value.ok_or(Refusal::NoCredentials)?;
        let credentials = Credentials::parse(value)?;
        let mut verdict = match self.begin(credentials, peer) {
            Lookup::Cached(verdict) => return verdict.ok_or(Refusal::Password),
            Lookup::Pending(verdict) => verdict,
        };
        let finished = tokio::time::timeout(self.timeout, verdict.wait_for(Option::is_some)).await;
        match finished {
            Ok(Ok(verdict)) => verdict.clone().flatten().ok_or(Refusal::Password),
            // The check was evicted from the queue, or did not run in time.
            Ok(Err(_)) | Err(_) => Err(Refusal::Busy),
        }
    }

    /// Checks that an `authorization` header is still valid now that its user has this hash.
    ///
    /// # Errors
    /// As [`Self::identify`]. It is [`Refusal::Busy`] if the hash has changed again.
    pub(super) async fn confirm(&self, value: &[u8], hash: &PasswordHash) -> Result<(), Refusal> {
        let user = self.identify(Some(value), None).await?;
        (user.hash == *hash).ok_or(Refusal::Busy)
    }

    /// Returns the cached result, or the channel of a pending check.
    fn begin(&self, credentials: Credentials, peer: Option<IpAddr>) -> Lookup {
        let digest = self.shared.digest(&credentials);
        let mut cache = self.shared.cache();
        if let Some(verdict) = cache.verdicts.lookup(&digest, self.shared.clock.now()) {
            return Lookup::Cached(verdict);
        }
        if let Some(running) = cache.running.get(&digest) {
            return Lookup::Pending(running.subscribe());
        }
        let (verdict, receiver) = watch::channel(None);
        cache.running.insert(digest, verdict);
        let user = credentials.user.clone();
        let evicted = self.shared.waiting().jobs.push(peer, &user, Job { digest, credentials });
        self.shared.wakeup.notify_one();
        // Closing the channel notifies the calls that wait for the evicted check.
        if let Some(job) = evicted {
            cache.running.remove(&job.digest);
        }
        Lookup::Pending(receiver)
    }
}

impl Drop for Passwords {
    fn drop(&mut self) {
        self.shared.waiting().stopped = true;
        self.shared.wakeup.notify_all();
    }
}

enum Lookup {
    Cached(Verdict),
    Pending(watch::Receiver<Option<Verdict>>),
}

impl Shared {
    fn cache(&self) -> MutexGuard<'_, Cache> {
        // The state is consistent at every point where a panic can occur.
        self.cache.lock()
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock()
    }

    /// Waits for the next job; `None` after the shutdown.
    fn next(&self) -> Option<Job> {
        let mut waiting = self.waiting();
        loop {
            if waiting.stopped {
                return None;
            }
            if let Some(job) = waiting.jobs.pop() {
                return Some(job);
            }
            self.wakeup.wait(&mut waiting);
        }
    }

    fn digest(&self, credentials: &Credentials) -> Digest {
        let mut context = hmac::Context::with_key(&self.key);
        // Unambiguous, because a user name contains no colon.
        context.update(credentials.user.as_bytes());
        context.update(b":");
        context.update(&credentials.password);
        let mut digest = Digest::default();
        digest.copy_from_slice(context.sign().as_ref());
        digest
    }

    fn check(&self, Job { digest, credentials }: Job) {
        {
            let mut cache = self.cache();
            let verdict = cache.running.get(&digest);
            // No call waits any more, so a flood that does not wait for responses costs nothing.
            if verdict.is_none_or(|verdict| verdict.receiver_count() == 0) {
                cache.running.remove(&digest);
                return;
            }
        }
        let guard = PanicGuard { shared: self, digest };
        let name = credentials.user.as_str();
        let (verdict, mut cache) = loop {
            let users = self.users.load_full();
            let verdict = users.check(&credentials);
            let cache = self.cache();
            // Calls from after a reload may have joined this check, so a change repeats it. The
            // lock makes a later reload find the result, and remove it.
            let current = self.users.load_full();
            if users.by_name.get(name) == current.by_name.get(name) {
                break (verdict, cache);
            }
        };
        cache.verdicts.checked(digest, verdict.clone(), self.clock.now());
        // Removed before the result is sent, so that a later call starts a new check.
        if let Some(sender) = cache.running.remove(&digest) {
            sender.send_replace(Some(verdict));
        }
        std::mem::forget(guard);
    }
}

/// Releases the waiting calls if a check panics.
struct PanicGuard<'a> {
    shared: &'a Shared,
    digest: Digest,
}

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        self.shared.cache().running.remove(&self.digest);
    }
}

fn work(shared: &Shared) {
    while let Some(job) = shared.next() {
        // A panic fails only the calls that wait for this check.
        if catch_unwind(AssertUnwindSafe(|| shared.check(job))).is_err() {
            event!(Error, "password_check_panicked");
        }
    }
}

#[cfg(test)]
mod tests;
