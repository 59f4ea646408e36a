//! The commonly violated rules of the BPMN XML schema: order of children, stray text, attributes
//! and ids.
//!
//! Like a Camunda broker, this stops at the first error.

use std::collections::HashSet;

use roxmltree::{Document, Node};

use crate::error::BpmnError;
use crate::xml::{BPMN, NodeExt};

/// Attributes that some BPMN element may have.
const ATTRIBUTES: &[&str] = &[
    "activityRef",
    "associationDirection",
    "attachedToRef",
    "behavior",
    "calledChoreographyRef",
    "calledCollaborationRef",
    "calledElement",
    "cancelActivity",
    "cancelRemainingInstances",
    "capacity",
    "categoryValueRef",
    "completionQuantity",
    "correlationKeyRef",
    "correlationPropertyRef",
    "dataObjectRef",
    "dataStoreRef",
    "default",
    "definition",
    "definitionalCollaborationRef",
    "direction",
    "errorCode",
    "errorRef",
    "escalationCode",
    "escalationRef",
    "evaluatesToTypeRef",
    "eventGatewayType",
    "exporter",
    "exporterVersion",
    "expressionLanguage",
    "gatewayDirection",
    "id",
    "implementation",
    "implementationRef",
    "importType",
    "initiatingParticipantRef",
    "innerConversationNodeRef",
    "innerMessageFlowRef",
    "inputDataRef",
    "instantiate",
    "isClosed",
    "isCollection",
    "isExecutable",
    "isForCompensation",
    "isImmediate",
    "isInterrupting",
    "isRequired",
    "isSequential",
    "isUnlimited",
    "itemKind",
    "itemRef",
    "itemSubjectRef",
    "language",
    "location",
    "loopMaximum",
    "loopType",
    "maximum",
    "messageRef",
    "method",
    "minimum",
    "mustUnderstand",
    "name",
    "namespace",
    "noneBehaviorEventRef",
    "oneBehaviorEventRef",
    "operationRef",
    "ordering",
    "outerConversationNodeRef",
    "outerMessageFlowRef",
    "outputDataRef",
    "parallelMultiple",
    "parameterRef",
    "partitionElementRef",
    "processRef",
    "processType",
    "scriptFormat",
    "scriptLanguage",
    "signalRef",
    "sourceRef",
    "startQuantity",
    "structureRef",
    "targetNamespace",
    "targetRef",
    "testBefore",
    "textFormat",
    "triggeredByEvent",
    "type",
    "typeLanguage",
    "value",
    "waitForCompletion",
];

/// The boolean attributes.
const BOOLEANS: &[&str] = &[
    "cancelActivity",
    "instantiate",
    "isClosed",
    "isCollection",
    "isExecutable",
    "isForCompensation",
    "isImmediate",
    "isInterrupting",
    "isSequential",
    "parallelMultiple",
    "triggeredByEvent",
    "waitForCompletion",
];

/// Validates a document.
pub(crate) fn document(document: &Document<'_>) -> Result<(), BpmnError> {
    let mut ids = HashSet::new();
    for node in document.descendants().filter(Node::is_element) {
        let found = if node.bpmn().is_some() { first_error(node) } else { None };
        let repeated = node.attribute("id").filter(|id| has_ids(node) && !ids.insert(*id));
        let repeated = repeated.map(|id| {
            (node, format!("cvc-id.2: There are multiple occurrences of ID value '{id}'."))
        });
        if let Some((node, message)) = found.or(repeated) {
            // Stray text is reported at the end of its element.
            let at = if message.contains("element-only") {
                node.range().end
            } else {
                node.range().start
            };
            let line = document.text_pos_at(at).row;
            return Err(BpmnError::Schema { line, message });
        }
    }
    Ok(())
}

/// The `id` attributes of extension elements need not be unique.
fn has_ids(node: Node<'_, '_>) -> bool {
    node.tag_name().namespace().is_some_and(|namespace| namespace.contains("/BPMN/"))
}

fn first_error<'a, 'i>(node: Node<'a, 'i>) -> Option<(Node<'a, 'i>, String)> {
    for attribute in node.attributes().filter(|attribute| attribute.namespace().is_none()) {
        let (name, value) = (attribute.name(), attribute.value());
        if !ATTRIBUTES.contains(&name) {
            let tag = tag(node);
            let text = format!(
                "cvc-complex-type.3.2.2: Attribute '{name}' is not allowed to appear in element '{tag}'."
            );
            return Some((node, text));
        }
        let kind = if name == "id" && !is_name(value) {
            "NCName"
        } else if BOOLEANS.contains(&name) && !matches!(value.trim(), "true" | "false" | "1" | "0")
        {
            "boolean"
        } else {
            continue;
        };
        let text =
            format!("cvc-datatype-valid.1.2.1: '{value}' is not a valid value for '{kind}'.");
        return Some((node, text));
    }
    let is_text = |child: &Node<'_, '_>| {
        child.is_text() && child.text().is_some_and(|text| !text.trim().is_empty())
    };
    if !allows_text(node) && node.children().any(|child| is_text(&child)) {
        let tag = tag(node);
        let text = format!(
            "cvc-complex-type.2.3: Element '{tag}' cannot have character [children], because the type's content type is element-only."
        );
        return Some((node, text));
    }
    let in_process = node.bpmn() == Some("process");
    let mut last = 0;
    for child in node.children() {
        let Some(rank) = child.bpmn().and_then(|name| rank(name, in_process)) else { continue };
        if rank < last {
            let name = child.tag_name().name();
            let text = format!(
                "cvc-complex-type.2.4.a: Invalid content was found starting with element '{{\"{BPMN}\":{name}}}'."
            );
            return Some((child, text));
        }
        last = rank;
    }
    None
}

/// The name with the prefix that the document uses.
fn tag(node: Node<'_, '_>) -> String {
    let name = node.tag_name().name();
    match node.lookup_prefix(BPMN).filter(|prefix| !prefix.is_empty()) {
        Some(prefix) => format!("{prefix}:{name}"),
        None => name.to_owned(),
    }
}

fn is_name(text: &str) -> bool {
    let mut letters = text.trim().chars();
    letters.next().is_some_and(|first| first.is_alphabetic() || first == '_')
        && letters.all(|c| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '\u{b7}'))
}

/// Whether the element may contain text.
fn allows_text(node: Node<'_, '_>) -> bool {
    let name = node.bpmn().unwrap_or_default();
    let structured = ["Event", "Task", "Gateway", "Definition", "Characteristics"];
    !(structured.iter().any(|end| name.ends_with(end))
        || matches!(
            name,
            "definitions"
                | "process"
                | "extensionElements"
                | "task"
                | "subProcess"
                | "callActivity"
                | "sequenceFlow"
                | "message"
                | "error"
                | "signal"
                | "escalation"
        ))
}

/// The rank of a child in the required order of siblings, or `None` if its position is not checked.
fn rank(name: &str, in_process: bool) -> Option<u8> {
    Some(match name {
        "documentation" => 0,
        "extensionElements" => 1,
        "auditing" => 2,
        "monitoring" => 3,
        "incoming" => 4,
        "outgoing" => 5,
        "ioSpecification" if !in_process => 6,
        "property" => 7,
        "laneSet" => 20,
        "textAnnotation" | "association" | "group" => 22,
        "dataObject"
        | "dataObjectReference"
        | "dataStoreReference"
        | "sequenceFlow"
        | "task"
        | "subProcess"
        | "adHocSubProcess"
        | "transaction"
        | "callActivity" => 21,
        _ if name.ends_with("Event") || name.ends_with("Task") || name.ends_with("Gateway") => 21,
        _ => return None,
    })
}
