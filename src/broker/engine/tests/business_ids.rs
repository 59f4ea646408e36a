//! Tags and business ids of process instances.

use super::harness::{Cluster, creation, done, json as to_json, rejected, with_property};
use super::models::{
    catch, element, end, flows, io, mapped_task, message, on_message, process, process_with, start,
    task,
};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    BusinessIdRecord, CreationLabels, JobRecord, MessageRecord, ProcessInstanceCreationRecord,
    Record, property_bytes, with_properties,
};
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
fn invalid_tags_and_more_than_ten_are_rejected() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), task("t", "work"), flows("s>t")].concat()));
    let mut create = |kind, tags: Vec<String>| {
        let command = with_property(&creation("p", json!({})), "tags", &tags);
        let request = cluster.send(1, kind, Key::NONE, command);
        cluster.replies.remove(&request).unwrap()
    };
    let numbered = |count| (0..count).map(|number| format!("a_-:.Z{number}"));
    let most = Vec::from_iter(numbered(9).chain(["x".repeat(100)]));
    let (_, labels): (_, CreationLabels) =
        done(&create(CommandKind::CreateProcessInstance, [most.clone(), most.clone()].concat()));
    assert_eq!(labels.tags, most, "repeated tags count once");
    let prefix = "Expected to create instance of process with tags, but the";
    for kind in [CommandKind::CreateProcessInstance, CommandKind::CreateProcessInstanceWithResult] {
        let reason = format!("{prefix} number of tags exceeds the limit of 10.");
        let response = create(kind, numbered(11).collect());
        assert_eq!(rejected(&response), (RejectionType::InvalidArgument, &*reason));
        for tag in ["", "1a", "a b", "aä", &"x".repeat(101)] {
            let response = create(kind, vec!["valid".to_owned(), tag.to_owned()]);
            let (rejection, reason) = rejected(&response);
            assert_eq!(rejection, RejectionType::InvalidArgument);
            assert!(reason.starts_with(&format!("{prefix} tags '{tag}' are invalid.")), "{reason}");
        }
    }
    assert_eq!(cluster.running(), 1);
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
    done::<BusinessIdRecord>(&assign(&mut cluster, instance, "b-1"));
    assert_eq!(name_of(&cluster, instance).as_deref(), Some("b-1"));
    let other = assign(&mut cluster, instance, "b-2");
    assert!(rejected(&other).1.ends_with("but it already has a business id assigned"));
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

/// Starts `p`, which has the tag `vip` and the business id `order-1`.
fn labelled(cluster: &mut Cluster) -> Key {
    let labels = [
        ("tags", property_bytes(&vec!["vip".to_owned()])),
        ("businessId", property_bytes(&"order-1".to_owned())),
    ];
    let value = with_properties(&creation("p", json!({"n": 7})).to_bytes(), &labels);
    let kind = CommandKind::CreateProcessInstance;
    let request = cluster.send(1, kind, Key::NONE, value.expect("a record"));
    Key(done::<ProcessInstanceCreationRecord>(&cluster.replies[&request]).1.process_instance_key)
}

/// A process with a job of type `work`, which has the instance's properties as variable `own`.
fn with_job(id: &str) -> String {
    let task = mapped_task("t", "work", &io(&[("=camunda.processInstance", "own")], &[]));
    process(id, &[start("s"), task, flows("s>t")].concat())
}

#[test]
fn jobs_and_expressions_see_the_labels_of_their_instance() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&with_job("p"));
    let instance = labelled(&mut cluster);
    let (_, job) = cluster.take(1, "work");
    assert_eq!((&job.tags[..], &*job.business_id), (&["vip".to_owned()][..], "order-1"));
    assert_eq!(job.root_process_instance_key, instance.0);
    assert_eq!(to_json(&job.variables)["own"], json!({"key": instance.0, "businessId": "order-1"}));
}

#[test]
fn a_called_process_inherits_the_business_id_unless_the_call_sets_one() {
    for (attribute, expected) in [
        ("", Some("order-1")),
        (r#"businessId="fixed""#, Some("fixed")),
        (
            r#"businessId='=camunda.processInstance.businessId + "-" + string(n)'"#,
            Some("order-1-7"),
        ),
        (r#"businessId="""#, Some("")),
        (r#"businessId="=null""#, Some("")),
        (r#"businessId="=missing""#, None),
        (r#"businessId="=n""#, None),
        (r#"businessId='=string join(for i in 1..257 return "x")'"#, None),
    ] {
        let mut cluster = Cluster::new(1);
        cluster.deploy_as("child.bpmn", &with_job("child"));
        let called = format!(r#"<zeebe:calledElement processId="child" {attribute}/>"#);
        let body = [start("s"), element("callActivity", "c", &called), flows("s>c")];
        cluster.deploy(&process("p", &body.concat()));
        let root = labelled(&mut cluster);
        let Some(expected) = expected else {
            assert_eq!(cluster.incidents(1)[0].1, "EXTRACT_VALUE_ERROR", "{attribute}");
            assert_eq!(cluster.running(), 1, "{attribute}");
            continue;
        };
        let (_, job) = cluster.take(1, "work");
        assert_eq!((&*job.business_id, job.root_process_instance_key), (expected, root.0));
        let id = Some(expected).filter(|id| !id.is_empty());
        let own = json!({"key": job.process_instance_key, "businessId": id});
        assert_eq!(to_json(&job.variables)["own"], own, "{attribute}");
    }
}

#[test]
fn a_subscription_stored_without_a_business_id_accepts_any() {
    let fields = (1, (2, "m"), ("<default>", "m", "k"), 1, 3, "p", true, None::<i64>);
    let stored = rmp_serde::to_vec(&fields).unwrap();
    let subscription: crate::state::Subscription = rmp_serde::from_slice(&stored).unwrap();
    assert!(subscription.accepts("order"));
}
