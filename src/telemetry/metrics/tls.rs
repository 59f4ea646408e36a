//! TLS metrics of each surface (listener): certificate expiry and failed handshakes.
//!
//! Failures are logged at most once a second per surface, with the number of suppressed lines.

use std::fmt;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use parking_lot::Mutex;

use super::connections::LoggedCounter;
use super::text::{Exposition, Kind};
use beegate_model::{Significance, event};

/// Why a handshake failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The client's certificate is missing, unknown, expired or revoked.
    ClientCertificate,
    /// The client sent an alert, usually because it rejects our certificate.
    Alert,
    /// The client does not speak TLS, or no version or cipher that we support.
    Protocol,
    /// The handshake timed out.
    Timeout,
    /// The connection broke.
    Connection,
}

impl Refusal {
    const ALL: [Self; 5] =
        [Self::ClientCertificate, Self::Alert, Self::Protocol, Self::Timeout, Self::Connection];

    /// The name used in metrics and logs.
    pub fn label(self) -> &'static str {
        match self {
            Self::ClientCertificate => "client-certificate",
            Self::Alert => "alert",
            Self::Protocol => "protocol",
            Self::Timeout => "timeout",
            Self::Connection => "connection",
        }
    }

    fn significance(self) -> Significance {
        match self {
            Self::ClientCertificate | Self::Alert | Self::Protocol => Significance::Handshake,
            Self::Timeout => Significance::ByLevel,
            // Health checks reset their connections.
            Self::Connection => Significance::Ignored,
        }
    }
}

/// A listener that uses TLS.
pub struct Surface {
    name: &'static str,
    validity: Box<dyn Fn() -> Range<i64> + Send + Sync>,
    started_at: Instant,
    refused: [AtomicU64; Refusal::ALL.len()],
    failures: LoggedCounter,
}

impl fmt::Debug for Surface {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Surface").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Surface {
    /// The port's name, such as `grpc`.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Records a failed handshake; `cause` is for the log.
    pub fn refused(&self, refusal: Refusal, peer: Option<SocketAddr>, cause: &str) {
        let index = Refusal::ALL.iter().position(|one| *one == refusal);
        if let Some(count) = index.and_then(|index| self.refused.get(index)) {
            count.fetch_add(1, Relaxed);
        }
        if let Some(suppressed) = self.failures.count_and_log(self.started_at.elapsed()) {
            let surface = self.name;
            let reason = refusal.label();
            let peer = peer.map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
            let significance = refusal.significance();
            event!(
                Warn as significance,
                "tls_refused",
                surface,
                reason,
                peer,
                cause = quoted(cause),
                suppressed
            );
        }
    }
}

/// All listeners that use TLS.
#[derive(Debug, Default)]
pub struct Surfaces(Mutex<Vec<Arc<Surface>>>);

impl Surfaces {
    /// Registers a surface. `validity` is that of its certificate, in seconds since the epoch.
    pub fn add(
        &self,
        name: &'static str,
        validity: impl Fn() -> Range<i64> + Send + Sync + 'static,
    ) -> Arc<Surface> {
        let surface = Arc::new(Surface {
            name,
            validity: Box::new(validity),
            started_at: Instant::now(),
            refused: Default::default(),
            failures: LoggedCounter::default(),
        });
        self.0.lock().push(Arc::clone(&surface));
        surface
    }

    /// When the certificate of each surface is valid, in seconds since the epoch.
    pub fn validities(&self) -> Vec<(&'static str, Range<i64>)> {
        self.0.lock().iter().map(|surface| (surface.name, (surface.validity)())).collect()
    }

    /// Appends the families of all surfaces.
    pub fn expose(&self, out: &mut Exposition) {
        let surfaces = self.0.lock().clone();
        let help = "Expiry of the current certificate in seconds since the epoch, by surface.";
        out.family("beegate_tls_certificate_expiry_timestamp_seconds", Kind::Gauge, help);
        for surface in &surfaces {
            out.sample(&[("surface", surface.name)], (surface.validity)().end);
        }
        let help = "Failed TLS handshakes of clients, by surface and reason.";
        out.family("beegate_tls_handshakes_refused_total", Kind::Counter, help);
        // Failures on cluster connections are counted elsewhere.
        for surface in surfaces.iter().filter(|surface| surface.name != "cluster") {
            for (refusal, count) in Refusal::ALL.iter().zip(&surface.refused) {
                let labels = [("surface", surface.name), ("reason", refusal.label())];
                out.sample(&labels, count.load(Relaxed));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_surface_exports_its_expiry_and_failures() {
        let surfaces = Surfaces::default();
        let grpc = surfaces.add("grpc", || 0..1_700_000_000);
        surfaces.add("cluster", || 0..5);
        let peer = Some(SocketAddr::from(([127, 0, 0, 1], 1)));
        (0..3).for_each(|_| grpc.refused(Refusal::Alert, peer, "unknown CA"));
        grpc.refused(Refusal::Timeout, None, "slow");
        let mut out = Exposition::default();
        surfaces.expose(&mut out);
        let text = out.finish();
        let refused = "beegate_tls_handshakes_refused_total";
        for line in [
            r#"beegate_tls_certificate_expiry_timestamp_seconds{surface="grpc"} 1700000000"#,
            r#"beegate_tls_certificate_expiry_timestamp_seconds{surface="cluster"} 5"#,
            &format!(r#"{refused}{{surface="grpc",reason="alert"}} 3"#),
            &format!(r#"{refused}{{surface="grpc",reason="timeout"}} 1"#),
            &format!(r#"{refused}{{surface="grpc",reason="protocol"}} 0"#),
        ] {
            assert!(text.lines().any(|found| found == line), "{line} in {text}");
        }
        assert!(!text.contains(r#"{surface="cluster",reason"#), "{text}");
    }
}
