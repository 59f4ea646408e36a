//! When the official libraries start a job, when they poll again, and for how many jobs.
//!
//! These are the gRPC workers of Camunda's Java and Node clients 8.8, and of pyzeebe 4.7. Each has
//! one poll at a time. Here they all run their jobs in parallel.

use std::time::Duration;

use tokio::time::Instant;

/// How many jobs a worker runs at most.
pub const MAX_JOBS: usize = 32;
const JAVA_POLL_INTERVAL_SECONDS: f64 = 0.1;
const NODE_POLL_INTERVAL_SECONDS: f64 = 0.3;
const PYTHON_SLEEP_SECONDS: f64 = 5.0;

#[derive(Clone, Copy, Debug)]
pub enum Library {
    /// Polls when a job has ended and at most 30 % are left, or an interval after an empty poll.
    Java,
    /// Polls on a timer, if at most 30 % of its capacity are in use.
    Node,
    /// Polls at once if it has room for a job, and otherwise sleeps before it looks again.
    Python,
}

impl Library {
    /// When it starts a job. Only Java collects all jobs of a poll first.
    pub fn pick_up(self, arrival: Instant, end_of_poll: Instant) -> Instant {
        match self {
            Self::Java => end_of_poll,
            Self::Node | Self::Python => arrival,
        }
    }
}

pub struct Worker {
    library: Library,
    /// A smoke run has shorter seconds.
    second: Duration,
    started: Instant,
    /// When its running jobs end, in order.
    ends: Vec<Instant>,
}

impl Worker {
    pub fn new(library: Library, second: Duration, started: Instant) -> Self {
        Self { library, second, started, ends: Vec::new() }
    }

    /// How many jobs a poll asks for.
    pub fn capacity(&self, now: Instant) -> usize {
        MAX_JOBS - self.ends.iter().filter(|end| **end > now).count()
    }

    /// Runs a job until this time.
    pub fn run_job(&mut self, end: Instant) {
        self.ends.push(end);
        self.ends.sort();
    }

    /// The time of the next poll, after one that ends now.
    pub fn next_poll(&mut self, now: Instant) -> Instant {
        self.ends.retain(|end| *end > now);
        let when_at_most = |left: usize| self.ends.iter().nth_back(left).copied().unwrap_or(now);
        let when_few_are_left = when_at_most(MAX_JOBS * 3 / 10);
        match self.library {
            Library::Java => match self.ends.first() {
                Some(first_end) => when_few_are_left.max(*first_end),
                None => now + self.second.mul_f64(JAVA_POLL_INTERVAL_SECONDS),
            },
            Library::Node => self.tick(self.started, NODE_POLL_INTERVAL_SECONDS, when_few_are_left),
            Library::Python => self.tick(now, PYTHON_SLEEP_SECONDS, when_at_most(MAX_JOBS - 1)),
        }
    }

    /// The first tick of a timer that is not before `earliest`.
    fn tick(&self, first: Instant, interval_seconds: f64, earliest: Instant) -> Instant {
        let interval = self.second.mul_f64(interval_seconds);
        first + interval.mul_f64((earliest - first).div_duration_f64(interval).ceil())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// The time of the next poll in milliseconds, and its size. A poll ends every 400 ms with this
    /// many jobs, and each job takes a second.
    fn next_poll(library: Library, polls: &[usize]) -> (u128, usize) {
        let start = Instant::now();
        let mut worker = Worker::new(library, SECOND, start);
        let mut next = start;
        for (number, jobs) in (1..).zip(polls) {
            let now = start + number * Duration::from_millis(400);
            for _ in 0..*jobs {
                worker.run_job(now + SECOND);
            }
            next = worker.next_poll(now);
        }
        ((next - start).as_millis(), worker.capacity(next))
    }

    #[test]
    fn java_waits_until_a_job_has_ended_and_few_are_left() {
        assert_eq!(next_poll(Library::Java, &[0]), (500, 32));
        assert_eq!(next_poll(Library::Java, &[1, 9]), (1_400, 23));
        assert_eq!(next_poll(Library::Java, &[1, 10]), (1_800, 32));
    }

    #[test]
    fn a_slow_job_stalls_java_only_if_it_is_alone() {
        let now = Instant::now();
        let mut worker = Worker::new(Library::Java, SECOND, now);
        worker.run_job(now + 10 * SECOND);
        assert_eq!(worker.next_poll(now), now + 10 * SECOND);
        worker.run_job(now + SECOND);
        assert_eq!(worker.next_poll(now), now + SECOND);
    }

    #[test]
    fn node_waits_for_the_first_tick_with_few_jobs() {
        assert_eq!(next_poll(Library::Node, &[9]), (600, 23));
        assert_eq!(next_poll(Library::Node, &[10]), (1_500, 32));
    }

    #[test]
    fn python_sleeps_only_when_it_is_full() {
        assert_eq!(next_poll(Library::Python, &[31]), (400, 1));
        assert_eq!(next_poll(Library::Python, &[2, 30]), (5_800, 32));
    }
}
