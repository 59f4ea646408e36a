//! A histogram of durations over fixed bounds.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::text::Exposition;

/// Upper bucket bounds, as labels and in microseconds.
pub type Bounds = &'static [(&'static str, u64)];

/// The JVM client library's default bounds (monitoring §4).
const BOUNDS: Bounds = &[
    ("0.005", 5_000),
    ("0.01", 10_000),
    ("0.025", 25_000),
    ("0.05", 50_000),
    ("0.075", 75_000),
    ("0.1", 100_000),
    ("0.25", 250_000),
    ("0.5", 500_000),
    ("0.75", 750_000),
    ("1.0", 1_000_000),
    ("2.5", 2_500_000),
    ("5.0", 5_000_000),
    ("7.5", 7_500_000),
    ("10.0", 10_000_000),
];

/// One bucket per bound, plus `+Inf`.
const BUCKETS_MAX: usize = BOUNDS.len() + 1;

/// A histogram of durations. An observation is two relaxed additions.
#[derive(Debug)]
pub struct Histogram {
    bounds: Bounds,
    buckets: [AtomicU64; BUCKETS_MAX],
    sum_ns: AtomicU64,
}

impl Default for Histogram {
    fn default() -> Self {
        Self::new(BOUNDS)
    }
}

impl Histogram {
    /// An empty histogram.
    ///
    /// # Panics
    /// With more bounds than the default ones.
    pub fn new(bounds: Bounds) -> Self {
        assert!(bounds.len() < BUCKETS_MAX, "too many bounds");
        Self { bounds, buckets: Default::default(), sum_ns: AtomicU64::new(0) }
    }

    /// Records a duration.
    pub fn observe(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let index = self.bounds.partition_point(|(_, bound)| *bound < micros);
        if let Some(bucket) = self.buckets.get(index) {
            bucket.fetch_add(1, Ordering::Relaxed);
        }
        let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        self.sum_ns.fetch_add(nanos, Ordering::Relaxed);
    }

    /// Records a value in thousandths of the bounds' unit: bytes, if the bounds are in kilobytes.
    /// Bounds are stored in millionths of their unit, like microseconds.
    pub fn observe_thousandths(&self, value: u64) {
        self.observe(Duration::from_millis(value));
    }

    /// A snapshot of the observations so far.
    pub fn distribution(&self) -> Distribution {
        let used = &self.buckets[..=self.bounds.len()];
        let counts = used.iter().map(|bucket| bucket.load(Ordering::Relaxed)).collect();
        Distribution { bounds: self.bounds, counts, sum_ns: self.sum_ns.load(Ordering::Relaxed) }
    }
}

/// A snapshot of a histogram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Distribution {
    bounds: Bounds,
    counts: Vec<u64>,
    sum_ns: u64,
}

impl Default for Distribution {
    fn default() -> Self {
        Histogram::default().distribution()
    }
}

impl Distribution {
    /// The sum of histograms with the same bounds; `None` if there are none.
    pub fn of<'a>(histograms: impl Iterator<Item = &'a Histogram>) -> Option<Self> {
        histograms.map(Histogram::distribution).reduce(|mut all, one| {
            all.add(&one);
            all
        })
    }

    /// Appends the samples of a series of the current family.
    pub fn expose(&self, out: &mut Exposition, labels: &[(&str, &str)]) {
        let mut labelled = [labels, &[("le", "")]].concat();
        let bounds = self.bounds.iter().map(|(text, _)| *text).chain(["+Inf"]);
        let mut count = 0;
        for (bound, within) in bounds.zip(&self.counts) {
            count += within;
            labelled[labels.len()].1 = bound;
            out.part("_bucket", &labelled, count);
        }
        out.part("_count", labels, count);
        out.part("_sum", labels, Duration::from_nanos(self.sum_ns).as_secs_f64());
    }

    /// Adds a snapshot with the same bounds.
    pub fn add(&mut self, other: &Self) {
        for (count, more) in self.counts.iter_mut().zip(&other.counts) {
            *count += more;
        }
        // Wraps like the histogram's own counter.
        self.sum_ns = self.sum_ns.wrapping_add(other.sum_ns);
    }

    /// The observations that were added after an earlier snapshot.
    pub fn since(&self, earlier: &Self) -> Self {
        let counts = self.counts.iter().zip(&earlier.counts);
        let counts = counts.map(|(now, then)| now.saturating_sub(*then)).collect();
        Self { bounds: self.bounds, counts, sum_ns: self.sum_ns.wrapping_sub(earlier.sum_ns) }
    }

    /// Number of observations.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Each bucket's upper bound in milliseconds (`None` for the last) and its non-cumulative
    /// count.
    pub fn buckets(&self) -> impl Iterator<Item = (Option<f64>, u64)> {
        let bounds = self.bounds.iter().map(|(_, micros)| Some(*micros as f64 / 1000.0));
        bounds.chain([None]).zip(self.counts.iter().copied())
    }

    /// The mean in milliseconds, if there is an observation.
    pub fn mean_ms(&self) -> Option<f64> {
        let count = self.count();
        (count > 0).then(|| self.sum_ns as f64 / 1e6 / count as f64)
    }

    /// The upper bound in milliseconds of the bucket that contains this quantile. `None` without
    /// observations, or above the highest bound.
    pub fn quantile_ms(&self, share: f64) -> Option<f64> {
        let wanted = (self.count() as f64 * share).ceil();
        let mut seen = 0;
        let mut below = self.buckets().filter_map(|(bound, count)| {
            seen += count;
            (seen > 0 && seen as f64 >= wanted).then_some(bound)
        });
        below.next().flatten()
    }

    /// Estimates a quantile in milliseconds by linear interpolation within its bucket. `None`
    /// without observations, or above the highest bound.
    pub fn estimate_ms(&self, share: f64) -> Option<f64> {
        let wanted = self.count() as f64 * share;
        let mut seen = 0.0;
        let mut from = 0.0;
        for (bound, count) in self.buckets() {
            let to = bound?;
            let within = count as f64;
            if count > 0 && seen + within >= wanted {
                return Some(from + (to - from) * ((wanted - seen) / within).clamp(0.0, 1.0));
            }
            (seen, from) = (seen + within, to);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_upper_bounds() {
        let histogram = Histogram::default();
        assert_eq!(histogram.distribution().quantile_ms(0.5), None);
        assert_eq!(histogram.distribution().mean_ms(), None);
        for millis in [1, 2, 8] {
            histogram.observe(Duration::from_millis(millis));
        }
        let mut times = histogram.distribution();
        assert_eq!((times.quantile_ms(0.5), times.quantile_ms(0.99)), (Some(5.0), Some(10.0)));
        histogram.observe(Duration::from_secs(60));
        times.add(&histogram.distribution());
        assert_eq!((times.count(), times.quantile_ms(0.99)), (7, None), "above all bounds");
        assert_eq!(times.mean_ms().map(f64::round), Some(8575.0));
    }

    #[test]
    fn estimates_lie_within_their_bucket() {
        let histogram = Histogram::default();
        assert_eq!(histogram.distribution().estimate_ms(0.5), None);
        // Three up to 5 ms, one from 5 to 10 ms.
        for millis in [1, 2, 3, 8] {
            histogram.observe(Duration::from_millis(millis));
        }
        let at = |share| histogram.distribution().estimate_ms(share).map(|ms| (ms * 100.0).round());
        assert_eq!((at(0.0), at(0.375), at(0.75)), (Some(0.0), Some(250.0), Some(500.0)));
        assert_eq!((at(0.875), at(1.0)), (Some(750.0), Some(1000.0)));
        histogram.observe(Duration::from_secs(60));
        assert_eq!(at(1.0), None, "above all bounds");
    }

    #[test]
    fn bounds_are_inclusive_and_counts_cumulative() {
        let histogram = Histogram::default();
        for millis in [5, 6, 10_000, 60_000] {
            histogram.observe(Duration::from_millis(millis));
        }
        let mut out = Exposition::default();
        out.family("h", crate::Kind::Histogram, "Times.");
        histogram.distribution().expose(&mut out, &[("a", "b")]);
        let text = out.finish();
        let lines = [
            r#"h_bucket{a="b",le="0.005"} 1"#,
            r#"h_bucket{a="b",le="0.01"} 2"#,
            r#"h_bucket{a="b",le="10.0"} 3"#,
            r#"h_bucket{a="b",le="+Inf"} 4"#,
            r#"h_count{a="b"} 4"#,
            r#"h_sum{a="b"} 70.011"#,
        ];
        for line in lines {
            assert!(text.lines().any(|l| l == line), "{line} in {text}");
        }
    }
}
