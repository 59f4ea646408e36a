//! Situations with several workers, failures or causes, of which a problem must name the right one.

use beegate_actors::gateway::LimitUsage;

use super::*;
use crate::problems::merging::merge;

impl Stage<'_> {
    /// Adds the worker `mail` beside `billing`.
    fn add_worker(&mut self, mut worker: serde_json::Value) {
        worker["name"] = "mail".into();
        self.facts.job_types[0].report.workers.push(serde_json::from_value(worker).unwrap());
    }
}

/// The end of the evidence, and how to cause it.
const CHOICES: &[(&str, Scenario)] = &[
    ("'mail' reported 20 failures, caused 9 incidents and finished 0 jobs.", |stage| {
        stage.retry(10_000);
        stage.worker().last_minute.failed = 6_000;
        stage.add_worker(json!({"last_minute": {"failed": 20, "incidents": 9}}));
    }),
    ("'mail' let 200 jobs time out and finished 0.", |stage| {
        stage.worker().last_minute.timed_out = 90;
        stage.add_worker(json!({"last_minute": {"timed_out": 200}}));
    }),
    ("limit is 2, and no job finishes: 'mail' holds 3, 'billing' holds 2.", |stage| {
        stage.hold_slots(State::Stalled);
        stage.rule(State::Stalled, "concurrency", Some(9));
        stage.add_worker(json!({"jobs": {"in_progress": 3}}));
    }),
    ("The last one was 'billing', which holds 0.", |stage| {
        stage.backlog(State::NoWorker, 5);
        stage.add_worker(json!({"last_seen_ms_ago": 90_000}));
    }),
    // Neither a permission nor a stream can be the cause.
    ("'mail' holds 0.", |stage| {
        stage.backlog(State::Stalled, 5);
        stage.add_worker(json!({"clients": [client("polling", 1), client("streaming", 0)]}));
    }),
    ("ms, caller 'shop', partition 3", |stage| {
        stage.refuse(Cause::Other, "a rare failure");
        stage.calls(Status::Http(500), |call| {
            call.note.principal = Some("shop".into());
            call.note.dispatch.partition = Some(beegate_model::PartitionId(3));
        });
    }),
    ("Last panic: latest", |stage| {
        for (index, (panic, age_ms)) in
            [("first", 9), ("latest", 1), ("next", 5)].iter().enumerate()
        {
            stage.actor(false, Some(panic.to_string()));
            stage.facts.actors[index].age_ms = *age_ms;
        }
    }),
    // A cause hides its symptoms.
    ("dispatcher does not run.", |stage| stage.actor(true, Some("overflow".into()))),
    ("the disk is full", |stage| {
        stage.facts.broker_error = Some("the disk is full".into());
        stage.exhaust("write limit");
        stage.log(Level::Error, Significance::ByLevel, "write_failed");
        stage.facts.backlog_error = Some("no response".into());
    }),
    ("the provider is down", |stage| {
        stage.facts.provider_error = Some("the provider is down".into());
        stage.log(Level::Error, Significance::ByLevel, "keys_failed");
    }),
    ("Example: the reason", |stage| {
        stage.refuse(Cause::Refused, "shop");
        stage.backlog(State::NoWorker, 5);
        let mut refused = client("polling", 0);
        refused["caller"] = "shop".into();
        stage.add_worker(json!({"clients": [refused]}));
    }),
];

fn client(mode: &str, open_calls: usize) -> serde_json::Value {
    json!({"mode": mode, "protocol": "grpc", "tenants": [],
        "gateway": "a", "open_calls": open_calls, "last_seen_ms_ago": 0})
}

#[test]
fn the_evidence_names_what_matters_most() {
    for (end, scenario) in CHOICES {
        let problems = Gateway::new().after(60, *scenario);
        assert!(problems.len() == 1 && problems[0].evidence.ends_with(end), "{end}: {problems:?}");
    }
}

#[test]
fn a_removed_broker_one_version_and_an_outdated_count_are_no_problem() {
    let problems = Gateway::new().after(60, |stage| {
        stage.suspect_broker();
        stage.view().cluster_size = 2;
        stage.upgrade();
        Arc::make_mut(&mut stage.facts.fleet).members[1].announcement.version = "1.0".into();
        stage.backlog(State::NoWorker, 5);
        let job_type = &mut stage.facts.job_types[0];
        job_type.report.asked_ms_ago = Some(50_000);
        job_type.report.finished_ms_ago = Some(30_000);
        job_type.backlog.counted_ms_ago = Some(40_000);
    });
    assert!(problems.is_empty(), "{problems:?}");
}

#[test]
fn without_failing_calls_a_critical_problem_ends_with_its_cause() {
    let mut gateway = Gateway::new();
    assert_eq!(gateway.after(5, |stage| stage.facts.provider_error = Some("503".into())).len(), 1);
    assert!(gateway.after(5, |stage| stage.facts.calls.failed = 0).is_empty());
}

#[test]
fn a_burst_of_refusals_by_a_limit_is_a_warning_from_ten_calls() {
    let few = Gateway::new().after(5, |stage| (0..9).for_each(|_| stage.refuse(Cause::Limit, "")));
    let ten = Gateway::new().after(5, |stage| (0..10).for_each(|_| stage.refuse(Cause::Limit, "")));
    assert_eq!([few[0].severity, ten[0].severity], [Severity::Notice, Severity::Warning]);
}

#[test]
fn a_limit_that_is_reached_without_a_refusal_is_a_notice() {
    let problems = Gateway::new().after(60, |stage| {
        for (key, used) in [("limits.reads", 7), ("limits.sessions", 8)] {
            stage.facts.limits.push(LimitUsage {
                key,
                limit: 8,
                is_shared: false,
                used,
                waiting: 0,
                refused: 0,
                is_reached: used == 8,
            });
        }
    });
    let [problem] = &problems[..] else { panic!("{problems:?}") };
    assert_eq!((&*problem.subject, problem.severity), ("limits.sessions", Severity::Notice));
    assert_eq!(problem.evidence, "8 of 8 are in use.");
}

#[test]
fn retried_jobs_show_the_error_of_the_task_with_most_of_them() {
    let problems = Gateway::new().after(60, |stage| {
        stage.retry(90_000);
        stage.retry(80_000);
        let second = &mut stage.facts.job_types[0].report.retrying[1];
        second.jobs = 9;
        second.job_error = "out of stock".into();
    });
    assert_eq!(problems[0].job_error.as_deref(), Some("out of stock"));
}

#[test]
fn the_worst_problem_of_a_kind_comes_first() {
    let problems = Gateway::new().after(5, |stage| {
        for _ in 0..5 {
            stage.refuse(Cause::Limit, "a");
            stage.refuse(Cause::Limit, "b");
            stage.refuse(Cause::Limit, "b");
        }
    });
    let order: Vec<_> = problems.iter().map(|it| (it.subject.as_str(), it.severity)).collect();
    assert_eq!(order, [("b", Severity::Warning), ("a", Severity::Notice)]);
}

#[test]
fn a_fleets_problem_has_the_worst_severity_and_the_earliest_start() {
    let start = |seconds| Gateway::new().after(seconds, |stage| stage.suspect_broker()).remove(0);
    let notice = Problem { age_ms: 900_000, since: "earlier".into(), ..start(10) };
    let warning = Problem { gateways: vec!["b".into()], ..start(310) };
    let other = Problem { subject: "another physical tenant".into(), ..start(10) };
    let mut problems = Vec::new();
    for problem in [notice, warning, other] {
        merge(&mut problems, problem);
    }
    let [merged, _] = &problems[..] else { panic!("{problems:?}") };
    assert_eq!((merged.severity, &*merged.since), (Severity::Warning, "earlier"));
    assert_eq!(merged.gateways, ["b", "a"]);
}

#[test]
fn a_crash_on_every_thread_is_one_problem() {
    let problems = Gateway::new().after(5, |stage| {
        (0..8).for_each(|_| stage.actor(false, Some("overflow".into())));
        for (thread, actor) in stage.facts.actors.iter_mut().enumerate() {
            (actor.name, actor.restarts.panic) = (format!("dispatcher[thread={thread}]"), 1);
        }
    });
    assert_eq!(kinds(&problems), ["actor_restarted"]);
    assert_eq!(problems[0].evidence, "8 in total. Last panic: overflow");
}

#[test]
fn a_crashed_session_is_not_said_to_be_restarted() {
    let problems = Gateway::new().after(5, |stage| {
        stage.actor(false, Some("overflow".into()));
        stage.facts.actors.iter_mut().for_each(|actor| actor.state = ActorState::Stopped);
    });
    assert_eq!(problems[0].summary, "A session failed and its connection was closed");
}
