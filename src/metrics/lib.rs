//! What is measured, and how a scrape reads it.
//!
//! Hot paths touch plain atomics of their own thread; sums, names and labels are only put
//! together when somebody asks. Names are those of the JVM gateway where it has the metric, so
//! that dashboards keep working (monitoring §4).

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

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

/// All sources, in the order they were added. Cheap to clone.
#[derive(Clone, Default)]
pub struct Registry {
    sources: Arc<Mutex<Vec<Arc<dyn Source>>>>,
    labelled: Arc<Mutex<Vec<Labelled>>>,
    tls: Arc<tls::Surfaces>,
}

/// A source of which there may be several; a label tells their series apart.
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
        self.sources.lock().unwrap_or_else(PoisonError::into_inner).push(source);
    }

    /// Adds a source whose families another one has, too: its series end with this label.
    pub fn add_labelled(&self, label: &'static str, value: Arc<str>, source: Arc<dyn Source>) {
        let mut labelled = self.labelled.lock().unwrap_or_else(PoisonError::into_inner);
        labelled.push(Labelled { label, value, source });
    }

    /// The surfaces that speak TLS.
    #[must_use]
    pub fn tls(&self) -> &tls::Surfaces {
        &self.tls
    }

    /// Lets every source tell its numbers.
    pub fn expose(&self, out: &mut Exposition) {
        let sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for source in sources {
            source.expose(out);
        }
        let labelled = self.labelled.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for Labelled { label, value, source } in labelled {
            out.labelled(label, &value, |out| source.expose(out));
        }
        self.tls.expose(out);
    }
}
