//! Watching calls live: each tap has a filter and a bounded queue.
//!
//! Invariant: a reader that is slower than the calls costs nobody anything: it loses events, and is
//! told how many.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::mpsc::{self, Receiver, Sender};

use super::entry::{Entry, Status};
use super::render::json_text;
use super::sample::Sample;

/// Taps at the same time.
const TAPS_MAX: usize = 8;
/// Events that wait for a reader.
const QUEUE: usize = 256;

/// Which calls a tap shows.
#[derive(Clone, Debug, PartialEq)]
pub struct Filter {
    /// Only this method, as entries show it; over REST the path alone is enough.
    pub method: Option<String>,
    /// Only calls that ended so.
    pub status: Option<Ended>,
    /// Only this partition.
    pub partition: Option<u16>,
    /// Only this session.
    pub session: Option<u64>,
    /// Only calls that took so long.
    pub min: Duration,
    /// The share of them that is shown.
    pub sample: f64,
    /// Whether with what they carried.
    pub payloads: bool,
}

/// Ends of calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// Badly.
    InError,
    /// Well.
    Well,
    /// With the status shown so.
    With(String),
}

impl Default for Filter {
    fn default() -> Self {
        Self {
            method: None,
            status: None,
            partition: None,
            session: None,
            min: Duration::ZERO,
            sample: 1.0,
            payloads: false,
        }
    }
}

impl Filter {
    /// The filter in a query: `method`, `status` (`ok`, `error` or one status), `partition`,
    /// `session`, `min_ms`, `sample`, `payloads`.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub fn parse<'a>(query: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let mut filter = Self::default();
        for (name, value) in query {
            let wrong = || format!("'{value}' is no value for '{name}'");
            match name {
                "method" => filter.method = Some(value.to_owned()),
                "status" => {
                    filter.status = Some(match value.to_ascii_lowercase().as_str() {
                        "error" => Ended::InError,
                        "success" => Ended::Well,
                        _ => Ended::With(value.to_ascii_uppercase()),
                    });
                }
                "partition" => filter.partition = Some(value.parse().map_err(|_| wrong())?),
                "session" => filter.session = Some(value.parse().map_err(|_| wrong())?),
                "min_ms" => {
                    filter.min = Duration::from_millis(value.parse().map_err(|_| wrong())?);
                }
                "sample" => {
                    let share: f64 = value.parse().map_err(|_| wrong())?;
                    if !(0.0..=1.0).contains(&share) {
                        return Err("'sample' must be between 0 and 1".to_owned());
                    }
                    filter.sample = share;
                }
                "payloads" => filter.payloads = value.parse().map_err(|_| wrong())?,
                other => {
                    return Err(format!(
                        "'{other}' is none of method, status, partition, session, min_ms, sample, \
                         payloads"
                    ));
                }
            }
        }
        Ok(filter)
    }

    /// Whether this is a call to show; sampling is left aside.
    #[must_use]
    pub fn matches(&self, entry: &Entry) -> bool {
        let operation = &entry.note.operation;
        let is_it = |wanted: &String| match wanted.split_once(' ') {
            Some((verb, name)) => operation.verb == verb && operation.name == name,
            None => operation.name == *wanted,
        };
        let ended = |wanted: &Ended| match wanted {
            Ended::InError => !entry.status.is_success(),
            Ended::Well => entry.status.is_success(),
            Ended::With(shown) => shows(entry.status, shown),
        };
        entry.total >= self.min
            && self.method.as_ref().is_none_or(is_it)
            && self.status.as_ref().is_none_or(ended)
            && self.partition.is_none_or(|wanted| entry.partition().is_some_and(|p| p.0 == wanted))
            && self.session.is_none_or(|wanted| entry.client.session == wanted)
    }
}

fn shows(status: Status, wanted: &str) -> bool {
    status.shown() == wanted
}

/// All taps of a request log.
#[derive(Debug, Default)]
pub struct Taps {
    /// How many there are: all that a call looks at while there is none.
    open: AtomicUsize,
    /// Whether one of them shows payloads.
    payloads: AtomicBool,
    list: Mutex<Vec<Arc<Tap>>>,
}

#[derive(Debug)]
struct Tap {
    filter: Filter,
    sample: Sample,
    events: Sender<String>,
    lost: AtomicU64,
}

/// The reading end of a tap. Dropping it ends the tap.
#[derive(Debug)]
pub struct Tapped {
    taps: Arc<Taps>,
    tap: Arc<Tap>,
    events: Receiver<String>,
    /// An event that came after others were lost.
    held: Option<String>,
}

/// What a reader gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A call, as an object of JSON.
    Call(String),
    /// So many calls are missing here.
    Lost(u64),
}

impl Taps {
    /// Opens a tap; `None` if there are too many.
    pub fn open(self: &Arc<Self>, filter: Filter) -> Option<Tapped> {
        let mut list = self.list();
        if list.len() >= TAPS_MAX {
            return None;
        }
        let (sender, events) = mpsc::channel(QUEUE);
        let sample = Sample::new(filter.sample);
        let tap = Arc::new(Tap { filter, sample, events: sender, lost: AtomicU64::new(0) });
        list.push(Arc::clone(&tap));
        self.count(&list);
        drop(list);
        Some(Tapped { taps: Arc::clone(self), tap, events, held: None })
    }

    /// Whether anybody watches.
    pub fn any(&self) -> bool {
        self.open.load(Relaxed) > 0
    }

    /// Whether anybody wants to see what calls carry.
    pub fn want_payloads(&self) -> bool {
        self.payloads.load(Relaxed)
    }

    /// Shows a call to those who watch for it.
    pub fn show(&self, entry: &Entry) {
        let list = self.list().clone();
        for tap in list {
            if tap.filter.matches(entry) && tap.sample.takes() {
                tap.show(entry);
            }
        }
    }

    fn close(&self, tap: &Arc<Tap>) {
        let mut list = self.list();
        list.retain(|other| !Arc::ptr_eq(other, tap));
        self.count(&list);
    }

    fn count(&self, list: &[Arc<Tap>]) {
        self.payloads.store(list.iter().any(|tap| tap.filter.payloads), Relaxed);
        self.open.store(list.len(), Relaxed);
    }

    fn list(&self) -> MutexGuard<'_, Vec<Arc<Tap>>> {
        // The list is whole at every moment, also after a panic elsewhere.
        self.list.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Tap {
    fn show(&self, entry: &Entry) {
        // A place in the queue first: writing JSON for nobody is the dearer part.
        let Ok(place) = self.events.try_reserve() else {
            self.lost.fetch_add(1, Relaxed);
            return;
        };
        let mut json = String::with_capacity(512);
        entry.json(&mut json);
        json.pop();
        json.push_str(",\"payload\":");
        match &entry.note.payload {
            Some(payload) if self.filter.payloads => {
                json.push_str("{\"request\":");
                json_text(&mut json, &payload.request());
                if let Some(reply) = payload.reply() {
                    json.push_str(",\"reply\":");
                    json_text(&mut json, &reply);
                }
                json.push('}');
            }
            None if self.filter.payloads => json.push_str("null"),
            _ => json.push_str("\"redacted\""),
        }
        json.push('}');
        place.send(json);
    }
}

impl Tapped {
    /// The next event. Never ends.
    pub async fn next(&mut self) -> Event {
        if let Some(call) = self.held.take() {
            return Event::Call(call);
        }
        // The tap holds a sender, so the queue does not end before this does.
        let call = self.events.recv().await.unwrap_or_default();
        match self.tap.lost.swap(0, Relaxed) {
            0 => Event::Call(call),
            lost => {
                self.held = Some(call);
                Event::Lost(lost)
            }
        }
    }
}

impl Drop for Tapped {
    fn drop(&mut self) {
        self.taps.close(&self.tap);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::super::entry::tests::full;
    use super::super::payload::Payload;
    use super::*;

    fn next(tapped: &mut Tapped) -> Option<Event> {
        tapped.next().now_or_never()
    }

    fn filter(query: &str) -> Result<Filter, String> {
        Filter::parse(query.split('&').filter_map(|pair| pair.split_once('=')))
    }

    #[test]
    fn filters_select_calls() {
        let entry = full();
        for (query, shown) in [
            ("", true),
            ("method=CreateProcessInstance", true),
            ("method=CompleteJob", false),
            ("status=ok", true),
            ("status=success", true),
            ("status=error", false),
            ("status=NOT_FOUND", false),
            ("partition=2&session=7&min_ms=1200", true),
            ("partition=1", false),
            ("session=8", false),
            ("min_ms=1201", false),
        ] {
            assert_eq!(filter(query).unwrap().matches(&entry), shown, "{query}");
        }
        for bad in ["sample=2", "sample=x", "partition=-1", "nothing=1", "payloads=maybe"] {
            assert!(filter(bad).is_err(), "{bad}");
        }
        let mut rest = full();
        (rest.note.operation.verb, rest.note.operation.name) = ("POST", "/v2/jobs/activation");
        assert!(filter("method=/v2/jobs/activation").unwrap().matches(&rest));
        assert!(filter("method=POST /v2/jobs/activation").unwrap().matches(&rest));
        assert!(!filter("method=GET /v2/jobs/activation").unwrap().matches(&rest));
    }

    #[test]
    fn a_slow_reader_loses_events_and_is_told_how_many() {
        let taps = Arc::new(Taps::default());
        let mut tapped = taps.open(Filter::default()).unwrap();
        for _ in 0..QUEUE + 5 {
            taps.show(&full());
        }
        assert_eq!(next(&mut tapped), Some(Event::Lost(5)));
        for _ in 0..QUEUE {
            assert!(matches!(next(&mut tapped), Some(Event::Call(_))));
        }
        assert_eq!(next(&mut tapped), None);
        taps.show(&full());
        assert!(matches!(next(&mut tapped), Some(Event::Call(_))));
    }

    #[test]
    fn taps_are_bounded_and_end_with_their_reader() {
        let taps = Arc::new(Taps::default());
        let open = || taps.open(Filter { payloads: true, ..Filter::default() });
        let all: Vec<_> = (0..TAPS_MAX).map(|_| open().unwrap()).collect();
        assert!(open().is_none());
        assert!(taps.any() && taps.want_payloads());
        drop(all);
        assert!(!taps.any() && !taps.want_payloads());
        assert!(open().is_some());
    }

    #[test]
    fn what_calls_carry_is_shown_only_to_those_who_asked() {
        let taps = Arc::new(Taps::default());
        let mut plain = taps.open(Filter::default()).unwrap();
        let mut whole = taps.open(Filter { payloads: true, ..Filter::default() }).unwrap();
        let mut entry = full();
        // {"password": "hunter2"}
        let record = b"\x81\xa8password\xa7hunter2";
        entry.note.payload = Some(Box::new(Payload::new(bytes::Bytes::from_static(record))));
        taps.show(&entry);
        let Some(Event::Call(shown)) = next(&mut plain) else { panic!("an event") };
        assert!(!shown.contains("hunter2") && shown.contains(r#""payload":"redacted""#), "{shown}");
        let Some(Event::Call(shown)) = next(&mut whole) else { panic!("an event") };
        let shown: serde_json::Value = serde_json::from_str(&shown).unwrap();
        assert_eq!(shown["payload"]["request"], r#"{"password":"hunter2"}"#);
    }
}
