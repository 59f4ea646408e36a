//! The requests that a queue saves while it is quiet.
//!
//! A notification names only a broker, so finding its job in one round trip takes a request to each
//! of that broker's partitions. Each is a replicated command. A quiet queue can afford that, because
//! the JVM gateway would have sent more in the meantime. A busy one cannot, and asks one partition
//! at a time, as the JVM gateway does.

use beegate_model::Millis;

/// A queue saves one request in this many round trips in which it is quiet.
const ROUND_TRIPS_PER_REQUEST: f64 = 2.0;

/// A queue's savings. They start at their maximum, which is one request for each partition.
#[derive(Debug, Default)]
pub(super) struct Savings {
    /// How far they were below the maximum at the last request.
    spent: f64,
    /// When that was sent.
    sent_at: Millis,
    /// How long the last awaited response took.
    pub(super) round_trip: Millis,
}

impl Savings {
    /// The number of requests that the queue may spend now.
    pub(super) fn available(&self, partitions: usize, now: Millis) -> usize {
        partitions.saturating_sub(self.spent_at(now).ceil() as usize)
    }

    /// Records a request, which `spends` a saved one or not.
    pub(super) fn sent(&mut self, spends: bool, now: Millis) {
        self.spent = self.spent_at(now) + f64::from(spends);
        self.sent_at = now;
    }

    /// The queue is quiet from one round trip after its last request, even if that has no response.
    /// Otherwise a poll would wait for each partition of a stuck broker in turn.
    fn spent_at(&self, now: Millis) -> f64 {
        let quiet = (now - self.sent_at - self.round_trip).0.max(0);
        let round_trips = quiet as f64 / self.round_trip.0.max(1) as f64;
        (self.spent - round_trips / ROUND_TRIPS_PER_REQUEST).max(0.0)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::super::{LongPolls, NewPoll, Output, PartitionResponse, QueueKey, Settings, Wait};
    use super::*;
    use beegate_model::PartitionId;

    const NO_JOBS: PartitionResponse = PartitionResponse::Jobs { count: 0, truncated: false };

    /// Savings of which ten were spent at time zero, with a round trip of 20 ms.
    fn busy() -> Savings {
        let mut savings = Savings { round_trip: Millis(20), ..Savings::default() };
        (0..10).for_each(|_| savings.sent(true, Millis(0)));
        savings
    }

    #[test]
    fn only_quiet_time_counts_and_only_up_to_the_number_of_partitions() {
        let mut savings = busy();
        (1..50).for_each(|request| savings.sent(false, Millis(20 * request)));
        let available = [1_039, 1_040, 1_200, 9_000].map(|at| savings.available(12, Millis(at)));
        assert_eq!(available, [2, 3, 7, 12]);
    }

    #[test]
    fn short_pauses_add_up() {
        let mut savings = busy();
        savings.sent(false, Millis(30));
        savings.sent(false, Millis(80));
        assert_eq!(savings.available(12, Millis(100)), 3);
    }

    #[test]
    fn the_wait_for_a_slow_response_does_not_count() {
        let savings = Savings { round_trip: Millis(500), ..busy() };
        assert_eq!(savings.available(12, Millis(500)), 2);
    }

    fn arrive(polls: &mut LongPolls, wait: Wait) -> Vec<Output> {
        let queue = QueueKey::new("t", &[]);
        let mut out = Vec::new();
        let new = NewPoll { queue, params: 0, max_jobs: 32, wait, connection: None };
        polls.arrive(new, Millis(0), &mut out).unwrap();
        out
    }

    /// Responds to a request, lets its poll take the jobs, and returns what follows.
    fn respond(polls: &mut LongPolls, request: Output, response: PartitionResponse) -> Vec<Output> {
        let Output::Activate { activation, .. } = request else { panic!("{request:?}") };
        let mut out = Vec::new();
        for share in polls.responded(activation, response, Millis(0), &mut out) {
            polls.taken(share.poll, share.count, share.count, Millis(0), &mut out);
        }
        out
    }

    /// A scheduler with six empty partitions and a waiting poll, whose queue cannot save.
    fn without_savings() -> LongPolls {
        let probe_interval = Millis(10_000);
        let settings = Settings { probe_interval, polls_per_queue: 9, overload_ends_polls: false };
        let mut polls = LongPolls::new(settings);
        polls.set_partitions((1..=6).map(PartitionId).collect(), Millis(0), &mut Vec::new());
        let mut out = arrive(&mut polls, Wait::For(Millis(60_000)));
        while let Some(request) = out.pop() {
            out.extend(respond(&mut polls, request, NO_JOBS));
        }
        polls.queues.values_mut().for_each(|queue| queue.savings.spent = f64::MAX);
        polls
    }

    fn notify(polls: &mut LongPolls) -> Output {
        let mut out = Vec::new();
        polls.notified("t", &[], Millis(0), &mut out);
        assert_eq!(out.len(), 1, "{out:?}");
        out[0]
    }

    #[test]
    fn without_savings_a_poll_asks_one_partition_at_a_time() {
        let mut polls = without_savings();
        let first = notify(&mut polls);
        let out = respond(&mut polls, first, NO_JOBS);
        let [second @ Output::Activate { max_jobs: 32, .. }] = out[..] else { panic!("{out:?}") };
        let job = PartitionResponse::Jobs { count: 1, truncated: false };
        assert_matches!(respond(&mut polls, second, job)[..], [Output::Activate { .. }]);
    }

    #[test]
    fn probes_need_no_savings() {
        let mut out = Vec::new();
        without_savings().handle_timeout(Millis(10_000), &mut out);
        assert_eq!(out.len(), 6);
    }

    #[test]
    fn without_savings_a_poll_without_a_timeout_asks_one_partition_at_a_time() {
        let mut polls = without_savings();
        let first = arrive(&mut polls, Wait::Never)[0];
        assert_eq!(respond(&mut polls, first, NO_JOBS).len(), 1);
    }

    #[test]
    fn the_request_after_a_truncated_response_needs_no_savings() {
        let mut polls = without_savings();
        let first = notify(&mut polls);
        let out = respond(&mut polls, first, PartitionResponse::Jobs { count: 2, truncated: true });
        let is_repeated =
            matches!(out[..], [Output::Activate { partition: PartitionId(1), max_jobs: 30, .. }]);
        assert!(is_repeated, "{out:?}");
    }
}
