//! Counts calls through the request log, as the frontends do.

use super::*;
use crate::{Call, Client, Headers, Operation, RequestLog};
use beegate_config::Config;
use beegate_model::Frontend;
use beegate_runtime::clock::Clock;

const OK: Status = Status::Http(200);

fn log() -> Arc<RequestLog> {
    RequestLog::new(&Config::defaults(), Clock::system())
}

fn begin(log: &RequestLog, caller: Option<&str>, tenant: Option<&str>) -> Call {
    let operation = Operation { access: Some(AccessOperation::Start), ..Operation::default() };
    let client = Client::new(1, None, None);
    let mut call = log.begin(&client, Frontend::Rest, operation, Headers::default());
    call.note().principal = caller.map(Arc::from);
    call.note().tenant = tenant.map(Short::new);
    call
}

fn of(log: &RequestLog, caller: &str, tenant: &str) -> Usage {
    let mut rows = log.usage().into_iter();
    rows.find(|row| row.caller == caller && row.tenant == tenant).unwrap_or_default()
}

#[test]
fn each_status_has_one_outcome() {
    let log = log();
    let statuses = [200, 204, 401, 403, 404, 409, 429, 503].map(Status::Http);
    for status in statuses.into_iter().chain([0, 7, 16, 5, 14].map(Status::Grpc)) {
        begin(&log, Some("shop"), Some("a")).end(status);
    }
    drop(begin(&log, Some("shop"), Some("a")));
    let Usage { ok, denied, rejected, failed, cancelled, operation, .. } = of(&log, "shop", "a");
    assert_eq!([ok, denied, rejected, failed, cancelled], [3, 4, 3, 3, 1]);
    assert_eq!(operation, "start");
}

#[test]
fn all_threads_together_name_a_bounded_number_of_callers_and_lose_no_call() {
    let log = log();
    std::thread::scope(|scope| {
        for thread in 0..3 {
            let log = &log;
            scope.spawn(move || {
                for number in 0..300 {
                    begin(log, Some(&format!("c{}", (number + thread * 100) % 300)), None).end(OK);
                }
            });
        }
    });
    let (other, named): (Vec<_>, Vec<_>) =
        log.usage().into_iter().partition(|row| row.caller == OTHER);
    assert_eq!((named.len(), other[0].ok), (200, 300));
    assert!(named.iter().all(|row| row.ok == 3), "{named:?}");
}

#[test]
fn idle_callers_lose_their_places_only_when_all_are_taken() {
    let log = log();
    let call = |caller: &str| begin(&log, Some(caller), Some("a")).end(OK);
    let call_elsewhere = |caller| std::thread::scope(|scope| scope.spawn(|| call(caller)).join());
    call("nightly");
    call("steady");
    log.drop_idle_callers();
    log.drop_idle_callers();
    assert_eq!(of(&log, "nightly", "a").ok, 1);

    for number in 0..198 {
        call(&format!("build-{number}"));
    }
    log.drop_idle_callers();
    assert_eq!([of(&log, "nightly", "a").ok, of(&log, "build-7", "a").ok], [0, 1]);
    for caller in ["steady", "last", "surplus"] {
        call(caller);
    }
    call_elsewhere("build-7").unwrap();
    log.drop_idle_callers();
    call("new");
    call("build-7");
    call_elsewhere("new").unwrap();
    let rows = Vec::from_iter(log.usage().into_iter().map(|it| format!("{} {}", it.caller, it.ok)));
    assert_eq!(rows, ["build-7 3", "last 1", "new 2", "other 1", "steady 1"]);
}

#[test]
fn tenants_are_bounded_and_take_no_callers_place() {
    let log = log();
    for number in 0..1_005 {
        begin(&log, Some("many"), Some(&format!("t{number}"))).end(OK);
    }
    begin(&log, Some("late"), Some("a")).end(OK);
    assert_eq!(log.usage().len(), 1_002);
    assert_eq!([of(&log, "many", OTHER).ok, of(&log, "late", OTHER).ok], [5, 1]);
}

#[test]
fn an_anonymous_callers_tenant_is_named_once_a_call_for_it_has_succeeded() {
    let log = log();
    for number in 0..2_000 {
        begin(&log, None, Some(&format!("t{number}"))).end(Status::Http(404));
    }
    begin(&log, None, Some("real")).end(OK);
    std::thread::scope(|scope| {
        scope.spawn(|| begin(&log, None, Some("real")).end(Status::Http(404)));
    });
    assert_eq!(of(&log, ANONYMOUS, OTHER).rejected, 2_000);
    let real = of(&log, ANONYMOUS, "real");
    assert_eq!((real.ok, real.rejected), (1, 1));
}

#[test]
fn a_label_is_short_and_controls_no_terminal() {
    let log = log();
    for name in ["a\u{1b}[2J\r\u{202e}é", &"x".repeat(300), &"x".repeat(301)] {
        begin(&log, Some(name), None).end(OK);
    }
    assert_eq!(of(&log, "a\\u{1b}[2J\\r\\u{202e}é", "").ok, 1);
    assert_eq!(of(&log, &("x".repeat(256) + "…"), "").ok, 2);
}

#[test]
fn the_bytes_of_a_stream_count_while_it_is_open_and_only_once() {
    let log = log();
    let mut call = begin(&log, Some("shop"), None);
    call.note().request_bytes = 9;
    call.add_response_bytes(100_000);
    assert_eq!(of(&log, "shop", "").response_bytes, 100_000);
    call.add_response_bytes(5);
    let meter = call.meter();
    call.end(OK);
    meter.add_response_bytes(20);
    let Usage { ok, request_bytes, response_bytes, .. } = of(&log, "shop", "");
    assert_eq!([ok, request_bytes, response_bytes], [1, 9, 100_025]);
}

#[test]
fn counting_a_known_or_a_surplus_caller_allocates_nothing() {
    let log = log();
    for number in 0..200 {
        begin(&log, Some(&format!("c{number}")), Some("a")).end(OK);
    }
    for name in ["c7", "surplus"] {
        let call = begin(&log, Some(name), Some("a"));
        assert_eq!(allocation_counter::measure(|| call.end(OK)).count_total, 0, "{name}");
    }
}
