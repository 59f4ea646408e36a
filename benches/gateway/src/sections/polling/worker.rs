//! When the official libraries poll again, and for how many jobs.
//!
//! These are the gRPC workers of Camunda's Java and Node clients 8.8, and of pyzeebe 4.7. Each has
//! one poll at a time. Here they all run their jobs in parallel.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// How many jobs a worker runs at most.
pub const MAX_JOBS: usize = 32;
const JAVA_POLL_INTERVAL_SECONDS: f64 = 0.1;
const NODE_POLL_INTERVAL_SECONDS: f64 = 0.3;

#[derive(Clone, Copy, Debug)]
pub enum Library {
    /// Polls when a job has ended and at most 30 % are left, or an interval after an empty poll.
    Java,
    /// Polls on a timer, if 30 % of its capacity are free.
    Node,
    /// Polls at once, if it has room for a job.
    Python,
}

pub struct Worker {
    library: Library,
    job_time: Duration,
    /// A smoke run has shorter seconds.
    second: Duration,
    started: Instant,
    /// When its running jobs end, in order.
    ends: VecDeque<Instant>,
}

impl Worker {
    pub fn new(library: Library, job_time: Duration, second: Duration, started: Instant) -> Self {
        Self { library, job_time, second, started, ends: VecDeque::new() }
    }

    /// How many jobs a poll asks for.
    pub fn capacity(&self, now: Instant) -> usize {
        MAX_JOBS - self.ends.iter().filter(|end| **end > now).count()
    }

    /// Starts the jobs of a poll that ends now, and returns the time of the next poll.
    pub fn start_jobs(&mut self, jobs: usize, now: Instant) -> Instant {
        self.ends.retain(|end| *end > now);
        self.ends.extend(std::iter::repeat_n(now + self.job_time, jobs));
        let when_at_most = |left: usize| self.ends.iter().nth_back(left).copied().unwrap_or(now);
        match self.library {
            Library::Java => match self.ends.front() {
                Some(first_end) => when_at_most(MAX_JOBS * 3 / 10).max(*first_end),
                None => now + self.second.mul_f64(JAVA_POLL_INTERVAL_SECONDS),
            },
            Library::Node => {
                let interval = self.second.mul_f64(NODE_POLL_INTERVAL_SECONDS);
                let has_room = when_at_most(MAX_JOBS * 7 / 10);
                let ticks = (has_room - self.started).div_duration_f64(interval).ceil();
                self.started + interval.mul_f64(ticks)
            }
            Library::Python => when_at_most(MAX_JOBS - 1),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The time of the next poll in milliseconds, and its size. A poll ends every 400 ms with this
    /// many jobs, and each job takes a second.
    fn next_poll(library: Library, polls: &[usize]) -> (u128, usize) {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let (mut worker, mut next) = (Worker::new(library, second, second, start), start);
        for (number, jobs) in (1..).zip(polls) {
            next = worker.start_jobs(*jobs, start + number * Duration::from_millis(400));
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
    fn node_waits_for_the_first_tick_with_enough_room() {
        assert_eq!(next_poll(Library::Node, &[22]), (600, 10));
        assert_eq!(next_poll(Library::Node, &[23]), (1_500, 32));
    }

    #[test]
    fn python_waits_only_when_it_is_full() {
        assert_eq!(next_poll(Library::Python, &[31]), (400, 1));
        assert_eq!(next_poll(Library::Python, &[2, 30]), (1_400, 2));
    }
}
