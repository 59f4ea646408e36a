//! Which event catches an error or an escalation.
//!
//! The rules are those of Camunda's `CatchEventAnalyzer`. The incident was also recorded
//! on 8.10.7: S2 in `spikes/` of <https://github.com/NoThisIsVIN/WFA-FINAL-PROJECT>, at 903f0c3e.

use serde_json::json;

use super::harness::Cluster;
use super::models::{
    boundary, call_activity, error, escalation, event_sub_process, flows, on_error, on_escalation,
    process_with, start, sub_process, task, throwing_end,
};
use beegate_model::Release;

/// A boundary event on `host` that leads to a job of type `at-HOST`.
fn catching(host: &str, event: &str) -> String {
    let id = format!("on-{host}");
    let job = format!("at-{host}");
    boundary(&id, host, true, event) + &task(&job, &job) + &flows(&format!("{id}>{job}"))
}

/// An interrupting event sub-process with a job of type `inside`.
fn handling(event: &str) -> String {
    event_sub_process("g", true, event, &(task("inside", "inside") + &flows("g-start>inside")))
}

/// An interrupting event sub-process that catches the error A, and throws `event`.
fn rethrowing(event: &str) -> String {
    event_sub_process(
        "h",
        true,
        &on_error("A"),
        &(throwing_end("he", event) + &flows("h-start>he")),
    )
}

/// `call` starts a process with the sub-process `outer`, which contains `inner`. There, a job beside
/// `handlers` throws the error A. Returns the jobs and incidents that follow.
fn outcome(release: Release, handlers: &str, boundaries: &[(&str, &str)]) -> String {
    let level = |id: &str, element: String| {
        let mut body = start(&format!("to-{id}")) + &element + &flows(&format!("to-{id}>{id}"));
        body.extend(boundaries.iter().filter(|it| it.0 == id).map(|it| catching(id, it.1)));
        body
    };
    let work = level("work", task("work", "work")) + handlers;
    let outer = sub_process("outer", &level("inner", sub_process("inner", &work)));
    let codes = error("A") + &error("B") + &escalation("E");
    let mut cluster = Cluster::configured(1, |config| config.release = release);
    cluster.deploy(&process_with("q", &level("outer", outer), &codes));
    cluster.deploy(&process_with("p", &level("call", call_activity("call", "q")), &codes));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "work");
    cluster.throw(job, "A", json!({}));
    let mut found = Vec::from_iter(cluster.incidents(1).into_iter().map(|incident| incident.2));
    for job_type in ["inside", "at-inner", "at-outer", "at-call"] {
        found.extend(cluster.activate(1, job_type, 9).iter().map(|_| job_type.to_owned()));
    }
    if found.is_empty() && cluster.running() > 0 {
        return "stuck".to_owned();
    }
    found.join(", ")
}

#[test]
fn every_release_searches_as_camunda_does() {
    let a = &*on_error("A");
    let b = &*on_error("B");
    let e = &*on_escalation("E");
    let any = "<bpmn:errorEventDefinition/>";
    let uncaught = "Expected to throw an error event with the code 'B', but it was not caught.";
    let none_available = &*format!("{uncaught} No error events are available in the scope.");
    let a_available = &*format!("{uncaught} Available error events are [A]");
    for (handlers, boundaries, expected) in [
        (rethrowing(b), vec![("inner", b)], none_available),
        (rethrowing(b), vec![("outer", b), ("call", a)], a_available),
        (rethrowing(b), vec![("inner", b), ("call", b)], "at-call"),
        (rethrowing(e), vec![("inner", e), ("call", e)], "at-inner"),
        (rethrowing(e), vec![("outer", e), ("call", e)], "at-call"),
        (rethrowing(e), vec![("outer", e)], ""),
        // `BpmnEventPublicationBehavior` neither triggers that event nor completes the thrower.
        (rethrowing(e) + &handling(e), vec![("inner", e)], "stuck"),
        (handling(any), vec![("inner", a)], "at-inner"),
        (handling(any), vec![("inner", any), ("outer", a)], "inside"),
        (handling(a), vec![("inner", a)], "inside"),
    ] {
        let releases = [Release::V8_6, Release::SUPPORTED];
        let found = releases.map(|release| outcome(release, &handlers, &boundaries));
        assert_eq!(found, [expected; 2], "{handlers} {boundaries:?}");
    }
}
