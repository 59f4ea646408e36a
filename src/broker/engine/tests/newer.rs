//! What 8.7 to 8.10 added to creations, modifications and listeners.

use serde_json::json;

use super::harness::{Cluster, creation, document, done, json as to_json, rejected};
use super::models::{
    catch, element, end, flows, message, on_message, process, process_with, start, sub_process,
    task,
};
use crate::Response;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{
    BusinessIdRecord, ConditionalEvaluationRecord, CreatedNames, Document, ExpressionRecord,
    JobBatchRecord, JobRecord, JobResult, JobResultCorrections, MessageRecord, MoveInstruction,
    ProcessInstanceModificationRecord, ProcessInstanceRecord, Property, Record, RuntimeInstruction,
    TerminateByElement, UserTaskRecord, property_bytes, with_properties,
};

fn with(record: &impl Record, name: &str, value: &impl Property) -> bytes::Bytes {
    with_properties(&record.to_bytes(), &[(name, property_bytes(value))]).expect("a record")
}

fn listeners(kind: &str, events: &[&str]) -> String {
    let one = |event: &&str| {
        format!(
            r#"<zeebe:{kind}Listener eventType="{event}" type="{event}"><zeebe:taskHeaders>
            <zeebe:header key="of" value="{event}"/></zeebe:taskHeaders></zeebe:{kind}Listener>"#
        )
    };
    let all: String = events.iter().map(one).collect();
    format!("<zeebe:{kind}Listeners>{all}</zeebe:{kind}Listeners>")
}

fn with_user_task(events: &[&str]) -> (Cluster, Key, Key) {
    let mut cluster = Cluster::new(1);
    let extensions = format!("<zeebe:userTask/>{}", listeners("task", events));
    let body = [start("s"), element("userTask", "t", &extensions), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let task = cluster.engines[0].observe().open_user_tasks[0].key;
    (cluster, instance, task)
}

#[test]
fn workers_deny_and_correct_what_people_do() {
    let (mut cluster, _, task) = with_user_task(&["assigning", "completing"]);
    let assign = |assignee: &str| UserTaskRecord {
        assignee: assignee.to_owned(),
        ..UserTaskRecord::default()
    };
    let assigned = cluster.send(1, CommandKind::AssignUserTask, task, assign("ann").to_bytes());
    let (job, record) = cluster.take(1, "assigning");
    let headers = Document::from_msgpack(record.custom_headers.0.clone()).expect("a map");
    assert_eq!(to_json(&headers)["of"], json!("assigning"));
    let denied =
        JobResult { denied: true, denied_reason: "away".to_owned(), ..JobResult::default() };
    cluster.complete_with(job, json!({}), &denied);
    let response = cluster.replies.remove(&assigned).expect("an answer");
    let (kind, reason) = rejected(&response);
    assert_eq!(kind, RejectionType::InvalidState);
    assert_eq!(
        reason,
        format!(
            "Assignment of the User Task with key '{task}' was denied by Task Listener. Reason to \
             deny: 'away'"
        )
    );
    assert_eq!(cluster.engines[0].observe().open_user_tasks[0].assignee, "");

    let assigned = cluster.send(1, CommandKind::AssignUserTask, task, assign("ann").to_bytes());
    let (job, _) = cluster.take(1, "assigning");
    let corrected = |names: &[&str]| JobResult {
        corrections: JobResultCorrections {
            assignee: "bob".to_owned(),
            candidate_users: vec!["eve".to_owned()],
            priority: 7,
            ..JobResultCorrections::default()
        },
        corrected_attributes: names.iter().map(|name| (*name).to_owned()).collect(),
        ..JobResult::default()
    };
    let wrong = cluster.complete_with(job, json!({}), &corrected(&["candidateUsers"]));
    assert_eq!(rejected(&wrong).0, RejectionType::InvalidArgument);
    let names = ["assignee", "candidateUsersList", "priority"];
    cluster.complete_with(job, json!({}), &corrected(&names));
    let reply: UserTaskRecord = done(&cluster.replies.remove(&assigned).expect("an answer")).1;
    assert_eq!((reply.assignee.as_str(), reply.priority), ("bob", 7));
    assert_eq!(reply.candidate_users_list, ["eve"]);
    assert_eq!(reply.changed_attributes, names);
}

#[test]
fn a_cancelled_task_waits_for_its_listeners() {
    let (mut cluster, instance, task) = with_user_task(&["canceling"]);
    let cancel = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, instance, &cancel);
    let (job, record) = cluster.take(1, "canceling");
    assert_eq!(&*record.job_listener_event_type, "CANCELING");
    let assign = UserTaskRecord::default();
    let refused = cluster.call(1, CommandKind::AssignUserTask, task, &assign);
    assert_eq!(rejected(&refused).0, RejectionType::InvalidState);
    let denied = JobResult { denied: true, ..JobResult::default() };
    let refused = cluster.complete_with(job, json!({}), &denied);
    assert_eq!(rejected(&refused).0, RejectionType::InvalidArgument);
    cluster.fail(job, 0, 0);
    let (incident, ..) = cluster.incidents(1).remove(0);
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "canceling");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn listeners_prepare_a_list_and_hear_of_a_cancellation() {
    let mut cluster = Cluster::new(1);
    let extensions =
        format!(r#"<zeebe:taskDefinition type="work"/>{}"#, listeners("execution", &["beforeAll"]));
    let marker = r#"<bpmn:multiInstanceLoopCharacteristics><bpmn:extensionElements>
        <zeebe:loopCharacteristics inputCollection="=items"/></bpmn:extensionElements>
        </bpmn:multiInstanceLoopCharacteristics>"#;
    let each = element("serviceTask", "t", &extensions);
    let each = each.replace("</bpmn:serviceTask>", &format!("{marker}</bpmn:serviceTask>"));
    let cancel = listeners("execution", &["cancel"]);
    let holder = format!("<bpmn:extensionElements>{cancel}</bpmn:extensionElements>");
    let body = [holder, start("s"), each, end("e"), flows("s>t>e")].concat();
    cluster.deploy(&process("p", &body));
    let instance = cluster.create(1, "p", json!({}));
    let (job, record) = cluster.take(1, "beforeAll");
    assert_eq!(&*record.job_listener_event_type, "BEFORE_ALL");
    cluster.complete(job, json!({"items": [1, 2]}));
    assert_eq!(cluster.activate(1, "work", 10).len(), 2);
    let record = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, instance, &record);
    let (job, record) = cluster.take(1, "cancel");
    assert_eq!(&*record.job_listener_event_type, "CANCEL");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn an_instance_ends_after_an_element() {
    let mut cluster = Cluster::new(1);
    let inner = [start("is"), task("a", "a"), task("b", "b"), end("ie"), flows("is>a>b>ie")];
    let body = [start("s"), sub_process("sub", &inner.concat()), end("e"), flows("s>sub>e")];
    cluster.deploy(&process("p", &body.concat()));
    let after = |id: &str| {
        let instruction =
            RuntimeInstruction { after_element_id: id.to_owned(), ..RuntimeInstruction::default() };
        with(&creation("p", json!({})), "runtimeInstructions", &vec![instruction])
    };
    let kind = CommandKind::CreateProcessInstance;
    let refused = cluster.send(1, kind, Key::NONE, after("x"));
    assert_eq!(rejected(&cluster.replies[&refused]).0, RejectionType::InvalidArgument);
    cluster.send(1, kind, Key::NONE, after("a"));
    let (a, _) = cluster.take(1, "a");
    cluster.complete(a, json!({}));
    assert!(cluster.activate(1, "b", 1).is_empty());
    cluster.check_empty();
}

#[test]
fn answers_say_what_an_instance_is_called() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), end("e"), flows("s>e")].concat()));
    for kind in [CommandKind::CreateProcessInstance, CommandKind::CreateProcessInstanceWithResult] {
        let tags = vec!["a".to_owned()];
        let request =
            cluster.send(1, kind, Key::NONE, with(&creation("p", json!({})), "tags", &tags));
        let (_, names): (_, CreatedNames) = done(&cluster.replies[&request]);
        assert_eq!(names.tags, tags);
    }
}

#[test]
fn conditions_start_processes_when_somebody_asks() {
    let mut cluster = Cluster::new(2);
    let on = |id: &str, condition: &str| {
        format!(
            r#"<bpmn:startEvent id="{id}"><bpmn:conditionalEventDefinition><bpmn:condition>{condition}
            </bpmn:condition></bpmn:conditionalEventDefinition></bpmn:startEvent>"#
        )
    };
    let body =
        [on("low", "=x &lt; 5"), on("odd", "=odd(x)"), task("t", "t"), flows("low>t, odd>t")];
    let deployed = cluster.deploy(&process("p", &body.concat()));
    cluster.deploy_as(
        "q.bpmn",
        &process("q", &[on("any", "=x != null"), task("t", "t"), flows("any>t")].concat()),
    );
    let mut evaluate = |x: i32, key: i64| {
        let record = ConditionalEvaluationRecord {
            process_definition_key: key,
            variables: document(json!({ "x": x })),
            ..ConditionalEvaluationRecord::default()
        };
        cluster.call(2, CommandKind::EvaluateConditional, Key::NONE, &record)
    };
    let started = |response: &Response| {
        let (_, record): (_, ConditionalEvaluationRecord) = done(response);
        record.started_process_instances.len()
    };
    assert_eq!(started(&evaluate(3, -1)), 3);
    let p = deployed.processes_metadata[0].process_definition_key;
    assert_eq!(started(&evaluate(7, p)), 1);
    assert_eq!(started(&evaluate(8, p)), 0);
    assert_eq!(rejected(&evaluate(3, 1)).0, RejectionType::NotFound);
    let jobs = cluster.activate(2, "t", 10);
    assert_eq!(jobs.len(), 4);
    assert_eq!(to_json(&jobs[0].1.variables), json!({"x": 3}));
}

#[test]
fn elements_are_moved_and_ended_by_their_ids() {
    let mut cluster = Cluster::new(1);
    let inner = [start("is"), task("a", "a"), task("b", "b"), end("ie"), flows("is>a>b>ie")];
    let body = [start("s"), sub_process("sub", &inner.concat()), end("e"), flows("s>sub>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        terminate_instructions: Vec::new(),
        activate_instructions: Vec::new(),
        activated_element_instance_keys: Vec::new(),
    };
    let moved = MoveInstruction {
        source_element_id: "a".to_owned(),
        target_element_id: "b".to_owned(),
        infer_ancestor_scope: true,
        ..MoveInstruction::default()
    };
    let kind = CommandKind::ModifyProcessInstance;
    cluster.send(1, kind, instance, with(&record, "moveInstructions", &vec![moved]));
    assert!(cluster.activate(1, "a", 1).is_empty());
    assert_eq!(cluster.activate(1, "b", 2).len(), 1);
    let ended = TerminateByElement { element_id: "b".to_owned(), ..TerminateByElement::default() };
    cluster.send(1, kind, instance, with(&record, "terminateInstructions", &vec![ended]));
    cluster.check_empty();
}

#[test]
fn expressions_are_evaluated_for_clients() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), task("t", "t"), flows("s>t")].concat()));
    let instance = cluster.create(1, "p", json!({"a": 1, "b": 2}));
    let mut evaluate = |expression: &str, scope_key| {
        let record = ExpressionRecord {
            expression: expression.to_owned(),
            variables: document(json!({"b": 10})),
            scope_key,
            ..ExpressionRecord::default()
        };
        cluster.call(1, CommandKind::EvaluateExpression, Key::NONE, &record)
    };
    let (_, found): (_, ExpressionRecord) = done(&evaluate("=a + b", instance.0));
    assert_eq!(Reader::new(&found.result.0).int().expect("a number"), 11);
    let (_, found): (_, ExpressionRecord) = done(&evaluate("=a", -1));
    assert_eq!(found.warnings.len(), 1);
    for (expression, scope, kind) in [
        ("=1 +", -1, RejectionType::InvalidArgument),
        ("=assert(1, false)", -1, RejectionType::InvalidArgument),
        ("=1", 5, RejectionType::NotFound),
    ] {
        assert_eq!(rejected(&evaluate(expression, scope)).0, kind, "{expression}");
    }
}

#[test]
fn who_lost_a_leased_job_cannot_report_on_it() {
    let mut cluster = Cluster::new(1);
    cluster
        .deploy(&process("p", &[start("s"), task("t", "work"), end("e"), flows("s>t>e")].concat()));
    cluster.create(1, "p", json!({}));
    let take = |cluster: &mut Cluster| {
        let wish = JobBatchRecord {
            job_type: "work".to_owned(),
            timeout: 1_000,
            max_jobs_to_activate: 1,
            ..JobBatchRecord::default()
        };
        let wish = with(&wish, "withLease", &true);
        let request = cluster.send(1, CommandKind::ActivateJobs, Key::NONE, wish);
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

    // A message names what it starts, and a worker what it works for.
    let record = MessageRecord { name: "begin".to_owned(), ..MessageRecord::default() };
    let value = with(&record, "businessId", &"b-3".to_owned());
    cluster.send(1, CommandKind::PublishMessage, Key::NONE, value);
    let (_, job) = cluster.take(1, "work");
    assert_eq!(name_of(&cluster, Key(job.process_instance_key)).as_deref(), Some("b-3"));
    cluster.cancel(Key(job.process_instance_key));
    let two = [start("s"), task("t", "one"), task("u", "two"), end("e"), flows("s>t>u>e")].concat();
    cluster.deploy_as("q.bpmn", &process("q", &two));
    let instance = cluster.create(1, "q", json!({}));
    let (job, _) = cluster.take(1, "one");
    let value = with(&JobRecord::default(), "businessId", &"b-4".to_owned());
    cluster.send(1, CommandKind::CompleteJob, job, value);
    assert_eq!(name_of(&cluster, instance).as_deref(), Some("b-4"));
}
