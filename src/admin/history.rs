//! `/history`: request rate, errors and broker latency of the last minutes, for the page's charts.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Value, json};

use beegate_actors::gateway::{Cause, Gateway};
use beegate_metrics::histogram::Distribution;
use beegate_metrics::requests::RequestCounts;
use beegate_model::Millis;
use beegate_runtime::clock::Clock;
use beegate_runtime::subsystem::Subsystem;

const INTERVAL: Duration = Duration::from_secs(5);
/// A timer that is this late has waited for the CPU.
const LATE: Millis = Millis(100);
/// Ten minutes.
const POINTS_MAX: usize = 120;

/// The figures of one interval, which ended at `time`.
#[derive(Clone, Copy, Debug, Serialize)]
struct Point {
    time: Millis,
    requests_per_second: f64,
    errors_per_second: f64,
    denied_per_second: f64,
    /// Calls and connections that a gateway-wide limit refused.
    refused_per_second: f64,
    p50_ms: Option<f64>,
    p99_ms: Option<f64>,
    #[serde(skip)]
    calls: Calls,
    /// The calls since the start.
    #[serde(skip)]
    requests: u64,
}

/// The calls that ended in some period.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Calls {
    pub(super) total: u64,
    pub(super) failed: u64,
}

/// The counters since the start.
struct Totals {
    time: Millis,
    requests: u64,
    errors: u64,
    denied: u64,
    refused: u64,
    latency: Distribution,
}

impl Totals {
    fn of(gateway: &Gateway) -> Self {
        let mut commands = RequestCounts::default();
        gateway
            .request_counts()
            .iter()
            .flat_map(|(_, rows)| rows)
            .for_each(|row| commands.add(row));
        let (requests, errors) = gateway.request_log().totals();
        let refused = gateway.limits().iter().map(|limit| limit.refused).sum();
        let denied = gateway.request_log().denials();
        Self { time: gateway.now(), requests, errors, denied, refused, latency: commands.latency }
    }

    fn since(&self, earlier: &Self) -> Point {
        let seconds = (self.time - earlier.time).0.max(1) as f64 / 1000.0;
        let rate = |now: u64, then: u64| now.saturating_sub(then) as f64 / seconds;
        let latency = self.latency.since(&earlier.latency);
        Point {
            time: self.time,
            requests_per_second: rate(self.requests, earlier.requests),
            errors_per_second: rate(self.errors, earlier.errors),
            denied_per_second: rate(self.denied, earlier.denied),
            refused_per_second: rate(self.refused, earlier.refused),
            p50_ms: latency.estimate_ms(0.5),
            p99_ms: latency.estimate_ms(0.99),
            requests: self.requests,
            calls: Calls {
                total: self.requests - earlier.requests,
                failed: self.errors - earlier.errors,
            },
        }
    }
}

/// The most recent points, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct History(Arc<Mutex<VecDeque<Point>>>);

impl History {
    /// Samples on the operator thread for as long as that runs.
    pub(super) fn start(gateway: &Gateway) -> Self {
        let history = Self::default();
        let points = Arc::clone(&history.0);
        let sampled = gateway.clone();
        let sampling = Subsystem::optional("the history of calls").run(async move {
            let mut earlier = Totals::of(&sampled);
            loop {
                tokio::time::sleep(INTERVAL).await;
                let totals = Totals::of(&sampled);
                let late = totals.time - earlier.time - INTERVAL.into();
                if late >= LATE {
                    let detail = format_args!("a timer fired {} ms late", late.0);
                    sampled.failures().record(Cause::Starved, "", &detail, totals.time);
                }
                let mut points = points.lock();
                if points.len() == POINTS_MAX {
                    points.pop_front();
                }
                points.push_back(totals.since(&earlier));
                earlier = totals;
            }
        });
        gateway.thread_for_operator().executor.spawn(move || sampling);
        history
    }

    /// The calls of the last 15 s.
    pub(super) fn recent_calls(&self) -> Calls {
        self.0.lock().iter().rev().take(3).fold(Calls::default(), |sum, Point { calls, .. }| {
            Calls { total: sum.total + calls.total, failed: sum.failed + calls.failed }
        })
    }

    /// The number of calls that had ended 60 to 65 s ago.
    pub(super) fn calls_a_minute_ago(&self) -> u64 {
        self.0.lock().iter().nth_back(12).map_or(0, |point| point.requests)
    }

    pub(super) fn snapshot(&self, clock: Clock) -> Value {
        let slept = clock.slept();
        let mut points = self.0.lock().clone();
        for point in &mut points {
            point.time = point.time + slept;
        }
        let now = clock.now() + slept;
        json!({ "now": now, "interval_ms": Millis::from(INTERVAL), "points": points })
    }
}
