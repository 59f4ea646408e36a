//! How many jobs a stream's client may have in progress.
//!
//! A stream declares no capacity, so its window follows its results, as a congestion window
//! follows acknowledgements. It grows while jobs end promptly, and shrinks when they wait at the
//! worker for a large part of their timeout.
//!
//! A client without results may be frozen, may hold its jobs for hours, or may complete them at
//! another gateway. It gets more only while no other worker completes jobs of its type.
//!
//! The window has no upper bound, because a client may hold any number of slow jobs. But a backlog
//! fills it in bursts of a limited size, or quick jobs would return as more results at once than
//! the gateway admits.

use crate::workers::{Assignment, JobEnd};
use beegate_model::Millis;

/// The window of a new client.
pub(super) const INITIAL_WINDOW: usize = 16;
/// A window grows to this size without being used, so that a burst of pushes finds room.
const SPARE_WINDOW: f64 = 64.0;
/// Polls pause while this many jobs from after the last review are in progress.
const BURST: usize = 512;
/// Until its first result, a client takes pushes up to this multiple of its window.
const PUSH_FACTOR: f64 = 4.0;
/// After this time without a first result, a client without rivals takes all pushes.
const FIRST_RESULT: Millis = Millis(1_000);
/// Bounds of the time after which the full window of a client without results doubles.
const QUIET_MIN: Millis = Millis(1_000);
const QUIET_MAX: Millis = Millis(5_000);
/// While jobs wait at the worker for less than this, the window doubles with each round.
const SHORT_WAIT: Millis = Millis(2_000);

/// What is known about a client's speed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Speed {
    /// It has had no result yet.
    Unknown,
    /// It has had no result, and nobody else completes its type of jobs.
    Unrivalled,
    /// The times that its fastest and its latest job took.
    Measured { fastest: Millis, latest: Millis },
}

/// The window of one client.
#[derive(Debug)]
pub(super) struct Pace {
    timeout: Millis,
    window: f64,
    in_progress: usize,
    /// The most jobs in progress since the last review.
    peak: usize,
    /// The number of reviews so far.
    reviews: u64,
    /// The jobs in progress that were assigned after the last review.
    recent: usize,
    speed: Speed,
    /// The last result, or the last job that fitted into the window.
    quiet_since: Millis,
}

impl Pace {
    pub(super) fn new(timeout: Millis, now: Millis) -> Self {
        Self {
            timeout,
            window: INITIAL_WINDOW as f64,
            in_progress: 0,
            peak: 0,
            reviews: 0,
            recent: 0,
            speed: Speed::Unknown,
            quiet_since: now,
        }
    }

    pub(super) fn in_progress(&self) -> usize {
        self.in_progress
    }

    /// How many jobs may be polled for it.
    pub(super) fn demand(&self) -> usize {
        self.room().min(BURST.saturating_sub(self.recent))
    }

    fn room(&self) -> usize {
        (self.window as usize).saturating_sub(self.in_progress)
    }

    /// Whether it takes a job that is already activated.
    pub(super) fn takes_job(&self) -> bool {
        match self.speed {
            Speed::Unknown => (self.in_progress as f64) < self.window * PUSH_FACTOR,
            Speed::Unrivalled => true,
            Speed::Measured { .. } => self.room() > 0,
        }
    }

    /// Whether a review would change nothing.
    pub(super) fn is_at_rest(&self) -> bool {
        self.in_progress == 0 && self.peak == 0 && self.window <= SPARE_WINDOW
    }

    pub(super) fn assigned(&mut self, now: Millis) -> Assignment {
        if self.room() > 0 {
            self.quiet_since = now;
        }
        self.in_progress += 1;
        self.recent += 1;
        self.peak = self.peak.max(self.in_progress);
        Assignment { load: self.in_progress, reviews: self.reviews }
    }

    /// Records the end of a job.
    pub(super) fn ended(&mut self, end: JobEnd, assignment: Assignment, now: Millis) {
        let Assignment { load, reviews } = assignment;
        self.in_progress = self.in_progress.saturating_sub(1);
        self.recent = self.recent.saturating_sub(usize::from(reviews == self.reviews));
        let change = match end {
            JobEnd::Finished { took, allowed } => {
                self.quiet_since = now;
                self.measure(took, allowed, load)
            }
            JobEnd::TimedOut => {
                if let Speed::Measured { latest, .. } = &mut self.speed {
                    *latest = self.timeout;
                }
                -1.0
            }
            JobEnd::Other => 0.0,
        };
        self.window = (self.window + change).max(1.0);
    }

    /// Records a result, and returns the change of the window.
    fn measure(&mut self, took: Millis, allowed: Millis, load: usize) -> f64 {
        let fastest = match self.speed {
            Speed::Measured { fastest, .. } => fastest.min(took),
            Speed::Unknown | Speed::Unrivalled => took,
        };
        self.speed = Speed::Measured { fastest, latest: took };
        // The fastest job is taken for the work itself, and the rest for waiting at the worker.
        let waited = (took - fastest).0;
        let slack = (allowed - fastest).0;
        // At worst the worker is saturated, and a job's time grows in proportion to the window.
        let projected = took.0 as f64 * ((self.window + 1.0) / load as f64).max(1.0);
        let has_time = projected <= allowed.0 as f64 / 2.0;
        let is_used = self.window < SPARE_WINDOW.max(2.0 * self.peak as f64);
        if waited > slack / 3 * 2 {
            -0.5
        } else if !has_time || !is_used {
            0.0
        } else if waited > SHORT_WAIT.0 {
            0.125
        } else {
            1.0
        }
    }

    /// Adjusts the window to the absence of results. `has_rival` is whether some worker is
    /// completing jobs of this type.
    pub(super) fn review(&mut self, has_rival: impl FnOnce() -> bool, now: Millis) {
        // A window that is no longer used says nothing about the worker's present speed.
        self.window = self.window.min(SPARE_WINDOW.max(4.0 * self.peak as f64));
        self.peak = self.in_progress;
        self.reviews += 1;
        self.recent = 0;
        if self.room() > 0 && self.speed != Speed::Unrivalled {
            return;
        }
        let quiet = now - self.quiet_since;
        let patience = Millis(self.timeout.0 / 2).clamp(QUIET_MIN, QUIET_MAX);
        if let Speed::Measured { latest, .. } = self.speed {
            // It may be waiting for a system that is down, so it gets just one job more.
            if quiet >= patience.max(latest + latest) && !has_rival() {
                self.window += 1.0;
                self.quiet_since = now;
            }
        } else if has_rival() {
            self.speed = Speed::Unknown;
            self.window = self.window.min(INITIAL_WINDOW as f64);
        } else if quiet >= FIRST_RESULT {
            self.speed = Speed::Unrivalled;
            if quiet >= patience && self.room() == 0 {
                self.window = 2.0 * self.in_progress as f64;
                self.quiet_since = now;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// What became of a backlog.
    #[derive(Debug, Default)]
    struct Drained {
        finished: usize,
        timed_out: usize,
        most_in_progress: usize,
    }

    /// Keeps the window of a sole worker full for `duration`. Each of its `threads` needs `work`
    /// for a job.
    fn drain(threads: usize, work: i64, timeout: i64, duration: i64) -> Drained {
        let allowed = Millis(timeout);
        let mut pace = Pace::new(allowed, Millis(0));
        let mut free_at = VecDeque::from(vec![0; threads]);
        // When each job was assigned, and when it finishes.
        let mut jobs = VecDeque::<(i64, i64, Assignment)>::new();
        let mut drained = Drained::default();
        for now in (0..duration).step_by(10) {
            while let Some((since, end, assignment)) =
                jobs.pop_front_if(|(since, end, _)| now >= (*end).min(*since + timeout))
            {
                if end <= since + timeout {
                    drained.finished += 1;
                    pace.ended(
                        JobEnd::Finished { took: Millis(end - since), allowed },
                        assignment,
                        Millis(now),
                    );
                } else {
                    drained.timed_out += 1;
                    pace.ended(JobEnd::TimedOut, assignment, Millis(now));
                }
            }
            if now % 250 == 0 {
                pace.review(|| false, Millis(now));
            }
            for _ in 0..pace.demand() {
                let end = free_at.pop_front().unwrap().max(now) + work;
                free_at.push_back(end);
                jobs.push_back((now, end, pace.assigned(Millis(now))));
            }
            drained.most_in_progress = drained.most_in_progress.max(jobs.len());
        }
        drained
    }

    #[test]
    fn workers_of_any_speed_stay_busy_and_no_job_times_out() {
        for (threads, work, timeout) in [
            (1, 20, 4_000),
            (1, 200, 4_000),
            (1, 2_000, 60_000),
            (1, 4_000, 300_000),
            (8, 10_000, 300_000),
            (200, 50, 10_000),
            (500, 3_000, 10_000),
        ] {
            let duration = 200 * work.max(300);
            let drained = drain(threads, work, timeout, duration);
            let capacity = threads * (duration / work) as usize;
            let case = format!("{threads} threads, {work} of {timeout} ms: {drained:?}");
            assert_eq!(drained.timed_out, 0, "{case}");
            assert!(drained.finished * 10 >= capacity * 9, "{case}");
        }
    }

    #[test]
    fn a_worker_that_is_too_slow_for_the_initial_window_loses_no_more_than_that() {
        let drained = drain(1, 1_500, 4_000, 600_000);
        assert!(drained.timed_out <= 2 * INITIAL_WINDOW, "{drained:?}");
        assert!(drained.finished >= 350, "{drained:?}");
    }

    #[test]
    fn quick_jobs_do_not_pile_up_at_a_worker_that_takes_any_number() {
        // The first worker finishes 10,000 jobs a second, and the second has no limit.
        for threads in [100, 100_000] {
            let drained = drain(threads, 10, 60_000, 5_000);
            assert!(drained.most_in_progress <= 1_024, "{drained:?}");
            assert!(drained.finished >= 49_000, "{drained:?}");
        }
    }

    #[test]
    fn slow_jobs_are_polled_at_2048_a_second_however_many_are_in_progress() {
        let drained = drain(100_000, 10_000, 300_000, 200_000);
        assert_eq!((drained.most_in_progress, drained.timed_out), (20_480, 0));
    }

    /// The jobs that a client without results gets from a backlog within a minute.
    fn silent(mut pace: Pace, has_rival: bool) -> usize {
        for now in (0..60_000).step_by(250).map(Millis) {
            pace.review(|| has_rival, now);
            for _ in 0..pace.demand() {
                pace.assigned(now);
            }
        }
        pace.in_progress()
    }

    #[test]
    fn a_client_without_results_gets_more_only_while_it_has_no_rival() {
        let new = || Pace::new(Millis(3_600_000), Millis(0));
        assert_eq!(silent(new(), true), INITIAL_WINDOW);
        assert_eq!(silent(new(), false), INITIAL_WINDOW << 10);
    }

    #[test]
    fn a_worker_that_stops_finishing_jobs_gets_only_a_trickle() {
        let mut pace = Pace::new(Millis(3_600_000), Millis(0));
        let assignment = pace.assigned(Millis(0));
        let end = JobEnd::Finished { took: Millis(5), allowed: Millis(3_600_000) };
        pace.ended(end, assignment, Millis(0));
        assert_eq!(silent(pace, false), INITIAL_WINDOW + 1 + 11);
    }
}
