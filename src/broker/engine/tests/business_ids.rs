//! Tags and business ids of process instances.

use super::harness::{Cluster, creation, done, rejected, with_property};
use super::models::{catch, end, flows, message, on_message, process, process_with, start, task};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{BusinessIdRecord, CreationLabels, JobRecord, MessageRecord};
use serde_json::json;

#[test]
fn responses_carry_tags_and_business_id() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), end("e"), flows("s>e")].concat()));
    for kind in [CommandKind::CreateProcessInstance, CommandKind::CreateProcessInstanceWithResult] {
        let tags = vec!["a".to_owned()];
        let request = cluster.send(
            1,
            kind,
            Key::NONE,
            with_property(&creation("p", json!({})), "tags", &tags),
        );
        let (_, names): (_, CreationLabels) = done(&cluster.replies[&request]);
        assert_eq!(names.tags, tags);
    }
}

#[test]
fn a_running_instance_gets_one_business_id() {
    let mut cluster = Cluster::new(1);
    let begin = catch("m", &on_message("begin")).replace("intermediateCatchEvent", "startEvent");
    let body = [start("s"), begin, task("t", "work"), end("e"), flows("s>t>e, m>t")].concat();
    cluster.deploy(&process_with("p", &body, &message("begin", "=1")));
    let name_of = |cluster: &Cluster, key: Key| {
        let names = cluster.engines[0].state.elements.get(key).and_then(|it| it.names.clone());
        names.map(|names| names.business_id)
    };
    let assign = |cluster: &mut Cluster, key: Key, id: &str| {
        let record = BusinessIdRecord { business_id: id.to_owned(), ..BusinessIdRecord::default() };
        cluster.call(1, CommandKind::AssignBusinessId, key, &record)
    };
    let instance = cluster.create(1, "p", json!({}));
    assert_eq!(rejected(&assign(&mut cluster, instance, "")).0, RejectionType::InvalidArgument);
    for _ in 0..2 {
        done::<BusinessIdRecord>(&assign(&mut cluster, instance, "b-1"));
        assert_eq!(name_of(&cluster, instance).as_deref(), Some("b-1"));
    }
    let other = assign(&mut cluster, instance, "b-2");
    assert!(rejected(&other).1.ends_with("but it has the business id 'b-1'"));
    assert_eq!(rejected(&assign(&mut cluster, Key(1), "b")).0, RejectionType::NotFound);
    cluster.cancel(instance);

    // A message sets the business id of the instance it starts, and a worker that of its job's
    // instance.
    let record = MessageRecord { name: "begin".to_owned(), ..MessageRecord::default() };
    let value = with_property(&record, "businessId", &"b-3".to_owned());
    cluster.send(1, CommandKind::PublishMessage, Key::NONE, value);
    let (_, job) = cluster.take(1, "work");
    assert_eq!(name_of(&cluster, Key(job.process_instance_key)).as_deref(), Some("b-3"));
    cluster.cancel(Key(job.process_instance_key));
    let two = [start("s"), task("t", "one"), task("u", "two"), end("e"), flows("s>t>u>e")].concat();
    cluster.deploy_as("q.bpmn", &process("q", &two));
    let instance = cluster.create(1, "q", json!({}));
    let (job, _) = cluster.take(1, "one");
    let value = with_property(&JobRecord::default(), "businessId", &"b-4".to_owned());
    cluster.send(1, CommandKind::CompleteJob, job, value);
    assert_eq!(name_of(&cluster, instance).as_deref(), Some("b-4"));
}
