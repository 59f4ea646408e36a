//! Random models with all kinds of events, built from blocks with one entry and one exit. They
//! always complete, and until then each element instance waits for something identifiable.

use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::json;

use super::harness::{Cluster, document, json as shown};
use super::models::{
    ad_hoc, associations_last, boundary, catch, element, end, error, escalation, event_gateway,
    event_sub_process, flows, for_each, gateway, message, on_error, on_escalation, on_message,
    on_signal, on_timer, process_with, signal, start, sub_process, task, throw, throwing_end, when,
};
use crate::state::{ElementInstance, State};
use beegate_model::{CommandKind, Key};
use beegate_wire::record::{
    ActivateElement, JobRecord, JobResult, ProcessInstanceModificationRecord, Record, SignalRecord,
    TerminateInstruction,
};

#[derive(Clone, Copy, Debug)]
enum Leaf {
    Task,
    Timer,
    Message,
    Signal,
    Condition,
    ThrowSignal,
    ThrowEscalation,
    Compensate,
    Undoable,
    Link,
    /// A sub-process that fails and whose boundary event catches it.
    Failing,
    Receive,
    RepeatedReceive,
    ThrowMessage,
    /// An event-based gateway: whatever comes first.
    Race,
    /// A sub-process that ends while a task in it still runs.
    Terminated,
    /// A user task that a timer cancels, with a canceling listener.
    Cancelled,
    /// An ad-hoc sub-process that a worker drives.
    Driven,
}

#[derive(Clone, Debug)]
enum Block {
    Leaf(Leaf),
    Sequence(Vec<Block>),
    /// The kind of the gateways; each branch with whether its condition holds.
    Branches(&'static str, Vec<(Block, bool)>),
    /// A multi-instance sub-process, with whether it is sequential.
    Repeated(Box<Block>, bool),
    /// An ad-hoc sub-process that activates a sub-process twice.
    AdHoc(Box<Block>),
    /// A sub-process with a boundary event, and an event sub-process in it.
    Scope {
        inner: Box<Block>,
        interrupting: bool,
        event_interrupts: bool,
    },
}

fn block() -> impl Strategy<Value = Block> {
    use Leaf::*;
    let leaf = prop_oneof![
        Just(Task),
        Just(Timer),
        Just(Message),
        Just(Signal),
        Just(Condition),
        Just(ThrowSignal),
        Just(ThrowEscalation),
        Just(Compensate),
        Just(Undoable),
        Just(Link),
        Just(Failing),
        Just(Receive),
        Just(RepeatedReceive),
        Just(ThrowMessage),
        Just(Race),
        Just(Terminated),
        Just(Cancelled),
        Just(Driven),
    ];
    leaf.prop_map(Block::Leaf).prop_recursive(4, 24, 4, |inner| {
        let kind = prop_oneof![Just("exclusive"), Just("parallel"), Just("inclusive")];
        prop_oneof![
            vec(inner.clone(), 1..4).prop_map(Block::Sequence),
            (kind, vec((inner.clone(), any::<bool>()), 2..4))
                .prop_map(|(kind, branches)| Block::Branches(kind, branches)),
            (inner.clone(), any::<bool>())
                .prop_map(|(inner, sequential)| Block::Repeated(Box::new(inner), sequential)),
            inner.clone().prop_map(|inner| Block::AdHoc(Box::new(inner))),
            (inner, any::<bool>(), any::<bool>()).prop_map(
                |(inner, interrupting, event_interrupts)| Block::Scope {
                    inner: Box::new(inner),
                    interrupting,
                    event_interrupts
                }
            ),
        ]
    })
}

/// Writes elements with unique ids.
#[derive(Default)]
struct Writer {
    count: usize,
}

impl Writer {
    fn id(&mut self) -> String {
        self.count += 1;
        format!("e{}", self.count)
    }

    /// Appends a block to `out` and returns its first and last element.
    fn write(&mut self, block: &Block, out: &mut String) -> (String, String) {
        match block {
            Block::Leaf(leaf) => self.leaf(*leaf, out),
            Block::Sequence(blocks) => {
                let ends: Vec<_> = blocks.iter().map(|block| self.write(block, out)).collect();
                for pair in ends.windows(2) {
                    out.push_str(&flows(&format!("{}>{}", pair[0].1, pair[1].0)));
                }
                (ends[0].0.clone(), ends[ends.len() - 1].1.clone())
            }
            Block::Branches(kind, branches) => {
                let split = self.id();
                let join = self.id();
                let ends: Vec<_> = branches.iter().map(|(b, _)| self.write(b, out)).collect();
                let default = &ends[0].0;
                out.push_str(&match *kind {
                    "parallel" => gateway(kind, &split),
                    _ => {
                        format!(r#"<bpmn:{kind}Gateway id="{split}" default="{split}-{default}"/>"#)
                    }
                });
                out.push_str(&gateway(kind, &join));
                for ((first, last), (_, holds)) in ends.iter().zip(branches) {
                    out.push_str(&match *kind {
                        "parallel" => flows(&format!("{split}>{first}")),
                        _ if first == default => flows(&format!("{split}>{first}")),
                        _ => when(&split, first, &format!("={holds}")),
                    });
                    out.push_str(&flows(&format!("{last}>{join}")));
                }
                (split, join)
            }
            Block::Repeated(inner, sequential) => {
                let id = self.wrap(inner, &for_each("[1, 2]", *sequential), out);
                (id.clone(), id)
            }
            Block::AdHoc(inner) => {
                let id = self.id();
                let mut body = String::new();
                let tool = self.wrap(inner, "", &mut body);
                let twice =
                    format!(r#"<zeebe:adHoc activeElementsCollection='=["{tool}", "{tool}"]'/>"#);
                out.push_str(&ad_hoc(&id, &twice, &body));
                (id.clone(), id)
            }
            Block::Scope { inner, interrupting, event_interrupts } => {
                let sub = self.id();
                let watch = self.id();
                let merge = self.id();
                let begin = self.id();
                let finish = self.id();
                let other = self.id();
                let event = self.id();
                let mut body = String::new();
                let (first, last) = self.write(inner, &mut body);
                body.push_str(&(start(&begin) + &end(&finish)));
                body.push_str(&flows(&format!("{begin}>{first}, {last}>{finish}")));
                let handler = self.id();
                let on_event = [task(&handler, "work"), flows(&format!("{event}-start>{handler}"))];
                let trigger = on_timer("timeDuration", "PT3S");
                body.push_str(&event_sub_process(
                    &event,
                    *event_interrupts,
                    &trigger,
                    &on_event.concat(),
                ));
                out.push_str(&sub_process(&sub, &body));
                out.push_str(&boundary(&watch, &sub, *interrupting, &on_escalation("late")));
                out.push_str(&(gateway("exclusive", &merge) + &end(&other)));
                let after = if *interrupting { &merge } else { &other };
                out.push_str(&flows(&format!("{sub}>{merge}, {watch}>{after}")));
                (sub, merge)
            }
        }
    }

    /// Appends a sub-process around a block and returns its id.
    fn wrap(&mut self, block: &Block, characteristics: &str, out: &mut String) -> String {
        let id = self.id();
        let begin = self.id();
        let mut body = characteristics.to_owned() + &start(&begin);
        let (first, _) = self.write(block, &mut body);
        out.push_str(&sub_process(&id, &(body + &flows(&format!("{begin}>{first}")))));
        id
    }

    fn leaf(&mut self, leaf: Leaf, out: &mut String) -> (String, String) {
        const COMPENSATE: &str = "<bpmn:compensateEventDefinition/>";
        let id = self.id();
        let condition = "<bpmn:conditionalEventDefinition><bpmn:condition>=rounds > 2</bpmn:condition></bpmn:conditionalEventDefinition>";
        out.push_str(&match leaf {
            Leaf::Task => task(&id, "work"),
            Leaf::Timer => catch(&id, &on_timer("timeDuration", "PT1S")),
            Leaf::Message => catch(&id, &on_message("paid")),
            Leaf::Signal => catch(&id, &on_signal("go")),
            Leaf::Condition => catch(&id, condition),
            Leaf::ThrowSignal => throw(&id, &on_signal("go")),
            Leaf::ThrowEscalation => throw(&id, &on_escalation("late")),
            Leaf::Compensate => throw(&id, COMPENSATE),
            Leaf::Undoable => {
                let watch = self.id();
                let undo = self.id();
                let handler = task(&undo, "work").replace("<bpmn:serviceTask", r#"<bpmn:serviceTask isForCompensation="true""#);
                let link = format!(r#"<bpmn:association id="{watch}-{undo}" sourceRef="{watch}" targetRef="{undo}"/>"#);
                [task(&id, "work"), boundary(&watch, &id, true, COMPENSATE), handler, link].concat()
            }
            Leaf::Receive => format!(r#"<bpmn:receiveTask id="{id}" messageRef="paid-id"/>"#),
            Leaf::RepeatedReceive => format!(r#"<bpmn:receiveTask id="{id}" messageRef="paid-id">{}</bpmn:receiveTask>"#, for_each("[1, 2]", false)),
            Leaf::ThrowMessage => element(
                "intermediateThrowEvent",
                &id,
                r#"<zeebe:taskDefinition type="work"/>"#,
            )
            .replace("</bpmn:inter", &format!("{}</bpmn:inter", on_message("paid"))),
            Leaf::Race => {
                let timer = self.id();
                let letter = self.id();
                let merge = self.id();
                out.push_str(&event_gateway(&id, [&timer, &letter]));
                out.push_str(&catch(&timer, &on_timer("timeDuration", "PT2S")));
                out.push_str(&catch(&letter, &on_message("paid")));
                let paths = format!("{id}>{timer}>{merge}, {id}>{letter}>{merge}");
                out.push_str(&(gateway("exclusive", &merge) + &flows(&paths)));
                return (id, merge);
            }
            Leaf::Terminated => {
                let begin = self.id();
                let fork = self.id();
                let busy = self.id();
                let over = self.id();
                let paths = format!("{begin}>{fork}>{busy}, {fork}>{over}");
                let terminate = throwing_end(&over, "<bpmn:terminateEventDefinition/>");
                let body =
                    [start(&begin), gateway("parallel", &fork), task(&busy, "work"), terminate, flows(&paths)];
                sub_process(&id, &body.concat())
            }
            Leaf::Cancelled => {
                let watch = self.id();
                let merge = self.id();
                let listener = r#"<zeebe:userTask/><zeebe:taskListeners>
                    <zeebe:taskListener eventType="canceling" type="work"/></zeebe:taskListeners>"#;
                out.push_str(&element("userTask", &id, listener));
                out.push_str(&boundary(&watch, &id, true, &on_timer("timeDuration", "PT1S")));
                let paths = format!("{id}>{merge}, {watch}>{merge}");
                out.push_str(&(gateway("exclusive", &merge) + &flows(&paths)));
                return (id, merge);
            }
            Leaf::Driven => {
                let one = self.id();
                let two = self.id();
                let inner = [task(&one, "work"), task(&two, "work"), flows(&format!("{one}>{two}"))];
                format!(
                    r#"<bpmn:adHocSubProcess id="{id}"><bpmn:extensionElements><zeebe:taskDefinition
                    type="agent"/></bpmn:extensionElements>{}</bpmn:adHocSubProcess>"#,
                    inner.concat()
                )
            }
            Leaf::Link => {
                let target = self.id();
                let link = format!(r#"<bpmn:linkEventDefinition name="{id}"/>"#);
                out.push_str(&(throw(&id, &link) + &catch(&target, &link)));
                return (id, target);
            }
            Leaf::Failing => {
                let begin = self.id();
                let fail = self.id();
                let watch = self.id();
                let merge = self.id();
                let body = [start(&begin), throwing_end(&fail, &on_error("E1")), flows(&format!("{begin}>{fail}"))];
                out.push_str(&sub_process(&id, &body.concat()));
                out.push_str(&boundary(&watch, &id, true, &on_error("E1")));
                out.push_str(&(gateway("exclusive", &merge) + &flows(&format!("{id}>{merge}, {watch}>{merge}"))));
                return (id, merge);
            }
        });
        (id.clone(), id)
    }
}

fn model(block: &Block) -> String {
    let mut body = start("s") + &end("e");
    let (first, last) = Writer::default().write(block, &mut body);
    body.push_str(&flows(&format!("s>{first}, {last}>e")));
    let beside = [message("paid", "=key"), signal("go"), error("E1"), escalation("late")];
    process_with("p", &associations_last(&body), &beside.concat())
}

/// Whether an element instance waits for something identifiable.
fn waits(state: &State, instance: &ElementInstance) -> bool {
    let key = instance.key;
    !instance.is_empty()
        || instance.job.is_some()
        || state.user_tasks.of_element_instance(key).is_some()
        || !state.timers.of_owner(key).is_empty()
        || !state.waits.of_element_instance(key).is_empty()
        || !state.signals.of_owner(key).is_empty()
        || !state.conditions.of_owner(instance.process_instance, key).is_empty()
        || !state.incidents.of_element_instance(key).is_empty()
}

fn check_waits(state: &State, key: Key) {
    let Some(instance) = state.elements.get(key) else { return };
    let element = instance.definition.process.element(instance.element);
    assert!(waits(state, instance), "{} waits for nothing", element.id);
    for child in state.elements.children(key) {
        check_waits(state, child);
    }
}

/// The job result that activates the first element of an ad-hoc sub-process, and completes it the
/// next time.
fn decision(job: &JobRecord) -> JobResult {
    let variables = shown(&job.variables);
    if variables["asked"] == json!(true) {
        return JobResult { is_completion_condition_fulfilled: true, ..JobResult::default() };
    }
    let first = variables["adHocSubProcessElements"][0]["elementId"].as_str().expect("an id");
    let first = ActivateElement { element_id: first.to_owned(), variables: document(json!({})) };
    JobResult { activate_elements: vec![first], ..JobResult::default() }
}

/// Terminates the newest element instance by a modification.
fn terminate_newest(cluster: &mut Cluster, instance: Key) {
    let all = cluster.engines[0].state.elements.of_process_instance(instance);
    let Some(newest) = all.into_iter().skip(1).max() else { return };
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        terminate_instructions: vec![TerminateInstruction { element_instance_key: newest.0 }],
        activate_instructions: Vec::new(),
        activated_element_instance_keys: Vec::new(),
    };
    cluster.call(1, CommandKind::ModifyProcessInstance, instance, &record);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn any_model_of_blocks_runs_to_its_end(block in block(), suspended in any::<u64>(), canceled in proptest::option::of(1..6_u64)) {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&model(&block));
        let instance = cluster.create(1, "p", json!({"key": "1", "rounds": 0}));
        for round in 1..1_000_u64 {
            let state = &cluster.engines[0].state;
            check_waits(state, instance);
            if state.elements.get(instance).is_none() {
                break;
            }
            // A suspension in between does not change the outcome.
            if suspended >> (round % 64) & 1 == 1 {
                cluster.suspend(instance);
                for (job, record) in cluster.activate(1, "work", 100) {
                    prop_assert_eq!(&*record.job_listener_event_type, "CANCELING");
                    cluster.complete(job, json!({}));
                }
                cluster.set_variables(instance, json!({"rounds": round}), false);
                cluster.advance(1_000);
                cluster.resume(instance);
                check_waits(&cluster.engines[0].state, instance);
            }
            // Nothing is left either if the instance is canceled halfway, with or without a
            // modification before. A join may wait forever for the terminated element.
            if canceled == Some(round + 1) && suspended & 1 == 1 {
                terminate_newest(&mut cluster, instance);
            } else if canceled == Some(round) {
                cluster.cancel(instance);
            }
            for (job, _) in cluster.activate(1, "work", 100) {
                cluster.complete(job, json!({}));
            }
            for (job, record) in cluster.activate(1, "agent", 100) {
                cluster.complete_with(job, json!({"asked": true}), &decision(&record));
            }
            cluster.publish(1, "paid", "1", 0, json!({}));
            let go = SignalRecord {
                signal_name: "go".to_owned(),
                variables: document(json!({})),
                ..SignalRecord::default()
            };
            cluster.send(1, CommandKind::BroadcastSignal, Key::NONE, go.to_bytes());
            cluster.set_variables(instance, json!({"rounds": round}), false);
            cluster.advance(1_000);
        }
        cluster.check_empty();
    }
}
