//! Where the gateway is in its life: it starts, serves, announces that it leaves, drains.
//!
//! `bootstrap` moves it on; health, the frontends and the admin port read it. Somebody on the admin
//! port may ask for the end. A gateway that leaves never comes back.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use tokio::sync::watch;

/// Where the gateway is in its life, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Its frontends do not all listen yet.
    Starting,
    /// It serves.
    Started,
    /// It says that it is not ready, and serves everything until balancers took notice.
    Announcing,
    /// It takes no more connections, and finishes what is in flight.
    Draining,
}

impl Phase {
    /// Its name on the admin port.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Started => "serving",
            Self::Announcing => "announcing",
            Self::Draining => "draining",
        }
    }

    /// Whether the end has begun.
    #[must_use]
    pub fn is_leaving(self) -> bool {
        self >= Self::Announcing
    }
}

#[derive(Clone, Debug)]
struct Life {
    phase: Phase,
    /// When the phase began.
    since: Instant,
    /// Why it leaves.
    cause: Option<String>,
    /// Who asked for the end, without a signal.
    asked_by: Option<String>,
}

/// The phase, shared by whoever starts and stops the gateway and whoever reports it.
#[derive(Clone, Debug)]
pub struct Lifecycle(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    life: watch::Sender<Life>,
    /// Each request asks, and a look at `life` takes a lock.
    leaving: AtomicBool,
}

impl Default for Lifecycle {
    fn default() -> Self {
        let phase = Phase::Starting;
        let life = Life { phase, since: Instant::now(), cause: None, asked_by: None };
        Self(Arc::new(Inner { life: watch::Sender::new(life), leaving: AtomicBool::new(false) }))
    }
}

impl Lifecycle {
    /// All frontends listen. Has no effect once it leaves.
    pub fn started(&self) {
        self.move_to(Phase::Started, None);
    }

    /// It will leave: from now on it is not ready.
    pub fn announce(&self, cause: &str) {
        self.move_to(Phase::Announcing, Some(cause));
    }

    /// It leaves.
    pub fn drain(&self, cause: &str) {
        self.move_to(Phase::Draining, Some(cause));
    }

    fn move_to(&self, phase: Phase, cause: Option<&str>) {
        self.0.life.send_if_modified(|life| {
            let forward = life.phase < phase;
            if forward {
                self.0.leaving.store(phase.is_leaving(), Ordering::Release);
                life.phase = phase;
                life.since = Instant::now();
                life.cause = life.cause.take().or_else(|| cause.map(str::to_owned));
            }
            forward
        });
    }

    /// Asks for the end; `false` when it was asked for or has begun before.
    pub fn request_shutdown(&self, asked_by: &str) -> bool {
        self.0.life.send_if_modified(|life| {
            let first = life.asked_by.is_none() && !life.phase.is_leaving();
            if first {
                life.asked_by = Some(asked_by.to_owned());
            }
            first
        })
    }

    /// Resolves when somebody asked for the end, with who it was.
    pub async fn shutdown_requested(&self) -> String {
        let mut changes = self.0.life.subscribe();
        let asked = changes.wait_for(|life| life.asked_by.is_some()).await;
        // The sender lives as long as `self`.
        asked.ok().and_then(|life| life.asked_by.clone()).unwrap_or_default()
    }

    /// Resolves when it takes no more connections, and its clients must go.
    pub async fn drains(&self) {
        let mut changes = self.0.life.subscribe();
        // The sender lives as long as `self`.
        drop(changes.wait_for(|life| life.phase >= Phase::Draining).await);
    }

    /// The phase.
    #[must_use]
    pub fn phase(&self) -> Phase {
        self.0.life.borrow().phase
    }

    /// Whether the end has begun.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.0.leaving.load(Ordering::Acquire)
    }

    /// When the phase began.
    #[must_use]
    pub fn since(&self) -> Instant {
        self.0.life.borrow().since
    }

    /// Why it leaves.
    #[must_use]
    pub fn cause(&self) -> Option<String> {
        self.0.life.borrow().cause.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_life_goes_forward_only_and_keeps_its_first_cause() {
        let lifecycle = Lifecycle::default();
        assert_eq!(lifecycle.phase(), Phase::Starting);
        lifecycle.started();
        assert!(!lifecycle.is_leaving());
        lifecycle.announce("SIGTERM");
        lifecycle.started();
        assert!(lifecycle.is_leaving());
        lifecycle.drain("other");
        lifecycle.started();
        assert_eq!(
            (lifecycle.phase(), lifecycle.cause()),
            (Phase::Draining, Some("SIGTERM".into()))
        );
        assert!(!lifecycle.request_shutdown("late"), "it leaves already");
    }

    #[tokio::test]
    async fn one_request_to_leave_counts() {
        let lifecycle = Lifecycle::default();
        let waiting = lifecycle.clone();
        let asked = tokio::spawn(async move { waiting.shutdown_requested().await });
        assert!(lifecycle.request_shutdown("first"));
        assert!(!lifecycle.request_shutdown("second"));
        assert_eq!(asked.await.expect("not cancelled"), "first");
    }
}
