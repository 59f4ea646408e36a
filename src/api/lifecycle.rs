//! The gateway's lifecycle: starting, serving, announcing its shutdown, and draining.
//!
//! `bootstrap` advances it; health checks, the frontends and the admin port read it. An operator
//! can request a shutdown on the admin port. A shutdown cannot be reversed.
//!
//! During `drain.delay`, the readiness checks, `/v2/status` and `grpc.health.v1.Health` fail, and
//! REST responses carry `connection: close`. Then HTTP/2 clients get GOAWAY, and idle HTTP/1.1
//! connections are closed. Finally the gateway leaves the cluster, and exits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use tokio::sync::watch;

use beegate_auth::Authenticator;

/// The phases of the lifecycle, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Not all frontends are listening yet.
    Starting,
    /// The gateway is serving.
    Started,
    /// The gateway reports that it is not ready, but serves everything until load balancers notice.
    Announcing,
    /// The gateway accepts no more connections and finishes the requests in flight.
    Draining,
}

impl Phase {
    /// Its name on the admin port.
    pub fn name(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Started => "serving",
            Self::Announcing => "announcing",
            Self::Draining => "draining",
        }
    }

    /// Whether the shutdown has begun.
    pub fn is_draining(self) -> bool {
        self >= Self::Announcing
    }
}

#[derive(Clone, Debug)]
struct Life {
    phase: Phase,
    /// When the phase began.
    since: Instant,
    /// The cause of the shutdown.
    cause: Option<String>,
    /// Who requested the shutdown, if it was not a signal.
    requested_by: Option<String>,
}

/// The current phase, shared by the code that starts and stops the gateway and the code that
/// reports on it.
#[derive(Clone, Debug)]
pub struct Lifecycle(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    life: watch::Sender<Life>,
    /// Checked on every request, where reading `life` would take a lock.
    draining: AtomicBool,
    authenticator: Option<Authenticator>,
}

impl Default for Lifecycle {
    fn default() -> Self {
        Self::new(None)
    }
}

impl Lifecycle {
    /// The lifecycle of a gateway that has not joined until `authenticator` works.
    pub fn new(authenticator: Option<Authenticator>) -> Self {
        let phase = Phase::Starting;
        let life = Life { phase, since: Instant::now(), cause: None, requested_by: None };
        let draining = AtomicBool::new(false);
        Self(Arc::new(Inner { life: watch::Sender::new(life), draining, authenticator }))
    }

    /// Why the gateway has never been able to check credentials.
    pub fn authentication_obstacle(&self) -> Option<String> {
        self.0.authenticator.as_ref()?.obstacle()
    }

    /// Whether the gateway cannot check tokens yet.
    pub fn awaits_keys(&self) -> bool {
        self.0.authenticator.as_ref().is_some_and(Authenticator::awaits_keys)
    }

    /// Marks all frontends as listening. Has no effect once the shutdown has begun.
    pub fn started(&self) {
        self.move_to(Phase::Started, None);
    }

    /// Announces the shutdown. From now on the gateway is not ready.
    pub fn announce(&self, cause: &str) {
        self.move_to(Phase::Announcing, Some(cause));
    }

    /// Starts draining.
    pub fn drain(&self, cause: &str) {
        self.move_to(Phase::Draining, Some(cause));
    }

    fn move_to(&self, phase: Phase, cause: Option<&str>) {
        self.0.life.send_if_modified(|life| {
            let forward = life.phase < phase;
            if forward {
                self.0.draining.store(phase.is_draining(), Ordering::Release);
                life.phase = phase;
                life.since = Instant::now();
                life.cause = life.cause.take().or_else(|| cause.map(str::to_owned));
            }
            forward
        });
    }

    /// Requests a shutdown. Returns `false` if one was already requested or has begun.
    pub fn request_shutdown(&self, requested_by: &str) -> bool {
        self.0.life.send_if_modified(|life| {
            let first = life.requested_by.is_none() && !life.phase.is_draining();
            if first {
                life.requested_by = Some(requested_by.to_owned());
            }
            first
        })
    }

    /// Waits for a shutdown request, and returns who made it.
    pub async fn shutdown_requested(&self) -> String {
        let mut changes = self.0.life.subscribe();
        let requested = changes.wait_for(|life| life.requested_by.is_some()).await;
        // The sender lives as long as `self`.
        requested.ok().and_then(|life| life.requested_by.clone()).unwrap_or_default()
    }

    /// Waits until draining begins.
    pub async fn drains(&self) {
        let mut changes = self.0.life.subscribe();
        // The sender lives as long as `self`.
        drop(changes.wait_for(|life| life.phase >= Phase::Draining).await);
    }

    /// The phase.
    pub fn phase(&self) -> Phase {
        self.0.life.borrow().phase
    }

    /// Whether the shutdown has begun.
    pub fn is_draining(&self) -> bool {
        self.0.draining.load(Ordering::Acquire)
    }

    /// When the phase began.
    pub fn since(&self) -> Instant {
        self.0.life.borrow().since
    }

    /// The cause of the shutdown.
    pub fn cause(&self) -> Option<String> {
        self.0.life.borrow().cause.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phases_only_advance_and_keep_the_first_cause() {
        let lifecycle = Lifecycle::default();
        assert_eq!(lifecycle.phase(), Phase::Starting);
        lifecycle.started();
        assert!(!lifecycle.is_draining());
        lifecycle.announce("SIGTERM");
        lifecycle.started();
        assert!(lifecycle.is_draining());
        lifecycle.drain("other");
        lifecycle.started();
        assert_eq!(
            (lifecycle.phase(), lifecycle.cause()),
            (Phase::Draining, Some("SIGTERM".into()))
        );
        assert!(!lifecycle.request_shutdown("late"), "the shutdown has already begun");
    }

    #[tokio::test]
    async fn only_the_first_shutdown_request_counts() {
        let lifecycle = Lifecycle::default();
        let waiting = lifecycle.clone();
        let requested = tokio::spawn(async move { waiting.shutdown_requested().await });
        assert!(lifecycle.request_shutdown("first"));
        assert!(!lifecycle.request_shutdown("second"));
        assert_eq!(requested.await.expect("not cancelled"), "first");
    }
}
