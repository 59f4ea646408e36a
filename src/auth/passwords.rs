//! Callers who show user and password (RFC 7617).
//!
//! To check a password is slow on purpose, so it is done on few threads of its own, once for all
//! calls that show the same, and what passed is remembered by a keyed digest. At most `WAITING_MAX`
//! checks wait; addresses take turns, and the names of an address ([`FairQueue`]), so that who shows many wrong
//! passwords waits for itself. What has no place is told to try again. A name that is not known costs as
//! much time as one that is.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::num::NonZeroU32;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{hmac, pbkdf2};
use tokio::sync::watch;

use super::core::Refusal;
use super::core::credentials::Credentials;
use super::core::fair_queue::FairQueue;
use super::core::verdicts::{Digest, Verdicts};
use super::identity::StartError;
use beegate_config::{Authentication, PasswordHash, User as Configured};
use beegate_model::Millis;
use beegate_runtime::clock::{Clock, whole_millis};

/// Checks that wait for a thread.
const WAITING_MAX: usize = 64;
/// Most threads; there is one for four cores.
const THREADS_MAX: usize = 4;
/// Rounds of a new hash: what OWASP asks for (2023). docs/authentication.md has what it costs.
const ROUNDS: NonZeroU32 = NonZeroU32::new(600_000).expect("more than 0");

static ALGORITHM: pbkdf2::Algorithm = pbkdf2::PBKDF2_HMAC_SHA256;

/// A hash of this password, with a salt of its own.
///
/// # Errors
/// The system gives no random numbers.
pub fn hash_password(password: &[u8]) -> Result<PasswordHash, StartError> {
    hashed(password, ROUNDS)
}

fn hashed(password: &[u8], rounds: NonZeroU32) -> Result<PasswordHash, StartError> {
    let (mut salt, mut digest) = ([0; 16], [0; 32]);
    SystemRandom::new().fill(&mut salt).map_err(|_| StartError::Random)?;
    pbkdf2::derive(ALGORITHM, rounds, &salt, password, &mut digest);
    Ok(PasswordHash { rounds, salt: salt.to_vec(), digest: digest.to_vec() })
}

/// Whether the hash is this password's. Slow.
fn is_of(hash: &PasswordHash, password: &[u8]) -> bool {
    pbkdf2::verify(ALGORITHM, hash.rounds, &hash.salt, password, &hash.digest).is_ok()
}

/// Someone who may call.
pub(super) struct User {
    pub(super) name: Arc<str>,
    pub(super) tenants: Arc<[String]>,
    hash: PasswordHash,
}

struct Users {
    known: HashMap<Arc<str>, Arc<User>>,
    /// Stands in for users that do not exist, and is no password's.
    decoy: PasswordHash,
}

impl Users {
    fn new(users: &[Configured]) -> Self {
        let user = |user: &Configured| {
            let name: Arc<str> = user.name.as_str().into();
            let (hash, tenants) = (user.password_hash.clone(), user.tenants.clone().into());
            (Arc::clone(&name), Arc::new(User { name, tenants, hash }))
        };
        let rounds = users.iter().map(|user| user.password_hash.rounds).max();
        let decoy = PasswordHash {
            rounds: rounds.unwrap_or(ROUNDS),
            salt: vec![0; 16],
            digest: vec![0; 32],
        };
        Self { known: users.iter().map(user).collect(), decoy }
    }

    /// Who shows these. Takes its time, whoever it is.
    fn check(&self, shown: &Credentials) -> Option<Arc<User>> {
        let user = self.known.get(shown.user.as_str());
        let passes = is_of(user.map_or(&self.decoy, |user| &user.hash), &shown.password);
        user.filter(|_| passes).map(Arc::clone)
    }
}

type Verdict = Option<Arc<User>>;

/// A password to be checked.
struct Job {
    digest: Digest,
    shown: Credentials,
}

/// Checks passwords. The threads end when this is dropped.
pub(super) struct Passwords {
    shared: Arc<Shared>,
    /// How long a call waits for its turn.
    patience: Duration,
}

struct Shared {
    users: ArcSwap<Users>,
    key: hmac::Key,
    memory: Mutex<Memory>,
    waiting: Mutex<Waiting>,
    /// Somebody waits, or all is over.
    news: Condvar,
    clock: Clock,
}

struct Waiting {
    jobs: FairQueue<Job>,
    over: bool,
}

struct Memory {
    verdicts: Verdicts<Arc<User>>,
    /// Checks that wait or run, and those who wait for them.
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
    pub(super) fn start(settings: &Authentication) -> Result<Self, StartError> {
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

    /// Without threads: what waits for one does so for ever.
    fn new(settings: &Authentication) -> Result<Self, StartError> {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())
            .map_err(|_| StartError::Random)?;
        let kept = Millis(whole_millis(settings.password_cache));
        let shared = Arc::new(Shared {
            users: ArcSwap::from_pointee(Users::new(&settings.users)),
            key,
            memory: Mutex::new(Memory {
                verdicts: Verdicts::new(settings.token_cache, kept),
                running: HashMap::new(),
            }),
            waiting: Mutex::new(Waiting { jobs: FairQueue::new(WAITING_MAX), over: false }),
            news: Condvar::new(),
            clock: Clock::system(),
        });
        Ok(Self { shared, patience: settings.timeout })
    }

    /// Takes other users over.
    pub(super) fn reconfigure(&self, users: &[Configured]) {
        self.shared.users.store(Arc::new(Users::new(users)));
        // After that: what the old ones had checked is not remembered any more.
        self.shared.memory().verdicts.forget();
    }

    /// Who calls from this address with this value of the header `authorization`.
    ///
    /// # Errors
    /// Why the call is refused.
    pub(super) async fn identify(
        &self,
        value: Option<&[u8]>,
        from: Option<IpAddr>,
    ) -> Result<Arc<User>, Refusal> {
        let value = value.ok_or(Refusal::NoCredentials)?;
        let shown = Credentials::parse(value)?;
        let mut verdict = match self.begin(shown, from) {
            Begun::Known(verdict) => return verdict.ok_or(Refusal::Password),
            Begun::Waits(verdict) => verdict,
        };
        let ended = tokio::time::timeout(self.patience, verdict.wait_for(Option::is_some)).await;
        match ended {
            Ok(Ok(verdict)) => verdict.clone().flatten().ok_or(Refusal::Password),
            // Its check ended without a verdict, or has not had its turn.
            Ok(Err(_)) | Err(_) => Err(Refusal::Busy),
        }
    }

    /// What is known of these, or who will tell.
    fn begin(&self, shown: Credentials, from: Option<IpAddr>) -> Begun {
        let digest = self.shared.digest(&shown);
        let mut memory = self.shared.memory();
        if let Some(verdict) = memory.verdicts.lookup(&digest, self.shared.clock.now()) {
            return Begun::Known(verdict);
        }
        if let Some(running) = memory.running.get(&digest) {
            return Begun::Waits(running.subscribe());
        }
        let (verdict, told) = watch::channel(None);
        memory.running.insert(digest, verdict);
        let user = shown.user.clone();
        let left_out = self.shared.waiting().jobs.push(from, &user, Job { digest, shown });
        self.shared.news.notify_one();
        // Whoever waits for that one is told by the end of its channel.
        if let Some(job) = left_out {
            memory.running.remove(&job.digest);
        }
        Begun::Waits(told)
    }
}

impl Drop for Passwords {
    fn drop(&mut self) {
        self.shared.waiting().over = true;
        self.shared.news.notify_all();
    }
}

enum Begun {
    Known(Verdict),
    Waits(watch::Receiver<Option<Verdict>>),
}

impl Shared {
    fn memory(&self) -> MutexGuard<'_, Memory> {
        // What is inside is whole at every moment.
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The next password to be checked; none when all is over.
    fn next(&self) -> Option<Job> {
        let mut waiting = self.waiting();
        loop {
            if waiting.over {
                return None;
            }
            if let Some(job) = waiting.jobs.pop() {
                return Some(job);
            }
            waiting = self.news.wait(waiting).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn digest(&self, shown: &Credentials) -> Digest {
        let mut context = hmac::Context::with_key(&self.key);
        // Neither can hold the other's end: a name holds no colon.
        context.update(shown.user.as_bytes());
        context.update(b":");
        context.update(&shown.password);
        let mut digest = Digest::default();
        digest.copy_from_slice(context.sign().as_ref());
        digest
    }

    fn check(&self, Job { digest, shown }: Job) {
        {
            let mut memory = self.memory();
            let verdict = memory.running.get(&digest);
            // Those who asked have gone: a flood that does not wait costs nothing.
            if verdict.is_none_or(|verdict| verdict.receiver_count() == 0) {
                memory.running.remove(&digest);
                return;
            }
        }
        let ending = Ending { shared: self, digest };
        let users = self.users.load_full();
        let verdict = users.check(&shown);
        let mut memory = self.memory();
        if Arc::ptr_eq(&users, &self.users.load()) {
            memory.verdicts.checked(digest, verdict.clone(), self.clock.now());
        }
        // It ends before anybody is told, so that who asks again begins another one.
        if let Some(told) = memory.running.remove(&digest) {
            told.send_replace(Some(verdict));
        }
        std::mem::forget(ending);
    }
}

/// If a check panics, nobody waits for it any more.
struct Ending<'a> {
    shared: &'a Shared,
    digest: Digest,
}

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.shared.memory().running.remove(&self.digest);
    }
}

fn work(shared: &Shared) {
    while let Some(job) = shared.next() {
        shared.check(job);
    }
}

#[cfg(test)]
mod tests;
