//! Statistics of a load run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tonic::Code;

use crate::load::{Kind, Sample};

/// The time of a fault, relative to the start of the load, and the partitions it affected.
#[derive(Clone, Debug)]
pub struct Fault {
    /// When the fault was injected.
    pub at: Duration,
    /// Partitions whose leader was affected.
    pub affected: BTreeSet<i32>,
}

/// The outcomes of one group of requests.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The number of successful requests.
    pub ok: usize,
    /// Failed, by code and message.
    pub failed: BTreeMap<(String, String), usize>,
    /// The longest request.
    pub longest: Duration,
    /// The 99th percentile of latency before the fault.
    pub p99_before: Duration,
    /// The 99th percentile of latency after the fault.
    pub p99_after: Duration,
    /// The longest time after the fault without a successful response.
    pub pause: Duration,
}

impl Group {
    fn of(samples: &[&Sample], at: Duration) -> Self {
        let (before, after): (Vec<&Sample>, Vec<&Sample>) =
            samples.iter().copied().partition(|sample| sample.end() <= at);
        let mut group = Self {
            p99_before: p99(&before),
            p99_after: p99(&after),
            longest: after.iter().map(|sample| sample.took).max().unwrap_or_default(),
            pause: longest_pause(&after, at),
            ..Self::default()
        };
        for sample in &after {
            match &sample.failure {
                None => group.ok += 1,
                Some((code, message)) => {
                    let kind = (code_name(*code), message.clone());
                    *group.failed.entry(kind).or_default() += 1;
                }
            }
        }
        group
    }

    /// The number of failed requests.
    pub fn failures(&self) -> usize {
        self.failed.values().sum()
    }

    /// Failed requests by code.
    fn codes(&self) -> String {
        let mut codes: BTreeMap<&str, usize> = BTreeMap::new();
        for ((code, _), count) in &self.failed {
            *codes.entry(code).or_default() += count;
        }
        let told: Vec<String> = codes.iter().map(|(code, n)| format!("{code} {n}")).collect();
        if told.is_empty() { "none".to_owned() } else { told.join(", ") }
    }
}

/// The effect of a fault on requests.
#[derive(Clone, Debug)]
pub struct Figures {
    /// Keyed commands to partitions that lost their leader.
    pub affected: Group,
    /// Keyed commands to the other partitions.
    pub others: Group,
    /// Creations.
    pub creates: Group,
}

impl Figures {
    /// Groups samples by how the fault affected them.
    pub fn of(samples: &[Sample], fault: &Fault) -> Self {
        let group = |wanted: &dyn Fn(Kind) -> bool| -> Vec<&Sample> {
            samples.iter().filter(|sample| wanted(sample.kind)).collect()
        };
        let hit = |kind| matches!(kind, Kind::Keyed(p) if fault.affected.contains(&p));
        let spared = |kind| matches!(kind, Kind::Keyed(p) if !fault.affected.contains(&p));
        Self {
            affected: Group::of(&group(&hit), fault.at),
            others: Group::of(&group(&spared), fault.at),
            creates: Group::of(&group(&|kind| kind == Kind::Create), fault.at),
        }
    }
}

fn longest_pause(samples: &[&Sample], at: Duration) -> Duration {
    let mut ends: Vec<Duration> =
        samples.iter().filter(|s| s.failure.is_none()).map(|s| s.end()).collect();
    ends.push(at);
    // A pause that never ends lasts until the last request was sent.
    let last = samples.iter().map(|sample| sample.start).chain(ends.iter().copied()).max();
    ends.extend(last);
    ends.sort_unstable();
    ends.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

/// The 99th percentile of latency.
fn p99(samples: &[&Sample]) -> Duration {
    let mut times: Vec<Duration> = samples.iter().map(|sample| sample.took).collect();
    times.sort_unstable();
    let index = (times.len() * 99).div_ceil(100).saturating_sub(1);
    times.get(index).copied().unwrap_or_default()
}

fn code_name(code: Code) -> String {
    // `Unavailable` → `UNAVAILABLE`, `DeadlineExceeded` → `DEADLINE_EXCEEDED`.
    let mut name = String::new();
    for c in format!("{code:?}").chars() {
        if c.is_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(c.to_ascii_uppercase());
    }
    name
}

/// Prints the statistics and the error messages.
pub fn print(figures: &Figures) {
    let Figures { affected, others, creates } = figures;
    for (name, group) in
        [("affected partitions", affected), ("other partitions", others), ("creations", creates)]
    {
        println!(
            "  {name}: {} answered well, failed: {}; p99 {} ms before, {} ms after, longest {} ms, longest \
             time without a success {} ms",
            group.ok,
            group.codes(),
            ms(group.p99_before),
            ms(group.p99_after),
            ms(group.longest),
            ms(group.pause),
        );
        for ((code, message), count) in &group.failed {
            println!("    {count} × {code} {message}");
        }
    }
}

/// Whole milliseconds.
pub fn ms(duration: Duration) -> String {
    duration.as_millis().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_that_never_ends_is_counted() {
        let seconds = Duration::from_secs;
        let sample = |start, took, failure| Sample {
            kind: Kind::Create,
            start: seconds(start),
            took: seconds(took),
            failure,
        };
        let failure = Some((Code::Unavailable, String::new()));
        let early = sample(2, 0, None);
        let failed = sample(9, 15, failure);
        let late = sample(9, 1, None);
        assert_eq!(longest_pause(&[&failed], seconds(1)), seconds(8));
        assert_eq!(longest_pause(&[&early, &failed], seconds(1)), seconds(7));
        assert_eq!(longest_pause(&[&early, &failed, &late], seconds(1)), seconds(8));
    }
}
