//! The Prometheus text format 0.0.4.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::sync::Arc;

use parking_lot::Mutex;

/// The format's media type, as the JVM gateway writes it.
pub const MEDIA_TYPE: &str = "text/plain;version=0.0.4;charset=utf-8";

/// The type of a metric family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Only increases. The name ends in `_total`.
    Counter,
    /// Goes up and down.
    Gauge,
    /// Counts of observations up to each bound.
    Histogram,
}

/// Creation times for the JVM gateway's `…_created` gauges, which accompany its counters and
/// histograms. A series counts as created at the scrape that first had it, or at process start for
/// the first scrape.
#[derive(Debug)]
pub struct Created {
    /// In seconds since the epoch.
    first: Mutex<BTreeMap<String, f64>>,
    started: f64,
}

impl Created {
    /// `started` is the process start in seconds since the epoch.
    pub fn new(started: f64) -> Self {
        Self { first: Mutex::default(), started }
    }
}

/// Collects the `…_created` gauges, which come last in a scrape.
#[derive(Debug)]
struct Gauges {
    created: Arc<Created>,
    now: f64,
    /// Name and help of the family that is being written, if it has such a gauge.
    family: Option<(String, String)>,
    /// Families with the labels of their series.
    found: Vec<(String, String, Vec<String>)>,
}

impl Gauges {
    fn begin(&mut self, name: &str, kind: Kind, help: &str) {
        let ours = name.starts_with("zeebe_") || name.starts_with("grpc_");
        self.family = (ours && kind != Kind::Gauge).then(|| {
            let base = name.trim_suffix("_total");
            (format!("{base}_created"), help.to_owned())
        });
    }

    fn sample(&mut self, name: &str, labels: &str) {
        let Some((family, help)) = &self.family else { return };
        if !name.ends_with("_total") && !name.ends_with("_count") {
            return;
        }
        match self.found.iter_mut().rfind(|(known, ..)| known == family) {
            Some((.., series)) => series.push(labels.to_owned()),
            None => self.found.push((family.clone(), help.clone(), vec![labels.to_owned()])),
        }
    }

    fn write(self, out: &mut String) {
        let mut first = self.created.first.lock();
        let unseen = if first.is_empty() { self.created.started } else { self.now };
        // Series that have disappeared are removed.
        let earlier = std::mem::take(&mut *first);
        for (family, help, series) in self.found {
            // Writing to a string cannot fail.
            let _ = writeln!(out, "# HELP {family} {help}\n# TYPE {family} gauge");
            for labels in series {
                let series = format!("{family}{labels}");
                let created = earlier.get(&series).copied().unwrap_or(unseen);
                let _ = writeln!(out, "{series} {created}");
                first.insert(series, created);
            }
        }
    }
}

/// A scrape response under construction.
#[derive(Debug, Default)]
pub struct Exposition {
    /// The text of each family, in order of first appearance.
    families: Vec<String>,
    indices: BTreeMap<String, usize>,
    /// Index of the current family.
    current: usize,
    /// Its name.
    name: String,
    /// An extra label for all samples, while [`Exposition::labelled`] runs.
    label: Option<(&'static str, String)>,
    gauges: Option<Gauges>,
}

impl Exposition {
    /// An exposition that ends with the `…_created` gauges. `now` is in seconds since the epoch.
    pub fn with_created(created: Arc<Created>, now: f64) -> Self {
        let gauges = Gauges { created, now, family: None, found: Vec::new() };
        Self { gauges: Some(gauges), ..Self::default() }
    }

    /// Adds a label to every sample that `write` adds.
    pub fn labelled(&mut self, label: &'static str, value: &str, write: impl FnOnce(&mut Self)) {
        let outer = self.label.replace((label, value.to_owned()));
        write(self);
        self.label = outer;
    }

    /// Starts or continues a family; its samples follow.
    pub fn family(&mut self, name: &str, kind: Kind, help: &str) {
        if let Some(gauges) = &mut self.gauges {
            gauges.begin(name, kind, help);
        }
        name.clone_into(&mut self.name);
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        };
        if let Some(index) = self.indices.get(name) {
            self.current = *index;
            return;
        }
        self.current = self.families.len();
        self.indices.insert(name.to_owned(), self.current);
        self.families.push(format!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
    }

    /// Writes a gauge without labels.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, Kind::Gauge, help);
        self.sample(&[], value);
    }

    /// Writes a counter without labels.
    pub fn counter(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, Kind::Counter, help);
        self.sample(&[], value);
    }

    /// Adds a sample to the current family.
    pub fn sample(&mut self, labels: &[(&str, &str)], value: impl Display) {
        self.part("", labels, value);
    }

    /// Adds a sample whose name has a suffix, such as a histogram's `_sum`.
    pub(crate) fn part(&mut self, suffix: &str, labels: &[(&str, &str)], value: impl Display) {
        let Some(out) = self.families.get_mut(self.current) else { return };
        let start = out.len();
        out.push_str(&self.name);
        out.push_str(suffix);
        let before = out.len();
        let last = self.label.as_ref().map(|(label, text)| (*label, text.as_str()));
        for (index, (label, text)) in labels.iter().copied().chain(last).enumerate() {
            out.push(if index == 0 { '{' } else { ',' });
            out.push_str(label);
            out.push_str("=\"");
            escape(text, out);
            out.push('"');
        }
        if out.len() > before {
            out.push('}');
        }
        if let Some(gauges) = &mut self.gauges {
            gauges.sample(&out[start..before], &out[before..]);
        }
        // Writing to a string cannot fail.
        let _ = writeln!(out, " {value}");
    }

    /// Returns the response body.
    pub fn finish(self) -> String {
        let mut out = self.families.concat();
        if let Some(gauges) = self.gauges {
            gauges.write(&mut out);
        }
        out
    }
}

fn escape(text: &str, out: &mut String) {
    for c in text.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '"' => out.push_str("\\\""),
            '\n' => out.push_str("\\n"),
            other => out.push(other),
        }
    }
}

/// A source of metrics.
pub trait Source: Send + Sync {
    /// Appends its families.
    fn expose(&self, out: &mut Exposition);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_and_histograms_get_created_gauges() {
        let created = Arc::new(Created::new(1.5));
        let scrape = |now, partitions: &[&str]| {
            let mut out = Exposition::with_created(Arc::clone(&created), now);
            out.family("zeebe_x_total", Kind::Counter, "Things.");
            for partition in partitions {
                out.sample(&[("partition", partition)], 5);
            }
            out.gauge("zeebe_y", "Level.", 1);
            out.family("grpc_h", Kind::Histogram, "Times.");
            out.part("_count", &[], 1);
            out.part("_sum", &[], 1);
            out.counter("beegate_z_total", "Ours.", 1);
            let text = out.finish();
            let (_, gauges) = text.split_once("beegate_z_total 1\n").expect("the last family");
            gauges.to_owned()
        };
        let expected = "# HELP zeebe_x_created Things.\n# TYPE zeebe_x_created gauge\n\
                        zeebe_x_created{partition=\"1\"} 1.5\n\
                        # HELP grpc_h_created Times.\n# TYPE grpc_h_created gauge\n\
                        grpc_h_created 1.5\n";
        assert_eq!(scrape(20.0, &["1"]), expected);
        let later = scrape(30.0, &["1", "2"]);
        assert!(later.contains("{partition=\"1\"} 1.5\nzeebe_x_created{partition=\"2\"} 30\n"));
        assert_eq!(scrape(40.0, &["1", "2"]), later, "they do not change");
        scrape(50.0, &["1"]);
        assert!(scrape(60.0, &["1", "2"]).contains("{partition=\"2\"} 60\n"), "it was dropped");
    }

    #[test]
    fn families_samples_and_escapes() {
        let mut out = Exposition::default();
        out.family("a_total", Kind::Counter, "Things.");
        out.sample(&[("x", "1"), ("y", "a\"b\\c\nd")], 5);
        out.gauge("b", "Level.", 0.5);
        let expected = "# HELP a_total Things.\n# TYPE a_total counter\n\
                        a_total{x=\"1\",y=\"a\\\"b\\\\c\\nd\"} 5\n\
                        # HELP b Level.\n# TYPE b gauge\nb 0.5\n";
        assert_eq!(out.finish(), expected);
    }

    #[test]
    fn a_family_of_several_sources_is_written_once() {
        let mut out = Exposition::default();
        let write = |out: &mut Exposition, value: u64| {
            out.family("a_total", Kind::Counter, "Things.");
            out.sample(&[("x", "1")], value);
            out.gauge("b", "Level.", value);
        };
        write(&mut out, 5);
        out.labelled("of", "y", |out| write(out, 6));
        let expected = "# HELP a_total Things.\n# TYPE a_total counter\n\
                        a_total{x=\"1\"} 5\na_total{x=\"1\",of=\"y\"} 6\n\
                        # HELP b Level.\n# TYPE b gauge\nb 5\nb{of=\"y\"} 6\n";
        assert_eq!(out.finish(), expected);
    }
}
