//! Parsing of task listeners and execution listeners.

use std::collections::HashSet;

use roxmltree::Node;

use super::attributes::{extension, required};
use super::extensions;
use super::reader::Reader;
use crate::model::{Listener, Listeners, TaskEvent};
use crate::xml::NodeExt;

/// `zeebe:taskListeners`.
pub(super) fn task_listeners(
    reader: &mut Reader<'_, '_, '_>,
    node: Node<'_, '_>,
) -> Vec<(TaskEvent, Listener)> {
    let mut listeners = Vec::new();
    let Some(holder) = extension(node, "taskListeners") else { return listeners };
    for listener in holder.zeebe_children("taskListener") {
        let Some(name) = required(reader, listener, "eventType") else { continue };
        let Some(event) = TaskEvent::named(name) else {
            let message = format!("Task listeners of type '{name}' are not supported");
            reader.findings.add(&listener.path(), message);
            continue;
        };
        listeners.extend(one_listener(reader, node, listener).map(|listener| (event, listener)));
    }
    listeners
}

/// Parses the job type, retries and headers of a listener.
fn one_listener(
    reader: &mut Reader<'_, '_, '_>,
    node: Node<'_, '_>,
    listener: Node<'_, '_>,
) -> Option<Listener> {
    let job_type = required(reader, listener, "type")?;
    let retries = listener.filled("retries").unwrap_or(extensions::DEFAULT_RETRIES);
    let job_type = reader.expression(node.label(), job_type);
    let retries = reader.expression(node.label(), retries);
    let headers = extensions::read_headers(listener.zeebe_children("taskHeaders"));
    Some(Listener { job_type: job_type?, retries: retries?, headers })
}

/// `zeebe:executionListeners` of an element or a process.
pub(super) fn execution_listeners(
    reader: &mut Reader<'_, '_, '_>,
    node: Node<'_, '_>,
) -> Listeners {
    let mut listeners = Listeners::default();
    let Some(holder) = extension(node, "executionListeners") else { return listeners };
    let mut seen = HashSet::new();
    for listener in holder.zeebe_children("executionListener") {
        let event = required(reader, listener, "eventType");
        let job_type = required(reader, listener, "type");
        let (Some(event), Some(job_type)) = (event, job_type) else { continue };
        if !seen.insert((event, job_type)) {
            let message = format!(
                "Found '2' duplicates based on eventType[{event}] and type[{job_type}], these \
                 combinations should be unique."
            );
            reader.findings.add(node.label(), message);
        }
        let Some(listener) = one_listener(reader, node, listener) else { continue };
        let list = match event {
            "beforeAll" => &mut listeners.before_all,
            "start" => &mut listeners.start,
            "end" => &mut listeners.end,
            "cancel" => &mut listeners.cancel,
            other => {
                let message = format!("Execution listeners of type '{other}' are not supported");
                reader.findings.add(node.label(), message);
                continue;
            }
        };
        list.push(listener);
    }
    reject_misplaced(reader, node, &listeners);
    listeners
}

/// Rejects listeners for events that this type of element does not have.
fn reject_misplaced(reader: &mut Reader<'_, '_, '_>, node: Node<'_, '_>, listeners: &Listeners) {
    let tag = node.tag_name().name();
    let is_multi_instance = node.bpmn_children("multiInstanceLoopCharacteristics").next().is_some();
    if !listeners.before_all.is_empty() && !is_multi_instance {
        let message = format!(
            "Execution listeners with event type 'beforeAll' are only supported on multi-instance \
             activities and are not valid on '{tag}'"
        );
        reader.findings.add(node.label(), message);
    }
    if !listeners.cancel.is_empty() && tag != "process" {
        let message = format!(
            "The 'cancel' execution listener event type is not supported for the '{tag}' element. \
             The 'cancel' event type is only supported on the 'process' element."
        );
        reader.findings.add(node.label(), message);
    }
    let misplaced = match tag {
        "startEvent" | "boundaryEvent" if !listeners.start.is_empty() => "start",
        _ if tag.ends_with("Gateway") && !listeners.end.is_empty() => "end",
        _ => return,
    };
    let message =
        format!("Execution listeners of type '{misplaced}' are not supported by '{tag}' elements");
    reader.findings.add(node.label(), message);
}
