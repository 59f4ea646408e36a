//! Reads the configuration again on SIGHUP and when its file changed, and passes it on.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::signal::unix::Signal;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use beegate_actors::gateway::Gateway;
use beegate_auth::Authenticator;
use beegate_config::{LiveConfig, Reloaded};
use beegate_logging as logging;
use beegate_metrics::{Exposition, Kind, Source};
use beegate_model::Millis;
use beegate_runtime::clock;
use beegate_runtime::task;

/// What monitoring tells of reloads.
#[derive(Debug)]
pub(super) struct ReloadMetrics(pub(super) LiveConfig);

impl Source for ReloadMetrics {
    fn expose(&self, out: &mut Exposition) {
        let told = self.0.stats();
        const RELOADS: &str = "beegate_config_reloads_total";
        out.family(RELOADS, Kind::Counter, "Times that the configuration was read again.");
        out.sample(RELOADS, &[], told.reloads);
        const REFUSED: &str = "beegate_config_refused";
        let help = "Whether the configuration could not be used when it was last read again.";
        out.family(REFUSED, Kind::Gauge, help);
        out.sample(REFUSED, &[], u8::from(told.refused));
        const WAITING: &str = "beegate_config_waiting_for_restart";
        out.family(WAITING, Kind::Gauge, "Keys with a new value that needs a restart.");
        out.sample(WAITING, &[], told.waiting);
    }
}

/// Answers SIGHUP, also one that came before, and looks at the file, until the task is aborted. Call it
/// inside an actix system.
pub(super) fn start(
    mut hangup: Signal,
    force: LiveConfig,
    gateway: Gateway,
    authenticator: Option<Authenticator>,
) -> JoinHandle<()> {
    task::spawn_here(async move {
        let seen = Seen::default();
        seen.renew(&force).await;
        let mut changes = watch_file(force.clone(), seen.clone());
        loop {
            let cause = tokio::select! {
                Some(()) = hangup.recv() => {
                    gateway.request_log().reopen();
                    "SIGHUP"
                }
                Some(()) = changes.recv() => "file",
                else => return,
            };
            if seen.renew(&force).await || cause == "SIGHUP" {
                reload(&force, &gateway, authenticator.as_ref(), cause).await;
            }
        }
    })
}

/// The file's text at the last reload.
#[derive(Clone, Default)]
struct Seen(Arc<Mutex<Option<String>>>);

impl Seen {
    fn lock(&self) -> MutexGuard<'_, Option<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A file that is gone for a moment is being replaced.
    fn is_outdated_by(&self, text: Option<&str>) -> bool {
        text.is_some() && text != self.lock().as_deref()
    }

    /// True if the file has changed. Reading may block for long, where it is on another machine.
    async fn renew(&self, force: &LiveConfig) -> bool {
        let force = force.clone();
        let text = tokio::task::spawn_blocking(move || force.file_text()).await.ok().flatten();
        let changed = self.is_outdated_by(text.as_deref());
        *self.lock() = text;
        changed
    }
}

/// What changes with a file's text, and costs less to read.
#[derive(Debug, PartialEq)]
struct Stamp {
    inode: (u64, u64),
    len: u64,
    /// No program can set this time back.
    changed: (i64, i64),
}

impl Stamp {
    /// Some file systems count whole seconds, or two.
    const COARSE: Millis = Millis(3_000);

    /// None for a file that changed so lately that it may again, with the same stamp.
    fn of(path: &Path, now: Millis) -> Option<Self> {
        // Opened, because only then a network file system asks its server.
        let file = std::fs::File::open(path).ok()?.metadata().ok()?;
        let (inode, changed) = ((file.dev(), file.ino()), (file.ctime(), file.ctime_nsec()));
        let is_settled = Millis(changed.0.saturating_mul(1000)) < now - Self::COARSE;
        is_settled.then_some(Self { inode, len: file.len(), changed })
    }
}

/// Tells when the file has changed. A thread of its own reads it, so no other wakes up for nothing.
fn watch_file(force: LiveConfig, seen: Seen) -> mpsc::Receiver<()> {
    let ((changed, changes), every) = (mpsc::channel(1), force.config().reload.check_every);
    let watch = move || {
        let (path, mut same_as) = (force.file_path().unwrap_or_default(), None);
        while !every.is_zero() && !changed.is_closed() {
            std::thread::sleep(every);
            let stamp = Stamp::of(&path, clock::wall());
            if stamp.is_some() && stamp == same_as {
                continue;
            }
            let text = force.file_text();
            let is_outdated = seen.is_outdated_by(text.as_deref());
            same_as = stamp.filter(|_| text.is_some() && !is_outdated);
            if is_outdated && changed.blocking_send(()).is_err() {
                return;
            }
        }
    };
    if let Err(error) = std::thread::Builder::new().name("reload".to_owned()).spawn(watch) {
        log::error!("event=configuration_not_watched cause=\"{error}\"");
    }
    changes
}

async fn reload(
    force: &LiveConfig,
    gateway: &Gateway,
    authenticator: Option<&Authenticator>,
    cause: &'static str,
) {
    let (now, reading) = (clock::wall().0, force.clone());
    let outcome = tokio::task::spawn_blocking(move || reading.reload(cause, now)).await;
    match outcome {
        Ok(Reloaded::Changed(_)) => {
            let config = force.config();
            let rust_log = std::env::var("RUST_LOG").ok();
            logging::logger().reconfigure(&config.log, rust_log.as_deref());
            if let Some(authenticator) = authenticator {
                authenticator.reconfigure(&config);
            }
            gateway.reconfigure(config);
        }
        Ok(Reloaded::Unchanged | Reloaded::Refused(_)) => {}
        Err(error) => log::error!("event=configuration_not_reloaded cause=\"{error}\""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stamp_counts_only_when_it_has_settled_and_changes_with_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let [path, other] = ["config.toml", "next.toml"].map(|name| folder.path().join(name));
        let later = clock::wall() + Millis(60_000);
        assert_eq!(Stamp::of(&path, later), None);
        std::fs::write(&path, "a = 1").unwrap();
        assert_eq!(Stamp::of(&path, clock::wall()), None);
        let first = Stamp::of(&path, later).unwrap();
        assert_eq!(Stamp::of(&path, later).unwrap(), first);

        std::thread::sleep(std::time::Duration::from_millis(30));
        std::fs::write(&path, "a = 2").unwrap();
        let second = Stamp::of(&path, later).unwrap();
        assert_ne!(second, first);
        std::fs::write(&other, "a = 3").unwrap();
        std::fs::rename(&other, &path).unwrap();
        assert_ne!(Stamp::of(&path, later).unwrap(), second);
    }
}
