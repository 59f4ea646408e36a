//! Which Zeebe extensions a BPMN element of a new deployment may have, and how many.

use beegate_model::{Behaviour, Release};
use roxmltree::Node;

use crate::error::Findings;
use crate::xml::{NodeExt, is_flow_node};

/// Validates the set of extensions of an element.
pub(super) fn check(element: Node<'_, '_>, release: Release, findings: &mut Findings) {
    let Some(tag) = element.bpmn().filter(|_| element.extensions().next().is_some()) else {
        return;
    };
    for name in at_most_once(tag).filter(|name| count(element, name) > 1) {
        if is_known(name, release) {
            let message = format!(
                "Must have exactly one 'zeebe:{name}' extension element when exists. Please check \
                 process definition XML and retain only one extension element."
            );
            findings.add(&element.path(), message);
        }
    }
    let newest = Behaviour::StricterExtensions
        .applies(release)
        .then(|| newest_rules(element, tag))
        .flatten();
    let problems = [combination(element, tag), newest].into_iter().flatten().map(str::to_owned);
    for problem in problems.chain(listeners(element, tag)) {
        findings.add(element.label(), problem);
    }
}

/// Whether the release reads an extension. Earlier ones ignore it.
pub(super) fn is_known(extension: &str, release: Release) -> bool {
    match extension {
        "linkedResources" | "linkedResource" => Behaviour::LinkedResources.applies(release),
        "adHoc" => Behaviour::AdHocSubProcesses.applies(release),
        "conditionalFilter" => Behaviour::ConditionalEvents.applies(release),
        "jobPriorityDefinition" | "agentDefinition" => {
            Behaviour::StricterExtensions.applies(release)
        }
        _ => true,
    }
}

fn named<'a, 'i>(element: Node<'a, 'i>, name: &str) -> impl Iterator<Item = Node<'a, 'i>> {
    element.extensions().filter(move |extension| extension.tag_name().name() == name)
}

fn count(element: Node<'_, '_>, name: &str) -> usize {
    named(element, name).count()
}

fn at_most_once(tag: &str) -> impl Iterator<Item = &'static str> {
    let own = match tag {
        "process" => "versionTag jobPriorityDefinition",
        "serviceTask" => "taskHeaders linkedResources jobPriorityDefinition agentDefinition",
        "sendTask" => "taskHeaders linkedResources jobPriorityDefinition",
        "userTask" => {
            "userTask assignmentDefinition formDefinition taskHeaders taskSchedule \
             priorityDefinition taskListeners"
        }
        "businessRuleTask" => "taskDefinition taskHeaders calledDecision jobPriorityDefinition",
        "scriptTask" => "taskDefinition taskHeaders script jobPriorityDefinition",
        "endEvent" | "intermediateThrowEvent" => "taskDefinition",
        "callActivity" => "calledElement",
        "adHocSubProcess" => "adHoc agentDefinition",
        "multiInstanceLoopCharacteristics" => "loopCharacteristics",
        _ => "",
    };
    let shared = if is_flow_node(tag) { "ioMapping executionListeners" } else { "" };
    own.split_whitespace().chain(shared.split_whitespace())
}

/// Rejects extensions that exclude each other.
fn combination(element: Node<'_, '_>, tag: &str) -> Option<&'static str> {
    let has = |name| count(element, name) > 0;
    let has_task_listeners =
        named(element, "taskListeners").any(|it| it.zeebe_children("taskListener").count() > 0);
    Some(match tag {
        "businessRuleTask" if has("calledDecision") && has("taskDefinition") => {
            "Must have either one 'zeebe:calledDecision' or one 'zeebe:taskDefinition' extension \
             element"
        }
        "sendTask" if has("publishMessage") && has("taskDefinition") => {
            "Must have either one 'zeebe:publishMessage' or one 'zeebe:taskDefinition' extension \
             element"
        }
        "adHocSubProcess" if has("taskDefinition") && !element.flag("cancelRemainingInstances") => {
            "Must not define cancelRemainingInstances in combination with zeebe:taskDefinition."
        }
        _ if has_task_listeners && !has("userTask") => {
            "Task listeners are only allowed on Camunda user tasks."
        }
        _ => return None,
    })
}

/// The rules that 8.10 added.
fn newest_rules(element: Node<'_, '_>, tag: &str) -> Option<&'static str> {
    let has = |name| count(element, name) > 0;
    let agent = named(element, "agentDefinition").next().and_then(|it| it.attribute("agentType"));
    let is_public = named(element, "properties").flat_map(|it| it.children()).any(|it| {
        it.attribute("name") == Some("publicAccess") && it.attribute("value") == Some("true")
    });
    Some(match (tag, agent) {
        ("startEvent", _) if is_public => {
            "Start event forms with public access enabled are not supported. Please remove the \
             'publicAccess' property or set it to 'false'"
        }
        ("scriptTask" | "businessRuleTask", _)
            if has("jobPriorityDefinition") && !has("taskDefinition") =>
        {
            "'zeebe:jobPriorityDefinition' is only allowed in job-worker mode \
             ('zeebe:taskDefinition')"
        }
        ("process", _)
        | ("serviceTask", Some("aiAgentTask" | "external"))
        | ("adHocSubProcess", Some("aiAgentSubProcess" | "external")) => return None,
        (_, Some("aiAgentTask")) => "agentType 'aiAgentTask' is only allowed on a service task.",
        (_, Some("aiAgentSubProcess")) => {
            "agentType 'aiAgentSubProcess' is only allowed on an ad-hoc sub-process."
        }
        (_, Some("external")) => {
            "agentType 'external' is only allowed on a service task or an ad-hoc sub-process."
        }
        _ => return None,
    })
}

/// Rejects execution listeners that the element cannot run.
fn listeners(element: Node<'_, '_>, tag: &str) -> Option<String> {
    let is = |definition| element.bpmn_children(definition).next().is_some();
    let holder = named(element, "executionListeners").next()?;
    let all = || holder.zeebe_children("executionListener");
    let at_end = all().any(|it| it.attribute("eventType") == Some("end"));
    Some(match tag {
        "endEvent" if is("errorEventDefinition") && at_end => {
            "Execution listeners of type 'end' are not supported by [error] end events".to_owned()
        }
        "boundaryEvent" if is("compensateEventDefinition") => {
            "Execution listeners of type 'start' and 'end' are not supported by [compensation] \
             boundary events"
                .to_owned()
        }
        _ if tag != "process" && !is_flow_node(tag) && all().next().is_some() => {
            format!("Execution listeners are not supported for the '{tag}' element.")
        }
        _ => return None,
    })
}
