//! Metrics of the xDS server: open streams, responses and NACKs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::text::{Exposition, Kind, Source};

/// The number of resource types.
const TYPES: usize = 4;

/// The counters of all xDS streams.
#[derive(Debug)]
pub struct XdsMetrics {
    types: [&'static str; TYPES],
    streams: Arc<AtomicU64>,
    responses: [AtomicU64; TYPES],
    nacks: [AtomicU64; TYPES],
}

/// Counts a stream as open until it is dropped.
#[derive(Debug)]
pub struct OpenStream(Arc<AtomicU64>);

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl XdsMetrics {
    /// Creates counters for resource types with these labels.
    pub fn new(types: [&'static str; TYPES]) -> Self {
        let (responses, nacks) = Default::default();
        Self { types, streams: Arc::default(), responses, nacks }
    }

    /// Registers an open stream.
    pub fn open(&self) -> OpenStream {
        self.streams.fetch_add(1, Relaxed);
        OpenStream(Arc::clone(&self.streams))
    }

    /// Counts a response for the resource type with this index.
    pub fn responded(&self, index: usize) {
        count(&self.responses, index);
    }

    /// Counts a NACK for the resource type with this index.
    pub fn refused(&self, index: usize) {
        count(&self.nacks, index);
    }
}

fn count(counts: &[AtomicU64; TYPES], index: usize) {
    if let Some(count) = counts.get(index) {
        count.fetch_add(1, Relaxed);
    }
}

impl Source for XdsMetrics {
    fn expose(&self, out: &mut Exposition) {
        let help = "Open xDS streams of gRPC clients.";
        out.gauge("beegate_xds_streams", help, self.streams.load(Relaxed));
        let mut each = |name, help, counts: &[AtomicU64; TYPES]| {
            out.family(name, Kind::Counter, help);
            for (kind, count) in self.types.iter().zip(counts) {
                out.sample(&[("type", kind)], count.load(Relaxed));
            }
        };
        each("beegate_xds_responses_total", "Responses to xDS clients.", &self.responses);
        each("beegate_xds_nacks_total", "Responses that xDS clients rejected.", &self.nacks);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_are_counted_while_they_are_open() {
        let metrics = XdsMetrics::new(["cds", "eds", "lds", "rds"]);
        let text = |metrics: &XdsMetrics| {
            let mut out = Exposition::default();
            metrics.expose(&mut out);
            out.finish()
        };
        let open = [metrics.open(), metrics.open()];
        metrics.responded(1);
        metrics.refused(3);
        metrics.refused(4);
        assert!(text(&metrics).contains("beegate_xds_streams 2\n"));
        drop(open);
        let text = text(&metrics);
        for line in [
            "beegate_xds_streams 0",
            "beegate_xds_responses_total{type=\"eds\"} 1",
            "beegate_xds_nacks_total{type=\"rds\"} 1",
            "beegate_xds_nacks_total{type=\"lds\"} 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
        }
    }
}
