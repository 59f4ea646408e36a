//! Counts of client connections that the gateway refused or closed, by reason.
//!
//! Reasons that indicate a fault are logged at most once a second each.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use super::text::{Exposition, Kind, Source};
use beegate_model::{Significance, event};

/// Why a connection was refused or closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The frontend's connection limit is reached.
    Full,
    /// The connection limit of its address is reached.
    AddressFull,
    /// The client pings too often.
    TooManyPings,
    /// The client sends SETTINGS frames or acknowledgements too often.
    TooManySettings,
    /// The client resets too many streams.
    TooManyResets,
    /// The client sends too many CONTINUATION frames.
    TooManyContinuations,
    /// The client sends too many WINDOW_UPDATE frames.
    TooManyWindowUpdates,
    /// The client sends too many frames that carry no request.
    TooManyFrames,
    /// The HTTP/2 library hit its own limit on resets, continuations or empty DATA frames.
    Http2Abuse,
    /// The connection preface or the request headers did not arrive in time.
    SlowHeaders,
    /// A required PROXY protocol header was missing or came from an untrusted address.
    ProxyProtocol,
    /// Such a header came where none is accepted. It counts as [`Self::ProxyProtocol`].
    UnexpectedProxyHeader,
    /// The client speaks HTTP/1.1 where only HTTP/2 is served.
    Http1,
    /// The client speaks TLS on a plaintext port.
    Tls,
    /// It reached the maximum connection age.
    Age,
    /// It reached the idle timeout.
    Idle,
    /// It was shed to balance the fleet.
    FleetBalance,
    /// An operator ended its session.
    Operator,
}

impl Reason {
    /// All reasons that have a counter.
    pub const ALL: [Self; 17] = [
        Self::Full,
        Self::AddressFull,
        Self::TooManyPings,
        Self::TooManySettings,
        Self::TooManyResets,
        Self::TooManyContinuations,
        Self::TooManyWindowUpdates,
        Self::TooManyFrames,
        Self::Http2Abuse,
        Self::SlowHeaders,
        Self::ProxyProtocol,
        Self::Http1,
        Self::Tls,
        Self::Age,
        Self::Idle,
        Self::FleetBalance,
        Self::Operator,
    ];

    /// The name used in metrics, logs and GOAWAY frames.
    pub fn label(self) -> &'static str {
        match self {
            Self::Full => "limits.connections",
            Self::AddressFull => "limits.connections_per_address",
            Self::TooManyPings => "too_many_pings",
            Self::TooManySettings => "too_many_settings",
            Self::TooManyResets => "too_many_resets",
            Self::TooManyContinuations => "too_many_continuations",
            Self::TooManyWindowUpdates => "too_many_window_updates",
            Self::TooManyFrames => "too_many_frames",
            Self::Http2Abuse => "http2_abuse",
            Self::SlowHeaders => "slow_headers",
            Self::ProxyProtocol | Self::UnexpectedProxyHeader => "proxy_protocol",
            Self::Http1 => "HTTP/1.1",
            Self::Tls => "tls_on_plaintext_port",
            Self::Age => "max_connection_age",
            Self::Idle => "max_connection_idle",
            Self::FleetBalance => "fleet_balance",
            Self::Operator => "operator",
        }
    }

    fn significance(self) -> Significance {
        match self {
            // These have a kind of problem of their own.
            Self::Http1 | Self::Full | Self::AddressFull => Significance::Ignored,
            Self::Tls => Significance::Handshake,
            Self::UnexpectedProxyHeader => Significance::ProxyHeader,
            _ => Significance::ByLevel,
        }
    }

    fn is_fault(self) -> bool {
        !matches!(self, Self::Age | Self::Idle | Self::FleetBalance | Self::Operator)
    }
}

/// Minimum interval between log lines for one reason.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

/// A counter with rate-limited logging.
#[derive(Debug, Default)]
pub(super) struct LoggedCounter {
    count: AtomicU64,
    /// Time of the last log line in milliseconds since the start, plus one; 0 means never.
    logged_at: AtomicU64,
    /// The count at that time.
    logged: AtomicU64,
}

/// The connection counters of one frontend.
#[derive(Debug)]
pub struct Connections {
    frontend: &'static str,
    started_at: Instant,
    counters: [LoggedCounter; Reason::ALL.len()],
}

impl Connections {
    /// Starts with all counters at zero.
    pub fn new(frontend: &'static str) -> Self {
        Self { frontend, started_at: Instant::now(), counters: Default::default() }
    }

    /// Records a refused or closed connection.
    pub fn ended(&self, reason: Reason, peer: SocketAddr) {
        let Some(counter) = self.counter(reason) else { return };
        let frontend = self.frontend;
        let label = reason.label();
        if !reason.is_fault() {
            counter.count.fetch_add(1, Relaxed);
            event!(Debug, "connection_ended", frontend, reason = label, peer);
            return;
        }
        let Some(suppressed) = counter.count_and_log(self.started_at.elapsed()) else { return };
        let significance = reason.significance();
        if matches!(reason, Reason::ProxyProtocol | Reason::UnexpectedProxyHeader) {
            let keys = format!("{frontend}.proxy_protocol,proxies.trusted");
            event!(
                Warn as significance,
                "connection_ended",
                frontend,
                reason = label,
                peer,
                suppressed,
                keys
            );
        } else {
            event!(
                Warn as significance,
                "connection_ended",
                frontend,
                reason = label,
                peer,
                suppressed
            );
        }
    }

    fn counter(&self, reason: Reason) -> Option<&LoggedCounter> {
        Reason::ALL
            .iter()
            .zip(&self.counters)
            .find_map(|(one, counter)| (one.label() == reason.label()).then_some(counter))
    }

    /// The count for this reason.
    pub fn count(&self, reason: Reason) -> u64 {
        self.counter(reason).map_or(0, |counter| counter.count.load(Relaxed))
    }
}

impl LoggedCounter {
    /// Increments the counter. If a line is due, returns how many were suppressed since the last
    /// one.
    pub(super) fn count_and_log(&self, now: Duration) -> Option<u64> {
        let count = self.count.fetch_add(1, Relaxed) + 1;
        let since = |before: u64| count.saturating_sub(before).saturating_sub(1);
        self.may_log(now).then(|| since(self.logged.swap(count, Relaxed)))
    }

    fn may_log(&self, now: Duration) -> bool {
        let now = u64::try_from(now.as_millis()).unwrap_or(u64::MAX).saturating_add(1);
        let interval = u64::try_from(LOG_INTERVAL.as_millis()).unwrap_or(u64::MAX);
        let due = |last: u64| (last == 0 || now >= last.saturating_add(interval)).then_some(now);
        self.logged_at.try_update(Relaxed, Relaxed, due).is_ok()
    }
}

impl Source for Connections {
    fn expose(&self, out: &mut Exposition) {
        let name = format!("beegate_{}_connections_ended_total", self.frontend);
        out.family(&name, Kind::Counter, "Client connections refused or closed, by reason.");
        for reason in Reason::ALL {
            out.sample(&[("reason", reason.label())], self.count(reason));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_by_reason_and_logs_once_a_second() {
        let connections = Connections::new("grpc");
        let peer = SocketAddr::from(([127, 0, 0, 1], 1));
        (0..3).for_each(|_| connections.ended(Reason::TooManyPings, peer));
        connections.ended(Reason::Age, peer);
        let mut out = Exposition::default();
        connections.expose(&mut out);
        let text = out.finish();
        let has = |line: &str| text.lines().any(|found| found == line);
        assert!(
            has(r#"beegate_grpc_connections_ended_total{reason="too_many_pings"} 3"#),
            "{text}"
        );
        assert!(has(r#"beegate_grpc_connections_ended_total{reason="max_connection_age"} 1"#));
        assert!(has(r#"beegate_grpc_connections_ended_total{reason="slow_headers"} 0"#));
        let counter = LoggedCounter::default();
        let at = |ms| counter.may_log(Duration::from_millis(ms));
        assert_eq!(
            [at(0), at(999), at(1000), at(1001), at(5000)],
            [true, false, true, false, true]
        );
    }
}
