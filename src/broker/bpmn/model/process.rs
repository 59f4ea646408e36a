//! A process and its sequence flows.

use beegate_feel::Expression;

use super::element::{Element, ElementKind};
use super::event::Trigger;
use super::index::{ElementIndex, FlowIndex};

/// An executable process.
#[derive(Clone, Debug)]
pub struct Process {
    /// The BPMN process id.
    pub id: String,
    /// The display name.
    pub name: Option<String>,
    /// `zeebe:versionTag`.
    pub version_tag: Option<String>,
    /// All elements; the first is the process itself.
    pub elements: Vec<Element>,
    /// All sequence flows.
    pub flows: Vec<SequenceFlow>,
    pub(crate) by_id: ById,
}

/// The parts of a process, sorted by their ids. Of several with one id, the first stays first.
#[derive(Clone, Debug)]
pub(crate) struct ById {
    elements: Vec<ElementIndex>,
    flows: Vec<FlowIndex>,
    calls: Vec<ElementIndex>,
}

impl ById {
    pub(crate) fn new(elements: &[Element], flows: &[SequenceFlow]) -> Self {
        let element = |index: &ElementIndex| &elements[index.0 as usize];
        let mut sorted_elements = Vec::from_iter((0..elements.len() as u32).map(ElementIndex));
        sorted_elements.sort_by_key(|index| &element(index).id);
        let mut sorted_flows = Vec::from_iter((0..flows.len() as u32).map(FlowIndex));
        sorted_flows.sort_by_key(|index| &flows[index.0 as usize].id);
        let mut calls = sorted_elements.clone();
        calls.retain(|index| matches!(element(index).kind, ElementKind::CallActivity(_)));
        Self { elements: sorted_elements, flows: sorted_flows, calls }
    }
}

impl Process {
    /// The element at `index`.
    ///
    /// # Panics
    /// If `index` belongs to another process.
    pub fn element(&self, index: ElementIndex) -> &Element {
        &self.elements[index.0 as usize]
    }

    /// The flow at `index`.
    ///
    /// # Panics
    /// If `index` belongs to another process.
    pub fn flow(&self, index: FlowIndex) -> &SequenceFlow {
        &self.flows[index.0 as usize]
    }

    /// The element with this id.
    pub fn find(&self, id: &str) -> Option<ElementIndex> {
        let sorted = &self.by_id.elements;
        let at = sorted.partition_point(|index| self.element(*index).id.as_str() < id);
        sorted.get(at).copied().filter(|index| self.element(*index).id == id)
    }

    /// The sequence flow with this id.
    pub fn find_flow(&self, id: &str) -> Option<FlowIndex> {
        let sorted = &self.by_id.flows;
        let at = sorted.partition_point(|index| self.flow(*index).id.as_str() < id);
        sorted.get(at).copied().filter(|index| self.flow(*index).id == id)
    }

    /// Whether an ad-hoc sub-process can activate the element: no flow or event leads to it.
    pub fn is_ad_hoc_activity(&self, element: &Element) -> bool {
        let scope = element.flow_scope.map(|scope| &self.element(scope).kind);
        matches!(scope, Some(ElementKind::AdHocSubProcess(_)))
            && element.incoming.is_empty()
            && !matches!(element.kind, ElementKind::BoundaryEvent(_) | ElementKind::EventSubProcess)
    }

    /// The index of a call activity among those of the process, sorted by id. Records use it in the
    /// path to a called process.
    pub fn call_number(&self, call: ElementIndex) -> i32 {
        let id = &self.element(call).id;
        self.by_id.calls.partition_point(|index| self.element(*index).id < *id) as i32
    }

    /// The indices of all elements, the process itself first.
    pub fn indices(&self) -> impl Iterator<Item = ElementIndex> + use<> {
        (0..self.elements.len() as u32).map(ElementIndex)
    }

    /// The none start event of the process (`PROCESS`) or of an embedded sub-process.
    pub fn none_start(&self, scope: ElementIndex) -> Option<ElementIndex> {
        let of_kind_none = |index: &&ElementIndex| matches!(&self.element(**index).kind, ElementKind::StartEvent(start) if start.trigger.is_none());
        self.element(scope).starts.iter().find(of_kind_none).copied()
    }

    /// The start events of the process that have a trigger.
    pub fn triggered_starts(&self) -> impl Iterator<Item = (ElementIndex, &Trigger)> + '_ {
        let starts = self.element(ElementIndex::PROCESS).starts.iter();
        starts.filter_map(|index| match &self.element(*index).kind {
            ElementKind::StartEvent(start) => Some((*index, start.trigger.as_ref()?)),
            _ => None,
        })
    }
}

/// A sequence flow.
#[derive(Clone, Debug)]
pub struct SequenceFlow {
    /// The BPMN id.
    pub id: String,
    /// The source element.
    pub source: ElementIndex,
    /// The target element.
    pub target: ElementIndex,
    /// The condition under which a gateway takes it.
    pub condition: Option<Expression>,
}
