//! Reads the configuration again on SIGHUP and when its file changed, and passes it on.

use tokio::signal::unix::Signal;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use beegate_actors::gateway::Gateway;
use beegate_auth::Authenticator;
use beegate_config::{InForce, Reloaded};
use beegate_logging as logging;
use beegate_metrics::{Exposition, Kind, Source};
use beegate_runtime::clock;
use beegate_runtime::task;

/// What monitoring tells of reloads.
#[derive(Debug)]
pub(super) struct ReloadMetrics(pub(super) InForce);

impl Source for ReloadMetrics {
    fn expose(&self, out: &mut Exposition) {
        let told = self.0.told();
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
    force: InForce,
    gateway: Gateway,
    authenticator: Option<Authenticator>,
) -> JoinHandle<()> {
    task::spawn_here(async move {
        let mut changes = watch_file(force.clone());
        let mut seen = text(&force).await;
        loop {
            let (cause, now) = tokio::select! {
                Some(()) = hangup.recv() => {
                    gateway.journal().reopen();
                    ("SIGHUP", text(&force).await)
                }
                Some(now) = changes.recv() => match seen.as_ref() == Some(&now) {
                    true => continue,
                    false => ("file", Some(now)),
                },
                else => return,
            };
            seen = now;
            reload(&force, &gateway, authenticator.as_ref(), cause).await;
        }
    })
}

/// Gives the file's text whenever it has changed. A thread of its own reads it, and wakes nobody for nothing.
fn watch_file(force: InForce) -> mpsc::UnboundedReceiver<String> {
    let ((changed, changes), every) =
        (mpsc::unbounded_channel(), force.config().reload.check_every);
    let watch = move || {
        let mut last = None;
        while !every.is_zero() && !changed.is_closed() {
            std::thread::sleep(every);
            // A file that is gone for a moment is being replaced.
            let Some(text) = force.file_text() else { continue };
            if last.as_ref() != Some(&text) && changed.send(text.clone()).is_ok() {
                last = Some(text);
            }
        }
    };
    if let Err(error) = std::thread::Builder::new().name("reload".to_owned()).spawn(watch) {
        log::error!("event=configuration_not_watched cause=\"{error}\"");
    }
    changes
}

/// The file's text. Reading may block for long, where it is on another machine.
async fn text(force: &InForce) -> Option<String> {
    let force = force.clone();
    tokio::task::spawn_blocking(move || force.file_text()).await.ok().flatten()
}

async fn reload(
    force: &InForce,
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
