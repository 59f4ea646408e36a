//! Stages every kind of problem, and healthy workloads, in simulated time.

use std::sync::Arc;

use serde_json::json;

use super::facts::{Cluster, Facts};
use super::kinds::Kind;
use super::tracker::Tracker;
use crate::admin::history::Calls;
use beegate_actors::gateway::{Cause, Failures, LeaderStatus, MemberOutcome};
use beegate_error::GatewayError;
use beegate_fleet::{Announcement, FleetMember};
use beegate_model::{
    ActorSnapshot, ActorState, BrokerId, BrokerView, ClusterView, ErrorCode, MemberId, Millis,
    PartitionHealth, PartitionId, PartitionRole, PartitionView, ReplicaView,
};
use beegate_rest_model::admin::State;
use beegate_rest_model::problems::Problem;
use beegate_rest_model::workers::WorkerReport;

/// A healthy gateway under load, which a scenario changes at every step.
struct Stage<'a> {
    facts: Facts,
    failures: &'a Failures,
}

type Scenario = fn(&mut Stage<'_>);

fn healthy(now: Millis) -> Facts {
    let (id, partition) = (BrokerId(0), PartitionId(1));
    let view = ClusterView {
        cluster_size: 1,
        partitions_count: 1,
        partitions: vec![PartitionView {
            id: partition,
            leader: Some(id),
            term: 1,
            followers: vec![],
            inactive: vec![],
            leader_source: "gossip",
            leader_seen: now,
        }],
        brokers: vec![BrokerView {
            id,
            command_address: "zeebe-0:26501".into(),
            internal_address: "zeebe-0:26502".into(),
            version: "8.8.0".into(),
            replicas: vec![ReplicaView {
                partition,
                role: PartitionRole::Leader,
                health: PartitionHealth::Healthy,
            }],
        }],
        ..ClusterView::default()
    };
    let job_type = json!({
        "job_type": "pay", "physical_tenant": "default", "state": "ok",
        "asked_ms_ago": 0, "finished_ms_ago": 0,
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
        }],
        calls: Calls { total: 200, failed: 3 },
        job_types: vec![serde_json::from_value(job_type).unwrap()],
        gateways: vec![member("a"), member("b")],
        certificates: vec![("grpc", Millis(8 * 24 * 3_600_000))],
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

    fn refuse(&self, cause: Cause, subject: &str) {
        self.failures.record(cause, subject, &"the reason", self.facts.now);
    }

    fn fail(&mut self, error: GatewayError) {
        (0..10).for_each(|_| self.failures.record_error(&error, None, self.facts.now));
        self.facts.calls.failed = 30;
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

    fn rule(&mut self, state: State, kind: &str, concurrent: Option<u32>) {
        let rule = json!({
            "job_type": "pay", "physical_tenant": "default", "source": "admin",
            "kind": kind, "concurrent": concurrent, "reason": "maintenance",
        });
        self.facts.job_types[0].rules.push(serde_json::from_value(rule).unwrap());
        self.backlog(state, 50);
    }

    fn hold_slots(&mut self, state: State) {
        self.rule(state, "concurrency", Some(2));
        (self.worker().jobs.in_progress, self.worker().longest_held_ms) = (2, 60_000);
        self.facts.job_types[0].report.jobs.in_progress = 2;
    }

    fn upgrade(&mut self) {
        let member = |(name, version): (&str, &str)| FleetMember {
            announcement: Announcement {
                member_id: name.into(),
                version: version.into(),
                ..Default::default()
            },
            gossip_id: MemberId(name.into()),
            own: false,
            suspect: false,
            authenticated: true,
            updated_at: Millis(0),
        };
        Arc::make_mut(&mut self.facts.fleet).members =
            [("a", "1.0"), ("b", "1.1")].map(member).into();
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
        for _ in 0..seconds / 5 {
            self.now = self.now + Millis(5_000);
            let mut stage = Stage { facts: healthy(self.now), failures: &self.failures };
            scenario(&mut stage);
            problems = self
                .tracker
                .update(&Facts { failures: self.failures.recent(self.now), ..stage.facts });
        }
        problems
    }
}

fn kinds(problems: &[Problem]) -> Vec<&str> {
    problems.iter().map(|problem| problem.kind.as_str()).collect()
}

/// Each kind, a part of its text, and how to cause it.
const INCIDENTS: &[(&str, &str, Scenario)] = &[
    ("no_broker", "every command fails", |stage| stage.lose_brokers()),
    ("broker_unresponsive", "zeebe-0:26501 is silent", |stage| stage.freeze_broker()),
    ("no_leader", "partition 2, 3", |stage| stage.view().partitions_count = 3),
    ("brokers_missing", "1 of 3", |stage| stage.view().cluster_size = 3),
    ("partition_unhealthy", "partition 1", |stage| {
        stage.view().brokers[0].replicas[0].health = PartitionHealth::Dead;
    }),
    ("newer_cluster", "9.0.0", |stage| stage.view().brokers[0].version = "9.0.0".into()),
    ("embedded_broker_failing", "full", |stage| stage.facts.broker_error = Some("full".into())),
    ("disk_full", "out of disk", |stage| stage.exhaust("out of disk space")),
    ("backpressure", "write limit", |stage| stage.exhaust("write limit")),
    ("rest_api_down", "the reason", |stage| {
        stage.refuse(Cause::RestApi, "");
        stage.facts.calls.failed = 200;
        stage.backlog(State::NoWorker, 5);
    }),
    ("identity_provider_down", "503", |stage| stage.facts.provider_error = Some("503".into())),
    ("caller_refused", "shop is refused", |stage| stage.refuse(Cause::Refused, "shop")),
    ("http1_on_grpc_port", "HTTP/1.1", |stage| stage.refuse(Cause::Http1, "")),
    ("tls_handshakes_failing", "the reason", |stage| stage.refuse(Cause::Handshake, "")),
    ("gateway_limit", "limits.in_flight", |stage| {
        stage.fail(GatewayError::Overloaded { limit: "limits.in_flight", detail: String::new() });
    }),
    ("quota_exceeded", "shop", |stage| {
        let (detail, retry_after) = ("client 'shop'".into(), Default::default());
        stage.fail(GatewayError::QuotaExceeded {
            quota: "quotas.client.rate",
            detail,
            retry_after,
        });
    }),
    ("calls_failing", "broken", |stage| stage.fail(GatewayError::Internal("broken".into()))),
    ("jobs_failing", "'billing'", |stage| stage.worker().last_minute.incidents = 300),
    ("jobs_timing_out", "'billing' let 90", |stage| stage.worker().last_minute.timed_out = 90),
    ("slots_held", "'billing' holds 2", |stage| stage.hold_slots(State::Stalled)),
    ("no_worker", "Open jobs: 5", |stage| stage.backlog(State::NoWorker, 5)),
    ("jobs_stalled", "Waiting jobs: 5", |stage| stage.backlog(State::Stalled, 5)),
    ("backlog_overtaken", "500 jobs wait", |stage| stage.backlog(State::Busy, 500)),
    ("paused", "maintenance", |stage| stage.rule(State::Paused, "pause", None)),
    ("backlog_not_counted", "401", |stage| stage.facts.backlog_error = Some("401".into())),
    ("gateway_unreachable", "gateway b", |stage| {
        stage.facts.gateways[1].error = Some("no response".into());
        stage.backlog(State::NoWorker, 5);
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
            let problems = gateway.after(50, *scenario);
            assert_eq!(kinds(&problems), [*kind]);
            let Problem { summary, evidence, since, .. } = &problems[0];
            assert!(summary.contains(text) || evidence.contains(text), "{problems:?}");
            assert_eq!(gateway.after(120, *scenario)[0].since, *since, "{kind}");
            assert!(gateway.after(60, |_| {}).is_empty(), "{kind}");
        }
    }
}

#[test]
fn every_kind_is_staged_and_documented() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guides/troubleshoot.md");
    let manual = std::fs::read_to_string(path).unwrap();
    for kind in Kind::ALL.iter().map(|kind| kind.definition()) {
        let row = format!("| `{}` | {} |", kind.name, kind.severity.name());
        assert!(manual.contains(&row), "{row}");
        assert!(INCIDENTS.iter().any(|(name, ..)| *name == kind.name), "{row}");
    }
}

#[test]
fn healthy_workloads_and_restarts_are_no_problem() {
    let workloads: [(&str, i64, Scenario); 11] = [
        ("an election", 10, |stage| stage.view().partitions[0].leader = None),
        ("a broker's restart", 40, |stage| stage.view().cluster_size = 2),
        ("a gateway's restart", 20, |stage| stage.facts.gateways[1].error = Some("left".into())),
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
    assert!(gateway.after(15, |stage| stage.backlog(State::NoWorker, 5)).is_empty());
}

#[test]
fn a_flood_of_names_is_bounded() {
    let problems = Gateway::new().after(15, |stage| {
        (0..1_000).for_each(|n| stage.refuse(Cause::Revoked, &format!("{n}{}", "é".repeat(500))));
    });
    assert!(problems.len() == 20 && problems.iter().all(|problem| problem.summary.len() < 300));
    assert!(problems[19].evidence.ends_with("80 more of this kind are not listed."));
}
