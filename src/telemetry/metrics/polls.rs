//! Waiting polls by job type: the JVM gateway's family, with a bounded number of series.
//!
//! Clients choose job types, so there can be any number. The types with the most polls get a series
//! each, and the rest share one.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::per_thread::{Local, PerThread};
use super::text::{Exposition, Kind, Source};

/// Maximum number of job types with their own series.
const SERIES_MAX: usize = 100;
/// Number of types that are retained without waiting polls, so that their series have no gaps.
const KNOWN_MAX: usize = 100;
/// Label of the series that all other types share.
const OTHER: &str = "other";
/// Maximum length of a label, in characters.
const LABEL_MAX: usize = 128;

/// Counts waiting polls.
#[derive(Debug, Default)]
pub struct WaitingPolls(PerThread<Types>);

/// The polls registered on one thread, by job type.
#[derive(Debug, Default)]
struct Types(Mutex<BTreeMap<String, u64>>);

/// Counts a poll as waiting until it is dropped.
#[derive(Debug)]
pub struct Waits {
    types: Local<Types>,
    job_type: String,
}

impl WaitingPolls {
    /// Registers a waiting poll for this job type.
    pub fn enter(&self, job_type: &str) -> Waits {
        let types = Arc::clone(self.0.local());
        *types.lock().entry(job_type.to_owned()).or_default() += 1;
        Waits { types, job_type: job_type.to_owned() }
    }
}

impl Types {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, u64>> {
        self.0.lock()
    }
}

impl Drop for Waits {
    fn drop(&mut self) {
        let mut types = self.types.lock();
        let Some(count) = types.get_mut(&self.job_type) else { return };
        *count = count.saturating_sub(1);
        if *count == 0 && types.len() > KNOWN_MAX {
            types.remove(&self.job_type);
        }
    }
}

impl Source for WaitingPolls {
    fn expose(&self, out: &mut Exposition) {
        let mut types = BTreeMap::<String, u64>::new();
        for (job_type, count) in self.0.iter().flat_map(|types| types.lock().clone()) {
            *types.entry(job_type).or_default() += count;
        }
        let mut sorted: Vec<(&String, &u64)> = types.iter().collect();
        // Highest count first. The sort is stable, so ties stay in name order and series do not
        // flicker.
        sorted.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let rest = sorted.split_off(sorted.len().min(SERIES_MAX));
        let help = "Number of polls that wait for jobs, by job type.";
        out.family("zeebe_long_polling_queued_current", Kind::Gauge, help);
        let mut other: u64 = rest.iter().map(|(_, count)| **count).sum();
        let mut exported = BTreeMap::new();
        for (job_type, count) in sorted {
            let label: String = job_type.chars().take(LABEL_MAX).collect();
            if label == OTHER {
                other += count;
            } else {
                *exported.entry(label).or_insert(0) += count;
            }
        }
        for (label, count) in exported {
            out.sample(&[("type", &label)], count);
        }
        out.sample(&[("type", OTHER)], other);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(polls: &WaitingPolls) -> String {
        let mut out = Exposition::default();
        polls.expose(&mut out);
        out.finish()
    }

    #[test]
    fn polls_count_until_they_end() {
        let polls = WaitingPolls::default();
        let first = polls.enter("a");
        let second = std::thread::scope(|scope| scope.spawn(|| polls.enter("a")).join().unwrap());
        assert!(text(&polls).contains("queued_current{type=\"a\"} 2\n"));
        drop(first);
        assert!(text(&polls).contains("queued_current{type=\"a\"} 1\n"));
        drop(second);
        assert!(text(&polls).contains("queued_current{type=\"a\"} 0\n"));
    }

    #[test]
    fn series_are_bounded_and_nothing_is_lost() {
        let polls = WaitingPolls::default();
        let waiting: Vec<Waits> = (0..1000).map(|n| polls.enter(&format!("t{n:04}"))).collect();
        let busy: Vec<Waits> = (0..5).map(|_| polls.enter("z")).collect();
        let long = polls.enter(&"x".repeat(10_000));
        let exported = text(&polls);
        let samples = exported.lines().filter(|line| !line.starts_with('#'));
        let counts = samples.map(|line| line.rsplit_once(' ').expect("a sample").1);
        let counts: Vec<u64> = counts.map(|count| count.parse().expect("a number")).collect();
        assert_eq!((counts.len(), counts.iter().sum()), (SERIES_MAX + 1, 1006));
        assert!(exported.contains("{type=\"z\"} 5\n") && exported.len() < 20_000);
        drop((waiting, busy, long));
        assert!(polls.0.local().lock().len() <= KNOWN_MAX);
    }
}
