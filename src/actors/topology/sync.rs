//! The schedule of requests for the cluster configuration.

use std::time::Duration;

use beegate_model::{Backoff, BrokerView, ClusterView, Millis};

/// Interval between requests once there is a result. Brokers publish a change to only two members,
/// so the others have to poll.
const INTERVAL: Millis = Millis(10_000);
/// Bounds of the delay between attempts until then. A broker rejects requests from a member that it
/// has not met yet, so the first attempt often fails.
const RETRY: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(1) };

/// Decides when to request the configuration, and from which broker.
#[derive(Debug, Default)]
pub(super) struct SyncSchedule {
    in_flight: bool,
    due: Millis,
    /// Requests so far, which selects the next broker.
    requests: usize,
    /// A leader has no handler for the request. Brokers that have a configuration register theirs
    /// before they lead a partition.
    absent: bool,
}

impl SyncSchedule {
    /// When the next request is due, unless one is in flight.
    pub(super) fn due(&self) -> Option<Millis> {
        (!self.in_flight).then_some(self.due)
    }

    /// Whether the cluster is known to have no configuration.
    pub(super) fn is_absent(&self) -> bool {
        self.absent
    }

    /// The broker to send a request to now, if one is due, and whether it leads a partition.
    pub(super) fn begin<'v>(
        &mut self,
        now: Millis,
        view: &'v ClusterView,
    ) -> Option<(&'v BrokerView, bool)> {
        self.due().filter(|due| *due <= now)?;
        let broker = &view.brokers[self.requests.checked_rem(view.brokers.len())?];
        self.in_flight = true;
        self.requests += 1;
        Some((broker, view.partitions.iter().any(|partition| partition.leader == Some(broker.id))))
    }

    /// Records the end of a request. `configured` says whether we have a configuration now.
    pub(super) fn end(&mut self, now: Millis, configured: bool, absent: bool) {
        self.in_flight = false;
        self.absent |= absent;
        let retry_delay = RETRY.delay(u32::try_from(self.requests).unwrap_or(u32::MAX));
        self.due = now + if configured || self.absent { INTERVAL } else { retry_delay.into() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::BrokerId;

    #[test]
    fn brokers_are_tried_in_turn_with_backoff_until_there_is_a_result() {
        let broker = |id| BrokerView {
            id: BrokerId(id),
            command_address: String::new(),
            internal_address: String::new(),
            version: String::new(),
            replicas: Vec::new(),
        };
        let view = ClusterView { brokers: vec![broker(0), broker(1)], ..ClusterView::default() };
        let mut schedule = SyncSchedule::default();
        assert!(schedule.begin(Millis(0), &ClusterView::default()).is_none());
        let mut attempts = Vec::new();
        for configured in [false, false, false, false, false, false, true, true] {
            let now = schedule.due().unwrap();
            assert!(schedule.begin(now - Millis(1), &view).is_none());
            attempts.push((now.0, schedule.begin(now, &view).unwrap().0.id.0));
            assert!(schedule.begin(now, &view).is_none(), "one request at a time");
            schedule.end(now, configured, false);
        }
        let (times, brokers): (Vec<_>, Vec<_>) = attempts.into_iter().unzip();
        assert_eq!(times, [0, 50, 150, 350, 750, 1_550, 2_550, 12_550]);
        assert_eq!(brokers, [0, 1, 0, 1, 0, 1, 0, 1]);
    }
}
