//! The ring of attempts against a plain list, its memory, and what the ledger records in it.

use std::collections::VecDeque;
use std::time::Instant;

use beegate_rest_model::attempts::AttemptOutcome::{self, Completed, Failed, Running, TimedOut};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::*;

const DEFAULT_CAPACITY: usize = 100_000;
const TIMEOUT: Millis = Millis(1_000);
/// How far the broker's clock is ahead.
const SKEW: Millis = Millis(77_000);

impl Gateway {
    fn recording(capacity: usize, in_fleet: bool) -> Self {
        let mut gateway = Self::new(in_fleet);
        gateway.ledger.history = History::new(capacity, Millis(0));
        gateway
    }

    fn begin(
        &mut self,
        worker: WorkerRef<'_>,
        (instance, job): (i64, i64),
        element: &str,
        at: i64,
    ) {
        let place =
            Place { instance: Key(instance), element_instance: Key(-job), element: element.into() };
        let job = NewJob {
            key: Key(job),
            tenant: DEFAULT_TENANT,
            place: Some(place),
            broker_deadline: Some(Millis(at) + TIMEOUT + SKEW),
            failure_state: None,
            traceparent: None,
            watch: None,
        };
        self.seen.activated(worker, [job].into_iter(), TIMEOUT, Millis(at));
    }

    /// The result of the attempt that began at `start`.
    fn end(&mut self, job: i64, start: i64, outcome: Outcome, at: i64) {
        self.seen.finished(result_of(job, start, outcome, at), None);
    }

    /// The number of attempts in the histograms.
    fn timed(&self) -> u64 {
        self.ledger.history.working_times().map(|(_, times)| times.distribution().count()).sum()
    }

    fn update(&mut self, now: i64) {
        self.ledger.collect(vec![self.seen.take_results(), self.seen.take_rest()], Millis(now));
    }

    fn record(&self, instance: i64) -> Record {
        self.ledger.attempts(TenantId::of("default"), Key(instance))
    }

    /// Completes `count` jobs, four for each instance.
    fn fill(&mut self, count: usize, name: impl Fn(i64) -> String) {
        for job in 0..count as i64 {
            let name = name(job);
            self.begin(worker(&name, &name), (job / 4, job), &name, job);
            self.end(job, job, Outcome::Completed, job);
            if job % 10 == 0 {
                self.update(job);
            }
        }
        self.update(count as i64);
    }
}

/// The broker's reply has the deadline of the attempt that began at `start`.
fn result_of(job: i64, start: i64, outcome: Outcome, at: i64) -> JobResult {
    let result = JobResult::without_reply(TenantId::of("default"), Key(job), outcome, Millis(at));
    JobResult { broker_deadline: Some(Millis(start) + TIMEOUT + SKEW), ..result }
}

fn outcomes(record: &Record) -> Vec<(AttemptOutcome, i64)> {
    record.attempts.iter().map(|attempt| (attempt.outcome, attempt.end.0)).collect()
}

#[test]
fn the_ring_has_the_latest_attempts_and_lacks_none_since_the_time_that_it_names() {
    for seed in 0..200 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let capacity = rng.random_range(0..40);
        let mut gateway = Gateway::recording(capacity, false);
        let mut running = Vec::new();
        let mut kept = VecDeque::new();
        let mut complete_since = 0;
        for now in 0..400 {
            if running.is_empty() || rng.random() {
                let instance = rng.random_range(0..12);
                let name = rng.random_range(0..5).to_string();
                gateway.begin(worker("t", &name), (instance, now), &format!("e{}", now % 3), now);
                running.push((instance, now, name, Running));
            } else {
                let (instance, job, name, _) = running.remove(rng.random_range(0..running.len()));
                let (result, outcome) =
                    [(Outcome::Completed, Completed), (Outcome::Failed, Failed)][now as usize % 2];
                gateway.end(job, job, result, now);
                kept.push_back((instance, job, name, outcome));
                for (_, start, ..) in kept.drain(..kept.len().saturating_sub(capacity)) {
                    complete_since = complete_since.max(start + 1);
                }
            }
            if rng.random_ratio(1, 4) {
                gateway.update(now);
                let instance = rng.random_range(0..13);
                let own = kept.iter().chain(&running).filter(|it| it.0 == instance).cloned();
                let mut expected = Vec::from_iter(own);
                expected.sort_by_key(|(_, start, ..)| *start);
                let record = gateway.record(instance);
                assert_eq!(record.complete_since, Millis(complete_since), "seed {seed}");
                let found = record.attempts.into_iter().map(|it| {
                    assert_eq!(it.element, format!("e{}", it.job.0 % 3), "seed {seed}");
                    (instance, it.job.0, it.worker, it.outcome)
                });
                assert_eq!(Vec::from_iter(found), expected, "seed {seed}");
            }
        }
    }
}

#[test]
fn a_full_ring_takes_at_most_16_mib_whatever_its_names() {
    // The length of the names, and whether each attempt has its own.
    for (length, are_unique) in [(10, false), (24, true), (300, true)] {
        let mut gateway = Gateway::recording(0, false);
        let allocated = allocation_counter::measure(|| {
            gateway.ledger.history = History::new(DEFAULT_CAPACITY, Millis(0));
            // First all that other tables of the history can hold.
            for job in 0..20_000 {
                gateway.begin(worker("t", "w"), (-1, -1 - job), "e", -10_000);
            }
            gateway.update(0);
            gateway.fill(DEFAULT_CAPACITY, |_| "x".repeat(10));
            let name = |job| format!("{job:0length$}");
            gateway.fill(if are_unique { 20_000 } else { 0 }, name);
            let history = std::mem::take(&mut gateway.ledger.history);
            gateway = Gateway::new(false);
            gateway.ledger.history = history;
        });
        // An allocator adds about 16 bytes to each block.
        let bytes = allocated.bytes_current + 16 * allocated.count_current;
        println!("names of {length} bytes, unique: {are_unique}: {bytes} bytes");
        assert!(bytes <= 16 << 20, "{bytes} bytes with names of {length}");
        let last = if are_unique { 20_000 } else { DEFAULT_CAPACITY as i64 } / 4 - 1;
        assert!(gateway.record(last).attempts.len() >= 4);
        assert!(gateway.record(-1).attempts.is_empty());
    }
}

#[test]
fn a_lookup_does_not_search_the_whole_ring() {
    let [tenth, full] = [DEFAULT_CAPACITY / 10, DEFAULT_CAPACITY].map(|size| {
        let mut gateway = Gateway::recording(size, false);
        gateway.fill(size, |_| "t".to_owned());
        let round = |_| {
            let began = Instant::now();
            (0..100).for_each(|it| assert_eq!(gateway.record(it * 25).attempts.len(), 4));
            began.elapsed() / 100
        };
        (0..50).map(round).min().unwrap()
    });
    println!("a lookup takes {tenth:?} in a tenth, and {full:?} in a full ring");
    assert!(full < 5 * tenth, "{full:?} against {tenth:?}");
}

#[test]
fn a_late_result_replaces_the_timeout_of_its_own_attempt() {
    // In a fleet, the ledger has not yet declared the timeout.
    for in_fleet in [false, true] {
        let mut gateway = Gateway::recording(10, in_fleet);
        gateway.begin(worker("t", "w"), (1, 10), "e", 0);
        gateway.begin(worker("t", "w"), (1, 11), "e", 1);
        gateway.update(1_500);
        gateway.end(10, 0, Outcome::Completed, 2_000);
        // Another gateway has activated this job again.
        gateway.end(11, 1_600, Outcome::Completed, 2_000);
        for now in [2_000, 60_000] {
            gateway.update(now);
            let mut record = gateway.record(1);
            record.end_overdue(Millis(now));
            assert_eq!(outcomes(&record), [(Completed, 2_000), (TimedOut, 1_001)], "{in_fleet}");
        }
        let times = gateway.ledger.history.working_times().next().unwrap().1.distribution();
        assert_eq!((times.count(), times.mean_ms()), (1, Some(2_000.0)));
    }
}

#[test]
fn a_late_result_also_replaces_the_timeout_of_an_extended_attempt() {
    for in_fleet in [false, true] {
        let mut gateway = Gateway::recording(10, in_fleet);
        gateway.begin(worker("t", "w"), (1, 10), "e", 0);
        // The broker's replies now have the deadline of an attempt that began at 500.
        gateway.end(10, 500, Outcome::Extended(TIMEOUT), 500);
        gateway.update(1_900);
        gateway.end(10, 500, Outcome::Completed, 2_000);
        gateway.update(60_000);
        assert_eq!(outcomes(&gateway.record(1)), [(Completed, 2_000)], "{in_fleet}");
    }
}

#[test]
fn the_next_attempt_ends_one_whose_result_passed_no_gateway_of_the_fleet() {
    let [mut first, mut second] = [(); 2].map(|()| Gateway::recording(10, true));
    first.begin(worker("t", "a"), (1, 10), "e", 100);
    first.update(900);
    // Its clock is 5 s ahead.
    second.begin(worker("t", "b"), (1, 10), "e", 5_400);
    second.update(5_900);
    let mut record = second.record(1);
    record.add(first.record(1), Millis(-5_000));
    record.end_overdue(Millis(5_900));
    assert_eq!(outcomes(&record), [(TimedOut, 5_400), (Running, 6_400)]);
    assert_eq!(record.complete_since, Millis(5_000));

    record.drop_before(Some(Millis(5_200)));
    assert_eq!((record.attempts.len(), record.complete_since), (1, Millis(5_200)));
}

#[test]
fn each_physical_tenant_has_its_own_keys() {
    let mut gateway = Gateway::recording(10, false);
    let billing = WorkerRef { physical_tenant: "billing", ..worker("t", "w") };
    gateway.begin(billing, (1, 10), "e", 0);
    gateway.begin(billing, (1, 10), "e", 2_000);
    gateway.update(2_000);
    assert_eq!(gateway.record(1).attempts, []);
    let record = gateway.ledger.attempts(TenantId::of("billing"), Key(1));
    assert_eq!(outcomes(&record), [(TimedOut, 1_000), (Running, 3_000)]);
}

#[test]
fn attempts_beyond_a_limit_move_the_start_of_the_record() {
    let mut gateway = Gateway::recording(DEFAULT_CAPACITY, false);
    for job in 0..=Record::ATTEMPTS_MAX as i64 {
        gateway.begin(worker("t", "w"), (1, job), "e", job.min(7));
    }
    gateway.update(10);
    let record = gateway.record(1);
    assert_eq!((record.attempts.len(), record.complete_since), (Record::ATTEMPTS_MAX, Millis(1)));

    for job in 0..100_000 {
        gateway.begin(worker("t", "w"), (2, -1 - job), "e", 20);
    }
    gateway.update(30);
    assert_eq!(gateway.record(3).complete_since, Millis(31), "the ledger is full");
}

#[test]
fn only_some_types_have_their_own_working_times() {
    let mut gateway = Gateway::recording(0, false);
    gateway.fill(SERIES_MAX + 3, |job| job.to_string());
    let counts = |gateway: &Gateway| {
        Vec::from_iter(gateway.ledger.history.working_times().map(|it| it.1.distribution().count()))
    };
    assert_eq!(counts(&gateway), [vec![1; SERIES_MAX], vec![3]].concat());
    gateway.ledger.sweep(HOUR, HOUR + HOUR);
    assert_eq!(counts(&gateway), [3]);
}

#[test]
fn a_result_is_uncertain_exactly_if_another_worker_has_timed_out_with_its_job() {
    for seed in 0..300 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut gateway = Gateway::recording(20, rng.random());
        let mut timed_out = Vec::new();
        let mut expected = Vec::new();
        let mut timed = 0;
        for start in (0..8).map(|number| number * 2_000) {
            let name = ["a", "b", "c"][rng.random_range(0..3)];
            gateway.begin(worker("t", name), (1, 10), "e", start);
            gateway.update(start);
            // In time, late, or never.
            if let Some(after) = [Some(500), Some(1_500), None][rng.random_range(0..3)] {
                gateway.update(start + after - 1);
                gateway.end(10, start, Outcome::Failed, start + after);
                let is_uncertain = timed_out.iter().any(|other| *other != name);
                timed += u64::from(!is_uncertain);
                expected.push(is_uncertain);
            } else {
                timed_out.push(name);
                expected.push(false);
            }
        }
        gateway.update(60_000);
        let mut record = gateway.record(1);
        for _ in 0..2 {
            let marks = Vec::from_iter(record.attempts.iter().map(|it| it.marks.uncertain));
            assert_eq!(marks, expected, "seed {seed}");
            // The fleet's record finds the same by itself.
            record.attempts.iter_mut().for_each(|it| it.marks.uncertain = false);
            record.mark_uncertain();
        }
        assert_eq!(gateway.timed(), timed, "seed {seed}");
        let doubted = expected.iter().filter(|is_uncertain| **is_uncertain).count() as u64;
        assert_eq!(gateway.report(60_000).job_types[0].jobs.uncertain, doubted, "seed {seed}");
    }
}

#[test]
fn the_gateway_of_a_late_worker_marks_the_result_that_it_forwards() {
    for (next, is_uncertain) in [("a", false), ("b", true)] {
        let [mut first, mut second] = [(); 2].map(|()| Gateway::recording(10, true));
        first.begin(worker("t", "a"), (1, 10), "e", 0);
        second.begin(worker("t", next), (1, 10), "e", 1_100);
        let result = result_of(10, 1_100, Outcome::Completed, 1_200);
        first.seen.finished(result, Some(worker("t", next)));
        first.update(1_300);
        first.ledger.take_results_to_forward().into_iter().for_each(|it| second.seen.forwarded(it));
        second.update(1_400);
        assert_eq!(second.record(1).attempts[0].marks.uncertain, is_uncertain);
        assert_eq!(second.timed(), u64::from(!is_uncertain));
    }
}

#[test]
fn an_operators_result_ends_a_running_attempt_but_does_not_undo_a_timeout() {
    for in_fleet in [false, true] {
        for (at, expected) in [(500, (Completed, 500)), (1_500, (TimedOut, 1_000))] {
            let mut gateway = Gateway::recording(10, in_fleet);
            gateway.begin(worker("t", "w"), (1, 10), "e", 0);
            gateway.update(at - 1);
            let result = result_of(10, 0, Outcome::Completed, at);
            gateway.seen.finished(JobResult { by_operator: true, ..result }, None);
            gateway.update(60_000);
            let record = gateway.record(1);
            assert_eq!(outcomes(&record), [expected]);
            assert_eq!(record.attempts[0].marks.by_operator, at == 500);
            assert_eq!(gateway.timed(), 0);
        }
    }
}

#[test]
fn the_marks_are_optional_fields_between_gateways() {
    let mut attempt = json!({"job": 10, "element": "e", "element_instance": 9, "job_type": "t",
        "worker": "w", "start": 0, "end": 5, "broker_deadline": null, "outcome": "completed",
        "is_gone": false});
    let mut read: Recorded = serde_json::from_value(attempt.clone()).unwrap();
    assert_eq!(json!(read), attempt);
    read.marks.by_operator = true;
    attempt["by_operator"] = true.into();
    assert_eq!(json!(read), attempt, "the outcome is one that 0.3.0 knows");

    let result = json!({"key": 10, "physical_tenant": 1, "outcome": "result_failed", "at": 5,
        "micros": 0, "broker_deadline": null});
    assert_eq!(json!(serde_json::from_value::<JobResult>(result.clone()).unwrap()), result);
}
