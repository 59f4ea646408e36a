//! Dispatch from an XML element to the parser for its type.

use roxmltree::Node;

use super::reader::{Found, Graph, Reader, local};
use super::{activities, ad_hoc, events, extensions};
use crate::model::{Branching, ElementKind, JobTaskKind, PassTask};
use crate::xml::NodeExt;

/// Parses the kind of an element. Returns `None` after reporting a finding.
pub(super) fn read<'a, 'i>(
    reader: &mut Reader<'_, 'a, 'i>,
    found: &Found<'a, 'i>,
    graph: &Graph<'a>,
) -> Option<ElementKind> {
    let node = found.node;
    let tag = node.bpmn()?;
    if node.filled("id").is_none() {
        reader.findings.add(node.label(), "Attribute 'id' must be present and not empty");
    }
    let job = |reader: &mut Reader<'_, 'a, 'i>, kind| {
        Some(ElementKind::JobTask(extensions::job_task(reader, node, kind)?))
    };
    match tag {
        "serviceTask" => job(reader, JobTaskKind::Service),
        "scriptTask" => {
            let script = activities::script(reader, node);
            script.unwrap_or_else(|| job(reader, JobTaskKind::Script))
        }
        "userTask" => activities::user_task(reader, node),
        "sendTask" => job(reader, JobTaskKind::Send),
        "businessRuleTask" => {
            let called = activities::called_decision(reader, node);
            called.unwrap_or_else(|| job(reader, JobTaskKind::BusinessRule))
        }
        "intermediateThrowEvent" => {
            events::throw(reader, node, graph).map(ElementKind::IntermediateThrowEvent)
        }
        "endEvent" => events::throw(reader, node, graph).map(ElementKind::EndEvent),
        "task" => Some(ElementKind::PassTask(PassTask::Undefined)),
        "manualTask" => Some(ElementKind::PassTask(PassTask::Manual)),
        "parallelGateway" => Some(ElementKind::ParallelGateway),
        "eventBasedGateway" => Some(ElementKind::EventBasedGateway),
        "exclusiveGateway" => branching(reader, node, graph).map(ElementKind::ExclusiveGateway),
        "inclusiveGateway" => branching(reader, node, graph).map(ElementKind::InclusiveGateway),
        "subProcess" if node.attribute("triggeredByEvent") == Some("true") => {
            Some(ElementKind::EventSubProcess)
        }
        "subProcess" => Some(ElementKind::SubProcess),
        "adHocSubProcess" => ad_hoc::ad_hoc(reader, node),
        "callActivity" => activities::call_activity(reader, node),
        "receiveTask" => events::message(reader, node, true).map(ElementKind::ReceiveTask),
        "startEvent" => events::start(reader, found),
        "intermediateCatchEvent" => events::catch(reader, node),
        "boundaryEvent" => events::boundary(reader, node, graph),
        other => unsupported(reader, node, &format!("Elements of type '{other}'")),
    }
}

fn unsupported(
    reader: &mut Reader<'_, '_, '_>,
    node: Node<'_, '_>,
    what: &str,
) -> Option<ElementKind> {
    reader.findings.add(node.label(), format!("{what} are currently not supported"));
    None
}

fn branching(
    reader: &mut Reader<'_, '_, '_>,
    node: Node<'_, '_>,
    graph: &Graph<'_>,
) -> Option<Branching> {
    let Some(reference) = node.filled("default") else { return Some(Branching { default: None }) };
    match graph.flows.get(local(reference)) {
        Some(flow) => Some(Branching { default: Some(*flow) }),
        None => {
            let message = format!("The default flow '{reference}' does not exist");
            reader.findings.add(node.label(), message);
            None
        }
    }
}
