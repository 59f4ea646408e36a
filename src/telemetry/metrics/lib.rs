//! Metrics and their Prometheus exposition.
//!
//! Hot paths update plain atomics of their own thread; sums, names and labels are computed only for
//! a scrape. Metrics that the JVM gateway has keep its names, so that dashboards keep working
//! (monitoring §4).

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;

pub mod connections;
pub mod grpc;
pub mod histogram;
pub mod http;
pub mod messaging;
pub mod per_thread;
pub mod polls;
pub mod requests;
pub mod text;
pub mod tls;
pub mod xds;

pub use histogram::Histogram;
pub use per_thread::{Local, PerThread};
pub use requests::RequestMetrics;
pub use text::{Created, Exposition, Kind, Source};

/// All metric sources, in registration order. Cheap to clone.
#[derive(Clone, Default)]
pub struct Registry {
    sources: Arc<Mutex<Vec<Arc<dyn Source>>>>,
    labelled: Arc<Mutex<Vec<Labelled>>>,
    tls: Arc<tls::Surfaces>,
}

/// One of several instances of a source, distinguished by a label.
#[derive(Clone)]
struct Labelled {
    label: &'static str,
    value: Arc<str>,
    source: Arc<dyn Source>,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Registry {
    /// Adds a source.
    pub fn add(&self, source: Arc<dyn Source>) {
        self.sources.lock().push(source);
    }

    /// Adds a source that shares its families with another; its series get this extra label.
    pub fn add_labelled(&self, label: &'static str, value: Arc<str>, source: Arc<dyn Source>) {
        let mut labelled = self.labelled.lock();
        labelled.push(Labelled { label, value, source });
    }

    /// The listeners that use TLS.
    pub fn tls(&self) -> &tls::Surfaces {
        &self.tls
    }

    /// Writes the metrics of every source.
    pub fn expose(&self, out: &mut Exposition) {
        let sources = self.sources.lock().clone();
        for source in sources {
            source.expose(out);
        }
        let labelled = self.labelled.lock().clone();
        for Labelled { label, value, source } in labelled {
            out.labelled(label, &value, |out| source.expose(out));
        }
        self.tls.expose(out);
    }
}
