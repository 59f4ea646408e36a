//! Taps: live subscriptions to finished calls, each with a filter and a bounded queue.
//!
//! Invariant: a slow reader never delays a call. It loses events, and receives their count.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc::{self, Receiver, Sender};

use super::entry::Entry;
use super::render::json_string;
use super::sample::Sample;

/// Maximum number of concurrent taps.
const TAPS_MAX: usize = 8;
/// Capacity of a tap's queue.
const QUEUE: usize = 256;

/// Selects the calls that a tap receives.
#[derive(Clone, Debug, PartialEq)]
pub struct Filter {
    /// Only this method, as it appears in entries; for REST the path template alone is enough.
    pub method: Option<String>,
    /// Only methods that contain each of these words, in any case.
    pub method_words: Vec<String>,
    /// Only calls with this outcome.
    pub status: Option<Outcome>,
    /// Only this partition.
    pub partition: Option<u16>,
    /// Only this session.
    pub session: Option<u64>,
    /// Only calls that took at least this long.
    pub min: Duration,
    /// The fraction of matching calls to deliver.
    pub sample: f64,
    /// Whether to include payloads.
    pub payloads: bool,
    /// Whether to include the error messages that were kept, which may quote variables.
    pub messages: bool,
}

/// A filter on the outcome of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Any failure.
    Error,
    /// Any success.
    Success,
    /// Exactly this status, as it appears in entries.
    Status(String),
}

impl Default for Filter {
    fn default() -> Self {
        Self {
            method: None,
            method_words: Vec::new(),
            status: None,
            partition: None,
            session: None,
            min: Duration::ZERO,
            sample: 1.0,
            payloads: false,
            messages: true,
        }
    }
}

impl Filter {
    /// Parses the query parameters `method`, `method_contains`, `status` (`success`, `error` or one
    /// status), `partition`, `session`, `min_ms`, `sample` and `payloads`.
    ///
    /// # Errors
    /// A message that names the invalid parameter.
    pub fn parse<'a>(query: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let mut filter = Self::default();
        for (name, value) in query {
            let invalid = || format!("'{value}' is not a valid value for '{name}'");
            match name {
                "method" => filter.method = Some(value.to_owned()),
                "method_contains" => {
                    filter.method_words = value.split_whitespace().map(str::to_owned).collect();
                }
                "status" => {
                    filter.status = Some(match value.to_ascii_lowercase().as_str() {
                        "error" => Outcome::Error,
                        "success" => Outcome::Success,
                        _ => Outcome::Status(value.to_ascii_uppercase()),
                    });
                }
                "partition" => filter.partition = Some(value.parse().map_err(|_| invalid())?),
                "session" => filter.session = Some(value.parse().map_err(|_| invalid())?),
                "min_ms" => {
                    filter.min = Duration::from_millis(value.parse().map_err(|_| invalid())?);
                }
                "sample" => {
                    let share: f64 = value.parse().map_err(|_| invalid())?;
                    if !(0.0..=1.0).contains(&share) {
                        return Err("'sample' must be between 0 and 1".to_owned());
                    }
                    filter.sample = share;
                }
                "payloads" => filter.payloads = value.parse().map_err(|_| invalid())?,
                other => {
                    return Err(format!(
                        "'{other}' is not one of method, method_contains, status, partition, \
                         session, min_ms, sample, payloads"
                    ));
                }
            }
        }
        Ok(filter)
    }

    /// Whether the call matches, ignoring sampling.
    pub fn matches(&self, entry: &Entry) -> bool {
        let operation = &entry.note.operation;
        let has_method = |wanted: &String| match wanted.split_once(' ') {
            Some((verb, name)) => operation.verb == verb && operation.name == name,
            None => operation.name == *wanted,
        };
        let has_word = |word: &String| {
            let mut parts = operation.name.as_bytes().windows(word.len());
            parts.any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
                || operation.verb.eq_ignore_ascii_case(word)
        };
        let has_outcome = |wanted: &Outcome| match wanted {
            Outcome::Error => !entry.status.is_success(),
            Outcome::Success => entry.status.is_success(),
            Outcome::Status(label) => entry.status.label() == *label,
        };
        entry.total >= self.min
            && self.method.as_ref().is_none_or(has_method)
            && self.method_words.iter().all(has_word)
            && self.status.as_ref().is_none_or(has_outcome)
            && self.partition.is_none_or(|wanted| entry.partition().is_some_and(|p| p.0 == wanted))
            && self.session.is_none_or(|wanted| entry.client.session == wanted)
    }
}

/// All taps of a request log.
#[derive(Debug, Default)]
pub struct Taps {
    /// The number of taps, so that calls can skip the lock while there are none.
    open: AtomicUsize,
    /// Whether any tap wants payloads.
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

/// The receiving end of a tap. Dropping it closes the tap.
#[derive(Debug)]
pub struct TapReceiver {
    taps: Arc<Taps>,
    tap: Arc<Tap>,
    events: Receiver<String>,
    /// An event that is delivered after the preceding [`Event::Lost`].
    held: Option<String>,
}

/// An item of a tap's stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A call, as a JSON object.
    Call(String),
    /// This many calls were dropped here.
    Lost(u64),
}

impl Taps {
    /// Opens a tap; `None` if there are too many.
    pub fn open(self: &Arc<Self>, filter: Filter) -> Option<TapReceiver> {
        let mut list = self.list.lock();
        if list.len() >= TAPS_MAX {
            return None;
        }
        let (sender, events) = mpsc::channel(QUEUE);
        let sample = Sample::new(filter.sample);
        let tap = Arc::new(Tap { filter, sample, events: sender, lost: AtomicU64::new(0) });
        list.push(Arc::clone(&tap));
        self.count(&list);
        drop(list);
        Some(TapReceiver { taps: Arc::clone(self), tap, events, held: None })
    }

    /// Whether any tap is open.
    pub fn any(&self) -> bool {
        self.open.load(Relaxed) > 0
    }

    /// Whether any tap wants payloads.
    pub fn want_payloads(&self) -> bool {
        self.payloads.load(Relaxed)
    }

    /// Sends a call to the taps that it matches.
    pub fn publish(&self, entry: &Entry) {
        let list = self.list.lock().clone();
        for tap in list {
            if tap.filter.matches(entry) && tap.sample.selects() {
                tap.publish(entry);
            }
        }
    }

    fn close(&self, tap: &Arc<Tap>) {
        let mut list = self.list.lock();
        list.retain(|other| !Arc::ptr_eq(other, tap));
        self.count(&list);
    }

    fn count(&self, list: &[Arc<Tap>]) {
        self.payloads.store(list.iter().any(|tap| tap.filter.payloads), Relaxed);
        self.open.store(list.len(), Relaxed);
    }
}

impl Tap {
    fn publish(&self, entry: &Entry) {
        // Reserve a slot first, to avoid rendering JSON that would be dropped.
        let Ok(slot) = self.events.try_reserve() else {
            self.lost.fetch_add(1, Relaxed);
            return;
        };
        let mut json = String::with_capacity(512);
        if self.filter.messages {
            entry.admin_json(&mut json);
        } else {
            entry.json(&mut json);
        }
        json.pop();
        json.push_str(",\"payload\":");
        match &entry.note.payload {
            Some(payload) if self.filter.payloads => {
                json.push_str("{\"request\":");
                json_string(&mut json, &payload.request());
                if let Some(reply) = payload.reply() {
                    json.push_str(",\"reply\":");
                    json_string(&mut json, &reply);
                }
                json.push('}');
            }
            None if self.filter.payloads => json.push_str("null"),
            _ => json.push_str("\"redacted\""),
        }
        json.push('}');
        slot.send(json);
    }
}

impl TapReceiver {
    /// Waits for the next event. The stream never ends.
    pub async fn next(&mut self) -> Event {
        if let Some(call) = self.held.take() {
            return Event::Call(call);
        }
        // The tap holds a sender, so the queue stays open.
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

impl Drop for TapReceiver {
    fn drop(&mut self) {
        self.taps.close(&self.tap);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use futures::FutureExt as _;

    use super::super::entry::tests::full;
    use super::super::payload::Payload;
    use super::*;

    fn next(tapped: &mut TapReceiver) -> Option<Event> {
        tapped.next().now_or_never()
    }

    fn filter(query: &str) -> Result<Filter, String> {
        Filter::parse(query.split('&').filter_map(|pair| pair.split_once('=')))
    }

    #[test]
    fn filters_select_calls() {
        let entry = full();
        for (query, expected) in [
            ("", true),
            ("method=CreateProcessInstance", true),
            ("method=CompleteJob", false),
            ("method=Create", false),
            ("method_contains=processinst", true),
            ("method_contains=job", false),
            ("status=ok", true),
            ("status=success", true),
            ("status=error", false),
            ("status=NOT_FOUND", false),
            ("partition=2&session=7&min_ms=1200", true),
            ("partition=1", false),
            ("session=8", false),
            ("min_ms=1201", false),
        ] {
            assert_eq!(filter(query).unwrap().matches(&entry), expected, "{query}");
        }
        for bad in ["sample=2", "sample=x", "partition=-1", "nothing=1", "payloads=maybe"] {
            assert!(filter(bad).is_err(), "{bad}");
        }
        let mut rest = full();
        (rest.note.operation.verb, rest.note.operation.name) = ("POST", "/v2/jobs/activation");
        assert!(filter("method=/v2/jobs/activation").unwrap().matches(&rest));
        assert!(filter("method=POST /v2/jobs/activation").unwrap().matches(&rest));
        assert!(filter("method_contains=post Jobs").unwrap().matches(&rest));
        assert!(!filter("method_contains=get jobs").unwrap().matches(&rest));
        assert!(!filter("method=GET /v2/jobs/activation").unwrap().matches(&rest));
    }

    #[test]
    fn a_slow_reader_loses_events_and_receives_their_count() {
        let taps = Arc::new(Taps::default());
        let mut tapped = taps.open(Filter::default()).unwrap();
        for _ in 0..QUEUE + 5 {
            taps.publish(&full());
        }
        assert_eq!(next(&mut tapped), Some(Event::Lost(5)));
        for _ in 0..QUEUE {
            assert_matches!(next(&mut tapped), Some(Event::Call(_)));
        }
        assert_eq!(next(&mut tapped), None);
        taps.publish(&full());
        assert_matches!(next(&mut tapped), Some(Event::Call(_)));
    }

    #[test]
    fn taps_are_bounded_and_close_with_their_reader() {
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
    fn payloads_go_only_to_taps_that_requested_them() {
        let taps = Arc::new(Taps::default());
        let mut plain = taps.open(Filter::default()).unwrap();
        let mut with_payloads = taps.open(Filter { payloads: true, ..Filter::default() }).unwrap();
        let mut entry = full();
        // {"password": "hunter2"}
        let record = b"\x81\xa8password\xa7hunter2";
        entry.note.payload = Some(Box::new(Payload::new(bytes::Bytes::from_static(record))));
        taps.publish(&entry);
        let Some(Event::Call(event)) = next(&mut plain) else { panic!("an event") };
        assert!(!event.contains("hunter2") && event.contains(r#""payload":"redacted""#), "{event}");
        let Some(Event::Call(event)) = next(&mut with_payloads) else { panic!("an event") };
        let event: serde_json::Value = serde_json::from_str(&event).unwrap();
        assert_eq!(event["payload"]["request"], r#"{"password":"hunter2"}"#);
    }
}
