//! What all sections share: how long to measure, alternating turns, and their statistics.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use xtask::load::Clients;

/// One run of the benchmarks.
pub struct Run {
    pub binary: PathBuf,
    turns: Option<usize>,
    /// Divides all durations and counts.
    divisor: u32,
}

impl Run {
    /// A smoke run does everything once and briefly, so its figures mean nothing.
    pub fn new(binary: PathBuf, turns: Option<usize>, smoke: bool) -> Self {
        let (turns, divisor) = if smoke { (turns.or(Some(1)), 50) } else { (turns, 1) };
        Self { binary, turns, divisor }
    }

    /// A run that is long enough for a profile.
    pub fn for_training(binary: PathBuf) -> Self {
        Self { binary, turns: Some(1), divisor: 5 }
    }

    /// The same run for another binary.
    pub fn with_binary(&self, binary: &Path) -> Self {
        Self { binary: binary.to_owned(), ..*self }
    }

    /// The same run with half of each duration and count.
    pub fn halved(&self) -> Self {
        Self { binary: self.binary.clone(), divisor: self.divisor * 2, ..*self }
    }

    /// The duration to use where a full run takes this many seconds.
    pub fn seconds(&self, seconds: f64) -> Duration {
        Duration::from_secs_f64(seconds) / self.divisor
    }

    /// The count to use where a full run has this many.
    pub fn count(&self, count: usize) -> usize {
        count.div_ceil(self.divisor as usize)
    }

    /// Measures each side once per turn, and reverses the order after each turn, so that changes in
    /// the machine's speed affect all sides alike. `--turns` overrides `turns`.
    pub fn alternate<S, T, const N: usize>(
        &self,
        turns: usize,
        sides: &mut [S; N],
        mut measure: impl FnMut(&mut S) -> Result<T>,
    ) -> Result<[Vec<T>; N]> {
        let mut results = std::array::from_fn(|_| Vec::new());
        let mut order: Vec<usize> = (0..N).collect();
        for _ in 0..self.turns.unwrap_or(turns) {
            for &side in &order {
                results[side].push(measure(&mut sides[side])?);
            }
            order.reverse();
        }
        Ok(results)
    }

    /// The CPU time per call in µs of each side's server, in five turns after a warm-up.
    pub fn costs<const N: usize>(
        &self,
        mut sides: [Clients; N],
        rate: Option<u32>,
    ) -> Result<[Vec<f64>; N]> {
        for clients in &mut sides {
            clients.cost(rate, self.seconds(0.3))?;
        }
        self.alternate(5, &mut sides, |clients| clients.cost(rate, self.seconds(1.0)))
    }
}

/// The smallest value that this fraction of the values does not exceed.
pub fn percentile(values: &[f64], fraction: f64) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let rank = (sorted.len() as f64 * fraction).ceil() as usize;
    sorted[rank.max(1) - 1]
}

pub fn median(values: &[f64]) -> f64 {
    percentile(values, 0.5)
}

/// The ratio of each turn.
pub fn ratios(measured: &[f64], reference: &[f64]) -> Vec<f64> {
    measured.iter().zip(reference).map(|(measured, reference)| measured / reference).collect()
}

/// Formats the median and the range.
pub fn spread(values: &[f64]) -> String {
    let [min, median, max] = [0.0, 0.5, 1.0].map(|at| rounded(percentile(values, at)));
    format!("{median} ({min}–{max})")
}

/// Formats a number with two decimals, or fewer if it has three digits without them.
pub fn rounded(value: f64) -> String {
    let decimals = usize::from(value < 100.0) + usize::from(value < 10.0);
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_the_nearest_rank() {
        let values: Vec<f64> = (1..=1000).rev().map(f64::from).collect();
        assert_eq!(
            [0.0, 0.5, 0.99, 1.0].map(|at| percentile(&values, at)),
            [1.0, 500.0, 990.0, 1e3]
        );
    }

    #[test]
    fn ratios_pair_the_turns() {
        let ratios = ratios(&[1.0, 30.0, 400.0], &[2.0, 2.0, 2.0]);
        assert_eq!(spread(&ratios), "15.0 (0.50–200)");
    }

    #[test]
    fn each_turn_reverses_the_order() {
        let mut clock = 0..;
        let run = Run::new(PathBuf::new(), None, false);
        let times = run.alternate(3, &mut [(), ()], |()| Ok(clock.next().unwrap())).unwrap();
        assert_eq!(times, [[0, 3, 4], [1, 2, 5]]);
    }
}
