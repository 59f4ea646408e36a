//! Scenarios and limits of the rules about job types.

use super::*;
use crate::backlog::Bypass;
use beegate_rest_model::admin::JobType;

impl Stage<'_> {
    pub(super) fn rule(&mut self, state: State, kind: &str, concurrent: Option<u32>) {
        let rule = json!({
            "job_type": "pay", "physical_tenant": "default", "source": "admin",
            "kind": kind, "concurrent": concurrent, "reason": "maintenance",
        });
        self.facts.job_types[0].rules.push(serde_json::from_value(rule).unwrap());
        self.backlog(state, 50);
    }

    pub(super) fn open_breaker(&mut self) {
        self.rule(State::Held, "breaker", None);
        self.facts.job_types[0].report.breaker_open_ms.insert("acme".into(), 5_000);
        self.worker().last_minute.failed = 30_000;
    }

    pub(super) fn hold_slots(&mut self, state: State) {
        self.rule(state, "concurrency", Some(2));
        (self.worker().jobs.in_progress, self.worker().longest_held_ms) = (2, 60_000);
        self.facts.job_types[0].report.jobs.in_progress = 2;
    }

    pub(super) fn retry(&mut self, longest_ms: i64) {
        let task = json!({"process_id": "order", "element_id": "charge", "jobs": 2,
            "longest_ms": longest_ms, "job_error": "refused"});
        self.facts.job_types[0].report.retrying.push(serde_json::from_value(task).unwrap());
    }

    pub(super) fn misspell_rule(&mut self) {
        self.rule(State::Busy, "breaker", None);
        let mut misspelt = JobType::default();
        misspelt.report.name.job_type = "pay,".into();
        misspelt.rules = self.facts.job_types.remove(0).rules;
        self.facts.job_types = healthy(self.facts.now).job_types;
        self.facts.job_types.push(misspelt);
    }

    pub(super) fn bypass_pause(&mut self) {
        self.facts.bypasses = vec![Bypass {
            job_type: self.facts.job_types[0].report.name.clone(),
            tenant: "acme".into(),
            worker: "old".into(),
            created_at: Millis(0),
        }];
    }

    /// One job with a timeout of five minutes has timed out three times.
    pub(super) fn hang(&mut self) {
        let job = json!({"job_key": "7", "process_instance_key": "5", "tenant": "acme", "timeouts": 3,
            "workers": ["a", "b"], "last_ms_ago": 200_000, "timeout_ms": 300_000});
        self.facts.job_types[0].report.timed_out = vec![serde_json::from_value(job).unwrap()];
    }
}

#[test]
fn brief_retries_past_timeouts_and_a_rare_type_are_no_problem() {
    let scenarios: [Scenario; 5] = [
        |stage| stage.retry(4_000),
        |stage| {
            stage.hang();
            stage.facts.job_types[0].report.timed_out[0].last_ms_ago = 400_000;
        },
        |stage| {
            stage.hang();
            stage.facts.job_types[0].report.timed_out[0].timeouts = 1;
        },
        |stage| {
            stage.hang();
            stage.facts.may_wait = vec!["pay".into()];
        },
        |stage| {
            stage.misspell_rule();
            stage.facts.may_wait = vec!["pay,".into()];
        },
    ];
    for scenario in scenarios {
        let problems = Gateway::new().after(60, scenario);
        assert!(problems.is_empty(), "{problems:?}");
    }
}

impl Stage<'_> {
    /// The worker asks for the tenant `acme`, and causes incidents under a rule for this tenant.
    fn fail_despite_rule(&mut self, tenant: Option<&str>, grace_ms: Option<i64>) {
        self.rule(State::Failing, "breaker", None);
        let rule = self.facts.job_types[0].rules.last_mut().unwrap();
        (rule.tenant, rule.grace_ms) = (tenant.map(str::to_owned), grace_ms);
        let client = json!({"mode": "polling", "protocol": "grpc", "tenants": ["acme"],
            "gateway": "a", "open_calls": 1, "last_seen_ms_ago": 0});
        self.worker().clients = vec![serde_json::from_value(client).unwrap()];
        self.worker().last_minute.incidents = 300;
    }
}

#[test]
fn failing_jobs_get_the_advice_to_protect_them_only_if_no_rule_covers_them() {
    let scenarios: [(&str, Scenario); 8] = [
        ("job-types protect", |stage| stage.fail_despite_rule(Some("other"), Some(60_000))),
        ("job-types protect", |stage| {
            stage.fail_despite_rule(Some("acme"), Some(60_000));
            stage.worker().clients[0].client.tenants.push("unprotected".into());
        }),
        ("already protected. If", |stage| stage.fail_despite_rule(None, Some(60_000))),
        ("with no retries left", |stage| stage.fail_despite_rule(Some("acme"), Some(60_000))),
        ("give the task more retries", |stage| stage.fail_despite_rule(None, Some(60_000))),
        ("has no grace period", |stage| stage.fail_despite_rule(None, None)),
        ("has no grace period", |stage| {
            stage.fail_despite_rule(Some("acme"), None);
            stage.fail_despite_rule(None, Some(60_000));
        }),
        ("already protected. Fix", |stage| {
            stage.fail_despite_rule(None, Some(60_000));
            (stage.worker().last_minute.incidents, stage.worker().last_minute.failed) = (0, 6_000);
        }),
    ];
    for (expected, scenario) in scenarios {
        let problems = Gateway::new().after(15, scenario);
        assert_eq!(kinds(&problems), ["jobs_failing"]);
        let step = &problems[0].next_step;
        assert!(step.contains(expected), "{expected}: {step}");
        assert_eq!(step.contains("job-types protect"), expected == "job-types protect", "{step}");
    }
}

#[test]
fn an_open_breaker_shows_the_error_of_its_jobs() {
    let problems = Gateway::new().after(60, |stage| {
        stage.open_breaker();
        stage.worker().last_minute.job_errors = vec![("SMTP is down".into(), 30_000)];
    });
    assert_eq!(kinds(&problems), ["breaker_open"]);
    assert_eq!(problems[0].job_error.as_deref(), Some("SMTP is down"));
}

#[test]
fn old_jobs_are_no_problem_right_after_their_worker_has_left() {
    let problems = Gateway::new().after(30, |stage| {
        let left = Millis(20_000);
        if stage.facts.now > left {
            stage.backlog(State::NoWorker, 5);
            stage.facts.job_types[0].report.asked_ms_ago = Some((stage.facts.now - left).0);
        }
    });
    assert!(problems.is_empty(), "{problems:?}");
}

#[test]
fn a_hanging_job_is_named_beside_the_other_problem_of_its_type() {
    /// Its last attempt was long ago, and took the worker's last slot.
    fn fill_worker(stage: &mut Stage<'_>, state: State, finished_ms_ago: i64) {
        stage.hang();
        stage.backlog(state, 50);
        let report = &mut stage.facts.job_types[0].report;
        report.timed_out[0].last_ms_ago = 900_000;
        report.asked_ms_ago = Some(1_200_000);
        report.finished_ms_ago = Some(finished_ms_ago);
    }
    let scenarios: [(Scenario, &[&str]); 5] = [
        (|it| fill_worker(it, State::NoWorker, 1_200_000), &["jobs_timing_out", "no_worker"]),
        (|it| fill_worker(it, State::Stalled, 1_200_000), &["jobs_stalled", "jobs_timing_out"]),
        // The workers went on without this job, so it has probably been canceled.
        (|it| fill_worker(it, State::NoWorker, 600_000), &["no_worker"]),
        (
            |it| {
                it.hang();
                it.fail_despite_rule(None, None);
            },
            &["jobs_failing", "jobs_timing_out"],
        ),
        (
            |it| {
                it.hang();
                it.open_breaker();
            },
            &["breaker_open", "jobs_timing_out"],
        ),
    ];
    let beside_standstill = Gateway::new().after(60, scenarios[0].0);
    let named = beside_standstill.iter().find(|it| it.kind == "jobs_timing_out");
    assert_eq!(named.map(|it| it.severity), Some(Severity::Notice));
    for (scenario, expected) in scenarios {
        let mut problems = Gateway::new().after(60, scenario);
        problems.sort_by(|a, b| a.kind.cmp(&b.kind));
        assert_eq!(Vec::from_iter(problems.iter().map(|it| it.kind.as_str())), expected);
        for problem in problems {
            let names_job = problem.evidence.contains("Job 7 of instance 5");
            assert_eq!(names_job, problem.kind == "jobs_timing_out", "{problem:?}");
        }
    }
}

#[test]
fn long_locks_are_a_problem_only_if_they_hold_all_slots_of_a_limit() {
    let scenarios: [Scenario; 2] = [
        |stage| stage.facts.job_types[0].report.long_locks = [("a".into(), 1)].into(),
        |stage| {
            stage.facts.job_types[0].report.long_locks = [("a".into(), 1), ("b".into(), 5)].into()
        },
    ];
    for (scenario, tenant) in scenarios.into_iter().zip([None, Some("a")]) {
        let mut gateway = Gateway::new();
        let mut stage = Stage { facts: healthy(Millis(600_000)), failures: &gateway.failures };
        stage.hold_slots(State::Ok);
        stage.facts.job_types[0].backlog.open = Some(0);
        stage.facts.job_types[0].rules[0].tenant = tenant.map(str::to_owned);
        scenario(&mut stage);
        let problems = gateway.tracker.update(&stage.facts);
        assert!(problems.is_empty(), "{problems:?}");
    }
}

#[test]
fn without_job_counts_a_silent_worker_is_a_notice_that_names_the_setting() {
    let problems = Gateway::new().after(900, |stage| {
        stage.backlog(State::NoWorker, 5);
        stage.facts.without_job_counts = Some("set [workers.backlog]");
        let job_type = &mut stage.facts.job_types[0];
        job_type.backlog = Default::default();
        (job_type.report.without_worker, job_type.report.jobs.in_progress) = (true, 1);
    });
    assert_eq!((kinds(&problems), problems[0].severity), (vec!["no_worker"], Severity::Notice));
    assert!(problems[0].evidence.ends_with("no alert fires: set [workers.backlog]."));
}
