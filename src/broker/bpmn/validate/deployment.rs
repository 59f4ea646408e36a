//! Rules that apply only to new deployments.
//!
//! Camunda rejects these models, but the engine can run them and earlier releases accepted them. A
//! stored definition is parsed again at every start, so it must not be checked against these rules.

use beegate_feel::{Expression, Value, parse_due_date};
use roxmltree::Node;

use super::process::{duplicates, message_name, triggers, unique_names};
use crate::error::Findings;
use crate::model::{BUSINESS_ID_CHARS_MAX, ElementIndex, ElementKind, Process, Trigger};
use crate::xml::NodeExt;

/// Validates an executable process, given as XML and as parsed.
pub(crate) fn new_process(node: Node<'_, '_>, process: &Process, findings: &mut Findings) {
    for element in node.descendants() {
        let Some(tag) = element.bpmn() else { continue };
        repeated_extensions(element, tag, findings);
        for extension in element.extensions() {
            let mut report = |message: String| findings.add(&extension.path(), message);
            check_extension(element, extension, &mut report);
        }
        check_element(element, tag, findings);
    }
    let starts = &process.element(ElementIndex::PROCESS).starts;
    let names = triggers(process, starts).filter_map(message_name).collect();
    unique_names(names, "message", &process.id, findings);
    for element in &process.elements {
        if matches!(element.kind, ElementKind::EventBasedGateway) {
            let events = element.outgoing.iter().map(|flow| process.flow(*flow).target);
            unique_conditions(process, &events.collect::<Vec<_>>(), &element.id, findings);
        }
    }
}

/// A message that only starts processes must start a single one of its file.
pub(crate) fn start_messages(root: Node<'_, '_>, findings: &mut Findings) {
    let (mut starting, mut others) = (Vec::new(), Vec::new());
    for node in root.bpmn_children("process").flat_map(|process| process.descendants()) {
        let Some(message) = node.attribute("messageRef") else { continue };
        let mut around = node.ancestors().skip(1).map(|ancestor| ancestor.bpmn());
        match (around.next().flatten(), around.next().flatten()) {
            (Some("startEvent"), Some("process")) => starting.push(message),
            _ => others.push(message),
        }
    }
    for message in duplicates(starting).into_iter().filter(|message| !others.contains(message)) {
        findings.add(message, "A message cannot be referred by more than one start event");
    }
}

fn unique_conditions(
    process: &Process,
    events: &[ElementIndex],
    id: &str,
    findings: &mut Findings,
) {
    let conditions = triggers(process, events).filter_map(|trigger| match trigger {
        Trigger::Condition(condition) => Some(condition.expression.text()),
        _ => None,
    });
    for text in duplicates(conditions.collect()) {
        let message = format!(
            "Multiple conditional event definitions with the same condition expression '={text}' are not allowed."
        );
        findings.add(id, message);
    }
}

fn count(element: Node<'_, '_>, name: &str) -> usize {
    element.extensions().filter(|extension| extension.tag_name().name() == name).count()
}

/// Rejects the extensions that an element of this type may have only once.
fn repeated_extensions(element: Node<'_, '_>, tag: &str, findings: &mut Findings) {
    let own: &[&str] = match tag {
        "process" => &["versionTag"],
        "serviceTask" | "sendTask" => &["taskHeaders"],
        "userTask" => &[
            "userTask",
            "assignmentDefinition",
            "formDefinition",
            "taskHeaders",
            "taskSchedule",
            "priorityDefinition",
            "taskListeners",
        ],
        "businessRuleTask" => &["taskHeaders", "calledDecision"],
        "scriptTask" => &["taskHeaders", "script"],
        "endEvent" | "intermediateThrowEvent" => &["taskDefinition"],
        "callActivity" => &["calledElement"],
        "multiInstanceLoopCharacteristics" => &["loopCharacteristics"],
        _ => &[],
    };
    let all = own.iter().chain(&["ioMapping", "executionListeners"]);
    for name in all.filter(|name| count(element, name) > 1) {
        let message = format!(
            "Must have exactly one 'zeebe:{name}' extension element when exists. Please check \
             process definition XML and retain only one extension element."
        );
        findings.add(&element.path(), message);
    }
}

fn check_element(element: Node<'_, '_>, tag: &str, findings: &mut Findings) {
    let is = |definition| element.bpmn_children(definition).next().is_some();
    let has = |name| count(element, name) > 0;
    let holder = element.extensions().find(|it| it.tag_name().name() == "executionListeners");
    let listeners = || holder.iter().flat_map(|it| it.zeebe_children("executionListener"));
    let listens = |event| listeners().any(|it| it.attribute("eventType") == Some(event));
    let message = match tag {
        "endEvent" if is("errorEventDefinition") && listens("end") => {
            "Execution listeners of type 'end' are not supported by [error] end events"
        }
        "boundaryEvent" if is("compensateEventDefinition") && listeners().next().is_some() => {
            "Execution listeners of type 'start' and 'end' are not supported by [compensation] \
             boundary events"
        }
        "sequenceFlow" if listeners().next().is_some() => {
            "Execution listeners are not supported for the 'sequenceFlow' element."
        }
        "businessRuleTask" if has("calledDecision") && has("taskDefinition") => {
            "Must have either one 'zeebe:calledDecision' or one 'zeebe:taskDefinition' extension \
             element"
        }
        "adHocSubProcess"
            if has("taskDefinition")
                && element.attribute("cancelRemainingInstances") == Some("false") =>
        {
            "Must not define cancelRemainingInstances in combination with zeebe:taskDefinition."
        }
        _ => return,
    };
    findings.add(element.label(), message);
}

fn check_extension(element: Node<'_, '_>, extension: Node<'_, '_>, report: &mut dyn FnMut(String)) {
    let fixed = |name| extension.filled(name).filter(|text| !text.trim_start().starts_with('='));
    let name = extension.tag_name().name();
    if matches!(name, "calledElement" | "calledDecision" | "formDefinition")
        && extension.filled("versionTag").is_some()
        && extension.attribute("bindingType") != Some("versionTag")
    {
        report("Attribute 'versionTag' may only be used if 'bindingType' is 'versionTag'".into());
    }
    match name {
        "taskListeners" => {
            let is_empty = extension.zeebe_children("taskListener").next().is_none();
            if !is_empty && count(element, "userTask") == 0 {
                report("Task listeners are only allowed on Camunda user tasks.".into());
            }
        }
        "priorityDefinition" => {
            let is_valid = |text: &&str| text.trim().parse().is_ok_and(|it: u8| it <= 100);
            if let Some(text) = fixed("priority").filter(|text| !is_valid(text)) {
                report(format!("Priority must be a number between 0 and 100, but was '{text}'."));
            }
        }
        "taskSchedule" => {
            let dates = ["dueDate", "followUpDate"].into_iter().filter_map(fixed);
            for text in dates.filter(|text| parse_due_date(&Value::string(text)).is_err()) {
                report(format!("Expected a date and time in ISO 8601, but found '{text}'."));
            }
        }
        "calledDecision" => check_syntax(extension, "versionTag", report),
        "calledElement" => {
            check_syntax(extension, "businessId", report);
            if fixed("businessId").is_some_and(|id| id.chars().count() > BUSINESS_ID_CHARS_MAX) {
                report(format!("The business id exceeds {BUSINESS_ID_CHARS_MAX} characters."));
            }
        }
        "conditionalFilter" => {
            let events =
                extension.filled("variableEvents").into_iter().flat_map(|it| it.split(','));
            for event in events.map(str::trim).filter(|it| !matches!(*it, "create" | "update")) {
                report(format!(
                    "Variable event '{event}' is not valid. Must be one of: create, update or a \
                     comma-separated list of both."
                ));
            }
        }
        "linkedResources" => {
            extension.zeebe_children("linkedResource").for_each(|link| check_link(link, report));
        }
        _ => {}
    }
}

fn check_link(link: Node<'_, '_>, report: &mut dyn FnMut(String)) {
    let binding = link.filled("bindingType");
    if !matches!(binding, None | Some("latest" | "deployment" | "versionTag")) {
        report("Attribute 'bindingType' must be one of: latest, deployment, versionTag".into());
    }
    let tag = (binding == Some("versionTag")).then_some("versionTag");
    let required = ["resourceId", "resourceType"].into_iter().chain(tag);
    for name in required.filter(|name| link.filled(name).is_none()) {
        report(format!("Attribute '{name}' must be present and not empty"));
    }
    check_syntax(link, "resourceId", report);
}

fn check_syntax(extension: Node<'_, '_>, attribute: &str, report: &mut dyn FnMut(String)) {
    if let Some(Err(error)) = extension.filled(attribute).map(Expression::parse) {
        report(format!("Failed to parse the expression of attribute '{attribute}': {error}"));
    }
}
