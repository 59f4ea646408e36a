//! Rejects and counts commands that were queued for too long. The rule is in
//! [`routing::queue_time`](beegate_routing::queue_time). It covers the queues of the dispatcher and
//! of each leader connection, including their thread's event loop lag.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use beegate_error::{GatewayError, Limit};
use beegate_metrics::{Exposition, Kind, Source};
use beegate_model::{CommandKind, Millis};
use beegate_routing::{Class, QueueTime};

/// Rejected commands, by class.
#[derive(Debug, Default)]
pub struct QueueRefusals([AtomicU64; 3]);

impl Source for QueueRefusals {
    fn expose(&self, out: &mut Exposition) {
        let help = "Commands refused because they waited too long to be sent.";
        out.family("beegate_queue_time_refused_total", Kind::Counter, help);
        for (class, count) in ["poll", "creation", "progress"].into_iter().zip(&self.0) {
            out.sample(&[("class", class)], count.load(Relaxed));
        }
    }
}

impl QueueRefusals {
    /// Checks a command that leaves a queue at `now`. `max` is how long polls may wait.
    ///
    /// # Errors
    /// [`GatewayError::Overloaded`] if it waited too long.
    pub fn pass(
        &self,
        queue: &mut QueueTime,
        kind: CommandKind,
        waited: Duration,
        max: Duration,
        now: Millis,
    ) -> Result<(), GatewayError> {
        let class = Class::of(kind);
        queue.pass(class, waited, max, now).map_err(|allowed| {
            if let Some(count) = self.0.get(class as usize) {
                count.fetch_add(1, Relaxed);
            }
            let waited = waited.as_millis();
            let allowed = allowed.as_millis();
            let detail =
                format!("waited {waited} ms to be sent, {allowed} ms allowed while all wait");
            GatewayError::Overloaded { limit: Limit::QueueTime, detail }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_counted_by_class() {
        let refusals = QueueRefusals::default();
        let mut queue = QueueTime::default();
        let waited = Duration::from_secs(1);
        let max = Duration::from_millis(10);
        for now in 0..103 {
            let kind = CommandKind::CreateProcessInstance;
            assert_eq!(
                refusals.pass(&mut queue, kind, waited, max, Millis(now)).is_ok(),
                now < 100
            );
        }
        let mut out = Exposition::default();
        refusals.expose(&mut out);
        let text = out.finish();
        assert!(text.contains("# TYPE beegate_queue_time_refused_total counter\n"), "{text}");
        assert!(text.contains("_total{class=\"creation\"} 3\n"), "{text}");
    }
}
