//! Tests of the ledger and of merged reports.

mod attempts;
mod limits;
mod retries;
mod tenants;
mod timeouts;

use std::sync::Arc;

use beegate_model::{ActivateJobs, DEFAULT_TENANT, Frontend, Key, Millis};
use parking_lot::Mutex;

use super::*;

const HOUR: Millis = Millis(3_600_000);
const CLIENT: ClientRef<'_> = ClientRef {
    mode: Mode::Polling,
    frontend: Frontend::Grpc,
    address: None,
    caller: None,
    library: Some("zbctl"),
    tenants: &[],
};

struct Gateway {
    seen: Observations,
    ledger: Ledger,
}

fn worker<'a>(job_type: &'a str, name: &'a str) -> WorkerRef<'a> {
    WorkerRef { physical_tenant: "default", job_type, name }
}

impl Gateway {
    fn new(in_fleet: bool) -> Self {
        Self { seen: Observations::default(), ledger: Ledger::new(in_fleet, Default::default()) }
    }

    fn open(&mut self, worker: WorkerRef<'_>, now: i64) -> Presence {
        self.seen.opened(worker, CLIENT, Some(PollSize::Batch), Millis(now)).unwrap()
    }

    fn activate(&mut self, name: &str, keys: &[i64], now: i64) {
        let job = |key| NewJob {
            key,
            tenant: name,
            place: None,
            broker_deadline: None,
            failure_state: None,
            traceparent: None,
            watch: None,
        };
        let jobs = keys.iter().copied().map(Key).map(job);
        self.seen.activated(worker("t", name), jobs, Millis(1_000), Millis(now));
    }

    fn finish(&mut self, name: &str, key: i64, outcome: Outcome, now: i64) {
        let result =
            JobResult::without_reply(TenantId::of("default"), Key(key), outcome, Millis(now));
        self.seen.finished(result, Some(worker("t", name)));
    }

    fn report(&mut self, now: i64) -> Report {
        let observed = vec![self.seen.take_results(), self.seen.take_rest()];
        let Observations { workers, announced, results, .. } = &self.seen;
        assert!(workers.is_empty() && announced.is_empty() && results.is_empty());
        self.ledger.collect(observed, Millis(now));
        self.ledger.sweep(HOUR, Millis(now));
        self.ledger.report("g", |_| true, Millis(now))
    }
}

#[test]
fn a_result_that_arrives_during_a_collection_requests_the_next_one() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1], 0);
    for _ in 0..2 {
        assert_eq!(gateway.seen.request_collection(true), Some(Urgency::Normal));
        drop(gateway.seen.take_results());
    }
    let requests = (1..=200).filter_map(|key| {
        gateway.finish("w", key, Outcome::Completed, 10);
        Some((key, gateway.seen.request_collection(true)?))
    });
    assert_eq!(requests.collect::<Vec<_>>(), [(1, Urgency::Soon), (32, Urgency::Now)]);
}

#[test]
fn only_jobs_without_a_result_before_their_deadline_time_out() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1, 2, 3, 4, 5, 6, 7], 0);
    gateway.finish("w", 1, Outcome::Completed, 10);
    gateway.finish("w", 2, Outcome::Failed, 10);
    gateway.finish("w", 3, Outcome::ErrorThrown, 10);
    gateway.finish("w", 4, Outcome::Returned, 10);
    gateway.finish("w", 5, Outcome::Gone, 10);
    gateway.finish("w", 6, Outcome::Extended(Millis(5_000)), 10);
    let expected = JobCounts {
        activated: 7,
        completed: 1,
        failed: 1,
        errors_thrown: 1,
        uncertain: 0,
        timed_out: 1,
        returned: 1,
        in_progress: 1,
    };
    assert_eq!(gateway.report(2_000).job_types[0].jobs, expected);
    let recent = &gateway.report(2_000).job_types[0].workers[0].last_minute;
    assert_eq!((recent.finished, recent.failed), (2, 1));
    assert_eq!(gateway.report(6_000).job_types[0].jobs.timed_out, 2);
}

#[test]
fn after_a_timeout_the_next_job_is_awaited() {
    let mut gateway = Gateway::new(false);
    for (key, now) in [(2, 10_000), (1, 20_000), (3, 30_000)] {
        gateway.activate("w", &[key], now);
    }
    assert_eq!(gateway.report(10_500).job_types[0].workers[0].longest_held_ms, 500);
    for (now, next) in [(15_000, Some(21_001)), (21_001, Some(31_001)), (31_001, None)] {
        assert_eq!(gateway.report(now).job_types[0].finished_ms_ago, None);
        assert_eq!(gateway.ledger.next_deadline(), next.map(Millis));
    }
}

#[test]
fn a_timeout_counts_for_the_worker_that_had_the_job() {
    let mut gateway = Gateway::new(false);
    gateway.activate("slow", &[1], 0);
    gateway.activate("fast", &[1], 1_200);
    gateway.finish("fast", 1, Outcome::Completed, 1_300);
    let workers = &gateway.report(9_000).job_types[0].workers;
    let timeouts: Vec<_> = workers.iter().map(|it| (&*it.name, it.jobs.timed_out)).collect();
    assert_eq!(timeouts, [("fast", 0), ("slow", 1)]);
}

#[test]
fn a_report_on_one_job_type_is_its_part_of_the_whole_report() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1, 2], 0);
    gateway.seen.finished(
        JobResult::without_reply(TenantId::of("default"), Key(3), Outcome::Completed, Millis(0)),
        Some(worker("other", "w")),
    );
    let whole = gateway.report(500).job_types;
    assert_eq!(whole.len(), 2);
    for expected in whole {
        let part = gateway.ledger.report("g", |name| *name == expected.name, Millis(500));
        assert_eq!(part.job_types, [expected]);
    }
}

#[test]
fn a_fleet_knows_at_which_gateways_jobs_time_out() {
    let report = |name: &str, keys: &[i64]| {
        let mut gateway = Gateway::new(true);
        gateway.activate("w", keys, 0);
        gateway.report(9_000);
        gateway.ledger.report(name, |_| true, Millis(9_000))
    };
    let fleet = Report::merge([report("a", &[1]), report("b", &[2, 3, 4])]);
    assert_eq!(fleet.job_types[0].workers[0].timing_out_at, ["b"]);
}

#[test]
fn a_result_at_another_gateway_is_counted_once_and_is_no_timeout() {
    let mut a = Gateway::new(true);
    let mut b = Gateway::new(true);
    a.activate("w", &[1, 2], 0);
    b.finish("w", 1, Outcome::Completed, 900);
    assert_eq!(a.report(1_500).job_types[0].jobs.timed_out, 0);
    b.report(1_900);
    b.ledger.take_results_to_forward().into_iter().for_each(|result| a.seen.forwarded(result));
    let fleet = Report::merge([a.report(9_000), b.report(9_000)]);
    let expected = JobCounts { activated: 2, completed: 1, timed_out: 1, ..JobCounts::default() };
    assert_eq!((fleet.job_types[0].workers.len(), fleet.job_types[0].jobs), (1, expected));
    assert_eq!(a.ledger.take_results_to_forward(), []);
    a.activate("w", &[3], 9_000);
    a.finish("w", 3, Outcome::Completed, 9_001);
    a.finish("w", 4, Outcome::Returned, 9_001);
    a.seen.forwarded(JobResult::without_reply(
        TenantId::of("default"),
        Key(5),
        Outcome::Gone,
        HOUR,
    ));
    assert_eq!(a.report(9_003).job_types[0].finished_ms_ago, Some(2));
    assert_eq!(a.ledger.take_results_to_forward(), [], "its own, returned, or forwarded before");
}

#[test]
fn a_job_type_is_flagged_while_no_gateway_has_a_worker_for_it() {
    let mut a = Gateway::new(true);
    let mut b = Gateway::new(true);
    let flagged = |a: &mut Gateway, b: &mut Gateway, now| {
        Report::merge([a.report(now), b.report(now)]).job_types[0].without_worker
    };
    a.seen.announced("default", "t", Millis(0));
    assert!(flagged(&mut a, &mut b, 1));
    let poll = b.open(worker("t", "w"), 2);
    assert!(!flagged(&mut a, &mut b, 60_000));
    poll.close(Millis(61_000));
    assert!(!flagged(&mut a, &mut b, 90_000), "no job was announced since");
    b.open(worker("t", "w"), 91_000).close(Millis(91_000));
    a.seen.announced("default", "t", Millis(92_000));
    assert!(!flagged(&mut a, &mut b, 93_000), "the worker may be between two polls");
    assert!(flagged(&mut a, &mut b, 101_000));
}

#[test]
fn user_tasks_need_no_worker_unless_they_had_one() {
    let mut gateway = Gateway::new(false);
    let job_type = "io.camunda.zeebe:userTask";
    gateway.seen.announced("default", job_type, Millis(0));
    assert!(!gateway.report(60_000).job_types[0].without_worker);
    gateway.open(worker(job_type, "w"), 60_000).close(Millis(60_000));
    gateway.seen.announced("default", job_type, Millis(61_000));
    assert!(gateway.report(80_000).job_types[0].without_worker);
}

#[test]
fn a_worker_that_left_stays_until_the_retention_ends() {
    let mut gateway = Gateway::new(false);
    let poll = gateway.open(worker("t", "w"), 0);
    let state = |report: Report| {
        let worker = report.job_types.first()?.workers.first()?;
        Some((worker.connected, worker.last_seen_ms_ago))
    };
    assert_eq!(state(gateway.report(2 * HOUR.0)), Some((true, 0)));
    poll.close(Millis(3 * HOUR.0));
    assert_eq!(state(gateway.report(4 * HOUR.0)), Some((false, HOUR.0)));
    assert_eq!(state(gateway.report(4 * HOUR.0 + 1)), None);
}

#[test]
fn a_client_that_left_is_dropped_while_its_worker_stays() {
    let mut gateway = Gateway::new(false);
    let rest = ClientRef { frontend: Frontend::Rest, ..CLIENT };
    gateway.seen.opened(worker("t", "w"), rest, None, Millis(0));
    let closed = Arc::downgrade(gateway.seen.calls.values().next().unwrap());
    let _open = gateway.open(worker("t", "w"), 0);
    let report = gateway.report(2 * HOUR.0);
    let [client] = &report.job_types[0].workers[0].clients[..] else { panic!("{report:?}") };
    assert_eq!(client.client.protocol, "grpc");
    assert!(!report.truncated && closed.upgrade().is_none());
}

#[test]
fn polls_without_a_type_and_those_of_verify_are_neither_listed_nor_counted() {
    let mut gateway = Gateway::new(false);
    assert!(gateway.seen.opened(worker("", "w"), CLIENT, None, Millis(0)).is_none());
    let _open = gateway.open(worker("beegate-verify", "w"), 0);
    assert!(gateway.report(0).job_types.is_empty());
    assert_eq!(gateway.ledger.series()[&None], Series::default());
}

#[test]
fn a_thread_that_is_full_of_names_records_only_known_workers_and_clients() {
    let mut seen = Observations::default();
    let mut open = |name: &str, client| seen.opened(worker("t", name), client, None, HOUR);
    assert!((0..20_000).all(|number| open(&number.to_string(), CLIENT).is_some()));
    assert!(open("0", CLIENT).is_some() && open("new", CLIENT).is_none());
    assert!(open("0", ClientRef { library: None, ..CLIENT }).is_none());
    assert_eq!(seen.workers.len(), 20_000);
}

#[test]
fn a_flood_of_names_is_bounded_and_displaces_no_connected_worker() {
    let mut gateway = Gateway::new(false);
    let _real = gateway.open(worker("real", "w"), 0);
    for number in 1..LIMITS.job_types {
        gateway.seen.announced("default", &number.to_string(), Millis(0));
    }
    assert!(!gateway.report(0).truncated);
    let long = "ä".repeat(NAME_MAX);
    let _open: Vec<_> = (0..3 * LIMITS.workers)
        .map(|n| gateway.open(worker(&(n % 1_500).to_string(), &format!("{n}{long}")), 1))
        .collect();
    let report = gateway.report(2);
    let workers: Vec<_> = report.job_types.iter().flat_map(|one| &one.workers).collect();
    assert_eq!((report.job_types.len(), workers.len()), (LIMITS.job_types, LIMITS.workers));
    assert!(report.truncated && workers.iter().any(|worker| worker.name == "w"));
    assert!(workers.iter().all(|worker| worker.name.len() <= NAME_MAX + '…'.len_utf8()));
    assert!(gateway.ledger.series().len() <= SERIES_MAX + 1);
}

#[test]
fn connected_workers_take_the_series_of_those_that_left_longest_ago() {
    let mut gateway = Gateway::new(false);
    let mut connect = |job_type: &str, count: usize, now: i64| {
        let open = |pod: usize| gateway.open(worker(job_type, &pod.to_string()), now);
        let calls: Vec<_> = (0..count).map(open).collect();
        gateway.report(now);
        let series = gateway.ledger.series();
        let of_type = |name| series.keys().flatten().filter(|(of, _)| of.job_type == name).count();
        (calls, ["a", "b", "c", "d"].map(of_type))
    };
    assert_eq!(connect("a", 120, 0).1, [120, 0, 0, 0]);
    assert_eq!(connect("b", 120, 1_000).1, [120, 80, 0, 0], "the first may be between two polls");
    let (_connected, series) = connect("c", 150, 60_000);
    assert_eq!(series, [0, 50, 150, 0]);
    assert_eq!(connect("d", 150, 120_000).1, [0, 0, 150, 50]);
}

#[test]
fn a_failed_result_still_times_out() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1], 0);
    gateway.finish("w", 1, Outcome::ResultFailed, 10);
    assert_eq!(gateway.report(2_000).job_types[0].jobs.timed_out, 1);
}

#[test]
fn the_fleet_learns_of_a_polling_worker_once_in_five_seconds() {
    let mut gateway = Gateway::new(true);
    let poller = worker("t", "w").poller(&["<default>".to_owned()]);
    assert_ne!(poller, worker("t", "w").poller(&["acme".to_owned()]));
    for (now, reminders) in [(0, 1), (4_999, 0), (5_000, 1)] {
        gateway.open(worker("t", "w"), now);
        gateway.report(now);
        assert_eq!(
            gateway.ledger.take_polls_to_forward(),
            vec![(poller, PollSize::Batch); reminders]
        );
    }
}

#[test]
fn the_most_common_error_survives_rare_ones_and_ends_after_a_minute() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1], 0);
    for (number, rare) in ('a'..='z').enumerate() {
        for error in [rare.to_string(), format!("no order 100{number}\n  at {rare}")] {
            gateway.seen.failed(worker("t", "w"), "a", &error, 0, Millis(0));
        }
    }
    let mut report = |now| gateway.report(now).job_types.remove(0).workers.remove(0);
    assert_eq!(report(700).longest_held_ms, 700);
    let jobs = report(59_000).last_minute;
    assert_eq!((jobs.incidents, jobs.timed_out, jobs.job_errors.len()), (52, 1, 4));
    assert_eq!(jobs.job_errors[0], ("no order 1000".to_owned(), 26));
    assert_eq!(report(60_000).last_minute, Default::default());
}

#[test]
fn a_late_return_or_failure_does_not_end_the_next_activation() {
    for outcome in [Outcome::Returned, Outcome::Failed] {
        let mut gateway = Gateway::new(false);
        gateway.activate("w", &[1], 20);
        gateway.finish("w", 1, outcome, 10);
        assert_eq!(gateway.report(30).job_types[0].jobs.in_progress, 1, "{outcome:?}");
        gateway.finish("w", 1, outcome, 20);
        assert_eq!(gateway.report(30).job_types[0].jobs.in_progress, 0, "an immediate one does");
    }
}

#[test]
fn a_failure_ends_its_own_activation_even_if_the_next_has_an_earlier_deadline() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1], 0);
    gateway.finish("w", 1, Outcome::Extended(Millis(5_000)), 5);
    gateway.report(5);
    gateway.finish("w", 1, Outcome::Failed, 10);
    gateway.activate("w", &[1], 20);
    let worker = &gateway.report(30).job_types[0].workers[0];
    assert_eq!((worker.jobs.in_progress, worker.longest_held_ms), (1, 10));
}

#[test]
fn results_apply_in_the_order_of_their_times() {
    let mut gateway = Gateway::new(false);
    gateway.activate("w", &[1], 0);
    gateway.finish("w", 1, Outcome::Completed, 1_500);
    gateway.finish("w", 1, Outcome::Extended(Millis(5_000)), 900);
    assert_eq!(gateway.report(9_000).job_types[0].jobs.timed_out, 0);
}

#[test]
fn lost_results_hide_only_the_timeouts_of_that_time() {
    let mut gateway = Gateway::new(false);
    gateway.seen.lost_results = true;
    for (now, timed_out) in [(0, 0), (5_000, 1)] {
        gateway.activate("w", &[1], now);
        assert_eq!(gateway.report(now + 2_000).job_types[0].jobs.timed_out, timed_out);
    }
}

impl Observer for Mutex<Vec<bool>> {
    fn ended(&self, timed_out: bool) {
        self.lock().push(timed_out);
    }
}

#[test]
fn an_adopted_job_times_out_for_its_observer_unless_its_worker_was_released() {
    for (name, job_type, times_out) in
        [("w", None, false), ("w", Some("t"), false), ("w", Some("u"), true), ("v", None, true)]
    {
        let mut gateway = Gateway::new(false);
        let ends = Arc::new(Mutex::new(Vec::new()));
        let watch = Watch::new(Some(ends.clone()), Default::default());
        let job = NewJob {
            key: Key(1),
            tenant: DEFAULT_TENANT,
            place: None,
            broker_deadline: None,
            failure_state: None,
            traceparent: Some("trace".into()),
            watch,
        };
        gateway.seen.adopted(worker("t", "w"), job, Millis(1_000), Millis(0));
        assert_eq!(gateway.report(0).job_types[0].jobs.in_progress, 1);
        gateway.ledger.release_worker(name, job_type);
        assert_eq!(gateway.ledger.collect(Vec::new(), HOUR)[0].result.outcome, Outcome::TimedOut);
        assert_eq!(*ends.lock(), [times_out], "{name} {job_type:?}");
    }
}

#[test]
fn workers_without_a_series_are_summed() {
    let mut gateway = Gateway::new(false);
    for pod in 0..SERIES_MAX + 2 {
        gateway.activate(&pod.to_string(), &[1], 7);
    }
    gateway.report(9);
    let others = &gateway.ledger.series()[&None];
    assert_eq!((others.jobs.activated, others.last_seen), (2, Millis(7)));

    gateway.activate("late", &[2], 1_000);
    gateway.report(HOUR.0 + 500);
    assert_eq!(gateway.ledger.series().len(), 1, "a worker that has left gets no free series");
    gateway.activate("new", &[3], HOUR.0 + 500);
    gateway.report(HOUR.0 + 500);
    assert_eq!(gateway.ledger.series()[&None].jobs.activated, 3, "a new one does at once");
}

#[test]
fn only_the_latest_poll_of_a_worker_counts() {
    let pollers = Pollers::default();
    let poller = worker("t", "w").poller(&[]);
    for size in [32, 1].map(PollSize::FreeCapacity) {
        pollers.record(poller, size, HOUR);
        assert_eq!(pollers.latest(poller, HOUR), Some((size, HOUR)));
    }
}

#[test]
fn the_latest_hundred_thousand_pollers_are_remembered() {
    let pollers = Pollers::default();
    let poller = |number: i64| serde_json::from_value(number.into()).unwrap();
    for number in 0..=125_000 {
        pollers.record(poller(number), PollSize::Batch, Millis(number));
    }
    assert_eq!(pollers.latest(poller(0), Millis(0)), None);
    assert_eq!(pollers.latest(poller(25_001), Millis(0)), Some((PollSize::Batch, Millis(25_001))));
}

#[test]
fn only_a_poll_that_waits_shows_the_capacity_of_its_worker() {
    let poll = |request_timeout_ms| ActivateJobs {
        frontend: Frontend::Grpc,
        job_type: "t".into(),
        worker: "w".into(),
        timeout_ms: 1_000,
        max_jobs: 8,
        extra_properties: Vec::new(),
        fetch_variables: Vec::new(),
        tenant_ids: Vec::new(),
        request_timeout_ms,
        authorization: Default::default(),
        requirement: None,
    };
    assert_eq!(PollSize::of(&poll(-1)), PollSize::Batch);
    assert_eq!(PollSize::of(&poll(0)), PollSize::FreeCapacity(8));
}
