//! Client connections that the gateway refused or ended: how many, and why.
//!
//! A reason that is somebody's fault is logged, at most once a second each.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use super::{Exposition, Kind, Source};

/// Why a connection was refused or ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// There are as many as may be.
    Full,
    /// Its address has as many as an address may.
    AddressFull,
    /// The client pings too often.
    TooManyPings,
    /// The client changes its settings, or acknowledges ours, too often.
    TooManySettings,
    /// The client gives up too many calls.
    TooManyResets,
    /// The client sends headers in too many pieces.
    TooManyContinuations,
    /// The client moves its windows too often.
    TooManyWindowUpdates,
    /// The client sends too many frames without use.
    TooManyFrames,
    /// The HTTP/2 library had enough: of resets, of pieces of headers, of empty data.
    Http2Abuse,
    /// The greeting or the head of a request did not arrive in time.
    SlowHeaders,
    /// It began without a PROXY protocol header that we believe, where one is required.
    ProxyProtocol,
    /// It is older than connections may get.
    Age,
    /// It had no call for long.
    Idle,
    /// Others of the fleet have fewer.
    FleetBalance,
    /// An operator ended its session.
    Operator,
}

impl Reason {
    /// All reasons.
    pub const ALL: [Self; 15] = [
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
        Self::Age,
        Self::Idle,
        Self::FleetBalance,
        Self::Operator,
    ];

    /// Its name in metrics and logs, and to clients.
    #[must_use]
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
            Self::ProxyProtocol => "proxy_protocol",
            Self::Age => "max_connection_age",
            Self::Idle => "max_connection_idle",
            Self::FleetBalance => "fleet_balance",
            Self::Operator => "operator",
        }
    }

    fn is_fault(self) -> bool {
        !matches!(self, Self::Age | Self::Idle | Self::FleetBalance | Self::Operator)
    }
}

/// How often a reason is logged at most.
const LOG_EVERY: Duration = Duration::from_secs(1);

/// A count that is logged now and then.
#[derive(Debug, Default)]
pub(super) struct Row {
    count: AtomicU64,
    /// When it was logged last, in milliseconds since the start, plus one.
    logged_at: AtomicU64,
    /// The count at that time.
    logged: AtomicU64,
}

/// The connections of one frontend.
#[derive(Debug)]
pub struct Connections {
    frontend: &'static str,
    began: Instant,
    rows: [Row; Reason::ALL.len()],
}

impl Connections {
    /// None yet.
    #[must_use]
    pub fn new(frontend: &'static str) -> Self {
        Self { frontend, began: Instant::now(), rows: Default::default() }
    }

    /// A connection was refused or ended.
    pub fn ended(&self, reason: Reason, peer: SocketAddr) {
        let Some(row) = self.row(reason) else { return };
        let (frontend, label) = (self.frontend, reason.label());
        if !reason.is_fault() {
            row.count.fetch_add(1, Relaxed);
            log::debug!("event=connection_ended frontend={frontend} reason={label} peer={peer}");
        } else if let Some(since) = row.count_and_log(self.began.elapsed()) {
            log::warn!(
                "event=connection_ended frontend={frontend} reason={label} peer={peer} \
                 suppressed={since}"
            );
        }
    }

    fn row(&self, reason: Reason) -> Option<&Row> {
        Reason::ALL.iter().zip(&self.rows).find_map(|(one, row)| (*one == reason).then_some(row))
    }

    /// How many ended for this reason.
    #[must_use]
    pub fn count(&self, reason: Reason) -> u64 {
        self.row(reason).map_or(0, |row| row.count.load(Relaxed))
    }
}

impl Row {
    /// Counts one more. When it shall be logged: how many since the last one were not.
    pub(super) fn count_and_log(&self, now: Duration) -> Option<u64> {
        let count = self.count.fetch_add(1, Relaxed) + 1;
        let since = |before: u64| count.saturating_sub(before).saturating_sub(1);
        self.may_log(now).then(|| since(self.logged.swap(count, Relaxed)))
    }

    fn may_log(&self, now: Duration) -> bool {
        let now = u64::try_from(now.as_millis()).unwrap_or(u64::MAX).saturating_add(1);
        let every = u64::try_from(LOG_EVERY.as_millis()).unwrap_or(u64::MAX);
        let due = |last: u64| (last == 0 || now >= last.saturating_add(every)).then_some(now);
        self.logged_at.fetch_update(Relaxed, Relaxed, due).is_ok()
    }
}

impl Source for Connections {
    fn expose(&self, out: &mut Exposition) {
        let name = format!("beegate_{}_connections_ended_total", self.frontend);
        out.family(&name, Kind::Counter, "Client connections refused or ended, by reason.");
        for reason in Reason::ALL {
            out.sample(&name, &[("reason", reason.label())], self.count(reason));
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
        let row = Row::default();
        let at = |ms| row.may_log(Duration::from_millis(ms));
        assert_eq!(
            [at(0), at(999), at(1000), at(1001), at(5000)],
            [true, false, true, false, true]
        );
    }
}
