//! What a team learns about a job type that others use too, and whom a problem's series names.

use serde_json::Value;

use super::super::team_status::{outage, status};
use super::super::team_view::seen_by;
use super::*;
use beegate_api::http::Viewer;
use beegate_metrics::Exposition;
use beegate_rest_model::admin::Count;
use beegate_rest_model::workers::JobTypeReport;

fn client(caller: &str, tenants: &[&str]) -> Value {
    json!({"mode": "polling", "protocol": "grpc", "address": format!("10.0.0.{}", caller.len()),
        "caller": caller, "tenants": tenants, "gateway": "g", "open_calls": 1, "last_seen_ms_ago": 0})
}

/// A worker that holds 11 jobs, and has turned 77 into incidents.
fn failing(name: &str, clients: &[Value]) -> Value {
    json!({"name": name, "clients": clients, "jobs": {"in_progress": 11},
        "last_minute": {"failed": 77, "incidents": 77, "job_errors": [["secret", 77]]}})
}

/// The status for `ann` of the tenant `a`, which has three old jobs.
fn seen_by_ann(workers: &[Value]) -> Value {
    let report = json!({"job_type": "pay", "physical_tenant": "default", "asked_ms_ago": 0,
        "finished_ms_ago": 100_000, "workers": workers, "breaker_open_ms": {"b": 9_000}});
    let report: JobTypeReport = serde_json::from_value(report).unwrap();
    let viewer = Viewer {
        name: Some("ann"),
        physical_tenant: "default",
        tenant: "a",
        has_multi_tenancy: true,
    };
    let oldest_age_ms = Some(400_000);
    let count = Count { open: Some(3), oldest_age_ms, counted_ms_ago: Some(0), ..Count::default() };
    json!(status(&seen_by(viewer, report, &[], count), None, &Facts::default()))
}

fn assert_lacks(status: &Value, words: &[&str]) {
    let text = status.to_string();
    assert!(words.iter().all(|word| !text.contains(word)), "{text}");
}

#[test]
fn a_worker_without_permission_is_stalled_whatever_other_tenants_do() {
    let own = json!({"name": "mine", "clients": [client("ann", &["a"])]});
    let status = seen_by_ann(&[own, failing("theirs", &[client("robert", &["b"])])]);
    assert_eq!([&status["state"], &status["likelyCause"]["kind"]], ["stalled", "jobs_stalled"]);
    let evidence = "Waiting jobs: 3. None was finished in the last minute; 'mine' at 10.0.0.3 holds 0. \
        Without the permission UPDATE_PROCESS_INSTANCE, ann would get no jobs and no error.";
    assert_eq!(status["likelyCause"]["evidence"], evidence);
    assert_eq!([&status["connectedWorkers"], &status["jobsInProgress"]], [1, 0]);
}

#[test]
fn a_hanging_job_is_named_only_to_the_owner_of_its_workers() {
    let evidence = |tenant: &str, workers: Value| {
        let job = json!({"job_key": "77", "process_instance_key": "55", "tenant": tenant,
            "timeouts": 3, "workers": ["mine", "theirs"]});
        let report = json!({"job_type": "pay", "physical_tenant": "", "workers": workers,
            "timed_out": [job], "asked_ms_ago": 0});
        let viewer =
            Viewer { name: Some("ann"), physical_tenant: "", tenant: "a", has_multi_tenancy: true };
        let view = seen_by(viewer, serde_json::from_value(report).unwrap(), &[], Count::default());
        status(&view, None, &Facts::default()).likely_cause.map(|cause| cause.evidence)
    };
    let mine = json!({"name": "mine", "clients": [client("ann", &["a"])]});
    let theirs = json!({"name": "theirs", "clients": [client("robert", &["a"])]});
    assert_eq!(evidence("b", json!([mine])), None);
    let own = "Job 77 of instance 55 has timed out 3 times, at 'mine', '<hidden>'.";
    assert_eq!(evidence("a", json!([mine])).unwrap(), own);
    let shared = "Job <hidden> of instance <hidden> has timed out 3 times, at 'mine', '<hidden>'.";
    assert_eq!(evidence("a", json!([mine, theirs])).unwrap(), shared);
}

/// The worker `default` of both `a` and `b`, with each one's counts of the last minute. It holds
/// one job of `a`, and 11 of `b`.
fn shared(a: Value, b: Value) -> Value {
    let mut last_minute = json!({"job_errors": [["secret", 3]], "tenants": {"a": a, "b": b}});
    for count in ["finished", "failed", "incidents", "timed_out"] {
        last_minute[count] = json!(a[count].as_u64().unwrap_or(0) + b[count].as_u64().unwrap_or(0));
    }
    json!({"name": "default", "clients": [client("ann", &["a"]), client("robert", &["b"])],
        "jobs": {"in_progress": 12}, "last_minute": last_minute,
        "tenants": {"a": {"in_progress": 1}, "b": {"in_progress": 11}}})
}

#[test]
fn another_tenants_jobs_under_the_same_worker_name_change_nothing() {
    let alone = seen_by_ann(&[shared(json!({}), json!({}))]);
    assert_eq!([&alone["state"], &alone["jobsInProgress"]], [&json!("stalled"), &json!(1)]);
    for other in [json!({"finished": 77}), json!({"failed": 77, "incidents": 77, "timed_out": 77})]
    {
        assert_eq!(seen_by_ann(&[shared(json!({}), other)]), alone);
    }
}

#[test]
fn a_shared_worker_name_shows_its_errors_only_if_no_other_tenant_has_any() {
    let own = || json!({"failed": 3, "incidents": 3});
    let status = seen_by_ann(&[shared(own(), json!({"finished": 770}))]);
    assert_eq!([&status["state"], &status["likelyCause"]["jobError"]], ["failing", "secret"]);
    assert_lacks(&status, &["77", "robert", "10.0.0.6"]);
    let status = seen_by_ann(&[shared(own(), json!({"failed": 77}))]);
    assert_eq!(status["state"], "failing");
    assert_lacks(&status, &["77", "secret"]);
}

#[test]
fn another_caller_that_names_no_tenant_counts_only_once_it_has_had_the_tenants_jobs() {
    let many = Vec::from_iter((0..16).map(|_| "b"));
    for tenants in [&[][..], &many] {
        let mut worker = json!({"name": "theirs", "clients": [client("robert", tenants)]});
        let status = seen_by_ann(std::slice::from_ref(&worker));
        assert_eq!(
            [&status["state"], &status["connectedWorkers"]],
            [&json!("no_worker"), &json!(0)]
        );
        worker["last_minute"] = json!({"finished": 1, "tenants": {"a": {"finished": 1}}});
        let status = seen_by_ann(&[worker]);
        assert_eq!([&status["state"], &status["connectedWorkers"]], [&json!("busy"), &json!(1)]);
    }
    let own = json!({"name": "mine", "clients": [client("ann", &[])]});
    assert_eq!(seen_by_ann(&[own])["connectedWorkers"], 1);
}

#[test]
fn an_outage_is_the_likely_cause_but_names_no_broker() {
    let problems = Gateway::new().after(30, |stage| stage.freeze_broker());
    let cause = json!(outage(&problems));
    assert_eq!(cause["kind"], "broker_unresponsive");
    assert_lacks(&cause, &["broker-0"]);
    assert!(outage(&Gateway::new().after(60, |stage| stage.upgrade())).is_none());
}

/// The series that have a problem.
fn series(scenario: Scenario) -> Vec<String> {
    let mut gateway = Gateway::new();
    gateway.after(30, scenario);
    let mut out = Exposition::default();
    gateway.tracker.series().expose(&mut out);
    let text = out.finish();
    text.lines()
        .filter(|it| !it.starts_with('#') && !it.ends_with(" 0"))
        .map(String::from)
        .collect()
}

#[test]
fn a_backlog_names_the_tenant_of_its_jobs_and_not_that_of_another_worker() {
    let lines = series(|stage| {
        stage.backlog(State::NoWorker, 5);
        stage.worker().clients = vec![serde_json::from_value(client("robert", &["b"])).unwrap()];
        stage.facts.job_types[0].backlog.tenants = ["a".to_owned()].into();
    });
    let expected =
        r#"beegate_problems{kind="no_worker",severity="notice",type="pay",tenant="a"} 1"#;
    assert_eq!(lines, [expected]);
}

#[test]
fn a_shared_worker_name_alerts_only_the_tenant_that_has_the_problem() {
    let lines = series(|stage| {
        let worker = shared(json!({"failed": 3, "incidents": 3}), json!({"finished": 770}));
        *stage.worker() = serde_json::from_value(worker).unwrap();
    });
    let labels = r#"kind="jobs_failing",severity="critical",type="pay",tenant="a""#;
    assert_eq!(lines, [format!("beegate_problems{{{labels}}} 1")]);
    let lines = series(|stage| {
        let worker = shared(json!({"finished": 770}), json!({"timed_out": 5}));
        *stage.worker() = serde_json::from_value(worker).unwrap();
    });
    let labels = r#"kind="jobs_timing_out",severity="warning",type="pay",tenant="b""#;
    assert_eq!(lines, [format!("beegate_problems{{{labels}}} 1")]);
}

#[test]
fn at_most_200_series_name_a_job_type() {
    let lines = series(|stage| {
        let job_type = |number| {
            let workers = [failing("w", &[client("ann", &["a"])])];
            let report = json!({"job_type": format!("t{number}"), "physical_tenant": "default",
                "state": "failing", "workers": workers,
                "backlog": {"capped": false, "stale": false}, "rules": []});
            serde_json::from_value(report).unwrap()
        };
        stage.facts.job_types = (0..205).map(job_type).collect();
    });
    assert_eq!(lines.len(), 201);
    assert!(lines.iter().any(|line| line.ends_with(r#"type="other",tenant="other"} 5"#)));
}
