//! Reads metrics from a monitoring port. A series is a metric's name with its labels.

use crate::{Retry, web};

/// The metrics of the monitoring port with this URL.
pub struct Metrics(pub String);

impl Metrics {
    /// The value of a series, if it exists.
    pub async fn value(&self, series: &str) -> Option<f64> {
        let response = web::get(format!("{}/metrics", self.0)).await.expect("a response");
        let scrape = response.text().await.expect("a string");
        let value = scrape.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.map(|value| value.parse().expect("a number"))
    }

    /// Waits until a series has a value that satisfies `condition`, and returns it.
    pub async fn until(&self, series: &str, condition: impl Fn(f64) -> bool) -> f64 {
        let mut retry = Retry::default();
        loop {
            match self.value(series).await {
                Some(value) if condition(value) => return value,
                other => retry.pause(&format!("{series} is {other:?}")).await,
            }
        }
    }

    /// Waits for a sample such as `name{label="a"} 2`.
    pub async fn show(&self, sample: &str) {
        let (series, expected) = sample.rsplit_once(' ').expect("a series and a value");
        let expected: f64 = expected.parse().expect("a number");
        self.until(series, |value| (value - expected).abs() < f64::EPSILON).await;
    }
}
