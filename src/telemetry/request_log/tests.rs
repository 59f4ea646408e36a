//! Tests of calls that finish, are cancelled, or interleave on one thread.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::*;
use beegate_model::Key;

const CREATE: Operation =
    Operation { name: "CreateProcessInstance", changes: true, ..Operation::unknown("") };

fn request_log(threshold: Duration) -> Arc<RequestLog> {
    let mut config = Config::defaults();
    config.slow_log.threshold = threshold;
    RequestLog::new(&config, Clock::system())
}

fn begin(request_log: &Arc<RequestLog>) -> Call {
    request_log.begin(&Client::new(3, None, None), Frontend::Grpc, CREATE, headers(None))
}

fn headers(traceparent: Option<&str>) -> Headers<'_> {
    let traceparent = traceparent.map(str::as_bytes);
    Headers {
        user_agent: Some(b"test"),
        traceparent,
        tracestate: Some(b"vendor=1"),
        ..Headers::default()
    }
}

fn recent(request_log: &RequestLog) -> Vec<Entry> {
    request_log.slow().recent().cloned().collect()
}

#[test]
fn a_call_leaves_one_entry_however_it_ends() {
    let request_log = request_log(Duration::ZERO);
    let mut call = begin(&request_log);
    call.add_response_bytes(12);
    call.end(Status::Grpc(5));
    drop(begin(&request_log));
    let entries = recent(&request_log);
    let statuses: Vec<_> = entries.iter().map(|entry| entry.status).collect();
    assert_eq!(statuses, [Status::Cancelled, Status::Grpc(5)]);
    assert_eq!((entries[1].response_bytes, entries[1].user_agent()), (12, Some("test")));
    assert!((beegate_runtime::clock::wall() - entries[1].time).0 < 10_000);
}

#[test]
fn notes_reach_the_call_whose_future_runs() {
    let request_log = request_log(Duration::ZERO);
    let steps = |key: i64| async move {
        note(|note| note.key = Some(Key(key)));
        let mut yielded = false;
        std::future::poll_fn(|_| {
            if std::mem::replace(&mut yielded, true) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        note(|note| note.request_bytes = key as u64 * 10);
    };
    let mut one = begin(&request_log);
    let mut two = begin(&request_log);
    let mut first = pin!(steps(1));
    let mut second = pin!(steps(2));
    let cx = &mut Context::from_waker(Waker::noop());
    // Interleaved on one thread.
    for ready in [false, true] {
        assert_eq!(pin!(one.during(first.as_mut())).poll(cx).is_ready(), ready);
        assert_eq!(pin!(two.during(second.as_mut())).poll(cx).is_ready(), ready);
    }
    note(|note| note.request_bytes = 999);
    one.end(Status::Grpc(0));
    two.end(Status::Grpc(0));
    let keys: Vec<_> = recent(&request_log)
        .iter()
        .map(|entry| (entry.note.key.map(|key| key.0), entry.note.request_bytes))
        .collect();
    assert_eq!(keys, [(Some(2), 20), (Some(1), 10)]);
}

#[test]
fn annotations_survive_a_panic() {
    let request_log = request_log(Duration::ZERO);
    let mut call = begin(&request_log);
    {
        let serving = pin!(async {
            note(|note| note.key = Some(Key(7)));
            panic!("on purpose");
        });
        let mut serving = call.during(serving);
        let polled = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            pin!(&mut serving).poll(&mut Context::from_waker(Waker::noop()))
        }));
        assert!(polled.is_err());
    }
    drop(call);
    let entry = recent(&request_log).remove(0);
    assert_eq!((entry.note.key, entry.status), (Some(Key(7)), Status::Cancelled));
}

#[test]
fn fast_calls_and_calls_that_wait_are_not_slow() {
    let lenient = request_log(Duration::from_secs(60));
    begin(&lenient).end(Status::Grpc(0));
    assert_eq!(lenient.slow().count(), 0);
    let strict = request_log(Duration::ZERO);
    let mut poll = begin(&strict);
    poll.note().operation.waits = true;
    poll.end(Status::Grpc(0));
    let mut with_result = begin(&strict);
    with_result.note().waits = true;
    with_result.end(Status::Grpc(0));
    assert_eq!(strict.slow().count(), 0);
    let mut config = Config::defaults();
    config.slow_log.enabled = false;
    config.slow_log.threshold = Duration::ZERO;
    let off = RequestLog::new(&config, Clock::system());
    begin(&off).end(Status::Grpc(0));
    assert_eq!(off.slow().count(), 0);
}

/// The sampled entries among calls with these `traceparent` headers.
fn traced(sampling: f64, parent_based: bool, traceparents: &[Option<&str>]) -> Vec<Entry> {
    let request_log = request_log(Duration::from_secs(60));
    let mut settings = Config::defaults().tracing;
    (settings.sampling, settings.parent_based) = (sampling, parent_based);
    let (sender, entries) = std::sync::mpsc::channel();
    request_log.trace(&settings, move |entry| sender.send(entry.clone()).expect("awaited"));
    let client = Client::new(3, None, None);
    for traceparent in traceparents {
        let headers = headers(*traceparent);
        request_log.begin(&client, Frontend::Rest, CREATE, headers).end(Status::Http(200));
    }
    entries.try_iter().collect()
}

#[test]
fn sampling_follows_the_parent_unless_configured_otherwise() {
    let yes = "00-0000000000000000ffffffffffffffff-00f067aa0ba902b7-01";
    let no = "00-00000000000000000000000000000001-00f067aa0ba902b7-00";
    let traceparents = [Some(yes), Some(no), Some("nonsense"), None];
    let ids = |entries: Vec<Entry>| -> Vec<u128> {
        entries.iter().map(|entry| entry.trace.expect("a trace").id.0).collect()
    };
    assert_eq!(ids(traced(0.0, true, &traceparents)), [0xffff_ffff_ffff_ffff]);
    assert_eq!(ids(traced(0.5, false, &traceparents[..2])), [1], "the trace id decides");
    let all = traced(1.0, true, &traceparents);
    assert_eq!(all.len(), 3);
    assert_eq!(
        (all[0].trace_state.as_deref(), all[2].trace_state.as_deref()),
        (Some("vendor=1"), None)
    );
    let own = all[1].trace.expect("a trace");
    let other = all[2].trace.expect("a trace");
    assert!(own.parent.is_none() && own.id != other.id);
}

#[test]
fn the_trace_id_is_recorded_without_an_exporter() {
    let request_log = request_log(Duration::ZERO);
    let headers = headers(Some("00-0000000000000000ffffffffffffffff-00f067aa0ba902b7-00"));
    let client = Client::new(3, None, None);
    request_log.begin(&client, Frontend::Rest, CREATE, headers).end(Status::Http(200));
    let entry = recent(&request_log).remove(0);
    assert_eq!(entry.trace.map(|trace| trace.id), Some(TraceId(0xffff_ffff_ffff_ffff)));
    assert_eq!((entry.note.traced_since, entry.trace_state), (None, None));
}

#[test]
fn without_sinks_a_call_allocates_only_its_entry() {
    let request_log = request_log(Duration::from_secs(60));
    let client = Client::new(3, None, None);
    // The first call of a connection allocates its user agent.
    request_log.begin(&client, Frontend::Grpc, CREATE, headers(None)).end(Status::Grpc(0));
    let traceparent = "00-0000000000000000ffffffffffffffff-00f067aa0ba902b7-01";
    let serve = || {
        let mut call =
            request_log.begin(&client, Frontend::Grpc, CREATE, headers(Some(traceparent)));
        let serving = pin!(async {
            about(About::Process, "order-process");
            tenant("blue");
            note(|note| note.key = Some(Key(1)));
        });
        let cx = &mut Context::from_waker(Waker::noop());
        assert!(pin!(call.during(serving)).poll(cx).is_ready());
        call.add_response_bytes(10);
        call.end(Status::Grpc(0));
    };
    serve();
    let allocated = allocation_counter::measure(serve);
    assert_eq!(allocated.count_total, 1);
}
