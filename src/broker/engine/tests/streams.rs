//! Pushing jobs to streams.

use serde_json::json;

use super::harness::{Cluster, creation, json as to_json};
use super::models::{flows, for_each, one_task, process, repeated, start, task};
use crate::{Access, Input, JobStream, StreamId};
use beegate_model::{CommandKind, Millis, Release};
use beegate_wire::record::JobRecord;

fn stream(id: u64, worker: &str) -> JobStream {
    JobStream {
        id: StreamId(id),
        job_type: "work".into(),
        worker: worker.into(),
        timeout_ms: 10_000,
        fetch_variables: vec!["a".into()],
        tenants: vec!["<default>".into()],
        access: Access::UNRESTRICTED,
        with_lease: false,
    }
}

fn streaming(streams: Vec<JobStream>) -> Cluster {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one_task("p", "work"));
    cluster.input(1, Input::StreamsChanged { streams });
    cluster
}

#[test]
fn new_jobs_are_pushed_to_the_streams_round_robin() {
    let mut cluster = streaming(vec![stream(1, "w1"), stream(2, "w2")]);
    for _ in 0..4 {
        cluster.create(1, "p", json!({"a": 1, "b": 2}));
    }
    let to: Vec<u64> = cluster.pushed.iter().map(|(stream, ..)| stream.0).collect();
    assert_eq!(to, [1, 2, 1, 2]);
    let (_, key, job) = cluster.pushed.remove(1);
    assert_eq!((job.worker.as_str(), job.deadline), ("w2", cluster.now.0 + 10_000));
    assert_eq!(to_json(&job.variables), json!({"a": 1}));
    assert!(cluster.available.is_empty());
    assert!(cluster.activate(1, "work", 10).is_empty());
    cluster.complete(key, json!({}));
    assert_eq!(cluster.running(), 3);
}

#[test]
fn a_job_that_is_pushed_again_in_the_same_millisecond_gets_a_new_lease() {
    let mut cluster = streaming(vec![JobStream { with_lease: true, ..stream(1, "w1") }]);
    cluster.create(1, "p", json!({}));
    let (_, key, first) = cluster.pushed.remove(0);
    let token = first.job_lease_token;
    let failure = JobRecord { retries: 1, job_lease_token: token.clone(), ..JobRecord::default() };
    cluster.call(1, CommandKind::FailJob, key, &failure);
    let (_, _, second) = cluster.pushed.remove(0);
    assert_ne!(second.job_lease_token, token);
}

#[test]
fn a_job_that_was_not_accepted_is_announced() {
    let mut cluster = streaming(vec![stream(1, "w1")]);
    cluster.create(1, "p", json!({}));
    let (_, key, job) = cluster.pushed.remove(0);
    let deadline = Millis(job.deadline);
    cluster.input(1, Input::PushFailed { key, deadline });
    assert_eq!(cluster.available, ["work"]);
    assert!(cluster.pushed.is_empty());
    assert_eq!(cluster.take(1, "work").0, key);
    // A late report of a failed push does not affect a completed job.
    cluster.complete(key, json!({}));
    cluster.input(1, Input::PushFailed { key, deadline });
    assert!(cluster.activate(1, "work", 1).is_empty());
}

#[test]
fn a_job_whose_timeout_was_updated_stays_locked_when_its_push_fails() {
    let mut cluster = streaming(vec![stream(1, "w1")]);
    cluster.create(1, "p", json!({}));
    let (_, key, job) = cluster.pushed.remove(0);
    let update = JobRecord { timeout: 120_000, ..JobRecord::default() };
    cluster.call(1, CommandKind::UpdateJobTimeout, key, &update);
    cluster.input(1, Input::PushFailed { key, deadline: Millis(job.deadline) });
    assert!(cluster.activate(1, "work", 1).is_empty());
    cluster.advance(120_000);
    assert_eq!(cluster.take(1, "work").0, key);
}

#[test]
fn a_push_that_fails_after_the_timeout_leaves_the_job_with_its_next_worker() {
    let mut cluster = streaming(vec![stream(1, "w1")]);
    cluster.create(1, "p", json!({}));
    let (_, key, job) = cluster.pushed.remove(0);
    cluster.advance(10_000);
    assert_eq!(cluster.take(1, "work").0, key);
    cluster.input(1, Input::PushFailed { key, deadline: Millis(job.deadline) });
    assert!(cluster.activate(1, "work", 1).is_empty());
}

#[test]
fn before_8_8_a_job_that_times_out_is_pushed_again() {
    let mut cluster = streaming(vec![stream(1, "w1")]);
    cluster.engines[0].config.release = Release::V8_7;
    cluster.create(1, "p", json!({}));
    cluster.advance(10_000);
    assert_eq!(cluster.pushed.len(), 2);
}

#[test]
fn a_pushed_job_that_times_out_is_only_announced() {
    let mut cluster = streaming(vec![stream(1, "w1")]);
    cluster.create(1, "p", json!({}));
    cluster.advance(10_000);
    assert_eq!(cluster.pushed.len(), 1);
    assert_eq!(cluster.available, ["work"]);
}

#[test]
fn streams_of_other_tenants_get_nothing() {
    let mut other = stream(1, "w");
    other.tenants = vec!["other".into()];
    let mut cluster = streaming(vec![other]);
    cluster.create(1, "p", json!({}));
    assert!(cluster.pushed.is_empty());
    assert_eq!(cluster.available, ["work"]);
}

#[test]
fn one_input_pushes_only_a_few_large_jobs() {
    let mut cluster = streaming(vec![stream(1, "w1")]);
    let each = repeated(&task("t", "work"), &for_each("for i in 1..20 return i", false));
    cluster.deploy(&process("p", &[start("s"), each, flows("s>t")].concat()));
    let creation = creation("p", json!({"a": "x".repeat(1 << 20)}));
    cluster.send_raw(1, CommandKind::CreateProcessInstance, &creation);
    assert_eq!(cluster.pushed.len(), 4);
    cluster.settle();
    assert_eq!(cluster.pushed.len(), 20);
}
