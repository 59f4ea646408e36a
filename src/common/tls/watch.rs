//! Loads TLS files and reloads them when they change.
//!
//! A thread compares their content every few seconds. Modification times are not enough: they are
//! coarse, and mounted secrets are swapped by symlink. Files that do not match may be in the middle
//! of a replacement, so a problem is logged only from the second check that finds it.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::sync::{Arc, Weak, mpsc};
use std::time::{Duration, Instant};

use arc_swap::{ArcSwap, Guard};
use parking_lot::Mutex;
use rustls::pki_types::UnixTime;
use tokio::sync::watch::{Receiver, Sender};

use super::material::{Material, Part, Problem, date, seconds};
use beegate_model::event;
use beegate_runtime::subsystem::Subsystem;

/// Size limits of files, in bytes. Revocation lists can be large.
const FILE_MAX: u64 = 1 << 20;
const LISTS_MAX: u64 = 16 << 20;
const DAY: i64 = 24 * 3600;
/// When to warn before a certificate expires, in seconds. The last entry is the expiry itself.
const WARN_BEFORE: [i64; 4] = [30 * DAY, 7 * DAY, DAY, 0];
/// Files that have stayed the same for this long are no longer being written.
const SETTLING: Duration = Duration::from_secs(5);

/// An error in the TLS setup.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be used.
    #[error("`{key}` = `{file}`: the file {problem}")]
    File {
        /// The key that names it.
        key: String,
        /// Its name.
        file: String,
        /// What is wrong with it.
        problem: Problem,
    },
    /// rustls rejected the settings.
    #[error("`{table}`: {cause}")]
    Setup {
        /// The table of the configuration.
        table: &'static str,
        /// The error of rustls.
        cause: rustls::Error,
    },
    /// The thread that watches the files cannot be started.
    #[error("cannot watch the files of `{table}`: {cause}")]
    Watch {
        /// The table of the configuration.
        table: &'static str,
        /// The operating system's error.
        cause: std::io::Error,
    },
}

/// The paths of the files.
#[derive(Clone, Debug)]
pub(super) struct Files {
    /// The table of the configuration, or the whole key of [`Part::Servers`].
    pub table: &'static str,
    pub paths: BTreeMap<Part, String>,
}

/// The content of each file that has a path.
pub(super) type Contents = BTreeMap<Part, Vec<u8>>;

impl Files {
    /// A certificate chain and its key.
    pub fn pair(table: &'static str, chain: &str, key: &str) -> Self {
        Self { table, paths: [(Part::Chain, chain.to_owned()), (Part::Key, key.to_owned())].into() }
    }

    fn read(&self) -> Result<Contents, (Part, Problem)> {
        let mut contents = Contents::new();
        for (&part, file) in &self.paths {
            let max = if part == Part::Lists { LISTS_MAX } else { FILE_MAX };
            contents.insert(part, read(file, max).map_err(|problem| (part, problem))?);
        }
        Ok(contents)
    }

    fn error(&self, part: Part, problem: Problem) -> TlsError {
        let name = match part {
            Part::Chain => ".certificate_chain_file",
            Part::Key => ".private_key_file",
            Part::Authorities => ".client_ca_file",
            Part::Lists => ".client_crl_file",
            Part::Servers => "",
        };
        let file = self.paths[&part].clone();
        TlsError::File { key: format!("{}{name}", self.table), file, problem }
    }
}

fn read(file: &str, max: u64) -> Result<Vec<u8>, Problem> {
    let unreadable = |error: std::io::Error| Problem::Unreadable(error.to_string());
    let mut text = Vec::new();
    let opened = File::open(file).map_err(unreadable)?;
    opened.take(max + 1).read_to_end(&mut text).map_err(unreadable)?;
    if text.len() as u64 > max {
        return Err(Problem::TooLong(max));
    }
    Ok(text)
}

/// The state that is built from the files and used for new connections.
pub(super) trait Loaded: fmt::Debug + Send + Sync + 'static {
    /// The certificate that it presents.
    fn material(&self) -> Option<&Material> {
        None
    }

    /// The earliest `nextUpdate` of its revocation lists, in seconds since the Unix epoch.
    fn lists_until(&self) -> Option<i64> {
        None
    }
}

type Build<T> = dyn Fn(&Contents, UnixTime) -> Result<T, (Part, Problem)> + Send + Sync;

/// A value that has replaced an earlier one.
pub(super) struct Reloaded<T> {
    pub value: Arc<T>,
    pub at: Instant,
    /// Whether a check has found its files unchanged after [`SETTLING`]. Until then they may be
    /// incomplete.
    pub is_settled: bool,
}

/// A value built from files, and rebuilt when they change.
pub(super) struct Reloading<T> {
    files: Files,
    build: Box<Build<T>>,
    current: ArcSwap<T>,
    /// The latest reload, for open connections.
    reloads: Sender<Option<Reloaded<T>>>,
    seen: Mutex<Seen>,
    /// The thread exits when this is dropped.
    _stop: mpsc::Sender<()>,
}

/// The results of earlier checks.
struct Seen {
    loaded: Contents,
    /// The latest problem. It is logged from its second occurrence on.
    refused: Option<String>,
    /// How many warnings of [`WARN_BEFORE`] were logged, by position in the chain.
    warned: BTreeMap<usize, usize>,
    /// Whether outdated revocation lists were logged.
    logged_outdated: bool,
}

impl Seen {
    fn new(loaded: Contents) -> Self {
        Self { loaded, refused: None, warned: BTreeMap::new(), logged_outdated: false }
    }
}

/// The number of [`WARN_BEFORE`] thresholds reached with `left` seconds remaining.
fn reached(left: i64) -> usize {
    WARN_BEFORE.iter().filter(|before| left <= **before).count()
}

impl<T> fmt::Debug for Reloading<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reloading").field("files", &self.files).finish_non_exhaustive()
    }
}

impl<T: Loaded> Reloading<T> {
    /// Reads the files, and starts to watch them unless `interval` is zero.
    pub fn start(
        files: Files,
        interval: Duration,
        build: impl Fn(&Contents, UnixTime) -> Result<T, (Part, Problem)> + Send + Sync + 'static,
    ) -> Result<Arc<Self>, TlsError> {
        let file_error = |(part, problem)| files.error(part, problem);
        let contents = files.read().map_err(file_error)?;
        let first = build(&contents, UnixTime::now()).map_err(file_error)?;
        let (stop, stopped) = mpsc::channel();
        let table = files.table;
        let reloading = Arc::new(Self {
            files,
            build: Box::new(build),
            current: ArcSwap::from_pointee(first),
            reloads: Sender::new(None),
            seen: Mutex::new(Seen::new(contents)),
            _stop: stop,
        });
        if !interval.is_zero() {
            let watched = Arc::downgrade(&reloading);
            Subsystem::optional(format!("the reload of the files of {table}"))
                .start_thread("tls-reload", move || watch(&watched, &stopped, interval))
                .map_err(|cause| TlsError::Watch { table, cause })?;
        }
        reloading.warn(&mut reloading.seen.lock());
        Ok(reloading)
    }

    /// The table of the configuration that it comes from.
    pub fn table(&self) -> &'static str {
        self.files.table
    }

    /// The current value. Do not hold it across an await.
    pub fn current(&self) -> Guard<Arc<T>> {
        self.current.load()
    }

    /// Subscribes to reloads, and to their settling.
    pub fn reloads(&self) -> Receiver<Option<Reloaded<T>>> {
        self.reloads.subscribe()
    }

    /// Reloads the files if they have changed and are usable.
    pub fn check(&self) {
        let mut seen = self.seen.lock();
        let table = self.files.table;
        let found = self.files.read().and_then(|contents| {
            if contents == seen.loaded {
                return Ok(None);
            }
            let next = (self.build)(&contents, UnixTime::now())?;
            Ok(Some((contents, next)))
        });
        match found {
            Ok(None) => {
                seen.refused = None;
                self.reloads.send_if_modified(|latest| match latest {
                    Some(latest) if !latest.is_settled && latest.at.elapsed() >= SETTLING => {
                        latest.is_settled = true;
                        true
                    }
                    _ => false,
                });
            }
            Ok(Some((contents, next))) => {
                if let Some(Material { subject, not_after, .. }) = next.material() {
                    let until = date(*not_after);
                    event!(Info, "tls_reloaded", table, subject = quoted(subject), until);
                } else {
                    event!(Info, "tls_reloaded", table);
                }
                let value = Arc::new(next);
                self.current.store(Arc::clone(&value));
                self.reloads.send_replace(Some(Reloaded {
                    value,
                    at: Instant::now(),
                    is_settled: false,
                }));
                *seen = Seen::new(contents);
            }
            Err((part, problem)) => {
                let cause = self.files.error(part, problem).to_string();
                if seen.refused.as_ref() == Some(&cause) {
                    event!(
                        Error,
                        "tls_not_reloaded",
                        table,
                        kept = quoted("the previous certificate"),
                        cause = quoted(cause)
                    );
                }
                seen.refused = Some(cause);
            }
        }
        self.warn(&mut seen);
    }

    fn warn(&self, seen: &mut Seen) {
        let table = self.files.table;
        let current = self.current();
        let now = seconds(UnixTime::now());
        let Some(material) = current.material() else { return };
        for (position, (subject, end)) in material.expiries.iter().enumerate() {
            let reached = reached(end.saturating_sub(now));
            let until = date(*end);
            if reached <= seen.warned.insert(position, reached).unwrap_or(0) {
                continue;
            }
            // Clients may not need the other certificates of the chain.
            if reached == WARN_BEFORE.len() && *end == material.not_after {
                event!(Error, "tls_expired", table, subject = quoted(subject), until);
            } else {
                event!(Warn, "tls_expires", table, subject = quoted(subject), until);
            }
        }
        let old = current.lists_until().filter(|until| *until < now);
        if let Some(until) = old.filter(|_| !seen.logged_outdated) {
            seen.logged_outdated = true;
            let until = date(until);
            event!(Warn, "tls_revocations_old", table, next_update = until);
        }
    }
}

fn watch<T: Loaded>(
    watched: &Weak<Reloading<T>>,
    stopped: &mpsc::Receiver<()>,
    interval: Duration,
) {
    while let Err(mpsc::RecvTimeoutError::Timeout) = stopped.recv_timeout(interval) {
        let Some(reloading) = watched.upgrade() else { return };
        reloading.check();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_due_30_7_and_1_days_before_the_expiry_and_at_it() {
        let at = |days: i64, seconds: i64| reached(days * DAY + seconds);
        assert_eq!([at(365, 0), at(30, 1)], [0, 0]);
        assert_eq!([at(30, 0), at(7, 1)], [1, 1]);
        assert_eq!([at(7, 0), at(1, 1)], [2, 2]);
        assert_eq!([at(1, 0), at(0, 1)], [3, 3]);
        assert_eq!([at(0, 0), at(-400, 0)], [4, 4]);
    }
}
