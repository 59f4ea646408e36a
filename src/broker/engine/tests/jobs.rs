//! Jobs: activation, completion, failure, timeouts, updates.

use serde_json::json;

use super::harness::{Cluster, done, json as to_json, rejected, with_property};
use super::models::{element, end, flows, gateway, mapped_task, one_task, process, start, task};
use crate::{Access, CommandInput, Input, RequestId, Response, Tenants};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{JobBatchRecord, JobRecord, Record};

fn with_job() -> (Cluster, Key) {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one_task("p", "work"));
    cluster.create(1, "p", json!({"a": 1}));
    let (job, _) = cluster.take(1, "work");
    (cluster, job)
}

#[test]
fn an_error_message_is_cut_after_10_000_characters() {
    let longest = "é".repeat(10_000);
    for kind in [CommandKind::FailJob, CommandKind::ThrowError] {
        for (rest, end) in [("", ""), ("x", "...")] {
            let (mut cluster, job) = with_job();
            let record =
                JobRecord { error_message: longest.clone() + rest, ..JobRecord::default() };
            let (_, stored) = done::<JobRecord>(&cluster.call(1, kind, job, &record));
            assert_eq!(stored.error_message.strip_prefix(&longest), Some(end));
        }
    }
}

#[test]
fn type_and_retries_may_be_expressions_and_headers_are_passed_on() {
    let mut cluster = Cluster::new(1);
    let task = r#"<bpmn:serviceTask id="t"><bpmn:extensionElements>
<zeebe:taskDefinition type="=&quot;work-&quot; + kind" retries="=n + 1"/>
<zeebe:taskHeaders><zeebe:header key="h" value="v"/></zeebe:taskHeaders>
</bpmn:extensionElements></bpmn:serviceTask>"#;
    cluster.deploy(&process("p", &[&start("s"), task, &flows("s>t")].concat()));
    cluster.create(1, "p", json!({"kind": "x", "n": 4}));
    let (_, job) = cluster.take(1, "work-x");
    assert_eq!(job.retries, 5);
    let mut headers = Reader::new(&job.custom_headers.0);
    assert_eq!(headers.map(), Ok(1));
    assert_eq!((headers.str(), headers.str()), (Ok("h"), Ok("v")));
}

#[test]
fn a_batch_takes_the_oldest_jobs_up_to_the_maximum() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one_task("p", "work"));
    let instances: Vec<Key> = (0..5).map(|_| cluster.create(1, "p", json!({}))).collect();
    let jobs = cluster.activate(1, "work", 3);
    let taken: Vec<i64> = jobs.iter().map(|(_, job)| job.process_instance_key).collect();
    assert_eq!(taken, instances.iter().take(3).map(|key| key.0).collect::<Vec<_>>());
    assert_eq!(cluster.activate(1, "work", 10).len(), 2);
    assert_eq!(cluster.activate(1, "work", 10).len(), 0);
}

#[test]
fn only_the_fetched_variables_are_in_a_job() {
    let mut cluster = Cluster::new(1);
    let task = mapped_task("t", "work", &super::models::io(&[("=a * 10", "local")], &[]));
    cluster.deploy(&process("p", &[start("s"), task, flows("s>t")].concat()));
    cluster.create(1, "p", json!({"a": 1, "b": 2}));
    let batch = JobBatchRecord {
        job_type: "work".into(),
        timeout: 1,
        max_jobs_to_activate: 1,
        variables: vec!["local".into(), "b".into(), "none".into()],
        ..JobBatchRecord::default()
    };
    let response = cluster.call(1, CommandKind::ActivateJobs, Key::NONE, &batch);
    let batch: JobBatchRecord = done(&response).1;
    assert_eq!(to_json(&batch.jobs[0].variables), json!({"local": 10, "b": 2}));
}

#[test]
fn a_failed_job_with_retries_is_taken_again() {
    let (mut cluster, job) = with_job();
    cluster.available.clear();
    let record: JobRecord = done(&cluster.fail(job, 2, 0)).1;
    assert_eq!((record.retries, record.error_message.as_str()), (2, "boom"));
    assert_eq!(cluster.available, ["work"]);
    let (again, record) = cluster.take(1, "work");
    assert_eq!(again, job);
    assert_eq!((record.retries, record.error_message.as_str()), (2, "boom"));
}

#[test]
fn variables_of_a_failure_stay_with_the_task() {
    let (mut cluster, job) = with_job();
    let record = JobRecord {
        retries: 1,
        variables: super::harness::document(json!({"e": 1})),
        ..JobRecord::default()
    };
    cluster.call(1, CommandKind::FailJob, job, &record);
    let (_, record) = cluster.take(1, "work");
    assert_eq!(to_json(&record.variables), json!({"e": 1, "a": 1}));
}

#[test]
fn a_back_off_delays_the_next_attempt() {
    let (mut cluster, job) = with_job();
    let record: JobRecord = done(&cluster.fail(job, 1, 600)).1;
    assert_eq!(record.recurring_time, cluster.now.0 + 600);
    cluster.available.clear();
    cluster.advance(599);
    assert!(cluster.activate(1, "work", 1).is_empty());
    cluster.advance(1);
    assert_eq!(cluster.available, ["work"]);
    let (key, activated) = cluster.take(1, "work");
    assert_eq!((key, activated.recurring_time), (job, record.recurring_time));
}

#[test]
fn a_timed_out_job_goes_to_another_worker() {
    let (mut cluster, job) = with_job();
    cluster.available.clear();
    cluster.advance(59_999);
    assert!(cluster.activate(1, "work", 1).is_empty());
    cluster.advance(1);
    assert_eq!(cluster.available, ["work"]);
    assert_eq!(cluster.take(1, "work").0, job);
}

#[test]
fn timeout_and_retries_can_be_updated() {
    let (mut cluster, job) = with_job();
    let timeout = JobRecord { timeout: 120_000, ..JobRecord::default() };
    let response = cluster.call(1, CommandKind::UpdateJobTimeout, job, &timeout);
    assert_eq!(done::<JobRecord>(&response).1.deadline, cluster.now.0 + 120_000);
    cluster.advance(60_000);
    assert!(cluster.activate(1, "work", 1).is_empty());
    let retries = JobRecord { retries: 7, ..JobRecord::default() };
    let response = cluster.call(1, CommandKind::UpdateJobRetries, job, &retries);
    assert_eq!(done::<JobRecord>(&response).1.retries, 7);
    let both = JobRecord {
        retries: 9,
        timeout: 0,
        changed_attributes: vec!["retries".into(), "timeout".into()],
        ..JobRecord::default()
    };
    done::<JobRecord>(&cluster.call(1, CommandKind::UpdateJob, job, &both));
    cluster.advance(0);
    assert_eq!(cluster.take(1, "work").1.retries, 9);
}

#[test]
fn a_failed_job_rejects_commands_until_its_incident_is_resolved() {
    let (mut cluster, job) = with_job();
    cluster.fail(job, 0, 0);
    let reason = format!("Expected to complete job with key '{job}', but it is in state 'FAILED'");
    let response = cluster.complete(job, json!({}));
    assert_eq!(rejected(&response), (RejectionType::InvalidState, reason.as_str()));
    let timeout = JobRecord { timeout: 1, ..JobRecord::default() };
    let response = cluster.call(1, CommandKind::UpdateJobTimeout, job, &timeout);
    let reason =
        format!("Expected to update the timeout of job with key '{job}', but it is not active");
    assert_eq!(rejected(&response), (RejectionType::InvalidState, reason.as_str()));
}

#[test]
fn a_batch_stops_at_the_size_of_a_message() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one_task("p", "work"));
    let megabyte = "x".repeat(1 << 20);
    for _ in 0..5 {
        cluster.create(1, "p", json!({"big": megabyte}));
    }
    let batch = JobBatchRecord {
        job_type: "work".into(),
        timeout: 1000,
        max_jobs_to_activate: 10,
        ..JobBatchRecord::default()
    };
    let response = cluster.call(1, CommandKind::ActivateJobs, Key::NONE, &batch);
    let first: JobBatchRecord = done(&response).1;
    assert_eq!((first.jobs.len(), first.truncated), (3, true));
    assert!(first.to_bytes().len() <= 4 << 20);
    let response = cluster.call(1, CommandKind::ActivateJobs, Key::NONE, &batch);
    let second: JobBatchRecord = done(&response).1;
    assert_eq!((second.jobs.len(), second.truncated), (2, false));
}

#[test]
fn a_job_too_big_for_any_message_gets_an_incident() {
    let mut cluster = Cluster::configured(1, |config| config.max_record_bytes = 10_000);
    cluster.deploy(&one_task("p", "work"));
    let instance = cluster.create(1, "p", json!({"a": "x".repeat(6_000)}));
    cluster.set_variables(instance, json!({"b": "x".repeat(6_000)}), true);
    assert!(cluster.activate(1, "work", 1).is_empty());
    let incidents = cluster.incidents(1);
    assert_eq!(incidents.len(), 1);
    assert_eq!(incidents[0].1, "MESSAGE_SIZE_EXCEEDED");
    assert!(cluster.activate(1, "work", 1).is_empty());
    assert_eq!(cluster.incidents(1).len(), 1);
}

#[test]
fn jobs_of_other_tenants_are_not_activated() {
    let mut cluster = Cluster::new(1);
    let mut record = super::harness::deployment(&[("p.bpmn", &one_task("p", "work"))]);
    record.tenant_id = "other".into();
    done::<beegate_wire::record::DeploymentRecord>(&cluster.call(
        1,
        CommandKind::Deploy,
        Key::NONE,
        &record,
    ));
    let mut create = super::harness::creation("p", json!({}));
    create.tenant_id = "other".into();
    cluster.call(1, CommandKind::CreateProcessInstance, Key::NONE, &create);
    let mut batch = JobBatchRecord {
        job_type: "work".into(),
        timeout: 1000,
        max_jobs_to_activate: 10,
        ..JobBatchRecord::default()
    };
    let mut activate_for = |batch: &JobBatchRecord, tenants: Tenants| {
        let request = RequestId(1_000_000 + cluster.replies.len() as u64);
        let command = CommandInput {
            request,
            value_type: CommandKind::ActivateJobs.value_type(),
            intent: CommandKind::ActivateJobs.intent(),
            key: Key::NONE,
            operation_reference: None,
            access: Access::of(tenants),
            value: batch.to_bytes(),
        };
        cluster.input(1, Input::Command(command));
        let response: Response = cluster.replies[&request].clone();
        done::<JobBatchRecord>(&response).1.jobs.len()
    };
    assert_eq!(activate_for(&batch, Tenants::Default), 0);
    batch.tenant_ids = vec!["other".into(), "<default>".into()];
    assert_eq!(activate_for(&batch, Tenants::Default), 0);
    assert_eq!(activate_for(&batch, Tenants::Listed(vec!["other".into()])), 1);
}

#[test]
fn completing_twice_is_refused() {
    let mut cluster = Cluster::new(1);
    let body = [start("s"), task("a", "a"), task("b", "b"), end("e"), flows("s>a>b>e")].concat();
    cluster.deploy(&process("p", &body));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "a");
    done::<JobRecord>(&cluster.complete(job, json!({})));
    let response = cluster.complete(job, json!({}));
    let reason = format!("Expected to complete job with key '{job}', but no such job was found");
    assert_eq!(rejected(&response), (RejectionType::NotFound, reason.as_str()));
    assert_eq!(cluster.activate(1, "b", 10).len(), 1);
}

#[test]
fn jobs_with_higher_priority_are_activated_first() {
    let mut cluster = Cluster::new(1);
    let urgent = |id: &str, priority: &str| {
        let definition = r#"<zeebe:taskDefinition type="work"/>"#;
        let priority = format!(r#"<zeebe:jobPriorityDefinition priority="{priority}"/>"#);
        element("serviceTask", id, &format!("{definition}{priority}"))
    };
    let body = [
        "<bpmn:extensionElements><zeebe:jobPriorityDefinition priority=\"5\"/></bpmn:extensionElements>"
            .to_owned(),
        start("s"),
        gateway("parallel", "f"),
        urgent("low", "-1"),
        task("default", "work"),
        urgent("high", "=level"),
        flows("s>f>low, f>default, f>high"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({"level": 9}));
    let order = |jobs: Vec<(Key, JobRecord)>| -> Vec<(String, i32)> {
        jobs.into_iter().map(|(_, job)| (job.element_id.into(), job.priority)).collect()
    };
    let expected = [("high", 9), ("default", 5), ("low", -1)].map(|(id, it)| (id.to_owned(), it));
    assert_eq!(order(cluster.activate(1, "work", 3)), expected);
    cluster.advance(60_000);
    let low = cluster.key_of(1, "low");
    let low = cluster.engines[0].state.elements.get(low).and_then(|low| low.job).expect("a job");
    let record = JobRecord {
        priority: 100,
        changed_attributes: vec!["priority".to_owned()],
        ..JobRecord::default()
    };
    done::<JobRecord>(&cluster.call(1, CommandKind::UpdateJob, low, &record));
    assert_eq!(order(cluster.activate(1, "work", 1)), [("low".to_owned(), 100)]);
    cluster.cancel(instance);
}

#[test]
fn a_stale_lease_token_is_rejected() {
    let mut cluster = Cluster::new(1);
    cluster
        .deploy(&process("p", &[start("s"), task("t", "work"), end("e"), flows("s>t>e")].concat()));
    cluster.create(1, "p", json!({}));
    let take = |cluster: &mut Cluster| {
        let instruction = JobBatchRecord {
            job_type: "work".to_owned(),
            timeout: 1_000,
            max_jobs_to_activate: 1,
            ..JobBatchRecord::default()
        };
        let instruction = with_property(&instruction, "withLease", &true);
        let request = cluster.send(1, CommandKind::ActivateJobs, Key::NONE, instruction);
        let batch = done::<JobBatchRecord>(&cluster.replies.remove(&request).expect("jobs")).1;
        (Key(batch.job_keys[0]), batch.jobs[0].job_lease_token.clone())
    };
    let (job, first) = take(&mut cluster);
    cluster.advance(1_000);
    let (_, second) = take(&mut cluster);
    assert!(!first.is_empty() && first != second);
    let report =
        |token: &str| JobRecord { job_lease_token: token.to_owned(), ..JobRecord::default() };
    for (kind, token) in [(CommandKind::CompleteJob, &*first), (CommandKind::FailJob, "")] {
        let refused = cluster.call(1, kind, job, &report(token));
        assert_eq!(rejected(&refused).0, RejectionType::InvalidState);
    }
    done::<JobRecord>(&cluster.call(1, CommandKind::CompleteJob, job, &report(&second)));
    cluster.check_empty();
}
