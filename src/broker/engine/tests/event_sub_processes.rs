//! Event sub-processes, interrupting and non-interrupting.

use serde_json::json;

use super::harness::{Cluster, json as to_json};
use super::models::{
    boundary, catch, element, end, error, event_sub_process, flows, message, on_error, on_message,
    on_timer, process_with, start, sub_process, task, throwing_end,
};

fn model(body: &[String]) -> String {
    let beside = [message("paid", "=id"), message("stop", "=id"), error("E1")];
    process_with("p", &body.concat(), &beside.concat())
}

fn handler(id: &str, interrupting: bool, definition: &str) -> String {
    let body = [task(&format!("{id}-task"), id), flows(&format!("{id}-start>{id}-task"))];
    event_sub_process(id, interrupting, definition, &body.concat())
}

#[test]
fn a_non_interrupting_one_starts_on_every_trigger() {
    let mut cluster = Cluster::new(2);
    let note = handler("note", false, &on_message("paid"));
    cluster.deploy(&model(&[start("s"), task("t", "work"), flows("s>t"), note]));
    cluster.create(1, "p", json!({"id": "1"}));
    for text in ["a", "b"] {
        cluster.publish(1, "paid", "1", 0, json!({"trigger": text}));
        cluster.publish(2, "paid", "1", 0, json!({"trigger": text}));
    }
    let jobs = cluster.activate(1, "note", 10);
    let seen: Vec<_> = jobs.iter().map(|(_, job)| to_json(&job.variables)).collect();
    assert_eq!(seen.len(), 2);
    assert!(seen.contains(&json!({"id": "1", "trigger": "b"})), "{seen:?}");
    let (work, _) = cluster.take(1, "work");
    cluster.complete(work, json!({}));
    assert_eq!(cluster.running(), 1, "its scope waits for it");
    for (job, _) in jobs {
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn an_interrupting_one_terminates_its_siblings_and_starts_once() {
    let mut cluster = Cluster::new(1);
    let stop = handler("stopped", true, &on_message("stop"));
    let note = handler("note", false, &on_message("paid"));
    let inner = [start("is"), task("inner", "inner"), flows("is>inner")].concat();
    let body = [start("s"), sub_process("sub", &inner), task("t", "work"), flows("s>sub, s>t")];
    cluster.deploy(&model(&[body.concat(), stop, note]));
    let request = cluster.start(1, "p", json!({"id": "1"}));
    cluster.publish(1, "paid", "1", 0, json!({}));
    cluster.publish(1, "stop", "1", 0, json!({"why": "late"}));
    cluster.publish(1, "stop", "1", 0, json!({}));
    cluster.publish(1, "paid", "1", 0, json!({}));
    for ended in ["inner", "work", "note"] {
        assert_eq!(cluster.activate(1, ended, 10).len(), 0, "{ended}");
    }
    let (job, _) = cluster.take(1, "stopped");
    cluster.complete(job, json!({}));
    assert_eq!(cluster.result(request), json!({"id": "1", "why": "late"}));
    cluster.check_empty();
}

#[test]
fn an_event_sub_process_catches_an_error_before_a_boundary_event() {
    let mut cluster = Cluster::new(1);
    let caught = handler("caught", true, &on_error("E1"));
    let inner = [start("is"), task("t", "work"), flows("is>t"), caught].concat();
    let body = [
        start("s"),
        sub_process("sub", &inner),
        boundary("b", "sub", true, &on_error("E1")),
        task("outside", "outside"),
        flows("s>sub, b>outside"),
    ];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "work");
    cluster.throw(job, "E1", json!({"v": 1}));
    let (job, record) = cluster.take(1, "caught");
    assert_eq!(to_json(&record.variables), json!({"v": 1}));
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn an_error_end_event_is_caught_in_its_own_scope() {
    let mut cluster = Cluster::new(1);
    let caught = handler("caught", true, &on_error("E1"));
    let fail = throwing_end("fail", &on_error("E1"));
    cluster.deploy(&model(&[start("s"), task("t", "work"), fail, flows("s>t, s>fail"), caught]));
    cluster.create(1, "p", json!({}));
    assert!(cluster.activate(1, "work", 1).is_empty());
    let (job, _) = cluster.take(1, "caught");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn timers_start_them_while_their_scope_runs() {
    let mut cluster = Cluster::new(1);
    let every = handler("every", false, &on_timer("timeCycle", "R2/PT10S"));
    let late = handler("late", true, &on_timer("timeDuration", "PT1M"));
    cluster.deploy(&model(&[start("s"), task("t", "work"), flows("s>t"), every, late]));
    cluster.create(1, "p", json!({}));
    cluster.advance(30_000);
    assert_eq!(cluster.activate(1, "every", 10).len(), 2);
    cluster.advance(30_000);
    let (job, _) = cluster.take(1, "late");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn a_failed_subscription_blocks_the_process_until_it_is_resolved() {
    let mut cluster = Cluster::new(1);
    let stop = handler("stopped", true, &on_message("stop"));
    cluster.deploy(&model(&[start("s"), task("t", "work"), flows("s>t"), stop]));
    let instance = cluster.create(1, "p", json!({}));
    assert!(cluster.activate(1, "work", 1).is_empty());
    let (incident, kind, _) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXTRACT_VALUE_ERROR");
    cluster.set_variables(instance, json!({"id": "1"}), false);
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn an_element_that_ends_at_the_same_moment_does_not_block_the_scope() {
    let mut cluster = Cluster::new(1);
    let late = handler("late", true, &on_timer("timeDuration", "PT1S"));
    let wait = catch("c", &on_timer("timeDuration", "PT1S"));
    cluster.deploy(&model(&[start("s"), wait, end("e"), flows("s>c>e"), late]));
    cluster.create(1, "p", json!({}));
    cluster.advance(1_000);
    let (job, _) = cluster.take(1, "late");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn interrupts_even_if_a_boundary_event_is_already_terminating_an_activity() {
    let mut cluster = Cluster::new(1);
    let extensions = r#"<zeebe:userTask/><zeebe:taskListeners><zeebe:taskListener
        eventType="canceling" type="notified"/></zeebe:taskListeners>"#;
    let after = |seconds: &str| on_timer("timeDuration", seconds);
    let body = [
        start("s"),
        element("userTask", "t", extensions),
        boundary("b", "t", true, &after("PT1S")),
        end("e"),
        handler("late", true, &after("PT2S")),
        flows("s>t>e, b>e"),
    ];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({}));
    cluster.advance(2_000);
    let (reported, _) = cluster.take(1, "notified");
    cluster.complete(reported, json!({}));
    let (job, _) = cluster.take(1, "late");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
