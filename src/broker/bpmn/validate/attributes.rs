//! Camunda's rules for the attributes of Zeebe extensions in a new deployment.
//!
//! They apply wherever an extension appears, even on an element that ignores it.

use beegate_feel::Expression;
use beegate_model::{Behaviour, JavaTime, Release};
use roxmltree::Node;

use super::extensions::is_known;
use super::process::duplicates;
use super::secrets;
use crate::error::{not_an_expression, space_before_equals, unparsable};
use crate::model::{BUSINESS_ID_CHARS_MAX, TaskEvent};
use crate::xml::NodeExt;

/// The start of header keys that the engine sets itself.
const RESERVED_HEADERS: &str = "io.camunda.zeebe:";
/// Words that cannot be the target of a mapping.
const RESERVED_TARGETS: &str =
    "null, true, false, function, if, then, else, for, between, instance, of";

type Report<'r> = &'r mut dyn FnMut(String);

/// Validates an extension element, or an element inside one.
pub(super) fn check(node: Node<'_, '_>, release: Release, report: Report<'_>) {
    let name = node.tag_name().name();
    if !is_known(name, release) {
        return;
    }
    for attribute in required(name, release).iter().filter(|it| node.filled(it).is_none()) {
        report(format!("Attribute '{attribute}' must be present and not empty"));
    }
    let (only_expressions, any_text) = expressions(name);
    for attribute in only_expressions.iter().chain(any_text) {
        let Some(text) = node.attribute(*attribute).filter(|it| !it.is_empty()) else { continue };
        if let Err(error) = Expression::parse_strict(text) {
            report(unparsable(text, &error));
        } else if let Some(problem) = space_before_equals(text) {
            report(problem);
        } else if only_expressions.contains(attribute) && !text.starts_with('=') {
            report(not_an_expression(text));
        }
    }
    if Behaviour::Secrets.applies(release) {
        secrets::problem(node).into_iter().for_each(&mut *report);
    }
    if matches!(name, "calledElement" | "calledDecision" | "formDefinition" | "linkedResource") {
        binding(node, report);
    }
    match name {
        "input" | "output" => node.filled("target").and_then(target).into_iter().for_each(report),
        "taskHeaders" => headers(node, report),
        "executionListener" | "taskListener" => listener(node, release, report),
        "formDefinition" => form(node, report),
        _ => static_values(node, report),
    }
}

fn required(extension: &str, release: Release) -> &'static [&'static str] {
    match extension {
        "taskDefinition" => &["type"],
        "executionListener" | "taskListener" => &["eventType", "type"],
        "calledElement" => &["processId"],
        "calledDecision" => &["decisionId", "resultVariable"],
        "script" => &["expression", "resultVariable"],
        "subscription" | "publishMessage" => &["correlationKey"],
        "loopCharacteristics" => &["inputCollection"],
        "linkedResource" => &["resourceId", "resourceType"],
        "output" => &["source"],
        "input" if !Behaviour::InputsWithoutSource.applies(release) => &["source"],
        "userTaskForm" if Behaviour::RequiredIds.applies(release) => &["id"],
        _ => &[],
    }
}

/// The attributes that must be expressions, and those that may also be static text.
fn expressions(extension: &str) -> (&'static [&'static str], &'static [&'static str]) {
    match extension {
        "output" => (&["source"], &[]),
        "subscription" => (&["correlationKey"], &[]),
        "loopCharacteristics" => (&["inputCollection", "outputElement"], &[]),
        "script" => (&["expression"], &[]),
        "adHoc" => (&["activeElementsCollection", "outputElement"], &[]),
        "calledDecision" => (&[], &["versionTag"]),
        "calledElement" => (&[], &["businessId"]),
        "linkedResource" => (&[], &["resourceId"]),
        "jobPriorityDefinition" => (&[], &["priority"]),
        _ => (&[], &[]),
    }
}

fn binding(node: Node<'_, '_>, report: Report<'_>) {
    let has_tag = node.filled("versionTag").is_some();
    let message = match node.filled("bindingType") {
        Some("versionTag") if has_tag => return,
        Some("versionTag") => "Attribute 'versionTag' must be present and not empty",
        None | Some("latest" | "deployment") if !has_tag => return,
        None | Some("latest" | "deployment") if node.zeebe() == Some("linkedResource") => return,
        None | Some("latest" | "deployment") => {
            "Attribute 'versionTag' may only be used if 'bindingType' is 'versionTag'"
        }
        Some(_) => "Attribute 'bindingType' must be one of: latest, deployment, versionTag",
    };
    report(message.to_owned());
}

fn target(path: &str) -> Option<String> {
    let is_name = |part: &str| {
        part.starts_with(|c: char| !c.is_ascii_digit())
            && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let problem = if !path.split('.').all(is_name) {
        r"doesn't match the pattern '[a-zA-Z_][a-zA-Z0-9_]*(\.[a-zA-Z_][a-zA-Z0-9_]*)*'".to_owned()
    } else if RESERVED_TARGETS.split(", ").any(|word| word == path) {
        format!("is one of the reserved words ({RESERVED_TARGETS})")
    } else {
        return None;
    };
    Some(format!("Expected path expression '{path}' but {problem}."))
}

fn headers(node: Node<'_, '_>, report: Report<'_>) {
    let keys: Vec<&str> = node.zeebe_children("header").filter_map(|it| it.filled("key")).collect();
    for key in keys.iter().filter(|key| key.starts_with(RESERVED_HEADERS)) {
        report(format!(
            "Attribute 'key' contains '{key}', but header keys starting with '{RESERVED_HEADERS}' \
             are reserved for internal use."
        ));
    }
    for key in duplicates(keys) {
        report(format!("Headers contain duplicate entries for key '{key}'"));
    }
}

fn listener(node: Node<'_, '_>, release: Release, report: Report<'_>) {
    let Some(event) = node.filled("eventType") else { return };
    if node.zeebe() == Some("executionListener") {
        if !Behaviour::BeforeAllAndCancel.applies(release)
            && matches!(event, "beforeAll" | "cancel")
        {
            report(format!("Execution listeners of type '{event}' need Camunda 8.10."));
        }
    } else if !Behaviour::TaskListeners.applies(release) {
        report("Task listeners are not yet supported. They need Camunda 8.8.".to_owned());
    } else if TaskEvent::named(event).is_none() {
        report(format!("Task listeners of type '{event}' are not supported"));
    }
}

fn form(node: Node<'_, '_>, report: Report<'_>) {
    // Only the first one counts, and the others need no search through their siblings.
    if node.prev_siblings().skip(1).any(|it| it.zeebe() == Some("formDefinition")) {
        return;
    }
    let is_native = node.parent().is_some_and(|it| it.zeebe_children("userTask").next().is_some());
    let (name, suffix) =
        if is_native { ("externalReference", " for native user tasks") } else { ("formKey", "") };
    if node.filled("formId").is_some() == node.filled(name).is_some() {
        report(format!(
            "Exactly one of the attributes 'formId, {name}' must be present and not blank{suffix}"
        ));
    }
}

fn priority(text: &str) -> Option<String> {
    if text.is_empty() || text.trim_start().starts_with('=') {
        return None;
    }
    Some(match text.trim().parse::<i32>() {
        Ok(0..=100) => return None,
        Ok(_) => format!("Priority must be a number between 0 and 100, but was '{text}'."),
        Err(_) => format!(
            "Expected static value to be a valid Number between 0 and 100, but found '{text}'."
        ),
    })
}

/// Checks attributes whose value is not an expression.
fn static_values(node: Node<'_, '_>, report: Report<'_>) {
    let fixed = |name| node.filled(name).filter(|text| !text.trim_start().starts_with('='));
    match node.tag_name().name() {
        "priorityDefinition" => {
            node.attribute("priority").and_then(priority).into_iter().for_each(report)
        }
        "jobPriorityDefinition" => {
            if let Some(text) = fixed("priority").filter(|it| it.trim().parse::<i32>().is_err()) {
                report(format!("Expected the priority to be a number but found '{text}'"));
            }
        }
        "taskSchedule" => {
            let dates = ["dueDate", "followUpDate"].into_iter().filter_map(fixed);
            for text in dates.filter(|text| JavaTime::parse(text).is_none()) {
                report(format!(
                    "Expected static value to be a valid DateTime String with an offset, but \
                     found '{text}'."
                ));
            }
        }
        "assignmentDefinition" => {
            let lists = ["candidateGroups", "candidateUsers"].into_iter().filter_map(fixed);
            for text in lists.filter(|text| text.split(',').any(|item| item.trim().is_empty())) {
                report(format!(
                    "Expected static value to be a list of comma-separated values, e.g. 'a,b,c', \
                     but found '{text}'."
                ));
            }
        }
        "calledElement" => {
            let length = fixed("businessId").map_or(0, |id| id.chars().count());
            if length > BUSINESS_ID_CHARS_MAX {
                report(format!("The business id exceeds {BUSINESS_ID_CHARS_MAX} characters."));
            }
        }
        "agentDefinition" => {
            const TYPES: [&str; 3] = ["aiAgentSubProcess", "aiAgentTask", "external"];
            if node.filled("agentType").is_some_and(|name| !TYPES.contains(&name)) {
                report(format!("Attribute 'agentType' must be one of: {}", TYPES.join(", ")));
            }
        }
        "conditionalFilter" => {
            let events = node.attribute("variableEvents").unwrap_or("").split(',').map(str::trim);
            for event in events.filter(|it| !matches!(*it, "" | "create" | "update")) {
                report(format!(
                    "Variable event '{event}' is not valid. Must be one of: create, update or a \
                     comma-separated list of both."
                ));
            }
        }
        _ => {}
    }
}
