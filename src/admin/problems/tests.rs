//! Stages every kind of problem, and healthy workloads, in simulated time.

mod advice;
mod evidence;
mod gateways;
mod growth;
mod jobs;
mod sums;
mod teams;

use std::sync::{Arc, LazyLock, mpsc};
use std::time::Duration;

use log::Level;
use serde_json::json;

use super::facts::{Cluster, Facts};
use super::kinds::Kind;
use super::observers;
use super::tracker::{Tracker, listed};
use crate::history::Calls;
use beegate_actors::gateway::{Cause, Failures, LeaderStatus, MemberOutcome};
use beegate_error::GatewayError;
use beegate_fleet::VanishedGateway;
use beegate_model::{
    ActorSnapshot, ActorState, BrokerId, ClusterView, ErrorCode, Frontend, MemberId, MemberState,
    MemberView, Millis, PartitionHealth, Significance,
};
use beegate_request_log::{Blame, Client, Entry, Headers, Operation, RequestLog, Status, iso_time};
use beegate_rest_model::admin::State;
use beegate_rest_model::problems::{Problem, Severity};
use beegate_rest_model::timeouts::ResultRefusal;
use beegate_rest_model::workers::WorkerReport;
use beegate_runtime::clock::Clock;

/// A healthy gateway under load, which a scenario changes at every step.
struct Stage<'a> {
    facts: Facts,
    failures: &'a Failures,
}

type Scenario = fn(&mut Stage<'_>);

const DAY: i64 = 86_400;

/// A successful call.
static CALL: LazyLock<Entry> = LazyLock::new(|| call_of(None));

fn call_of(user_agent: Option<&[u8]>) -> Entry {
    let log = RequestLog::new(&beegate_config::Config::defaults(), Clock::system());
    let (sender, entries) = mpsc::channel();
    log.observe(move |entry| sender.send(entry.clone()).unwrap());
    let operation = Operation { name: "CompleteJob", ..Operation::default() };
    log.begin(
        &Client::new(1, None, None),
        Frontend::Grpc,
        operation,
        Headers { user_agent, ..Headers::default() },
    )
    .end(Status::Grpc(0));
    entries.recv().unwrap()
}

fn healthy(now: Millis) -> Facts {
    let mut view = harness::views::led_by(&[Some(0)]);
    view.brokers[0].version = "8.8.0".into();
    let job_type = json!({
        "job_type": "pay", "physical_tenant": "default", "state": "ok",
        "asked_ms_ago": 0, "finished_ms_ago": 0,
        "backlog": { "capped": false, "stale": false }, "rules": [],
        "workers": [{ "name": "billing", "last_minute": { "finished": 600, "failed": 30 } }],
    });
    let member = |name: &str| MemberOutcome { member_id: name.into(), ..Default::default() };
    Facts {
        now,
        wall: now,
        clusters: vec![Cluster {
            physical_tenant: "default".into(),
            view: view.into(),
            leaders: [].into(),
            incidents: Vec::new(),
        }],
        calls: Calls { total: 200, failed: 3 },
        calls_in_minute: 800,
        job_types: vec![serde_json::from_value(job_type).unwrap()],
        gateways: vec![member("a"), member("b")],
        certificates: vec![("grpc", -80 * DAY..8 * DAY)],
        ..Facts::default()
    }
}

impl Stage<'_> {
    fn view(&mut self) -> &mut ClusterView {
        Arc::make_mut(&mut self.facts.clusters[0].view)
    }

    fn worker(&mut self) -> &mut WorkerReport {
        &mut self.facts.job_types[0].report.workers[0]
    }

    fn incidents(&mut self, count: usize, error: &str, age: Millis) {
        let incident = json!({"processDefinitionId": "order", "elementId": "check",
            "errorType": error, "creationTime": iso_time(self.facts.wall - age)});
        self.facts.clusters[0].incidents = vec![serde_json::from_value(incident).unwrap(); count];
    }

    fn refuse(&self, cause: Cause, subject: &str) {
        self.failures.record(cause, subject, &"the reason", self.facts.now);
    }

    /// Always the same rule applies, and now it has this number.
    fn apply_rule(&mut self, cause: Cause, number: usize) {
        self.refuse(cause, "freeze");
        self.facts.rule_numbers.insert("freeze".into(), number);
    }

    /// The caller `shop` sends an expired token, and then a caller succeeds.
    fn expire(&self, succeeding: &str) {
        self.refuse(Cause::Refused, "shop");
        self.failures.await_renewal("shop");
        self.calls(Status::Grpc(0), |call| {
            (call.note.principal, call.total) = (Some(succeeding.into()), Duration::ZERO);
        });
    }

    fn fail(&mut self, error: GatewayError) {
        let is_counted = (0..10).all(|_| self.failures.record_error(&error, None, self.facts.now));
        self.calls(Status::Grpc(error.grpc_code() as u8), |call| {
            call.note.blame = if is_counted { Blame::Counted } else { Blame::Unknown };
            call.note.fail(&error);
        });
        self.facts.calls.failed = 30;
    }

    fn calls(&self, status: Status, change: impl FnOnce(&mut Entry)) {
        let mut call = CALL.clone();
        (call.status, call.total) = (status, Duration::from_secs(3));
        change(&mut call);
        (0..10).for_each(|_| observers::call(self.failures, &call, || self.facts.now));
    }

    fn log(&self, level: Level, significance: Significance, event: &str) {
        let is_error = level == Level::Error;
        let message = &format!("event={event} cause=disk");
        let warning = beegate_logging::Warning { is_error, significance, event, message };
        observers::warning(self.failures, &warning, self.facts.now);
    }

    fn exhaust(&mut self, message: &str) {
        let attempt =
            GatewayError::Broker { code: ErrorCode::ResourceExhausted, message: message.into() };
        self.fail(GatewayError::AllPartitionsFailed { attempts: vec![attempt] });
    }

    fn freeze_broker(&mut self) {
        let ejected_since = Some(self.facts.now);
        let leader = LeaderStatus { health: "silent", ejected_since, ..Default::default() };
        self.facts.clusters[0].leaders.insert(1, leader);
        self.fail(GatewayError::NoTopology);
    }

    fn suspect_broker(&mut self) {
        *self.view() = harness::views::led_by(&[Some(0), Some(1), Some(2)]);
        let member = |id: u8, state| MemberView {
            id: MemberId::new(id.to_string()),
            address: format!("broker-{id}:26502"),
            state,
            incarnation: 1,
            version: None,
            is_broker: true,
            last_seen: Millis(0),
        };
        self.view().members = vec![member(0, MemberState::Alive), member(2, MemberState::Suspect)];
    }

    fn lose_brokers(&mut self) {
        (self.view().brokers, self.view().partitions) = (vec![], vec![]);
        self.fail(GatewayError::NoTopology);
        self.backlog(State::Stalled, 50);
    }

    /// The oldest job is always the same.
    fn backlog(&mut self, state: State, open: u64) {
        let job_type = &mut self.facts.job_types[0];
        (job_type.state, job_type.backlog.open) = (state, Some(open));
        job_type.backlog.counted_ms_ago = Some(0);
        job_type.backlog.oldest_age_ms = Some(60_000 + self.facts.now.0);
        if state != State::Busy {
            (job_type.report.asked_ms_ago, job_type.report.finished_ms_ago) = (None, None);
        }
    }

    fn actor(&mut self, stalled: bool, last_panic: Option<String>) {
        self.facts.actors.push(ActorSnapshot {
            name: "dispatcher".into(),
            kind: "dispatcher",
            labels: [].into(),
            state: ActorState::Running,
            stalled,
            restarts: Default::default(),
            last_panic,
            messages_in: 0,
            messages_out: 0,
            depth: 0,
            age_ms: 0,
            idle_ms: 0,
            observed: json!({}),
        });
    }
}

struct Gateway {
    tracker: Tracker,
    failures: Failures,
    now: Millis,
}

impl Gateway {
    fn new() -> Self {
        Self { tracker: Tracker::new(Millis(0)), failures: Failures::default(), now: Millis(0) }
    }

    /// The problems after a scenario has lasted this long.
    fn after(&mut self, seconds: i64, scenario: Scenario) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut facts = Facts::default();
        for _ in 0..seconds / 5 {
            self.now = self.now + Millis(5_000);
            let mut stage = Stage { facts: healthy(self.now), failures: &self.failures };
            scenario(&mut stage);
            let failures = self.failures.recent(self.now);
            let renewed = self.failures.renewed(self.now);
            facts = Facts { failures, renewed, ..stage.facts };
            problems = self.tracker.update(&facts);
        }
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(listed(&problems, &facts.job_types))
    }
}

fn kinds(problems: &[Problem]) -> Vec<&str> {
    problems.iter().map(|problem| problem.kind.as_str()).collect()
}

/// Each kind, a part of its text, and how to cause it.
const INCIDENTS: &[(&str, &str, Scenario)] = &[
    ("no_broker", "every command fails", |stage| stage.lose_brokers()),
    ("two_clusters", "id: 0.", |stage| stage.facts.rival_brokers = vec!["0".into()]),
    ("broker_unresponsive", "broker-0:26501 is silent", |stage| stage.freeze_broker()),
    ("no_leader", "partition 2, 3", |stage| stage.view().partitions_count = 3),
    ("brokers_missing", "Missing: broker 1, broker 2.", |stage| stage.view().cluster_size = 3),
    ("brokers_missing", "Broker 2 is missing", |stage| stage.suspect_broker()),
    ("partition_unhealthy", "partition 1", |stage| {
        stage.view().brokers[0].replicas[0].health = PartitionHealth::Dead;
    }),
    ("recovery_mode", "stopped partition 1", |stage| {
        stage.view().partitions[0].leader = None;
        let replica = &mut stage.view().brokers[0].replicas[0];
        replica.transition = Some(beegate_model::ReplicaTransition::Recovering);
        replica.health = PartitionHealth::Unhealthy;
        stage.fail(GatewayError::NoTopology);
    }),
    ("newer_cluster", "9.0.0", |stage| stage.view().brokers[0].version = "9.0.0".into()),
    ("embedded_broker_failing", "full", |stage| stage.facts.broker_error = Some("full".into())),
    ("clock_stopped", "noon", |stage| stage.facts.stopped_clock = Some("noon".into())),
    ("disk_full", "out of disk", |stage| stage.exhaust("out of disk space")),
    ("backpressure", "write limit. At least", |stage| stage.exhaust("write limit")),
    ("backpressure", "exhausted. At least", |stage| stage.exhaust("The limit is exhausted.")),
    ("claims_refused", "not allowed", |stage| {
        let now = stage.facts.now;
        (0..3).for_each(|_| stage.failures.record(Cause::ClaimRefused, "", &"not allowed", now));
    }),
    ("outcome_unknown", "so far, with retries. Example", |stage| {
        stage.refuse(Cause::OutcomeUnknown, "")
    }),
    ("no_authentication_mode", "runs 8.8.0", |stage| {
        stage.facts.is_open_only_to_old_brokers = true;
        stage.view().brokers[0].version = "8.8.0".into();
    }),
    ("rest_api_down", "the reason", |stage| {
        stage.refuse(Cause::RestApi, "");
        stage.facts.calls.failed = 200;
        stage.backlog(State::NoWorker, 5);
    }),
    ("identity_provider_down", "503", |stage| stage.facts.provider_error = Some("503".into())),
    ("caller_refused", "shop is refused", |stage| stage.refuse(Cause::Refused, "shop")),
    ("caller_refused", "shop is refused", |stage| stage.expire("another")),
    ("caller_refused", "% of all calls", |stage| {
        (0..50).for_each(|_| stage.expire("shop"));
    }),
    ("access_refused", "rule 2 refuses", |stage| stage.apply_rule(Cause::AccessRefused, 2)),
    ("access_reported", "rule 2 would", |stage| stage.apply_rule(Cause::AccessReported, 2)),
    ("access_rules_differ", "No rules: g0.", |stage| stage.have_rules(&[0, 7])),
    ("http1_on_grpc_port", "HTTP/1.1", |stage| stage.refuse(Cause::Http1, "")),
    ("proxy_header_refused", "PROXY", |stage| stage.refuse(Cause::ProxyHeader, "")),
    ("tls_handshakes_failing", "the reason", |stage| stage.refuse(Cause::Handshake, "")),
    ("gateway_limit", "limits.in_flight", |stage| {
        stage.fail(GatewayError::Overloaded {
            limit: beegate_error::Limit::InFlight,
            detail: String::new(),
        });
    }),
    ("quota_exceeded", "shop", |stage| {
        let detail = "client 'shop'".into();
        let retry_after = Default::default();
        stage.fail(GatewayError::QuotaExceeded {
            quota: "quotas.client.rate",
            detail,
            retry_after,
        });
    }),
    ("calls_failing", "CompleteJob: INTERNAL. Example: Unexpected", |stage| {
        stage.fail(GatewayError::Internal("broken".into()))
    }),
    ("requests_too_large", "413", |stage| stage.calls(Status::Http(413), |_| {})),
    ("calls_rejected", "NOT_FOUND", |stage| {
        stage.calls(Status::Grpc(5), |_| {});
        stage.facts.calls_in_minute = 150;
    }),
    ("calls_abandoned", "after 3000 ms", |stage| stage.calls(Status::Cancelled, |_| {})),
    ("calls_slow", "broker 2", |stage| {
        stage.calls(Status::Grpc(0), |call| {
            call.note.dispatch.broker = Some(BrokerId(2));
            call.note.dispatch.broker_time = Some(call.total);
        });
    }),
    ("restart_needed", "grpc.port", |stage| stage.facts.waiting_keys = vec!["grpc.port".into()]),
    ("address_unreachable", "a:1", |stage| stage.facts.unprobed_address = Some("a:1".into())),
    ("job_rules_awaited", "job rules", |stage| stage.facts.awaits_job_rules = true),
    ("job_rules_not_saved", "full", |stage| stage.facts.save_error = Some("disk full".into())),
    ("cpu_starved", "CPU", |stage| stage.refuse(Cause::Starved, "")),
    ("errors_logged", "cause=disk", |stage| stage.log(Level::Error, Significance::ByLevel, "new")),
    ("errors_logged", "taken_twice", |stage| {
        stage.log(Level::Warn, Significance::Fault, "fleet_name_taken_twice")
    }),
    ("jobs_failing", "'billing'", |stage| stage.worker().last_minute.incidents = 300),
    ("breaker_open", "tenant acme", |stage| stage.open_breaker()),
    // A breaker hides neither the incidents that it cannot prevent, nor a backlog while it is closed.
    ("jobs_failing", "300 incidents", |stage| {
        stage.open_breaker();
        stage.worker().last_minute.incidents = 300;
    }),
    ("jobs_stalled", "Waiting jobs: 50", |stage| stage.rule(State::Stalled, "breaker", None)),
    ("incidents_raised", "check: CONDITION", |stage| {
        stage.incidents(3, "CONDITION_ERROR", Millis(0))
    }),
    ("jobs_timing_out", "'billing' let 90", |stage| stage.worker().last_minute.timed_out = 90),
    ("jobs_timing_out", "Job 7 of instance 5 has timed out 3 times", |stage| stage.hang()),
    ("jobs_retrying", "up to 90 s: 2 at charge in order", |stage| stage.retry(90_000)),
    ("rule_unused", "similar type 'pay'", |stage| stage.misspell_rule()),
    ("slots_held", "'billing' holds 2", |stage| stage.hold_slots(State::Stalled)),
    ("slots_held", "last for over an hour", |stage| {
        stage.hold_slots(State::Ok);
        stage.facts.job_types[0].backlog.open = Some(0);
        stage.facts.job_types[0].report.long_locks = [("a".into(), 1), ("b".into(), 1)].into();
    }),
    ("jobs_timing_out", "refused the result of job 7 as too large", |stage| {
        stage.hang();
        stage.facts.job_types[0].report.timed_out[0].refusal = Some(ResultRefusal::TooLarge);
    }),
    (
        "jobs_timing_out",
        "finished 600. The broker refused the result of job 7 as invalid",
        |stage| {
            stage.hang();
            stage.worker().last_minute.timed_out = 90;
            let job = &mut stage.facts.job_types[0].report.timed_out[0];
            job.timeouts = 1;
            job.refusal = Some(ResultRefusal::Invalid);
        },
    ),
    ("no_worker", "Open jobs: 5", |stage| stage.backlog(State::NoWorker, 5)),
    ("no_worker", "ask for the similar type 'Pay'", |stage| {
        stage.backlog(State::NoWorker, 5);
        stage.facts.job_types.extend(healthy(stage.facts.now).job_types);
        stage.facts.job_types[1].report.name.job_type = "Pay".into();
    }),
    ("jobs_stalled", "Waiting jobs: 5", |stage| stage.backlog(State::Stalled, 5)),
    ("jobs_stalled", "UPDATE_PROCESS_INSTANCE, shop would", |stage| {
        let client = json!({"mode": "polling", "protocol": "rest", "caller": "shop", "tenants": [],
            "gateway": "a", "open_calls": 1, "last_seen_ms_ago": 0});
        stage.worker().clients.push(serde_json::from_value(client).unwrap());
        stage.backlog(State::Stalled, 5);
    }),
    ("backlog_overtaken", "500 jobs wait", |stage| stage.backlog(State::Busy, 500)),
    ("paused", "maintenance", |stage| stage.rule(State::Paused, "pause", None)),
    ("pause_bypassed", "have run at 'old'.", |stage| stage.bypass_pause()),
    ("backlog_not_counted", "401", |stage| stage.facts.backlog_error = Some("401".into())),
    ("gateway_unreachable", "gateway b", |stage| {
        stage.facts.gateways[1].error = Some("no response".into());
    }),
    ("gateway_vanished", "Gateway c", |stage| {
        let gateway =
            VanishedGateway { member_id: "c".into(), grpc: "c:1".into(), since: Millis(0) };
        Arc::make_mut(&mut stage.facts.fleet).vanished.push(gateway);
    }),
    ("clock_skew", "-30 s", |stage| stage.facts.gateways[1].clock_offset = Millis(-30_000)),
    ("versions_differ", "a runs 1.0, b runs 1.1", |stage| stage.upgrade()),
    ("certificate_expiring", "expires soon", |stage| stage.facts.wall = Millis(2 * 24 * 3_600_000)),
    ("configuration_refused", "line 3", |stage| stage.facts.reload_error = Some("line 3".into())),
    ("actor_stuck", "dispatcher", |stage| stage.actor(true, None)),
    ("actor_restarted", "overflow", |stage| stage.actor(false, Some("overflow".into()))),
];

#[test]
fn each_incident_is_one_problem_within_a_minute_and_clears() {
    for (kind, text, scenario) in INCIDENTS {
        for uptime in [0, 600] {
            let mut gateway = Gateway::new();
            assert!(gateway.after(uptime, |_| {}).is_empty());
            // A change of the rules gets a whole minute to reach the next gateway.
            let seconds = if *kind == "access_rules_differ" { 65 } else { 50 };
            let problems = gateway.after(seconds, *scenario);
            assert_eq!(kinds(&problems), [*kind]);
            let Problem { summary, evidence, since, .. } = &problems[0];
            assert!(summary.contains(text) || evidence.contains(text), "{problems:?}");
            let later = gateway.after(300, *scenario).remove(0);
            let known = Kind::ALL.iter().map(|kind| kind.definition()).find(|it| it.name == *kind);
            assert_eq!((&later.since, later.severity), (since, known.unwrap().severity), "{kind}");
            let seconds = if *kind == "outcome_unknown" { 905 } else { 75 };
            assert!(gateway.after(seconds, |_| {}).is_empty(), "{kind}");
        }
    }
}

#[test]
fn every_kind_is_staged_and_documented() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/problems.md");
    let manual = std::fs::read_to_string(path).unwrap();
    for kind in Kind::ALL.iter().map(|kind| kind.definition()) {
        let row = format!("| `{}` | {} |", kind.name, kind.severity.name());
        assert!(manual.contains(&row), "{row}");
        assert!(INCIDENTS.iter().any(|(name, ..)| *name == kind.name), "{row}");
    }
}

#[test]
fn healthy_workloads_and_restarts_are_no_problem() {
    let workloads: [(&str, i64, Scenario); 15] = [
        ("a run of verify", 300, |stage| {
            let call = call_of(Some(b"beegate-verify tonic"));
            stage.calls(Status::Grpc(5), |other| other.client = call.client);
        }),
        ("single incidents", 60, |stage| stage.incidents(2, "CONDITION_ERROR", Millis(0))),
        ("old incidents", 60, |stage| stage.incidents(9, "CONDITION_ERROR", Millis(61_000))),
        ("an election", 10, |stage| stage.view().partitions[0].leader = None),
        ("a short outage", 20, |stage| stage.fail(GatewayError::NoTopology)),
        ("duplicate messages", 300, |stage| stage.calls(Status::Grpc(6), |_| {})),
        ("renewed streams", 300, |stage| {
            stage.calls(Status::Grpc(14), |call| call.note.operation.name = "StreamActivatedJobs");
        }),
        ("an expired token", 20, |stage| stage.refuse(Cause::Refused, "shop")),
        ("two retries for each job", 300, |stage| stage.worker().last_minute.failed = 1_200),
        ("a limit in use", 300, |stage| stage.hold_slots(State::Busy)),
        ("a backlog that drains", 300, |stage| {
            stage.backlog(State::Busy, 50_000 - stage.facts.now.0.unsigned_abs() / 100);
        }),
        ("a queue in order", 300, |stage| {
            stage.backlog(State::Busy, 500);
            stage.facts.job_types[0].backlog.oldest_age_ms = Some(50_000);
        }),
        ("one long job", 300, |stage| {
            stage.backlog(State::Busy, 30);
            stage.worker().longest_held_ms = 59_000 + stage.facts.now.0;
        }),
        ("a pause with an end", 300, |stage| {
            stage.rule(State::Paused, "pause", None);
            stage.facts.job_types[0].rules[0].expires_at = Some("later".into());
        }),
        ("a little backpressure", 300, |stage| {
            stage.exhaust("write limit");
            stage.facts.calls.total = 15_000;
        }),
    ];
    for (name, seconds, scenario) in workloads {
        let mut gateway = Gateway::new();
        gateway.after(600, |_| {});
        assert!((0..seconds / 5).all(|_| gateway.after(5, scenario).is_empty()), "{name}");
    }
}

#[test]
fn a_cause_replaces_its_symptom_without_a_gap_and_workers_get_time_to_return() {
    let mut gateway = Gateway::new();
    gateway.after(20, |stage| stage.freeze_broker());
    assert_eq!(kinds(&gateway.after(5, |stage| stage.lose_brokers())), ["broker_unresponsive"]);
    assert_eq!(kinds(&gateway.after(5, |stage| stage.lose_brokers())), ["no_broker"]);
    assert!(gateway.after(25, |stage| stage.backlog(State::NoWorker, 5)).is_empty());
    assert!((0..20).all(|_| gateway.after(5, |_| {}).is_empty()));
}

#[test]
fn without_harm_there_is_only_a_notice() {
    let situations: [(&str, i64, Scenario); 17] = [
        ("caller_refused", 900, |stage| stage.expire("shop")),
        ("calls_rejected", 905, |stage| {
            stage.calls(Status::Http(401), |_| {});
            stage.facts.calls_in_minute = 240;
        }),
        ("calls_rejected", 900, |stage| {
            stage.calls(Status::Grpc(12), |_| {});
            stage.facts.calls_in_minute = 120;
        }),
        ("backpressure", 900, |stage| {
            stage.exhaust("write limit");
            stage.facts.calls_in_minute = 3_000;
        }),
        ("backlog_overtaken", 900, |stage| stage.backlog(State::Busy, 500)),
        ("brokers_missing", 10, |stage| stage.suspect_broker()),
        ("brokers_missing", 240, |stage| stage.view().cluster_size = 2),
        ("gateway_unreachable", 5, |stage| stage.facts.gateways[1].error = Some("left".into())),
        ("jobs_failing", 900, |stage| stage.worker().last_minute.failed = 6_000),
        ("no_worker", 120, |stage| stage.backlog(State::NoWorker, 5)),
        ("no_worker", 3_600, |stage| {
            stage.backlog(State::NoWorker, 5);
            stage.facts.may_wait = vec!["pay".into()];
        }),
        ("no_worker", 900, |stage| {
            stage.backlog(State::NoWorker, 5);
            stage.facts.job_types[0].backlog.oldest_age_ms = Some(2_000);
        }),
        ("jobs_stalled", 900, |stage| {
            stage.backlog(State::Stalled, 12);
            stage.facts.job_types[0].report.jobs.in_progress = 4;
        }),
        ("calls_rejected", 900, |stage| {
            stage.calls(Status::Http(503), |call| call.note.blame = Blame::Caller)
        }),
        ("calls_abandoned", 900, |stage| {
            stage.calls(Status::Http(504), |call| call.note.waits = true)
        }),
        ("certificate_expiring", 900, |stage| stage.facts.certificates[0].1 = 0..DAY),
        ("errors_logged", 900, |stage| {
            stage.log(Level::Warn, Significance::ByLevel, "unknown_field")
        }),
    ];
    for (kind, seconds, scenario) in situations {
        let problems = Gateway::new().after(seconds, scenario);
        assert_eq!(kinds(&problems), [kind]);
        assert_eq!(problems[0].severity, Severity::Notice, "{kind}");
    }
}

#[test]
fn a_cause_that_comes_and_goes_is_one_problem_while_calls_fail() {
    let flapping: Scenario = |stage| match stage.facts.now.0 % 10_000 {
        0 => stage.freeze_broker(),
        _ => stage.fail(GatewayError::NoTopology),
    };
    let mut gateway = Gateway::new();
    gateway.after(15, flapping);
    assert!((0..30).all(|_| kinds(&gateway.after(5, flapping)) == ["broker_unresponsive"]));
}

#[test]
fn a_small_share_of_failures_is_a_warning_that_no_notice_hides() {
    let problems = Gateway::new().after(60, |stage| {
        stage.calls(Status::Http(500), |_| {});
        (0..100).for_each(|_| stage.refuse(Cause::Quota, "quotas.client.rate"));
        stage.facts.calls.total = 15_000;
    });
    assert_eq!(kinds(&problems), ["quota_exceeded", "calls_failing"]);
    assert_eq!(problems[1].severity, Severity::Warning);
}

#[test]
fn a_flood_of_names_is_bounded() {
    let problems = Gateway::new().after(15, |stage| {
        (0..1_000).for_each(|n| stage.refuse(Cause::Revoked, &format!("{n}{}", "é".repeat(500))));
    });
    assert!(problems.len() == 20 && problems.iter().all(|problem| problem.summary.len() < 300));
    assert!(problems[19].evidence.ends_with("80 more of this kind are not listed."));
}

#[test]
fn the_rejections_of_all_methods_add_up() {
    let problems = Gateway::new().after(60, |stage| {
        for method in ["CompleteJob", "FailJob", "PublishMessage"] {
            stage.calls(Status::Grpc(16), |call| call.note.operation.name = method);
        }
        stage.facts.calls_in_minute = 400;
    });
    assert_eq!(Vec::from_iter(problems.iter().map(|it| it.severity)), [Severity::Warning; 3]);
}

#[test]
fn a_cluster_may_lack_the_searches_of_the_embedded_broker() {
    let problems = Gateway::new().after(60, |stage| {
        for path in ["/v2/published-messages/search", "/v2/jobs/search"] {
            stage.calls(Status::Http(404), |call| call.note.operation.name = path);
        }
        stage.facts.calls_in_minute = 150;
    });
    assert_eq!(kinds(&problems), ["calls_rejected"]);
    assert!(problems[0].summary.contains("/v2/jobs/search"), "{}", problems[0].summary);
}
