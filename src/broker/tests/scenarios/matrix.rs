//! Each kind of element, in each container, under each disturbance.
//!
//! ```text
//! start ─ fork ┬─ box( before ─ x ─ after ) ─ done
//!              └─ side ─ choice ─ (end | terminate | compensate)
//! ```
//!
//! The disturbance comes while `x` waits. The expected outcomes follow from the rules of Camunda's
//! documentation that `expected` names.

use std::collections::BTreeMap;

use serde_json::json;

use super::elements::{DECISIONS, KINDS, Kind, compensated, shared};
use super::models::{
    ad_hoc, associations_last, boundary, choice, definitions, element, end, escalation,
    event_sub_process, executable, flows, for_each, gateway, message, on_escalation, on_message,
    on_signal, signal, start, sub_process, task, throw, throwing_end, when,
};
use super::world::{TENANT, World};
use beegate_model::{CommandKind, Key};
use beegate_wire::record::{JobBatchRecord, Record as _};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Container {
    SubProcess,
    EventSubProcess,
    CallActivity,
    AdHoc,
    /// The sub-process around `x` is multi-instance.
    Loop {
        sequential: bool,
    },
    /// `x` itself is multi-instance.
    Repeated {
        sequential: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Disturbance {
    Nothing,
    InterruptingBoundary,
    NonInterruptingBoundary,
    OwnBoundary,
    EarlyCompensation,
    LateCompensation,
    Termination,
    Cancellation,
    Move,
    Removal,
    Migration,
    Suspension,
    RestartFromLog,
    RestartFromSnapshot,
}

const DISTURBANCES: [Disturbance; 14] = {
    use Disturbance::*;
    [
        Nothing,
        InterruptingBoundary,
        NonInterruptingBoundary,
        OwnBoundary,
        EarlyCompensation,
        LateCompensation,
        Termination,
        Cancellation,
        Move,
        Removal,
        Migration,
        Suspension,
        RestartFromLog,
        RestartFromSnapshot,
    ]
};

/// The elements in the container, from `before` on. `version` ends the ids of `x` and `after`.
fn content(kind: Kind, container: Container, version: &str) -> String {
    let x = format!("x{version}");
    let after = format!("after{version}");
    let marker = match container {
        Container::Repeated { sequential } => for_each("items", sequential),
        _ => String::new(),
    };
    let (xml, last) = kind.xml(&x, "x", &marker);
    let mut parts =
        vec![xml, task("before", "work"), task("other", "work"), flows(&format!("before>{x}"))];
    parts.push(compensated("before", "before"));
    if !kind.is_end() {
        parts.extend([task(&after, "work"), flows(&format!("{last}>{after}"))]);
    }
    if kind.is_activity() {
        parts.extend([boundary("skip", &x, true, &on_signal("skip")), flows("skip>other")]);
        parts.push(compensated(&x, "x"));
    }
    parts.concat()
}

fn model(kind: Kind, container: Container, version: &str) -> String {
    let content = content(kind, container, version);
    let scope = associations_last(&[start("in"), flows("in>before"), content.clone()].concat());
    let mut child = String::new();
    let boxed = match container {
        Container::SubProcess | Container::Repeated { .. } => sub_process("box", &scope),
        Container::Loop { sequential } => {
            sub_process("box", &(for_each("items", sequential) + &scope))
        }
        Container::EventSubProcess => {
            let body = associations_last(&(flows("handler-start>before") + &content));
            let handler = event_sub_process("handler", false, &on_escalation("open"), &body);
            let opening =
                [start("in"), throwing_end("open", &on_escalation("open")), flows("in>open")];
            sub_process("box", &(opening.concat() + &handler))
        }
        Container::AdHoc => {
            let first = r#"<zeebe:adHoc activeElementsCollection="=[&quot;before&quot;]"/>"#;
            ad_hoc("box", first, &associations_last(&content))
        }
        Container::CallActivity => {
            child = executable(&format!("child{version}"), &scope);
            element("callActivity", "box", r#"<zeebe:calledElement processId="child"/>"#)
        }
    };
    let main = [
        start("start"),
        gateway("parallel", "fork"),
        boxed,
        boundary("stop", "box", true, &on_message("stop")),
        boundary("note", "box", false, &on_message("note")),
        ["done", "handled", "side"].map(|id| task(id, "work")).concat(),
        choice("choice", "end"),
        end("end"),
        throwing_end("terminate", "<bpmn:terminateEventDefinition/>"),
        throw("compensate", "<bpmn:compensateEventDefinition/>"),
        flows("start>fork>box>done, fork>side>choice>end, stop>handled, note>handled"),
        when("choice", "terminate", r#"=next = "terminate""#),
        when("choice", "compensate", r#"=next = "compensate""#),
    ];
    let roots =
        [message("stop", "=key"), message("note", "=key"), signal("skip"), escalation("open")];
    let main = executable(&format!("main{version}"), &main.concat());
    definitions(&[roots.concat(), shared(), main, child].concat())
}

/// How often elements complete or are terminated, and how the instance ends.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Outcome {
    x: usize,
    x_terminated: usize,
    after: usize,
    other: usize,
    done: usize,
    handled: usize,
    undo_before: usize,
    undo_x: usize,
    is_canceled: bool,
}

/// The number of instances of `x` that wait at the same time.
fn waiting(container: Container) -> usize {
    match container {
        Container::Loop { sequential: false } | Container::Repeated { sequential: false } => 2,
        _ => 1,
    }
}

fn expected(kind: Kind, container: Container, disturbance: Disturbance) -> Outcome {
    let (passes, instances) = match container {
        Container::Loop { .. } => (2, 2),
        Container::Repeated { .. } => (1, 2),
        _ => (1, 1),
    };
    let follows = usize::from(!kind.is_end());
    let plain = Outcome { x: instances, after: passes * follows, done: 1, ..Outcome::default() };
    let ended = Outcome { x_terminated: waiting(container), ..Outcome::default() };
    // Each waiting token continues at `other`. A multi-instance activity is left as a whole, and a
    // sequential sub-process goes on with its second item.
    let rest = usize::from(container == Container::Loop { sequential: true });
    let diverted =
        Outcome { x: rest, after: rest * follows, other: passes - rest, done: 1, ..ended };
    match disturbance {
        Disturbance::InterruptingBoundary => Outcome { handled: 1, ..ended },
        Disturbance::NonInterruptingBoundary => Outcome { handled: 1, ..plain },
        Disturbance::OwnBoundary if !kind.is_activity() => plain,
        // Start listeners run before an element subscribes to its events. A body has none.
        Disturbance::OwnBoundary if kind.is_held() && passes == instances => plain,
        Disturbance::OwnBoundary | Disturbance::Move => diverted,
        Disturbance::LateCompensation => match container {
            // Compensation reaches into completed embedded sub-processes only.
            Container::CallActivity | Container::EventSubProcess => plain,
            // A handler runs for each completion, but once for a multi-instance activity.
            _ => Outcome {
                undo_before: passes,
                undo_x: passes * usize::from(kind.is_activity()),
                ..plain
            },
        },
        // The last element of a called process cannot be terminated.
        Disturbance::Removal if container == Container::CallActivity => plain,
        // A scope is terminated with its last element, and takes no flow.
        Disturbance::Removal | Disturbance::Termination => ended,
        Disturbance::Cancellation => Outcome { is_canceled: true, ..ended },
        // Handlers in an active sub-process are not invoked.
        Disturbance::EarlyCompensation
        | Disturbance::Nothing
        | Disturbance::Migration
        | Disturbance::Suspension
        | Disturbance::RestartFromLog
        | Disturbance::RestartFromSnapshot => plain,
    }
}

/// Completes `side`, which then takes the flow to `next`.
fn continue_side(world: &mut World, next: &str) {
    let job = world.view().jobs.into_iter().find(|job| &*job.element_id == "side").unwrap();
    world.call(CommandKind::CompleteJob, job.key, json!({"variables": {"next": next}})).unwrap();
}

/// Migrates the instance of `x`. Only the types of element that Camunda lists are supported.
fn migrate(world: &mut World, kind: Kind, targets: &BTreeMap<String, i64>) {
    let view = world.view();
    let x = view.instances("x")[0];
    let ids = x.definition.process.elements.iter().skip(1).map(|it| it.id.as_str());
    let renamed = |id| if id == "x" { "x2" } else { id };
    let pairs: Vec<_> = ids.filter(|id| *id != "after").map(|id| (id, renamed(id))).collect();
    let target = targets[&format!("{}2", x.definition.process_id())];
    let migrated = world.migrate(x.process_instance, target, &pairs);
    if matches!(kind.tag, "task" | "manualTask" | "intermediateThrowEvent" | "endEvent") {
        assert!(migrated.unwrap_err().contains("'x' has an unsupported type"));
    } else {
        migrated.unwrap();
        assert_eq!(world.view().instances("x2").len(), view.instances("x").len());
    }
}

/// Suspends the instance of `x`, tries to advance it, and resumes it.
fn suspend(world: &mut World) {
    let view = world.view();
    let instance = view.instances("x")[0].process_instance;
    world.call(CommandKind::SuspendProcessInstance, instance, json!({})).unwrap();
    let poll = json!({"type": "work", "timeout": 1_000_000_000, "maxJobsToActivate": 9, "tenantIds": [TENANT]});
    let batch = world.call(CommandKind::ActivateJobs, Key::NONE, poll).unwrap();
    let jobs = JobBatchRecord::from_bytes(&batch).unwrap().jobs;
    assert!(jobs.iter().all(|job| job.process_instance_key != instance.0));
    for element in view.elements.values().filter(|it| it.element().id != "side") {
        world.advance(&view, element.key);
    }
    assert_eq!(world.check().instances("x").len(), view.instances("x").len());
    world.call(CommandKind::ResumeProcessInstance, instance, json!({})).unwrap();
}

fn disturb(
    world: &mut World,
    kind: Kind,
    disturbance: Disturbance,
    targets: &BTreeMap<String, i64>,
) {
    let view = world.view();
    let x = view.instances("x")[0];
    match disturbance {
        Disturbance::Nothing => {}
        Disturbance::InterruptingBoundary => world.publish("stop"),
        Disturbance::NonInterruptingBoundary => world.publish("note"),
        Disturbance::OwnBoundary => world.broadcast("skip"),
        Disturbance::EarlyCompensation => continue_side(world, "compensate"),
        Disturbance::LateCompensation => {
            world.run(|id| id != "side");
            continue_side(world, "compensate");
        }
        Disturbance::Termination => continue_side(world, "terminate"),
        Disturbance::Cancellation => {
            world.call(CommandKind::CancelProcessInstance, x.root, json!({})).unwrap();
        }
        Disturbance::Move => {
            let moved = json!({
                "sourceElementId": "x", "targetElementId": "other", "inferAncestorScopeFromSourceHierarchy": true,
            });
            world.modify(x.process_instance, json!({"moveInstructions": [moved]})).unwrap();
        }
        Disturbance::Removal => {
            let removed = |it: &beegate_engine::ElementRef| json!({"elementInstanceKey": it.key.0});
            let instructions: Vec<_> = view.instances("x").into_iter().map(removed).collect();
            let modified =
                world.modify(x.process_instance, json!({"terminateInstructions": instructions}));
            assert_eq!(modified.is_ok(), x.process_instance == x.root, "{modified:?}");
        }
        Disturbance::Migration => migrate(world, kind, targets),
        Disturbance::Suspension => suspend(world),
        Disturbance::RestartFromLog => world.restart(),
        Disturbance::RestartFromSnapshot => {
            world.take_snapshot();
            world.restart();
        }
    }
}

fn outcome(world: &World, instance: Key) -> Outcome {
    let count = |id: &str, completed| {
        let of = |id: String| world.history.ended.get(&(id, completed)).copied().unwrap_or(0);
        of(id.to_owned()) + of(format!("{id}2"))
    };
    let found = world.index.items("process-instances", &format!("processInstanceKey = {instance}"));
    Outcome {
        x: count("x", true),
        x_terminated: count("x", false),
        after: count("after", true),
        other: count("other", true),
        done: count("done", true),
        handled: count("handled", true),
        undo_before: count("undo-before", true),
        undo_x: count("undo-x", true),
        is_canceled: found[0]["state"] == "TERMINATED",
    }
}

fn check_all(container: Container) {
    let fits = |kind: &Kind| match container {
        Container::Repeated { .. } => kind.is_activity(),
        Container::AdHoc => !kind.is_end(),
        _ => true,
    };
    for kind in KINDS.into_iter().filter(fits) {
        let mut world = World::new();
        let second =
            world.deploy(&[("second.bpmn", &model(kind, container, "2"))]).processes_metadata;
        let targets =
            second.into_iter().map(|it| (it.bpmn_process_id, it.process_definition_key)).collect();
        world.deploy(&[("first.bpmn", &model(kind, container, "")), DECISIONS]);
        for disturbance in DISTURBANCES {
            // The output is shown if the test fails.
            println!("{} in {container:?} under {disturbance:?}", kind.name);
            world.take_snapshot();
            world.history.ended.clear();
            let instance = world.start("main");
            world.run(|id| id == "before");
            assert_eq!(world.view().instances("x").len(), waiting(container));
            disturb(&mut world, kind, disturbance, &targets);
            world.check();
            world.run(|_| true);
            assert!(world.check().elements.is_empty(), "the instance does not end");
            assert_eq!(outcome(&world, instance), expected(kind, container, disturbance));
        }
    }
}

#[test]
fn in_a_sub_process() {
    check_all(Container::SubProcess);
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn in_an_event_sub_process() {
    check_all(Container::EventSubProcess);
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn in_a_called_process() {
    check_all(Container::CallActivity);
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn in_an_ad_hoc_sub_process() {
    check_all(Container::AdHoc);
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn in_a_parallel_sub_process() {
    check_all(Container::Loop { sequential: false });
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn in_a_sequential_sub_process() {
    check_all(Container::Loop { sequential: true });
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn as_a_parallel_activity() {
    check_all(Container::Repeated { sequential: false });
}

#[test]
#[ignore = "exhaustive; .ci/run includes it"]
fn as_a_sequential_activity() {
    check_all(Container::Repeated { sequential: true });
}
